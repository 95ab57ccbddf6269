package storage

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// downloads measures the directories that this machine's runs share. They may have millions of
// files, so that happens in the background, and only on request.
type downloads struct {
	wanted chan struct{}

	mu       sync.Mutex
	sizes    map[string]uint64 // by directory
	measured chan struct{}     // closed when sizes is replaced
	due      time.Time         // before this, sizes is recent enough
}

// slowWalk is the duration from which a measurement is reused, for a hundred times as long.
const slowWalk = time.Second

// measureDownloads serves the requests of listDownloads until ctx is done.
func (s *Service) measureDownloads(ctx context.Context) error {
	d := &s.downloads
	for chans.Wait(ctx, d.wanted) == nil {
		began := time.Now()
		sizes := map[string]uint64{}
		for _, dir := range s.SharedDirs() {
			sizes[dir] = sizeOf(ctx, dir)
		}
		d.mu.Lock()
		d.sizes = sizes
		if took := time.Since(began); took >= slowWalk {
			d.due = began.Add(100 * took)
		}
		close(d.measured)
		d.measured = make(chan struct{})
		d.mu.Unlock()
	}
	return ctx.Err()
}

func sizeOf(ctx context.Context, dir string) uint64 {
	var sum fsm.Occupancy
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error { // runs change it meanwhile
		if err == nil && info.Mode().IsRegular() {
			sum.Add(uint64(info.Size()))
		}
		return ctx.Err()
	})
	return sum.Bytes()
}

// listDownloads returns the shared directories that have files. It waits some time for new sizes,
// and lists a directory that is not measured yet without one.
func (s *Service) listDownloads(within time.Duration) (list []api.DiskOwner) {
	d := &s.downloads
	d.mu.Lock()
	measured := d.measured
	due := d.due
	d.mu.Unlock()
	if within > 0 && time.Now().After(due) {
		chans.Notify(d.wanted)
		select {
		case <-measured:
		case <-time.After(within):
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, dir := range s.SharedDirs() {
		if size, known := d.sizes[dir]; size > 0 || !known {
			list = append(list, api.DiskOwner{Name: dir, Bytes: size})
		}
	}
	return list
}

// maxOutsideRuns is how many runs describeUncopied names.
const maxOutsideRuns = 20

// describeUncopied sets the fields on the files that runs have left on a machine.
func describeUncopied(v fsm.View, m *api.MachineStorage) {
	var parts []message.Message
	for _, dir := range m.Downloads {
		size := "?"
		if dir.Bytes > 0 {
			size = bytesize.Short(int64(dir.Bytes))
		}
		parts = append(parts, message.New("storage.downloads", "path", dir.Name, "size", size))
	}
	for a, p := range v.PartsWithFiles() {
		savedOutside := a.Node == p.Node && len(a.Outside) > 0
		if p.Node == m.NodeID && (savedOutside || v.LeftOn(a, p.Node).Node != "") {
			m.Outside = append(m.Outside, a.Experiment)
		}
	}
	slices.Sort(m.Outside)
	m.Outside = slices.Compact(m.Outside)
	if n := len(m.Outside); n > 0 {
		newest := strings.Trim(fmt.Sprint(m.Outside[max(0, n-maxOutsideRuns):]), "[]")
		parts = append(parts, message.New("storage.outside", "count", n, "newest", newest))
	}
	if len(parts) > 0 {
		m.Uncopied = m.Codes.Say("uncopied", message.New("storage.uncopied", "node", m.Node, "parts", message.All(parts)))
	}
}
