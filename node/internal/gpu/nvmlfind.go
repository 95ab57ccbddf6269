//go:build cgo && linux && !nonvml

package gpu

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// nvmlInspectEvery is the number of probes between queries of a GPU's condition.
const nvmlInspectEvery = 10

// nvmlWhole is a physical GPU, shared by its instances.
type nvmlWhole struct {
	condition
	device    nvml.Device
	index     int
	inspected int // probe that last queried the condition, or 0
}

// find enumerates the GPUs again. A GPU in MIG mode is replaced by its instances. A known GPU that
// now fails to identify itself is kept under its previous name.
func (s *nvmlSource) find(count int) {
	before := make(map[int]*nvmlCard, len(s.cards))
	for _, c := range s.cards {
		before[c.gpu.Index] = c
	}
	s.cards = s.cards[:0:0]
	s.mayMove = false
	var errs []error
	for i := range count {
		c, ret := s.card(i)
		switch {
		case ret == nvml.SUCCESS:
			found := s.instances(c)
			if len(found) == 0 {
				found = []*nvmlCard{c}
			}
			for _, f := range found {
				f.remember(before[f.gpu.Index])
			}
			s.cards = append(s.cards, found...)
		case before[i] != nil:
			c = before[i]
			c.device = nil
			c.failed = ret
			s.cards = append(s.cards, c)
		default:
			errs = append(errs, unopenedError{index: i, reason: ret.Error()})
		}
	}
	s.counted = count
	s.found = errors.Join(errs...)
}

// remember carries over the GPU's state from before it was enumerated again.
func (c *nvmlCard) remember(old *nvmlCard) {
	if old != nil && old.gpu.UUID == c.gpu.UUID {
		c.procs = old.procs
		c.listed = old.listed
		c.listedUsed = old.listedUsed
	}
}

func (s *nvmlSource) card(index int) (*nvmlCard, nvml.Return) {
	device, ret := s.lib.DeviceGetHandleByIndex(index)
	if ret != nvml.SUCCESS {
		return nil, ret
	}
	uuid, ret := device.GetUUID()
	if ret != nvml.SUCCESS {
		return nil, ret
	}
	name, ret := device.GetName()
	if ret != nvml.SUCCESS {
		name = "NVIDIA GPU"
	}
	whole := &nvmlWhole{device: device, index: index}
	if pci, ret := device.GetPciInfo(); ret == nvml.SUCCESS {
		whole.bus = fmt.Sprintf("%04x:%02x:%02x", pci.Domain, pci.Bus, pci.Device)
	}
	whole.hostPages = keepsHostPages(name)
	return &nvmlCard{device: device, gpu: GPU{UUID: uuid, Index: index, Name: name, Capability: s.capability(device)}, whole: whole}, nvml.SUCCESS
}

// capability returns a GPU's compute capability, or "" if the driver does not report it.
func (s *nvmlSource) capability(device nvml.Device) string {
	if s.lib.Extensions().LookupSymbol("nvmlDeviceGetCudaComputeCapability") != nil {
		return ""
	}
	major, minor, ret := device.GetCudaComputeCapability()
	if ret != nvml.SUCCESS || major == 0 {
		return ""
	}
	return fmt.Sprintf("%d.%d", major, minor)
}

// instances returns the instances of a GPU in MIG mode, and nil for other GPUs.
func (s *nvmlSource) instances(c *nvmlCard) []*nvmlCard {
	if !s.divides {
		return nil
	}
	mode, _, ret := c.device.GetMigMode()
	if ret != nvml.SUCCESS {
		return nil // MIG is not supported
	}
	s.mayMove = true
	c.whole.divided = mode == nvml.DEVICE_MIG_ENABLE
	if !c.whole.divided {
		return nil
	}
	most, _ := c.device.GetMaxMigDeviceCount() // 0 on error
	var found []*nvmlCard
	for i := range most {
		device, ret := c.device.GetMigDeviceHandleByIndex(i)
		if ret != nvml.SUCCESS {
			continue // instance numbers have gaps
		}
		uuid, ret := device.GetUUID()
		if ret != nvml.SUCCESS {
			continue
		}
		g := GPU{UUID: uuid, Index: instanceIndex(c.gpu.Index, i), Name: c.gpu.Name + " MIG", Parent: c.gpu.UUID, Capability: c.gpu.Capability}
		if name, ret := device.GetName(); ret == nvml.SUCCESS {
			g.Name = name // includes the profile, such as "MIG 1g.10gb"
		}
		found = append(found, &nvmlCard{device: device, gpu: g, whole: c.whole})
	}
	return found
}

// inspect periodically queries a GPU's condition. A field that the driver or the GPU does not
// support is not a fault.
func (s *nvmlSource) inspect(w *nvmlWhole) {
	if s.hasModes { // on every probe, because administrators change it between runs
		mode, ret := w.device.GetComputeMode()
		w.prohibited = ret == nvml.SUCCESS && mode == nvml.COMPUTEMODE_PROHIBITED
		w.exclusive = ret == nvml.SUCCESS && (mode == nvml.COMPUTEMODE_EXCLUSIVE_PROCESS || mode == nvml.COMPUTEMODE_EXCLUSIVE_THREAD)
	}
	if w.inspected > 0 && s.probes-w.inspected < nvmlInspectEvery {
		return
	}
	w.inspected = s.probes
	values := []nvml.FieldValue{
		{FieldId: nvml.FI_DEV_ECC_DBE_VOL_TOTAL}, {FieldId: nvml.FI_DEV_RETIRED_PENDING}, {FieldId: nvml.FI_DEV_REMAPPED_PENDING},
		{FieldId: nvml.FI_DEV_REMAPPED_FAILURE}, {FieldId: nvml.FI_DEV_GET_GPU_RECOVERY_ACTION},
	}
	if ret := w.device.GetFieldValues(values); ret != nvml.SUCCESS {
		return
	}
	w.errors = fieldOf(values[0])
	w.pending = fieldOf(values[1]) > 0 || fieldOf(values[2]) > 0
	w.failed = fieldOf(values[3]) > 0
	w.remedy = nothing
	switch nvml.DeviceGpuRecoveryAction(fieldOf(values[4])) {
	case nvml.GPU_RECOVERY_ACTION_NONE:
	case nvml.GPU_RECOVERY_ACTION_NODE_REBOOT:
		w.remedy = restart
	default:
		w.remedy = reset
	}
}

// fieldOf returns the value of a field, or 0 if the driver did not report it.
func fieldOf(v nvml.FieldValue) uint64 {
	if nvml.Return(v.NvmlReturn) != nvml.SUCCESS {
		return 0
	}
	if t := nvml.ValueType(v.ValueType); t == nvml.VALUE_TYPE_UNSIGNED_LONG || t == nvml.VALUE_TYPE_UNSIGNED_LONG_LONG || t == nvml.VALUE_TYPE_SIGNED_LONG_LONG {
		return binary.NativeEndian.Uint64(v.Value[:])
	}
	return uint64(binary.NativeEndian.Uint32(v.Value[:]))
}
