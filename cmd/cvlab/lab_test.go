package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	harness "github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// testProgram is where TestMain has built cvlab: the tests in this package use it as a lab would, as processes.
var testProgram = struct{ path string }{}

// noDebugInfo leaves out what only a debugger reads, which is most of the linker's work.
const noDebugInfo = "-ldflags=-w"

// isolatedVariable names the binary under test in a process started by isolated.
const isolatedVariable = "CVLAB_TEST_ISOLATED"

func TestMain(m *testing.M) {
	runAsJob()
	if testProgram.path = os.Getenv(isolatedVariable); testProgram.path != "" {
		os.Exit(m.Run())
	}
	// These tests mostly wait for other processes. A -parallel flag is parsed later, and wins.
	_ = flag.Set("test.parallel", strconv.Itoa(max(3, runtime.GOMAXPROCS(0)))) // the flag exists
	dir, err := os.MkdirTemp("", "cvlab-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	testProgram.path = filepath.Join(dir, "cvlab")
	build := exec.Command("go", "build", noDebugInfo, "-o", testProgram.path, ".")
	build.Stdout, build.Stderr = os.Stderr, os.Stderr
	code := 1
	if err := build.Run(); err == nil {
		code = m.Run()
	}
	os.RemoveAll(dir)
	os.Exit(code)
}

// lab is a few machines of one test, all on loopback.
type lab struct {
	t        testing.TB
	dir      string
	machines []*machine
	witness  string   // directory into which jobs write, outside the cluster
	env      []string // of the nodes, beside what is cleaned
}

// machine is a node of a lab. Its methods fail the test instead of returning errors.
type machine struct {
	*harness.Node
	lab     *lab
	args    []string
	wrapper []string // command that starts the node, if it needs namespaces
}

// newLab starts n machines: the first founds, the others join it.
func newLab(t testing.TB, n int, args ...string) *lab {
	t.Helper()
	return newLabWith(t, nil, n, args...)
}

// newLabWith is newLab with variables in the nodes' environment.
func newLabWith(t testing.TB, env []string, n int, args ...string) *lab {
	t.Helper()
	return newLabOn(t, func(string) {}, env, n, args...)
}

// newLabOn is newLabWith on disks of their own: mount puts one at the data directory of each machine.
func newLabOn(t testing.TB, mount func(dir string), env []string, n int, args ...string) *lab {
	t.Helper()
	l := &lab{t: t, dir: t.TempDir(), env: env}
	l.witness = filepath.Join(l.dir, "witness")
	l.must(os.Mkdir(l.witness, 0o755))
	t.Cleanup(l.end)
	for i := 1; i <= n; i++ {
		m := l.machine("m"+strconv.Itoa(i), args...)
		l.must(os.MkdirAll(m.Dir, 0o700))
		mount(m.Dir)
		if i == 1 {
			m.start("up")
			m.waitLed()
			continue
		}
		m.join(l.machines[0], l.joinToken(1, time.Hour))
	}
	l.waitVoters(harness.WantedVoters(n))
	return l
}

// programVariable in a lab's environment names another program than today's for its nodes and commands.
const programVariable = "TEST_PROGRAM="

func (l *lab) program() string {
	for _, kv := range l.env {
		if path, is := strings.CutPrefix(kv, programVariable); is {
			return path
		}
	}
	return testProgram.path
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// machine makes a machine that does not run yet. Its ports stay the same over restarts, as a real machine's do.
func (l *lab) machine(name string, args ...string) *machine {
	l.t.Helper()
	return l.machineOn(nil, name, args...)
}

func (l *lab) machineOn(host *harness.Host, name string, args ...string) *machine {
	l.t.Helper()
	node, err := harness.NewNode(l.dir, name, host)
	l.must(err)
	m := &machine{Node: node, lab: l, args: args}
	l.machines = append(l.machines, m)
	return m
}

// freePort gives an address that no other test has.
func freePort(t testing.TB) string {
	t.Helper()
	addr, err := harness.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

func (m *machine) start(command string, more ...string) {
	t := m.lab.t
	t.Helper()
	m.lab.must(os.MkdirAll(m.Dir, 0o700))
	argv := slices.Concat(m.wrapper, []string{m.lab.program(), command}, more, m.AddressFlags())
	m.lab.must(m.Start(m.lab.env, argv, m.args...))
}

func (m *machine) join(peer *machine, token string) {
	m.lab.t.Helper()
	m.lab.must(os.MkdirAll(m.Dir, 0o700))
	file := filepath.Join(m.lab.dir, m.Name+".token")
	m.lab.must(os.WriteFile(file, []byte(token), 0o600))
	m.start("join", peer.Mesh, "--token-file", file)
	m.waitLed()
}

// kill ends the node's process as a power cut would end it, and waits for that. What it runs goes on.
func (m *machine) kill() { m.lab.must(m.Kill()) }

// restart starts the node again on what is on its disk.
func (m *machine) restart() { m.start("up"); m.waitLed() }

// end stops the nodes and whatever they run.
func (l *lab) end() {
	for _, m := range l.machines {
		if l.t.Failed() {
			l.t.Log(m.LogTail(40))
		}
		if !m.Exited() {
			_ = m.Kill() // it may have just exited
		}
	}
	// A job that still runs could write into a directory that is being removed.
	if err := processes.EndSupervisors(l.dir); err != nil {
		l.t.Error(err)
	}
	if os.Geteuid() != 0 { // TempDir cannot remove the read-only copies of datasets and environments
		l.must(rmtree.Remove(l.dir))
	}
}

// cvlab runs a client command against this machine and gives its output and exit code.
func (m *machine) cvlab(args ...string) (stdout, stderr string, code int) {
	m.lab.t.Helper()
	return m.cvlabWithin(60*time.Second, args...)
}

func (m *machine) cvlabWithin(limit time.Duration, args ...string) (stdout, stderr string, code int) {
	m.lab.t.Helper()
	ctx, cancel := context.WithTimeout(m.lab.t.Context(), limit)
	defer cancel()
	argv := m.Host.Wrap(append([]string{m.lab.program()}, args...)...)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+m.Dir)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else if err != nil {
		m.lab.t.Fatalf("cvlab %v: %v", args, err)
	}
	return out.String(), errs.String(), code
}

// must runs a client command that has to succeed.
func (m *machine) must(args ...string) string {
	m.lab.t.Helper()
	out, errs, code := m.cvlab(args...)
	if code != 0 {
		m.lab.t.Fatalf("cvlab %v on %s: exit code %d\n%s%s", args, m.Name, code, out, errs)
	}
	return out
}

func (m *machine) client() *client.Client {
	m.lab.t.Helper()
	c, err := m.NewClient(nil, 0)
	m.lab.must(err)
	return c
}

func (m *machine) waitLed() {
	m.lab.t.Helper()
	m.lab.eventually(30*time.Second, m.Name+" to have a leader", func() bool {
		s, err := m.Status(m.lab.t.Context(), http.DefaultClient)
		return err == nil && s.Leader != nil
	})
}

func (l *lab) joinToken(uses int, ttl time.Duration) string {
	l.t.Helper()
	out := l.machines[0].must("token", "create", "--join", "--uses", strconv.Itoa(uses), "--ttl", ttl.String())
	return strings.TrimSpace(out)
}

func (l *lab) waitVoters(n int) {
	l.t.Helper()
	l.eventually(30*time.Second, fmt.Sprintf("%d voters", n), func() bool {
		s, err := l.machines[0].Status(l.t.Context(), http.DefaultClient)
		return err == nil && s.Voters == n
	})
}

// leader gives the machine that leads, and the others.
func (l *lab) leader() (leads *machine, others []*machine) {
	l.t.Helper()
	var name string
	l.eventually(30*time.Second, "a leader", func() bool {
		for _, m := range l.machines {
			if m.Exited() {
				continue
			}
			if s, err := m.Status(l.t.Context(), http.DefaultClient); err == nil && s.Leader != nil {
				name = s.Leader.Name
				return true
			}
		}
		return false
	})
	for _, m := range l.machines {
		if m.Name == name {
			leads = m
		} else if !m.Exited() {
			others = append(others, m)
		}
	}
	if leads == nil {
		l.t.Fatalf("the leader %q is no machine of this lab", name)
	}
	return leads, others
}

// eventually waits for a condition.
func (l *lab) eventually(limit time.Duration, what string, holds func() bool) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), limit)
	defer cancel()
	l.must(until(ctx, what, holds))
}

// witnessed is what a job wrote about itself, outside the cluster: one line for every start and one for every end.
func (l *lab) witnessed(id uint64) []string {
	text, err := os.ReadFile(filepath.Join(l.witness, word(id)))
	if err != nil {
		return nil
	}
	return strings.Fields(string(text))
}

// job is a command that tells the witness that it starts, waits for the file "go" (or the seconds), tells that it ends,
// and exits with the code.
func (l *lab) job(wait string, code int) []string {
	script := fmt.Sprintf(`echo start:$CVLAB_ATTEMPT:$$ >> %[1]s/$CVLAB_EXPERIMENT; i=0; while [ ! -e %[1]s/go ] && [ $i -lt %[2]s ]; do sleep 0.1; i=$((i+1)); echo line $i; done; echo end:$CVLAB_ATTEMPT:$$ >> %[1]s/$CVLAB_EXPERIMENT; exit %[3]d`,
		l.witness, wait, code)
	return []string{"sh", "-c", script}
}

func (l *lab) letGo() { l.must(os.WriteFile(filepath.Join(l.witness, "go"), nil, 0o644)) }

// submit submits through a machine and gives the number.
func (l *lab) submit(m *machine, r api.AddRequest) uint64 {
	l.t.Helper()
	added, err := m.client().Add(l.t.Context(), r)
	l.must(err)
	return added.Experiments[0].ID
}

// get asks a machine for one experiment.
func (l *lab) get(m *machine, id uint64) api.Detail {
	l.t.Helper()
	d, err := m.client().Get(l.t.Context(), id)
	l.must(err)
	return d
}

func (l *lab) waitStatus(m *machine, id uint64, s fsm.Status) api.Detail {
	l.t.Helper()
	var d api.Detail
	l.eventually(60*time.Second, fmt.Sprintf("experiment %d to be %s", id, s), func() bool {
		got, err := m.client().Get(l.t.Context(), id)
		d = got
		return err == nil && d.Status == s
	})
	return d
}

// The documented exit codes.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitUnreachable = 3
	exitNotAllowed  = 4
	exitRemoved     = 7
	exitPartly      = 8
	exitTimeout     = 124
)

// word formats an ID as a command-line argument.
func word(id uint64) string { return strconv.FormatUint(id, 10) }

// until polls holds until it is true or ctx is done.
func until(ctx context.Context, what string, holds func() bool) error {
	return processes.Until(ctx, what, func() (bool, error) { return holds(), nil })
}
