package recovery

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// askLimit bounds how long a node that does not run waits for the answers of the others.
const askLimit = 5 * time.Second

// askPeers asks the other members over the mesh, for a node that does not run.
func askPeers(ctx context.Context, o RecoverOptions, f membership.ClusterFile, v fsm.View) []PeerState {
	peers := peersOf(f, v, o.Identity.ID())
	if len(peers) == 0 {
		return nil
	}
	fail := func(err error) []PeerState {
		for i := range peers {
			peers[i].Err = err
		}
		return peers
	}
	members := membership.NewPeerList()
	if f.Phase == "" {
		f.ID, _, f.Epoch = v.Cluster()
	}
	members.Set(f)
	m, err := mesh.Listen(mesh.Options{Addr: "127.0.0.1:0", Identity: o.Identity, Logger: o.Logger, Membership: members})
	if err != nil {
		return fail(err)
	}
	defer m.Close()
	m.Open(joinproto.Protocol)
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	var asking sync.WaitGroup
	for i := range peers {
		asking.Go(func() { peers[i].ask(ctx, m) })
	}
	asking.Wait()
	return peers
}

func (p *PeerState) ask(ctx context.Context, m *mesh.Mesh) {
	conn, err := m.Dial(ctx, p.ID, p.Addr, joinproto.Protocol)
	if err != nil {
		p.Err = err
		return
	}
	defer conn.Close()
	a, err := joinproto.Ask(ctx, conn, joinproto.Request{Op: joinproto.OpStatus})
	switch {
	case err != nil:
		p.Err = err
	case a.Status == joinproto.StatusRemoved:
		p.Err = joinproto.ErrRemoved
	case a.Status == joinproto.StatusOutdated:
		p.Epoch = a.Epoch
	case a.Status != joinproto.StatusOK || a.Log == nil:
		p.Err = errors.New(a.Error)
	default:
		p.Last, p.Term, p.Leader, p.Epoch = a.Log.Last, a.Log.Term, a.Log.Leader, a.Epoch
	}
}
