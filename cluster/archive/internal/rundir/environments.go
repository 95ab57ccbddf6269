package rundir

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/pypackages"
)

// Limits for the installers' records, which a job can forge. Files beyond them count as results.
const (
	maxPackages  = 5000
	maxInstalled = 1 << 20
)

// unrecorded matches what installers put into an environment without a record: its skeleton,
// caches, and the code of a package whose record is not written yet.
var unrecorded = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(pyvenv\.cfg|lib64|\.gitignore|\.lock|CACHEDIR\.TAG|_conda|conda-meta/.*` +
		`|bin/((de)?[aA]ctivate(_this)?(\.\w+)?|(python|pypy|𝜋thon)[\d.t]*|pydoc\.bat)` +
		`|lib(64)?/.*\.pyc|lib(64)?/[^/]+/site-packages/(_virtualenv\.pth|[^/]+\.virtualenv|.*\.(pyi?|so[\d.]*|h|hpp|cuh)))$`)
})

// environment is a venv or conda environment that a job has built in its run directory. Its files
// are not results. They are known from the installers' records, so other files among them remain
// results.
type environment struct {
	root      string
	base      bool            // it is a conda installation, which has a package cache
	installed map[uint64]bool // hashes of paths in the run directory
}

// below returns the path of name relative to the environment.
func (e *environment) below(name string) (string, bool) {
	if e.root == "." {
		return name, true
	}
	return strings.CutPrefix(name, e.root+"/")
}

// inLayout reports whether name is in one of the directories that installers create.
func (e *environment) inLayout(name string) bool {
	rest, ok := e.below(name)
	top, _, _ := strings.Cut(rest, "/")
	return ok && (e.installed[hashPath(path.Join(e.root, top)+"/")] ||
		slices.Contains([]string{"bin", "conda-meta", "etc", "include", "lib", "lib64", "share", "var"}, top))
}

var pathSeed = sync.OnceValue(maphash.MakeSeed)

func hashPath(name string) uint64 { return maphash.String(pathSeed(), name) }

// environments collects the environments that one walk finds. A nil value finds none.
type environments struct {
	files  *Files
	dir    *Dir
	inputs *runs.Inputs
	found  []*environment
	size   int      // of their records, in paths
	whole  []string // roots that are walked like any directory
}

func (rf *Files) environments(d *Dir) *environments {
	return &environments{files: rf, dir: d, inputs: cmp.Or(rf.inputs.of(d), &runs.Inputs{})}
}

func (es *environments) roots() (roots []string) {
	for _, e := range es.found {
		roots = append(roots, e.root)
	}
	return roots
}

func marksEnvironment(entry string) bool { return entry == "pyvenv.cfg" || entry == "conda-meta" }

// notice is called for all entries of a directory before any is visited.
func (es *environments) notice(dir, entry string) {
	if es == nil || es.dir.ours || !marksEnvironment(entry) || len(es.found) == maxOmitted {
		return
	}
	has := func(name string) bool { _, err := es.dir.Stat(path.Join(dir, name)); return err == nil }
	if (!has("bin") && !has("lib")) || slices.Contains(es.roots(), dir) || slices.Contains(es.whole, dir) {
		return
	}
	e := &environment{root: dir, base: has("condabin"), installed: map[uint64]bool{}}
	for _, record := range slices.Concat(es.glob(dir, "conda-meta", "*.json"), es.glob(dir, "lib*", "py*", "site-packages", "*.dist-info", "RECORD")) {
		if es.size > maxInstalled {
			break
		}
		for _, hash := range es.files.packages.of(es.dir, e, record) {
			e.installed[hash] = true
			es.size++
		}
	}
	es.found = append(es.found, e)
}

// glob returns the paths below dir whose parts match valid patterns. It does not check that a part
// without a wildcard exists.
func (es *environments) glob(dir string, patterns ...string) (found []string) {
	if len(patterns) == 0 {
		return []string{dir}
	}
	names := patterns[:1]
	if strings.Contains(patterns[0], "*") {
		w := Walker{Dir: es.dir, Batch: maxPackages}
		names, _ = w.next(context.Background(), dir, "") // without records, files count as results
	}
	for _, name := range names {
		if ok, _ := path.Match(patterns[0], name); ok && len(found) < maxPackages {
			found = append(found, es.glob(path.Join(dir, name), patterns[1:]...)...)
		}
	}
	return found
}

// owns reports whether a path belongs to an environment. An input never does: it would seem
// deleted.
func (es *environments) owns(name string) bool {
	return es != nil && slices.ContainsFunc(es.found, func(e *environment) bool {
		rest, ok := e.below(name)
		isPackageCache := e.base && rest == "pkgs"
		return ok && (e.installed[hashPath(name)] || isPackageCache || unrecorded().MatchString(rest))
	}) && !es.inputs.Files[name].Supplied()
}

// ownsDir reports whether a later attempt has an environment's directory only if it is restored.
func (es *environments) ownsDir(e *environment) bool {
	return e.root != "." && !slices.Contains(es.inputs.Dirs, e.root)
}

// walk lists a run without its environments. The exception is one whose own directory holds
// progress. A later attempt needs that directory, and would take it for a complete environment.
func (es *environments) walk(ctx context.Context, n *notices) (*Tree, error) {
	t, err := walk(ctx, es.dir, maxFiles, es, n, nil)
	if err != nil {
		return t, err
	}
	t.hasPackages = len(es.whole) > 0
	if len(es.found) == 0 {
		return t, nil
	}
	known := len(es.whole)
	for _, e := range es.found {
		if es.ownsDir(e) && slices.ContainsFunc(t.Files, func(f File) bool { return es.isProgress(e, f) }) {
			es.whole = append(es.whole, e.root)
		}
	}
	if len(es.whole) > known && known < maxOmitted {
		es.found = nil
		es.size = 0
		return es.walk(ctx, n)
	}
	used := map[string]bool{}
	use := func(dir string) {
		for ; !used[dir]; dir = path.Dir(dir) {
			used[dir] = true
		}
	}
	for _, f := range t.Files {
		use(path.Dir(f.Path))
	}
	for _, name := range slices.AppendSeq(slices.Clone(es.inputs.Dirs), maps.Keys(t.Shape.Links)) {
		use(name)
	}
	t.Shape.Environments = map[string]bool{}
	for _, e := range es.found {
		root := e.root
		if above := path.Dir(path.Dir(root)); path.Base(above) == ".pixi" && len(es.whole) == 0 {
			root = above // scripts test for this directory
		}
		t.Shape.Environments[root] = es.ownsDir(e)
		maps.DeleteFunc(t.Shape.Dirs, func(dir string, _ snapshot.DirInfo) bool { return !used[dir] && e.inLayout(dir) })
	}
	return t, nil
}

// isProgress tells a file that the job has saved in an environment from a stamp or a package's
// cache.
func (es *environments) isProgress(e *environment, f File) bool {
	rest, inside := e.below(f.Path)
	if !inside || f.Stamp.size == 0 || path.Base(path.Dir(rest)) == "site-packages" { // such as easy-install.pth
		return false
	}
	return (!e.inLayout(f.Path) && !e.base && rest[0] != '.') || es.files.Classifier.Traits(rest).Checkpoint
}

// packageRecords caches the installers' records, because running jobs are listed again and again.
type packageRecords struct {
	mu     sync.Mutex
	parsed map[recordKey][]uint64
	size   int
}

type recordKey struct {
	name  string
	stamp Stamp
}

// of returns the hashes of the paths in a record, and of their top directories with a final slash.
func (p *packageRecords) of(d *Dir, e *environment, record string) []uint64 {
	f, info, err := d.Open(record)
	if err != nil {
		return nil
	}
	defer f.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	key := recordKey{record, StampOf(info)}
	hashes, known := p.parsed[key]
	if known {
		return hashes
	}
	for _, name := range pypackages.ReadRecord(record, f) {
		name = path.Join(record, "../..", runs.EscapePath(name))
		rest, _ := e.below(name)
		top, _, _ := strings.Cut(rest, "/")
		hashes = append(hashes, hashPath(name), hashPath(path.Join(e.root, top)+"/"))
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	if p.parsed == nil || p.size > maxInstalled {
		p.parsed = map[recordKey][]uint64{}
		p.size = 0
	}
	p.parsed[key] = hashes
	p.size += len(hashes) + len(record)
	return hashes
}
