package container

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// maxMerged is how many entries of a host directory are mounted one by one.
	maxMerged = 256
	// maxDepth is how many levels of a directory are merged. Each level takes another probe.
	maxDepth = 3
	// maxScanned is how many entries of a directory are searched for symbolic links.
	maxScanned = 1000
)

// The image provides these top-level directories. Labs also keep data below those in mixedDirs, so
// the targets of symbolic links are mounted there.
var (
	systemDirs = []string{"bin", "boot", "dev", "etc", "lib", "lib32", "lib64", "libx32", "lost+found", "proc", "sbin", "sys", "usr"}
	mixedDirs  = []string{"opt", "root", "run", "tmp", "var"}
)

// IsOfImage reports whether the image, and not the host, provides an absolute path.
func IsOfImage(name string) bool {
	top, _, _ := strings.Cut(name[1:], "/")
	return slices.Contains(systemDirs, top) || slices.Contains(mixedDirs, top)
}

// String returns the mount in the syntax that all runtimes share.
func (m Mount) String() string {
	if m.ReadOnly {
		return m.Source + ":" + m.Target + ":ro"
	}
	return m.Source + ":" + m.Target
}

// volume returns the mount in the syntax of Podman and Docker, which propagate no mounts by
// default.
func (m Mount) volume() string {
	switch {
	case !m.follows:
		return m.String()
	case m.ReadOnly:
		return m.String() + ",rslave"
	}
	return m.String() + ":rslave"
}

// hasAutomounts reports whether an automounter may mount something at or below a directory, and the
// kernel can pass that on to a container.
func hasAutomounts(table []proc.Mount, dir string) bool {
	var parent proc.Mount
	found := false
	for _, m := range table {
		found = found || (m.Type == "autofs" && subpath.Within(m.Point, dir))
		if (m.Point == "/" || subpath.Within(dir, m.Point)) && len(m.Point) >= len(parent.Point) {
			parent = m
		}
	}
	return found && (parent.Shared || parent.Slave)
}

// lister returns the entries that the image has in each of the directories.
type lister func(dirs []string) (map[string][]string, error)

// mounter chooses the mounts of a container. Paths are relative to root, which is "/" except in
// tests.
type mounter struct {
	root     string
	required []Mount
	table    []proc.Mount
	silent   []string
	mounts   []Mount
	notes    []message.Message
}

// planMounts returns the required mounts and the host's data directories, with notes for the user.
// A host directory never hides the image's files: if both have it, they are merged. The first call
// of list happens in any case.
func planMounts(root string, p *Plan, list lister) ([]Mount, []message.Message, error) {
	m := &mounter{root: strings.TrimSuffix(root, "/"), required: p.Mounts, silent: p.Silent}
	m.table, _ = proc.Self.Mounts() // without it, all directories count as local
	for _, point := range m.silent {
		m.note("container.server_silent", point)
	}
	shared := slices.DeleteFunc(m.entries("/", maxScanned), func(dir string) bool {
		return IsOfImage(dir) || !fsutil.IsDir(m.root+dir)
	})
	scanned := slices.Concat([]string{"/"}, shared)
	for _, r := range m.required {
		scanned = append(scanned, r.Source)
		if r.Source == r.Target { // a parent's mount would show a link, but not its target
			m.add(m.resolve(r.Source), r.ReadOnly)
		}
	}
	linked := m.linkTargets(scanned)
	inImage, err := list(slices.Concat(shared, linked))
	if err != nil {
		return nil, nil, err
	}
	for _, target := range linked {
		if len(inImage[target]) == 0 { // ~/conda -> /opt/conda must not replace the image's
			m.add(target, false)
		}
	}
	for depth := 1; ; depth++ {
		var both []string
		for _, dir := range shared {
			both = append(both, m.merge(dir, inImage[dir], depth)...)
		}
		shared = both
		if len(shared) == 0 {
			m.makeRoom()
			return m.result(), m.notes, nil
		}
		if inImage, err = list(shared); err != nil {
			return nil, nil, err
		}
	}
}

// merge mounts a host directory around the entries that the image has there. It returns the
// subdirectories that both have.
func (m *mounter) merge(dir string, inImage []string, depth int) (both []string) {
	if slices.ContainsFunc(m.required, func(r Mount) bool { return subpath.Within(dir, r.Target) }) {
		return nil
	}
	if len(inImage) == 0 {
		m.add(dir, false)
		return nil
	}
	entries := m.entries(dir, maxMerged+1)
	switch {
	case inImage[0] == ".": // a file
		m.note("container.image_wins", dir)
		return nil
	case len(entries) > maxMerged:
		m.add(dir, false)
		m.note("container.host_wins", dir)
		return nil
	case depth == 1 && dir != "/home" && dir != "/media": // most images have something in these
		m.note("container.merged", dir)
	}
	var hidden []string
	for _, entry := range entries {
		switch {
		case !slices.Contains(inImage, filepath.Base(entry)):
			m.add(entry, false)
		case depth < maxDepth && fsutil.IsDir(m.root+entry):
			both = append(both, entry)
		default:
			hidden = append(hidden, entry)
		}
	}
	if len(hidden) > 0 {
		m.note("container.image_wins", message.Clip(strings.Join(hidden, ", "), maxDetail))
	}
	return both
}

func (m *mounter) note(code, path string) { m.notes = append(m.notes, message.New(code, "path", path)) }

// add mounts a host path under its own name, unless it is a dangling link.
func (m *mounter) add(name string, readOnly bool) {
	if source := m.resolve(name); source != "" {
		m.mounts = append(m.mounts, Mount{Source: source, Target: name, ReadOnly: readOnly})
	}
}

// resolve returns a path without symbolic links, or "" if it does not exist.
func (m *mounter) resolve(name string) string {
	resolved, _ := filepath.EvalSymlinks(m.root + name)
	return strings.TrimPrefix(resolved, m.root)
}

// entries returns the paths of up to limit entries of a host directory, except those that would
// block.
func (m *mounter) entries(dir string, limit int) []string {
	f, err := os.Open(m.root + dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(limit) // use what could be read
	for i, name := range names {
		names[i] = filepath.Join(dir, name)
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		return len(m.silent) > 0 && slices.Contains(m.silent, localdata.ServerOf(m.table, m.root+name))
	})
}

// linkTargets returns the directories below mixedDirs that the links in dirs point to.
func (m *mounter) linkTargets(dirs []string) (targets []string) {
	for _, dir := range dirs {
		for _, entry := range m.entries(dir, maxScanned) {
			target, err := os.Readlink(m.root + entry)
			if err != nil {
				continue
			}
			if !filepath.IsAbs(target) {
				target = filepath.Join(dir, target)
			}
			target = filepath.Clean(target)
			top, below, _ := strings.Cut(target[1:], "/")
			if below != "" && slices.Contains(mixedDirs, top) && fsutil.IsDir(m.root+entry) {
				targets = append(targets, target)
			}
		}
	}
	slices.Sort(targets)
	return slices.Compact(targets)
}

// makeRoom provides mount points for required targets that the host lacks, such as the run
// directory of another machine. A runtime would try to create them inside the mount of a parent,
// and thus on the host, so that mount is replaced by mounts of its entries.
func (m *mounter) makeRoom() {
	for _, r := range m.required {
		inMoved := func(parent Mount) bool {
			return parent.Source != parent.Target && strings.HasPrefix(r.Target, parent.Target+"/")
		}
		if _, err := os.Stat(m.root + r.Target); err == nil || r.Source == r.Target || slices.ContainsFunc(m.required, inMoved) {
			continue
		}
		inWay := func(parent Mount) bool { return parent != r && subpath.Within(r.Target, parent.Target) }
		keep := slices.ContainsFunc(m.required, inWay) // a home must stay writable
		for i := slices.IndexFunc(m.mounts, inWay); i >= 0 && !keep; i = slices.IndexFunc(m.mounts, inWay) {
			entries := m.entries(m.mounts[i].Target, maxMerged+1)
			keep = len(entries) > maxMerged
			if !keep {
				m.mounts = slices.Delete(m.mounts, i, i+1)
				for _, entry := range entries {
					m.add(entry, false)
				}
			}
		}
		if keep {
			_ = os.MkdirAll(m.root+r.Target, 0o700) // on error, the runtime reports the mount
		}
	}
}

// result returns the mounts, parents first, without those that a parent already provides.
func (m *mounter) result() []Mount {
	all := slices.Concat(m.required, m.mounts)
	slices.SortStableFunc(all, func(a, b Mount) int { return cmp.Compare(a.Target, b.Target) })
	var kept []Mount
	for _, mount := range all {
		parent := Mount{}
		for _, k := range kept {
			if subpath.Within(mount.Target, k.Target) {
				parent = k
			}
		}
		differs := (mount.Source != mount.Target || mount.ReadOnly) && slices.Contains(m.required, mount)
		switch {
		case strings.Contains(mount.Source+mount.Target, ":"), mount.Target == "/":
		case parent.Target == "", (differs || parent.Cover) && parent.Target != mount.Target:
			mount.follows = hasAutomounts(m.table, m.root+mount.Source)
			kept = append(kept, mount)
		}
	}
	return kept
}
