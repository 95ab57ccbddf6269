package present

import (
	"maps"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// RedactText applies View.Redact to a text field of a response. The codes are copied, since other
// callers may share them.
func RedactText(v fsm.View, codes *api.Codes, field string, text *string) {
	was := codes.Of(field, *text)
	if now := v.Redact(was); now != was {
		*codes = maps.Clone(*codes)
		*text = codes.Say(field, now)
	}
}

func RedactExplanation(v fsm.View, x *api.Explanation) {
	RedactText(v, &x.Codes, "sentence", &x.Sentence)
	x.Nodes, x.GPUs = slices.Clone(x.Nodes), slices.Clone(x.GPUs)
	for i := range x.Nodes {
		RedactText(v, &x.Nodes[i].Codes, "sentence", &x.Nodes[i].Sentence)
	}
	for i := range x.GPUs {
		RedactText(v, &x.GPUs[i].Codes, "sentence", &x.GPUs[i].Sentence)
	}
}

// RedactDevice returns a machine as the caller may see it. It does not modify the original, whose
// health data is shared by all callers.
func RedactDevice(v fsm.View, d api.Device) api.Device {
	if !v.Restricted() {
		return d
	}
	d.Unsaved, d.GPUs = slices.Clone(d.Unsaved), slices.Clone(d.GPUs)
	for i, u := range d.Unsaved {
		if v.Hides(u.ID) {
			d.Unsaved[i].Name = v.Experiment(u.ID).Name
			d.Unsaved[i].Label = ""
		}
	}
	for i := range d.GPUs {
		g := &d.GPUs[i]
		g.Processes = slices.Clone(g.Processes)
		for j, p := range g.Processes {
			if v.Hides(p.Experiment) {
				g.Processes[j].Name = v.Experiment(p.Experiment).Name
			}
		}
	}
	for field, texts := range map[string]*[]string{"warnings.": &d.Warnings, "faults.": &d.Faults} {
		*texts = slices.Clone(*texts)
		for i := range *texts {
			RedactText(v, &d.Codes, field+strconv.Itoa(i), &(*texts)[i])
		}
	}
	return d
}
