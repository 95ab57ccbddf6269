//go:build cgo && linux && !nonvml && full

package gpu

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock/server"
	"github.com/google/go-cmp/cmp"
)

// tell makes a GPU return the given field values, and "not supported" for all other fields.
func tell(d *server.Device, numbers map[uint32]uint64) {
	d.GetFieldValuesFunc = func(values []nvml.FieldValue) nvml.Return {
		for i := range values {
			n, known := numbers[values[i].FieldId]
			values[i].NvmlReturn, values[i].ValueType = uint32(nvml.SUCCESS), uint32(nvml.VALUE_TYPE_UNSIGNED_LONG_LONG)
			if !known {
				values[i].NvmlReturn = uint32(nvml.ERROR_NOT_SUPPORTED)
			}
			binary.NativeEndian.PutUint64(values[i].Value[:], n)
		}
		return nvml.SUCCESS
	}
}

// divide puts a GPU into MIG mode with instances of the given sizes in GiB. Unprivileged accounts
// then cannot read the memory of the physical GPU.
func divide(d *server.Device, sizes ...uint64) {
	d.MigMode = nvml.DEVICE_MIG_ENABLE
	breakMemory(d, nvml.ERROR_NO_PERMISSION)
	d.GetMaxMigDeviceCountFunc = func() (int, nvml.Return) { return 7, nvml.SUCCESS }
	d.GetMigDeviceHandleByIndexFunc = func(i int) (nvml.Device, nvml.Return) {
		if i >= len(sizes) {
			return nil, nvml.ERROR_NOT_FOUND
		}
		return &mock.Device{
			GetUUIDFunc: func() (string, nvml.Return) { return fmt.Sprintf("MIG-%d-%d", d.Index, i), nvml.SUCCESS },
			GetNameFunc: func() (string, nvml.Return) {
				return fmt.Sprintf("%s MIG %dg", d.Config.Name, sizes[i]), nvml.SUCCESS
			},
			GetMemoryInfo_v2Func: func() (nvml.Memory_v2, nvml.Return) {
				return nvml.Memory_v2{Total: sizes[i] * gib, Used: gib / 4}, nvml.SUCCESS
			},
			GetUtilizationRatesFunc: func() (nvml.Utilization, nvml.Return) { return nvml.Utilization{}, nvml.ERROR_NOT_SUPPORTED },
			GetComputeRunningProcessesFunc: func() ([]nvml.ProcessInfo, nvml.Return) {
				return []nvml.ProcessInfo{{Pid: uint32(1<<30 + i)}}, nvml.SUCCESS
			},
		}, nvml.SUCCESS
	}
}

func TestNVMLGivesInstancesInPlaceOfTheirCard(t *testing.T) {
	server, devices := dgx(t)
	m := monitorOf(newNVML(server), &logbook{})
	m.Measure(t.Context())
	divide(devices[1], 20, 10, 10)
	divide(devices[2])
	for range nvmlRetry {
		m.Measure(t.Context())
	}
	var got []string
	for _, g := range m.Reading().GPUs[:1] {
		got = append(got, fmt.Sprint(g.Index, g.State))
	}
	for _, g := range m.Reading().GPUs {
		if g.Parent != "" {
			got = append(got, fmt.Sprint(g.Index, " ", g.UUID, " ", g.MemoryTotal/gib, " ", g.Temperature, " ", len(g.Processes), " ", g.State))
		}
		if g.UUID == devices[1].UUID {
			t.Errorf("the card itself is still there: %+v", g)
		}
	}
	want := []string{"0ok", "200 MIG-1-0 20 45 1 ok", "201 MIG-1-1 10 45 1 ok", "202 MIG-1-2 10 45 1 ok"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if s := states(m.Reading().GPUs)[devices[2].UUID]; s != Divided {
		t.Errorf("a card without instances is %s", s)
	}

	devices[1].MigMode = nvml.DEVICE_MIG_DISABLE
	setMemory(devices[1], 0)
	for range nvmlRetry {
		m.Measure(t.Context())
	}
	if s := states(m.Reading().GPUs); len(s) != 8 || s[devices[1].UUID] != OK {
		t.Errorf("made whole again: %v", s)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}

func TestNVMLTellsOfFaultyCards(t *testing.T) {
	server, devices := dgx(t)
	tell(devices[1], map[uint32]uint64{nvml.FI_DEV_ECC_DBE_VOL_TOTAL: 1})
	tell(devices[2], map[uint32]uint64{nvml.FI_DEV_REMAPPED_PENDING: 1, nvml.FI_DEV_GET_GPU_RECOVERY_ACTION: 0})
	tell(devices[3], map[uint32]uint64{nvml.FI_DEV_GET_GPU_RECOVERY_ACTION: uint64(nvml.GPU_RECOVERY_ACTION_NODE_REBOOT)})
	gpus, err := newNVML(server).Probe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, says := range []string{"", "1 uncorrectable memory error:", "faulty memory", "reboot the machine", ""} {
		if g := gpus[i]; (g.State == OK) != (says == "") || !strings.Contains(g.Trouble.String(), says) {
			t.Errorf("gpu %d is %s: %s", i, g.State, g.Trouble)
		}
	}
}
