package spec

import (
	"encoding/json"
	"math"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/units"
)

// Duration is a time.Duration that is written to JSON as seconds, and read from seconds or from text such as "12h".
type Duration time.Duration

// MarshalJSON writes seconds.
func (d Duration) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(d).Seconds()) }

// UnmarshalJSON reads seconds, or text as Set does; neither negative nor longer than 100 years.
func (d *Duration) UnmarshalJSON(data []byte) error {
	var text string
	if json.Unmarshal(data, &text) == nil {
		if err := d.Set(text); err != nil {
			return message.Err("api.duration_unknown", "duration", message.Clip(text, 50))
		}
		return d.set(time.Duration(*d).Seconds())
	}
	var seconds float64
	if err := json.Unmarshal(data, &seconds); err != nil {
		return message.Err("api.duration_type")
	}
	return d.set(seconds)
}

func (d *Duration) set(seconds float64) error {
	const most = 100 * 365 * 24 * 3600
	if math.IsNaN(seconds) || seconds < 0 || seconds > most {
		return message.Err("api.duration_out_of_range")
	}
	*d = Duration(math.Round(seconds * float64(time.Second)))
	return nil
}

// Set reads a duration as configs and Go write it; with String and Type it makes a flag.
func (d *Duration) Set(text string) error {
	v, err := time.ParseDuration(text)
	if err != nil {
		v, err = units.ParseDuration(text)
		if err != nil {
			return err
		}
	}
	*d = Duration(v)
	return nil
}

// String gives "" for no duration.
func (d *Duration) String() string {
	if *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

// Type names the value in the help of a command.
func (d *Duration) Type() string { return "duration" }
