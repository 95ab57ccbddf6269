package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if powerloss.Serve() {
		return
	}
	os.Exit(m.Run())
}

// poweredLog opens the log on a power-loss disk, and returns the moment from which it counts as a
// member's log.
func poweredLog(t *testing.T, disk *powerloss.TestDisk) (*Log, powerloss.Moment) {
	t.Helper()
	l, err := openDir(filepath.Join(disk.Dir, "raft"), false)
	must(t, err)
	return l, disk.Now()
}

// eachReboot opens the log after every possible power cut. It must never count as damaged.
func eachReboot(disk *powerloss.TestDisk, member powerloss.Moment, check func(powerloss.Crash, *Log) error) {
	disk.EachCrash(func(c powerloss.Crash) error {
		l, err := openDir(filepath.Join(c.Dir, "raft"), c.After(member))
		if err != nil {
			return err
		}
		return errors.Join(check(c, l), l.Close())
	})
}

func storeLetters(t *testing.T, l *Log, first, last uint64) {
	t.Helper()
	var entries []*raft.Log
	for index := first; index <= last; index++ {
		entries = append(entries, letterEntry(index))
	}
	must(t, l.Entries.SetUint64([]byte(currentTerm), 1), l.Entries.StoreLogs(entries))
}

func hasLetters(l *Log, first, last uint64) error {
	for index := first; index <= last; index++ {
		var got raft.Log
		if err := l.Entries.GetLog(index, &got); err != nil || !bytes.Equal(got.Data, letterEntry(index).Data) {
			return fmt.Errorf("entry %d is %q (error: %v)", index, got.Data, err)
		}
	}
	return nil
}

func TestPowerLossKeepsEntriesAndVotes(t *testing.T) {
	disk := powerloss.New(t)
	l, opened := poweredLog(t, disk)
	storeLetters(t, l, 1, 3)
	stored := disk.Now()
	must(t, l.Entries.SetUint64([]byte(currentTerm), 2), l.Entries.SetUint64([]byte("LastVoteTerm"), 2),
		l.Entries.Set([]byte("LastVoteCand"), []byte("m2")))
	voted := disk.Now()
	must(t, l.Close())
	eachReboot(disk, opened, func(c powerloss.Crash, l *Log) error {
		if c.After(voted) {
			term, termErr := l.Entries.GetUint64([]byte(currentTerm))
			vote, voteErr := l.Entries.Get([]byte("LastVoteCand"))
			if term != 2 || string(vote) != "m2" {
				return fmt.Errorf("term %d, vote %q (error: %v)", term, vote, errors.Join(termErr, voteErr))
			}
		}
		if c.After(stored) {
			return hasLetters(l, 1, 3)
		}
		return nil
	})
}

func TestPowerLossAfterAnUnfinishedLogIsReplaced(t *testing.T) {
	disk := powerloss.New(t)
	dir := filepath.Join(disk.Dir, "raft")
	must(t, os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, logFile), make([]byte, 4096), 0o600))
	disk.Settle()
	l, _ := poweredLog(t, disk)
	storeLetters(t, l, 1, 1)
	disk.WantDurable("raft/" + logFile)
	must(t, l.Close())
}

// The last clean shutdown recorded ten entries. That record must not survive the deletion of some
// of them.
func TestPowerLossWhileEntriesAreOverwritten(t *testing.T) {
	disk := powerloss.New(t)
	l, _ := poweredLog(t, disk)
	storeLetters(t, l, 1, 10)
	must(t, l.Close())
	disk.Settle()
	l, _ = poweredLog(t, disk)
	must(t, l.Entries.DeleteRange(5, 10))
	storeLetters(t, l, 5, 6)
	must(t, l.Close())
	eachReboot(disk, 0, func(_ powerloss.Crash, l *Log) error { return hasLetters(l, 1, 4) })
}

func TestPowerLossKeepsTheLastIndex(t *testing.T) {
	disk := powerloss.New(t)
	durable := func() LastIndex {
		last, _, err := readLastIndex(filepath.Join(disk.Image(), "raft"))
		must(t, err)
		return last
	}
	l, _ := poweredLog(t, disk)
	storeLetters(t, l, 1, 3)
	l.Last.NoteApplied(2, time.Unix(1000, 0))
	l.Flush()
	if got := durable(); got.Applied != 2 {
		t.Errorf("after a flush: %+v; a node without a majority would show an older queue", got)
	}
	must(t, l.Close())
	if got := durable(); !got.Clean || got.Last != 3 {
		t.Errorf("after a clean stop: %+v; the loss of the newest entries would go unnoticed", got)
	}
}

func installSnapshot(t *testing.T, l *Log, index uint64) (id string) {
	t.Helper()
	_, trans := raft.NewInmemTransport("")
	sink, err := l.Snapshots.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, trans)
	must(t, err)
	_, err = sink.Write([]byte("state"))
	must(t, err, sink.Close())
	return sink.ID()
}

// A follower receives a snapshot that extends beyond its log, and then deletes the log.
func TestPowerLossWhileASnapshotIsInstalled(t *testing.T) {
	disk := powerloss.New(t)
	l, _ := poweredLog(t, disk)
	storeLetters(t, l, 1, 3)
	disk.Settle()
	id := installSnapshot(t, l, 100)
	installed := disk.Now()
	must(t, l.Entries.DeleteRange(1, 3), l.Close())
	eachReboot(disk, 0, func(c powerloss.Crash, l *Log) error {
		if all, err := l.Snapshots.List(); err == nil && len(all) == 0 && !c.After(installed) {
			return hasLetters(l, 1, 3)
		}
		return readSnapshot(l.Snapshots, id)
	})
}

func TestPowerLossWhileAnUnfinishedSnapshotIsRemoved(t *testing.T) {
	disk := powerloss.New(t)
	l, _ := poweredLog(t, disk)
	storeLetters(t, l, 1, 3)
	dir := filepath.Join(disk.Dir, "raft", snapshotDir, installSnapshot(t, l, 100))
	must(t, l.Close(), os.Rename(filepath.Join(dir, snapshotSum), dir+unfinishedSuffix))
	disk.Settle()
	l, _ = poweredLog(t, disk)
	must(t, l.Close())
	eachReboot(disk, 0, func(_ powerloss.Crash, l *Log) error { return hasLetters(l, 1, 3) })
}

// No power cut loses the journal's entries, or restores entries that were deleted after the
// migration.
func TestPowerLossWhileTheJournalIsMoved(t *testing.T) {
	disk := powerloss.New(t)
	killed(t, journaledLog(t), filepath.Join(disk.Dir, "raft"))
	disk.Settle()
	l, moved := poweredLog(t, disk)
	must(t, l.Entries.DeleteRange(6, 10))
	deleted := disk.Now()
	must(t, l.Close())
	eachReboot(disk, 0, func(c powerloss.Crash, l *Log) error {
		if !c.After(moved + 1) {
			return hasLetters(l, 1, 10)
		}
		if last, err := l.Entries.LastIndex(); c.After(deleted) && last != 5 {
			return fmt.Errorf("the log ends with entry %d instead of 5 (error: %v)", last, err)
		}
		return hasLetters(l, 1, 5)
	})
}
