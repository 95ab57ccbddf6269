package gpu

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

// MaxSimulated is how many GPUs can be pretended at most.
const MaxSimulated = 64

// Options say where measurements come from. The zero value looks for real GPUs.
type Options struct {
	// Simulated makes that many pretended GPUs, 0 to MaxSimulated; real ones are not looked for then.
	Simulated int
	// SimulatedFile describes pretended GPUs, see DESIGN.md. It is read again at every measurement, so that editing it
	// breaks a GPU. It may be missing if Simulated is given; its "count" wins over Simulated.
	SimulatedFile string
	// NodeID makes the UUIDs of pretended GPUs differ between machines; the first 8 characters count.
	NodeID string
	// Held returns the UUIDs of GPUs that jobs hold now. Pretended GPUs are busy then. It must be quick and may be nil.
	Held func() []string
	// Pretended returns the processes that jobs pretend to have on pretended GPUs, by UUID. A GPU with an entry, even an empty one, has
	// only the memory of its processes in use. It must be quick and may be nil.
	Pretended func() map[string][]Process
	// Exclude names the GPUs that get no work.
	Exclude Exclusions
	// DataDir is the directory whose disk is measured; empty measures none.
	DataDir string
	// DiskMeter may be nil.
	DiskMeter diskbudget.Meter
	// Logger must not be nil.
	Logger *slog.Logger
}

// Open picks a source and says in the log which: pretended GPUs when asked for, else NVML, else nvidia-smi, else none.
// It does not ask the driver anything yet, so it does not hang; nothing runs until Run or Measure. The caller closes the
// Monitor. A description of pretended GPUs that cannot be read is an error here, later it only makes them suspect.
func Open(ctx context.Context, o Options) (*Monitor, error) {
	if o.Logger == nil {
		return nil, errors.New("open gpu monitor: no logger given")
	}
	log := o.Logger.With("component", "gpu")
	s, err := pick(o, log, openNVML)
	if err != nil {
		return nil, fmt.Errorf("open gpu monitor: %w", err)
	}
	m := newMonitor(s, newHost(o.DataDir), log)
	m.host.meter = o.DiskMeter
	m.exclude = o.Exclude
	m.measureHost(ctx)
	return m, nil
}

func pick(o Options, log *slog.Logger, nvml func() (Source, error)) (Source, error) {
	if o.Simulated != 0 || o.SimulatedFile != "" {
		s, err := newSimulated(o)
		if err != nil {
			return nil, err
		}
		log.Info("GPUs are simulated", "file", o.SimulatedFile)
		return s, nil
	}
	if s := pickAMD("/sys", o.NodeID, log); s != nil {
		return s, nil
	}
	s, why := nvml()
	if why == nil {
		log.Info("GPUs are measured by NVML")
		return s, nil
	}
	path, err := exec.LookPath("nvidia-smi")
	if err == nil {
		log.Info("GPUs are measured by nvidia-smi", "path", path, "nvml", why)
		return newSMI(path), nil
	}
	log.Info("no GPU detected (no NVML, nvidia-smi or AMD GPU); this machine runs CPU experiments only", "nvml", why)
	return none{}, nil
}

// pickAMD gives the source of AMD's GPUs where they are the machine's only ones. Programs are built for CUDA or for ROCm, so beside a card of NVIDIA they
// are left out.
func pickAMD(sys, nodeID string, log *slog.Logger) Source {
	a := newAMD(sys, nodeID)
	if gpus, _ := a.Probe(context.Background()); len(gpus) == 0 { // it reads files only, and has no errors
		return nil
	}
	vendors, _ := filepath.Glob(filepath.Join(sys, "bus/pci/devices/*/vendor")) // the pattern is right
	for _, path := range vendors {
		vendor, _ := os.ReadFile(path)
		class, _ := os.ReadFile(filepath.Join(filepath.Dir(path), "class"))
		if strings.TrimSpace(string(vendor)) == "0x10de" && strings.HasPrefix(string(class), "0x03") {
			log.Warn("ignoring AMD GPUs because this machine also has NVIDIA GPUs")
			return nil
		}
	}
	log.Info("GPUs are measured through the AMD driver's files")
	return a
}
