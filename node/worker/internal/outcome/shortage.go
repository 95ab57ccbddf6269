package outcome

import (
	"errors"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

// What programs print when they cannot get a resource. A full /dev/shm also causes ENOSPC.
var (
	noSpace  = pattern(`(?i)No space left on device|Errno 28|\bENOSPC\b|os error 28|PytorchStreamWriter failed writing|unexpected pos \d+ vs|database or disk is full|장치에 남은 공간이 없음`)
	inShm    = pattern(`(?i)shared memory|/dev/shm|</torch_`)
	busError = pattern(`(?i)\bBus error|\bSIGBUS\b|(?:insufficient|out of|unable to allocate|while creating) shared memory`)
	noMemory = pattern(`(?i)\bMemoryError\b|Cannot allocate memory|can't allocate memory|std::bad_alloc`)
)

// Symptoms returns the shortages that could have caused a failure, the most likely first.
func (o Outcome) Symptoms(x executor.Exit, tail []byte) []shortage.Kind {
	switch {
	case x.Reason != supervisor.ReasonExited:
		return nil
	case o.Class == fsm.ClassHostOOM:
		return []shortage.Kind{shortage.Memory}
	case o.Class != fsm.ClassUserError:
		return nil
	}
	full := noSpace().Match(tail)
	bus := x.Code == 128+int(unix.SIGBUS)
	switch {
	case bus, full && inShm().Match(tail): // a mapped file on a full disk also raises SIGBUS
		return []shortage.Kind{shortage.Shm, shortage.Disk}
	case full:
		return []shortage.Kind{shortage.Disk, shortage.Shm}
	case busError().Match(tail):
		return []shortage.Kind{shortage.Shm}
	case noMemory().Match(tail):
		return []shortage.Kind{shortage.Memory}
	}
	return nil
}

// NotStarted returns the outcome of an attempt that could not be prepared or launched. A full disk
// is the machine's problem, so another one gets the run. Many causes arrive only as text.
func NotStarted(why error) Outcome {
	for _, full := range []error{unix.ENOSPC, unix.EDQUOT} {
		if errors.Is(why, full) || strings.Contains(why.Error(), full.Error()) {
			return Outcome{Class: fsm.ClassNeighbor, Message: message.New("storage.no_room_to_start", "error", message.Of(why))}
		}
	}
	return Outcome{Class: fsm.ClassStartFailed, Message: message.Of(why)}
}

// During returns the outcome of the attempt token, which failed because of s.
func (o Outcome) During(s shortage.Shortage, token fsm.Token) Outcome {
	o.Class = fsm.ClassNeighbor
	o.Message = s.ForVictim()
	o.Follows = false
	if s.Culprit.Token == token {
		o.Class = s.Class()
		o.Message = s.ForCulprit()
	}
	return o
}

// WithinShare reports whether an attempt's memory stayed clearly within its share, so that others
// are to blame if memory ran out. The last sample lags behind a growing run, hence the margin.
func WithinShare(x executor.Exit, u *fsm.ResourceUsage) bool {
	return u != nil && peakMemory(x, u) < u.ShareMemory-u.ShareMemory/10
}

// peakMemory also considers the largest process if the kernel killed one, because a run can grow
// much faster than it is sampled.
func peakMemory(x executor.Exit, u *fsm.ResourceUsage) uint64 {
	if x.OOMKills+x.HostOOMKills == 0 {
		return u.PeakMemory
	}
	return max(u.PeakMemory, uint64(max(0, x.MaxRSS)))
}

// WithMemoryAdvice adds the figures and the next step to a kill by the kernel. limit is the memory
// that the run has reserved, or 0, and u may be nil.
func (o Outcome) WithMemoryAdvice(x executor.Exit, u *fsm.ResourceUsage, limit uint64) Outcome {
	switch {
	case o.Class != fsm.ClassHostOOM || x.Reason != supervisor.ReasonExited:
	case limit > 0 && x.OOMKills > 0:
		o.Message = shortage.OverLimit(limit)
	case u != nil && u.ShareMemory > 0:
		o.Message = message.New("shortage.killed", "reason", o.Message, "used", bytesize.Memory(peakMemory(x, u)), "share", bytesize.Memory(u.ShareMemory))
	}
	return o
}
