package ship

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/ui/api"
)

// readWorktree lists what of a directory is shipped: in a git repository what it tracks and what is new there, without what it ignores;
// elsewhere everything but what .gitignore files and common sense leave out. Each of filters may remove further files before they are read.
func readWorktree(ctx context.Context, dir string, filters ...func(names []string) []string) (api.CodeSnapshot, error) {
	var s api.CodeSnapshot
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		err = errors.New("not a directory")
	}
	if err != nil {
		return s, fmt.Errorf("read the code: %w", err)
	}
	names, err := listWorktree(ctx, dir, maxNested)
	if err != nil {
		return s, err
	}
	for _, filter := range filters {
		names = filter(names)
	}
	if err := describeGit(ctx, dir, &s); err != nil {
		return s, err
	}
	for _, name := range names {
		f, err := lookAt(dir, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // tracked, and deleted in the working tree
		}
		if err != nil {
			return s, fmt.Errorf("read the code: %w", err)
		}
		s.Files = append(s.Files, f)
	}
	if len(s.Files) == 0 {
		return s, fmt.Errorf("nothing to upload in %s: the directory is empty, or all of its files are ignored", dir)
	}
	if err := fits(s.Files); err != nil {
		return s, err
	}
	for i := range s.Files {
		if err := sumFile(ctx, dir, &s.Files[i]); err != nil {
			return s, fmt.Errorf("read the code: %w", err)
		}
	}
	return s, nil
}

// maxNested is how deep repositories lie in each other.
const maxNested = 8

// lookAt describes a file, but for its checksum.
func lookAt(dir, name string) (api.CodeFile, error) {
	f := api.CodeFile{Path: name}
	at := filepath.Join(dir, filepath.FromSlash(name))
	info, err := os.Lstat(at)
	switch {
	case err != nil:
		return f, err
	case info.Mode()&fs.ModeSymlink != 0:
		f.Link, err = os.Readlink(at)
		f.Link = filepath.ToSlash(f.Link)
		return f, err
	case !info.Mode().IsRegular():
		return f, fmt.Errorf("%s is not a regular file or symlink; delete it or add it to .gitignore", name)
	}
	f.Size, f.Executable = info.Size(), info.Mode()&0o100 != 0
	if runtime.GOOS == "windows" { // it has no such permission
		f.Executable, err = isScript(at)
	}
	return f, err
}

// isScript says whether a file names the program that runs it.
func isScript(file string) (bool, error) {
	f, err := os.Open(file)
	if err != nil {
		return false, err
	}
	defer f.Close()
	start := make([]byte, 2)
	_, err = io.ReadFull(f, start)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return false, nil
	}
	return string(start) == "#!", err
}

// fits refuses a tree that is too large, and says what makes it so.
func fits(files []api.CodeFile) error {
	total := int64(0)
	for _, f := range files {
		total += f.Size
	}
	if total <= api.MaxCode && len(files) <= api.MaxCodeFiles {
		return nil
	}
	if total <= api.MaxCode {
		return fmt.Errorf("the code has %d files, but the limit is %d\nAdd files that runs do not need to .gitignore", len(files), api.MaxCodeFiles)
	}
	largest := slices.Clone(files)
	slices.SortFunc(largest, func(a, b api.CodeFile) int { return cmp.Compare(b.Size, a.Size) })
	var b strings.Builder
	fmt.Fprintf(&b, "the code is %s, but the limit is %s; largest files:", term.Size(uint64(total)), term.Size(api.MaxCode))
	for _, f := range largest[:min(5, len(largest))] {
		fmt.Fprintf(&b, "\n  %-10s %s", term.Size(uint64(f.Size)), term.Plain(f.Path))
	}
	b.WriteString("\nAdd data files to .gitignore, and have runs read them from their original location")
	return errors.New(b.String())
}

func sumFile(ctx context.Context, dir string, f *api.CodeFile) error {
	if f.Link != "" {
		return nil
	}
	digest, size, err := fsutil.SHA256(filepath.Join(dir, filepath.FromSlash(f.Path)))
	if err != nil {
		return err
	}
	f.Size, f.SHA256 = size, digest
	return ctx.Err()
}

// listWorktree gives the files of a directory with slashes, sorted, those of repositories within it included.
func listWorktree(ctx context.Context, dir string, depth int) ([]string, error) {
	listed, err := ask(ctx, dir, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--deduplicate")
	// Within a submodule that was never checked out, git lists only the submodule itself.
	isUninitialized := listed == "./\x00"
	switch {
	case errors.Is(err, exec.ErrNotFound):
		listed, err = walkPlain(dir)
	case errors.Is(err, errNoRepository), isUninitialized:
		listed, err = listPlain(ctx, dir)
	}
	if err != nil {
		return nil, err
	}
	var names []string
	for name := range strings.SplitSeq(listed, "\x00") {
		name = strings.TrimSuffix(name, "/")
		if name == "" || inPixi(name) {
			continue
		}
		at := filepath.Join(dir, filepath.FromSlash(name))
		if info, err := os.Lstat(at); err != nil || !info.IsDir() {
			names = append(names, name)
			continue
		}
		if depth == 0 {
			return nil, fmt.Errorf("git repositories are nested more than %d levels deep at %s", maxNested, name)
		}
		below, err := listWorktree(ctx, at, depth-1) // a submodule, or a repository that lies in this one
		if err != nil {
			return nil, err
		}
		for _, b := range below {
			names = append(names, path.Join(name, b))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

var errNoRepository = errors.New("no git repository")

// ask runs git in a directory. Nothing that the repository's settings name is started.
func ask(ctx context.Context, dir string, args ...string) (string, error) {
	return askWith(ctx, dir, nil, nil, args...)
}

func askWith(ctx context.Context, dir string, env []string, in io.Reader, args ...string) (string, error) {
	var out strings.Builder
	if err := runGit(ctx, dir, env, in, &out, args...); err != nil {
		return "", err
	}
	return out.String(), nil
}

func runGit(ctx context.Context, dir string, env []string, in io.Reader, out io.Writer, args ...string) error {
	c := exec.CommandContext(ctx, "git", append([]string{"-C", dir, "-c", "core.fsmonitor=false", "-c", "core.quotePath=false"}, args...)...)
	c.Env = append(append(os.Environ(), "LC_ALL=C", "GIT_OPTIONAL_LOCKS=0"), env...)
	c.Stdin = in
	var errs bytes.Buffer
	c.Stdout, c.Stderr = out, &errs
	err := c.Run()
	if err == nil {
		return nil
	}
	said := strings.TrimSpace(errs.String())
	if strings.Contains(said, "not a git repository") {
		return errNoRepository
	}
	return fmt.Errorf("git %s: %w: %s", args[0], err, said)
}

// unwanted is what nobody ships, in the form of .gitignore, where no repository says what belongs to the code.
func unwanted() []string {
	return []string{"__pycache__", ".venv", "venv", ".pixi", "node_modules", ".ipynb_checkpoints", ".mypy_cache", ".pytest_cache", ".ruff_cache", ".DS_Store"}
}

// inPixi reports whether a path belongs to pixi's environments, which travel only as snapshots.
func inPixi(name string) bool { return strings.Contains("/"+name+"/", "/.pixi/") }

// listPlain lists a directory that is no repository as if it were a new one, so that .gitignore files mean what they always mean.
func listPlain(ctx context.Context, dir string) (string, error) {
	return askPlain(ctx, dir, "ls-files", "-z", "--others", "--exclude-standard")
}

// askPlain asks git about a directory as if it were a new repository.
func askPlain(ctx context.Context, dir string, question ...string) (string, error) {
	empty, err := os.MkdirTemp("", "cvlab-code-")
	if err != nil {
		return "", fmt.Errorf("read the code: %w", err)
	}
	defer os.RemoveAll(empty)
	if _, err := ask(ctx, empty, "init", "-q", "--bare"); err != nil {
		return "", err
	}
	whole, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("read the code: %w", err)
	}
	args := append([]string{"--git-dir=" + empty, "--work-tree=" + whole}, question...)
	if question[0] == "ls-files" {
		for _, pattern := range unwanted() {
			args = append(args, "-x", pattern)
		}
	}
	return ask(ctx, dir, args...)
}

// walkPlain lists a directory on a machine without git.
func walkPlain(dir string) (string, error) {
	var b strings.Builder
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == ".gitignore":
			return errors.New("git is required to read .gitignore; install git")
		case p != dir && (d.Name() == ".git" || slices.Contains(unwanted(), d.Name())):
			if d.IsDir() {
				return fs.SkipDir
			}
			return nil
		case d.IsDir():
			return nil
		}
		name, err := filepath.Rel(dir, p)
		b.WriteString(filepath.ToSlash(name) + "\x00")
		return err
	})
	if err != nil {
		return "", fmt.Errorf("read the code: %w", err)
	}
	return b.String(), nil
}

// describeGit notes from which commit the code comes and what differs from it.
func describeGit(ctx context.Context, dir string, s *api.CodeSnapshot) error {
	commit, err := ask(ctx, dir, "rev-parse", "--verify", "-q", "HEAD")
	if err != nil {
		return nil // no git, no repository, or no commit yet
	}
	s.Commit = strings.TrimSpace(commit)
	if branch, err := ask(ctx, dir, "symbolic-ref", "--short", "-q", "HEAD"); err == nil {
		s.Branch = strings.TrimSpace(branch)
	}
	status, err := ask(ctx, dir, "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all", "--", ".")
	if err != nil {
		return err
	}
	s.Changed = strings.Count(status, "\x00")
	if s.Changed == 0 {
		return nil
	}
	s.Diff, err = ask(ctx, dir, "diff", "--no-ext-diff", "--no-textconv", "--no-color", "--relative", "HEAD", "--", ".")
	if len(s.Diff) > api.MaxCodeDiff {
		s.Diff = s.Diff[:api.MaxCodeDiff] + "\n[truncated]\n"
	}
	s.Diff = strings.ToValidUTF8(s.Diff, "\ufffd")
	return err
}
