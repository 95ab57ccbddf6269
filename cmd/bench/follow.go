package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/ui/api/client"
)

// followPart measures how soon a line of output is seen on another node, and whether a job that prints very much is slowed or loses anything.
type followPart struct {
	b      *bench
	lines  int
	length time.Duration
}

func (b *bench) followCommand() *cobra.Command {
	p := followPart{b: b}
	c := b.part("follow", "Measure log streaming latency across nodes, and a job that prints 100 MB/s", func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.lines, "lines", 200, "number of lines to time")
	c.Flags().DurationVar(&p.length, "length", 10*time.Second, "how long the job prints 100 MB/s")
	lab.RequirePositive(c, "lines", &p.lines)
	lab.RequireDuration(c, "length", &p.length)
	return c
}

const (
	pourRate  = 100 << 20 // bytes a second
	pourPiece = 1 << 20
	linePause = 40 * time.Millisecond
)

// pour is the program "pour FILE LINES DURATION" that a job runs: lines with the time, then very much, then how long that took, into FILE.
func pour(args []string, stdout, stderr io.Writer) int {
	if len(args) != 3 {
		fmt.Fprintln(stderr, "usage: pour FILE LINES DURATION")
		return 2
	}
	lines, err1 := strconv.Atoi(args[1])
	length, err2 := time.ParseDuration(args[2])
	if err := errors.Join(err1, err2); err != nil {
		fmt.Fprintln(stderr, "pour:", err)
		return 2
	}
	for range lines {
		<-time.After(linePause)
		if _, err := fmt.Fprintf(stdout, "at %d\n", time.Now().UnixNano()); err != nil {
			return 1
		}
	}
	piece := bytes.Repeat([]byte("0123456789abcdef0123456789abcde\n"), pourPiece/32)
	began, most := time.Now(), time.Duration(0)
	pieces := int(length.Seconds() * pourRate / pourPiece)
	for i := range pieces {
		<-time.After(time.Until(began.Add(time.Duration(i) * time.Second * pourPiece / pourRate)))
		before := time.Now()
		if _, err := stdout.Write(piece); err != nil {
			return 1
		}
		most = max(most, time.Since(before))
	}
	said := fmt.Sprintf("%d %d %d", pieces*pourPiece, time.Since(began).Milliseconds(), most.Milliseconds())
	if err := os.WriteFile(args[0], []byte(said), 0o600); err != nil {
		fmt.Fprintln(stderr, "pour:", err)
		return 1
	}
	return 0
}

func (p followPart) measure(ctx context.Context) error {
	return p.b.withLab(ctx, 2, nil, func(ctx context.Context, l *lab.Cluster) {
		file := filepath.Join(p.b.Dir, "poured")
		d, host, other := runOne(ctx, l, []string{p.b.Self, "pour", file, strconv.Itoa(p.lines), p.length.String()})
		l.Must(p.watch(ctx, l.Client(other), d.ID))
		l.Must(p.poured(ctx, l.Client(host), d.ID, other, file))
		l.Must(p.b.peakMemory("follow", host, other))
	})
}

// watch follows the output on the other node, and counts it to the last byte.
func (p followPart) watch(ctx context.Context, c *client.Client, id uint64) error {
	const name = "log line to a reader on another node"
	p.b.r.figure(row{Part: "follow", Name: name, Unit: "ms"})
	var rest []byte
	total, timed := int64(0), 0
	_, err := c.FollowLogs(ctx, id, client.LogOptions{}, func(piece client.LogPiece) error {
		now := time.Now()
		total += int64(len(piece.Data))
		if timed == p.lines {
			return nil
		}
		rest = append(rest, piece.Data...)
		for {
			line, after, whole := bytes.Cut(rest, []byte("\n"))
			if !whole {
				return nil
			}
			rest = after
			var at int64
			if _, err := fmt.Sscanf(string(line), "at %d", &at); err != nil {
				return nil
			}
			p.b.r.add("follow", name, float64(now.Sub(time.Unix(0, at)).Microseconds())/1000)
			timed++
		}
	})
	if err != nil {
		return fmt.Errorf("follow the output: %w", err)
	}
	p.b.Logf("follow: timed %d lines, received %d bytes", timed, total)
	return nil
}

// poured reads what the job said of itself, and waits until the copy of its output is whole.
func (p followPart) poured(ctx context.Context, c *client.Client, id uint64, other *lab.Node, file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("read the job's statistics: %w", err)
	}
	var size, took, most float64
	if _, err := fmt.Sscan(string(data), &size, &took, &most); err != nil {
		return fmt.Errorf("read the job's statistics: %w", err)
	}
	p.b.r.figure(row{Part: "follow", Name: "run time of a job that prints 100 MB/s", Unit: "% of expected"})
	p.b.r.add("follow", "run time of a job that prints 100 MB/s", 100*took/float64(p.length.Milliseconds()))
	p.b.Logf("follow: the job printed %.0f bytes in %.0f ms; its slowest write took %.0f ms", size, took, most)
	began := time.Now()
	m := &mirrored{other: other}
	err = processes.Until(ctx, "the copy of the output to be complete", func() (bool, error) {
		if d, err := c.Get(ctx, id); err != nil || !d.Status.Ended() {
			return false, err
		}
		files, err := c.Files(ctx, client.FilesQuery{ID: id})
		return files.Copies > 0, err
	})
	if err != nil {
		return err
	}
	p.b.Logf("follow: the copy was complete %.1f s later, with %d bytes of chunks", time.Since(began).Seconds(), m.stored())
	return nil
}
