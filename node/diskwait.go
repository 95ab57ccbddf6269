package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/systemd"
)

// Opener starts a node when the disk of its data directory lets it.
type Opener struct {
	Options Options
	// Say tells people why the node does not start yet; it is called once for each reason.
	Say func(sentence string)

	said  string
	fstab string // default: /etc/fstab
}

// Pauses between two tries to open a node whose disk does not take it. Each try costs writes to a disk in trouble, and
// a log full of the same sentence helps nobody.
const (
	roomPause                     = time.Second
	firstRetryPause, longestRetry = 2 * time.Second, 30 * time.Second
)

// Open waits until the disk of the data directory is mounted, has room and takes a write, and makes the node. A member waits for any
// trouble with its disk to end, and for its address, since whoever started it would only start it again; a node that is in no cluster yet waits
// only for room.
func (o *Opener) Open(ctx context.Context) (*Node, error) {
	if err := o.awaitData(ctx); err != nil {
		return nil, err
	}
	if o.Options.Replace {
		defer systemd.WhileJoining(ctx)()
	}
	for pause := firstRetryPause; ; pause = min(2*pause, longestRetry) {
		if err := o.awaitRoom(ctx); err != nil {
			return nil, err
		}
		n, err := New(ctx, o.Options)
		late := errors.Is(err, syscall.EADDRNOTAVAIL) // it was told to listen on an address that the machine has not got yet
		if err == nil || !diskFault(err) && !late || !datadir.Admitted(o.Options.DataDir) {
			if o.said != "" {
				systemd.SetStatus("")
			}
			return n, err
		}
		if late {
			o.say(fmt.Sprintf("waiting for this machine to get its network address: %v", err))
			if err := backoff.Sleep(ctx, roomPause); err != nil {
				return nil, err
			}
			continue
		}
		o.say(fmt.Sprintf("cannot start because of a disk error: %v; retrying", err))
		if err := backoff.Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

func (o *Opener) awaitRoom(ctx context.Context) error {
	for {
		err := o.look(ctx)
		if err == nil {
			return nil
		}
		waits := errors.Is(err, raftlog.ErrDiskFull) || diskFault(err) && datadir.Admitted(o.Options.DataDir)
		if ctx.Err() != nil || !waits {
			return err
		}
		o.say(fmt.Sprintf("waiting for the disk: %v", err))
		if err := backoff.Sleep(ctx, roomPause); err != nil {
			return err
		}
	}
}

// look tries the disk. A disk that hangs would hold up a signal, too, so another goroutine waits for it.
func (o *Opener) look(ctx context.Context) error {
	tried := make(chan error, 1)
	var left sync.WaitGroup
	left.Go(func() { tried <- tryDisk(o.Options) })
	for {
		select {
		case err := <-tried:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * roomPause):
			o.say(fmt.Sprintf("waiting for the disk: %s is not responding", o.Options.DataDir))
		}
	}
}

func (o *Opener) say(sentence string) {
	if sentence != o.said {
		systemd.SetStatus(sentence)
		if o.Say != nil {
			o.Say(sentence)
		}
	}
	o.said = sentence
}

// tryDisk says what a node would find: whether there is room for it, and whether a small file can be made durable.
func tryDisk(o Options) error {
	dir := o.DataDir
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the data directory: %w; choose another one with --data", err)
	}
	member := datadir.Admitted(dir)
	if err := raftlog.RoomToStart(dir, o.Disk, o.DiskMeter, member); err != nil {
		if member {
			return fmt.Errorf("%w; uploads and metrics there are caches that you can delete, but runs, attempts, archive and trees may hold the only copies of results", err)
		}
		return err
	}
	if err := atomicfile.Write(filepath.Join(dir, "disk.probe"), make([]byte, 4096), 0o600); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(dir, "disk.probe")); err != nil {
		return fmt.Errorf("write to the data directory: %w", err)
	}
	return nil
}

// diskFault says whether an error comes from a disk that is full, read-only or broken.
func diskFault(err error) bool {
	for _, e := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EIO} {
		if errors.Is(err, e) {
			return true
		}
	}
	return errors.Is(err, raftlog.ErrDisk)
}

// awaitData keeps a node from starting on an empty mount point: it would found a second cluster beside the one on the disk that comes later.
func (o *Opener) awaitData(ctx context.Context) error {
	for {
		why, err := o.missing()
		if err != nil {
			return err
		}
		if why.IsZero() {
			return nil
		}
		o.say(why.String())
		if err := backoff.Sleep(ctx, roomPause); err != nil {
			return err
		}
	}
}

// MissingDisk explains that the disk of the data directory is not mounted, or returns the zero
// message.
func MissingDisk(o Options) (message.Message, error) {
	return datadir.MissingDisk(o.DataDir, o.DataMount, "")
}

func (o *Opener) missing() (message.Message, error) {
	return datadir.Missing(o.Options.DataDir, o.Options.DataMount, o.fstab)
}
