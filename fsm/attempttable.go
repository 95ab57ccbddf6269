package fsm

import (
	"iter"
	"reflect"
	"strings"
	"time"
	"unique"

	"github.com/deveronica/cvlab/fsm/message"
)

// attemptTable has all attempts by their tokens. They stay for ever, so those that have ended are packed into a fifth of the memory.
type attemptTable struct {
	stored sorted[Token, storedAttempt]
}

// storedAttempt is an *Attempt or a *packedAttempt.
type storedAttempt interface{ unpack(Token) *Attempt }

func (a *Attempt) unpack(Token) *Attempt { return a }

func (m attemptTable) get(t Token) *Attempt {
	if s := m.stored.get(t); s != nil {
		return s.unpack(t)
	}
	return nil
}

// open is get for an attempt that has not ended, and else nil.
func (m attemptTable) open(t Token) *Attempt {
	if a, whole := m.stored.get(t).(*Attempt); whole && a.Open() {
		return a
	}
	return nil
}

func (m *attemptTable) set(e *edit, a *Attempt) { m.stored.set(e, a.Token, pack(a)) }

func (m attemptTable) all() iter.Seq2[Token, *Attempt] {
	return func(yield func(Token, *Attempt) bool) {
		m.stored.all()(func(t Token, s storedAttempt) bool { return yield(t, s.unpack(t)) })
	}
}

// FilesDeleted says whether an attempt's files are to be deleted. It is asked about every run again and again, so it unpacks nothing.
func (v View) FilesDeleted(t Token) bool {
	switch a := v.attempts.stored.get(t).(type) {
	case *packedAttempt:
		return a.setting.Value().filesDeleted
	case *Attempt:
		return a.FilesDeleted
	}
	return false
}

// packedAttempt has the fields that most ended attempts use.
type packedAttempt struct {
	setting                  unique.Handle[attemptSetting]
	experiment               uint64
	previous                 Token
	number                   int
	diskBytes, endIndex      uint64
	waited                   Millis
	load                     GPULoad
	assigned, started, ended nanotime
	message                  *message.Message // nil for none
}

// attemptSetting is what many attempts have in common.
type attemptSetting struct {
	node, bootID, kitCode string
	gpus                  string // each followed by a newline
	class                 Class
	backfill              Backfill
	lease                 Duration
	share                 uint64
	runAs                 RunAs
	exitCode              int

	hasRunAs, hasExitCode, diskFinal, filesDeleted, reportedIdle bool
}

// pack gives the smallest form from which the same attempt comes back. One with a field that packedAttempt lacks stays whole, so a new field
// can never be lost.
func pack(a *Attempt) storedAttempt {
	if a.Open() {
		return a
	}
	rest := *a
	s := attemptSetting{
		node: take(&rest.Node), bootID: take(&rest.BootID), kitCode: take(&rest.KitCode), class: take(&rest.Class), backfill: take(&rest.Backfill),
		lease: take(&rest.Lease), share: take(&rest.Share),
		diskFinal: take(&rest.DiskFinal), filesDeleted: take(&rest.FilesDeleted), reportedIdle: take(&rest.ReportedIdle),
	}
	if as := take(&rest.RunAs); as != nil {
		s.runAs, s.hasRunAs = *as, true
	}
	if code := take(&rest.ExitCode); code != nil {
		s.exitCode, s.hasExitCode = *code, true
	}
	for _, uuid := range take(&rest.GPUs) {
		if strings.Contains(uuid, "\n") {
			return a
		}
		s.gpus += uuid + "\n"
	}
	p := &packedAttempt{
		experiment: take(&rest.Experiment), previous: take(&rest.Previous), number: take(&rest.Number),
		diskBytes: take(&rest.DiskBytes), endIndex: take(&rest.EndIndex), waited: take(&rest.Waited), load: take(&rest.Load),
		assigned: takeTime(&rest.AssignedAt), started: takeTime(&rest.StartedAt), ended: takeTime(&rest.EndedAt),
	}
	if m := take(&rest.Message); !m.IsZero() {
		p.message = new(m)
	}
	rest.Token, rest.State = Token{}, ""
	if !reflect.ValueOf(&rest).Elem().IsZero() {
		return a
	}
	p.setting = unique.Make(s)
	return p
}

func (p *packedAttempt) unpack(t Token) *Attempt {
	s := p.setting.Value()
	a := &Attempt{
		Token: t, State: AttemptEnded, Experiment: p.experiment, Previous: p.previous, Number: p.number,
		DiskBytes: p.diskBytes, EndIndex: p.endIndex, Waited: p.waited, Load: p.load,
		AssignedAt: p.assigned.orZero(), StartedAt: p.started.orZero(), EndedAt: p.ended.orZero(),
		Node: s.node, BootID: s.bootID, KitCode: s.kitCode, Class: s.class, Backfill: s.backfill, Lease: s.lease, Share: s.share,
		DiskFinal: s.diskFinal, FilesDeleted: s.filesDeleted, ReportedIdle: s.reportedIdle,
	}
	if p.message != nil {
		a.Message = *p.message
	}
	if s.hasExitCode {
		a.ExitCode = new(s.exitCode)
	}
	if s.hasRunAs {
		a.RunAs = new(s.runAs)
	}
	if s.gpus != "" {
		a.GPUs = strings.Split(strings.TrimSuffix(s.gpus, "\n"), "\n")
	}
	return a
}

// take gives a field's value and leaves the field zero.
func take[T any](field *T) (value T) {
	value, *field = *field, value
	return value
}

// takeTime is take for a time that a nanotime holds exactly. Another one stays in its field.
func takeTime(field *time.Time) nanotime {
	n := toNano(*field)
	if n.orZero() == *field { //nolint:staticcheck // the zone must be the same, too
		*field = time.Time{}
	}
	return n
}

// orZero is the reverse of toNano.
func (n nanotime) orZero() time.Time {
	if n == 0 {
		return time.Time{}
	}
	return n.Time()
}
