package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

// follow runs scenarios one after the other on one cluster. After one that failed the next gets a new cluster.
func (p runner) follow(ctx context.Context, all []scenario, follow []int, verdicts []verdict, round uint64) {
	var f *faultLab
	for _, i := range follow {
		if ctx.Err() != nil {
			break
		}
		// Each scenario has dice of its own: the same ones whatever runs beside it.
		rnd := rand.New(rand.NewPCG(p.seed, round<<8+uint64(i)))
		f = p.once(ctx, f, all[i], &verdicts[i], rnd)
	}
	if err := f.end(); err != nil {
		v := &verdicts[follow[len(follow)-1]]
		v.fail(fmt.Errorf("stop the cluster: %w", err))
	}
}

// scenarioLimit bounds one run of one scenario, beyond the time that all have.
const scenarioLimit = 12 * time.Minute

// once runs one scenario and gives the cluster for the next one, nil if that needs a new one.
func (p runner) once(ctx context.Context, f *faultLab, s scenario, v *verdict, rnd *rand.Rand) *faultLab {
	limit := scenarioLimit
	if !p.end.IsZero() {
		limit += max(0, time.Until(p.end))
	}
	// The sweep does not stop at the end, and its long form takes longer than scenarioLimit.
	if short := shortForm(); limit < 4*scenarioLimit {
		p.times.sweep = short.sweep
		p.times.sweepKills = short.sweepKills
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errors.New("the scenario timed out"))
	defer cancel()
	began := time.Now()
	var got outcome
	var err error
	if f == nil {
		f, err = p.newLab(ctx, s.on)
	}
	if err == nil {
		got, err = p.inLab(ctx, f.Cluster, s, rnd)
	}
	v.Runs++
	v.Faults += got.faults
	v.Worst = max(v.Worst, lab.Millis(got.worst))
	if err != nil {
		if f != nil && ctx.Err() == nil {
			err = errors.Join(err, f.LogTails())
		}
		v.fail(errors.Join(err, f.end()))
		f = nil
	}
	p.h.Logf("%s %s: %d faults, %s %s ms; took %.0f s: %s", s.id, s.does, got.faults, s.figure, lab.FormatNumber(lab.Millis(got.worst)), time.Since(began).Seconds(), v.word())
	return f
}

// inLab does one scenario's faults and makes all checks.
func (p runner) inLab(ctx context.Context, l *lab.Cluster, s scenario, rnd *rand.Rand) (got outcome, err error) {
	err = l.Try(ctx, func(ctx context.Context) {
		bed := p.newBed(l, s.id, rnd)
		defer func() { got = bed.got }()
		bed.checker.begin(ctx)
		s.run(ctx, bed, p.times)
		bed.checker.checkAll(ctx)
	})
	return got, err
}

// faultLab is a cluster with what it stands on.
type faultLab struct {
	*lab.Cluster
	h *lab.Network
}

// Leases of clusters of the short kind, as the hidden setting names them.
const (
	shortLease  = 6 * time.Second
	shortMargin = time.Second
	// leaseWait is how long a worker must be silent before its attempts may go on elsewhere.
	leaseWait = shortLease + shortLease*2/100 + shortMargin + 5*time.Second
)

func (p runner) newLab(ctx context.Context, k kind) (f *faultLab, err error) {
	number := int(p.h.Clusters.Add(1))
	f = &faultLab{}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("start %d nodes: %w", k.nodes, err), f.h.Remove())
			f = nil
		}
	}()
	if k.net {
		if f.h, err = lab.NewNetwork(ctx, number, k.nodes); err != nil {
			return f, err
		}
	}
	o := lab.Options{
		Program: p.h.Program, Dir: filepath.Join(p.h.Dir, "faults"+strconv.Itoa(number)), Nodes: k.nodes, GPUs: p.h.GPUs,
		Args: append([]string{"--cpu-slots", "4"}, p.h.NodeArgs...), Network: f.h, DetectAddress: k.finds, HTTP: sharedHTTP(), Disks: lab.NewDisks(k.disks),
		Env: []string{"CVLAB_TEST_ANY_FILESYSTEM=1"},
	}
	if k.short {
		o.Env = append(o.Env, fmt.Sprintf("CVLAB_TEST_LEASE=%s,%s", shortLease, shortMargin))
	}
	if k.forgetful {
		o.Env = append(o.Env, "CVLAB_TEST_FORGET="+shortForget.String())
	}
	if k.disks == lab.SmallDisks || k.disks == lab.PowerDisks {
		o.Env = append(o.Env, "CVLAB_TEST_DISK=1MiB,4MiB")
	}
	if err := os.Mkdir(o.Dir, 0o700); err != nil {
		return f, fmt.Errorf("create the cluster directory: %w", err)
	}
	f.Cluster, err = lab.Start(ctx, o)
	return f, err
}

// end ends the cluster and takes its network away; nil has none.
func (f *faultLab) end() error {
	if f == nil {
		return nil
	}
	defer f.Options.HTTP.CloseIdleConnections()
	return errors.Join(f.Close(), f.h.Remove())
}

// sharedHTTP keeps few connections, and not for long: what the nodes hold open for this program must not look like a leak
// of theirs.
func sharedHTTP() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: (&net.Dialer{Timeout: 3 * time.Second}).DialContext, ResponseHeaderTimeout: 15 * time.Second,
		MaxIdleConnsPerHost: 8, IdleConnTimeout: 2 * time.Second,
	}}
}
