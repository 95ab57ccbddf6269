package finddata

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// This file tells the inputs of a program from the outputs of its earlier trainings.

// role is what a path is to a program.
type role int

const (
	unnamed role = iota
	output
	unclear
	input
)

// access is a set of ways in which a program uses a path.
type access int

const (
	reads access = 1 << iota
	writes
)

var (
	writing = lazy(`(?i)(save|dump|write|mkdir|makedirs|\bto_(csv|json|pickle))\w*\(|open\(.*["'][wax][bt+]*["']|\bcopy\w*\(\w+, *["']`)
	reading = lazy(`(?i)(load|read|restore|open|pretrained|glob|listdir|folder)\w*\(`)
	// lastWord matches the option or key that precedes a value, option the definition of an option in
	// Python, and assigned the target of an assignment.
	lastWord = lazy(`([A-Za-z][\w-]*)[\s=:"']*$`)
	option   = lazy(`["']--([\w-]+)["']`)
	assigned = lazy(`^([\w.]*?)(\w+) *(:[^=]*)?=[^=]`)
	// inputKey and checkpointKey match the names of options.
	inputKey      = lazy(`(?i)load|resume|init|pretrained|teacher|weights$`)
	checkpointKey = lazy(`(?i)(ckpt|checkpoint)([-_]?(path|file))?$`)
)

// keyOf returns the option or key that precedes a path.
func keyOf(before string) string {
	if m := lastWord().FindStringSubmatch(before); m != nil {
		return m[1]
	}
	return ""
}

// isOutputKey is like pathref.IsOutput, but leaves out options such as --ckpt and --load-dir.
func isOutputKey(before string) bool {
	key := keyOf(before)
	mayBeInput := inputKey().MatchString(key) || checkpointKey().MatchString(key)
	return (pathref.IsOutput(before) && !mayBeInput) || strings.HasPrefix(strings.ToLower(key), "save")
}

// isOutputName reports whether a file or directory is named like results, logs or checkpoints.
func isOutputName(name string) bool { return pathref.IsOutput(stemOf(name) + "=") }

// isCheckpoint reports whether a file is named like what a training saves.
func isCheckpoint(local string) bool {
	name := path.Join(filepath.Base(filepath.Dir(local)), filepath.Base(local)) // what lies above says nothing
	return saves.IsNamedSave(name) || (saves.IsCheckpoint(name) && saves.IsBest(name))
}

// looksLikeOutput reports whether an earlier training may have written a path. The name of the project
// itself, such as experiments, is no evidence.
func (p *program) looksLikeOutput(local string) bool {
	parent := filepath.Dir(local)
	isInOutputs := isOutputName(filepath.Base(parent)) && !subpath.Within(p.start, filepath.ToSlash(parent))
	return isCheckpoint(local) || isOutputName(filepath.Base(local)) || isInOutputs
}

// usesOf returns the occurrences of a path's name that may mean it.
func (p *program) usesOf(local string) []use {
	parent := filepath.Base(filepath.Dir(local))
	return slices.DeleteFunc(slices.Clone(p.uses[filepath.Base(local)]), func(u use) bool { return u.above != "" && u.above != parent })
}

// roleOf judges a path by its uses.
func (p *program) roleOf(local string, isDir bool, uses []use) role {
	inCommand := unnamed
	bySource := map[*source]access{}
	for _, u := range uses {
		if u.isArgument {
			inCommand = max(inCommand, p.roleInCommand(local, isDir, u))
		} else {
			bySource[u.source] |= p.accessOf(u)
		}
	}
	if inCommand != unnamed || len(bySource) == 0 {
		return inCommand
	}
	var isOnlyRead, isWritten, isUpdated bool
	for s, a := range bySource {
		isOnlyRead = isOnlyRead || a == reads
		isWritten = isWritten || (a&writes != 0 && !s.isLibrary)
		isUpdated = isUpdated || a == reads|writes
	}
	switch {
	case isWritten && !isOnlyRead && (!isUpdated || p.looksLikeOutput(local)): // a cache follows
		return output
	case isOnlyRead && !isWritten && (!isDir || !isOutputName(local)):
		return input
	}
	return unclear
}

// describesInput reports whether a file is a config beside an input of the command, such as a checkpoint.
func (p *program) describesInput(local string) bool {
	dir := filepath.Dir(local)
	isInput := func(u use) bool {
		sibling := filepath.Join(dir, u.below)
		return u.isArgument && isFile(sibling) && p.roleOf(sibling, false, p.usesOf(sibling)) == input
	}
	isConfig := cmdline.IsConfig(local) || filepath.Ext(local) == ".json"
	return isConfig && slices.ContainsFunc(p.usesOf(dir), isInput)
}

// roleInCommand judges an argument. Programs also take the directory for their outputs as one.
func (p *program) roleInCommand(local string, isDir bool, u use) role {
	if isOutputKey(u.before) {
		return output
	}
	if !isDir || saves.IsModelDir(filepath.ToSlash(local)) {
		return input
	}
	a := p.accessOf(u)
	mayBeName := u.isBare || checkpointKey().MatchString(keyOf(u.before))
	if a == reads || (a == 0 && !mayBeName) {
		return input
	}
	return unclear
}

// accessOf goes by the line of a path, then by the lines that use its variable or option, and last
// by the name of that.
func (p *program) accessOf(u use) access {
	if a := accessIn(u.before + u.after); a != 0 && u.source.quotesPaths() {
		return a
	}
	name := keyOf(u.before)
	start := `[."']` // of args.name or config["name"]
	scope := p.sources
	if m := option().FindStringSubmatch(u.before); m != nil && u.source.quotesPaths() {
		name = m[1]
	} else if m := assigned().FindStringSubmatch(u.before + " "); m != nil && u.source.quotesPaths() {
		name = m[2]
		start = `\b`
		if m[1] == "" && name != strings.ToUpper(name) {
			scope = []*source{u.source}
		}
	}
	switch a := accessOfVariable(scope, start, strings.ReplaceAll(name, "-", "_")); {
	case a != 0:
		return a
	case isOutputKey(u.before) || isOutputKey(name+"="):
		return writes
	case inputKey().MatchString(name):
		return reads
	}
	return 0
}

// accessOfVariable examines the lines that pass a variable to a function. start matches what precedes
// its name.
func accessOfVariable(sources []*source, start, name string) (a access) {
	if name == "" || name == "default" {
		return 0
	}
	argument := regexp.MustCompile(start + regexp.QuoteMeta(name) + `["'\]]* *[,)}/]`)
	for _, s := range sources {
		if !s.quotesPaths() || !strings.Contains(s.Text, name) {
			continue
		}
		for line := range strings.Lines(s.Text) {
			if strings.Contains(line, name) && argument.MatchString(line) {
				a |= accessIn(line)
			}
		}
	}
	return a
}

func accessIn(line string) access {
	switch {
	case writing().MatchString(line):
		return writes
	case reading().MatchString(line):
		return reads
	}
	return 0
}
