// Package powerloss provides a disk for tests that discards unsynced writes when it loses power.
//
// The disk is an in-memory FUSE file system that guarantees only what POSIX does. The content and
// mode of a file are durable after fsync or fdatasync of that file, or after a write with O_SYNC.
// Creations, renames, links and removals are durable after fsync of each directory involved.
// sync(2) and syncfs(2) do not reach a FUSE file system, and make nothing durable.
//
// A test does its work on the disk, records when something was acknowledged, and then checks every
// state in which a power cut could have left the disk:
//
//	disk := powerloss.New(t)
//	save(disk.Dir)
//	saved := disk.Now()
//	disk.EachCrash(func(c powerloss.Crash) error {
//		if found, err := load(c.Dir); err != nil || found || !c.After(saved) {
//			return err
//		}
//		return errors.New("what was saved is lost")
//	})
//
// Disk.Fail makes operations fail, as on a full or broken disk.
//
// The file system runs in a child process. A Go process that maps a file which it serves itself, as
// bbolt would, deadlocks when a page fault coincides with a garbage collection. The child
// re-executes the calling program, so TestMain or main must start with:
//
//	if powerloss.Serve() {
//		return
//	}
package powerloss
