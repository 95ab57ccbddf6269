package resume

import (
	"archive/zip"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// File is a file of an earlier attempt.
type File struct {
	Path string // as the job sees it
	Real string // as the node does
	// Evidence is set for the files of a Search, and for those that AtRisk returns.
	Evidence Evidence

	info   fs.FileInfo
	digest string // empty unless this experiment has saved the content
}

// Modified returns the time at which a file that Find has identified was last written.
func (f File) Modified() time.Time { return f.info.ModTime() }

// Size returns the size of such a file.
func (f File) Size() int64 { return f.info.Size() }

// Checkpoints are the files from which an attempt may continue. Its methods open files, so they
// must be called with the permissions of the job.
type Checkpoints struct {
	root     string // the run directory, as the job sees it
	files    []File // restored, or saved outside by this experiment
	outside  []File // in the outside directories, whoever has written them
	saves    []Fact
	sizes    map[int64]bool // of the saves
	digests  map[string]bool
	byDigest map[string][]File
}

// Find identifies the saves of earlier attempts among the restored files, and in the directories
// outside the run directory to which they have saved. Other experiments may write there too, so
// only content that this one has saved counts.
func Find(facts *Facts, root string, restored []File) *Checkpoints {
	c := &Checkpoints{root: root, saves: facts.saves, byDigest: map[string][]File{}}
	c.sizes = map[int64]bool{}
	c.digests = map[string]bool{}
	for _, save := range facts.saves {
		c.sizes[save.Size], c.digests[save.Digest] = true, true
	}
	all := slices.Clone(restored)
	for _, dir := range facts.allOutputs() {
		entries, _ := os.ReadDir(dir) // it may be on another machine
		for _, e := range entries {
			all = append(all, File{Path: path.Join(dir, e.Name()), Real: path.Join(dir, e.Name())})
		}
	}
	for i, f := range all {
		f.info = regular(f.Real)
		if f.info == nil || !utf8.ValidString(f.Path) {
			continue
		}
		if f.digest = c.digestOf(f); f.digest != "" {
			c.byDigest[f.digest] = append(c.byDigest[f.digest], f)
		}
		isOutside := i >= len(restored)
		if isOutside {
			c.outside = append(c.outside, f)
		}
		if !isOutside || f.digest != "" {
			c.files = append(c.files, f)
		}
	}
	return c
}

// AreUnknown reports whether nothing shows where the program saves, if it does.
func (c *Checkpoints) AreUnknown() bool {
	isSave := func(f File) bool { return mayBeModel(f.Path) }
	return len(c.saves) == 0 && len(c.outside) == 0 && !slices.ContainsFunc(c.files, isSave)
}

// digestOf returns the digest of a file if this experiment has saved its content, and otherwise "".
func (c *Checkpoints) digestOf(f File) string {
	if !c.sizes[f.Size()] {
		return ""
	}
	if digest, err := identify(f); err == nil && c.digests[digest] {
		return digest
	}
	return ""
}

func regular(name string) fs.FileInfo {
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		return info
	}
	return nil
}

// identify returns the digest that cvlab_hooks/checkpoints.py has reported for a file's content.
func identify(f File) (string, error) {
	file, err := os.OpenFile(f.Real, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	size := f.info.Size()
	magic := make([]byte, 4)
	if _, err := file.ReadAt(magic, 0); err != nil || string(magic) != "PK\x03\x04" {
		_, err := io.Copy(sum, io.NewSectionReader(file, 0, size))
		return hex.EncodeToString(sum.Sum(nil)), err
	}
	archive, err := zip.NewReader(file, size)
	if err != nil {
		return "", err
	}
	for _, member := range archive.File {
		fmt.Fprintf(sum, "%d %d\n", member.CRC32, member.UncompressedSize64)
		if !strings.HasSuffix(member.Name, "/data.pkl") {
			continue
		}
		pickle, err := member.OpenRaw() // PyTorch does not compress
		if err == nil {
			_, err = io.Copy(sum, pickle)
		}
		if err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// isTorn reports whether a file certainly ends early.
func isTorn(f File) bool {
	file, err := os.OpenFile(f.Real, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return true
	}
	defer file.Close()
	return saves.Check(f.Path, file, f.info.Size()) == saves.Torn
}

var (
	// unsuitable matches the names of checkpoints that are older than they seem, skip the rest of
	// an epoch, or are about to be renamed.
	unsuitable = regexp.MustCompile(`(?i)best|recovery|(^|[^a-z])te?mp($|[^a-z])|\.part$`)
	// optimizerFile matches the part of a directory that transformers and Accelerate save.
	optimizerFile = regexp.MustCompile(`^optimizer(_\d+)?\.(pt|bin)$`)
)

// saved is a checkpoint with optimizer state.
type saved struct {
	path     string
	complete bool // it has the weights too
	dir      bool
}

// withOptimizer returns the newest checkpoint that was saved with optimizer state. Its path is ""
// if there is none.
func (c *Checkpoints) withOptimizer() saved {
	// In many programs every rank writes the same file, and any of them may be the last.
	ofRank0 := map[uint32]bool{}
	for _, save := range c.saves {
		if save.Rank == 0 && save.Target != 0 {
			ofRank0[save.Target] = true
		}
	}
	for _, save := range slices.Backward(c.saves) {
		isShard := save.Rank != 0 && !ofRank0[save.Target]
		if !save.Optimizer || isShard {
			continue
		}
		// Of several names for one content, the shortest is the one that stays, such as last.pt.
		files := slices.SortedFunc(slices.Values(c.byDigest[save.Digest]), func(a, b File) int {
			return cmp.Or(len(path.Base(a.Path))-len(path.Base(b.Path)), strings.Compare(a.Path, b.Path))
		})
		for _, f := range files {
			dir := path.Dir(f.Path)
			base := path.Base(f.Path)
			has := func(name string) bool { return regular(path.Join(path.Dir(f.Real), name)) != nil }
			switch {
			case unsuitable.MatchString(base), saves.IsBest(c.name(f)):
			case !optimizerFile.MatchString(base):
				return saved{path: f.Path, complete: save.Weights}
			case unsuitable.MatchString(path.Base(dir)):
			case has("trainer_state.json"), has("random_states_0.pkl"): // both are written last
				return saved{path: dir, complete: true, dir: true}
			case !has("training_args.bin") && base != "optimizer.bin":
				return saved{path: f.Path}
			}
		}
	}
	return saved{}
}

// name returns the path of a file without the run directory, whose name must not affect a guess.
func (c *Checkpoints) name(f File) string {
	if name, inside := strings.CutPrefix(f.Path, c.root+"/"); inside && !runs.IsBackup(name) {
		return name
	}
	return ShortName(f.Path)
}

// Newest returns the value of {checkpoint:glob}, or "" if there is none. Without a glob it prefers
// observed optimizer state, and otherwise judges by the names of the files.
func (c *Checkpoints) Newest(glob string) string {
	if s := c.withOptimizer(); glob == "" && s.complete {
		return s.path
	}
	type candidate struct {
		File
		result string
		rank   int
	}
	var all []candidate
	for _, f := range c.candidates(glob) {
		name := c.name(f)
		x := candidate{f, matchUp(glob, f.Path), 1}
		if glob == "" {
			x.result = strings.TrimSuffix(f.Path, name) + saves.WholeSave(name)
			x.rank = saves.ResumeRank(name)
		}
		if x.result != "" && x.rank > 0 {
			all = append(all, x)
		}
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(b.rank-a.rank, b.info.ModTime().Compare(a.info.ModTime()), len(b.Path)-len(a.Path), strings.Compare(b.Path, a.Path))
	})
	torn := map[string]bool{}
	for _, x := range all {
		torn[x.result] = torn[x.result] || isTorn(x.File)
		if !torn[x.result] {
			return x.result
		}
	}
	return ""
}

// candidates returns the experiment's files, and those that an absolute glob names elsewhere.
func (c *Checkpoints) candidates(glob string) []File {
	files := slices.Clone(c.files)
	if !path.IsAbs(glob) || subpath.Within(glob, c.root) {
		return files
	}
	for _, pattern := range []string{glob, glob + "/*"} {
		names, _ := filepath.Glob(pattern) // the submission has checked it
		for _, name := range names {
			if info := regular(name); info != nil && utf8.ValidString(name) {
				files = append(files, File{Path: name, Real: name, info: info})
			}
		}
	}
	return files
}

// matchUp returns the path of a file, or of its nearest directory, that ends with a match of glob.
// It returns "" if there is none.
func matchUp(glob, name string) string {
	pattern := strings.Split(path.Clean(glob), "/")
	if !path.IsAbs(glob) {
		pattern = append([]string{"**"}, pattern...)
	}
	for ; name != "/" && name != "."; name = path.Dir(name) {
		if matches(pattern, strings.Split(name, "/")) {
			return name
		}
	}
	return ""
}

// matches matches the elements of a path, where ** stands for any number of them.
func matches(pattern, elements []string) bool {
	reached := make([]bool, len(elements)+1) // by the number of elements consumed
	reached[0] = true
	for _, part := range pattern {
		next := make([]bool, len(reached))
		for i := range next {
			if part == "**" {
				next[i] = reached[i] || (i > 0 && next[i-1])
			} else if i > 0 && reached[i-1] {
				next[i], _ = path.Match(part, elements[i-1])
			}
		}
		reached = next
	}
	return reached[len(elements)]
}
