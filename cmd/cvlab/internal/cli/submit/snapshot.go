package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

const noSnapshotUsage = "do not snapshot the Python environment; use what each machine has at its path"

// useInPlace reports the innermost environment of a request, unless a snapshot covers it.
func (p *report) useInPlace(r api.AddRequest, covered []string) {
	switch n := len(r.ActiveEnvironments); {
	case r.Environment == fsm.EnvironmentNone || (r.Environment != "" && slices.Contains(covered, r.Environment)):
	case strings.Contains(r.Environment, ":"):
		p.use("environment %s", r.Environment)
	case r.Environment != "":
		p.use("environment %s, on machines that have it", r.Environment)
	case n > 0 && !slices.Contains(covered, r.ActiveEnvironments[n-1]):
		p.use("environment %s if the machine has it", r.ActiveEnvironments[n-1])
	}
}

// withPending returns the request for a preview of a submission that will have snapshots of dirs.
func withPending(r api.AddRequest, dirs []string) api.AddRequest {
	if len(dirs) > 0 {
		r.EnvironmentSnapshots = []string{api.SnapshotPending}
	}
	return r
}

// environmentsToSnapshot returns the environments on this computer that a command uses, innermost
// first. An explicit --python refers to what the machines have, which the server resolves.
func environmentsToSnapshot(f *submitFlags, r api.AddRequest, h submittedCommand) []string {
	if f.noSnapshot || h.kit || h.environment != "" || r.Image != "" {
		return nil
	}
	scripts := shellScripts(&r, h)
	words := shellWords(strings.Join(append(scripts, h.words...), "\n"))
	dirs := []string{r.Environment}
	for _, dir := range slices.Backward(r.ActiveEnvironments) {
		// conda activates its base by itself, and a plain program from elsewhere does not need it.
		if !isCondaBase(dir) || len(scripts) > 0 || r.Interactive {
			dirs = append(dirs, dir)
		}
	}
	var found []string
	for _, dir := range append(dirs, activatedBy(words)...) {
		if dir != "" && isEnvironment(dir) && !slices.Contains(found, dir) {
			found = append(found, dir)
		}
	}
	if len(words) > 1 && filepath.Base(words[0]) == "uv" && slices.Contains(words, "run") && !slices.Contains(words, "--active") {
		return slices.DeleteFunc(found, func(dir string) bool { return dir == os.Getenv("VIRTUAL_ENV") }) // uv creates its own
	}
	return found
}

func isCondaBase(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "condabin"))
	return err == nil
}

// activatedBy returns the environments that shell commands activate by themselves, followed by the
// conda installation that they need for it.
func activatedBy(words []string) []string {
	conda := ""
	if exe := os.Getenv("CONDA_EXE"); filepath.IsAbs(exe) {
		conda = filepath.Dir(filepath.Dir(exe))
	}
	var dirs, last []string
	for i, word := range words {
		if filepath.Base(word) != "activate" {
			continue
		}
		dir := environmentOf(expandHome(word))
		isActivation := word == "activate" && i > 0 && slices.Contains([]string{"conda", "mamba", "source", "."}, words[i-1])
		byConda := (isCondaBase(dir) && dir != "") || isActivation
		if !byConda {
			dirs = append(dirs, dir)
			continue
		}
		root := cmp.Or(dir, conda)
		last = append(last, root)
		if root == "" || i+1 == len(words) {
			continue
		}
		if name := expandHome(words[i+1]); filepath.IsAbs(name) {
			dirs = append(dirs, filepath.Clean(name))
		} else if named := filepath.Join(root, "envs", name); isEnvironment(named) {
			dirs = append(dirs, named)
		} else {
			dirs = append(dirs, expandHome("~/.conda/envs/"+name))
		}
	}
	return append(dirs, last...)
}

// snapshotEnvironments has this computer's node take a snapshot of each of dirs, adds them to the
// request, and returns the directories that they cover. code is the shipped code, or nil. A failure
// only prints a note, since the run can still use machines that have the environment.
func snapshotEnvironments(ctx context.Context, env *cli.Env, c *client.Client, p *report, r *api.AddRequest, dirs []string, code *ship.Snapshot) ([]string, error) {
	if len(dirs) == 0 {
		return nil, nil
	}
	node, unable := snapshotNode(ctx, env, c)
	var covered []string
	for _, dir := range dirs {
		if slices.Contains(covered, dir) {
			continue
		}
		var scan api.Scan
		err := unable
		if err == nil {
			err = checkEditable(dir, code)
		}
		if err == nil {
			scan, err = c.SnapshotEnvironment(ctx, api.SnapshotRequest{Path: dir, Node: node})
		}
		if err == nil {
			scan, err = p.awaitSnapshot(ctx, c, scan)
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			fmt.Fprintf(env.Stderr, "note: %s is not copied to other machines: %s\n", term.Plain(dir), term.Plain(err.Error()))
			continue
		}
		tree := scan.Trees[0]
		r.EnvironmentSnapshots, covered = append(r.EnvironmentSnapshots, tree.ID), append(covered, dir, baseOf(dir))
		p.notes(scan.Warnings)
		p.useSnapshot(dir, scan)
	}
	return covered, nil
}

// previewSnapshots prints which of dirs a submission would try to snapshot, and returns them.
func previewSnapshots(ctx context.Context, env *cli.Env, c *client.Client, dirs []string) []string {
	if len(dirs) == 0 {
		return nil
	}
	list := term.Plain(strings.Join(dirs, ", "))
	if _, err := snapshotNode(ctx, env, c); err != nil {
		fmt.Fprintf(env.Stderr, "note: %s would not be copied to other machines: %s\n", list, term.Plain(err.Error()))
		return nil
	}
	fmt.Fprintf(env.Stderr, "Would snapshot %s (pass --no-snapshot to disable)\n", list)
	return dirs
}

// snapshotNode returns the machine that can take snapshots for this command, or why there is none.
func snapshotNode(ctx context.Context, env *cli.Env, c *client.Client) (string, error) {
	node, err := env.LocalNode(ctx, c)
	if errors.Is(err, cli.ErrNoLocalNode) {
		return "", errors.New("this computer is not part of the cluster; use the environment of one of its machines with --python MACHINE:DIRECTORY")
	}
	return node, err
}

// checkEditable returns an error if an environment imports packages from directories that neither
// its snapshot nor the shipped code contains. Other machines would fail to import them.
func checkEditable(dir string, code *ship.Snapshot) error {
	_, outside := upload{editable: ship.EditableIn(dir)}.editablePaths(code)
	outside = slices.DeleteFunc(outside, func(name string) bool { return contains(dir, name) })
	if len(outside) == 0 {
		return nil
	}
	return fmt.Errorf("it has editable installs outside the uploaded code (%s); install them without -e, or include them with --code DIR", ship.List(outside))
}

// baseOf returns the prefix of the interpreter that a venv's snapshot includes, or "".
func baseOf(venv string) string {
	for line := range strings.Lines(head(filepath.Join(venv, "pyvenv.cfg"), maxScript)) {
		if key, home, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "home" {
			return filepath.Dir(strings.TrimSpace(home))
		}
	}
	return ""
}

// maxStall is how long a snapshot may make no progress, as on a file server that hangs.
const maxStall = 5 * time.Minute

// awaitSnapshot waits for a snapshot and shows its progress.
func (p *report) awaitSnapshot(ctx context.Context, c *client.Client, r api.Scan) (api.Scan, error) {
	if r.State == api.ScanRunning {
		p.warnEarly()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(maxStall, func() { cancel(fmt.Errorf("%s made no progress in reading it; check its disks", r.Node)) })
	defer stalled.Stop()
	bar := term.NewProgress(p.ios.Stderr)
	defer bar.Clear()
	var files, bytes int64
	scan, err := c.AwaitScan(ctx, r, func(s api.Scan) {
		if s.Files != files || s.Bytes != bytes {
			files = s.Files
			bytes = s.Bytes
			stalled.Reset(maxStall)
		}
		if p.repeated && !term.IsTerminal(p.ios.Stderr) {
			return // a log would keep every line
		}
		bar.Update(term.Task{Label: "Snapshotting " + term.Plain(filepath.Base(r.Path)), Done: s.Bytes, Total: s.TotalBytes, Note: term.Count(int(s.Files), "file")})
	})
	if err == nil && len(scan.Trees) == 0 {
		err = fmt.Errorf("%s returned no snapshot; check its log", r.Node)
	}
	return scan, err
}
