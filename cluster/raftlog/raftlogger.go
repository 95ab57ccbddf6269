package raftlog

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// raftLog forwards raft's log output to slog. Raft logs routine events at INFO (each election, each
// peer), so its INFO becomes DEBUG, and only warnings and errors retain their level.
type raftLog struct{ slog *slog.Logger }

func NewRaftLogger(l *slog.Logger) hclog.Logger {
	// Only the sink writes output.
	log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Off})
	log.RegisterSink(raftLog{l})
	return log
}

// repeated reports whether msg is one that raft logs at ERROR several times a second for as long as
// a peer is offline. The cluster's member status already reports that once.
func repeated(msg string) bool {
	for _, begin := range []string{
		"failed to heartbeat to", "failed to appendEntries to", "failed to make request", "failed to contact",
		"failed to decode incoming command", "appendEntries rejected, sending older logs", "failed to get previous log",
	} {
		if strings.HasPrefix(msg, begin) {
			return true
		}
	}
	return false
}

// Accept implements hclog.SinkAdapter.
func (l raftLog) Accept(name string, level hclog.Level, msg string, args ...any) {
	rank := slog.LevelDebug
	switch {
	case repeated(msg):
	case level == hclog.Error:
		rank = slog.LevelError
	case level == hclog.Warn:
		rank = slog.LevelWarn
	}
	if !l.slog.Enabled(context.Background(), rank) {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	l.slog.Log(context.Background(), rank, name+": "+msg, args...)
}
