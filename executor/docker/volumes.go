package docker

import (
	"encoding/csv"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// volume is an option that mounts a path of the machine.
type volume struct {
	source, target string
	readOnly       bool
	// withSource returns the option for another source.
	withSource func(source string, readOnly bool) option
}

// parseVolume parses a -v or --mount option. The source is "" unless it is a path.
func parseVolume(o option) (v volume) {
	switch {
	case o.is("-v", "--volume"):
		parts := append(strings.SplitN(o.value, ":", 3), "", "")
		modes := strings.FieldsFunc(parts[2], func(r rune) bool { return r == ',' })
		v = volume{source: parts[0], target: parts[1], readOnly: slices.Contains(modes, "ro")}
		v.withSource = func(source string, readOnly bool) option {
			if readOnly && !v.readOnly {
				modes = append(slices.DeleteFunc(modes, func(mode string) bool { return mode == "rw" }), "ro")
			}
			return newOption(o.name, strings.TrimSuffix(source+":"+v.target+":"+strings.Join(modes, ","), ":"))
		}
	case o.is("--mount"):
		fields, _ := csv.NewReader(strings.NewReader(o.value)).Read() // Docker rejects it in the same way
		fields = slices.DeleteFunc(fields, func(field string) bool {
			switch key, value, _ := strings.Cut(field, "="); key {
			case "source", "src":
				v.source = value
				return true
			case "target", "destination", "dst":
				v.target = value
			case "readonly", "ro":
				v.readOnly = value != "false" && value != "0"
			}
			return false
		})
		v.withSource = func(source string, readOnly bool) option {
			if readOnly {
				fields = append(fields, "readonly")
			}
			return newOption(o.name, joinFields(append(fields, "source="+source)))
		}
	}
	if (!strings.HasPrefix(v.source, "/") && !strings.HasPrefix(v.source, ".")) || v.target == "" {
		v.source = ""
	}
	return v
}

func bindOption(source, target string, readOnly bool) option {
	if readOnly {
		target += ":ro"
	}
	return newOption("--volume", source+":"+target)
}

// translateVolumes returns options whose volumes show what the job sees at their sources.
func (w *wrapper) translateVolumes(options []option) (translated []option, _ error) {
	var targets []string
	for _, o := range options {
		if v := parseVolume(o); v.target != "" {
			targets = append(targets, path.Clean(v.target))
		}
	}
	var linked []volume
	add := func(o option, v volume) error {
		binds, err := w.bindsOf(v.source)
		if len(binds) > 0 {
			o = v.withSource(binds[0].Source, binds[0].ReadOnly)
			binds = binds[1:]
		} else if slices.ContainsFunc(linked, func(l volume) bool { return l.source == v.source }) && localdata.ClosedToRoot(v.source) != "" {
			return err // Docker would fail on a mount that the script has not asked for
		}
		translated = append(translated, o)
		for _, b := range binds {
			if target := path.Join(v.target, b.Below); !slices.Contains(targets, target) {
				translated = append(translated, bindOption(b.Source, target, b.ReadOnly || v.readOnly))
			}
		}
		for _, link := range w.linksOutOf(v.source) {
			overlaps := func(target string) bool { return subpath.Within(link, target) || subpath.Within(target, link) }
			if !slices.ContainsFunc(targets, overlaps) {
				targets, linked = append(targets, link), append(linked, parseVolume(bindOption(link, link, v.readOnly)))
			}
		}
		return err
	}
	for _, o := range options {
		if v := parseVolume(o); v.source == "" {
			translated = append(translated, o)
		} else if err := add(o, v); err != nil {
			return nil, err
		}
	}
	for i := 0; i < len(linked); i++ { // add may append to it
		if err := add(bindOption(linked[i].source, linked[i].target, linked[i].readOnly), linked[i]); err != nil {
			return nil, err
		}
	}
	return translated, nil
}

// bindsOf asks the supervisor for the binds that show a path to a container.
func (w *wrapper) bindsOf(name string) ([]Bind, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	existing := name
	rest := ""
	for existing != "/" && !fsutil.Exists(existing) { // Docker creates the rest
		existing, rest = filepath.Dir(existing), filepath.Join(filepath.Base(existing), rest)
	}
	f, err := os.OpenFile(existing, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if existing, err = filepath.EvalSymlinks(existing); err != nil {
		return nil, err
	}
	r, err := w.ask(Request{Path: filepath.Join(existing, rest), Existing: existing, Rootless: w.isRootless()}, f)
	if r.Partial != "" {
		w.say(message.New("container.in_place", "path", name, "error", r.Partial))
	}
	return r.Binds, err
}

// maxSearched is how many entries of one volume are searched for links.
const maxSearched = 20_000

// linksOutOf returns the targets of the absolute links in a directory of the run. cvlab links the
// data that it does not ship, where the user's project has the data itself.
func (w *wrapper) linksOutOf(dir string) (targets []string) {
	dir, _ = filepath.Abs(dir) // after an error it is in no run
	dir, _ = filepath.EvalSymlinks(dir)
	run, _ := filepath.EvalSymlinks(w.getenv("CVLAB_RUN_DIR"))
	if dir == "" || (!subpath.Within(dir, run) && !strings.Contains(dir, "/.views/")) {
		return nil
	}
	mounts, _ := proc.Self.Mounts() // without them, datasets use up the search
	searched := 0
	_ = filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		searched++
		switch {
		case searched > maxSearched:
			return fs.SkipAll
		case err != nil:
		case e.IsDir() && name != dir && slices.ContainsFunc(mounts, func(m proc.Mount) bool { return m.Point == name }):
			return fs.SkipDir
		case e.Type() == fs.ModeSymlink:
			if target, _ := os.Readlink(name); isData(target) && !subpath.Within(target, dir) && fsutil.Exists(target) {
				targets = append(targets, filepath.Clean(target))
			}
		}
		return nil
	})
	slices.Sort(targets) // parents first
	return targets
}

// isData reports whether the target of a link can be mounted without hiding an image's software.
func isData(target string) bool {
	top, below, _ := strings.Cut(strings.TrimPrefix(filepath.Clean(target), "/"), "/")
	isSystem := slices.Contains([]string{"", "bin", "dev", "etc", "lib", "lib64", "proc", "sbin", "sys", "usr"}, top)
	isCommon := below == "" && slices.Contains([]string{"home", "opt", "root", "run", "tmp", "var"}, top)
	return filepath.IsAbs(target) && !strings.Contains(target, ":") && !isSystem && !isCommon && !fsutil.IsDir(target+"/conda-meta")
}
