package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"strings"
)

// The names of the tables in a snapshot.
const (
	tableMeta        = "meta"
	tableExperiments = "experiments"
	tableBatches     = "batches"
	tableAttempts    = "attempts"
	tableHolds       = "holds"
	tableCheckpoints = "checkpoints"
	tableNodes       = "nodes"
	tableAccess      = "access"
	tableKeys        = "keys"
	tableProjects    = "projects"
	tableAudit       = "audit"
	tablePeople      = "people"
	tableSecrets     = "secrets"
	tableUsage       = "usage"

	tableLimits        = "limits"
	tableSubscriptions = "subscriptions"
	tableNotifications = "notifications"
	tableShares        = "shares"
	tableHistories     = "histories"
	tableReservations  = "reservations"
	tableReports       = "reports"
	tableSavedViews    = "views"
	tableTrees         = "trees"
	tableDatasets      = "datasets"
	tableDeletedCode   = "deleted_code"
	tablePrograms      = "programs"
)

// tables are the whole state at one moment. A copy costs nothing, and what is changed in it is not seen here. Every record is a pointer to
// what is never changed after it was put in.
type tables struct {
	meta        meta
	nodes       sorted[string, *Node]
	access      sorted[string, *Access]
	batches     sorted[uint64, *Batch]
	experiments sorted[uint64, *Experiment]
	attempts    sorted[Token, *Attempt]
	holds       sorted[string, *hold]
	checkpoints sorted[checkpointKey, *Checkpoint]
	projects    sorted[string, *Project]
	people      sorted[string, *Person]
	sealed      sorted[SecretName, *Secret]
	audit       sorted[auditKey, *Audited]
	keys        sorted[string, *key]
	usage       sorted[UsageKey, *usageRow]

	limits        sorted[Subject, *Limit]
	subscriptions sorted[string, *Subscription]
	notifications sorted[uint64, *Notification]
	shares        sorted[Subject, *shareRow]
	histories     sorted[family, *history]
	reservations  sorted[uint64, *Reservation]
	reports       sorted[uint64, *Report]
	savedViews    sorted[uint64, *SavedView]
	trees         sorted[string, *Tree]
	datasets      sorted[DatasetName, *Dataset]
	deletedCode   sorted[string, *deletedCode]
	programs      sorted[ProgramName, *ResumeRecord]

	// These follow from the log of late and are in no snapshot.
	changes  sorted[uint64, *change]
	refusals sorted[uint64, *Audited]

	// Other orders of the same records. What has ended is in no queue.
	queue   sorted[place, queueEntry]
	origins sorted[string, uint64]
	open    sorted[openKey, OpenPart]
	secrets sorted[string, *Access]
	// keysBySeq has the keys in the order in which they are forgotten.
	keysBySeq sorted[uint64, *key]
	// collecting has the notification of each channel that still takes events.
	collecting sorted[string, *Notification]
	// holdings has the trees by machine, versions the datasets by tree, and treeUses the number of
	// experiments by tree.
	holdings sorted[holding, *Tree]
	versions sorted[versionKey, *Dataset]
	treeUses sorted[string, treeUse]
	// travelers counts the experiments that have not ended, by batch with inputs or local data.
	travelers sorted[uint64, treeUse]
	// codeUses and codeBatches count the experiments that keep shipped code, by digest and by batch.
	codeUses    sorted[string, treeUse]
	codeBatches sorted[uint64, treeUse]
	// pending counts the experiments of that status.
	pending int
}

func newTables() *tables {
	text, number := strings.Compare, cmp.Compare[uint64]
	return &tables{
		nodes: newSorted[string, *Node](text), access: newSorted[string, *Access](text), batches: newSorted[uint64, *Batch](number),
		experiments: newSorted[uint64, *Experiment](number),
		attempts:    newSorted[Token, *Attempt](Token.compare), holds: newSorted[string, *hold](text),
		checkpoints: newBoxedSorted[checkpointKey, *Checkpoint](checkpointKey.compare), projects: newSorted[string, *Project](text), people: newSorted[string, *Person](text),
		sealed: newBoxedSorted[SecretName, *Secret](SecretName.compare),
		audit:  newBoxedSorted[auditKey, *Audited](auditKey.compare), keys: newSorted[string, *key](text), keysBySeq: newSorted[uint64, *key](number),
		usage:   newBoxedSorted[UsageKey, *usageRow](UsageKey.compare),
		changes: newSorted[uint64, *change](number), refusals: newSorted[uint64, *Audited](number),
		queue: newInlineSorted[place, queueEntry](place.compare), origins: newSorted[string, uint64](text),
		open: newInlineSorted[openKey, OpenPart](openKey.compare), secrets: newSorted[string, *Access](text),
		shares: newBoxedSorted[Subject, *shareRow](Subject.compare), histories: newBoxedSorted[family, *history](family.compare), reservations: newSorted[uint64, *Reservation](number),
		reports: newSorted[uint64, *Report](number), savedViews: newSorted[uint64, *SavedView](number),
		trees: newSorted[string, *Tree](text), datasets: newBoxedSorted[DatasetName, *Dataset](DatasetName.compare),
		holdings: newBoxedSorted[holding, *Tree](holding.compare), versions: newBoxedSorted[versionKey, *Dataset](versionKey.compare),
		treeUses: newSorted[string, treeUse](text), travelers: newSorted[uint64, treeUse](number),
		deletedCode: newSorted[string, *deletedCode](text), codeUses: newSorted[string, treeUse](text), codeBatches: newSorted[uint64, treeUse](number),
		programs:      newSorted[ProgramName, *ResumeRecord](ProgramName.compare),
		limits:        newBoxedSorted[Subject, *Limit](Subject.compare),
		subscriptions: newSorted[string, *Subscription](text), notifications: newSorted[uint64, *Notification](number), collecting: newSorted[string, *Notification](text),
	}
}

// meta is the single row about the cluster itself.
type meta struct {
	Cluster string `json:"cluster"` // ID; empty until founded
	Name    string `json:"name"`
	Epoch   uint64 `json:"epoch"`
	// Time is the greatest At of any applied entry: the state machine's own clock.
	Time        nanotime `json:"time"`
	Experiments uint64   `json:"experiments"`       // numbers given out so far
	Audited     int      `json:"audited,omitempty"` // lines of the audit
	KeySeq      uint64   `json:"key_seq"`           // keys remembered so far
	Keys        uint64   `json:"keys"`              // keys held now
	// LeaderEpoch is the log index of the newest LeaderEpoch.
	LeaderEpoch uint64 `json:"reign,omitempty"`
	// EpochExperiments is how many experiments there were when the epoch began; a number above it may have been another one before.
	EpochExperiments uint64 `json:"epoch_experiments,omitempty"`
	// Forgotten is the newest log index whose changes are not in the table of changes any more.
	Forgotten uint64 `json:"-"`
	Changes   int    `json:"-"` // held there
	// Version is the state version, 0 for the first.
	Version int `json:"version,omitempty"`
	// MarkIndex and MarkedAt identify the latest entry at which replicas compare their digests.
	MarkIndex uint64   `json:"mark_index,omitempty"`
	MarkedAt  nanotime `json:"marked_at,omitempty"`
	accountSettings
	// Notifications is how many there have been.
	Notifications uint64   `json:"notifications,omitempty"`
	Delivery      Delivery `json:"delivery,omitzero"`
	// Provider is where people sign in, nil if only here.
	Provider *IdentityProvider `json:"identity_provider,omitempty"`
	// FoundedAs is the state version with which the cluster began, 0 for those before Version6.
	FoundedAs int `json:"founded_as,omitempty"`
	// Keeping is of projects that have no keep time of their own; KeepIndex is the newest log index at which any keep time was changed.
	Keeping
	KeepIndex uint64 `json:"keep_index,omitempty"`
	// ProjectMoveIndex is the result of View.LastProjectMove.
	ProjectMoveIndex uint64 `json:"project_move_index,omitempty"`
	schedulingState
	// FixedLimits is the log position of the raise to Version17. The supervisors of earlier
	// attempts may be unable to change their time limit.
	FixedLimits Token `json:"fixed_limits,omitzero"`
	// PutBacks is the result of View.PutBacks.
	PutBacks []uint64 `json:"put_backs,omitempty"`
	// Reports and SavedViews are the numbers given out so far.
	Reports    uint64 `json:"reports,omitempty"`
	SavedViews uint64 `json:"views,omitempty"`
}

// place is where an experiment stands that has not ended: of each status, greater priority first, then by place.
type place struct {
	status   Status
	priority Priority
	order    int64
	id       uint64
}

func placeOf(e *Experiment) place { return place{e.Status, e.Priority, e.Order(), e.ID} }

// firstOf comes before all places of a status.
func firstOf(s Status) place { return place{status: s, priority: math.MaxInt, order: math.MinInt64} }

func (a place) compare(b place) int {
	if a.status != b.status {
		return strings.Compare(string(a.status), string(b.status))
	}
	return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.order, b.order), cmp.Compare(a.id, b.id))
}

// openKey finds an open attempt by each node with an open part.
type openKey struct {
	node  string
	token Token
}

func (a openKey) compare(b openKey) int {
	return cmp.Or(strings.Compare(a.node, b.node), a.token.compare(b.token))
}

// checkpointKey orders checkpoints by experiment, oldest first.
type checkpointKey struct {
	experiment uint64
	token      Token
	seq        uint64
}

func keyOf(c *Checkpoint) checkpointKey { return checkpointKey{c.Experiment, c.Token, c.Seq} }

func (a checkpointKey) compare(b checkpointKey) int {
	return cmp.Or(cmp.Compare(a.experiment, b.experiment), a.token.compare(b.token), cmp.Compare(a.seq, b.seq))
}

// put puts a record in, in the place of the one with its ID.
func (f *tables) put(e *edit, record any) {
	switch r := record.(type) {
	case *meta:
		f.meta = *r
	case *Node:
		setRow(e, &f.nodes, r.ID, r)
	case *Access:
		f.drop(e, f.access.get(r.ID))
		setRow(e, &f.access, r.ID, r)
		setRow(e, &f.secrets, string(r.Secret), r)
	case *Batch:
		setRow(e, &f.batches, r.ID, r)
	case *Experiment:
		f.putExperiment(e, r)
	case *Attempt:
		f.putAttempt(e, r)
	case *hold:
		setRow(e, &f.holds, r.GPU, r)
	case *Checkpoint:
		setRow(e, &f.checkpoints, keyOf(r), r)
	case *Project:
		setRow(e, &f.projects, r.Name, r)
	case *Person:
		setRow(e, &f.people, r.Name, r)
	case *Secret:
		setRow(e, &f.sealed, r.SecretName, r)
	case *Audited:
		setRow(e, &f.audit, auditKey{r.Index, r.Position}, r)
	case *key:
		setRow(e, &f.keys, r.ID, r)
		setRow(e, &f.keysBySeq, r.Seq, r)
	case *Limit:
		setRow(e, &f.limits, r.Subject, r)
	case *usageRow:
		setRow(e, &f.usage, r.UsageKey, r)
	case *shareRow:
		setRow(e, &f.shares, r.Subject, r)
	case *history:
		setRow(e, &f.histories, r.family, r)
	case *Reservation:
		setRow(e, &f.reservations, r.ID, r)
	case *Report:
		setRow(e, &f.reports, r.ID, r)
	case *SavedView:
		setRow(e, &f.savedViews, r.ID, r)
	case *Tree:
		f.putTree(e, r)
	case *Dataset:
		f.putDataset(e, r)
	case *deletedCode:
		setRow(e, &f.deletedCode, r.Digest, r)
	case *ResumeRecord:
		setRow(e, &f.programs, r.ProgramName, r)
	case *Subscription:
		setRow(e, &f.subscriptions, r.ID, r)
	case *Notification:
		setRow(e, &f.notifications, r.Number, r)
		if r.BegunAt.IsZero() {
			setRow(e, &f.collecting, r.Channel(), r)
		} else {
			f.noLongerCollecting(e, r)
		}
	case *change:
		setRow(e, &f.changes, r.Index, r)
	default:
		panic(fmt.Sprintf("fsm: a record of type %T has no table", record))
	}
}

func (f *tables) noLongerCollecting(e *edit, r *Notification) {
	if now := f.collecting.get(r.Channel()); now != nil && now.Number == r.Number {
		deleteRow(e, &f.collecting, r.Channel())
	}
}

func (f *tables) putExperiment(e *edit, r *Experiment) {
	old := f.experiments.get(r.ID)
	f.countUses(e, old, r)
	if old != nil && !old.Status.Ended() {
		if placeOf(old) != placeOf(r) {
			deleteRow(e, &f.queue, placeOf(old))
		}
		if old.Status == Pending {
			f.pending--
		}
	}
	if r.Status == Pending {
		f.pending++
	}
	setRow(e, &f.experiments, r.ID, r)
	if !r.Status.Ended() {
		setRow(e, &f.queue, placeOf(r), f.queueEntry(r))
	}
	if r.Origin != "" {
		setRow(e, &f.origins, r.Origin, r.ID)
	}
}

func (f *tables) putAttempt(e *edit, r *Attempt) {
	for k := range openKeys(f.attempts.get(r.Token)) {
		deleteRow(e, &f.open, k)
	}
	setRow(e, &f.attempts, r.Token, r)
	for k := range openKeys(r) {
		setRow(e, &f.open, k, f.openPart(r, k.node))
	}
}

// openKeys gives one for each node with an open part; nil has none.
func openKeys(a *Attempt) iter.Seq[openKey] {
	return func(yield func(openKey) bool) {
		if a == nil || !a.Open() {
			return
		}
		for _, p := range a.Parts() {
			if p.Open() && !yield(openKey{p.Node, a.Token}) {
				return
			}
		}
	}
}

// drop takes a record out, if it is there. Experiments, attempts and their batches stay for ever.
func (f *tables) drop(e *edit, record any) {
	switch r := record.(type) {
	case *Access:
		if r != nil {
			deleteRow(e, &f.access, r.ID)
			deleteRow(e, &f.secrets, string(r.Secret))
		}
	case *hold:
		deleteRow(e, &f.holds, r.GPU)
	case *Checkpoint:
		deleteRow(e, &f.checkpoints, keyOf(r))
	case *Secret:
		deleteRow(e, &f.sealed, r.SecretName)
	case *Audited:
		deleteRow(e, &f.audit, auditKey{r.Index, r.Position})
	case *key:
		deleteRow(e, &f.keys, r.ID)
		deleteRow(e, &f.keysBySeq, r.Seq)
	case *Limit:
		deleteRow(e, &f.limits, r.Subject)
	case *usageRow:
		deleteRow(e, &f.usage, r.UsageKey)
	case *Reservation:
		deleteRow(e, &f.reservations, r.ID)
	case *Report:
		deleteRow(e, &f.reports, r.ID)
	case *SavedView:
		deleteRow(e, &f.savedViews, r.ID)
	case *Tree:
		f.dropTree(e, r.ID)
	case *Dataset:
		f.dropDataset(e, r.DatasetName)
	case *deletedCode:
		deleteRow(e, &f.deletedCode, r.Digest)
	case *ResumeRecord:
		deleteRow(e, &f.programs, r.ProgramName)
	case *Subscription:
		deleteRow(e, &f.subscriptions, r.ID)
	case *Notification:
		deleteRow(e, &f.notifications, r.Number)
		f.noLongerCollecting(e, r)
	case *change:
		deleteRow(e, &f.changes, r.Index)
	default:
		panic(fmt.Sprintf("fsm: a record of type %T is never dropped", record))
	}
}

// each walks all records that a snapshot has, with the names of their tables. The order of the tables and that of IDs within them
// never change, so equal states give equal bytes.
func (f *tables) each(yield func(table string, record any) bool) {
	_ = yield(tableMeta, &f.meta) &&
		rows(tableNodes, f.nodes, yield) && rows(tableAccess, f.access, yield) && rows(tableBatches, f.batches, yield) &&
		rows(tableExperiments, f.experiments, yield) && rows(tableAttempts, f.attempts, yield) && rows(tableHolds, f.holds, yield) &&
		rows(tableCheckpoints, f.checkpoints, yield) && rows(tableProjects, f.projects, yield) && rows(tableAudit, f.audit, yield) &&
		rows(tableKeys, f.keys, yield) && rows(tablePeople, f.people, yield) && rows(tableSecrets, f.sealed, yield) &&
		rows(tableSubscriptions, f.subscriptions, yield) && rows(tableNotifications, f.notifications, yield) &&
		rows(tableLimits, f.limits, yield) &&
		rows(tableUsage, f.usage, yield) &&
		rows(tableShares, f.shares, yield) && rows(tableHistories, f.histories, yield) && rows(tableReservations, f.reservations, yield) &&
		rows(tableReports, f.reports, yield) && rows(tableSavedViews, f.savedViews, yield) &&
		rows(tableTrees, f.trees, yield) && rows(tableDatasets, f.datasets, yield) && rows(tableDeletedCode, f.deletedCode, yield) &&
		rows(tablePrograms, f.programs, yield)
}

func rows[K, V any](table string, m sorted[K, V], yield func(string, any) bool) bool {
	for _, r := range m.all() {
		if !yield(table, r) {
			return false
		}
	}
	return true
}

// values gives what a map is walked for.
func values[K, V any](seq iter.Seq2[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		seq(func(_ K, v V) bool { return yield(v) })
	}
}
