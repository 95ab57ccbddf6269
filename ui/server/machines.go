package server

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func (s *Server) listDevices(w http.ResponseWriter, r *http.Request) error {
	devices, age := s.allDevices(r.Context())
	handler.SetAge(w, age)
	view := s.View(r)
	for i, d := range devices {
		devices[i] = redactDevice(view, d)
	}
	return handler.Answer(w, http.StatusOK, api.DevicesAnswer{Devices: devices})
}

// allDevices joins the machines' health reports with the state: members nobody has heard of are there too, machines that are no
// members are not.
func (s *Server) allDevices(ctx context.Context) ([]api.Device, time.Duration) {
	felt, age := s.o.Machines.Devices(ctx)
	byID := make(map[string]api.Device, len(felt))
	for _, d := range felt {
		byID[d.ID] = d
	}
	view := s.Cluster.State().View()
	out := []api.Device{}
	for n := range view.Nodes() {
		d, known := byID[n.ID]
		if !known {
			d = api.Device{ID: n.ID, State: "unknown"}
		}
		out = append(out, withState(d, n, view))
	}
	slices.SortFunc(out, func(a, b api.Device) int { return strings.Compare(a.Name, b.Name) })
	usual := present.UsualKit(view)
	for i := range out {
		if out[i].KitCode != "" && out[i].KitCode != usual {
			warn(&out[i], message.New("api.kit_differs", "version", api.KitCode(out[i].KitCode), "usual", api.KitCode(usual)))
		}
	}
	return out, age
}

// warn adds a warning; what it had belongs to others, too.
func warn(d *api.Device, m message.Message) {
	d.Codes = maps.Clone(d.Codes)
	d.Warnings = append(slices.Clone(d.Warnings), d.Codes.Say("warnings."+strconv.Itoa(len(d.Warnings)), m))
}

func withState(d api.Device, n *fsm.Node, view fsm.View) api.Device {
	d.Name, d.Draining, d.NoExec, d.CPUSlots, d.Labels = n.Name, n.Draining, n.NoExec, n.CPUSlots, n.Labels
	d.Version, d.KitCode = cmp.Or(n.Version, d.Version), n.KitCode
	if d.Labels == nil {
		d.Labels = map[string]string{}
	}
	d.Running, d.Unsaved = []uint64{}, nil
	for a := range view.Open(n.ID) {
		d.Running = append(d.Running, a.Experiment)
		if e := view.Experiment(a.Experiment); e != nil && a.State == fsm.AttemptStarted && len(view.Checkpoints(e.ID)) == 0 {
			d.Unsaved = append(d.Unsaved, api.Unsaved{ID: e.ID, Name: e.Name, User: e.User, Since: a.StartedAt})
		}
	}
	slices.Sort(d.Running)
	slices.SortFunc(d.Unsaved, func(a, b api.Unsaved) int { return cmp.Compare(a.ID, b.ID) })
	d.Frozen, d.Strays, d.Warnings, d.Faults = api.NonNil(d.Frozen), api.NonNil(d.Strays), api.NonNil(d.Warnings), api.NonNil(d.Faults)
	gpus := slices.Clone(api.NonNil(d.GPUs))
	for _, g := range n.GPUs {
		if !slices.ContainsFunc(gpus, func(x api.GPU) bool { return x.UUID == g.UUID }) {
			gpus = append(gpus, api.GPU{UUID: g.UUID, Index: g.Index, Name: g.Name, MemoryTotal: g.Memory, State: "unknown"})
		}
	}
	for i := range gpus {
		gpus[i].Experiment, gpus[i].Holders = nil, []api.Holder{}
		for _, a := range view.Holders(gpus[i].UUID) {
			gpus[i].Holders = append(gpus[i].Holders, api.Holder{Experiment: a.Experiment, User: view.Experiment(a.Experiment).User, Share: a.Share})
		}
		gpus[i].Processes = api.NonNil(gpus[i].Processes)
		if a := view.Holder(gpus[i].UUID); a != nil {
			gpus[i].Experiment = &a.Experiment
		}
	}
	slices.SortFunc(gpus, func(a, b api.GPU) int { return cmp.Compare(a.Index, b.Index) })
	d.GPUs = gpus
	return d
}

func (s *Server) heartbeats(w http.ResponseWriter, r *http.Request) error {
	devices, age := s.allDevices(r.Context())
	handler.SetAge(w, age)
	out := map[string]*float64{}
	for _, d := range devices {
		out[d.Name] = d.LastHeard
	}
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Server) ignoreHeartbeat(w http.ResponseWriter, _ *http.Request) error {
	return handler.Done(w, message.New("api.heartbeat_ignored"))
}

func (s *Server) drain(w http.ResponseWriter, r *http.Request) error {
	var body api.DrainBody
	if err := handler.ReadBody(r, &body, true); err != nil {
		return err
	}
	if body.Now {
		return s.setDrain(w, r, fsm.Drain{On: true, Now: true}, "api.drained_now")
	}
	return s.setDrain(w, r, fsm.Drain{On: true}, "api.drained")
}

func (s *Server) resume(w http.ResponseWriter, r *http.Request) error {
	return s.setDrain(w, r, fsm.Drain{}, "api.undrained")
}

func (s *Server) setDrain(w http.ResponseWriter, r *http.Request, c fsm.Drain, code string) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	c.Node = n.ID
	if _, err := s.Commit(w, r, &c); err != nil {
		return err
	}
	return handler.Done(w, message.New(code, "node", n.Name))
}

// killOrphan ends an attempt that the state does not know. It changes nothing in the state, so it needs no leader.
func (s *Server) killOrphan(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	token, err := fsm.ParseToken(cmp.Or(mux.Vars(r)["attempt"], mux.Vars(r)["stray"]))
	if err != nil {
		return api.NewError(http.StatusBadRequest, message.New("api.attempt_token_invalid"), message.New("api.list_orphans"))
	}
	switch err := s.o.Machines.KillOrphan(r.Context(), n.ID, token, handler.CallerOf(r).User); {
	case errors.Is(err, fs.ErrNotExist):
		return api.NewError(http.StatusNotFound, message.New("api.orphan_not_found", "node", n.Name, "attempt", token), message.New("api.list_machines"))
	case err != nil:
		return s.NotNow(r, err, message.New("api.orphan_not_killed", "node", n.Name))
	}
	return handler.Done(w, message.New("api.orphan_killed", "attempt", token, "node", n.Name))
}

func (s *Server) removeNode(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	if _, err := s.Commit(w, r, &fsm.Remove{Node: n.ID, Off: handler.Flag(r, "off")}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.machine_removed", "node", n.Name))
}
