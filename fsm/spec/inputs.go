package spec

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// NoLocalData as the value of local_data turns off the search for data directories. The API removes
// it before it stores a spec.
const NoLocalData = "none"

// readDatasets parses a list of [OWNER/]NAME[@VERSION][:SUBDIR][=PATH] into inputs without a tree,
// which the API resolves. An entry replaces the one of a weaker source, such as the config, that
// has the same path or that it names without a path.
func readDatasets(b *block, v *yamldoc.Value) error {
	items := listOf(v)
	if len(items) > fsm.MaxInputs {
		return message.Err("input.too_many", "count", len(items), "limit", fsm.MaxInputs)
	}
	weaker := slices.Clone(b.spec.Inputs)
	var added []fsm.Input
	for _, item := range items {
		if !item.IsScalar() {
			return message.Err("input.not_dataset", "value", quoted(item))
		}
		in, err := ParseDataset(item.Text)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(weaker, func(old fsm.Input) bool { return selects(in, old) }); i >= 0 && !strings.Contains(item.Text, "=") {
			for j, old := range weaker { // another version, in the same places
				if selects(in, old) {
					weaker[j] = fsm.Input{Kind: in.Kind, Dataset: old.Dataset, Version: in.Version, Sub: old.Sub, Path: old.Path}
				}
			}
			continue
		}
		weaker = slices.DeleteFunc(weaker, func(old fsm.Input) bool { return old.Kind == in.Kind && old.Path == in.Path })
		if !slices.Contains(added, in) {
			added = append(added, in)
		}
	}
	all := append(weaker, added...)
	for i, in := range all {
		if other := Overlapping(all[:i], in.Path); other != nil && in.Kind == fsm.TreeDataset {
			return message.Err("input.paths_overlap", "first", other.Path, "second", in.Path)
		}
	}
	b.spec.Inputs = all
	return nil
}

// selects reports whether the dataset that a user named as in is that of old.
func selects(in, old fsm.Input) bool {
	return old.Kind == in.Kind && old.Dataset.Name == in.Dataset.Name && cmp.Or(in.Dataset.Owner, old.Dataset.Owner) == old.Dataset.Owner &&
		cmp.Or(in.Sub, old.Sub) == old.Sub
}

// ParseDataset parses [OWNER/]NAME[@VERSION][:SUBDIR][=PATH].
func ParseDataset(text string) (fsm.Input, error) {
	in := fsm.Input{Kind: fsm.TreeDataset}
	name, at, hasPath := strings.Cut(strings.TrimSpace(text), "=")
	name, sub, hasSub := strings.Cut(strings.TrimSpace(name), ":")
	if i := strings.LastIndexByte(name, '/'); i > 0 {
		in.Dataset.Owner, name = name[:i], name[i+1:]
	}
	name, version, hasVersion := strings.Cut(name, "@")
	in.Dataset.Name = norm.NFC.String(name)
	if strings.ContainsAny(in.Dataset.Owner, "/~") || strings.HasPrefix(in.Dataset.Owner, ".") || strings.HasPrefix(name, "/") {
		return in, message.Err("input.directory_for_name", "value", usertext.Quote(text))
	}
	if !fsm.ValidDatasetName(in.Dataset.Name) || usertext.HasControl(text) || len(text) > maxWord {
		return in, message.Err("input.not_dataset", "value", usertext.Quote(text))
	}
	if hasVersion {
		n, err := strconv.ParseInt(strings.TrimPrefix(version, "v"), 10, 32)
		if err != nil || n < 1 {
			return in, message.Err("input.not_version", "value", usertext.Quote(version))
		}
		in.Version = int(n)
	}
	if hasSub {
		in.Sub = path.Clean(sub)
		if !fs.ValidPath(in.Sub) || in.Sub == "." {
			return in, message.Err("input.not_subdirectory", "value", usertext.Quote(sub))
		}
	}
	in.Path = DefaultDatasetPath(in.Dataset.Name)
	if hasPath {
		in.Path = path.Clean(strings.TrimSpace(at))
		if !validDatasetPath(in.Path) {
			return in, message.Err("input.not_path", "value", usertext.Quote(at))
		}
	}
	return in, nil
}

// DefaultDatasetPath returns where a run finds a dataset that it requests without a path.
func DefaultDatasetPath(name string) string { return "data/" + name }

// validDatasetPath reports whether a dataset at the clean path name would leave a run its working
// directory, its config and the system's programs.
func validDatasetPath(name string) bool {
	if path.IsAbs(name) {
		return name != "/" && !slices.Contains([]string{"/usr", "/etc", "/tmp", "/var", "/home"}, name) &&
			!slices.ContainsFunc([]string{"/proc", "/sys", "/bin", "/lib", "/lib64"}, func(dir string) bool { return subpath.Within(name, dir) }) && name != "/dev"
	}
	base := path.Base(name)
	return base != "." && base != ".." && name[0] != '~' && name != ConfigFile && name != JSONFile
}

// FormatDataset is the inverse of ParseDataset.
func FormatDataset(in fsm.Input) string {
	text := DatasetRef(in)
	if in.Version > 0 {
		text += "@" + strconv.Itoa(in.Version)
	}
	if in.Sub != "" {
		text += ":" + untrimmable(in.Sub)
	}
	return text + "=" + untrimmable(in.Path)
}

// untrimmable spells a clean path so that it neither begins nor ends with a space.
func untrimmable(name string) string {
	if strings.TrimLeftFunc(name, unicode.IsSpace) != name {
		name = "./" + name
	}
	if strings.TrimRightFunc(name, unicode.IsSpace) != name {
		name += "/"
	}
	return name
}

// DatasetRef returns OWNER/NAME, or NAME if the input has no owner yet.
func DatasetRef(in fsm.Input) string { return strings.TrimPrefix(in.Dataset.String(), "/") }

// Overlapping returns the dataset among inputs whose path is at, above or below name, or nil.
func Overlapping(inputs []fsm.Input, name string) *fsm.Input {
	for i, in := range inputs {
		if in.Kind == fsm.TreeDataset && (subpath.Within(name, in.Path) || subpath.Within(in.Path, name)) {
			return &inputs[i]
		}
	}
	return nil
}

func askedDatasets(s *fsm.Spec) any {
	var all []string
	for _, in := range s.Inputs {
		if in.Kind == fsm.TreeDataset && !in.IsCopy() {
			all = append(all, FormatDataset(in))
		}
	}
	return all
}

// readLocalData parses a list of absolute directories, or NoLocalData, which discards the others.
func readLocalData(b *block, v *yamldoc.Value) error {
	items := listOf(v)
	if len(items) > fsm.MaxInputs {
		return message.Err("input.too_many", "count", len(items), "limit", fsm.MaxInputs)
	}
	all := slices.Clone(b.spec.LocalData)
	for _, item := range items {
		dir, err := readWord(item)
		dir = path.Clean(dir)
		switch {
		case err != nil:
			return err
		case dir == NoLocalData:
			all = []string{NoLocalData}
		case !path.IsAbs(dir):
			return message.Err("input.not_absolute", "value", usertext.Quote(dir))
		case !slices.Contains(all, dir):
			all = append(all, dir)
		}
	}
	b.spec.LocalData = all
	return nil
}

// inputsAgain returns the inputs of a rerun: those that the old spec has resolved, with the changes
// that settings have made to its config, from before to with.
func inputsAgain(old, before, with []fsm.Input) []fsm.Input {
	all := slices.Clone(old)
	for _, gone := range before {
		if !slices.Contains(with, gone) {
			all = slices.DeleteFunc(all, func(in fsm.Input) bool { return in.Kind == gone.Kind && in.Path == gone.Path })
		}
	}
	for _, added := range with {
		if !slices.Contains(before, added) {
			all = append(slices.DeleteFunc(all, func(in fsm.Input) bool { return Overlapping([]fsm.Input{in}, added.Path) != nil }), added)
		}
	}
	return all
}

// DatasetNameFor suggests a name for a directory that is valid and not taken.
func DatasetNameFor(dir string, taken map[string]bool) string {
	base := path.Base(dir)
	if codepath.IsDataName(base) && path.Dir(dir) != "/" { // every project has one
		base = path.Base(path.Dir(dir)) + "-" + base
	}
	words := strings.FieldsFunc(norm.NFC.String(base), func(r rune) bool { return !fsm.ValidDatasetName("a" + string(r)) })
	base = strings.TrimLeft(strings.Join(words, "-"), "._-+")
	if !fsm.ValidDatasetName(base + "-999") {
		base = "data"
	}
	name := base
	for n := 2; taken[name]; n++ {
		name = base + "-" + strconv.Itoa(n)
	}
	return name
}
