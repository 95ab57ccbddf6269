package server

import (
	"net/http"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// usage tells what people have used of GPUs, and how long they waited for them.
func (s *Server) usage(w http.ResponseWriter, r *http.Request) error {
	now := s.Cluster.Now()
	q, err := present.ParseUsageQuery(r.URL.Query(), now)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, present.Usage(s.View(r), q, now))
}

// usageLag is how far behind now the usage of what runs is told to Prometheus. The end of an attempt is reported by its process's own clock, a
// little less than this machine's clock said before; and a counter that goes back by a second counts twice from there on.
const usageLag = 10 * time.Second

// counters keeps the greatest value that each counter has told, so that none goes back where clocks differ by more than usageLag.
type counters struct {
	mu   sync.Mutex
	told map[string]float64
}

func (c *counters) rise(series string, v float64) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.told == nil {
		c.told = map[string]float64{}
	}
	v = max(v, c.told[series])
	c.told[series] = v
	return v
}

// whose is a person in a project.
type whose struct{ user, project string }

// usedHere sums up what attempts have used of this machine since it is a member. running says who has some now.
func (s *Server) usedHere(v fsm.View) (used map[whose]fsm.Used, running map[whose]bool) {
	used, running = map[whose]fsm.Used{}, map[whose]bool{}
	v.Usage(0, s.Cluster.Now().Add(-usageLag), func(k fsm.UsageKey, u fsm.Used) {
		if k.Node == s.o.NodeID {
			sum := used[whose{k.User, k.Project}]
			sum.Add(u)
			used[whose{k.User, k.Project}] = sum
		}
	})
	for a := range v.Open(s.o.NodeID) {
		if e := v.Experiment(a.Experiment); e != nil {
			running[whose{e.User, e.Project}] = true
		}
	}
	return used, running
}
