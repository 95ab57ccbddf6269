package membership

import (
	"testing"
	"time"
)

func TestAgree(t *testing.T) {
	right := time.Date(2026, 12, 20, 7, 0, 0, 0, time.UTC)
	ahead := right.AddDate(11, 0, 0)
	dead := time.Date(2000, 1, 1, 0, 3, 0, 0, time.UTC)
	for _, c := range []struct {
		name     string
		own      time.Time
		others   []time.Time
		expected time.Time
		now      time.Time
		most     bool
	}{
		{"a single machine goes by its own", right, nil, ahead, right, true},
		{"three agree, and nobody's clock jumps for it", right, []time.Time{right.Add(time.Second), right.Add(-2 * time.Second)}, right, right, true},
		{"one of three is ahead", right, []time.Time{ahead, right}, right, right, true},
		{"this one of three is ahead", ahead, []time.Time{right, right}, right, right, true},
		{"the state is ahead, and most clocks are not", ahead, []time.Time{right, right}, ahead, right, true},
		{"this one of five is minutes behind", right.Add(-5 * time.Minute), []time.Time{right, right, right, right}, right, right, true},
		{"two differ, and one goes on with the state", ahead, []time.Time{right}, right.Add(-time.Hour), right, false},
		{"two differ, and nothing is known yet", right, []time.Time{ahead}, time.Time{}, right, false},
		{"most have lost their battery", dead, []time.Time{dead, right}, right, right, true},
		{"all have lost their battery", dead, []time.Time{dead, dead}, right, dead, false},
		{"everybody says something else", ahead, []time.Time{right, right.Add(time.Hour)}, right.Add(-time.Minute), right, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			now, most := agree(c.own, append(c.others, c.own), c.expected)
			if !now.Equal(c.now) || most != c.most {
				t.Errorf("%v, %t; want %v, %t", now, most, c.now, c.most)
			}
		})
	}
}
