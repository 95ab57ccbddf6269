package health

import (
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
)

func encodeInputs(t *testing.T, inputs sched.InputStatus) []byte {
	t.Helper()
	payload, err := Report{Inputs: newInputReport(inputs)}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return payload
}

func TestInputStatusReachesThePlanner(t *testing.T) {
	for name, want := range map[string]sched.InputStatus{
		"nothing":    {},
		"full cache": {RoomKnown: true},
		"everything": {
			Transfers: []sched.Transfer{{Tree: "a", Done: 1, Total: 5 << 40, Rate: 3}, {Tree: "b"}},
			Room:      7 << 30, RoomKnown: true, Rate: 9, Directories: map[string]bool{"here": true, "missing": false},
			Outages: map[uint64]string{1: "/nas", 2: "/home", 3: "/nas"},
		},
	} {
		got, err := new(Cache).Get(&fsm.Node{ID: "n"}, encodeInputs(t, want))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got.Inputs); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestInputStatusNeverOverflowsAReport(t *testing.T) {
	inputs := sched.InputStatus{Directories: map[string]bool{}}
	for i := range 10_000 {
		inputs.Directories[sched.Directory{User: "ana", Path: strconv.Itoa(i)}.Key()] = i%2 == 0
		inputs.Transfers = append(inputs.Transfers, sched.Transfer{Tree: strings.Repeat("f", 64), Done: 1 << 40, Total: 1 << 41, Rate: 1 << 30})
	}
	if size := len(encodeInputs(t, inputs)); size > membership.MaxPayload/2 {
		t.Errorf("the report has %d bytes", size)
	}
}

func TestDeviceShowsTransfersWhileItIsHeard(t *testing.T) {
	v := fsm.New().View()
	n := &fsm.Node{ID: "n"}
	h := membership.Health{Payload: encodeInputs(t, sched.InputStatus{Transfers: []sched.Transfer{{Tree: "a", Done: 25, Total: 100, Rate: 10}}})}
	want := []api.Incoming{{Tree: "a", Done: 25, Total: 100, Fraction: 0.25, Rate: 10, Left: new(8.0)}}
	if diff := cmp.Diff(want, Device(v, n, h, true).Incoming); diff != "" {
		t.Error(diff)
	}
	h.Heard = silentFor
	if got := Device(v, n, h, true).Incoming; got != nil {
		t.Errorf("a silent machine receives %+v", got)
	}
}
