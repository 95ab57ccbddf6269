package vault

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// safes creates vaults for machines that share one state. The first machine founds the cluster.
type safes struct {
	t     *testing.T
	state *fsm.State
	index uint64
	log   strings.Builder
}

func (s *safes) commit(_ context.Context, e fsm.Entry) (fsm.Result, error) {
	e.At = time.Now()
	data, err := fsm.Encode(e)
	if err != nil {
		return fsm.Result{}, err
	}
	s.log.Write(data)
	s.index++
	return s.state.Apply(s.index, data)
}

func (s *safes) do(c fsm.Command) {
	s.t.Helper()
	if r, err := s.commit(s.t.Context(), fsm.Entry{By: "ana", Command: c}); err != nil || r.Refused() {
		s.t.Fatal(c.Kind(), err, r.Message)
	}
}

func (s *safes) add(name string) *Vault {
	s.t.Helper()
	id, _, err := mesh.LoadOrCreateIdentity(filepath.Join(s.t.TempDir(), "key"))
	if err != nil {
		s.t.Fatal(err)
	}
	key, err := SealKey(id)
	if err != nil {
		s.t.Fatal(err)
	}
	n := fsm.Node{ID: id.ID(), Name: name, SealKey: key.PublicKey().Bytes()}
	if s.index == 0 {
		s.do(&fsm.Found{Version: fsm.Newest, Cluster: "c", Name: "lab", Node: n})
		s.do(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: []byte("sixteen bytes ok"), Uses: 9}})
	} else {
		s.do(&fsm.Admit{Node: n, Access: "j"})
	}
	return &Vault{Key: key, Self: id.ID(), State: s.state, Commit: s.commit, Logger: slog.New(slog.DiscardHandler)}
}

func (s *safes) set(from *Vault, name fsm.SecretName, value string) {
	s.t.Helper()
	copies, err := from.Seal(name, value)
	if err != nil {
		s.t.Fatal(err)
	}
	s.do(&fsm.SetSecret{Secret: name, Copies: copies})
}

// Every machine, including one that joined late, can open a run's secrets, and losing any one
// machine loses no secret. The log never contains a plaintext value.
func TestEveryMachineOpensSecrets(t *testing.T) {
	s := &safes{t: t, state: fsm.New()}
	a := s.add("a")
	b := s.add("b")
	s.set(a, fsm.SecretName{User: "ana", Name: "KEY"}, "canary-own")
	s.set(b, fsm.SecretName{Project: "cats", Name: "KEY"}, "canary-shared")
	s.set(b, fsm.SecretName{Project: "cats", Name: "DB"}, "canary-db")
	s.set(b, fsm.SecretName{User: "bob", Name: "OTHER"}, "canary-bob")
	c := s.add("c")
	if _, err := c.Values("ana", "cats"); err == nil {
		t.Error("a new machine opens what was not sealed for it")
	}
	s.do(&fsm.Remove{Node: a.Self, Off: true})
	if err := b.share(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.do(&fsm.Remove{Node: b.Self, Off: true})
	for run, want := range map[[2]string]string{
		{"ana", "cats"}: "map[DB:canary-db KEY:canary-own]", {"bob", "cats"}: "map[DB:canary-db KEY:canary-shared OTHER:canary-bob]", {"ana", "dogs"}: "map[KEY:canary-own]", {"eve", ""}: "map[]",
	} {
		if got, err := c.Values(run[0], run[1]); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s gets %v, %v; want %s", run, got, err, want)
		}
	}
	if got, _ := a.Values("ana", "cats"); len(got) > 0 {
		t.Errorf("a removed machine opens %v", got)
	}
	var snapshot strings.Builder
	if err := s.state.View().Write(&snapshot); err != nil || strings.Contains(snapshot.String()+s.log.String(), "canary") {
		t.Errorf("the log or a snapshot has a value: %v", err)
	}
	// A ciphertext is valid only for its own secret.
	x := *s.state.View().Secret(fsm.SecretName{User: "ana", Name: "KEY"})
	x.User = "bob"
	if value, err := c.Open(&x); err == nil {
		t.Errorf("bob gets %q", value)
	}
}

func TestAnEarlierMailPasswordGetsSealed(t *testing.T) {
	s := &safes{t: t, state: fsm.New()}
	a, b := s.add("a"), s.add("b")
	server := "smtp://me%40lab:canary%2F%40@mail.example:587"
	s.do(&fsm.SetDelivery{MailServer: &server})
	seal := func(v *Vault, want string) {
		t.Helper()
		if err := v.sealMailPassword(t.Context()); err != nil || s.state.View().Delivery().MailServer != want {
			t.Fatalf("the state has %+v, want %s; %v", s.state.View().Delivery(), want, err)
		}
	}
	s.do(&fsm.Admit{Node: fsm.Node{ID: "restored", Name: "restored"}, Access: "j"})
	// It would have no copy itself.
	seal(&Vault{Self: "restored", State: s.state, Commit: s.commit}, server)
	for _, v := range []*Vault{a, b} {
		seal(v, "smtp://me%40lab@mail.example:587")
		if got, err := v.Value(fsm.MailPassword()); got != "canary/@" {
			t.Errorf("the password is %q, %v", got, err)
		}
	}
	if got, err := a.Values("", ""); len(got) > 0 || err != nil {
		t.Errorf("a run gets %v, %v", got, err)
	}
}
