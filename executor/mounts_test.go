//go:build full

package executor

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/nas"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestMountsAppearAtAnyPath(t *testing.T) {
	needs.Root(t)
	a := someone()
	lab, run := homeOf(t, a), homeOf(t, a)
	for _, dir := range []string{"other/runs/1/work", "private/x", "disk/kept"} {
		if err := os.MkdirAll(filepath.Join(lab, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(
		os.Chown(lab, 0, 0), os.Chmod(lab, 0o755), os.Chmod(lab+"/private", 0o700), os.Symlink("disk", lab+"/link"),
		os.Mkdir(run+"/checkpoints", 0o755), os.Chown(run+"/checkpoints", int(a.UID), int(a.GID)),
	); err != nil {
		t.Fatal(err)
	}
	work := lab + "/other/runs/1/work"
	top := "/" + filepath.Base(lab) + "/data"
	b := newBench(t)
	j := b.job("1-1", "sh", "-c", `exec 2>/dev/null
		echo ready; until [ -e go ]; do sleep 0.01; done
		echo 1 >checkpoints/.new; mv checkpoints/.new "$CVLAB_CKPT_DIR/last"
		id -u; grep CapEff /proc/self/status
		realpath . "$0/link/run" "$0/private/run"; cat "$1/checkpoints/last"; ls "$0/link"; ls "$0/private/x"
		touch "$1/new" || touch "$0/new" || echo read-only`, lab, top)
	j.Account = a
	j.Dir = work
	j.Env = append(j.Env, "CVLAB_CKPT_DIR="+work+"/checkpoints")
	j.Mounts = []Mount{
		{Source: run, Target: top, ReadOnly: true},
		{Source: run, Target: work, Foreign: lab + "/other"},
		{Source: run, Target: lab + "/link/run"},
		{Source: run, Target: lab + "/private/run"},
		{Source: run + "/missing", Target: lab + "/skipped", Optional: true},
	}
	b.start(j)
	b.untilLog(j.Token, "ready")
	if err := errors.Join(os.RemoveAll(lab+"/other"), os.WriteFile(run+"/go", nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	b.wait(j.Token)
	want := strings.ReplaceAll("ready\n2100000001\nCapEff:\t0000000000000000\nL/other/runs/1/work\nL/link/run\nL/private/run\n1\nkept\nrun\nread-only\n", "L", lab)
	if got := b.log(j.Token); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := b.renamed(j.Token); !slices.Contains(got, "last") {
		t.Errorf("noted the renames %q, want last", got)
	}
	for _, path := range []string{top, lab + "/disk/run", lab + "/private/run"} {
		if _, err := os.Lstat(path); err == nil {
			t.Errorf("%s was created outside the namespace", path)
		}
	}
}

func TestMountsWorkWhereAFileServerDeniesRoot(t *testing.T) {
	needs.Root(t)
	a := someone()
	export := homeOf(t, a)
	if err := a.Try(func() error {
		return errors.Join(os.MkdirAll(export+"/ana/env", 0o700), os.MkdirAll(export+"/ana/pets/cat", 0o700))
	}); err != nil {
		t.Fatal(err)
	}
	server := nas.Mount(t, export)
	server.Squash.Store(true)
	home := server.Dir + "/ana"
	b := newBench(t)
	if _, err := os.Stat(home + "/pets"); !errors.Is(err, os.ErrPermission) {
		t.Fatalf("root gets %v", err)
	}
	j := b.job("1-1", "sh", "-c", `exec 2>/dev/null; cd "$0"; ls env; ls new/env; touch env/x || echo read-only`, home)
	j.Account = a
	j.Dir = "/"
	j.Mounts = []Mount{{Source: home + "/pets", Target: home + "/env", ReadOnly: true}, {Source: home + "/pets", Target: home + "/new/env"}}
	b.start(j)
	if e := b.wait(j.Token); b.log(j.Token) != "cat\ncat\nread-only\n" {
		t.Errorf("it printed %q, and ended with %+v", b.log(j.Token), e)
	}
}

func TestOrdinaryUsersGetMounts(t *testing.T) {
	if os.Geteuid() == 0 {
		a := someone()
		home := homeOf(t, a)
		program, err := os.ReadFile("/proc/self/exe")
		if err = errors.Join(err, os.WriteFile(home+"/test", program, 0o755)); err != nil {
			t.Fatal(err)
		}
		c := exec.CommandContext(t.Context(), home+"/test", "-test.run", "^"+t.Name()+"$")
		c.Dir = home
		c.Env = append(os.Environ(), "TMPDIR="+home)
		c.SysProcAttr = &syscall.SysProcAttr{Credential: a.Credential()}
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("as an ordinary user: %v\n%s", err, out)
		}
		return
	}
	if err := exec.Command(needs.Program(t, "unshare", "util-linux"), "-Urm", "true").Run(); err != nil {
		needs.Missing(t, "user namespaces are not available: %v", err)
	}
	b := newBench(t)
	run := t.TempDir()
	for _, data := range []string{"/cvlab-test-data", "/var/lib/cvlab-test-data", filepath.Join(t.TempDir(), "data")} {
		work := data + "/runs/1/work"
		j := b.job("1-"+string(rune('1'+strings.Count(data, "/"))), "sh", "-c", `pwd -P; grep -E 'Cap(Inh|Prm|Eff|Amb)' /proc/self/status | cut -f2 | uniq; echo x >made`)
		j.Dir = work
		j.Mounts = []Mount{{Source: run, Target: work, Foreign: data}}
		if err := b.CheckMounts(t.Context(), nil, j.Mounts); err != nil {
			t.Fatal(err)
		}
		b.start(j)
		b.wait(j.Token)
		if got, want := b.log(j.Token), work+"\n0000000000000000\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if err := os.Remove(run + "/made"); err != nil {
			t.Error(err)
		}
		if left, _ := os.ReadDir(data); len(left) > 0 {
			t.Errorf("%s has %v outside the namespace", data, left)
		}
	}
	b = newBench(t)
	const work = "/cvlab-test-data/work"
	b.startHost("", func(j *Job) {
		j.Dir = work
		j.Mounts = []Mount{{Source: run, Target: work}}
	})
	if got := output(t, b.connect(), `pwd -P; grep -hE 'Cap(Inh|Prm|Eff|Amb)' /proc/$$/status /proc/$PPID/status | cut -f2 | uniq`); got != work+"\n0000000000000000\n" {
		t.Errorf("a session has %q", got)
	}
}

// A stub gives the job a file of the dataset's owner, but not one that the owner cannot read.
func TestALayerReadsAnOriginalAsItsOwner(t *testing.T) {
	needs.Root(t)
	user, owner := someone(), someone()
	owner.UID++
	owner.GID++
	source := homeOf(t, owner)
	run := homeOf(t, user)
	patch := t.TempDir()
	state := t.TempDir()
	merged := t.TempDir()
	err := errors.Join(os.Mkdir(state+"/upper", 0o755), os.Chown(state+"/upper", int(user.UID), int(user.GID)))
	for name, uid := range map[string]int{"own": int(owner.UID), "foreign": 0} {
		file, stub := filepath.Join(source, name), filepath.Join(patch, name)
		err = errors.Join(err, os.WriteFile(file, []byte(name+"\n"), 0o600), os.Chown(file, uid, 0),
			os.WriteFile(stub, nil, 0o600), os.Truncate(stub, int64(len(name)+1)), os.Chown(stub, int(user.UID), 0),
			syscall.Setxattr(stub, "trusted.overlay.metacopy", nil, 0))
	}
	if err != nil {
		t.Fatal(err)
	}
	b := newBench(t)
	j := b.job("1-1", "sh", "-c", `exec 2>/dev/null; cd data; for f in own foreign; do echo more >>$f; cat $f || echo denied; done`)
	j.Account = user
	j.Dir = run
	j.Mounts = []Mount{
		{Source: source, Target: merged, Layer: &Layer{Dir: state, Patch: patch, Stubs: true, Reader: owner}},
		{Source: merged, Target: run + "/data"},
	}
	b.start(j)
	b.wait(j.Token)
	if got := b.log(j.Token); got != "own\nmore\ndenied\n" {
		t.Errorf("the job printed %q", got)
	}
	if text, err := os.ReadFile(source + "/own"); string(text) != "own\n" {
		t.Errorf("the original has %q, %v", text, err)
	}
}

// A mapping makes the job the owner of a user's files, but opens none that were closed to it.
func TestAMappedOriginalShowsNoPrivateFile(t *testing.T) {
	needs.Root(t)
	user := someone()
	for _, owner := range []uint32{user.UID + 1, 0} {
		reader := someone()
		reader.UID++
		source := homeOf(t, reader)
		run := homeOf(t, user)
		state := t.TempDir()
		merged := t.TempDir()
		err := errors.Join(os.Chmod(source, 0o755), os.Mkdir(state+"/upper", 0o755), os.Chown(state+"/upper", int(user.UID), int(user.GID)))
		for name, file := range map[string]struct {
			mode os.FileMode
			gid  uint32
		}{"open": {0o644, reader.GID}, "regrouped": {0o644, 7}, "private": {0o600, reader.GID}, "grouped": {0o640, 7}} {
			path := filepath.Join(source, name)
			err = errors.Join(err, os.WriteFile(path, []byte(name+"\n"), 0), os.Chmod(path, file.mode), os.Chown(path, int(owner), int(file.gid)))
		}
		if err != nil {
			t.Fatal(err)
		}
		b := newBench(t)
		j := b.job("1-1", "sh", "-c", `exec 2>/dev/null; cd data
for f in open regrouped private grouped; do chmod 666 $f; echo more >>$f; test -O $f && cat $f || echo denied; done`)
		j.Account = user
		j.Dir = run
		j.Mounts = []Mount{
			{Source: source, Target: merged, Layer: &Layer{Dir: state, Stubs: true, Mapped: true, Owner: &owner, Reader: reader}},
			{Source: merged, Target: run + "/data"},
		}
		if err := b.CheckMounts(t.Context(), user, j.Mounts); err != nil {
			t.Skip("no ID-mapped layers:", err)
		}
		b.start(j)
		b.wait(j.Token)
		if got := b.log(j.Token); got != "open\nmore\nregrouped\nmore\ndenied\ndenied\n" {
			t.Errorf("with the owner %d, the job printed %q", owner, got)
		}
		if text, err := os.ReadFile(source + "/open"); string(text) != "open\n" {
			t.Errorf("the original has %q, %v", text, err)
		}
	}
}
