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
// newest version.
//
//	1  messages are stored as English text
//	2  messages are stored as codes with arguments
//	3  experiments have an environment, an image and more kinds of dependency;
//	   faulty machines receive no work
//	4  a state time that is far in the future is reset to the machines' clocks;
//	   a machine retains its name;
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
//	12 replicas compare their digests at marked entries; a raise may skip versions;
//	   a token may expire with the token that created it; removing a user stops their work;
//	   a user of an identity provider is bound to its issuer and subject
//	13 attempts share a working directory path and resume in place, or start clean;
//	   a time limit can be changed; a completed attempt may carry a warning;
//	   an experiment may be a Slurm job script
//	14 results include the metrics at the best step; a search can be extended
//	15 datasets and environments are trees that machines copy from each other;
//	   they and shipped code count as disk usage
//	16 experiments reserve cores and memory, and attempts record their usage;
//	   an attempt may end because of its disk use, a neighbor or a stall;
//	   owners are notified of stalls; access to runs is audited
//	17 resumable experiments are paused for others, and the state records which programs resume;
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
//	   an attempt on a lost machine ends at the last contact, and its expiry is audited
const (
	Oldest = 1
	Newest = 18 + testVersions
)

const (
	// versionOfCodes is the state version from which messages are stored as codes.
	versionOfCodes = 2
	// versionOfDependents is the state version from which a retry also requeues the dependents that
	// were cancelled because of the retried experiment.
	versionOfDependents = 3
)

// VersionOfStalls is the state version from which an attempt is withdrawn from a machine that does
// not start it.
const VersionOfStalls = 4

// versionOfMarks is the state version from which a machine reports the marks that distinguish it
// from other machines.
const versionOfMarks = 4

// versionOfAnew is the state version from which an attempt records why it started from scratch.
const versionOfAnew = 3

// VersionOfWritten is the state version from which a checkpoint records when it was written, and an
// attempt that resumes from it stores that time.
const VersionOfWritten = 4

// VersionOfJobs is the state version from which an entry records which experiment's program
// requested it.
const VersionOfJobs = 5

// VersionOfAssistants is the state version from which an entry records the coding assistant through
// which a user requested it.
const VersionOfAssistants = 6

// VersionOfCertificates is the state version from which the state stores the certificates of all
// machines.
const VersionOfCertificates = 5

// VersionOfOrigins is the state version from which a browser session records the token that created
// it, and ends with that token.
const VersionOfOrigins = 5

// VersionOfResume is the state version from which attempts resume in place.
const VersionOfResume = 13

// VersionOfRows is the state version from which results include result rows.
const VersionOfRows = 14

// ErrNewerState indicates that the cluster has moved to a state version that this binary does not
// support.
var ErrNewerState = errors.New("the cluster's machines run a newer cvlab than this one: install their version here and restart; " +
	"cvlab version shows a machine's version")

// ErrNotYet indicates a command that the cluster does not accept yet, because some of its machines
// run an older binary.
var ErrNotYet = errors.New("this requires an upgrade of all machines in the cluster; cvlab cluster shows their versions")

// VersionOfDirectRaise is the first version that a Raise can reach from any earlier one. Binaries
// that know only older versions reject a raise that skips versions, so those are reached one at a
// time.
const VersionOfDirectRaise = 12

// Raise moves the state to a later version and runs the migrations of all versions up to it.
type Raise struct {
	Version int `json:"version"`
}

// Kind implements Command.
func (*Raise) Kind() string { return "raise" }

func (c *Raise) apply(t *tx) Result {
	now := t.meta.version()
	if c.Version == now {
		return ok() // a duplicate
	}
	if c.Version < now || c.Version > now+1 && c.Version < VersionOfDirectRaise {
		return refuse(Conflict, message.New("state.version_not_next", "now", now, "version", c.Version))
	}
	for next := now + 1; next <= c.Version; next++ {
		t.edit = new(edit) // a migration iterates over tables that its own writes must not change
		switch next {
		case VersionOfUsage:
			t.beginUsage()
		case VersionOfScheduling:
			t.beginScheduling()
		case VersionOfIdentity:
			t.dropOrphans()
		case VersionOfResume:
			t.meta.FixedLimits = t.position()
		case VersionOfRows:
			t.beginRanking()
		case VersionOfSlicing:
			t.beginSlicing()
		case versionOfBatchVerdicts:
			t.beginBatchVerdicts()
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

// supported returns an error for a state version that this binary does not know.
func supported(version int) error {
	if version > Newest {
		return fmt.Errorf("%w (state version %d, this binary supports up to %d)", ErrNewerState, version, Newest)
	}
	return nil
}

// begins returns an error if a command moves the state to a version that this binary does not know.
func begins(c Command) error {
	switch c := c.(type) {
	case *Raise:
		return supported(c.Version)
	case *Found:
		return supported(c.Version)
	}
	return nil
}

// newer is implemented by commands that were added after the first version.
type newer interface {
	// since returns the first version that accepts the command.
	since() int
}

// needs returns the first state version in which a command may be proposed: that of its kind, or of
// the newest field that is set. Such a field has the tag since:"VERSION".
func needs(c Command) int {
	version := Oldest
	if n, is := c.(newer); is {
		version = n.since()
	}
	return max(version, needsOf(reflect.ValueOf(c)))
}

func needsOf(v reflect.Value) int {
	version := Oldest
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return needsOf(v.Elem())
		}
	case reflect.Slice:
		if k := v.Type().Elem().Kind(); k == reflect.Struct || k == reflect.Pointer {
			for i := range v.Len() {
				version = max(version, needsOf(v.Index(i)))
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
			version = max(version, needsOf(v.Field(i)))
		}
	}
	return version
}

// Fit adapts a command to a cluster's state version. It returns ErrNotYet if that version does not
// accept the command, and converts messages to text for a version that stores no codes.
func Fit(c Command, version int) (Command, error) {
	if version >= Newest {
		return c, nil
	}
	if finish, is := c.(*Finish); is {
		c = finish.in(version)
	}
	if n := needs(c); n > version {
		return nil, fmt.Errorf("%w (%s needs state version %d, the cluster has %d)", ErrNotYet, c.Kind(), n, version)
	}
	if version >= versionOfCodes {
		return c, nil
	}
	old := reflect.ValueOf(c).Elem()
	fitted := reflect.New(old.Type())
	fitted.Elem().Set(old)
	for i := range old.NumField() {
		if m, is := fitted.Elem().Field(i).Interface().(message.Message); is {
			fitted.Elem().Field(i).Set(reflect.ValueOf(message.Plain(m.String())))
		}
	}
	return fitted.Interface().(Command), nil
}
