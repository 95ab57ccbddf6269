package fsm

import (
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Checkpoint is one whole checkpoint of an experiment. Its files lie in the run directory of the attempt that wrote it; the
// state says where, and how to tell that a copy of them is whole.
type Checkpoint struct {
	Experiment uint64 `json:"experiment"`
	Token      Token  `json:"token"`
	Attempt    int    `json:"attempt"`
	Seq        uint64 `json:"seq"`  // grows within the attempt
	Node       string `json:"node"` // that wrote it
	// Path is the file or directory below the run directory, with slashes.
	Path string `json:"path"`
	// Files and Size (bytes) are those of everything below Path.
	Files int    `json:"files"`
	Size  uint64 `json:"size"`
	// Digest is the SHA-256, in hex, of the manifest of those files.
	Digest string    `json:"digest"`
	At     time.Time `json:"at"`
	// Written is when its last byte was written, by the clock of its node; zero if nobody said.
	Written time.Time `json:"written,omitzero"`
	// Kept marks the checkpoint of a pause until a later attempt has passed it. Neither its record
	// nor its files may be dropped for newer checkpoints.
	Kept bool `json:"kept,omitempty"`
}

// Publish makes a checkpoint known that an attempt has written whole. Only the current attempt may publish, while it is
// started: what a replaced one writes is never resumed from (rule L8).
type Publish struct {
	Token  Token  `json:"token"`
	Node   string `json:"node"`
	Seq    uint64 `json:"seq"`
	Path   string `json:"path"`
	Files  int    `json:"files"`
	Size   uint64 `json:"size"`
	Digest string `json:"digest"`
	// Written is when the last byte of its files was written, by the clock of the node.
	Written time.Time `json:"written,omitzero" since:"4"`
	// Late marks a checkpoint that the node found after a reboot. It is accepted from an attempt that
	// was closed meanwhile, until a later attempt starts.
	Late bool `json:"late,omitempty" since:"17"`
}

// Limits of published checkpoints.
const (
	// KeptCheckpoints is how many of an experiment the state remembers: the newest may turn out unreadable.
	KeptCheckpoints = 8
	// MaxCheckpointPath is the length of a path in bytes.
	MaxCheckpointPath = 512
)

// Kind implements Command.
func (*Publish) Kind() string { return "publish" }

func (c *Publish) apply(t *tx) Result {
	if why := c.malformed(); !why.IsZero() {
		return refuse(Invalid, why)
	}
	a, refused := t.attemptOf(c.Token, c.Node)
	if a == nil {
		return refused
	}
	if a.Rank(c.Node) > 0 {
		return refuse(Forbidden, message.New("state.checkpoint_not_of_rank_0", "attempt", a.Token))
	}
	e := t.experiment(a.Experiment)
	state := a.State
	if !a.On(c.Node).Open() {
		state = AttemptEnded // rank 0 of a gang has, the others go on
	}
	late := c.Late && !a.StartedAt.IsZero() && !a.FilesDeleted && !t.view().Superseded(a)
	if !late && (state != AttemptStarted || e.Token != c.Token) {
		return refuse(Conflict, message.New("state.checkpoint_of_ended_attempt", "attempt", a.Token, "state", message.Word(state)))
	}
	p := &Checkpoint{
		Experiment: e.ID, Token: c.Token, Attempt: a.Number, Seq: c.Seq, Node: c.Node, Path: c.Path, Files: c.Files, Size: c.Size,
		Digest: c.Digest, At: t.now, Written: c.Written,
	}
	known := t.view().Checkpoints(e.ID)
	if len(known) > 0 && known[0].Token == c.Token && known[0].Seq >= c.Seq {
		return c.repeated(known)
	}
	t.texts.ofCheckpoint(p)
	t.put(p)
	t.releasePassed(e)
	t.dropOldCheckpoints(e.ID)
	if a.Discounted && !a.Proven && a.Open() {
		a.Proven = true
		t.putAttempt(a)
	}
	t.putExperiment(e) // who follows the experiment learns of it
	return ok()
}

// dropOldCheckpoints drops the oldest checkpoints beyond KeptCheckpoints, except those of pauses.
func (t *tx) dropOldCheckpoints(experiment uint64) {
	known := t.view().Checkpoints(experiment)
	extra := len(known) - KeptCheckpoints
	for _, old := range slices.Backward(known) {
		if extra > 0 && !old.Kept {
			t.drop(old)
			extra--
		}
	}
}

// repeated answers for a number that is not newer than the newest of the attempt.
func (c *Publish) repeated(known []*Checkpoint) Result {
	i := slices.IndexFunc(known, func(p *Checkpoint) bool { return p.Token == c.Token && p.Seq == c.Seq })
	if i >= 0 && known[i].Digest == c.Digest && known[i].Path == c.Path {
		return ok()
	}
	return refuse(Conflict, message.New("state.checkpoint_out_of_order", "checkpoint", c.Seq, "attempt", c.Token, "newest", known[0].Seq))
}

func (c *Publish) malformed() message.Message {
	digest, err := hex.DecodeString(c.Digest)
	switch {
	case c.Seq == 0:
		return message.New("state.checkpoint_number_invalid")
	case c.Files < 1:
		return message.New("state.checkpoint_without_files")
	case err != nil || len(digest) != 32:
		return message.New("state.checkpoint_digest_invalid")
	case c.Path == "" || len(c.Path) > MaxCheckpointPath || strings.Contains(c.Path, "\x00"):
		return message.New("state.checkpoint_path_length", "most", MaxCheckpointPath)
	}
	for part := range strings.SplitSeq(c.Path, "/") {
		if part == "" || part == "." || part == ".." {
			return message.New("state.checkpoint_path_outside", "path", c.Path)
		}
	}
	return message.Message{}
}

// Checkpoints gives the newest published checkpoints of an experiment, newest first, at most KeptCheckpoints.
func (v View) Checkpoints(experiment uint64) []*Checkpoint {
	if v.Hides(experiment) {
		return nil
	}
	var list []*Checkpoint
	for at, c := range v.checkpoints.from(checkpointKey{experiment: experiment}) {
		if at.experiment != experiment {
			break
		}
		list = append(list, c)
	}
	slices.Reverse(list)
	return list
}

// written says when a checkpoint was written; zero if that is forgotten.
func (v View) written(experiment uint64, r *Resumed) time.Time {
	for _, k := range v.Checkpoints(experiment) {
		if k.Token != r.Token || k.Seq != r.Seq {
			continue
		}
		if k.Written.IsZero() {
			return k.At
		}
		return k.Written
	}
	return time.Time{}
}
