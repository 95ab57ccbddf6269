//go:build full

package archive

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// A job swaps its file with a link to another user's file as fast as it can. No byte of that file
// is ever read.
func TestSwappedWhileItIsOpened(t *testing.T) {
	r := newRun(t, "inside")
	secret := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(secret, []byte("secret"), 0o644))
	r.write(t, "checkpoints/e1", "public")
	next, at := filepath.Join(r.dir, "checkpoints/.x"), filepath.Join(r.dir, "checkpoints/e1")
	files, err := OpenRunDir(r.o.RunsDir, r.run)
	must(t, err)
	defer files.Close()
	ended := make(chan struct{})
	var swapping sync.WaitGroup
	swapping.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-ended:
				return
			default:
			}
			var err error
			switch i % 4 {
			case 0:
				err = os.Symlink(secret, next)
			case 1:
				err = os.WriteFile(next, []byte("public"), 0o644)
			case 2:
				err = os.Symlink("../inside", next)
			case 3:
				err = unix.Mkfifo(next, 0o644)
			}
			if err := errors.Join(err, os.Rename(next, at)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	read := 0
	for range 10_000 {
		f, _, err := files.Open("checkpoints/e1")
		if err != nil {
			continue
		}
		data := make([]byte, 16)
		n, _ := f.Read(data)
		f.Close()
		if n > 0 && string(data[:n]) != "public" {
			t.Fatalf("read %q", data[:n])
		}
		read++
	}
	close(ended)
	swapping.Wait()
	t.Logf("%d of 10,000 were opened", read)
}
