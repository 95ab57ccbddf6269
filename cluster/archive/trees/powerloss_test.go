//go:build full

package trees

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

// checkCopy returns what a data directory has of a tree, or an error if that is damaged.
func checkCopy(dataDir string, id ID, want files) (info Info, known bool, err error) {
	c, err := Open(Config{DataDir: dataDir})
	if err != nil {
		return info, false, err
	}
	if info, known = c.Info(id); !known {
		return info, false, nil
	}
	r, err := c.NewReader(context.Background(), id)
	if err != nil {
		return info, true, err
	}
	if err := r.Close(); err != nil || !info.Copy {
		return info, true, err
	}
	if got, err := list(c.trees[id].path(copyDir)); err != nil || !maps.Equal(got, want) {
		return info, true, errors.Join(err, fmt.Errorf("the copy has %q", got))
	}
	return info, true, nil
}

func TestPowerLossDuringACopy(t *testing.T) {
	content := files{"d/a": "text", "link": "-> d/a"}
	a := openCache(t, Config{})
	disk := powerloss.New(t)
	id := scan(t, a, content.create(t), pets).ID
	b := openCache(t, Config{DataDir: disk.Dir})
	addManifest(t, a, b, id)
	added := disk.Now()
	transfer(t, a, b, id)
	copied := disk.Now()
	disk.EachCrash(func(c powerloss.Crash) error {
		info, known, err := checkCopy(c.Dir, id, content)
		isLost := (c.After(added) && !known) || (c.After(copied) && !info.Copy)
		if err == nil && isLost {
			return errors.New("the tree is lost")
		}
		return err
	})
}

func TestPowerLossDuringARemoval(t *testing.T) {
	content := files{"a": "one", "d/b": "two"}
	disk := powerloss.New(t)
	c := openCache(t, Config{DataDir: disk.Dir})
	id := snapshot(t, c, content.create(t), pets).ID
	disk.Settle()
	must(t, c.RemoveCopy(id))
	removed := disk.Now()
	disk.EachCrash(func(c powerloss.Crash) error {
		info, _, err := checkCopy(c.Dir, id, content)
		if err == nil && c.After(removed) && info.Copy {
			return errors.New("the copy is back")
		}
		return err
	})
}

// mountImage mounts the file system in a file.
func mountImage(t *testing.T, image string) string {
	t.Helper()
	dir := newDir(t)
	if out, err := exec.Command("mount", "-o", "loop", image, dir).CombinedOutput(); err != nil {
		needs.Missing(t, "cannot mount a loop device: %v: %s", err, out)
	}
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// syncfs does not reach the disk of package powerloss. The image of a mounted file system has
// exactly what would survive a power cut.
func TestPowerLossOnExt4(t *testing.T) {
	needs.Root(t)
	image := newDir(t) + "/image"
	must(t, os.WriteFile(image, nil, 0o600), os.Truncate(image, 16<<20))
	if out, err := exec.Command(needs.Program(t, "mkfs.ext4", "e2fsprogs"), "-q", image).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	a := openCache(t, Config{})
	id := scan(t, a, images(fewEntries).create(t), pets).ID
	transfer(t, a, openCache(t, Config{DataDir: mountImage(t, image)}), id)
	survived, err := os.ReadFile(image)
	must(t, err, os.WriteFile(image+"2", survived, 0o600))
	info, _, err := checkCopy(mountImage(t, image+"2"), id, images(fewEntries))
	must(t, err)
	equal(t, "has a copy", info.Copy, true)
}

func TestPowerLossWhileVolatileFilesAreSaved(t *testing.T) {
	disk := powerloss.New(t)
	id := scan(t, openCache(t, Config{DataDir: disk.Dir}), files{"a": "text", "labels.cache": "labels"}.create(t), pets).ID
	found := 0
	disk.EachCrash(func(c powerloss.Crash) error {
		saved, err := filepath.Glob(filepath.Join(c.Dir, DirName, id.String(), savedDir, "*"))
		for _, name := range saved {
			found++
			if text, _ := os.ReadFile(name); string(text) != "labels" {
				return fmt.Errorf("the saved file has %q", text)
			}
		}
		return err
	})
	if found == 0 {
		t.Error("nothing was saved")
	}
}
