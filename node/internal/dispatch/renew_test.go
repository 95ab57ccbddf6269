package dispatch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/leader"
	"github.com/deveronica/cvlab/node/internal/peer/peertest"
	"github.com/deveronica/cvlab/node/worker"
)

// confirms is a leader's rule that says yes to the first token, no to the second, has never heard of others, and notes who
// asked.
type confirms struct {
	leads bool
	err   error
	asked []string
}

func (c *confirms) Renew(_ context.Context, node string, tokens []fsm.Token) (leader.Verdict, error) {
	if !c.leads {
		return leader.Verdict{}, leader.ErrNotLeading
	}
	c.asked = append(c.asked, node)
	if c.err != nil {
		return leader.Verdict{}, c.err
	}
	n := len(tokens)
	return leader.Verdict{Valid: tokens[:min(n, 1)], Revoked: tokens[min(n, 1):min(n, 2)], Unknown: tokens[min(n, 2):]}, nil
}

// threeNodes has A, which leads, and B; it gives the renewals of C, which knows the leader by that name.
func threeNodes(t *testing.T, m *peertest.Lab, known string) (*Renewals, *confirms) {
	t.Helper()
	f, rules := fixture.NewReplica(t), &confirms{leads: true}
	serveRenewals(m, peertest.NewMember(f, fixture.NodeA, fixture.NodeA), rules, func() []string { return []string{fixture.NodeB, fixture.NodeC} })
	serveRenewals(m, peertest.NewMember(f, fixture.NodeB, fixture.NodeA), &confirms{}, func() []string { return []string{fixture.NodeA, fixture.NodeC} })
	return serveRenewals(m, peertest.NewMember(f, fixture.NodeC, known), &confirms{}, func() []string { return []string{fixture.NodeB, fixture.NodeA} }), rules
}

func TestRenewalFindsItsWay(t *testing.T) {
	tokens := []fsm.Token{{RecoveryEpoch: 1, Index: 7}, {RecoveryEpoch: 1, Index: 9}, {RecoveryEpoch: 1, Index: 11}}
	for _, c := range []struct {
		name  string
		known string
		cut   [][2]string
		fails bool
		takes time.Duration
	}{
		{"directly", fixture.NodeA, nil, false, 0},
		{"through a member, the leader is out of reach", fixture.NodeA, [][2]string{{fixture.NodeC, fixture.NodeA}}, false, oneWay},
		{"through a member, no leader is known", "", nil, false, 0},
		{"through a member, a leader of the past is known", fixture.NodeB, nil, false, 0},
		{"nowhere", fixture.NodeA, [][2]string{{fixture.NodeC, fixture.NodeA}, {fixture.NodeC, fixture.NodeB}}, true, 2 * oneWay},
		{"not beyond one relay", fixture.NodeA, [][2]string{{fixture.NodeC, fixture.NodeA}, {fixture.NodeB, fixture.NodeA}}, true, 2 * oneWay},
	} {
		t.Run(c.name, func(t *testing.T) {
			peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
				m.Net.Cut = map[[2]string]bool{}
				for _, pair := range c.cut {
					m.Net.Cut[pair] = true
				}
				r, rules := threeNodes(t, m, c.known)
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				v, err := r.Renew(ctx, tokens)
				if took := time.Since(began); took != c.takes {
					t.Errorf("it took %s, want %s", took, c.takes)
				}
				<-time.After(peertest.LostDial) // the connection that is still being made
				if c.fails {
					if err == nil || !cmp.Equal(v, worker.Verdict{}) || len(rules.asked) > 0 {
						t.Errorf("answered %+v, %v", v, err)
					}
					return
				}
				if err != nil || !cmp.Equal(v, worker.Verdict{Valid: tokens[:1], Revoked: tokens[1:2], Unknown: tokens[2:]}) {
					t.Errorf("answered %+v, %v", v, err)
				}
				if !cmp.Equal(rules.asked, []string{fixture.NodeC}) {
					t.Errorf("the leader heard of %v, want the node whose attempts they are", rules.asked)
				}
			})
		})
	}
}

// Half a question's time goes to the first way at most, so that short leases try another one, too.
func TestRenewalInShortTime(t *testing.T) {
	peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
		m.Net.Cut = map[[2]string]bool{{fixture.NodeC, fixture.NodeA}: true}
		r, _ := threeNodes(t, m, fixture.NodeA)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if v, err := r.Renew(ctx, []fsm.Token{{RecoveryEpoch: 1, Index: 7}}); err != nil || len(v.Valid) != 1 {
			t.Errorf("%+v, %v", v, err)
		}
		<-time.After(peertest.LostDial)
	})
}

func TestRenewalIsRefused(t *testing.T) {
	peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
		r, rules := threeNodes(t, m, fixture.NodeA)
		for _, c := range []struct {
			body string
			code int
		}{
			{`{"for":"` + fixture.NodeB + `","relay":true,"tokens":["1-7"]}`, http.StatusForbidden}, // for somebody else, from C
			{`{"for":"` + fixture.NodeC + `","tokens":["seven"]}`, http.StatusBadRequest},
			{`{"for":"` + fixture.NodeC + `","force":true}`, http.StatusBadRequest},
			{`no JSON`, http.StatusBadRequest},
		} {
			resp, err := r.Peers.HTTP.Post("http://"+fixture.NodeA+"/renew", "application/json", bytes.NewReader([]byte(c.body)))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != c.code {
				t.Errorf("%s: %s, want %d", c.body, resp.Status, c.code)
			}
		}
		rules.err = errors.New("no majority")
		if _, err := r.Renew(t.Context(), []fsm.Token{{RecoveryEpoch: 1, Index: 7}}); err == nil || !strings.Contains(fmt.Sprint(err), "no majority") {
			t.Errorf("a leader without a majority: %v", err)
		}
	})
}

// serveRenewals starts a node that handles lease renewals.
func serveRenewals(m *peertest.Lab, member *peertest.Member, rules ruler, others func() []string) *Renewals {
	r := &Renewals{Member: member, Peers: m.Client(member.ID()), Leader: rules, Others: others}
	m.Serve(member.ID(), r.Mount)
	return r
}
