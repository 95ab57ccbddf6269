// Package pathref finds and rewrites the paths of code, data and outputs that a submission refers
// to.
package pathref

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// Origin describes where a snapshot of code was taken. It is stored in the snapshot as links below
// codepath.OriginDir, which every server accepts and which cost no upload.
type Origin struct {
	// Roots are the absolute paths of the tree on the submitter's machine. There are several if it
	// was reached through a symlink.
	Roots []string
	// Home is the submitter's home directory, if it contains the tree.
	Home string
	// Start is the subdirectory in which a command starts, or "" for the root.
	Start string

	// shipped holds the regular files, the links, and the directories that consist of code.
	shipped map[string]bool
}

// Ships reports whether the snapshot has a file, given its path below the root.
func (o Origin) Ships(name string) bool { return o.shipped[name] }

// Links returns the entries that store o in a snapshot, as targets by path.
func (o Origin) Links() map[string]string {
	links := map[string]string{}
	for i, root := range o.Roots {
		links[codepath.OriginDir+"/root-"+strconv.Itoa(i)] = root
	}
	if o.Home != "" {
		links[codepath.OriginDir+"/home"] = o.Home
	}
	if o.Start != "" {
		links[codepath.OriginDir+"/start"] = "/" + o.Start
	}
	return links
}

// ReadOrigin reads the origin from a snapshot's files; describe returns a file's path and link
// target. A snapshot without an origin yields one that has no effect.
func ReadOrigin[F any](files []F, describe func(F) (name, link string)) Origin {
	o := Origin{shipped: map[string]bool{".": true}}
	onlyConfigs := map[string]bool{}
	for _, f := range files {
		name, link := describe(f)
		if key, ok := strings.CutPrefix(name, codepath.OriginDir+"/"); ok {
			o.read(key, link)
			continue
		}
		if strings.HasPrefix(name, ".cvlab/") || path.Base(name) == codepath.EmptyFile || (link != "" && codepath.LeadsOut(name, link)) {
			continue
		}
		o.shipped[name] = true
		for dir := path.Dir(name); dir != "." && dir != "/"; dir = path.Dir(dir) {
			if cmdline.IsScript(name) && !codepath.IsDataName(path.Base(dir)) {
				o.shipped[dir] = true
			}
			if only, seen := onlyConfigs[dir]; only || !seen {
				onlyConfigs[dir] = cmdline.IsConfig(name)
			}
		}
	}
	for dir, only := range onlyConfigs { // any order: each directory is independent
		if only && !codepath.IsDataName(path.Base(dir)) {
			o.shipped[dir] = true
		}
	}
	return o
}

func (o *Origin) read(key, link string) {
	switch {
	case len(link) < 2 || link[0] != '/' || !fs.ValidPath(link[1:]):
	case key == "start":
		o.Start = link[1:]
	case key == "home":
		o.Home = link
	case len(o.Roots) < MaxRoots:
		o.Roots = append(o.Roots, link)
	}
}

// FromStart interprets the path code/NAME in a run directory as relative to the start directory.
// Scripts that predate start directories use such paths. It returns false if nothing changes.
func (o Origin) FromStart(name string) (string, bool) {
	rest, ok := strings.CutPrefix(name, "code/")
	return path.Join("code", o.Start, rest), ok && o.Start != ""
}

// Spellings returns the paths in a run directory that name may stand for, the most literal first.
// The run's program writes relative to the start directory.
func (o Origin) Spellings(name string) []string {
	all := []string{name}
	if other, ok := o.FromStart(name); ok {
		all = append(all, other)
	}
	if o.shipped != nil || fs.ValidPath(name) { // only a run with code has a directory above its own
		all = append(all, path.Join("code", o.Start, name))
	}
	if o.Start != "" && fs.ValidPath(name) {
		all = append(all, path.Join("code", name))
	}
	return slices.DeleteFunc(all, func(p string) bool { return !fs.ValidPath(p) || p == "." })
}

// MaxRoots is the maximum length of Origin.Roots.
const MaxRoots = 16

// Mention is an absolute path into the original tree.
type Mention struct {
	Path string
	// Moved reports whether a run uses its own copy. Outputs, data directories and files that were
	// not shipped stay where they are.
	Moved bool
}

// Relocate rewrites the absolute paths of shipped code in text to the copy of the tree at to.
// before is the text that precedes it, such as a flag. It also returns all paths into the tree.
func (o Origin) Relocate(before, text, to string) (string, []Mention) {
	var all []Mention
	for _, root := range o.spellings() {
		var b strings.Builder
		done := 0
		for at := 0; ; {
			i := strings.Index(text[at:], root)
			if i < 0 {
				break
			}
			i += at
			at = i + len(root)
			if i > 0 && !strings.Contains(endsPath, text[i-1:i]) {
				continue
			}
			rest, ok := o.pathAfter(text[at:], i == 0 || text[i-1] == '"' || text[i-1] == '\'')
			if !ok {
				continue
			}
			context := before + text[max(0, i-maxContext):i]
			moved := o.shipped[path.Clean("."+rest)] && (cmdline.IsScript(rest) || !outputFollows().MatchString(context[max(0, len(context)-maxContext):]))
			all = append(all, Mention{root + rest, moved})
			if moved {
				b.WriteString(text[done:i] + to)
				done = at
			}
		}
		text = b.String() + text[done:]
	}
	return text, all
}

// RelocateWords is Relocate for the arguments of a command.
func (o Origin) RelocateWords(words []string, to string) ([]string, []Mention) {
	var all []Mention
	moved := make([]string, len(words))
	before := ""
	for i, word := range words {
		var found []Mention
		moved[i], found = o.Relocate(before, word, to)
		all = append(all, found...)
		before = word[max(0, len(word)-maxContext):] + " "
	}
	return moved, all
}

// spellings returns the ways to write the root of the tree in a command.
func (o Origin) spellings() []string {
	all := slices.Clone(o.Roots)
	for _, root := range o.Roots {
		if below, ok := strings.CutPrefix(root, o.Home+"/"); ok && o.Home != "" {
			all = append(all, "~/"+below, "$HOME/"+below, "${HOME}/"+below)
		}
	}
	return all
}

const (
	// endsPath lists the characters that delimit a path in a command, a variable or a config.
	endsPath = " \t\r\n\"'`;&|<>()[]:,=@"
	// maxContext is how much of the text before a path is searched for a flag or key.
	maxContext = 64
	// maxPathBytes limits how much of the text after a root is read as a path.
	maxPathBytes = 1024
)

// outputFollows matches the flags, keys and redirections that precede the path of an output.
var outputFollows = lazyregexp.New(`(?i)(>|\btee( -a)?|\s-o|^-o|(^|[^a-z])(out|outputs?|save|logs?|results?|dest)([-_.]?(dir|path|file|folder|root|to))?|work[-_]?dir)[\s=:"']*$`)

// pathAfter returns the part of a path that follows the root, given the text after the root. It
// returns false if the root is only the beginning of another name. whole means that the path begins
// an argument or a quoted string, and so may contain spaces.
func (o Origin) pathAfter(text string, whole bool) (string, bool) {
	text = text[:min(len(text), maxPathBytes)]
	end := strings.IndexAny(text+"\n", endsPath)
	rest := text[:end]
	if rest == "" {
		return "", !whole || !strings.HasPrefix(text, " ")
	}
	if rest[0] != '/' {
		return "", false
	}
	for i := strings.IndexAny(text+"\n", "\r\n\"'"); i > end; i-- { // a name with a delimiter in it
		if (i == len(text) || strings.Contains(endsPath, text[i:i+1])) && o.shipped[path.Clean("."+text[:i])] {
			return text[:i], true
		}
	}
	if i := strings.IndexAny(rest, "$*?{"); i >= 0 { // only the directory of a pattern is known
		if dir := rest[:strings.LastIndex(rest[:i], "/")]; dir != "" || cmdline.IsScript(rest) || cmdline.IsConfig(rest) {
			return dir, true
		}
	}
	return rest, true
}
