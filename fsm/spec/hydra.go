package spec

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// multirun is a Hydra command that runs several jobs in sequence, such as train.py -m lr=0.1,0.2.
type multirun struct {
	words []commandWord
	flags []int // indexes of the words that select multirun mode
	axes  []hydraAxis
}

// hydraAxis is an override with several values.
type hydraAxis struct {
	word   int
	key    string // as written, with a leading + or ++
	values []string
}

// commandWord is an argument of a command. For a shell script, from and to locate it in the text.
type commandWord struct {
	text     string
	from, to int
	// dynamic is set if the shell computes the word, and operator for separators such as &&.
	dynamic, operator bool
}

var hydraOverride = pattern(`(?s)^(\+{0,2}[A-Za-z_][\w./@-]*)=(.*)$`)

// multirunOf returns the first Hydra multirun in a spec's command, or nil if it has none that
// sweeps. The error reports a multirun whose jobs cannot be listed.
func multirunOf(s *fsm.Spec) (*multirun, error) {
	words := shellWords(s.Shell)
	for _, word := range s.Command {
		words = append(words, commandWord{text: word})
	}
	for from := 0; from < len(words); {
		to := from
		for to < len(words) && !words[to].operator {
			to++
		}
		m := &multirun{words: words}
		for i := from + 1; i < to; i++ {
			if selectsMultirun(words[i:to]) {
				m.flags = append(m.flags, i)
			}
		}
		if len(m.flags) > 0 {
			if err := m.readAxes(from, to); err != nil || len(m.axes) > 0 {
				return m, err
			}
		}
		from = to + 1
	}
	return nil, nil
}

// selectsMultirun reports whether the first word is Hydra's multirun flag. Python's own -m is
// followed by a module name.
func selectsMultirun(words []commandWord) bool {
	switch words[0].text {
	case "--multirun", "hydra.mode=MULTIRUN":
		return true
	case "-m":
		return len(words) == 1 || strings.ContainsAny(words[1].text, "=~>") || strings.HasPrefix(words[1].text, "-")
	}
	return false
}

func (m *multirun) readAxes(from, to int) error {
	// Assignments before the program are environment variables.
	for from < to && (m.words[from].text == "env" || hydraOverride().MatchString(m.words[from].text)) {
		from++
	}
	for i := from; i < to; i++ {
		word := m.words[i]
		o := hydraOverride().FindStringSubmatch(word.text)
		if o == nil {
			continue
		}
		values, ok := hydraValues(o[2], 0)
		if !ok || word.dynamic && values != nil || strings.Contains(o[1], "hydra/sweeper") || strings.Contains(o[1], "hydra.sweeper") {
			return message.Err("hydra.cannot_list", "override", quote(word.text))
		}
		if values != nil {
			m.axes = append(m.axes, hydraAxis{word: i, key: o[1], values: values})
		}
	}
	return nil
}

// warnMultirun suggests a sweep for a Hydra multirun.
func warnMultirun(s *fsm.Spec, r *report) {
	m, err := multirunOf(s)
	if m == nil || err != nil {
		return
	}
	count := 1
	for _, a := range m.axes {
		count = min(count*len(a.values), MaxSweep+1)
	}
	if count > 1 && count <= MaxSweep {
		r.warn(Problem{Key: "hydra_sweep", Message: message.New("hydra.sequential", "count", count), Hint: message.New("hydra.hint_sweep")})
	}
}

// HydraSweep proposes a config in which the Hydra multirun of its command is a sweep. It returns
// nil if there is none.
func HydraSweep(s *fsm.Spec) *Proposal {
	if !HasCommand(s.Config) {
		return nil
	}
	swept, changes, err := withHydraSweep(s)
	if err != nil {
		return nil
	}
	return &Proposal{Config: swept.Config, Changes: changes}
}

// hydraSwept returns the result for the request with the multirun of s as a sweep.
func (m *maker) hydraSwept(s *fsm.Spec) (*Result, error) {
	swept, _, err := withHydraSweep(s)
	if err != nil {
		return nil, err
	}
	return m.remake(swept)
}

// remake returns the result for the request with the config and the command of s.
func (m *maker) remake(s *fsm.Spec) (_ *Result, err error) {
	request := *m.request
	if len(request.Command) > 0 {
		request.Command = s.Command
	}
	whole := maker{request: &request}
	whole.spec.Config, whole.warnings = s.Config, slices.Clone(m.tidying)
	whole.root, err = load(s.Config)
	if err != nil {
		return nil, err
	}
	return whole.make()
}

// withHydraSweep returns a copy of s whose config has a list for each swept override, and whose
// command has placeholders for them. The command is also updated in the config, if it is there.
func withHydraSweep(s *fsm.Spec) (_ *fsm.Spec, changes []string, err error) {
	m, err := multirunOf(s)
	switch root, _ := load(s.Config); {
	case err != nil:
		return nil, nil, refuse(Problem{Key: "hydra_sweep", Message: message.Of(err), Hint: message.New("hydra.hint_cannot_list", "limit", MaxSweep)})
	case m == nil:
		return nil, nil, refuse(Problem{Key: "hydra_sweep", Message: message.New("hydra.no_multirun"), Hint: message.New("hydra.hint_no_multirun")})
	case root != nil && readBlock(root, &report{}).whole:
		return nil, nil, refuse(Problem{Key: "hydra_sweep", Message: message.New("hydra.sweep_off")})
	}
	out, replacements := *s, map[int]string{}
	for _, a := range m.axes {
		key, list := freeKey(out.Config, a.key), hydraList(a.values)
		out.Config, err = withSets(out.Config, []string{key + "=" + list}, false)
		if err != nil {
			return nil, nil, err
		}
		replacements[a.word], changes = a.key+"={"+key+"}", append(changes, key+": "+list)
	}
	if s.Shell != "" {
		out.Shell = m.script(s.Shell, replacements)
	} else {
		out.Command = m.argv(replacements)
	}
	err = storeCommand(&out)
	return &out, changes, err
}

// HasCommand reports whether a config specifies the command.
func HasCommand(config string) bool { return has(config, blockKey+".command") }

// storeCommand updates the command in the config of s, if it is there.
func storeCommand(s *fsm.Spec) (err error) {
	command := setting(blockKey+".command", s.Command)
	if s.Shell != "" {
		command = blockKey + ".command=" + strconv.Quote(s.Shell)
	}
	if HasCommand(s.Config) {
		s.Config, err = withSets(s.Config, []string{command}, false)
	}
	return err
}

func (m *multirun) argv(replacements map[int]string) []string {
	var argv []string
	for i, word := range m.words {
		if text, is := replacements[i]; is {
			argv = append(argv, text)
		} else if !slices.Contains(m.flags, i) {
			argv = append(argv, word.text)
		}
	}
	return argv
}

func (m *multirun) script(text string, replacements map[int]string) string {
	var edits []edit
	for i, word := range m.words {
		if with, is := replacements[i]; is {
			edits = append(edits, edit{word.from, word.to, with})
		} else if slices.Contains(m.flags, i) {
			edits = append(edits, edit{word.from - 1, word.to, ""}) // with the preceding space
			if text[word.from-1] == '\n' {
				edits[len(edits)-1].from++
			}
		}
	}
	out, _ := applyEdits(text, edits) // words do not overlap
	return out
}

var notInKey = pattern(`[^\w.]+|\.{2,}|\.$`)

// freeKey returns a config key for an override: its own name if the config has room for it and
// cvlab does not interpret it.
func freeKey(config, override string) string {
	key := notInKey().ReplaceAllString(strings.TrimLeft(override, "+"), "_")
	if first, _, _ := strings.Cut(key, "."); slices.Contains([]string{blockKey, deviceKey, "project", "run_name"}, first) {
		key = "hydra_" + key
	}
	root, err := load(config)
	if err != nil {
		return key
	}
	for {
		if _, p, _, err := locate(root, strings.Split(key, ".")); err == nil && p == nil {
			return key
		}
		if flat := strings.ReplaceAll(key, ".", "_"); flat != key {
			key = flat
		} else {
			key += "_"
		}
	}
}

var bareValue = pattern(`^(?:-?\d[\d.]*(?:[eE][-+]?\d+)?|[A-Za-z_][\w./-]*)$`)

// hydraList formats values as a YAML list whose items reach the command exactly as written.
func hydraList(values []string) string {
	items := make([]string, len(values))
	for i, v := range values {
		items[i] = v
		if !bareValue().MatchString(v) || pyNull().MatchString(v) {
			items[i] = strconv.Quote(v)
		}
	}
	return "[" + strings.Join(items, ", ") + "]"
}

// shellWords splits a script into words without their quotes, and operators.
func shellWords(script string) []commandWord {
	var words []commandWord
	for i := 0; i < len(script); {
		switch c := script[i]; {
		case c == ' ' || c == '\t' || c == '\r':
			i++
		case strings.HasPrefix(script[i:], "\\\n"):
			i += 2
		case c == '#':
			for i < len(script) && script[i] != '\n' {
				i++
			}
		case strings.IndexByte(shellOperators, c) >= 0:
			words = append(words, commandWord{operator: true})
			i++
		default:
			word := shellWord(script, i)
			words, i = append(words, word), word.to
		}
	}
	return words
}

const shellOperators = ";&|\n"

// shellWord reads the word that starts at offset from.
func shellWord(script string, from int) commandWord {
	word := commandWord{from: from}
	var text strings.Builder
	var open byte
	i := from
	for ; i < len(script); i++ {
		c := script[i]
		if open == 0 && strings.IndexByte(" \t\r"+shellOperators, c) >= 0 {
			break
		}
		switch {
		case c == '\\' && i+1 < len(script) && (open == 0 || open == '"' && strings.IndexByte("$`\"\\\n", script[i+1]) >= 0):
			i++
			if script[i] != '\n' {
				text.WriteByte(script[i])
			}
		case c == open:
			open = 0
		case open == 0 && (c == '\'' || c == '"'):
			open = c
		default:
			word.dynamic = word.dynamic || open != '\'' && (c == '$' || c == '`')
			text.WriteByte(c)
		}
	}
	word.text, word.to = text.String(), i
	return word
}
