package finddata

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// This file makes the unregistered files and directories follow that have absolute paths.

// asked makes the paths of With follow that lie outside the code.
func (f *finder) asked() {
	for _, name := range f.With {
		local, err := filepath.Abs(name)
		if err != nil || f.Code == nil || !exists(local, "") || localdata.IsGeneral(local, f.Getenv("HOME")) {
			continue
		}
		isInTree := slices.ContainsFunc(f.origin.Roots, func(root string) bool { return subpath.Within(ship.OnMachines(local), root) })
		if !isInTree {
			f.visit(directory{reached: ship.OnMachines(local), local: local, below: []string{""}})
		}
	}
}

// outsideFiles makes the files follow that the command or the program names by absolute paths.
func (f *finder) outsideFiles(mentions []pathref.PathMention) {
	// A run has its own copy of what is shipped, but only the command is redirected to it.
	mentions = slices.DeleteFunc(slices.Clone(mentions), func(m pathref.PathMention) bool {
		moved, _ := f.origin.Relocate(m.Key, m.Path, "")
		return moved != m.Path
	})
	inCommand := len(mentions)
	for _, s := range f.program.sources {
		if s.Name != "" {
			mentions = append(mentions, pathref.AbsolutePaths("", withHomePaths(s.Text))...)
		}
	}
	seen := map[string]bool{}
	for i, m := range mentions {
		local := f.localOf(m)
		if seen[local] || len(seen) == maxResolved || !filepath.IsAbs(local) {
			continue
		}
		seen[local] = true
		mayHang := i >= inCommand && (path.Ext(local) == "" || localdata.Shared(local))
		if !mayHang && localdata.IsUsersFile(local, f.Getenv("HOME")) && f.admits(local, f.program.roleOf(local, false, f.program.usesOf(local))) {
			f.visit(directory{reached: ship.OnMachines(local), local: local, below: []string{""}})
		}
	}
}

// outsideDirectories makes the directories follow that the program's modules and configs name. Another
// machine may have older data at the same path.
func (f *finder) outsideDirectories() {
	if !f.OnMachine {
		return
	}
	seen := 0
	for _, s := range f.program.sources {
		if s.Name == "" {
			continue
		}
		for _, m := range pathref.AbsolutePaths("", withHomePaths(s.Text)) {
			local := f.localOf(m)
			isDisk := path.Dir(local) == "/"          // or the end of another path, as in root + "/data"
			isHidden := strings.Contains(local, "/.") // an account's settings and caches
			if seen++; seen > maxResolved || isDisk || isHidden || f.isReplaced(m) {
				continue
			}
			if !f.canFollow(local) || len(f.registeredBelow(local)) > 0 {
				continue
			}
			r := f.program.roleOf(local, true, f.program.usesOf(local))
			isUnobserved := cmdline.LanguageOf(s.Name) != "" // nothing would record that it is absent
			mayBeData := r != output && (isCalledData(m) || isUnobserved) && !isOutputName(filepath.Base(local))
			if (r == input || mayBeData) && !localdata.IsSoftware(local) && localdata.Holds(local) {
				f.mention(m, true)
			}
		}
	}
}

// joinedToHome matches the strings that Python appends to the home directory.
var joinedToHome = lazy(`(?:\bHOME["'\])]*|Path\.home\(\)|expanduser\(["']~["']\))((?: *[,/+] *["'][^"'\n]+["'])+)`)

// withHomePaths writes paths such as join(HOME, "data", "voc") as "~/data/voc".
func withHomePaths(text string) string {
	if !strings.Contains(text, "HOME") && !strings.Contains(text, ".home()") && !strings.Contains(text, "expanduser(") {
		return text // the search is slow
	}
	return joinedToHome().ReplaceAllStringFunc(text, func(match string) string {
		name := "~"
		for _, part := range quoted().FindAllString(joinedToHome().FindStringSubmatch(match)[1], -1) {
			name = path.Join(name, part[1:len(part)-1])
		}
		return `"` + name + `"`
	})
}

func lineBefore(m pathref.PathMention) string { return m.Key[strings.LastIndexByte(m.Key, '\n')+1:] }

func isCalledData(m pathref.PathMention) bool {
	isAppended := strings.HasSuffix(strings.TrimRight(m.Key, `"' `), "+")
	return !isAppended && strings.Contains(strings.ToLower(lineBefore(m)+m.Path), "data")
}

// isReplaced reports whether a path is the default of an option that the command sets.
func (f *finder) isReplaced(m pathref.PathMention) bool {
	defined := option().FindStringSubmatch(lineBefore(m))
	return defined != nil && slices.ContainsFunc(f.Spec.Command, func(word string) bool {
		name, _, _ := strings.Cut(word, "=")
		return name == "--"+defined[1]
	})
}
