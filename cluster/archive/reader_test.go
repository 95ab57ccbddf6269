//go:build full

package archive

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/runs"
)

// hereAndThere runs do twice on a run of machine a: with a as the reader, and with b.
func hereAndThere(t *testing.T, do func(t *testing.T, m, reader *machine)) {
	for name, id := range map[string]string{"here": "a", "there": "b"} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 2, nil)
			m := l.machines["a"]
			m.write(t, "sub/model", "0123456789")
			m.write(t, runs.Output, "hello\n")
			do(t, m, l.machines[id])
		})
	}
}

func TestRunFilesAreReadHereAndThere(t *testing.T) {
	hereAndThere(t, func(t *testing.T, m, reader *machine) {
		must(t, syscall.Mkfifo(m.path("pipe"), 0o644))
		must(t, os.Symlink("/etc/passwd", m.path("link")))
		page, err := reader.List(t.Context(), m.run, "", 10)
		must(t, err)
		var names []string
		for _, f := range page.Files {
			names = append(names, f.Path)
		}
		if want := []string{runs.Output, "sub/model"}; !slices.Equal(names, want) || page.Omitted != 2 || page.Next != "" || page.Source != "a" {
			t.Errorf("listed %q: %+v", names, page)
		}
		for path, want := range map[string]error{
			"pipe": runs.ErrNotRegular, "link": runs.ErrNotRegular, "sub": runs.ErrNotRegular, "none": fs.ErrNotExist, "link/x": runs.ErrNotRegular,
		} {
			if f, err := reader.Open(t.Context(), m.run, path); !errors.Is(err, want) {
				t.Errorf("open %s: %v, %v; want %v", path, f, err, want)
			}
		}
		for path, want := range map[string]string{"sub/model": "0123456789", runs.Output: "hello\n"} {
			f, err := reader.Open(t.Context(), m.run, path)
			must(t, err)
			if text, err := io.ReadAll(f); string(text) != want || err != nil || f.Size != int64(len(want)) {
				t.Errorf("%s is %q of %d bytes, %v", path, text, f.Size, err)
			}
			if at, err := f.Seek(-2, io.SeekEnd); at != f.Size-2 || err != nil {
				t.Errorf("seek: %d, %v", at, err)
			}
			if text, err := io.ReadAll(f); string(text) != want[len(want)-2:] || err != nil {
				t.Errorf("the end of %s is %q, %v", path, text, err)
			}
			must(t, f.Close())
		}
		gone := m.run
		gone.Attempt = 2
		gone.Token.Index = 99
		if _, err := reader.List(t.Context(), gone, "", 10); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a run that is not there: %v", err)
		}
	})
}

// Reading a file that changes meanwhile returns the old content or an error, never another file's
// bytes.
func TestFilesThatChangeUnderTheReader(t *testing.T) {
	text := strings.Repeat("0123456789", 100_000) // larger than the reader's read-ahead
	for name, c := range map[string]struct {
		change func(t *testing.T, name string)
		wrong  error // nil allows any error, or the old content
	}{
		"grows":   {func(t *testing.T, name string) { must(t, appendTo(name, "ABC")) }, nil},
		"shrinks": {func(t *testing.T, name string) { must(t, os.Truncate(name, 7)) }, nil},
		"replaced": {func(t *testing.T, name string) {
			must(t, os.WriteFile(name+".new", []byte(strings.Repeat("X", 2*len(text))), 0o644))
			must(t, os.Rename(name+".new", name))
		}, runs.ErrChanged},
	} {
		t.Run(name, func(t *testing.T) {
			hereAndThere(t, func(t *testing.T, m, reader *machine) {
				m.write(t, "sub/model", text)
				f, err := reader.Open(t.Context(), m.run, "sub/model")
				must(t, err)
				defer f.Close()
				c.change(t, m.path("sub/model"))
				_, err = f.Seek(500_005, io.SeekStart)
				must(t, err)
				got, err := io.ReadAll(f)
				whole := string(got) == text[500_005:]
				hasWrongError := (err == nil && name != "shrinks") || (c.wrong != nil && !errors.Is(err, c.wrong))
				if (!whole && hasWrongError) || strings.ContainsAny(string(got), "AX") {
					t.Errorf("read on: %d bytes, %v", len(got), err)
				}
			})
		})
	}
}

func appendTo(name, text string) error {
	f, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err == nil {
		_, err = f.WriteString(text)
		err = errors.Join(err, f.Close())
	}
	return err
}

func TestFilesAreSummedWhereTheyLie(t *testing.T) {
	hereAndThere(t, func(t *testing.T, m, reader *machine) {
		sum, err := reader.Sum(t.Context(), m.run, "sub/model", runs.Part{From: 2, Most: 5})
		if want := sha256.Sum256([]byte("23456")); err != nil || !slices.Equal(sum, want[:]) {
			t.Errorf("sum %x, %v", sum, err)
		}
		if _, err := reader.Sum(t.Context(), m.run, "sub/model", runs.Part{From: 2, Most: 9}); !errors.Is(err, runs.ErrChanged) {
			t.Errorf("more than there is: %v", err)
		}
	})
}

// A reader that follows the output sees each line as it is written, and the end once the output is
// complete: on the run's own machine, on another one, and from a copy.
func TestOutputIsFollowed(t *testing.T) {
	t.Parallel()
	hereAndThere(t, func(t *testing.T, m, reader *machine) {
		must(t, os.Remove(m.path(runs.Output)))
		read := func(from int64, most int, wait bool) runs.Chunk {
			t.Helper()
			c, err := reader.Follow(t.Context(), m.run, runs.Output, runs.Part{From: from, Most: most, Wait: wait})
			must(t, err)
			return c
		}
		if c := read(0, 100, false); len(c.Data) > 0 || c.Ended {
			t.Errorf("before it began: %+v", c)
		}
		time.AfterFunc(100*time.Millisecond, func() { _ = appendTo(m.path(runs.Output), "0123456789") })
		if c := read(0, 4, true); string(c.Data) != "0123" || c.Next != 4 || c.Size != 10 || c.Ended {
			t.Errorf("its first bytes: %+v", c)
		}
		if c := read(4, 100, false); string(c.Data) != "456789" || c.Next != 10 || c.From != 4 {
			t.Errorf("the rest: %+v", c)
		}
		if c := read(99, 100, false); len(c.Data) != 0 || c.Next != 99 {
			t.Errorf("behind the end: %+v", c)
		}
		time.AfterFunc(100*time.Millisecond, func() { m.lab.finish(m.run) })
		if c := read(10, 100, true); !c.Ended || c.Size != 10 {
			t.Errorf("its end: %+v", c)
		}
		other := m.lab.machines["b"]
		until(t, "the copy", func() error { return other.copied(m.run, runs.Output, "0123456789") })
		m.stop()
		if c, err := other.Follow(t.Context(), m.run, runs.Output, runs.Part{From: 4, Most: 3}); err != nil || string(c.Data) != "456" || !c.Ended {
			t.Errorf("from the copy: %+v, %v", c, err)
		}
		if _, err := other.Follow(t.Context(), m.run, "nothing", runs.Part{}); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("nobody can tell while its machine is away: %v", err)
		}
	})
}

func TestAFullListingHasOutputAndCheckpoints(t *testing.T) {
	l := newLab(t, 2, nil)
	a, b := l.machines["a"], l.machines["b"]
	a.write(t, runs.Output, "hello\n")
	a.write(t, "sub/metrics.csv", "step\n")
	k := publishes(t, a.options(), a.run, SumSHA256)
	reply, err := b.topo.Pool.Ask(t.Context(), "a", peer.Request{Ask: peer.AskList, Run: a.run})
	must(t, err)
	var paths []string
	for _, f := range reply.Listing.Files {
		paths = append(paths, f.Path)
	}
	for _, want := range []string{runs.Output, publish.ManifestPath(k.Seq), "checkpoints/e1/model", "sub/metrics.csv"} {
		if !slices.Contains(paths, want) {
			t.Errorf("%s is not in the list: %q", want, paths)
		}
	}
}
