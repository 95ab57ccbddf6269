package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/ui/api"
)

// travelPart measures how datasets and environments reach other machines.
type travelPart struct {
	b           *bench
	rows        []string
	rounds      int
	scale       float64
	link        int    // Mbit/s, for the row "five"
	environment string // a conda environment
	module      string // the Python module that its jobs import
}

var travelRows = []string{"one", "five", "cold", "warm", "change", "many"}

func (b *bench) travelCommand() *cobra.Command {
	p := travelPart{b: b}
	c := b.part("travel", "Measure copying datasets and environments to other nodes, compared with rsync over ssh and conda-pack (needs root)",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().StringSliceVar(&p.rows, "rows", travelRows, "the measurements to take")
	c.Flags().IntVar(&p.rounds, "rounds", 3, "number of rounds; five and many run once")
	c.Flags().Float64Var(&p.scale, "scale", 1, "factor for the number of files and the size of the large file")
	c.Flags().IntVar(&p.link, "link", 200, "rate of each link in the row five, in Mbit/s")
	c.Flags().StringVar(&p.environment, "environment", os.Getenv("CVLAB_FRAMEWORKS"), "conda environment for the rows cold and warm")
	c.Flags().StringVar(&p.module, "import", "torch", "Python module that jobs import from the environment")
	lab.RequirePositive(c, "rounds", &p.rounds)
	lab.RequirePositive(c, "link", &p.link)
	lab.Validate(c, func() error {
		if !(p.scale > 0 && p.scale <= 100) {
			return lab.Usagef("--scale must be above 0 and at most 100")
		}
		for _, name := range p.rows {
			if !slices.Contains(travelRows, name) {
				return lab.Usagef("unknown row %q: choose from %s", name, strings.Join(travelRows, ", "))
			}
		}
		return nil
	})
	return c
}

func (p travelPart) measure(ctx context.Context) error {
	if err := lab.CanCreateNetwork(); err != nil {
		return lab.Usagef("travel needs network namespaces: %v", err)
	}
	for _, program := range []string{"rsync", "ssh", sshdPath, "tc", "nsenter"} {
		if _, err := exec.LookPath(program); err != nil {
			return lab.Usagef("travel requires %s; run apt install rsync openssh-server iproute2 util-linux", program)
		}
	}
	if p.environment != "" {
		var err error
		p.environment, err = filepath.Abs(p.environment)
		if err != nil {
			return fmt.Errorf("find the environment: %w", err)
		}
	}
	rows := map[string]func(*travelLab, context.Context) error{
		"one": (*travelLab).one, "five": (*travelLab).toFiveHosts, "cold": (*travelLab).cold,
		"warm": (*travelLab).warm, "change": (*travelLab).change, "many": (*travelLab).many,
	}
	for _, name := range p.rows {
		if (name == "cold" || name == "warm") && p.environment == "" {
			p.b.r.skip("%s is skipped; pass --environment with a conda environment that has %s", name, p.module)
			continue
		}
		hosts := 2
		if name == "five" {
			hosts = 6
		}
		if err := p.withHosts(ctx, hosts, rows[name]); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// scaled returns n times the scale, and at least 1.
func (p travelPart) scaled(n int) int { return max(1, int(float64(n)*p.scale)) }

// record adds a sample to a figure, which is declared with its first sample.
func (p travelPart) record(name, unit string, value float64, bars ...bar) {
	p.b.r.figure(row{Part: "travel", Name: name, Unit: unit, Bars: bars})
	p.b.r.add("travel", name, value)
	p.b.Logf("travel: %s: %s %s", name, lab.FormatNumber(value), unit)
}

func (p travelPart) recordPeer(name, peer string, value float64) {
	p.b.r.compare("travel", name, peer, value)
	p.b.Logf("travel: %s, %s: %s", name, peer, lab.FormatNumber(value))
}

// alternate calls both functions. The round decides which comes first.
func alternate(round int, ours, theirs func() error) error {
	if round%2 == 1 {
		ours, theirs = theirs, ours
	}
	if err := ours(); err != nil {
		return err
	}
	return theirs()
}

// timed returns the seconds that f takes. It first flushes what earlier steps have written.
func timed(f func() error) (float64, error) {
	unix.Sync()
	began := time.Now()
	err := f()
	return time.Since(began).Seconds(), err
}

// standard writes the dataset of 200,000 small files and one of 2 GiB.
func (t *travelLab) standard(ctx context.Context) error {
	if err := t.writeFiles(ctx, t.scaled(200_000), 1, 0, smallSize); err != nil {
		return err
	}
	return writeNoise(filepath.Join(t.data, "large.bin"), 1, t.scaled(2<<30))
}

// copyToFirst registers the dataset in a new cluster, and returns the seconds that it takes to
// reach n other nodes.
func (t *travelLab) copyToFirst(ctx context.Context, n int) (seconds float64, err error) {
	err = t.withNodes(ctx, func(ctx context.Context, l *lab.Cluster) {
		t.register(ctx, l)
		seconds = t.sync(ctx, l, n)
	})
	return seconds, err
}

func (t *travelLab) one(ctx context.Context) error {
	if err := t.standard(ctx); err != nil {
		return err
	}
	const name = "one: copy to one machine"
	for round := range t.rounds {
		var ours, theirs float64
		err := alternate(round,
			func() (err error) { ours, err = t.copyToFirst(ctx, 1); return err },
			func() (err error) { theirs, err = t.rsyncToFirst(ctx, 1); return err })
		if err != nil {
			return err
		}
		t.record(name, "s", ours, bar{Of: sshRsync, Less: 1})
		t.recordPeer(name, sshRsync, theirs)
	}
	return nil
}

func (t *travelLab) toFiveHosts(ctx context.Context) error {
	if err := t.standard(ctx); err != nil {
		return err
	}
	for _, h := range t.hosts {
		if err := h.Limit(ctx, t.link); err != nil {
			return err
		}
	}
	var ours, theirs [2]float64
	for i, n := range []int{1, 5} {
		err := alternate(i,
			func() (err error) { ours[i], err = t.copyToFirst(ctx, n); return err },
			func() (err error) { theirs[i], err = t.rsyncToFirst(ctx, n); return err })
		if err != nil {
			return err
		}
		name := fmt.Sprintf("five: copy to %d at %d Mbit/s", n, t.link)
		t.record(name, "s", ours[i])
		t.recordPeer(name, sshRsync, theirs[i])
	}
	const name = "five: time for five / time for one"
	t.record(name, "x", ours[1]/ours[0], bar{Of: "median", Less: 1.5})
	t.recordPeer(name, sshRsync, theirs[1]/theirs[0])
	return nil
}

func (t *travelLab) cold(ctx context.Context) error {
	pack, err := exec.LookPath(condaPack)
	if err != nil {
		t.b.r.skip("conda-pack is skipped because it is not in PATH; install it from conda-forge")
	}
	name := "cold: submission to import " + t.module + " on an empty machine"
	for round := range t.rounds {
		// Otherwise whoever goes first would fill the page cache for the other.
		if err := readTree(t.environment); err != nil {
			return err
		}
		var ours, theirs float64
		err := alternate(round, func() error {
			return t.withNodes(ctx, func(ctx context.Context, l *lab.Cluster) { ours = t.start(ctx, l, true, t.importing()) })
		}, func() (err error) {
			if pack != "" {
				theirs, err = t.packAndUnpack(ctx, pack)
			}
			return err
		})
		if err != nil {
			return err
		}
		t.record(name, "s", ours, bar{Of: condaPack, Less: 0.5})
		if pack != "" {
			t.recordPeer(name, condaPack, theirs)
		}
	}
	return nil
}

// importing returns a shell command that fails unless the environment's Python works.
func (t *travelLab) importing() string {
	return fmt.Sprintf(`python -c 'import sys, %s; assert sys.prefix == sys.argv[1]' "$CONDA_PREFIX"`, t.module)
}

func (t *travelLab) warm(ctx context.Context) error {
	if err := t.standard(ctx); err != nil {
		return err
	}
	return t.withNodes(ctx, func(ctx context.Context, l *lab.Cluster) {
		t.register(ctx, l)
		flags := []string{"--dataset", travelDataset}
		check := `test -x "$CONDA_PREFIX/bin/python" && test -s data/` + travelDataset + "/large.bin"
		t.start(ctx, l, true, check, flags...)
		for round := range t.rounds {
			var with, without, sent float64
			l.Must(alternate(round, func() (err error) {
				sent, err = t.traffic(func() error { with = t.start(ctx, l, true, check, flags...); return nil })
				return err
			}, func() error { without = t.start(ctx, l, false, "true"); return nil }))
			t.record("warm: time added to submission and start", "s", with-without, bar{Of: "median", Less: 1})
			// Consensus, requests and the run's own files take some tens of kilobytes.
			t.record("warm: all traffic between the hosts", "kB", sent/1e3, bar{Of: "max", Less: 250})
		}
	})
}

// change has no large file, which would hide the cost of the manifest.
func (t *travelLab) change(ctx context.Context) error {
	files := t.scaled(200_000)
	if err := t.writeFiles(ctx, files, 1, 0, smallSize); err != nil {
		return err
	}
	return t.withNodes(ctx, func(ctx context.Context, l *lab.Cluster) {
		size := float64(t.register(ctx, l).Trees[0].Bytes)
		t.sync(ctx, l, 1)
		l.Must(t.rsync(ctx, t.data+"/", 1))
		c := l.Client(l.Nodes[0])
		const name = "change: bytes sent after 1 % of the files changed"
		for round := range t.rounds {
			l.Must(t.writeFiles(ctx, files, 100, round+1, smallSize))
			scan, err := c.UpdateDataset(ctx, travelDataset, api.DatasetUpdate{})
			l.Must(err)
			_, err = c.AwaitScan(ctx, scan, nil)
			l.Must(err)
			ours, err := t.traffic(func() error { t.sync(ctx, l, 1); return nil })
			l.Must(err)
			theirs, err := t.traffic(func() error { return t.rsync(ctx, t.data+"/", 1) })
			l.Must(err)
			t.record(name, "%", 100*ours/size, bar{Of: "max", Less: 3})
			t.recordPeer(name, sshRsync, 100*theirs/size)
		}
	})
}

func (t *travelLab) many(ctx context.Context) error {
	files := t.scaled(1_500_000)
	if err := t.writeFiles(ctx, files, 1, 0, func(int) int { return 200 }); err != nil {
		return err
	}
	name := fmt.Sprintf("many: copy %d files", files)
	err := t.withNodes(ctx, func(ctx context.Context, l *lab.Cluster) {
		var before [2]float64
		for i, m := range l.Nodes {
			var err error
			before[i], _, err = measureMemory(m.Daemon().Process.Pid)
			l.Must(err)
		}
		if got := t.register(ctx, l).Trees[0].Files; got != int64(files) {
			l.Must(fmt.Errorf("%d of %d files were registered", got, files))
		}
		t.record(name, "s", t.sync(ctx, l, 1))
		for i, role := range []string{"source", "receiver"} {
			_, peak, err := measureMemory(l.Nodes[i].Daemon().Process.Pid)
			l.Must(err)
			t.record("many: memory growth of the "+role, "MiB", (peak-before[i])*1e6/(1<<20), bar{Of: "max", Less: 300})
		}
	})
	if err != nil {
		return err
	}
	theirs, err := t.rsyncToFirst(ctx, 1)
	if err == nil {
		t.recordPeer(name, sshRsync, theirs)
	}
	return err
}
