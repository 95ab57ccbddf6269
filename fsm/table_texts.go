package fsm

import "slices"

// texts lets records share what they have in common: of a hundred thousand attempts, most name one of a few nodes, cards and
// projects, and each entry of the log brings these words anew.
type texts map[string]string

// maxTexts bounds it: what is forgotten is merely kept twice.
const maxTexts = 50_000

func (m texts) share(s *string) {
	if *s == "" {
		return
	}
	known, is := m[*s]
	if is {
		*s = known
		return
	}
	if len(m) >= maxTexts {
		clear(m)
	}
	m[*s] = *s
}

// ofBatch is for a batch that is not in the state yet.
func (m texts) ofBatch(b *Batch) {
	if b.Program == "" {
		b.Program = b.Spec.Program()
	}
	if b.ResumeKey == "" {
		b.ResumeKey = b.Spec.resumeKey()
	}
	for _, s := range []*string{&b.User, &b.Program, &b.ResumeKey, &b.Spec.Project, (*string)(&b.Spec.Device.Kind)} {
		m.share(s)
	}
}

func (m texts) ofExperiment(e *Experiment) {
	for _, s := range []*string{&e.Project, &e.User, (*string)(&e.Status), (*string)(&e.Class), &e.AvoidNode} {
		m.share(s)
	}
	e.Message.Intern(m.share)
}

// ofResults is for results that were just told: later ones of the experiment may be read by somebody.
func (m texts) ofResults(r *Results) {
	if r == nil {
		return
	}
	r.Metrics = slices.Clone(r.Metrics) // a decoder leaves room for more
	for i := range r.Metrics {
		metric := &r.Metrics[i]
		m.share(&metric.Name)
		metric.Former = slices.Clone(metric.Former)
		for j := range metric.Former {
			m.share(&metric.Former[j])
		}
	}
	r.Trainings = slices.Clone(r.Trainings)
	for i := range r.Trainings {
		if t := &r.Trainings[i]; t.Results != nil {
			t.Results = new(*t.Results)
			m.ofResults(t.Results)
		}
	}
	r.Rows = slices.Clone(r.Rows)
	for i := range r.Rows {
		row := &r.Rows[i]
		m.share(&row.Metric)
		m.share((*string)(&row.Goal))
		m.share(&row.Source.File)
		row.Values = slices.Clone(row.Values)
	}
}

func (m texts) ofAttempt(a *Attempt) {
	for _, s := range []*string{&a.Node, &a.BootID, (*string)(&a.State), (*string)(&a.Class), &a.KitCode} {
		m.share(s)
	}
	a.Message.Intern(m.share)
	a.GPUs = slices.Clone(a.GPUs) // the record before this one has the same list, and somebody may be reading it
	for i := range a.GPUs {
		m.share(&a.GPUs[i])
	}
}

func (m texts) ofCheckpoint(c *Checkpoint) {
	m.share(&c.Node)
	m.share(&c.Path)
}

// derived makes what a snapshot leaves out, since it follows from the rest.
type derived struct {
	texts  texts
	newest map[uint64]Token // attempt by experiment
}

// complete finishes a record that was read from a snapshot of the given log index. Attempts come in the order of their tokens.
func (d derived) complete(record any, index uint64) {
	switch r := record.(type) {
	case *meta:
		r.Forgotten = index
	case *Batch:
		d.texts.ofBatch(r)
	case *Experiment:
		d.texts.ofExperiment(r)
		d.texts.ofResults(r.Results)
		d.texts.ofResults(r.Earlier)
	case *Checkpoint:
		d.texts.ofCheckpoint(r)
	case *Attempt:
		d.texts.ofAttempt(r)
		r.Previous, d.newest[r.Experiment] = d.newest[r.Experiment], r.Token
	}
}

func (t *tx) putAttempt(a *Attempt) {
	a.Message, a.Preempting = t.stored(a.Message), t.stored(a.Preempting)
	for i := range a.Gang {
		a.Gang[i].Message = t.stored(a.Gang[i].Message)
	}
	t.texts.ofAttempt(a)
	t.put(a)
}
