package cgroup

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/opencontainers/cgroups"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Mode is the mechanism that divides CPU and memory.
type Mode string

// The modes, from best to worst.
const (
	V2      Mode = "cgroup v2"
	V1      Mode = "cgroup v1"
	Polling Mode = "polling"
)

// Support describes what the supervisors of a node can use.
type Support struct {
	Mode        Mode
	CPU, Memory bool // the controllers that are available
	// Advice says how to get the missing controllers. It is empty if both are available.
	Advice string

	bases   Paths  // where the parent group is created, unless there is a manager
	manager string // the socket of the systemd instance that delegates a scope to each attempt
}

// Systemd reports whether each attempt runs in a scope that systemd delegates to it.
func (s Support) Systemd() bool { return s.manager != "" }

// Detect reports what the supervisors that a process starts can use. The answer can change while
// the process runs, for example when its user's systemd instance starts.
func Detect(pid int) Support {
	uid := os.Geteuid()
	if pid != os.Getpid() {
		if owner, ok := proc.Of(pid).UID(); ok {
			uid = owner
		}
	}
	name := strconv.Itoa(uid)
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}
	return host{root: "/", uid: uid, user: name, own: locate(pid)}.detect()
}

// host is a process's view of the machine.
type host struct {
	root string // contains run and var; a fixture in tests
	uid  int
	user string
	own  Paths
}

func (h host) detect() Support {
	s := Support{Mode: Polling, bases: Paths{}}
	var controllers []string
	if own := h.own[Unified]; h.own["memory"] != "" || h.own["cpu"] != "" {
		for _, key := range controllersV1 {
			if h.mayCreate(h.own[key]) {
				s.bases[key] = h.own[key]
				controllers = append(controllers, key)
			}
		}
		s.Mode = V1
	} else if socket, top := h.manager(); socket != "" {
		s.Mode = V2
		s.manager = socket
		controllers = available(top)
	} else if base := vacantBase(own); h.mayCreate(base) {
		s.Mode = V2
		s.bases[Unified] = base
		controllers = available(base)
	}
	s.CPU, s.Memory = slices.Contains(controllers, "cpu"), slices.Contains(controllers, "memory")
	if !s.CPU || !s.Memory {
		s.Advice = h.advise(s)
	}
	if !s.CPU && !s.Memory {
		s.Mode = Polling
		s.bases = nil
		s.manager = ""
	}
	return s
}

// manager returns the socket and the top group of the systemd instance that can delegate scopes to
// the process, or empty strings.
func (h host) manager() (socket, top string) {
	own := h.own[Unified]
	// Any other group belongs to a manager such as Slurm, whose limits the attempts must not
	// escape.
	if ext := filepath.Ext(own); !h.hasSystemd() || (ext != ".service" && ext != ".scope") {
		return "", ""
	}
	for top = own; isGroup(filepath.Dir(top)); {
		top = filepath.Dir(top)
	}
	socket = filepath.Join(h.root, "run/systemd/private")
	if h.uid != 0 {
		top = filepath.Join(top, fmt.Sprintf("user.slice/user-%d.slice/user@%[1]d.service", h.uid))
		socket = filepath.Join(h.root, fmt.Sprintf("run/user/%d/systemd/private", h.uid))
		// Without lingering, the instance kills its scopes at logout. That is acceptable only if
		// the attempts would otherwise be below the instance as well.
		lingers := has(h.root, "var/lib/systemd/linger/"+h.user)
		if !isGroup(top) || (!lingers && !strings.HasPrefix(own, top+"/")) {
			return "", ""
		}
	}
	// Another user's runtime directory is not searchable; the instance's group is proof enough.
	if _, err := os.Stat(socket); os.IsNotExist(err) {
		return "", ""
	}
	return socket, top
}

func (h host) hasSystemd() bool { return has(h.root, "run/systemd/system") }

// mayCreate reports whether the process may create groups in dir.
func (h host) mayCreate(dir string) bool {
	var fs unix.Statfs_t
	if dir == "" || unix.Statfs(dir, &fs) != nil || fs.Flags&unix.ST_RDONLY != 0 {
		return false
	}
	owner, ok := ownerOf(dir)
	// Root in a user namespace has no rights to a directory whose owner is not mapped.
	const unmapped = 65534
	return ok && (owner == h.uid || (h.uid == 0 && owner != unmapped))
}

func ownerOf(path string) (uid int, ok bool) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, false
	}
	return int(info.Sys().(*syscall.Stat_t).Uid), true
}

// available returns the controllers that a v2 group can enable for its children.
func available(dir string) []string {
	text, _ := cgroups.ReadFile(dir, "cgroup.controllers") // unreadable means none
	return strings.Fields(text)
}

func (h host) advise(s Support) string {
	v1 := h.own["memory"] != "" || h.own["cpu"] != ""
	switch {
	case v1 && h.uid != 0:
		return "cgroup v1 needs root: install the node with sudo $(command -v cvlab) install, " +
			"or boot with systemd.unified_cgroup_hierarchy=1 to use cgroup v2"
	case s.Systemd() && h.uid != 0:
		return `delegate the controllers to users, then reboot: sudo mkdir -p /etc/systemd/system/user@.service.d && ` +
			`printf '[Service]\nDelegate=cpu memory pids\n' | sudo tee /etc/systemd/system/user@.service.d/delegate.conf`
	case !v1 && h.hasSystemd() && h.uid != 0 && !has(h.root, "var/lib/systemd/linger/"+h.user):
		return "let systemd delegate cgroups to the node's account: sudo loginctl enable-linger " + h.user
	case s.CPU || s.Memory || s.Systemd():
		return "enable the cpu and memory controllers for the node's cgroup; check /proc/cmdline for cgroup_disable"
	case h.hasSystemd():
		return "run the node as a service: cvlab install"
	}
	return "mount /sys/fs/cgroup read-write, and start the node as the only process of a cgroup that it owns"
}

// nodeLeaf is the name of the v2 group into which Vacate moves the node.
const nodeLeaf = "cvlab-node"

// vacantBase returns the v2 group in which a process in own can enable controllers, or "". Only the
// root group may have both processes and controllers.
func vacantBase(own string) string {
	switch {
	case filepath.Base(own) == nodeLeaf:
		return filepath.Dir(own)
	case isGroup(own) && !has(own, "cgroup.type"):
		return own
	}
	return ""
}

// Vacate makes cgroup v2 usable for a node that has a group to itself on a machine without systemd,
// as in a container, by moving the node into a child of that group. Elsewhere it does nothing.
func Vacate() error {
	h := host{root: "/", uid: os.Geteuid(), own: locate(os.Getpid())}
	own := h.own[Unified]
	if h.hasSystemd() || vacantBase(own) != "" || !h.mayCreate(own) || !slices.Contains(available(own), "memory") {
		return nil
	}
	if pids, err := cgroups.GetPids(own); err != nil || !slices.Equal(pids, []int{os.Getpid()}) {
		return err
	}
	return moveToLeaf(own, nodeLeaf)
}

// moveToLeaf moves this process into a child of dir.
func moveToLeaf(dir, name string) error {
	leaf := filepath.Join(dir, name)
	if err := os.Mkdir(leaf, 0o755); err != nil && !os.IsExist(err) {
		return err
	}
	return cgroups.WriteCgroupProc(leaf, os.Getpid())
}
