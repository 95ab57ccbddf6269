//go:build full

package supervisor

import (
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// household builds a job's process tree from lines of the form "NAME CHILD-OF
// SIGNALS-WITH-A-HANDLER SECONDS-OF-PROCESSOR-TIME WHAT-ELSE…".
func household(t *testing.T, text string) (tree, map[int]string) {
	t.Helper()
	numbers := map[string]int{"-": 1}
	names := map[int]string{}
	var all []process
	for i, line := range strings.Split(strings.TrimSpace(text), "\n") {
		f := strings.Fields(line)
		p := process{PID: i + 2, Start: 1, Name: strings.TrimRight(f[0], "0123456789"), Parent: numbers[f[1]], Stack: uint64(i + 2)}
		if p.Parent == 0 {
			t.Fatalf("%q has no parent", line)
		}
		for name := range strings.SplitSeq(f[2], ",") {
			switch name {
			case "-":
			case "all":
				p.caught = ^proc.Signals(0)
			default:
				p.caught |= 1 << (unix.SignalNum("SIG"+name) - 1)
			}
		}
		p.immune = p.caught
		for _, c := range f[3] {
			p.Ticks = 10*p.Ticks + uint64(c-'0')
		}
		p.Ticks *= second
		for _, w := range f[4:] {
			switch w {
			case "gpu":
				p.gpu = true
			case "large":
				p.large = true
			case "waits":
				p.waiting = true
			case "forked":
				p.Stack = uint64(p.Parent)
			case "worker":
				p.worker = true
			case "blocks":
				p.immune = ^proc.Signals(0)
			default:
				t.Fatalf("%q", w)
			}
		}
		numbers[f[0]] = p.PID
		names[p.PID] = f[0]
		all = append(all, p)
	}
	return newTree(1, all), names
}

func namesOf(names map[int]string, all []*process) string {
	var list []string
	for _, p := range all {
		list = append(list, names[p.PID])
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// Each case lists the processes that receive a checkpoint request. A wrong recipient would kill a
// training.
func TestWhoIsAskedForACheckpoint(t *testing.T) {
	for _, c := range []struct{ name, processes, want string }{
		{"a script with a handler", "python - USR1 100", "python"},
		{"without one", "python - INT 100", ""},
		{"behind a shell", "sh - - 0 waits\npython sh USR1 100", "python"},
		{"a shell with a trap for its EXIT would end by it", "bash - HUP,INT,QUIT,USR1,USR2,TERM,XCPU 0 waits\npython bash INT 100", ""},
		{"and what it runs is asked", "bash - HUP,INT,QUIT,USR1,USR2,TERM,XCPU 0 waits\npython bash USR1 100", "python"},
		{"a shell with a trap for it", "sh - USR1 1 waits\nsleep sh - 0", "sh"},
		{"a shell that hands it on to a program without a handler", "bash - USR1 0 waits\npython bash INT 100", ""},
		{"a shell whose program has just started", "bash - USR1 0 waits\npython bash INT 0 large", ""},
		{"a polling shell whose program is waiting", "bash - USR1 9 waits\nsleep bash - 0\npython bash INT 3 large", ""},
		{"a shell whose program has a handler", "bash - USR1 1 waits\nsleep bash - 0\npython bash USR1 100 large", "bash"},
		{"a large subshell", "bash1 - USR1 1 waits large\nbash2 bash1 - 0 forked large\nsleep bash2 - 0", "bash1"},
		{"uv run", "uv - INT,TERM,USR1,USR2,HUP,QUIT,ALRM,WINCH 2\npython uv INT 100", ""},
		{"uv run, long before it works", "uv - INT,TERM,USR1,USR2,HUP,QUIT,ALRM,WINCH 9\npython uv INT 0", ""},
		{"uv run of a script with a handler", "uv - INT,TERM,USR1,USR2,HUP 2\npython uv USR1 100", "uv"},
		{"the same with what would die of it", "uv - INT,TERM,USR1,USR2,HUP 2\npython uv USR1 100\nffmpeg python - 3", "python"},
		{"a launcher of Python that hands on this one", "python1 - USR1 3 waits\npython2 python1 - 0", ""},
		{"a launcher that looks now and then", "python1 - USR1 3\npython2 python1 - 4", ""},
		{"tini blocks all signals and hands them on", "tini - - 0 blocks\npython tini INT 100", ""},
		{"tini, with a handler behind it", "tini - - 0 blocks\npython tini USR1 100", "python"},
		{"a container elsewhere", "docker - all 1", ""},
		{"data loaders inherit the handler", "python1 - USR1 100\npython2 python1 USR1 50 forked\npython3 python1 USR1 50 forked", "python1"},
		{"data loaders that were spawned have none", "python1 - USR1 100 gpu\npython2 python1 - 90 worker\npython3 python1 - 1", "python1"},
		{"a training that starts helpers", "python - USR1 100\ngit python - 0\nffmpeg python - 20", "python"},
		{"a monitor that catches everything helps the training", "python - INT 100 gpu\nwandb-core python all 3", ""},
		{"torchrun with ranks that have a handler", "torchrun - TERM,INT,HUP,QUIT 5\npython1 torchrun USR1 100 gpu\npython2 torchrun USR1 100 gpu", "python1 python2"},
		{"a launcher that has only initialized CUDA", "python1 - INT 90 gpu\npython2 python1 USR1 100 gpu\npython3 python1 USR1 100 gpu", "python2 python3"},
		{"rank 0, which has spawned rank 1", "python1 - USR1 100 gpu\npython2 python1 USR1 100 gpu worker", "python1 python2"},
		{"a spawned data loader on the GPU is no rank", "python1 - USR1 100 gpu\npython2 python1 USR1,BUS 100 gpu worker", "python1"},
		{"a launcher without a GPU", "python1 - USR1 90\npython2 python1 - 100 gpu", ""},
		{"ranks that were forked and have their own", "python1 - - 3 waits\npython2 python1 USR1 100 forked\npython3 python1 USR1 100 forked", "python2 python3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			tree, names := household(t, c.processes)
			if got := namesOf(names, tree.waitFor(unix.SIGUSR1)); got != c.want {
				t.Errorf("asked: %q, want %q", got, c.want)
			}
		})
	}
}

// Each case lists the processes that are signaled first when the job stops; "" means all together.
func TestWhoEndsFirst(t *testing.T) {
	for _, c := range []struct{ name, processes, first, held string }{
		{"nobody has a handler", "sh - - 0 waits\npython sh INT 100\ntee sh - 0", "", ""},
		{"data loaders die later", "python1 - TERM 100\npython2 python1 TERM 500 forked\npython3 python1 TERM 500 forked", "python1", ""},
		{"spawned ones too", "python1 - TERM 100\npython2 python1 TERM 500 worker", "python1", ""},
		{"the rest of a pipeline is last, and the shell starts nothing more", "sh - - 0 waits\npython sh TERM 100\ntee sh - 0", "python", "sh"},
		{"a shell with a trap gets it with its children", "bash - TERM 0 waits\npython bash INT 100", "", ""},
		{"a shell with a trap waits for who saves", "bash - TERM 0 waits\npython bash TERM 100", "python", "bash"},
		{"ranks end before a launcher that has initialized CUDA", "python1 - TERM,HUP 90 gpu\npython2 python1 TERM 100 gpu", "python2", ""},
		{"uv run", "uv - TERM,USR1,USR2 2\npython uv INT 100", "uv", ""},
		{"uv run of a script with a handler", "uv - TERM,USR1,USR2 2\npython uv TERM 900\nffmpeg python - 3", "python", ""},
		{"timeout tells its whole group", "sh - - 0\ntimeout sh TERM,ALRM,INT,HUP 0 waits\npython timeout TERM 100\ntee sh - 0", "python", "sh"},
		{"torchrun ends its ranks itself", "torchrun - TERM,INT 5\npython1 torchrun INT 900\npython2 torchrun INT 900", "torchrun", ""},
		{"loaders of a training without a handler", "python1 - INT 900\npython2 python1 TERM 100 worker", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			tree, names := household(t, c.processes)
			first, held := tree.endFirst()
			if got := namesOf(names, first); got != c.first {
				t.Errorf("first: %q, want %q", got, c.first)
			}
			if got := namesOf(names, held); got != c.held {
				t.Errorf("held: %q, want %q", got, c.held)
			}
		})
	}
}

func TestHandlers(t *testing.T) {
	if caught, _ := handlers(sleeper(t).Process.Pid); caught.Has(unix.SIGUSR1) {
		t.Error("sleep catches nothing")
	}
	got := make(chan os.Signal, 1)
	signal.Notify(got, unix.SIGUSR1)
	defer signal.Stop(got)
	caught, immune := handlers(os.Getpid())
	if !caught.Has(unix.SIGUSR1) || !immune.Has(unix.SIGUSR1) || caught.Has(0) {
		t.Error("wrong about ourselves")
	}
	if caught, _ := handlers(0); caught != 0 {
		t.Error("nobody has handlers")
	}
}

// dash blocks all signals while it starts a command, and would die of them right afterward.
func TestBlockedForAMomentIsNotImmune(t *testing.T) {
	for _, c := range []struct {
		block string
		want  bool
	}{{"range(1, 65)", false}, {"[signal.SIGUSR1]", true}} {
		p := exec.Command("python3", "-c", "import signal, time\nsignal.pthread_sigmask(signal.SIG_BLOCK, "+c.block+")\nprint(flush=True)\ntime.sleep(1000)")
		out, err := p.StdoutPipe()
		if err == nil {
			err = p.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = p.Process.Kill(); _ = p.Wait() })
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if _, immune := handlers(p.Process.Pid); immune.Has(unix.SIGUSR1) != c.want {
			t.Errorf("with %s blocked: immune %v", c.block, !c.want)
		}
	}
}
