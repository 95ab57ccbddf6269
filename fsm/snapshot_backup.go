package fsm

import (
	"io"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
)

// Redaction is a spec without its credentials.
type Redaction struct {
	Spec Spec
	// Removed becomes Batch.Removed. It is not empty.
	Removed []string
	// Values removes the credentials from other texts.
	Values *strings.Replacer
}

// WriteBackup is like Write, but omits mail passwords and the credentials in submissions. redact
// returns nil for a spec that has none.
func (v View) WriteBackup(w io.Writer, redact func(*Spec) *Redaction) error {
	b := backup{redact: redact, values: map[uint64]*strings.Replacer{}, programs: map[string]bool{}}
	return v.write(w, func(yield func(string, any) bool) {
		for table, record := range v.each {
			if record = b.edit(record); record != nil && !yield(table, record) {
				return
			}
		}
	})
}

// backup edits the records of a snapshot. It sees batches before the records that derive from them.
type backup struct {
	redact func(*Spec) *Redaction
	values map[uint64]*strings.Replacer // by batch
	// programs holds the names of programs that quote a credential, such as "env TOKEN=x train.py".
	programs map[string]bool
}

// edit returns what a backup has in place of a record, or nil.
func (b *backup) edit(record any) any {
	switch r := record.(type) {
	case *Batch:
		return b.editBatch(*r)
	case *Experiment:
		if values := b.values[r.Batch]; values != nil {
			e := *r
			e.Name = values.Replace(e.Name)
			e.Notes = values.Replace(e.Notes)
			return &e
		}
	case *history:
		if b.programs[r.Program] {
			return nil
		}
	case *ResumeRecord:
		if b.programs[r.Program] {
			return nil
		}
	case *Subscription:
		s := *r
		if s.URL = credential.RemoveMailPasswords(r.URL); s.URL != r.URL {
			s.Problem = message.New("notify.password_removed").String()
		}
		return &s
	case *Notification:
		n := *r
		n.URL = credential.RemoveMailPasswords(r.URL)
		return &n
	}
	return record
}

func (b *backup) editBatch(batch Batch) *Batch {
	r := b.redact(&batch.Spec)
	if r == nil {
		return &batch
	}
	if r.Spec.Program() != batch.Program {
		b.programs[batch.Program] = true
	}
	if r.Spec.resumeKey() != batch.ResumeKey {
		b.programs[batch.ResumeKey] = true
	}
	b.values[batch.ID] = r.Values
	batch.Spec = r.Spec
	batch.Removed = r.Removed
	return &batch
}

// lostInBackup returns why an experiment can never start, or the zero message if its submission has
// lost nothing. The rules that call it need no state version, because no earlier release can read a
// state with Batch.Removed.
func (v View) lostInBackup(e *Experiment) message.Message {
	b := v.batches.get(e.Batch)
	if b == nil || len(b.Removed) == 0 {
		return message.Message{}
	}
	return message.New("state.removed_from_backup", "experiment", e.ID, "keys", b.Removed)
}

// holdIfLostInBackup holds such an experiment whenever it would enter the queue.
func (t *tx) holdIfLostInBackup(e *Experiment) {
	if e.Status != Pending && e.Status != Held {
		return
	}
	if why := t.view().lostInBackup(e); !why.IsZero() {
		e.Status = Held
		e.Message = why
		e.Halted = false // that hold would end by itself
	}
}

// holdLostInBackup holds all such experiments that have not started.
func (t *tx) holdLostInBackup() {
	for _, status := range []Status{Held, Pending, Running} {
		for _, e := range slices.Collect(t.view().ByStatus(status)) {
			why := t.view().lostInBackup(e)
			switch a := t.view().Attempt(e.Token); {
			case why.IsZero():
			case status != Running:
				t.putExperiment(t.experiment(e.ID))
			case a != nil && a.State == AttemptAssigned:
				t.takeBack(a.clone(), a.Node, why)
			}
		}
	}
}
