package fsm

import (
	"math"
	"reflect"
	"strings"
	"unique"

	"github.com/deveronica/cvlab/fsm/message"
)

// packedExperiment is an experiment that has ended, in a third of the memory.
type packedExperiment struct {
	setting                 unique.Handle[experimentSetting]
	name                    string
	batch                   uint64
	token                   Token
	diskBytes               uint64
	endIndex, modifyIndex   uint64
	created, started, ended nanotime
	// figures has one for each of the setting's metric names.
	figures []metricFigures
	extras  *experimentExtras // nil if all of them are zero
}

type metricFigures struct{ last, min, max Real }

// experimentSetting is what many experiments have in common.
type experimentSetting struct {
	project, user              string
	status                     Status
	class                      Class
	priority                   Priority
	attempts, failures, losses int
	exitCode                   int
	// These are of its Results. Each metric name follows a byte with its length. The fraction is in bits, because 0 and -0 are equal as numbers.
	metricNames   string
	epoch, epochs int
	fraction      uint64

	hasExitCode, hasResults bool
}

// experimentExtras are fields that many experiments use, but not most.
type experimentExtras struct {
	origin, notes string
	tags          []string
	message       message.Message
	place         int64
	moved         Moved
	results       *Results // those that the figures cannot hold
	trial         *Trial
	filesDeleted  *FilesDeleted
}

// experimentBuffer is the memory of one unpacked experiment.
type experimentBuffer struct {
	experiment Experiment
	results    Results
	exitCode   int
}

// packExperiment gives the smallest form from which the same experiment comes back. One with a field that packedExperiment lacks stays whole, so a
// new field can never be lost.
func packExperiment(e *Experiment) storedExperiment {
	if !e.Status.Ended() {
		return e
	}
	rest := *e
	s := experimentSetting{
		project: take(&rest.Project), user: take(&rest.User), status: take(&rest.Status), class: take(&rest.Class), priority: take(&rest.Priority),
		attempts: take(&rest.Attempts), failures: take(&rest.Failures), losses: take(&rest.Losses),
	}
	if code := take(&rest.ExitCode); code != nil {
		s.exitCode, s.hasExitCode = *code, true
	}
	p := &packedExperiment{
		name: take(&rest.Name), batch: take(&rest.Batch), token: take(&rest.Token), diskBytes: take(&rest.DiskBytes),
		endIndex: take(&rest.EndIndex), modifyIndex: take(&rest.ModifyIndex),
		created: takeTime(&rest.CreatedAt), started: takeTime(&rest.StartedAt), ended: takeTime(&rest.EndedAt),
	}
	if p.packResults(&s, rest.Results) {
		rest.Results = nil
	}
	extras := experimentExtras{
		origin: take(&rest.Origin), notes: take(&rest.Notes), tags: take(&rest.Tags), message: take(&rest.Message), place: take(&rest.Place), moved: take(&rest.Moved),
		results: take(&rest.Results), trial: take(&rest.Trial), filesDeleted: take(&rest.FilesDeleted),
	}
	if !reflect.ValueOf(&extras).Elem().IsZero() {
		p.extras = &extras
	}
	if take(&rest.Ordinal) != p.ordinal(take(&rest.ID)) || !reflect.ValueOf(&rest).Elem().IsZero() {
		return e
	}
	p.setting = unique.Make(s)
	return p
}

func (p *packedExperiment) ordinal(id uint64) int { return int(id - p.batch) }

// packResults says whether it could.
func (p *packedExperiment) packResults(s *experimentSetting, r *Results) bool {
	if r == nil {
		return false
	}
	rest := *r
	metrics, epoch, epochs, fraction := take(&rest.Metrics), take(&rest.Epoch), take(&rest.Epochs), take(&rest.Fraction)
	if !reflect.ValueOf(&rest).Elem().IsZero() {
		return false
	}
	var names strings.Builder
	figures := make([]metricFigures, len(metrics))
	for i, m := range metrics {
		name := take(&m.Name)
		figures[i] = metricFigures{take(&m.Last), take(&m.Min), take(&m.Max)}
		if m != (Metric{}) || len(name) > math.MaxUint8 {
			return false
		}
		names.WriteByte(byte(len(name)))
		names.WriteString(name)
	}
	p.figures = figures
	s.hasResults, s.metricNames, s.epoch, s.epochs, s.fraction = true, names.String(), epoch, epochs, math.Float64bits(fraction)
	return true
}

func (p *packedExperiment) summary() experimentSummary {
	s := p.setting.Value()
	e := Experiment{User: s.user, Project: s.project, Status: s.status, Token: p.token, ModifyIndex: p.modifyIndex}
	if p.extras != nil {
		e.Trial, e.Message = p.extras.trial, p.extras.message
	}
	return e.summary()
}

func (p *packedExperiment) unpack(id uint64, buffer *experimentBuffer) *Experiment {
	if buffer == nil {
		buffer = new(experimentBuffer)
	}
	s, e := p.setting.Value(), &buffer.experiment
	*e = Experiment{}
	e.ID, e.Batch, e.Ordinal, e.Name, e.Token = id, p.batch, p.ordinal(id), p.name, p.token
	e.DiskBytes, e.EndIndex, e.ModifyIndex = p.diskBytes, p.endIndex, p.modifyIndex
	e.CreatedAt, e.StartedAt, e.EndedAt = p.created.orZero(), p.started.orZero(), p.ended.orZero()
	e.Project, e.User, e.Status, e.Class, e.Priority = s.project, s.user, s.status, s.class, s.priority
	e.Attempts, e.Failures, e.Losses = s.attempts, s.failures, s.losses
	if x := p.extras; x != nil {
		e.Origin, e.Notes, e.Tags, e.Message, e.Place, e.Moved = x.origin, x.notes, x.tags, x.message, x.place, x.moved
		e.Results, e.Trial, e.FilesDeleted = x.results, x.trial, x.filesDeleted
	}
	if s.hasExitCode {
		buffer.exitCode, e.ExitCode = s.exitCode, &buffer.exitCode
	}
	if s.hasResults {
		e.Results = &buffer.results
		p.unpackResults(&s, e.Results)
	}
	return e
}

// unpackResults uses the memory of the metrics that r has.
func (p *packedExperiment) unpackResults(s *experimentSetting, r *Results) {
	if cap(r.Metrics) < len(p.figures) {
		r.Metrics = make([]Metric, len(p.figures))
	}
	r.Metrics, r.Epoch, r.Epochs, r.Fraction = r.Metrics[:len(p.figures)], s.epoch, s.epochs, math.Float64frombits(s.fraction)
	names := s.metricNames
	for i, f := range p.figures {
		m, end := &r.Metrics[i], 1+int(names[0])
		m.Name, m.Last, m.Min, m.Max, names = names[1:end], f.last, f.min, f.max, names[end:]
	}
}
