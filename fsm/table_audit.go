package fsm

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Audited is one line of the audit log, which records what users have done. The work of the
// scheduler and the workers is recorded in the attempts instead.
type Audited struct {
	Index uint64 `json:"index"`
	// Position counts the lines of one entry from 0; a Group has several.
	Position int       `json:"position,omitempty"`
	At       time.Time `json:"at"`
	By       string    `json:"by"`
	// Experiment is the experiment whose program acted on behalf of By, or 0.
	Experiment uint64 `json:"experiment,omitempty"`
	// Assistant is the coding assistant through which By acted, or "".
	Assistant string          `json:"assistant,omitempty"`
	Kind      string          `json:"kind"` // of the command
	Sentence  message.Message `json:"sentence"`
	// Refused marks a report that changed nothing. A refusal leaves no trace in the state, so each
	// replica remembers its own, and a new replica knows no earlier ones.
	Refused bool `json:"refused,omitempty"`
}

// auditKey orders the lines.
type auditKey struct {
	index    uint64
	position int
}

func (a auditKey) compare(b auditKey) int {
	return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(a.position, b.position))
}

// The numbers of lines that are retained.
const (
	maxAudited  = 5000
	maxRefusals = 200
)

// audit adds the line for a user's command, and drops the oldest one if the log is full.
func (t *tx) audit(e Entry, r Result, position int) {
	sentence := t.describeCommand(e.Command, r)
	if c, is := e.Command.(*RecordAccess); is {
		sentence = t.describeAccess(e, c)
	}
	if sentence.IsZero() {
		return
	}
	t.put(&Audited{Index: t.index, Position: position, At: t.now, By: e.By, Experiment: e.Experiment, Assistant: e.Assistant, Kind: e.Command.Kind(), Sentence: t.stored(sentence)})
	t.meta.Audited++
	if t.meta.Audited > maxAudited {
		t.drop(t.tables.audit.first())
		t.meta.Audited--
	}
}

// describeCommand returns the audit message of a command, or zero for one that is not audited.
func (t *tx) describeCommand(c Command, r Result) message.Message {
	switch c := c.(type) {
	case *Submit:
		return message.New("state.audit_submit", "experiments", numbers(r.Experiments), "project", t.view().Experiment(r.Experiments[0]).Project)
	case *ExtendSearch:
		return message.New("search.audit_extend", "sweep", c.Sweep, "experiments", numbers(r.Experiments))
	case *Import:
		return message.New("state.audit_import", "experiments", numbers(r.Experiments))
	case *Cancel:
		return message.New("state.audit_cancel", "experiments", numbers(r.Experiments))
	case *Hold:
		return message.New("state.audit_hold", "experiments", numbers(r.Experiments))
	case *Release:
		return message.New("state.audit_release", "experiments", numbers(r.Experiments))
	case *Retry:
		retried := message.New("state.audit_retry", "experiments", numbers(r.Experiments))
		if c.Hold {
			retried = message.New("state.audit_retry_held", "experiments", numbers(r.Experiments))
		}
		if c.TimeLimit != nil {
			return message.All([]message.Message{retried, describeLimit(*c.TimeLimit, r)})
		}
		return retried
	case *Annotate:
		return t.describeAnnotation(c, r)
	case *Move:
		if r.Behind == 0 {
			return message.New("state.audit_move_back", "experiments", numbers(r.Experiments))
		}
		return message.New("state.audit_move", "experiments", numbers(r.Experiments), "overtaken", numbers(r.Overtaken))
	case *SetSecret:
		if c.Secret == ClientSecret() {
			return message.Message{} // it comes with the identity provider
		}
		if c.Secret.Project != "" {
			return message.New("state.audit_project_secret", "secret", c.Secret.Name, "project", c.Secret.Project)
		}
		return message.New("state.audit_secret", "secret", c.Secret.Name)
	case *RemoveSecret:
		if c.Secret.Project != "" {
			return message.New("state.audit_remove_project_secret", "secret", c.Secret.Name, "project", c.Secret.Project)
		}
		return message.New("state.audit_remove_secret", "secret", c.Secret.Name)
	case *SetProject:
		if c.ShareCode != nil && *c.ShareCode {
			return message.New("state.audit_code_shared", "project", c.Name)
		}
		return message.New("state.audit_project", "project", c.Name)
	case *SetReaders:
		return c.describe(t.view())
	case *DeleteFiles:
		if c.Expired > 0 {
			return message.New("state.audit_expired", "experiments", numbers(r.Experiments))
		}
		return message.New("state.audit_delete", "experiments", numbers(r.Experiments))
	case *AddDataset, *UpdateDataset, *ShareDataset, *PinDataset, *RemoveDataset:
		return t.describeDataset(c)
	case *Transfer:
		return message.New("storage.audit_transfer", "user", c.From, "recipient", c.To)
	case *SetKeep:
		return message.New("state.audit_keep", "keep", string(cmp.Or(c.Keep, KeepForever)))
	}
	return t.describeMembership(c, r)
}

// describeMembership is describeCommand for the commands about machines, users and tokens.
func (t *tx) describeMembership(c Command, r Result) message.Message {
	switch c := c.(type) {
	case *Admit:
		return message.New("state.audit_join", "node", r.Node)
	case *Drain:
		if c.On {
			return message.New("state.audit_drain", "node", t.nameOf(c.Node))
		}
		return message.New("state.audit_undrain", "node", t.nameOf(c.Node))
	case *Excuse:
		return message.New("state.audit_excuse", "experiments", numbers(r.Experiments), "node", t.nameOf(c.Node))
	case *Expire:
		return t.describeOutage(c)
	case *Remove:
		return message.New("state.audit_remove", "node", t.nameOf(c.Node))
	case *Raise:
		return message.New("state.audit_raise", "version", c.Version)
	case *SetClock:
		return message.New("state.audit_clock", "was", t.was.Format(time.DateTime), "now", t.now.Format(time.DateTime))
	case *NewRecoveryEpoch:
		return message.New("state.audit_epoch", "node", t.nameOf(c.Node))
	case *Grant:
		switch c.Access.Kind {
		case AccessSession:
			return message.New("state.audit_sign_in")
		case AccessLogin:
			if c.Access.User == t.by && t.meta.version() >= Version18 {
				return message.New("welcome.audit_link")
			}
			return message.New("state.audit_invite", "user", c.Access.User, "role", message.Word(c.Access.Role))
		case AccessJoin:
			return message.New("state.audit_join_token", "token", c.Access.ID, "uses", c.Access.Uses)
		}
		return message.New("state.audit_token", "token", c.Access.ID, "user", c.Access.User, "role", message.Word(c.Access.Role))
	case *SetRole:
		if c.Role == "" && t.meta.version() >= Version17 {
			return message.New("state.audit_remove_user", "user", c.User)
		}
		if c.Role == "" {
			return message.New("state.audit_revoke_all", "user", c.User)
		}
		return message.New("state.audit_role", "user", c.User, "role", message.Word(c.Role))
	case *Revoke:
		return message.New("state.audit_revoke", "token", c.ID)
	case *Upgrade:
		return t.describeUpgrade(c)
	case *SetAccounts:
		now := t.view().Accounts()
		if c.Shared != nil && *c.Shared {
			return message.New("state.audit_accounts_shared")
		}
		if c.Shared != nil && !now.Shared {
			return message.New("state.audit_accounts_closed")
		}
		if now.Rule == AccountOfNode {
			return message.New("state.audit_accounts_node")
		}
		return message.New("state.audit_accounts_person", "first", now.IDs.First, "last", now.IDs.Last)
	case *SetIdentityProvider:
		if c.Provider == nil {
			return message.New("state.audit_no_provider")
		}
		return message.New("state.audit_provider", "issuer", c.Provider.Issuer)
	case *SignIn:
		return message.New("state.audit_first_sign_in")
	case *SetLimit:
		return message.New("state.audit_limit", "limit", c.Limit.Whose())
	case *SetPerson:
		switch {
		case t.meta.version() < Version17:
		case c.Subject != "" || (c.SignsInAs != nil && *c.SignsInAs != ""):
			return message.New("state.audit_bind", "user", c.Name)
		case c.SignsInAs != nil:
			return message.New("state.audit_unbind", "user", c.Name)
		}
		return message.New("state.audit_person", "user", c.Name, "account", cmp.Or(t.view().Person(c.Name).Account, c.Name))
	}
	return t.describeScheduling(c, r)
}

func (t *tx) nameOf(node string) string {
	if n := t.view().Node(node); n != nil {
		return n.Name
	}
	return node
}

func (c *Annotate) fields() []message.Word {
	var words []message.Word
	for _, f := range []struct {
		name message.Word
		set  bool
	}{{"priority", c.Priority != nil}, {"name", c.Name != nil}, {"tags", c.Tags != nil}, {"notes", c.Notes != nil}, {"resumable", c.Resumable != ""}, {"on_resume", c.OnResume != ""}} {
		if f.set {
			words = append(words, f.name)
		}
	}
	return words
}

// numbers names experiments by their IDs. It shortens a range and a long list.
func numbers(ids []uint64) message.Message {
	const few = 5
	n := len(ids)
	switch {
	case n == 1:
		return message.New("state.experiment", "experiment", ids[0])
	case n > 1 && ids[n-1]-ids[0] == uint64(n-1):
		return message.New("state.experiment_range", "first", ids[0], "last", ids[n-1])
	}
	if n > few {
		return message.New("state.experiments_and_more", "experiments", ids[:few], "more", n-few)
	}
	return message.New("state.experiments", "experiments", ids)
}

// noteRefusal records who sent a refused report, and why it was refused. Repetitions share one
// line.
func (t *tx) noteRefusal(e Entry, r Result) {
	switch e.Command.(type) {
	case *Start, *Finish, *Publish, *Measure, *Adopt:
	default:
		return // a user sees the refusal in the response
	}
	line := &Audited{Index: t.index, At: t.now, By: e.By, Kind: e.Command.Kind(), Sentence: r.Message, Refused: true}
	lines := slices.Collect(values(t.refusals.all()))
	same := slices.IndexFunc(lines, func(a *Audited) bool { return a.By == line.By && a.Kind == line.Kind && a.Sentence == line.Sentence })
	if same < 0 && len(lines) >= maxRefusals {
		same = 0 // the oldest
	}
	if same >= 0 {
		deleteRow(t.edit, &t.refusals, lines[same].Index)
	}
	setRow(t.edit, &t.refusals, line.Index, line)
}

// Audit yields the lines before a log index, newest first. An index of 0 selects all.
func (v View) Audit(before uint64) iter.Seq[*Audited] {
	if before == 0 {
		before = ^uint64(0)
	}
	return func(yield func(*Audited) bool) {
		refusals := slices.Collect(values(v.refusals.down(before - 1))) // a few
		for _, a := range v.audit.down(auditKey{before - 1, MaxGroup}) {
			for len(refusals) > 0 && refusals[0].Index > a.Index {
				if !yield(v.redactAudited(refusals[0])) {
					return
				}
				refusals = refusals[1:]
			}
			if !yield(v.redactAudited(a)) {
				return
			}
		}
		for _, a := range refusals {
			if !yield(v.redactAudited(a)) {
				return
			}
		}
	}
}

// describeAnnotation describes the changes of an Annotate for the audit log.
func (t *tx) describeAnnotation(c *Annotate, r Result) message.Message {
	fields := c.fields()
	if c.Project != "" {
		moved := message.New("project.audit_move", "experiments", numbers(r.Experiments), "project", c.Project)
		if len(fields) == 0 && c.TimeLimit == nil {
			return moved
		}
		others := *c
		others.Project = ""
		return message.All([]message.Message{t.describeAnnotation(&others, r), moved})
	}
	if c.TimeLimit != nil {
		if len(fields) == 0 {
			return describeLimit(*c.TimeLimit, r)
		}
		others := *c
		others.TimeLimit = nil
		return message.All([]message.Message{t.describeAnnotation(&others, r), describeLimit(*c.TimeLimit, r)})
	}
	if c.Priority != nil && len(fields) == 1 && t.meta.version() >= Version8 {
		return message.New("state.audit_priority", "experiments", numbers(r.Experiments), "priority", message.Word(c.Priority.String()))
	}
	return message.New("state.audit_change", "fields", fields, "experiments", numbers(r.Experiments))
}
