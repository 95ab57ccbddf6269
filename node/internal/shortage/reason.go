package shortage

import (
	"encoding/json"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// Reason returns the reason with which a guard stops an attempt, so that it ends with class and
// why. The exit record keeps the reason, so the class survives a restart of the node.
func Reason(class fsm.Class, why message.Message) message.Message {
	return message.New("shortage.stopped", "class", string(class), "why", why)
}

// ParseReason returns the arguments of Reason. ok is false for any other message.
func ParseReason(m message.Message) (class fsm.Class, why message.Message, ok bool) {
	var reason struct {
		Args struct {
			Class fsm.Class       `json:"class"`
			Why   message.Message `json:"why"`
		} `json:"args"`
	}
	if !m.SameKind(Reason("", why)) || json.Unmarshal(m.AppendJSON(nil), &reason) != nil {
		return "", why, false
	}
	return reason.Args.Class, reason.Args.Why, reason.Args.Class.Valid()
}

// Class returns the class with which the culprit ends.
func (s Shortage) Class() fsm.Class {
	if s.Kind == Disk {
		return fsm.ClassDiskFull
	}
	return fsm.ClassHostOOM
}

// ForCulprit explains the shortage to the owner of the run that caused it.
func (s Shortage) ForCulprit() message.Message {
	switch s.Kind {
	case Memory:
		return message.New("shortage.own_memory", "used", bytesize.Memory(s.Bytes), "share", bytesize.Memory(s.Share))
	case Shm:
		return message.New("shortage.own_shm", "used", bytesize.Memory(s.Bytes), "share", bytesize.Memory(s.Share))
	}
	return message.New("shortage.own_disk", "used", s.used())
}

// ForVictim explains the shortage to the owner of a run that failed because of it.
func (s Shortage) ForVictim() message.Message {
	what := message.New("shortage.disk")
	switch s.Kind {
	case Memory:
		what = message.New("shortage.memory")
	case Shm:
		what = message.New("shortage.shm")
	}
	if s.Culprit == (Culprit{}) {
		return message.New("shortage.outside", "what", what)
	}
	return message.New("shortage.neighbor", "what", what, "experiment", s.Culprit.Experiment, "user", s.Culprit.User, "used", s.used())
}

// used returns what the culprit used, as a message argument.
func (s Shortage) used() any {
	if s.Files > 0 {
		return message.New("shortage.files", "count", s.Files)
	}
	return bytesize.Memory(s.Bytes)
}

// OverLimit explains the end of a run that needed more than the memory it had reserved.
func OverLimit(limit uint64) message.Message {
	return message.New("shortage.over_limit", "limit", bytesize.Memory(limit))
}
