package gpu

import (
	"errors"

	"github.com/deveronica/cvlab/fsm/message"
)

// errMismatch indicates that the driver's libraries do not match its kernel module, which is the
// state between a driver upgrade and the next reboot. No new program can use a GPU then.
var errMismatch = errors.New("driver/library version mismatch: the NVIDIA driver was upgraded")

// unopenedError indicates a GPU that the driver counts but cannot identify.
type unopenedError struct {
	index  int
	reason string
}

func (e unopenedError) Error() string { return "nvml: " + e.message().String() }

func (e unopenedError) message() message.Message {
	return message.New("gpu.unopened", "gpu", e.index, "error", e.reason)
}

// alertsOf returns the messages for those errors of a probe that belong to no listed GPU.
func alertsOf(err error) (alerts []message.Message) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range joined.Unwrap() {
			alerts = append(alerts, alertsOf(one)...)
		}
		return alerts
	}
	if unopened, ok := errors.AsType[unopenedError](err); ok {
		return []message.Message{unopened.message()}
	}
	if errors.Is(err, errMismatch) {
		return []message.Message{driverUpgraded()}
	}
	return nil
}

func driverUpgraded() message.Message { return message.New("gpu.driver_upgraded") }

// markUpgraded takes GPUs out of service after a driver upgrade.
func markUpgraded(gpus []GPU) {
	for i := range gpus {
		if gpus[i].State != Lost {
			gpus[i].State = Bad
			gpus[i].Trouble = driverUpgraded()
		}
	}
}

// Fault returns why one of the given GPUs does not work, or zero if none is known to be faulty.
func (r Reading) Fault(uuids []string) message.Message {
	for _, uuid := range uuids {
		for _, g := range r.GPUs {
			switch {
			case g.UUID != uuid || (g.State != Bad && g.State != Lost):
			case g.Trouble.IsZero():
				return message.New("gpu.failed", "gpu", g.Index)
			default:
				return g.Trouble
			}
		}
	}
	return message.Message{}
}
