package results

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// training simulates a program whose loss depends on the epochs trained, regardless of its step
// numbers.
type training struct {
	learned int     // epochs before the first row
	epochs  int     // epochs to train
	base    int     // the number of its first step
	stride  int     // steps per epoch; 0 means 1
	began   float64 // Unix time; 0 for a file without timestamps
	noise   float64
}

func (r training) file() string {
	b := strings.Builder{}
	b.WriteString("step,time,loss,val_acc\n")
	for i := range r.epochs {
		at := ""
		acc := ""
		epoch := r.learned + i + 1
		if r.began > 0 {
			at = fmt.Sprintf("%.3f", r.began+float64(10*(i+1)))
		}
		if epoch%5 == 0 {
			acc = fmt.Sprint(1 - 1/float64(epoch))
		}
		jump := r.noise * float64((epoch*7919+r.learned)%13-6) / 6
		step := (i + r.base) * max(1, r.stride)
		fmt.Fprintf(&b, "%d,%s,%v,%s\n", step, at, 10/float64(epoch+4)+jump, acc)
	}
	return b.String()
}

// A program that resumes from a checkpoint may restart its step count. If it did not load the
// checkpoint, the restart is genuine.
func TestResumedRunsThatCountAgainHaveOneCurve(t *testing.T) {
	began := seconds(simulationStart)
	whole := func(base, last int) string {
		return fmt.Sprintf("loss: %d to %d, %d values, ", base, last, last-base+1)
	}
	for name, tt := range map[string]struct {
		first, second, third training
		two, three           string // start of the curve after attempts two and three
	}{
		"from 1": {
			training{epochs: 26, base: 1, began: began}, training{learned: 20, epochs: 20, base: 1, began: began + 500}, training{learned: 40, epochs: 10, base: 1, began: began + 900},
			whole(1, 40), whole(1, 50),
		},
		"from 0": {
			training{epochs: 26, began: began}, training{learned: 20, epochs: 20, began: began + 500}, training{learned: 40, epochs: 10, began: began + 900},
			whole(0, 39), whole(0, 49),
		},
		"in steps of 50": {
			training{epochs: 26, base: 1, stride: 50, began: began}, training{learned: 20, epochs: 20, base: 1, stride: 50, began: began + 500}, training{learned: 40, epochs: 10, base: 1, stride: 50, began: began + 900},
			"loss: 50 to 2000, 40 values, ", "loss: 50 to 2500, 50 values, ",
		},
		"noisy": {
			training{epochs: 26, base: 1, began: began, noise: 0.03}, training{learned: 20, epochs: 20, base: 1, began: began + 500, noise: 0.03}, training{learned: 40, epochs: 10, base: 1, began: began + 900, noise: 0.03},
			whole(1, 40), whole(1, 50),
		},
		"only the second counts again": {
			training{epochs: 26, base: 1, began: began}, training{learned: 20, epochs: 20, base: 1, began: began + 500}, training{learned: 40, epochs: 10, base: 21, began: began + 900},
			whole(1, 40), whole(1, 50),
		},
		"without times": {
			training{epochs: 30, base: 1}, training{learned: 20, epochs: 20, base: 1}, training{learned: 40, epochs: 10, base: 1},
			whole(1, 40), whole(1, 50),
		},
		"one epoch so far": {
			training{epochs: 26, base: 1, began: began}, training{learned: 20, epochs: 1, base: 1, began: began + 500}, training{learned: 20, epochs: 1, base: 1, began: began + 900},
			whole(1, 21), "",
		},
		"the checkpoint was not read": {
			training{epochs: 26, base: 1, began: began}, training{epochs: 20, base: 1, began: began + 500}, training{epochs: 50, base: 1, began: began + 900, noise: 0.01},
			whole(1, 20), whole(1, 50),
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			id := m.submit()
			var resumed *fsm.Resumed
			for i, r := range []training{tt.first, tt.second, tt.third} {
				from := simulationStart.Add([]time.Duration{0, 500, 900}[i] * time.Second)
				m.now = from
				a := m.start(id, resumed)
				m.now = from.Add(time.Duration(r.epochs) * 10 * time.Second)
				m.write(a, "a.csv", r.file())
				m.now = from.Add(300 * time.Second)
				m.publish(a, 1, from.Add(204*time.Second)) // after the 20th row
				// Evicts this attempt's first checkpoint.
				for seq := range 2 * fsm.KeptCheckpoints * i {
					m.publish(a, uint64(seq+2), time.Time{})
				}
				m.interrupt(a)
				resumed = &fsm.Resumed{Token: a.Token, Seq: 1}
				if want := []string{"", tt.two, tt.three}[i]; want != "" {
					checkCurve(t, m, m.View().Attempt(a.Token), want)
				}
			}
		})
	}
}

func checkCurve(t *testing.T, m *machine, a *fsm.Attempt, want string) {
	t.Helper()
	q := curves.MetricsRequest{Attempt: a, From: math.Inf(-1), To: math.Inf(1), Points: 1000}
	got, err := curves.Joined(t.Context(), m.charts, q)
	if err != nil {
		t.Fatal(err)
	}
	text := ""
	for _, s := range got.Series {
		text += fmt.Sprintf("%s: %v to %v, %d values, ", s.Key, s.FirstStep, s.LastStep, s.Count)
		for i := range s.Steps {
			if i > 0 && s.Steps[i] <= s.Steps[i-1] {
				t.Errorf("%s goes back to %v", s.Key, s.Steps[i])
			}
			if s.Key == "val_acc" && a.Resumed != nil && i > 0 && s.Values[i] < s.Values[i-1] {
				t.Errorf("%s is %v at %v: pieces of two trainings", s.Key, s.Values[i], s.Steps[i])
			}
		}
	}
	if !strings.HasPrefix(text, want) {
		t.Errorf("attempt %d: got %s; want %s", a.Number, text, want)
	}
	// A window of the curve matches the full curve, wherever an attempt started.
	whole := got.Series[0]
	for _, keys := range [][]string{nil, {"loss"}} {
		q.Keys = keys
		q.From = float64(whole.Steps[len(whole.Steps)/3])
		q.To = float64(whole.Steps[len(whole.Steps)*9/10])
		part, err := curves.Joined(t.Context(), m.charts, q)
		if err != nil || len(part.Series) == 0 {
			t.Fatal(part, err)
		}
		var steps, values []api.Number
		for i, s := range whole.Steps {
			if float64(s) >= q.From && float64(s) <= q.To {
				steps, values = append(steps, s), append(values, whole.Values[i])
			}
		}
		if got := part.Series[0]; fmt.Sprint(got.Steps, got.Values) != fmt.Sprint(steps, values) || got.Count != whole.Count {
			t.Errorf("from %v to %v: steps %v, values %v; want %v, %v", q.From, q.To, got.Steps, got.Values, steps, values)
		}
	}
}
