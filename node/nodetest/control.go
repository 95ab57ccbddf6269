package nodetest

import (
	"context"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

// AwaitPass triggers a pass of a background loop, and waits for its end.
func (m *Node) AwaitPass(loop passes.Loop) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if err := m.o.Passes.Await(ctx, loop); err != nil {
		m.t.Fatalf("wait for a pass of %q on %s: %v", loop, m.o.Name, err)
	}
}

// Hold lets a background loop make only the passes that AwaitPass asks for, until release is
// called.
func (m *Node) Hold(loop passes.Loop) (release func()) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if err := m.o.Passes.Hold(ctx, loop); err != nil {
		m.t.Fatalf("hold %q on %s: %v", loop, m.o.Name, err)
	}
	return func() { m.o.Passes.Release(loop) }
}

// SetFreeSpace makes the running node measure this many free bytes, whatever it writes or deletes.
// When it returns, the node's disk state and its archive have acted on that. Writes still succeed.
func (m *Node) SetFreeSpace(bytes int64) {
	m.t.Helper()
	m.free.Store(&bytes)
	m.AwaitPass(passes.DiskState)
	m.AwaitPass(passes.ArchiveSpace)
}

// measureDisk implements node.Options.DiskMeter.
func (m *Node) measureDisk(path string) (diskbudget.Disk, error) {
	disk, err := diskbudget.Measure(path)
	if free := m.free.Load(); free != nil {
		disk.Free = *free
	}
	return disk, err
}
