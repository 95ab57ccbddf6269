package membership

import (
	"context"
	"log"
	"log/slog"
	"strings"
)

// lineWriter picks a line's log level from the tag that memberlist prefixes it with: "[WARN]
// memberlist: …".
type lineWriter struct{ slog *slog.Logger }

func newGossipLog(l *slog.Logger) *log.Logger { return log.New(lineWriter{l}, "", 0) }

func (w lineWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	level := slog.LevelDebug
	for tag, rank := range map[string]slog.Level{
		"[ERR] ": slog.LevelWarn, "[ERROR] ": slog.LevelWarn, "[WARN] ": slog.LevelInfo, "[INFO] ": slog.LevelDebug, "[DEBUG] ": slog.LevelDebug,
	} {
		if rest, ok := strings.CutPrefix(text, tag); ok {
			text = rest
			level = rank
			break
		}
	}
	w.slog.Log(context.Background(), level, text)
	return len(line), nil
}
