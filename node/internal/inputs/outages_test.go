//go:build full

package inputs

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/testlib/nas"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestAServerIsSilentOnlyDuringItsOutage(t *testing.T) {
	server := nas.Mount(t, t.TempDir())
	o := &Outages{servers: map[string]*fileServer{}}
	for _, want := range [][]string{nil, {server.Dir}, nil} {
		server.Down.Store(want != nil)
		if got := o.Silent(t.Context(), []string{server.Dir + "/a", server.Dir + "/b", "/proc"}); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAStalledCheckKeepsTheOriginal(t *testing.T) {
	dir := t.TempDir()
	fixture.WriteFiles(t, dir, map[string]string{"data.bin": "cat"})
	cache, err := trees.Open(trees.Config{DataDir: t.TempDir()})
	fixture.Must(t, err)
	tree, err := cache.Scan(t.Context(), dir, trees.Header{Owner: "ana", Kind: trees.Dataset, Lineage: "pets"}, nil)
	fixture.Must(t, err)
	synctest.Test(t, func(t *testing.T) {
		// It has no member, so an attempt to withdraw the holder would panic.
		o := &Originals{machine: &machine{cache: cache}, records: map[trees.ID]*original{}}
		began := time.Now()
		c := newCheck()
		_ = o.watch.run(t.Context(), dir, stallTime, func(context.Context, func()) error { <-c.done; return nil }) // stalls
		o.runCheck(t.Context(), tree.ID, c)
		if info, _ := cache.Info(tree.ID); !errors.Is(c.err, errStalled) || info.Original == "" {
			t.Errorf("the check ended with %v, and left the original %q", c.err, info.Original)
		}
		o.looked(tree.ID, began)
		if wait := time.Until(o.nextLook(tree.ID, time.Now().Add(time.Second), false)); wait > time.Minute {
			t.Errorf("a new run waits %s for the next check", wait)
		}
	})
}
