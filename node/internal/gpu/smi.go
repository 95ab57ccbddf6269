package gpu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// smiEvery is how many seconds lie between two runs of nvidia-smi. One costs tens of milliseconds of a core, so each
	// second would break the promise of a daemon that hardly costs anything.
	smiEvery = 3
	// smiListEvery is after how many runs processes are listed although no card's memory has changed.
	smiListEvery = 5
	// smiLookEvery is after how many runs the cards' condition is asked for: each minute.
	smiLookEvery = 20
	smiFormat    = "--format=csv,noheader,nounits"
	// smiGrace is how long the pipes of a killed nvidia-smi are waited for.
	smiGrace = 300 * time.Millisecond
)

// smi asks the nvidia-smi program, for builds without cgo. A run that does not end by the deadline is killed with its
// children; one that cannot be killed since it hangs in the kernel is left to the guard.
type smi struct {
	knownPlatform
	path   string
	people *people

	slowest time.Duration // that an answer has taken lately; 0 before the first

	runs   int
	listed int               // the run that listed processes last
	memory map[string]uint64 // used memory by UUID at that run
	procs  map[string][]Process

	looked  int                        // the run that looked at the cards' condition last
	details map[string]smiDetail       // by UUID
	names   map[string]map[int]smiName // of instances, by card and number
	named   string                     // the instances that names is of
	kernel  *kernelLog

	capabilities map[string]string // by UUID
}

func newSMI(path string) *smi {
	return &smi{path: path, people: newPeople(), kernel: openKernelLog(kernelLogPath), capabilities: map[string]string{}}
}

// Name returns "nvidia-smi".
func (s *smi) Name() string { return "nvidia-smi" }

// Close leaves the kernel's log; no program is left running.
func (s *smi) Close() error {
	s.kernel.close()
	return nil
}

func (s *smi) every() int { return smiEvery }

// patience is several times what an answer took lately: a driver that hangs is to be noticed soon, and cards that it starts anew
// for each run are well.
func (s *smi) patience() time.Duration {
	if s.slowest == 0 {
		return wake
	}
	return min(max(deadline, 4*s.slowest), wake)
}

// Probe runs nvidia-smi once, and once more when processes may have come or gone.
func (s *smi) Probe(ctx context.Context) ([]GPU, error) {
	began := time.Now()
	gpus, err := s.probe(ctx)
	if len(gpus) > 0 {
		s.slowest = max(time.Since(began), s.slowest*9/10)
	}
	return gpus, err
}

func (s *smi) probe(ctx context.Context) ([]GPU, error) {
	out, err := s.run(ctx, "--query-gpu="+smiFields, smiFormat)
	gpus, parseErr := parseSMI(out)
	// A driver that lost one card exits with an error after it has told about the others.
	if err = errors.Join(err, parseErr); len(gpus) == 0 {
		return nil, err
	}
	s.runs++
	if s.mustList(gpus) {
		if listErr := s.list(ctx, gpus); listErr != nil {
			err = errors.Join(err, listErr)
		}
	}
	s.look(ctx)
	s.learnCapabilities(ctx, gpus)
	s.kernel.read()
	var all []GPU
	for _, g := range gpus {
		g.Processes, g.Capability = s.procs[g.UUID], s.capabilities[g.UUID]
		d := s.details[g.UUID]
		d.hostPages = d.hostPages || keepsHostPages(g.Name)
		if g.State == Divided {
			d.divided, g.State = true, OK
		}
		d.settle(&g, g.Index, s.kernel.faults[d.bus])
		if instances := d.divide(g, s.names[g.UUID], s.people); len(instances) > 0 {
			all = append(all, instances...)
			continue
		}
		if d.divided {
			undivided(&g)
		}
		all = append(all, g)
	}
	return all, err
}

// look asks for the cards' condition now and then, and each time where one is divided: only there it tells of the instances. An answer that makes no
// sense says nothing.
func (s *smi) look(ctx context.Context) {
	divided := ""
	for uuid, d := range s.details {
		if d.divided {
			divided = uuid
		}
	}
	if s.looked > 0 && divided == "" && s.runs-s.looked < smiLookEvery {
		return
	}
	s.looked = s.runs
	out, err := s.run(ctx, "-q", "-x")
	if err != nil && len(out) == 0 {
		return
	}
	details, err := parseSMIDetails(out)
	if err != nil {
		return
	}
	s.details = details
	if s.platform().CUDA == "" { // the driver does not change while it is loaded
		s.setPlatform(Platform{CUDA: parseSMICUDA(out)})
	}
	instances := ""
	for _, uuid := range slices.Sorted(maps.Keys(details)) {
		for _, i := range details[uuid].instances {
			instances += fmt.Sprintln(uuid, i.Number, i.GPU, i.Compute)
		}
	}
	if instances == s.named {
		return
	}
	if out, err := s.run(ctx, "-L"); err == nil {
		s.names, s.named = parseSMIList(out), instances
	}
}

// mustList is true when a card's memory changed, since a program cannot compute on it without taking some, and always where
// a card has none of its own.
func (s *smi) mustList(gpus []GPU) bool {
	if s.procs == nil || s.runs-s.listed >= smiListEvery {
		return true
	}
	for _, g := range gpus {
		if before, ok := s.memory[g.UUID]; !ok || before != g.MemoryUsed || g.SharedMemory {
			return true
		}
	}
	return false
}

func (s *smi) list(ctx context.Context, gpus []GPU) error {
	out, err := s.run(ctx, "--query-compute-apps="+smiAppFields, smiFormat)
	if err != nil {
		s.procs = nil // the old processes may have exited
		return err
	}
	apps, err := parseSMIApps(out)
	s.procs = make(map[string][]Process, len(gpus))
	for _, a := range apps {
		s.procs[a.gpu] = append(s.procs[a.gpu], s.people.describe(a.pid, a.memory))
	}
	s.listed = s.runs
	s.memory = make(map[string]uint64, len(gpus))
	for _, g := range gpus {
		s.memory[g.UUID] = g.MemoryUsed
	}
	return err
}

// run returns what nvidia-smi printed, also when it failed.
func (s *smi) run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, s.path, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = smiGrace
	var out, complaint bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &complaint
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("run nvidia-smi: %w", errSilent)
	case err != nil && strings.Contains(out.String()+complaint.String(), "Driver/library version mismatch"):
		return nil, fmt.Errorf("run nvidia-smi: %w", errMismatch)
	case err != nil:
		said := strings.TrimSpace(complaint.String())
		return out.Bytes(), fmt.Errorf("run nvidia-smi: %w: %.200s; run it manually to diagnose the problem", err, said)
	}
	return out.Bytes(), nil
}
