// Package kitinfo lists the agents and components that a checkout of cvlab-kit offers.
package kitinfo

import (
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// Inventory lists the agents and components that a checkout of cvlab-kit offers to configs, as
// determined from its files.
type Inventory struct {
	// Agents holds each agent's config requirements.
	Agents map[string]Agent `json:"agents"`
	// Components holds the sorted component names of each category.
	Components map[string][]string `json:"components"`
	// Files lists the slash-separated paths of files other than the code and the data. Runs do not
	// see them.
	Files []string `json:"files,omitempty"`
}

// ResumingAgents returns the agents whose state the Python hooks save and restore.
func ResumingAgents() []string { return []string{"supervised", "fixmatch"} }

// ReadInventory returns the agents and components of a checkout, given its slash-separated paths.
// read returns the text of an agent, or "". The result is nil without agents.
func ReadInventory(paths []string, read func(path string) string) *Inventory {
	i := &Inventory{Agents: map[string]Agent{}, Components: map[string][]string{}}
	for _, p := range paths {
		// The kit imports a package like a module.
		module, isPackage := strings.CutSuffix(p, "/__init__.py")
		module, isFile := strings.CutSuffix(module, ".py")
		dir, name := path.Split(module)
		category, isComponent := strings.CutPrefix(path.Clean(dir), "cvlabkit/component/")
		switch {
		case !isPackage && !isFile, strings.HasPrefix(name, "_"):
		case dir == "cvlabkit/agent/" && isPackage:
			i.Agents[name] = Agent{}
		case dir == "cvlabkit/agent/":
			i.Agents[name] = ReadAgent(read(p))
		case isComponent && category != "base" && !strings.Contains(category, "/"):
			i.Components[category] = append(i.Components[category], name)
		}
	}
	for _, names := range i.Components { // any order is fine, since each is sorted by itself
		slices.Sort(names)
	}
	if len(i.Agents) == 0 {
		return nil
	}
	return i
}

// Agent describes one agent's config requirements.
type Agent struct {
	// Needs lists the components that the agent always creates, such as "optimizer" or
	// "transform.train". May lists those that it creates conditionally.
	Needs []string `json:"needs,omitempty"`
	May   []string `json:"may,omitempty"`
	// Writes is set if the agent writes its own tables, without the config's logger.
	Writes bool `json:"writes,omitempty"`
}

// Asks reports whether the agent may create the given component, or any component of the given
// category.
func (a Agent) Asks(category string) bool {
	of := func(key string) bool { return key == category || strings.HasPrefix(key, category+".") }
	return slices.ContainsFunc(a.Needs, of) || slices.ContainsFunc(a.May, of)
}

var (
	creates    = lazyregexp.New(`\bself\.create\.([A-Za-z_]\w*)(?:\.([A-Za-z_]\w*))?\s*\(`)
	callsOwn   = lazyregexp.New(`\bself\.([A-Za-z_]\w*)\s*\(`)
	defines    = lazyregexp.New(`^(?:async\s+)?def\s+([A-Za-z_]\w*)`)
	depends    = lazyregexp.New(`^(?:if|elif|else|for|while|try|except|finally|match|case|def|async)\b`)
	leaves     = lazyregexp.New(`\breturn\b`)
	choice     = lazyregexp.New(`\bif\b.*\belse\b|\blambda\b|\band\b|\bor\b`)
	ownWriting = lazyregexp.New(`\.to_csv\(|csv\.writer\(|DictWriter\(|SummaryWriter\(|metrics\.jsonl|scalars\.json`)
)

// pythonMethod lists the components that an agent's method creates and the methods that it calls.
// The keys in always are created unconditionally.
type pythonMethod struct {
	always, calls []string
	left          bool // has a conditional return; later code may not run
}

// ReadAgent analyzes the source of an agent. It does not parse Python, only indentation: a
// component inside an if, a loop or a conditional expression, or after a conditional return, is
// treated as optional. It therefore errs toward requiring too little.
func ReadAgent(source string) Agent {
	methods := map[string]*pythonMethod{}
	var all []string
	var within []pythonLine // the lines that enclose the current one
	for _, line := range pythonLines(source) {
		for len(within) > 0 && within[len(within)-1].indent >= line.indent {
			within = within[:len(within)-1]
		}
		method := ""
		certain := !choice().MatchString(line.text)
		inner := false
		for _, above := range within {
			if d := defines().FindStringSubmatch(above.text); d != nil && method == "" {
				method = d[1]
			} else if depends().MatchString(above.text) {
				certain = false
				inner = inner || d != nil
			}
		}
		within = append(within, line)
		if method == "" {
			continue
		}
		m := methods[method]
		if m == nil {
			m = &pythonMethod{}
			methods[method] = m
		}
		certain = certain && !depends().MatchString(line.text) && !m.left
		m.left = m.left || (!certain && !inner && leaves().MatchString(line.text))
		for _, c := range creates().FindAllStringSubmatch(line.text, -1) {
			key := strings.TrimSuffix(c[1]+"."+c[2], ".")
			all = append(all, key)
			if certain {
				m.always = append(m.always, key)
			}
		}
		if certain {
			for _, c := range callsOwn().FindAllStringSubmatch(line.text, -1) {
				m.calls = append(m.calls, c[1])
			}
		}
	}
	a := Agent{Needs: needed(methods), Writes: ownWriting().MatchString(source)}
	slices.Sort(all)
	for _, key := range slices.Compact(all) {
		if !slices.Contains(a.Needs, key) {
			a.May = append(a.May, key)
		}
	}
	return a
}

// needed returns the components of the methods that always run: setup, fit, and the methods that
// they call.
func needed(methods map[string]*pythonMethod) []string {
	var keys []string
	seen := map[string]bool{}
	next := []string{"__init__", "setup", "fit"}
	for len(next) > 0 {
		name := next[0]
		next = next[1:]
		m := methods[name]
		if m == nil || seen[name] {
			continue
		}
		seen[name] = true
		keys = append(keys, m.always...)
		next = append(next, m.calls...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// pythonLine is a statement joined into one line, without strings and comments.
type pythonLine struct {
	indent int
	text   string
}

// pythonLines splits source into statements. Text in brackets belongs to the line that opened them.
func pythonLines(source string) []pythonLine {
	var lines []pythonLine
	var b strings.Builder
	depth := 0
	indent := 0
	begun := false
	end := func() {
		if text := strings.TrimSpace(b.String()); text != "" {
			lines = append(lines, pythonLine{indent, text})
		}
		b.Reset()
		indent = 0
		begun = false
	}
	for i := 0; i < len(source); i++ {
		c := source[i]
		switch {
		case c == '#':
			for i+1 < len(source) && source[i+1] != '\n' {
				i++
			}
			continue
		case c == '"' || c == '\'':
			i = endOfPythonText(source, i)
			begun = true
			b.WriteString(`""`)
			continue
		case c == '\\' && i+1 < len(source) && source[i+1] == '\n':
			i++
			continue
		case c == '\n' && depth == 0:
			end()
			continue
		case c == '\n' || c == '\r':
			c = ' '
		case strings.IndexByte("([{", c) >= 0:
			depth++
		case strings.IndexByte(")]}", c) >= 0:
			depth = max(0, depth-1)
		}
		if !begun && c == ' ' {
			indent++
			continue
		}
		if !begun && c == '\t' {
			indent += 8 - indent%8
			continue
		}
		begun = true
		b.WriteByte(c)
	}
	end()
	return lines
}

// endOfPythonText returns the offset of the last closing quote of the string literal that starts at
// offset at.
func endOfPythonText(source string, at int) int {
	quote := source[at : at+1]
	if strings.HasPrefix(source[at:], strings.Repeat(quote, 3)) {
		quote = strings.Repeat(quote, 3)
	}
	for i := at + len(quote); i < len(source); i++ {
		switch {
		case source[i] == '\\':
			i++
		case strings.HasPrefix(source[i:], quote):
			return i + len(quote) - 1
		case source[i] == '\n' && len(quote) == 1:
			return i - 1 // unterminated; it ends with the line
		}
	}
	return len(source)
}
