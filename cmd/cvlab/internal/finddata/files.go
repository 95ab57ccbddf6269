package finddata

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// This file makes the files follow that a program names, but that Git ignores or that lie outside the
// project.

const (
	// A directory is data if it has manyFiles, or more than fewFiles of over manyBytes in all.
	manyFiles = 1000
	fewFiles  = 16
	manyBytes = 100 << 20
	// maxLeft limits Result.Left. More than that is usually test data of a project that handles keys.
	maxLeft = 20
	// maxRounds is how long a chain of ignored configs that name each other may be.
	maxRounds = 3
)

// ignoredFiles adds the ignored files that the program names to its code.
func (f *finder) ignoredFiles(ctx context.Context) {
	f.omitted = map[string][]string{}
	seen := map[string]bool{}
	for _, local := range f.Code.Omitted() {
		for ; local != f.Code.Root() && !seen[local]; local = filepath.Dir(local) {
			seen[local] = true
			f.omitted[filepath.Dir(local)] = append(f.omitted[filepath.Dir(local)], local)
		}
	}
	for range maxRounds {
		before := len(f.Code.Files)
		for _, local := range f.omitted[f.Code.Root()] {
			f.entry(ctx, local, false)
		}
		added := f.Code.Files[min(before, len(f.Code.Files)):]
		if !slices.ContainsFunc(added, ship.IsSource) {
			break
		}
		f.readProgram()
	}
	for _, local := range f.Code.Withheld() {
		f.leave(local, fsm.LeftCredential, true)
	}
}

// entries returns the entries of a directory that may not be shipped.
func (f *finder) entries(dir string) []string {
	all, isPartlyShipped := f.omitted[dir]
	if isPartlyShipped {
		return all
	}
	for _, e := range localdata.Entries(dir) {
		all = append(all, filepath.Join(dir, e.Name()))
	}
	for _, u := range f.program.usesOf(dir) { // a large directory is not listed in full
		if local := filepath.Join(dir, u.below); u.below != "" && !slices.Contains(all, local) {
			all = append(all, local)
		}
	}
	return all
}

// entry examines a path if the program has its name. It thus reaches only paths of which the program
// has every component, or that lie beside its sources. Among outputs, nothing follows in doubt.
func (f *finder) entry(ctx context.Context, local string, amongOutputs bool) {
	p := f.program
	name := filepath.Base(local)
	uses := p.usesOf(local)
	isIncluded := (cmdline.IsConfig(name) && p.settings[stemOf(name)]) || (path.Ext(name) == ".py" && p.imports[stemOf(name)])
	_, isPartlyShipped := f.omitted[local]
	isStart := f.hasStart(local)
	isBesideSource := isPartlyShipped && f.hasSource(local, "")
	if len(uses) == 0 && !isIncluded && !isStart && !isBesideSource {
		return
	}
	info, err := os.Stat(local)
	switch {
	case err != nil:
	case info.Mode().IsRegular() && amongOutputs:
		if r := p.roleOf(local, false, uses); r == input || (r != unnamed && p.describesInput(local)) {
			f.file(ctx, local, input)
		} else if r != unnamed && isCheckpoint(local) {
			f.file(ctx, local, output)
		}
	case info.Mode().IsRegular() && isIncluded:
		f.file(ctx, local, input)
	case info.Mode().IsRegular():
		f.file(ctx, local, p.roleOf(local, false, uses))
	case exists(local, "pyvenv.cfg") || exists(local, "conda-meta"): // it travels as a snapshot
		if _, isLinked := f.Code.Reach(local); !isLinked && slices.ContainsFunc(uses, func(u use) bool { return u.below == "bin" }) {
			f.Code.Link(local)
		}
	case info.IsDir() && (isStart || f.hasSource(local, ".py")):
		f.directory(ctx, local, unnamed, false)
	case info.IsDir():
		r := p.roleOf(local, true, f.asWhole(local, uses))
		writesInto := func(u use) bool { return u.below != "" && !u.isArgument && p.accessOf(u) == writes }
		if r != input && (amongOutputs || (isOutputName(name) && slices.ContainsFunc(uses, writesInto))) {
			r = output
		}
		f.directory(ctx, local, r, amongOutputs)
	}
}

func (f *finder) hasStart(dir string) bool {
	return subpath.Within(filepath.ToSlash(f.Code.Start()), filepath.ToSlash(dir))
}

func (f *finder) isInTree(local string) bool {
	return f.Code != nil && subpath.Within(filepath.ToSlash(local), filepath.ToSlash(f.Code.Root()))
}

// hasSource reports whether the name of a source of the program in a directory ends in suffix.
func (f *finder) hasSource(dir, suffix string) bool {
	prefix, _ := filepath.Rel(f.Code.Root(), dir) // both are absolute
	return slices.ContainsFunc(f.program.sources, func(s *source) bool {
		return strings.HasPrefix(s.Name, filepath.ToSlash(prefix)+"/") && strings.HasSuffix(s.Name, suffix)
	})
}

// asWhole returns the uses that mean all of a directory. A word such as "train" is no evidence for
// runs/train.
func (f *finder) asWhole(local string, uses []use) []use {
	parent := filepath.Dir(local)
	isAtTop := parent == f.Code.Start() || subpath.Within(filepath.ToSlash(f.Code.Root()), filepath.ToSlash(parent)) || f.hasSource(parent, ".py")
	return slices.DeleteFunc(slices.Clone(uses), func(u use) bool {
		isMereWord := u.above == "" && !isAtTop
		isMereKey := u.isBare && isKey(u.before, u.after)
		return u.below != "" || isMereWord || isMereKey
	})
}

// directory examines a directory that has a role as a whole, and then its named entries.
func (f *finder) directory(ctx context.Context, local string, r role, amongOutputs bool) {
	if dataset, _ := f.datasetOf(local); dataset != nil && r != output {
		f.link(local)
		return
	}
	if (r == input || r == unclear) && f.wholeDirectory(ctx, local, r) {
		return
	}
	before := len(f.Code.Files) + len(f.Left)
	for _, entry := range f.entries(local) {
		f.entry(ctx, entry, r == output)
	}
	_, isPartlyShipped := f.omitted[local]
	isUnlisted := !amongOutputs && !isPartlyShipped && before == len(f.Code.Files)+len(f.Left)
	if r == output && isUnlisted && localdata.Holds(local) {
		f.leave(local, fsm.LeftOutput, false)
	}
}

// wholeDirectory makes the files of a directory follow, and reports whether it follows as data. A
// directory that is not data is never linked, or runs would overwrite each other's outputs in it.
func (f *finder) wholeDirectory(ctx context.Context, local string, r role) bool {
	files, bytes, isComplete := f.list(local)
	hasCheckpoints := slices.ContainsFunc(files, isCheckpoint)
	isData := !isComplete || (len(files) > fewFiles && bytes > manyBytes && !hasCheckpoints)
	if r == unclear && len(files) > 0 && (hasCheckpoints || f.program.looksLikeOutput(local)) {
		isInput, answered := f.ask(local)
		if !isInput && (answered || isData || hasCheckpoints) {
			f.leave(local, fsm.LeftOutput, !answered)
		}
		if !isInput && (answered || isData) {
			return false
		}
		if !answered {
			files = slices.DeleteFunc(files, isCheckpoint)
		}
	}
	if isData {
		f.link(local)
		return true
	}
	before := len(f.Code.Named)
	for _, file := range files {
		if f.program.roleOf(file, false, f.program.usesOf(file)) != output {
			f.file(ctx, file, input)
		}
	}
	if len(f.Code.Named) > before+1 {
		f.Code.Named = append(f.Code.Named[:before], f.Code.Relative(local)+"/")
	}
	return false
}

// list returns the files below a directory that are not shipped, without logs. It stops at manyFiles.
func (f *finder) list(dir string) (files []string, bytes int64, isComplete bool) {
	pending := slices.Clone(f.entries(dir))
	for i := 0; i < len(pending); i++ {
		local := pending[i]
		name := filepath.Base(local)
		info, err := os.Stat(local)
		switch isLog := saves.IsStream(name) && saves.Database(name) == ""; {
		case err != nil || isLog || localdata.IsPlaceholder(name):
		case info.IsDir():
			pending = append(pending, f.entries(local)...)
		case info.Mode().IsRegular() && !f.Code.Has(local):
			files = append(files, local)
			bytes += info.Size()
		}
		if len(pending) >= manyFiles && (len(files) > fewFiles || i >= manyFiles) {
			return files, bytes, false
		}
	}
	return files, bytes, true
}

// file makes a file follow if it is an input.
func (f *finder) file(ctx context.Context, local string, r role) {
	if f.Code.Has(local) || !f.admits(local, r) {
		return
	}
	if _, isLinked := f.Code.Reach(local); !isLinked && f.Code.Include(ctx, local) {
		f.Code.Named = append(f.Code.Named, f.Code.Relative(local))
	} else {
		f.link(local)
	}
}

// admits reports whether a file with a role follows, and otherwise records why it does not.
func (f *finder) admits(local string, r role) bool {
	isArgument := slices.ContainsFunc(f.program.usesOf(local), func(u use) bool { return u.source.Name == "" })
	isProjectEnv := filepath.Base(local) == ".env" && f.isInTree(local)
	switch {
	case r == unnamed:
		return false
	case r == output:
		f.leave(local, fsm.LeftOutput, false)
		return false
	case !isArgument && !isProjectEnv && localdata.HasCredentials(local):
		f.leave(local, fsm.LeftCredential, true)
		return false
	case r == input || !f.program.looksLikeOutput(local):
		return true
	}
	isInput, answered := f.ask(local)
	if !answered {
		isInput = !isCheckpoint(local)
	}
	if !isInput {
		f.leave(local, fsm.LeftOutput, !answered)
	}
	return isInput
}

func (f *finder) ask(local string) (isInput, answered bool) {
	if f.Ask == nil {
		return false, false
	}
	return f.Ask(local)
}

// link makes a path follow as data.
func (f *finder) link(local string) {
	if _, isLinked := f.Code.Reach(local); !isLinked {
		f.Code.Link(local)
	}
	f.linked = append(f.linked, local)
}

// leave records a path that does not follow. isMissed means that the run may need it.
func (f *finder) leave(local string, cause fsm.LeftCause, isMissed bool) {
	left := fsm.LeftBehind{Name: ship.OnMachines(local), Cause: cause}
	if f.isInTree(local) {
		left.Name = f.Code.Relative(local)
	}
	if len(f.Left) == maxLeft || slices.Contains(f.Left, left) {
		return
	}
	f.Left = append(f.Left, left)
	if isMissed {
		f.Missed = append(f.Missed, left.Name)
	}
}

// unreachable returns the value of Result.Unreachable. An absolute path in the command may replace
// the relative one, and a source may mean a path from its own directory.
func (f *finder) unreachable(mentions []pathref.PathMention) string {
	for _, far := range f.Code.TooFar {
		local := filepath.Join(f.Code.Start(), far)
		isReplaced := slices.ContainsFunc(mentions, func(m pathref.PathMention) bool { return !m.Output() && subpath.Within(f.localOf(m), local) })
		isMeant := func(u use) bool {
			fromSource := filepath.Join(f.Code.Root(), path.Dir(u.source.Name), far)
			meansOther := fromSource != local && exists(fromSource, "")
			isUsed := u.source.Name == "" || (!isReplaced && !meansOther)
			return isUsed && u.up == strings.Count(far, "../") && u.above == ""
		}
		if slices.ContainsFunc(f.program.uses[path.Base(far)], isMeant) {
			return far
		}
	}
	return ""
}
