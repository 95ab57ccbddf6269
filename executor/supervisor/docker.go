package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/docker"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
)

// dockerFile lists the clients with which an attempt's own script has created containers.
const dockerFile = "docker.json"

// maxClients limits dockerFile. A script uses one, or a few.
const maxClients = 16

// ownContainers serves the docker command of a job; see package docker.
type ownContainers struct {
	*standing
	listener *net.UnixListener // nil if the job has no such command
	used     atomic.Bool
	warning  sync.Once

	// Only serve uses these.
	clients []docker.Client
	exports exports
}

// listenForDocker must precede the start of the job.
func (s *standing) listenForDocker() *ownContainers {
	c := &ownContainers{standing: s}
	if s.pathIn(docker.DirVariable) == "" {
		return c
	}
	var err error
	if c.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: docker.Socket(Mark(s.rec.Nonce))}); err != nil {
		s.log.Warn("the job's docker command will fail", "error", err)
	}
	return c
}

// serve answers the wrapper of the job in a namespace, until the returned function is called.
func (c *ownContainers) serve(ns namespace) (stop func()) {
	if c.listener == nil {
		return func() {}
	}
	c.exports = exports{rec: c.rec, ns: ns, dataDir: filepath.Dir(filepath.Dir(c.path))}
	return c.observe("serve the job's docker command", func(ctx context.Context) error {
		defer context.AfterFunc(ctx, func() { c.listener.Close() })()
		for {
			conn, err := c.listener.AcceptUnix()
			if errors.Is(err, net.ErrClosed) {
				return nil
			} else if err != nil {
				return err
			}
			r, err := c.answer(conn)
			if err != nil {
				r.Error = err.Error()
			}
			_ = json.NewEncoder(conn).Encode(r) // the wrapper may have been killed
			conn.Close()
		}
	})
}

func (c *ownContainers) answer(conn *net.UnixConn) (r docker.Response, _ error) {
	uid := uint32(os.Geteuid())
	if c.rec.Account != nil {
		uid = c.rec.Account.UID
	}
	if err := checkPeer(conn, uid); err != nil {
		return r, err
	}
	_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
	var file *os.File
	defer func() { file.Close() }()
	var q docker.Request
	if err := json.NewDecoder(io.LimitReader(fileReceiver{conn, &file}, 1<<15)).Decode(&q); err != nil {
		return r, fmt.Errorf("read the request: %w", err)
	}
	if q.Client != nil {
		return r, c.add(*q.Client)
	}
	return c.exports.show(q, file), nil
}

// add records a client durably, since Docker restarts some containers after a reboot.
func (c *ownContainers) add(client docker.Client) error {
	if slices.ContainsFunc(c.clients, func(o docker.Client) bool { return reflect.DeepEqual(o, client) }) {
		return nil
	}
	if len(client.Command) == 0 || len(c.clients) == maxClients {
		return fmt.Errorf("a run can use at most %d different Docker settings", maxClients)
	}
	data, _ := json.Marshal(append(c.clients, client)) // it holds only strings
	if err := atomicfile.Write(filepath.Join(c.path, dockerFile), data, 0o600); err != nil {
		return err
	}
	c.clients = append(c.clients, client)
	c.used.Store(true)
	return nil
}

// note warns in the job's output of a Docker client that has bypassed the wrapper.
func (c *ownContainers) note(p proc.Stat, out io.Writer) {
	if c.listener == nil || !isDockerClient(p) {
		return
	}
	// The wrapper has that name too. The arguments are read first, since they change before it
	// ends.
	args := p.Dir().Args()
	env := p.Dir().Environ()
	isReal := len(args) > 0 && filepath.Base(args[0]) == p.Name
	isKnown := docker.ScriptArgs(env) != nil || docker.IsHelper(args, env)
	if !isReal || len(env) == 0 || isKnown {
		return
	}
	starts := func(word string) bool { return slices.Contains([]string{"run", "exec", "start", "up"}, word) }
	if i := slices.IndexFunc(args, starts); i > 0 {
		c.warning.Do(func() {
			fmt.Fprintf(out, "cvlab: %s\n", message.New("container.not_followed", "command", strings.Join(args[:i+1], " ")))
		})
	}
}

func isDockerClient(p proc.Stat) bool { return p.Name == "docker" || p.Name == "docker-compose" }

// inUse reports whether the job has created containers. c may be nil.
func (c *ownContainers) inUse() bool { return c != nil && c.used.Load() }

// processes returns the processes in the job's own containers. Without root, it finds only those of
// the supervisor's account.
func (c *ownContainers) processes() []proc.Stat {
	if !c.inUse() {
		return nil
	}
	return markedElsewhere(proc.Descendants(os.Getpid()), Mark(c.rec.Nonce))
}

// mayRun reports whether one of the job's own containers may be running.
func (c *ownContainers) mayRun() bool {
	return c.inUse() && (slices.ContainsFunc(proc.Descendants(os.Getpid()), isDockerClient) || len(c.processes()) > 0)
}

// stopOwnContainers kills the containers that the script of the ended attempt in dir has started.
func stopOwnContainers(ctx context.Context, dir string, rec Record) error {
	var clients []docker.Client
	err := readJSON(dir, dockerFile, &clients)
	for _, client := range clients {
		err = errors.Join(err, client.Stop(ctx, rec.Account, Mark(rec.Nonce)))
	}
	if len(clients) > 0 {
		removeExports(rec)
	}
	return err
}
