package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// MaxDatasetName is the maximum length of a dataset's name in characters.
const MaxDatasetName = 128

// DatasetName identifies a dataset. Names are unique per owner.
type DatasetName struct {
	Owner string `json:"owner"`
	Name  string `json:"name"`
}

// String returns OWNER/NAME.
func (n DatasetName) String() string { return n.Owner + "/" + n.Name }

func (n DatasetName) compare(o DatasetName) int {
	return cmp.Or(strings.Compare(n.Owner, o.Owner), strings.Compare(n.Name, o.Name))
}

// ValidDatasetName reports whether name is usable as a directory name and in NAME=PATH.
func ValidDatasetName(name string) bool {
	for i, r := range name {
		mayFollow := unicode.IsMark(r) || strings.ContainsRune("._-+", r)
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) && (i == 0 || !mayFollow) {
			return false
		}
	}
	return name != "" && len(name) <= 255 && utf8.RuneCountInString(name) <= MaxDatasetName
}

// Values of Dataset.Hub.
const (
	HubHuggingFace = "huggingface"
	HubTorch       = "torch"
)

// Dataset is a named directory with its versions.
type Dataset struct {
	DatasetName
	// Node and Path locate the directory that the current version was read from.
	Node string `json:"node"`
	Path string `json:"path"`
	// Hub names the library whose cache of pretrained weights this is. It is empty for other data.
	Hub string `json:"hub,omitempty"`
	// Lab shares the dataset with all users, and Projects with those who may read one of them.
	Lab      bool     `json:"lab,omitempty"`
	Projects []string `json:"projects,omitempty"` // sorted
	// Pins are the IDs of the machines that always keep the current version, sorted.
	Pins []string `json:"pins,omitempty"`
	// Versions are the current version, which is last, and the earlier ones that still exist.
	Versions  []DatasetVersion `json:"versions"`
	CreatedAt time.Time        `json:"created_at"`
	// Former holds its names before transfers, which earlier runs and configs use.
	Former []DatasetName `json:"former,omitempty"`
}

// DatasetVersion is one version of a dataset. Numbers start at 1.
type DatasetVersion struct {
	Number    int       `json:"number"`
	Tree      string    `json:"tree"`
	CreatedAt time.Time `json:"created_at"`
}

// Current returns the newest version.
func (d *Dataset) Current() DatasetVersion { return d.Versions[len(d.Versions)-1] }

// Input returns the input that provides the current version at path.
func (d *Dataset) Input(path string) Input {
	now := d.Current()
	return Input{Tree: now.Tree, Kind: TreeDataset, Dataset: d.DatasetName, Version: now.Number, Path: path, Hub: d.Hub}
}

// InputOf is like Input for a numbered version, or the current one for 0. The input has no tree if
// the version does not exist.
func (d *Dataset) InputOf(number int, path string) Input {
	in := d.Input(path)
	in.Version = cmp.Or(number, in.Version)
	in.Tree = ""
	if i := slices.IndexFunc(d.Versions, func(v DatasetVersion) bool { return v.Number == in.Version }); i >= 0 {
		in.Tree = d.Versions[i].Tree
	}
	return in
}

func (d *Dataset) clone() *Dataset {
	c := *d
	c.Projects = slices.Clone(d.Projects)
	c.Pins = slices.Clone(d.Pins)
	c.Versions = slices.Clone(d.Versions)
	return &c
}

// versionKey is a key of the index of datasets by tree. Identical directories may be one tree.
type versionKey struct {
	tree    string
	dataset DatasetName
}

func (a versionKey) compare(b versionKey) int {
	return cmp.Or(strings.Compare(a.tree, b.tree), a.dataset.compare(b.dataset))
}

func (f *tables) putDataset(e *edit, r *Dataset) {
	f.dropDataset(e, r.DatasetName)
	setRow(e, &f.datasets, r.DatasetName, r)
	for _, version := range r.Versions {
		setRow(e, &f.versions, versionKey{version.Tree, r.DatasetName}, r)
	}
}

func (f *tables) dropDataset(e *edit, name DatasetName) {
	if old := f.datasets.get(name); old != nil {
		for _, version := range old.Versions {
			deleteRow(e, &f.versions, versionKey{version.Tree, name})
		}
		deleteRow(e, &f.datasets, name)
	}
}

// datasetsOf returns the datasets that have a tree as a version.
func (f *tables) datasetsOf(tree string) []*Dataset {
	var found []*Dataset
	for k, d := range f.versions.from(versionKey{tree: tree}) {
		if k.tree != tree {
			break
		}
		found = append(found, d)
	}
	return found
}

// isCurrent reports whether a tree is the current version of a dataset.
func (f *tables) isCurrent(tree string) bool {
	return slices.ContainsFunc(f.datasetsOf(tree), func(d *Dataset) bool { return d.Current().Tree == tree })
}
