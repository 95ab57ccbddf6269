package session

import (
	"io"
	"sync"
	"time"
)

const (
	// reportInterval is the minimum time between two reports of activity.
	reportInterval = 100 * time.Millisecond
	// Traffic below quietBytes per quietWindow is not activity. Editors exchange heartbeats of
	// about 1 KiB per minute inside their channels, and a forgotten window must not hold a GPU
	// forever.
	quietBytes  = 4 << 10
	quietWindow = time.Minute
)

// activity reports the use of a connection to the supervisor, for the idle timeout of an
// interactive run. SSH keepalives never reach it.
type activity struct {
	report io.Writer

	mu       sync.Mutex
	reported time.Time
	window   time.Time // start of the window that bytes belongs to
	bytes    int
}

// use records a deliberate action, such as a command or a key press.
func (a *activity) use(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.reported) >= reportInterval {
		a.reported = now
		_, _ = io.WriteString(a.report, "\n") // the supervisor may be exiting
	}
}

// transfer records n bytes that may only be a heartbeat.
func (a *activity) transfer(now time.Time, n int) {
	a.mu.Lock()
	if now.Sub(a.window) >= quietWindow {
		a.window = now
		a.bytes = 0
	}
	a.bytes += n
	busy := a.bytes >= quietBytes
	if busy {
		a.window = now
		a.bytes = 0
	}
	a.mu.Unlock()
	if busy {
		a.use(now)
	}
}

// meter returns a writer that records what is written to w. All traffic of a terminal is activity.
func (a *activity) meter(w io.Writer, terminal bool) io.Writer {
	return writerFunc(func(p []byte) (int, error) {
		if terminal {
			a.use(time.Now())
		} else {
			a.transfer(time.Now(), len(p))
		}
		return w.Write(p)
	})
}

type writerFunc func(p []byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
