package cgroup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"time"

	systemd "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"
	"github.com/opencontainers/cgroups"
)

// Timeouts of requests to systemd.
const (
	scopeTimeout   = 10 * time.Second // the node waits three times as long for a launch
	reweighTimeout = 2 * time.Second  // the caller also guards memory
)

// createInScope moves this process into a new delegated scope in the parent's slice, and creates
// the group beside it. The scope has the CPU weight, because scopes are what compete in the slice.
// The group has the memory limit, so that the supervisor is not subject to it.
func (g *Group) createInScope(ctx context.Context, socket, name string, plan Plan) error {
	ctx, cancel := context.WithTimeout(ctx, scopeTimeout)
	defer cancel()
	conn, err := connect(ctx, socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	unit := name + ".scope"
	slice := plan.Parent.Name + ".slice"
	scope, err := startScope(ctx, conn, unit, slice, plan.Limits)
	if err != nil {
		return fmt.Errorf("start %s: %w", unit, err)
	}
	if err := moveToLeaf(scope, "supervisor"); err != nil {
		return err
	}
	dir := filepath.Join(scope, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	g.paths[Unified] = dir
	own := &cgroups.Resources{Memory: plan.Limits.Memory, MemorySwap: plan.Limits.Memory}
	err = errors.Join(enable(scope), set(Unified, dir, own))
	if limit := parentLimit(Unified, filepath.Dir(scope), plan.Parent.Memory); limit != 0 {
		bytes := uint64(math.MaxUint64)
		if limit > 0 {
			bytes = uint64(limit)
		}
		err = errors.Join(err, conn.SetUnitPropertiesContext(ctx, slice, true, property("MemoryMax", bytes)))
	}
	return err
}

// startScope starts a scope that contains this process, and returns its directory.
func startScope(ctx context.Context, conn *systemd.Conn, unit, slice string, limits Limits) (string, error) {
	done := make(chan string, 1)
	_, err := conn.StartTransientUnitContext(ctx, unit, "fail", []systemd.Property{
		systemd.PropDescription("cvlab experiment"),
		systemd.PropSlice(slice),
		systemd.PropPids(uint32(os.Getpid())),
		property("Delegate", true), // also keeps the scope alive after an OOM kill
		property("CPUWeight", limits.weight()),
		property("MemoryAccounting", true),
		property("CollectMode", "inactive-or-failed"),
	}, done)
	if err != nil {
		return "", err
	}
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case result := <-done:
		dir := locate(os.Getpid())[Unified]
		if result != "done" || filepath.Base(dir) != unit {
			return "", fmt.Errorf("the job's result is %q, and the process is in %s", result, dir)
		}
		return dir, nil
	}
}

// inScope reports whether dir is a group that createInScope has created.
func inScope(dir string) bool {
	return filepath.Base(filepath.Dir(dir)) == filepath.Base(dir)+".scope"
}

// reweighScope changes the CPU weight of a scope. Only systemd may write a scope's own settings.
func reweighScope(unit string, limits Limits) error {
	ctx, cancel := context.WithTimeout(context.Background(), reweighTimeout)
	defer cancel()
	conn, err := connect(ctx, Detect(os.Getpid()).manager)
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.SetUnitPropertiesContext(ctx, unit, true, property("CPUWeight", limits.weight()))
}

func connect(ctx context.Context, socket string) (*systemd.Conn, error) {
	conn, err := systemd.NewConnection(func() (*dbus.Conn, error) { return dial(ctx, socket) })
	if err != nil {
		return nil, fmt.Errorf("connect to systemd: %w", err)
	}
	return conn, nil
}

func property(name string, value any) systemd.Property {
	return systemd.Property{Name: name, Value: dbus.MakeVariant(value)}
}

// dial connects to systemd's own socket, which needs neither a bus daemon nor a login session.
func dial(ctx context.Context, socket string) (*dbus.Conn, error) {
	conn, err := dbus.Dial("unix:path="+socket, dbus.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	if err := conn.Auth([]dbus.Auth{dbus.AuthExternal(strconv.Itoa(os.Geteuid()))}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}
