package consensus

import (
	"github.com/hashicorp/raft"
)

// Steps of a change on the leader, as passed to Options.At.
const (
	StepAppended  = "appended"  // it is on the leader's own disk, and was sent to nobody
	StepCommitted = "committed" // it is on a majority's disks and applied here, and nobody was answered
)

// steppedLog tells when the leader has written changes, before raft sends them on.
type steppedLog struct {
	raft.LogStore
	trans *transport
	at    func(step string)
}

// StoreLogs implements raft.LogStore.
func (s *steppedLog) StoreLogs(logs []*raft.Log) error {
	err := s.LogStore.StoreLogs(logs)
	if err != nil || !s.trans.leads() {
		return err
	}
	for _, l := range logs {
		if l.Type == raft.LogCommand {
			s.at(StepAppended)
		}
	}
	return nil
}
