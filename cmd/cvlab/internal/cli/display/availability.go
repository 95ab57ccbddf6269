package display

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Availability fetches when GPUs become available. It only supplements other output, so the
// result is empty if the request fails.
func Availability(ctx context.Context, c *client.Client) api.Availability {
	free, err := c.Availability(ctx)
	if err != nil {
		return api.Availability{Free: []api.FreeGPUs{}}
	}
	return free
}

// AvailabilityText describes when GPUs become available. It is empty if no time is known.
func AvailabilityText(free api.Availability, now time.Time) string {
	if len(free.Free) == 0 {
		return ""
	}
	return "Available on one machine: " + free.Text(now)
}

// PrintAvailability prints AvailabilityText as a line, unless it is empty.
func PrintAvailability(ios *term.IO, free api.Availability, now time.Time) {
	if text := AvailabilityText(free, now); text != "" {
		term.PrintText(ios.Stdout, "", text)
	}
}
