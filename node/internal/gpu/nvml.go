//go:build cgo && linux && !nonvml

package gpu

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/dl"
	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

const (
	nvmlLibrary = "libnvidia-ml.so.1"
	// nvmlRetry is after how many probes a driver that could not be opened, or a card that failed, is tried afresh.
	nvmlRetry = 10
	// nvmlListEvery is after how many probes processes are listed although the card's memory has not changed.
	nvmlListEvery = 5
)

// nvmlSource measures through the driver's own library. It calls only functions that drivers of the last ten years have:
// one that is missing would end the whole program, not the call.
type nvmlSource struct {
	knownPlatform
	lib    nvml.Interface
	people *people

	open     bool  // the library is initialised
	openErr  error // why not, at the last try
	tried    int   // the probe of that try
	probes   int
	cards    []*nvmlCard
	counted  int   // cards that the driver had when they were looked for last
	found    error // those of them that could not be named
	memoryV2 bool  // the driver tells memory without what it keeps for itself
	divides  bool  // the driver knows instances of cards
	hasModes bool  // the driver reports compute modes
	samples  bool  // the driver reports the utilization of processes
	mayMove  bool  // a card can be divided, so instances come and go
	file     libraryFile
	kernel   *kernelLog
}

// nvmlCard is what is known between probes of one card, or of one instance of a card.
type nvmlCard struct {
	device nvml.Device // nil if it could not be reached when cards were looked for
	failed nvml.Return // why it could not, or why the last reading failed
	gpu    GPU         // UUID, Index, Name, Parent
	whole  *nvmlWhole

	procs      []Process
	listed     int    // the probe that listed procs, 0 for never
	listedUsed uint64 // memory used at that probe
	sampled    uint64 // the time of the latest sample of a process's utilization
}

// openNVML says why not if the library is not on this machine. It does not talk to the driver yet, since that may hang.
func openNVML() (Source, error) {
	library := dl.New(nvmlLibrary, dl.RTLD_LAZY|dl.RTLD_GLOBAL)
	if err := library.Open(); err != nil {
		return nil, fmt.Errorf("open library: %w", err)
	}
	if err := library.Close(); err != nil {
		return nil, fmt.Errorf("close library: %w", err)
	}
	return newNVML(nvml.New(nvml.WithLibraryPath(nvmlLibrary))), nil
}

func newNVML(lib nvml.Interface) *nvmlSource {
	return &nvmlSource{lib: lib, people: newPeople(), kernel: openKernelLog(kernelLogPath)}
}

// Name returns "nvml".
func (s *nvmlSource) Name() string { return "nvml" }

// Close lets go of the driver, so that its module can be unloaded.
func (s *nvmlSource) Close() error {
	s.kernel.close()
	if !s.open {
		return nil
	}
	s.open = false
	if ret := s.lib.Shutdown(); ret != nvml.SUCCESS {
		return nvmlError("shut down", ret)
	}
	return nil
}

// patience is long until there was an answer. From then on the library keeps the driver, and the driver its cards.
func (s *nvmlSource) patience() time.Duration {
	if len(s.cards) == 0 {
		return wake
	}
	return deadline
}

// Probe reads all cards. It ignores ctx: nothing can interrupt the driver.
func (s *nvmlSource) Probe(context.Context) ([]GPU, error) {
	s.probes++
	if err := s.init(); err != nil {
		return nil, err
	}
	gpus, err := s.readAll()
	if s.file.replaced() {
		markUpgraded(gpus) // running experiments continue, so their GPUs are still measured
		err = errors.Join(err, errMismatch)
	}
	return gpus, err
}

func (s *nvmlSource) readAll() ([]GPU, error) {
	count, ret := s.lib.DeviceGetCount()
	if ret != nvml.SUCCESS {
		s.open = ret != nvml.ERROR_UNINITIALIZED
		return nil, nvmlError("count GPUs", ret)
	}
	if count != s.counted || (s.anyFailed() || s.mayMove) && s.probes%nvmlRetry == 0 {
		s.find(count)
	}
	s.kernel.read()
	gpus := make([]GPU, 0, len(s.cards))
	errs := []error{s.found}
	for _, c := range s.cards {
		g := s.read(c)
		gpus = append(gpus, g)
		if c.failed != nvml.SUCCESS {
			errs = append(errs, nvmlError(fmt.Sprintf("gpu %d (%s)", g.Index, g.UUID), c.failed))
		}
	}
	return gpus, errors.Join(errs...)
}

// init opens the driver. One that refuses is tried again later: its module may be loaded after this program started.
func (s *nvmlSource) init() error {
	if s.open {
		return nil
	}
	if s.openErr != nil && s.probes-s.tried < nvmlRetry {
		return s.openErr
	}
	s.tried = s.probes
	s.cards, s.counted = nil, 0
	switch ret := s.lib.Init(); ret {
	case nvml.SUCCESS:
	case nvml.ERROR_LIB_RM_VERSION_MISMATCH:
		s.openErr = fmt.Errorf("nvml: open the driver: %w", errMismatch)
		return s.openErr
	default:
		s.openErr = fmt.Errorf("%w; check that nvidia-smi works", nvmlError("open the driver", ret))
		return s.openErr
	}
	s.open, s.openErr, s.file = true, nil, loadedLibrary()
	s.memoryV2 = s.lib.Extensions().LookupSymbol("nvmlDeviceGetMemoryInfo_v2") == nil
	s.samples = s.lib.Extensions().LookupSymbol("nvmlDeviceGetProcessUtilization") == nil
	s.divides = s.lib.Extensions().LookupSymbol("nvmlDeviceGetMigDeviceHandleByIndex") == nil
	s.hasModes = s.lib.Extensions().LookupSymbol("nvmlDeviceGetComputeMode") == nil
	if s.lib.Extensions().LookupSymbol("nvmlSystemGetCudaDriverVersion") == nil {
		if v, ret := s.lib.SystemGetCudaDriverVersion(); ret == nvml.SUCCESS && v > 0 {
			s.setPlatform(Platform{CUDA: fmt.Sprintf("%d.%d", v/1000, v%1000/10)})
		}
	}
	return nil
}

func (s *nvmlSource) anyFailed() bool {
	if s.found != nil {
		return true
	}
	for _, c := range s.cards {
		if c.failed != nvml.SUCCESS {
			return true
		}
	}
	return false
}

// read measures one card and judges it by its condition.
func (s *nvmlSource) read(c *nvmlCard) GPU {
	if c.device == nil {
		g := c.gpu
		g.State = nvmlState(c.failed)
		return g
	}
	if c.whole.divided && c.gpu.Parent == "" { // ordinary accounts are not told more of it
		g := c.gpu
		g.State, c.failed = OK, nvml.SUCCESS
		undivided(&g)
		return g
	}
	g := s.measure(c)
	s.inspect(c.whole)
	c.whole.settle(&g, c.whole.index, s.kernel.faults[c.whole.bus])
	return g
}

// measure reads the figures. Without the card's memory nothing else is worth knowing; other values may be missing on a healthy card.
func (s *nvmlSource) measure(c *nvmlCard) GPU {
	g := c.gpu
	var ret nvml.Return
	g.MemoryUsed, g.MemoryTotal, ret = s.memory(c.device)
	if g.State = nvmlState(ret); g.State != OK {
		c.failed = ret
		return g
	}
	g.SharedMemory = g.MemoryTotal == 0
	c.failed = nvml.SUCCESS
	use, ret := c.device.GetUtilizationRates()
	if g.LoadUnknown = !c.has(ret); !g.LoadUnknown { // of instances the driver tells none
		g.Utilization = int(min(use.Gpu, 100))
	}
	if celsius, ret := c.whole.device.GetTemperature(nvml.TEMPERATURE_GPU); c.has(ret) {
		g.Temperature = float64(celsius)
	}
	if c.gpu.Parent == "" { // instances share the card's power
		if milliwatts, ret := c.device.GetPowerUsage(); c.has(ret) {
			g.Power = float64(milliwatts) / 1000
		}
	}
	if c.listed == 0 || s.probes-c.listed >= nvmlListEvery || g.MemoryUsed != c.listedUsed || g.SharedMemory {
		s.list(c, g.MemoryUsed)
	}
	if g.Processes = c.procs; s.samples && len(g.Processes) > 0 && g.Utilization > 0 {
		c.sampleProcesses(&g)
	}
	if c.failed != nvml.SUCCESS {
		g.State = nvmlState(c.failed)
	}
	return g
}

func (s *nvmlSource) memory(d nvml.Device) (used, total uint64, ret nvml.Return) {
	if s.memoryV2 {
		if m, ret := d.GetMemoryInfo_v2(); ret == nvml.SUCCESS {
			return m.Used, m.Total, ret
		}
	}
	m, ret := d.GetMemoryInfo()
	return m.Used, m.Total, ret
}

// list asks which programs compute on the card. They cannot without taking memory, so memory that has not changed
// means, for a few seconds, the same programs.
func (s *nvmlSource) list(c *nvmlCard, used uint64) {
	infos, ret := computeProcesses(c.device)
	if !c.has(ret) {
		c.procs, c.listed = nil, 0 // the old processes may have exited; the used memory still counts
		return
	}
	c.procs = make([]Process, 0, len(infos))
	for _, p := range infos {
		memory := p.UsedGpuMemory
		if memory == nvmlUnknown {
			memory = 0
		}
		c.procs = append(c.procs, s.people.describe(int(p.Pid), memory))
	}
	c.listed, c.listedUsed = s.probes, used
}

// nvmlUnknown is the driver's word for a number that it does not tell.
const nvmlUnknown = ^uint64(0)

// has is true when a value that a healthy card may lack is there; it takes note if the lack means the card is gone.
func (c *nvmlCard) has(ret nvml.Return) bool {
	if ret == nvml.ERROR_GPU_IS_LOST || ret == nvml.ERROR_RESET_REQUIRED {
		c.failed = ret
	}
	return ret == nvml.SUCCESS
}

// nvmlState is what an answer about a card's memory says of the card. Not supported is OK: machines whose GPU shares the
// host's memory do not tell.
func nvmlState(ret nvml.Return) State {
	switch ret {
	case nvml.SUCCESS, nvml.ERROR_NOT_SUPPORTED:
		return OK
	case nvml.ERROR_GPU_IS_LOST, nvml.ERROR_NOT_FOUND:
		return Lost
	case nvml.ERROR_TIMEOUT:
		return Suspect
	default:
		return Bad
	}
}

// nvmlError spells the answer out at once: the words come from the library, which may be closed, or hang, when somebody
// reads the error.
func nvmlError(doing string, ret nvml.Return) error {
	return errors.New("nvml: " + doing + ": " + ret.Error())
}
