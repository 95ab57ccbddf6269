package supervisor

import (
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// alarm rings at a time of CLOCK_BOOTTIME, and at once when the machine has slept past it: Go's own timers stand still meanwhile.
type alarm struct {
	f     *os.File // a timerfd
	rings chan struct{}
	at    time.Duration
}

func newAlarm() (*alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("create a timer: %w", err)
	}
	return &alarm{f: os.NewFile(uintptr(fd), "alarm"), rings: make(chan struct{}, 1)}, nil
}

// run passes the rings on until ctx ends, and the alarm with it.
func (a *alarm) run(ctx context.Context) {
	stop := context.AfterFunc(ctx, a.close)
	defer stop()
	count := make([]byte, 8)
	for {
		if _, err := a.f.Read(count); err != nil {
			return
		}
		chans.Notify(a.rings) // an earlier one may be pending
	}
}

// set has it ring once, at the given time instead of any that was set before; 0 is never.
func (a *alarm) set(at time.Duration) error {
	if at == a.at {
		return nil
	}
	err := fsutil.WithFD(a.f, func(fd int) error {
		return unix.TimerfdSettime(fd, unix.TFD_TIMER_ABSTIME, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(at))}, nil)
	})
	if err != nil {
		return fmt.Errorf("set the timer: %w", err)
	}
	a.at = at
	return nil
}

func (a *alarm) close() { a.f.Close() }
