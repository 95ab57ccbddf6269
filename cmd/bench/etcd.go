package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/processes"
)

// etcd is a cluster of three etcd processes with their default settings.
type etcd struct {
	urls    []string // client URLs
	running []*processes.Process
	clients []*http.Client
	keys    atomic.Uint64
}

// startEtcd starts a cluster in dir and waits until each member accepts a put.
func startEtcd(ctx context.Context, program, dir string) (_ *etcd, err error) {
	e := &etcd{}
	defer func() {
		if err != nil {
			e.end()
		}
	}()
	var peers, members []string
	for i := range 3 {
		client, clientErr := processes.FreeAddress()
		peer, peerErr := processes.FreeAddress()
		if err := errors.Join(clientErr, peerErr); err != nil {
			return nil, err
		}
		e.urls = append(e.urls, "http://"+client)
		peers = append(peers, "http://"+peer)
		members = append(members, fmt.Sprintf("etcd%d=http://%s", i, peer))
	}
	for i, url := range e.urls {
		name := "etcd" + strconv.Itoa(i)
		cmd := exec.Command(program, "--name", name, "--data-dir", filepath.Join(dir, name), "--listen-client-urls", url, "--advertise-client-urls", url,
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i], "--initial-cluster", strings.Join(members, ","))
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // etcd would read ETCD_* as settings
		p, err := processes.Start(cmd, filepath.Join(dir, name+".log"))
		if err != nil {
			return nil, fmt.Errorf("start etcd: %w", err)
		}
		e.running = append(e.running, p)
	}
	ctx, cancel := context.WithTimeout(ctx, lab.StartTimeout)
	defer cancel()
	for i, url := range e.urls {
		put := e.putter(url)
		err := processes.Until(ctx, "etcd to accept a put", func() (bool, error) {
			if e.running[i].HasEnded() {
				return false, errors.New("etcd exited unexpectedly; use --keep to read its log")
			}
			return put(ctx) == nil, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return e, nil
}

func (e *etcd) end() {
	for _, c := range e.clients {
		c.CloseIdleConnections()
	}
	for _, p := range e.running {
		_ = p.Kill() // it may have exited already
	}
}

// member returns the address of the leader if leads is set, and of a follower otherwise.
func (e *etcd) member(ctx context.Context, leads bool) (string, error) {
	for _, url := range e.urls {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/metrics", nil)
		if err != nil {
			return "", fmt.Errorf("find the etcd leader: %w", err)
		}
		req.Close = true
		text, _, err := fetch(http.DefaultClient, req)
		if err != nil {
			return "", fmt.Errorf("find the etcd leader: %w", err)
		}
		if bytes.Contains(text, []byte("\netcd_server_is_leader 1\n")) == leads {
			return url, nil
		}
	}
	return "", errors.New("etcd has no leader")
}

func fetch(c *http.Client, req *http.Request) ([]byte, *http.Response, error) {
	resp, err := c.Do(req)
	if err != nil {
		return nil, nil, err
	}
	body, err := io.ReadAll(resp.Body)
	return body, resp, errors.Join(err, resp.Body.Close())
}

// putter returns a client with one connection that puts 1 KiB under a new key. It uses gRPC, as
// etcd's own clients do, because the JSON gateway would make etcd look slower than it is.
func (e *etcd) putter(url string) write {
	var plainHTTP2 http.Protocols
	plainHTTP2.SetUnencryptedHTTP2(true)
	c := &http.Client{Transport: &http.Transport{Protocols: &plainHTTP2}, Timeout: 10 * time.Second}
	e.clients = append(e.clients, c)
	value := make([]byte, recordSize)
	return func(ctx context.Context) error {
		put := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), strconv.FormatUint(e.keys.Add(1), 10))
		put = protowire.AppendBytes(protowire.AppendTag(put, 2, protowire.BytesType), value)
		frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(put))), put...)
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/etcdserverpb.KV/Put", bytes.NewReader(frame))
		if err != nil {
			return fmt.Errorf("put into etcd: %w", err)
		}
		req.Header.Set("Content-Type", "application/grpc")
		req.Header.Set("TE", "trailers")
		_, resp, err := fetch(c, req)
		if err != nil {
			return fmt.Errorf("put into etcd: %w", err)
		}
		if resp.Trailer.Get("Grpc-Status") != "0" {
			return fmt.Errorf("put into etcd: %s %s%s", resp.Status, resp.Header.Get("Grpc-Message"), resp.Trailer.Get("Grpc-Message"))
		}
		return nil
	}
}
