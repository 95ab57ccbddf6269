package results

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/table"
)

const (
	maxCompared   = 100
	parallelReads = 8
	// compareTime and setupTime limit how long a part is waited for, by a comparison and by a list.
	compareTime = 4 * time.Second
	setupTime   = time.Second
	// retryTime is how long lists do without a source that could not be read.
	retryTime        = 30 * time.Second
	maxCachedSources = 100_000
)

// Comparison serves what one or more experiments ran with, and how that differs.
func (s *Handlers) Comparison(w http.ResponseWriter, r *http.Request) error {
	ids, err := handler.ParseIDs(r.URL.Query()["id"], maxCompared)
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	list := make([]*fsm.Experiment, len(ids))
	for i, id := range ids {
		if list[i], err = handler.Readable(presenter.View, id); err != nil {
			return err
		}
	}
	out := api.RunComparison{Parts: s.compare(r.Context(), presenter, list)}
	out.Interrupted = out.Codes.Say("interrupted", interruptedNote(presenter, list...))
	return handler.Answer(w, http.StatusOK, out)
}

// interruptedNote returns zero if none of the experiments was interrupted.
func interruptedNote(p *present.Presenter, list ...*fsm.Experiment) message.Message {
	var ids []uint64
	for _, e := range list {
		if p.Interrupted(e) && !slices.Contains(ids, e.ID) {
			ids = append(ids, e.ID)
		}
	}
	return message.All(analysis.InterruptedNotes(ids))
}

// compare compares experiments that the caller may read.
func (s *Handlers) compare(ctx context.Context, p *present.Presenter, list []*fsm.Experiment) (parts []api.ComparedPart) {
	for _, x := range append(s.setupParts(), parametersOf(p, list)) {
		records := s.records(ctx, p, list, x, compareTime, nil)
		out := api.ComparedPart{Kind: x.kind, Variants: []api.Variant{}}
		var ids []string
		var known []uint64
		var entries [][]fsm.Param
		for i, r := range records {
			ids = append(ids, r.id)
			if r.err == nil {
				known, entries = append(known, list[i].ID), append(entries, r.entries)
			}
		}
		differences := present.Differences(known, entries)
		out.Keys = differences.Keys
		out.Same = differences.Same
		variantOf := map[string]int{}
		for _, run := range differences.Runs {
			id := fingerprint(run.Values)
			if _, has := variantOf[id]; !has {
				variantOf[id] = len(out.Variants)
				out.Variants = append(out.Variants, api.Variant{Values: run.Values})
			}
			v := &out.Variants[variantOf[id]]
			v.Runs = append(v.Runs, run.Experiment)
		}
		out.Verdict, _ = analysis.CompareFingerprints(ids)
		out.Notes = out.Codes.SayAll("notes", caveats(p.View, list, out, records))
		if out.Verdict == api.PartSame && len(out.Notes) > 0 {
			out.Verdict = api.PartUnknown
		} else if out.Verdict == api.PartSame && len(out.Same) == 0 {
			out.Verdict = api.PartNone
		}
		parts = append(parts, out)
	}
	return parts
}

// caveats says what the comparison of a part does not cover. records is parallel to list.
func caveats(v fsm.View, list []*fsm.Experiment, x api.ComparedPart, records []record) (notes []message.Message) {
	var unrecorded, unread, guessed []uint64
	var failure error
	var directories, tags, snapshots []string
	for i, e := range list {
		switch r := records[i]; {
		case errors.Is(r.err, errNotRecorded):
			unrecorded = append(unrecorded, e.ID)
		case r.err != nil:
			unread = append(unread, e.ID)
			failure = r.err
		case r.guessed:
			guessed = append(guessed, e.ID)
		}
		asked := v.Spec(e)
		directories = append(directories, asked.LocalData...)
		if asked.Image != "" && !strings.Contains(asked.Image, "@sha256:") {
			tags = append(tags, asked.Image)
		}
		if digests := snapshotsOf(v, e); digests != "" {
			snapshots = append(snapshots, digests)
		}
	}
	distinct := func(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }
	name := analysis.PartNames(x.Kind)[0]
	if len(unrecorded) > 0 {
		notes = append(notes, message.New("comparison.unrecorded", "part", name, "experiments", analysis.ListIDs(unrecorded)))
	}
	if len(unread) > 0 {
		notes = append(notes, message.New("comparison.unread", "part", name, "experiments", analysis.ListIDs(unread), "error", failure))
	}
	if len(guessed) > 0 {
		notes = append(notes, message.New("comparison.guessed", "experiments", analysis.ListIDs(guessed)))
	}
	switch {
	case len(list) == 1:
	case x.Kind == api.PartPackages && x.Verdict != api.PartDifferent && len(distinct(snapshots)) > 1:
		notes = append(notes, message.New("comparison.snapshots"))
	case x.Kind == api.PartData && len(directories) > 0:
		notes = append(notes, message.New("comparison.local_data", "directories", table.Offer(distinct(directories))))
	case x.Kind == api.PartImage && len(distinct(tags)) < len(tags):
		notes = append(notes, message.New("comparison.image_name"))
	}
	return notes
}

// Setups implements table.Source.
func (s *Handlers) Setups(ctx context.Context, p *present.Presenter, list []*fsm.Experiment) []api.Setup {
	setups := make([]api.Setup, len(list))
	for i := range setups {
		setups[i] = api.Setup{}
	}
	for _, x := range s.setupParts() {
		for i, r := range s.records(ctx, p, list, x, setupTime, &s.fingerprints) {
			if r.id != "" {
				setups[i][x.kind] = r.id
			}
		}
	}
	for i, e := range list {
		if p.Evaluated(e) != nil { // each seed has its own checkpoint
			setups[i][api.PartData] = dataOf(p.View.Spec(e), nil).id
		}
	}
	return setups
}

// records returns each run's record of a part, and reads each source once. With a cache, only the
// fingerprints are certain to be set.
func (s *Handlers) records(ctx context.Context, p *present.Presenter, list []*fsm.Experiment, x part, limit time.Duration, cache *fingerprintCache) []record {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	all := make([]record, len(list))
	bySource := map[string][]int{}
	for i, e := range list {
		if x.source == nil || x.source(p, e) == "" {
			all[i] = x.read(ctx, p, e)
		} else {
			bySource[x.source(p, e)] = append(bySource[x.source(p, e)], i)
		}
	}
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for source, members := range bySource {
		g.Go(func() error {
			withFiles := slices.IndexFunc(members, func(i int) bool { return hasFiles(p.View, list[i]) })
			r := s.readSource(ctx, p.View, list[members[max(withFiles, 0)]], x, source, cache)
			for _, i := range members {
				all[i] = r
			}
			return nil
		})
	}
	_ = g.Wait() // errors are in the records
	return all
}

// readSource returns the record of e, which has the given source. cache may be nil.
func (s *Handlers) readSource(ctx context.Context, v fsm.View, e *fsm.Experiment, x part, source string, cache *fingerprintCache) record {
	if id, known := cache.get(source, s.Cluster.Now()); known {
		return record{id: id}
	}
	unread := api.Unread + fingerprint(source)
	if ctx.Err() != nil { // not cached, so that the next request continues here
		return record{id: unread, err: ctx.Err()}
	}
	r := x.read(ctx, present.New(v), e) // a Presenter is not safe for concurrent use
	var expires time.Time
	// Another run may have the list of an environment snapshot.
	if r.err != nil && (!errors.Is(r.err, errNotRecorded) || snapshotsOf(v, e) != "") {
		r.id = unread
		expires = s.Cluster.Now().Add(retryTime)
	}
	if !errors.Is(ctx.Err(), context.Canceled) && (r.err == nil || hasFiles(v, e)) {
		cache.put(source, cachedFingerprint{r.id, expires})
	}
	return r
}

// fingerprintCache holds fingerprints by source. It is cleared when it is full. A nil cache holds
// nothing.
type fingerprintCache struct {
	mu      sync.Mutex
	entries map[string]cachedFingerprint
}

type cachedFingerprint struct {
	id      string
	expires time.Time // zero for never
}

func (c *fingerprintCache) get(source string, now time.Time) (id string, known bool) {
	if c == nil {
		return "", false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x, known := c.entries[source]
	return x.id, known && (x.expires.IsZero() || now.Before(x.expires))
}

func (c *fingerprintCache) put(source string, x cachedFingerprint) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil || len(c.entries) >= maxCachedSources {
		c.entries = map[string]cachedFingerprint{}
	}
	c.entries[source] = x
}
