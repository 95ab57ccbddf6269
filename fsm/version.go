package fsm

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"

	"github.com/deveronica/cvlab/fsm/message"
)

// State versions. The result of applying an entry never changes within a version. A cluster moves
// to a later version through a Raise, once all its machines support it. A new cluster starts at the
// newest version. Releases use 1, 11, 17, 18 and 19, and pass through 2 to 10 on the way to 11. No
// release writes 12 to 16, so data at those versions is refused.
//
//	1  messages are stored as English text
//	2  messages are stored as codes with arguments
//	3  experiments have an environment, an image and more kinds of dependency;
//	   faulty machines receive no work; no experiment is blamed for machines that fail together;
//	   a retry requeues cancelled dependents; results record where a metric diverged
//	4  a state time that is far in the future is reset to the machines' clocks;
//	   a machine retains its name; an attempt is withdrawn from a machine that does not start it;
//	   an experiment's count of lost machines is reset when an attempt publishes a checkpoint;
//	   an attempt records when its checkpoint was written
//	5  jobs run and act as the user who submitted them;
//	   a move may omit experiments whose turn does not depend on their position;
//	   manifests of published checkpoints identify file contents as the archive does;
//	   users and projects have secrets, encrypted for each machine;
//	   revoking a token signs out the browsers that were signed in with it;
//	   machines publish the certificates by which clients authenticate them;
//	   users are notified of finished runs, idle GPUs and offline machines
//	6  users and projects have limits, and a move may leave other users' experiments in place;
//	   the state records GPU usage and wait time per user, and machines report idle GPU time;
//	   run files have sizes, and are deleted by users or when their retention period expires;
//	   attempts and experiments record the log index at which they ended;
//	   tags are added and removed individually, and conflicting edits can be rejected;
//	   an entry records the coding assistant through which a user made the request;
//	   users sign in with their university account;
//	   an interactive experiment has one attempt, whose result does not reflect on its machine
//	7  a project may list its readers;
//	   the mail server's password is encrypted like a secret;
//	   the state records recent usage, run times and progress for fair share and forecasts,
//	   and a move overrides the computed order;
//	   machines can be reserved and promised, and attempts can be preempted;
//	   small attempts share a GPU, and one that runs out of GPU memory gets more
//	8  the lab has saved views and reports;
//	   the audit log records the new value of a priority;
//	   a search proposes its trials sequentially, and stops those that fall behind
//	9  submissions that arrive together share an entry
//	10 a shared entry is compressed, and includes the digests of its submissions
//	11 release e41a3922 writes new entries to a journal first; later releases only read it
//	17 replicas compare their digests at marked entries; a raise may skip versions;
//	   a token may expire with the token that created it; removing a user stops their work;
//	   a user of an identity provider is bound to its issuer and subject;
//	   attempts share a working directory path and resume in place, or start clean;
//	   a time limit can be changed; a completed attempt may carry a warning;
//	   an experiment may be a Slurm job script;
//	   results include the metrics at the best step; a search can be extended;
//	   datasets and environments are trees that machines copy from each other;
//	   they and shipped code count as disk usage;
//	   experiments reserve cores and memory, and attempts record their usage;
//	   an attempt may end because of its disk use, a neighbor or a stall;
//	   owners are notified of stalls; access to runs is audited;
//	   resumable experiments are paused for others, and the state records which programs resume;
//	   fair share charges them less, and the priority high more; high can be restricted;
//	   an attempt keeps the preemptibility with which it was assigned
//	18 an undeclared experiment is resumable only after the same program has resumed;
//	   large files of earlier attempts are staged before GPUs are assigned;
//	   administrators are notified of storage problems; a user's data can be transferred;
//	   an imported run keeps its user, tags and notes; projects have rules for reading output;
//	   an attempt that ends in a stall is restarted only with on_stall: restart;
//	   later attempts get additional arguments, and stay with output outside the run directory;
//	   hardware that does not suit an environment is avoided, and a failing sweep is held;
//	   a retry may change resources; cvlab-kit is copied to machines without a checkout;
//	   GPUs that are used outside the queue can be avoided, and such use is recorded;
//	   an attempt on a lost machine ends at the last contact, and its expiry is audited;
//	   an experiment's datasets can be replaced, and access to them is checked at every start
//	19 an attempt records the save from which it continued, how far it got, and while it runs, what
//	   an interruption would do; attempts that started over are abandoned for one that got further;
//	   removed and replaced secrets are retired; an import may finish a run, and withhold its files;
//	   a metric keeps the names that earlier releases gave it;
//	   results list the trainings of a run, and an attempt the files that they print to;
//	   a finished batch can move to another project;
//	   an experiment bounds the time until its saves are copied;
//	   an experiment may continue the attempts of another;
//	   files of unfinished runs are chosen when those end; checkpoints can be deleted on their own;
//	   an idempotency key identifies the client's request, whatever a node derives from it
//	20 a metric has one name, which goals, searches, views and reports get in place of former ones;
//	   a node reports its account, which other users get only if that is allowed;
//	   retention gives notice when a run that is read again loses a metric;
//	   users share their code in a project, and a run may borrow it;
//	   a submission whose environment snapshot is deleted gets no further attempts or trials;
//	   a submission lists its terminal's inputs, and its directories are copied and put back
const (
	Oldest    = 1
	Version2  = 2
	Version3  = 3
	Version4  = 4
	Version5  = 5
	Version6  = 6
	Version7  = 7
	Version8  = 8
	Version9  = 9
	Version10 = 10
	Version11 = 11
	Version17 = 17
	Version18 = 18
	Version19 = 19
	Version20 = 20
	Newest    = Version20 + testVersions
)

// Floor is the oldest state version at which a node works. Below it, a node only replays the log,
// elects a leader and raises the version, so no other package needs to know the earlier ones.
const Floor = Version19

// ErrNewerState indicates that the cluster has moved to a state version that this binary does not
// support.
var ErrNewerState = errors.New("the cluster's machines run a newer cvlab than this one: install their version here and restart; " +
	"cvlab version shows a machine's version")

// ErrUnreleasedState indicates data at a state version that only development builds wrote.
var ErrUnreleasedState = errors.New("this data was written by a development build of cvlab: run release 636ba69a on it, " +
	"then cvlab cluster raise and cvlab backup, and restore that backup with this version")

// ErrNotYet indicates a command that the cluster does not accept yet, because some of its machines
// run an older binary.
var ErrNotYet = errors.New("this requires an upgrade of all machines in the cluster; cvlab cluster shows their versions")

// Raise moves the state to a later version and runs the migrations of all versions up to it. It may
// skip versions only on the way to Version17 or later, because older binaries reject that.
type Raise struct {
	Version int `json:"version"`
}

// Kind implements Command.
func (*Raise) Kind() string { return "raise" }

func (c *Raise) apply(t *tx) Result {
	current := t.meta.version()
	if c.Version == current {
		return ok() // a duplicate
	}
	if c.Version < current || (c.Version > current+1 && c.Version < Version17) {
		return refuse(Conflict, message.New("state.version_not_next", "now", current, "version", c.Version))
	}
	for next := current + 1; next <= c.Version; next++ {
		t.edit = new(edit) // a migration iterates over tables that its own writes must not change
		switch next {
		case Version6:
			t.beginUsage()
		case Version7:
			t.beginScheduling()
		case Version17:
			t.dropOrphans()
			t.meta.FixedLimits = t.position()
			t.beginRanking()
			t.beginSlicing()
		case Version18:
			t.beginBatchVerdicts()
		case Version20:
			t.migrateMetricNames()
			t.beginSharedAccounts()
		}
		t.meta.Version = next
	}
	t.mark()
	return ok()
}

// version returns the state version. A state created before versions existed has the first one.
func (m *meta) version() int { return max(Oldest, m.Version) }

// Version returns the cluster's state version.
func (v View) Version() int { return v.meta.version() }

// checkSupported returns an error for a state version that this binary does not know.
func checkSupported(version int) error {
	if version > Newest {
		return fmt.Errorf("%w (state version %d, this binary supports up to %d)", ErrNewerState, version, Newest)
	}
	if version > Version11 && version < Version17 {
		return fmt.Errorf("%w (state version %d)", ErrUnreleasedState, version)
	}
	return nil
}

// checkVersion returns an error if a command moves the state from the current version to one that
// this binary does not know.
func checkVersion(c Command, current int) error {
	switch c := c.(type) {
	case *Raise:
		if c.Version > current {
			return checkSupported(c.Version)
		}
	case *Found:
		return checkSupported(c.Version)
	}
	return nil
}

// requiredVersion returns the first state version in which a command may be proposed: that of its
// kind, or of the newest field that is set. Such a field has the tag since:"VERSION".
func requiredVersion(c Command) int {
	return max(commandKinds()[c.Kind()].since, versionOfFields(reflect.ValueOf(c)))
}

func versionOfFields(v reflect.Value) int {
	version := Oldest
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return versionOfFields(v.Elem())
		}
	case reflect.Slice:
		if k := v.Type().Elem().Kind(); k == reflect.Struct || k == reflect.Pointer {
			for i := range v.Len() {
				version = max(version, versionOfFields(v.Index(i)))
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			if !f.IsExported() || v.Field(i).IsZero() {
				continue
			}
			if since, err := strconv.Atoi(f.Tag.Get("since")); err == nil {
				version = max(version, since)
			}
			version = max(version, versionOfFields(v.Field(i)))
		}
	}
	return version
}

// Fit returns ErrNotYet if a cluster's state version does not accept a command.
func Fit(c Command, version int) error {
	if version >= Newest {
		return nil
	}
	if n := requiredVersion(c); n > version {
		return fmt.Errorf("%w (%s needs state version %d, the cluster has %d)", ErrNotYet, c.Kind(), n, version)
	}
	return nil
}
