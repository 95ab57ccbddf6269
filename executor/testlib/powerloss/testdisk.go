package powerloss

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// TestDisk is a Disk that belongs to one test and records every crash point.
type TestDisk struct {
	*Disk
	t testing.TB
}

// New mounts an empty disk until the test ends. It skips the test if that is not possible.
func New(t testing.TB) *TestDisk {
	t.Helper()
	needs.Root(t)
	if _, err := os.Stat("/dev/fuse"); err != nil {
		needs.Missing(t, "FUSE is not available: %v", err)
	}
	disk, err := Mount(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := disk.Close(); err != nil {
			t.Error(err)
		}
	})
	d := &TestDisk{Disk: disk, t: t}
	d.Settle()
	return d
}

func (d *TestDisk) must(req request) response {
	d.t.Helper()
	resp, err := d.call(req)
	if err != nil {
		d.t.Fatal(err)
	}
	return resp
}

// Settle makes everything durable and discards the crash points so far. Call it after the setup.
func (d *TestDisk) Settle() {
	d.t.Helper()
	d.must(request{Op: "record"})
}

// Now returns the current moment, for Crash.After.
func (d *TestDisk) Now() Moment {
	d.t.Helper()
	return d.must(request{Op: "now"}).Now
}

// Image returns an ordinary directory with everything that is currently durable. The disk is not
// affected.
func (d *TestDisk) Image() string {
	d.t.Helper()
	dir := d.t.TempDir()
	d.must(request{Op: "image", Loss: AllUnsynced, Dir: dir})
	return dir
}

// Crash is one state in which a power cut could have left the disk.
type Crash struct {
	// Dir is an ordinary directory with the data that survived. The check may modify it.
	Dir string
	at  Moment
}

// After reports whether the power cut may have happened at or after m.
func (c Crash) After(m Moment) bool { return c.at >= m }

// EachCrash calls check with each distinct state that a power cut could have left since New or
// Settle: after every operation, with every kind of Loss. The first error fails the test.
//
// It simulates a reboot through the environment (see proc.BootID), so the test cannot be parallel.
func (d *TestDisk) EachCrash(check func(Crash) error) {
	d.t.Helper()
	crashes := d.must(request{Op: "crashes"}).Crashes
	if len(crashes) < 2 {
		d.t.Fatal("nothing was written to the power-loss disk")
	}
	d.t.Setenv(proc.BootIDVariable, "00000000-0000-4000-8000-00000000b007")
	images := d.t.TempDir()
	for i, c := range crashes {
		dir := filepath.Join(images, strconv.Itoa(i))
		if err := os.Mkdir(dir, 0o700); err != nil {
			d.t.Fatal(err)
		}
		d.must(request{Op: "crash", Crash: i, Dir: dir})
		if err := check(Crash{Dir: dir, at: c.At}); err != nil {
			d.t.Fatalf("power cut after operation %d (%s), losing %v: %v", c.At, c.Op, c.Loss, err)
		}
		if err := os.RemoveAll(dir); err != nil {
			d.t.Fatal(err)
		}
	}
}

// WantDurable fails the test unless each named file would survive a power cut as it is now, and
// each that does not exist would stay absent. Names are relative to Dir.
func (d *TestDisk) WantDurable(names ...string) {
	d.t.Helper()
	image := d.Image()
	for _, name := range names {
		want, wantErr := os.ReadFile(filepath.Join(d.Dir, name))
		got, err := os.ReadFile(filepath.Join(image, name))
		if string(got) != string(want) || os.IsNotExist(err) != os.IsNotExist(wantErr) {
			d.t.Errorf("%s has %d bytes (error: %v), but after a power cut %d bytes (error: %v)",
				name, len(want), wantErr, len(got), err)
		}
	}
}
