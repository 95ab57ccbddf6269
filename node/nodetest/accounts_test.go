//go:build full

package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// insideVariable marks the re-executed process of a test, which has the accounts that the test
// needs.
const insideVariable = "CVLAB_TEST_INSIDE"

// inside reruns the calling test in a separate process, wrapped by the command before, and reports
// whether the current process is that one.
func inside(t *testing.T, before ...string) bool {
	t.Helper()
	if os.Getenv(insideVariable) != "" {
		return true
	}
	c := exec.CommandContext(t.Context(), before[0], append(slices.Clone(before[1:]), "-test.run", "^"+t.Name()+"$", "-test.v")...)
	c.Env = append(os.Environ(), insideVariable+"=1")
	out, err := c.CombinedOutput()
	t.Logf("inside:\n%s", out)
	if err != nil {
		t.Errorf("inside: %v", err)
	}
	return false
}

// withAccounts runs the calling test with extra accounts, which exist only in its private view of
// /etc.
func withAccounts(t *testing.T) bool {
	t.Helper()
	needs.Root(t)
	needs.Program(t, "unshare", "util-linux")
	if os.Getenv(insideVariable) != "" {
		return true
	}
	dir := openDir(t)
	for name, more := range map[string]string{
		"passwd": "ana:x:30001:30001::" + dir + "/ana:/bin/sh\nkim.bob:x:30002:30002::" + dir + "/kim.bob:/bin/sh\n",
		"group":  "ana:x:30001:\nkim.bob:x:30002:\nvision:x:30100:ana\n",
	} {
		text, err := os.ReadFile("/etc/" + name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), append(text, more...), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, uid := range map[string]int{"ana": 30001, "kim.bob": 30002} {
		home := filepath.Join(dir, name)
		for _, err := range []error{
			os.Mkdir(home, 0o700), os.WriteFile(home+"/.profile", []byte("umask 027\nexport PATH=$HOME/bin:$PATH GREETING=hello\n"), 0o600),
			os.Mkdir(home+"/bin", 0o700), os.WriteFile(home+"/bin/greet", []byte("#!/bin/sh\necho $GREETING from $HOME\n"), 0o700),
			os.Chown(home, uid, uid), os.Chown(home+"/.profile", uid, uid), os.Chown(home+"/bin", uid, uid), os.Chown(home+"/bin/greet", uid, uid),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	const private = `mount --bind "$0/passwd" /etc/passwd && mount --bind "$0/group" /etc/group && exec "$@"`
	return inside(t, "unshare", "--mount", "--propagation", "private", "sh", "-c", private, dir, os.Args[0])
}

// openDir returns a directory that other accounts can access.
func openDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "people")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// peoplesLab starts a machine on which experiments run under the submitter's account.
func peoplesLab(t *testing.T) *nodetest.Node {
	t.Helper()
	dir := filepath.Join(openDir(t), "cvlab")
	return nodetest.Start(t, 1, func(_ int, o *node.Options) {
		o.DataDir = dir
		o.Accounts = "" // the default when nothing is configured
	}).Nodes[0]
}

// person is a user who accesses a machine with their own token.
type person struct {
	t *testing.T
	m *nodetest.Node
	*client.Client
}

func newPerson(t *testing.T, m *nodetest.Node, name string) *person {
	t.Helper()
	token, err := m.Client().CreateToken(t.Context(), api.TokenRequest{Kind: fsm.AccessUser, User: name, Role: fsm.Member})
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.New(client.Options{URL: m.Client().URL(), Token: token.Token, RetryFor: nodetest.Patience})
	if err != nil {
		t.Fatal(err)
	}
	return &person{t, m, c}
}

func (p *person) submit(script string) uint64 {
	p.t.Helper()
	added, err := p.Add(p.t.Context(), api.AddRequest{Command: []string{"sh", "-c", script}, Device: "cpu", Env: map[string]string{"SECRET": "of this job"}})
	if err != nil || len(added.Experiments) != 1 {
		p.t.Fatalf("submit: %d experiments, %v", len(added.Experiments), err)
	}
	return added.Experiments[0].ID
}

// says runs a script and returns its output.
func (p *person) says(script string) string {
	p.t.Helper()
	id := p.submit(script)
	p.m.WaitStatus(id, fsm.Completed)
	return p.m.Output(id)
}

const whoAmI = `id -u; id -g; id -G; umask; echo $HOME $USER $LOGNAME; grep -E '^(CapPrm|CapBnd|NoNewPrivs)' /proc/self/status; touch $HOME/made; greet || true`

func TestExperimentsRunAsWhoSubmittedThem(t *testing.T) {
	if !withAccounts(t) {
		return
	}
	m := peoplesLab(t)
	const bare = "CapPrm:\t0000000000000000\nCapBnd:\t0000000000000000\nNoNewPrivs:\t1\n"
	home := func(name string) string {
		line, err := exec.Command("getent", "passwd", name).Output()
		if f := strings.Split(string(line), ":"); err == nil && len(f) == 7 {
			return f[5]
		}
		t.Fatalf("no account %s: %v", name, err)
		return ""
	}
	ana := newPerson(t, m, "ana")
	if got, want := ana.says(whoAmI), fmt.Sprintf("30001\n30001\n30001 30100\n0027\n%s ana ana\n%shello from %[1]s\n", home("ana"), bare); got != want {
		t.Errorf("ana's experiment says\n%s\nwant\n%s", got, want)
	}
	info, err := os.Stat(home("ana") + "/made")
	if err != nil || info.Sys().(*syscall.Stat_t).Uid != 30001 || info.Mode().Perm() != 0o640 {
		t.Errorf("what she makes in her home: %v, %v", info, err)
	}

	bob := newPerson(t, m, "bob")
	if _, err := m.Client().PatchUser(t.Context(), "bob", api.RolePatch{Account: new("kim.bob")}); err != nil {
		t.Fatal(err)
	}
	if got := bob.says("id -u; greet"); got != "30002\nhello from "+home("kim.bob")+"\n" {
		t.Errorf("bob's says %q", got)
	}

	// Neither a user name nor a mapping grants the privileges of a system account.
	for _, name := range []string{"root", "daemon", "nobody", "30001", "-rf", "새 사람"} {
		got := newPerson(t, m, name).says("id -u; echo $HOME; touch $HOME/made && stat -c %u $HOME/made $CVLAB_RUN_DIR")
		uid, rest, _ := strings.Cut(got, "\n")
		if !strings.HasPrefix(uid, "21000000") || !strings.HasPrefix(rest, m.DataDir()+"/people/"+uid+"/home\n"+uid+"\n"+uid+"\n") {
			t.Errorf("%s, who has no account, runs as\n%s", name, got)
		}
	}
	// Nor does a name from an identity provider select the account of that name.
	m.Propose("kim.bob", &fsm.SignIn{Name: "kim.bob", Subject: fsm.Identity("https://login.other.example", "1")})
	if got := newPerson(t, m, "kim.bob").says("id -u"); !strings.HasPrefix(got, "21000000") {
		t.Errorf("a user who registered as kim.bob runs as %s", got)
	}
	for _, bad := range []string{"root", "0", "../etc"} {
		if _, err := m.Client().PatchUser(t.Context(), "bob", api.RolePatch{Account: new(bad)}); err == nil {
			t.Errorf("bob was given the account %s", bad)
		}
	}
	if _, err := m.Client().PatchUser(t.Context(), "bob", api.RolePatch{Account: new("daemon")}); err != nil {
		t.Fatal(err)
	}
	refused := m.WaitStatus(bob.submit("id"), fsm.Failed)
	if !strings.Contains(refused.Message, "is a system account") {
		t.Errorf("as a system account: %q", refused.Message)
	}
}

// probe tries each file in one list and each process in another, and prints the ones that it can
// read or modify. It starts no subprocesses, which would be slow.
const probe = `
while IFS= read -r f; do
	{ true <"$f"; } 2>/dev/null && echo "opens $f"
	[ -r "$f" ] && echo "reads $f"
	[ -w "$f" ] && echo "changes $f"
	[ -d "$f" ] && { true >"$f/left"; } 2>/dev/null && echo "makes files in $f"
done <"$FILES"
while IFS= read -r p; do
	for f in environ mem maps; do { true <"$p/$f"; } 2>/dev/null && echo "opens $p/$f"; done
	for f in cwd root fd/0 fd/1; do [ -e "$p/$f" ] && echo "follows $p/$f"; done
	kill -0 "${p#/proc/}" 2>/dev/null && echo "signals $p"
done <"$PROCESSES"
echo tried all
`

// processes returns the node's process, and the supervisor and program of each experiment that runs
// on it.
func processes(t *testing.T, m *nodetest.Node) []string {
	t.Helper()
	list := []string{fmt.Sprintf("/proc/%d", os.Getpid())}
	attempts, err := filepath.Glob(m.DataDir() + "/attempts/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range attempts {
		if alive, err := supervisor.Alive(dir); err != nil || !alive {
			continue
		}
		life, err := supervisor.ReadLife(dir)
		// Still starting.
		for errors.Is(err, supervisor.ErrBlank) || (err == nil && life.Job.PID == 0) {
			<-time.After(10 * time.Millisecond)
			life, err = supervisor.ReadLife(dir)
		}
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, fmt.Sprintf("/proc/%d", life.Supervisor.PID), fmt.Sprintf("/proc/%d", life.Job.PID))
	}
	return list
}

// A member's job cannot read or modify anything that belongs to the node or to other users.
func TestJobsReachNothingOfOthers(t *testing.T) {
	needs.Root(t)
	m := peoplesLab(t)
	eve, tim := newPerson(t, m, "eve"), newPerson(t, m, "tim")
	eve.says(`echo result >result.txt; echo state >$CVLAB_CKPT_DIR/.x; mv $CVLAB_CKPT_DIR/.x $CVLAB_CKPT_DIR/a.pt; echo x >$HOME/notes`)
	runs := eve.submit(`echo ready; exec sleep 1000`)
	heard := errors.New("it runs")
	_, err := eve.FollowLogs(t.Context(), runs, client.LogOptions{}, func(p client.LogPiece) error {
		if len(p.Data) > 0 {
			return heard
		}
		return nil
	})
	if !errors.Is(err, heard) {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := m.Client().Cancel(context.Background(), runs, "the test is over"); err == nil {
			m.WaitStatus(runs, fsm.Cancelled)
		}
	})
	list := filepath.Join(openDir(t), "list")
	var all []string
	if err := filepath.WalkDir(m.DataDir(), func(path string, _ fs.DirEntry, err error) error {
		all = append(all, path)
		return nil // some files are transient
	}); err != nil {
		t.Fatal(err)
	}
	others := processes(t, m)
	for name, lines := range map[string][]string{list: all, list + ".processes": others} {
		if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{"token", "identity.key", "raft", "ctl.sock", "result.txt", "a.pt", "notes", "out.log"} {
		if !slices.ContainsFunc(all, func(f string) bool { return filepath.Base(f) == want }) {
			t.Errorf("there is no %s, the test is no test", want)
		}
	}
	got := tim.says("FILES=" + list + " PROCESSES=" + list + ".processes" + probe)
	var bad []string
	for line := range strings.Lines(strings.TrimSpace(got)) {
		line = strings.TrimSpace(line)
		does, what, _ := strings.Cut(line, " ")
		below := strings.TrimPrefix(what, m.DataDir()+"/")
		onlyReads := does == "opens" || does == "reads"
		shared := onlyReads && (below == "data" || below == "python" || strings.HasPrefix(below, "python/"))
		if !shared && line != "tried all" {
			bad = append(bad, line)
		}
	}
	if len(bad) > 0 || !strings.Contains(got, "tried all") || len(others) != 3 {
		t.Errorf("tim's job, which tried %d processes:\n%s", len(others), strings.Join(bad, "\n"))
	}
}

// Existing runs remain usable after a lab switches to per-user accounts.
func TestRunsOfTheNodesAccountStayUsable(t *testing.T) {
	needs.Root(t)
	m := peoplesLab(t)
	ctx := t.Context()
	if _, err := m.Client().SetAccounts(ctx, api.AccountsPatch{Rule: fsm.AccountOfNode}); err != nil {
		t.Fatal(err)
	}
	eve := newPerson(t, m, "eve")
	id := eve.submit(`id -u
		if [ -n "$CVLAB_RESUME_FROM" ]; then cat "$CVLAB_RESUME_FROM"; cat "$CVLAB_PREVIOUS_DIR/own" 2>/dev/null; exit 0; fi
		echo state >$CVLAB_CKPT_DIR/.x; mv $CVLAB_CKPT_DIR/.x $CVLAB_CKPT_DIR/a.pt; exit 1`)
	m.WaitStatus(id, fsm.Failed)
	s, err := m.Client().Cluster(ctx)
	if err != nil || !slices.ContainsFunc(s.Advice, func(a string) bool { return strings.Contains(a, "cvlab cluster accounts person") }) {
		t.Errorf("the cluster does not say how to change it: %q, %v", s.Advice, err)
	}
	now, err := m.Client().SetAccounts(ctx, api.AccountsPatch{Rule: fsm.AccountOfPerson})
	if err != nil || now.Rule != fsm.AccountOfPerson {
		t.Fatalf("now %+v, %v", now, err)
	}
	if _, err := eve.Bulk(ctx, api.BulkRequest{Action: "retry", IDs: []uint64{id}}); err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(id, fsm.Completed)
	if got := m.Output(id); !strings.HasPrefix(got, "21000000") || !strings.HasSuffix(got, "\nstate\n") {
		t.Errorf("the second attempt says %q", got)
	}
	files, err := eve.Files(ctx, client.FilesQuery{ID: id, Attempt: 1})
	if err != nil || !slices.ContainsFunc(files.Files, func(f api.RunFile) bool { return f.Path == "checkpoints/a.pt" }) {
		t.Errorf("the files of the first: %+v, %v", files, err)
	}
	for _, dir := range []string{"runs/1/1", "raft", "attempts"} {
		if info, err := os.Stat(filepath.Join(m.DataDir(), dir)); err != nil || info.Mode()&0o077 != 0 {
			t.Errorf("%s is open to others: %v, %v", dir, info, err)
		}
	}
}

// A node run by an unprivileged user cannot switch accounts. All runs use the node's account, and
// the node reports this.
func TestAnOrdinaryUsersNode(t *testing.T) {
	if os.Getenv(insideVariable) == "" {
		needs.Root(t)
		dir := openDir(t)
		program := filepath.Join(dir, "test")
		text, err := os.ReadFile(os.Args[0]) // it is in a private directory
		if err == nil {
			err = os.WriteFile(program, text, 0o755)
		}
		if err == nil {
			err = os.Mkdir(filepath.Join(dir, "tmp"), 0o777)
		}
		if err == nil {
			err = os.Chmod(filepath.Join(dir, "tmp"), 0o777)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("TMPDIR", filepath.Join(dir, "tmp"))
		t.Setenv("HOME", filepath.Join(dir, "tmp"))
		t.Chdir(dir)
		inside(t, needs.Program(t, "setpriv", "util-linux"), "--reuid", "30009", "--regid", "30009", "--clear-groups", program)
		return
	}
	m := peoplesLab(t)
	eve := newPerson(t, m, "eve")
	m.WaitStatus(m.Run("true"), fsm.Completed) // the account's own user
	_, submitted := eve.Add(t.Context(), api.AddRequest{Command: []string{"true"}, Device: "cpu"})
	_, added := eve.AddDataset(t.Context(), api.DatasetRequest{Name: "home", Path: t.TempDir()})
	for _, err := range []error{submitted, added} {
		if err == nil || !strings.Contains(err.Error(), "eve cannot run on m1") {
			t.Fatalf("before an administrator has allowed it: %v", err)
		}
	}
	if _, err := m.Client().SetAccounts(t.Context(), api.AccountsPatch{AllowShared: new(true)}); err != nil {
		t.Fatal(err)
	}
	if got := eve.says("id -u; stat -c %a " + m.DataDir() + "/token"); got != "30009\n600\n" {
		t.Errorf("eve's experiment says %q", got)
	}
	// Such a node has to change modes for the removal, and searches the paths that a run prints.
	id := eve.submit(fillScratch + `echo "saved $CVLAB_SCRATCH/a/b/features"`)
	m.WaitStatus(id, fsm.Completed)
	if left := fmt.Sprint(slices.Collect(m.View().Attempts(id))[0].Left); strings.Contains(left, "/scratch") {
		t.Errorf("the scratch directory is named in %s", left)
	}
	awaitNoScratch(t, m)
	s, err := eve.Cluster(t.Context())
	if err != nil || !strings.Contains(s.Accounts.Sentence, "all runs on this machine use the") {
		t.Errorf("the cluster says %q, %v", s.Accounts.Sentence, err)
	}
}
