package consensus

import "testing"

func TestTheLineOfSuccessors(t *testing.T) {
	for _, c := range []struct {
		id   string
		turn int
		ok   bool
	}{{"a", 0, true}, {"c", 1, true}, {"e", 2, true}, {"b", 0, false}, {"x", 0, false}} {
		turn, ok := turnOf(c.id, "b", []string{"e", "a", "b", "c"})
		if ok != c.ok || (ok && turn != c.turn) {
			t.Errorf("turn of %s: %d, %v; want %d, %v", c.id, turn, ok, c.turn, c.ok)
		}
	}
}
