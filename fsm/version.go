package fsm

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"

	"github.com/deveronica/cvlab/fsm/message"
)

// State versions. What apply makes of an entry never changes within a version; a cluster goes on to the next one by a Raise, once
// all its machines support it. A new cluster begins with the newest.
//
//	1  messages are stored as English text
//	2  messages are stored as codes with arguments
//	3  experiments have an environment, an image and more kinds of dependency; broken machines are kept from work
//	4  a state that is dated far ahead is set back to what the machines' clocks show;
//	   names stay with their machines;
//	   losses of machines are forgotten when an attempt has published a checkpoint;
//	   an attempt remembers when its checkpoint was written
//	5  jobs run and act as the person who submitted them;
//	   a move may leave out experiments whose turn does not depend on their places;
//	   the manifests of published checkpoints name their files' contents as the archive does;
//	   people and projects have secrets, sealed for each machine;
//	   a browser that was signed in with a token is signed out when that is revoked;
//	   machines tell the certificates by which programs know them;
//	   people are told of the ends of runs, of idle GPUs and of lost machines
//	6  people and projects have limits, and a move may leave the experiments of others where they are;
//	   the state keeps what each person has used of GPUs and how long they waited, and machines tell how long GPUs were held idle;
//	   the files of runs have sizes, and are deleted by people and when their keep time is over;
//	   attempts and experiments know the place of their end in the log;
//	   single tags are added and removed, and a change of what somebody else has changed meanwhile can be refused;
//	   an entry says through which coding assistant a person has asked;
//	   people sign in with the account of their university;
//	   an interactive experiment has one attempt, and its end says nothing about its machine
//	7  a project may name its readers;
//	   the password of the mail server is sealed like a secret;
//	   the state keeps recent usage, run times and progress for fair share and forecasts, and a move overrules the computed order;
//	   machines are reserved and promised, and attempts are preempted;
//	   small attempts share a GPU, and one that runs out of GPU memory gets more
//	8  views and reports are saved for the lab;
//	   the audit log says to what a priority was set;
//	   a search proposes its trials one after another, and stops those that fall behind
//	9  submissions that arrive together share an entry
//	10 such an entry is compressed, and brings the digests of its submissions
//	11 release e41a3922 writes new entries to a journal first; later programs only read it
//	12 replicas compare their digests at marked entries; a raise may skip versions;
//	   a token may end with the token that created it; removing a user stops their work;
//	   a user of an identity provider is bound to its issuer and subject
const (
	Oldest = 1
	Newest = 12 + testVersions
)

const (
	// versionOfCodes is from when on messages are stored as codes.
	versionOfCodes = 2
	// versionOfDependents is from when on a retry brings back what was cancelled because of what it retries.
	versionOfDependents = 3
)

// VersionOfStalls is from when on a machine loses what it was given and does not start.
const VersionOfStalls = 4

// versionOfMarks is from when on a machine says by what it is told from others.
const versionOfMarks = 4

// versionOfAnew is from when on an attempt says why it began from the start.
const versionOfAnew = 3

// VersionOfWritten is from when on a checkpoint says when it was written, and an attempt that goes on from it remembers that.
const VersionOfWritten = 4

// VersionOfJobs is from when on an entry says which experiment's program has asked for it.
const VersionOfJobs = 5

// VersionOfAssistants is from when on an entry says through which coding assistant a person has asked.
const VersionOfAssistants = 6

// VersionOfCertificates is from when on the state has the certificates of all machines.
const VersionOfCertificates = 5

// VersionOfOrigins is from when on a browser's session knows the token that it was made with, and ends with it.
const VersionOfOrigins = 5

// ErrNewerState marks a state that an older program cannot follow: the cluster has gone on to a version of which it knows nothing.
var ErrNewerState = errors.New("the cluster's machines run a newer cvlab than this one: install their version here and start it again; " +
	"cvlab version says which one a machine has")

// ErrNotYet marks a command that the cluster does not take yet, since some of its machines run an older program.
var ErrNotYet = errors.New("the cluster takes this only after an upgrade of all its machines; cvlab cluster shows their versions")

// VersionOfDirectRaise is the first version that a Raise can reach from any earlier one. Programs
// that know only older versions refuse to skip, so those are reached one at a time.
const VersionOfDirectRaise = 12

// Raise brings the state to a later version, and runs the migrations of all versions up to it.
type Raise struct {
	Version int `json:"version"`
}

// Kind implements Command.
func (*Raise) Kind() string { return "raise" }

func (c *Raise) apply(t *tx) Result {
	now := t.meta.version()
	if c.Version == now {
		return ok() // repeated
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
		}
		t.meta.Version = next
	}
	t.mark()
	return ok()
}

// version is that of the state; one that was founded before there were versions has the first.
func (m *meta) version() int { return max(Oldest, m.Version) }

// Version is the state version that the cluster has.
func (v View) Version() int { return v.meta.version() }

// supported refuses a state version that this program does not know.
func supported(version int) error {
	if version > Newest {
		return fmt.Errorf("%w (state version %d, this program knows up to %d)", ErrNewerState, version, Newest)
	}
	return nil
}

// begins says whether an entry takes the state to a version that this program does not know.
func begins(c Command) error {
	switch c := c.(type) {
	case *Raise:
		return supported(c.Version)
	case *Found:
		return supported(c.Version)
	}
	return nil
}

// newer is implemented by kinds of command that came after the first version.
type newer interface {
	// since is the version from which on the command is taken.
	since() int
}

// needs is the state version from which on a command may be proposed: that of its kind, or of the newest field that is set. Such a
// field has the tag since:"VERSION".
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

// Fit gives a command as a cluster of a state version takes it. What it cannot take yet is ErrNotYet; its messages are text for a
// version that stores no codes.
func Fit(c Command, version int) (Command, error) {
	if version >= Newest {
		return c, nil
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
