package display

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Silent reports whether a machine has stopped reporting, so that its figures are not current.
func Silent(d api.Device) bool { return d.Offline() || d.State == "stale" }

// Used formats the used part of a size, such as "16.8/24.0 GiB".
func Used(used, total uint64) string {
	part, whole := term.Size(used), term.Size(total)
	if _, unit, _ := strings.Cut(whole, " "); strings.HasSuffix(part, " "+unit) || used == 0 {
		part, _, _ = strings.Cut(part, " ")
	}
	return part + "/" + whole
}

// GPUTable returns a table of all GPUs and their users for the terminal behind ios. Runs that are
// among experiments are shown with their names.
func GPUTable(ios *term.IO, devices []api.Device, experiments []api.Experiment, now time.Time) *term.Table {
	t := term.NewTable(ios.Stdout, "MACHINE", "GPU", "MODEL", "CAPABILITY", "STATE", "UTIL", "LOAD", "MEMORY", "TEMP", "USER", "RUN")
	t.Optional("CAPABILITY", "TEMP", "LOAD", "MODEL").Truncated("MODEL", "USER", "RUN")
	for _, d := range devices {
		for _, g := range d.GPUs {
			state := g.State
			util := "-"
			bar := ""
			memory := "-"
			temperature := "-"
			switch {
			case d.Offline():
				state = "offline"
			case Silent(d):
				state = "stale"
			case !slices.Contains([]string{"lost", "suspect", "unknown"}, g.State):
				util = fmt.Sprintf("%3.0f%%", g.Utilization)
				bar = term.Bar(g.Utilization)
				memory = Used(g.MemoryUsed, g.MemoryTotal)
				if g.SharedMemory {
					memory += ", shared"
				}
				if g.Temperature > 0 {
					temperature = fmt.Sprintf("%.0f°C", g.Temperature)
				}
			}
			switch {
			case state == "kept":
				state = "reserved"
			case state == "idle" && d.Draining:
				state = "draining"
			}
			if Silent(d) {
				g.Processes, g.Outside = nil, nil
			}
			users, runs := gpuUsers(g, experiments, now)
			t.Row(d.Name, fmt.Sprint(g.Index), g.Name, cmp.Or(g.Capability, "-"), state, util, bar, memory, temperature, users, runs)
		}
	}
	return t
}

// gpuUsers returns who uses a GPU, and with which runs. A reservation follows the runs.
func gpuUsers(g api.GPU, experiments []api.Experiment, now time.Time) (users, runs string) {
	var who, what []string
	for _, h := range g.Holders {
		run := term.ID(h.Experiment)
		if i := slices.IndexFunc(experiments, func(e api.Experiment) bool { return e.ID == h.Experiment }); i >= 0 && len(g.Holders) == 1 {
			run += " " + Label(experiments[i])
		}
		if h.Share > 0 {
			run += " (" + term.Size(h.Share) + ")"
		}
		who, what = append(who, h.User), append(what, run)
	}
	for _, p := range g.Processes {
		if p.Outside() {
			who, what = append(who, cmp.Or(p.User, "unknown")), append(what, "outside the queue")
		}
	}
	if o := g.Outside; o != nil && o.FreeIn > 0 && len(what) == 0 {
		for _, user := range o.Users {
			who = append(who, cmp.Or(user, "unknown"))
		}
		what = append(what, "outside the queue", "free in "+term.Duration(time.Duration(o.FreeIn)*time.Second))
	}
	switch k := g.Kept; {
	case k == nil:
	case k.Reservation == 0 && len(what) > 0:
		what = append(what, "next "+term.ID(k.Experiment))
	default:
		what = append(what, k.Text(now))
	}
	return distinct(who), distinct(what)
}

func distinct(list []string) string {
	var kept []string
	for _, s := range list {
		if s != "" && !slices.Contains(kept, s) {
			kept = append(kept, s)
		}
	}
	return cmp.Or(strings.Join(kept, ", "), "-")
}

// MarkOffline sets the state of the GPUs of silent machines to offline, and removes the end times
// of their runs. It changes nothing for JSON.
func MarkOffline(ctx context.Context, ios *term.IO, c *client.Client, gpus []api.GPUTimeline) {
	if ios.JSON {
		return
	}
	devices, _ := c.Devices(ctx) // without them, the server's timeline stands
	for i, g := range gpus {
		if slices.ContainsFunc(devices, func(d api.Device) bool { return d.ID == g.Node && Silent(d) }) {
			gpus[i].State = "offline"
			for j := range g.Spans {
				g.Spans[j].To = nil
				g.Spans[j].Overrun = false
			}
		}
	}
}
