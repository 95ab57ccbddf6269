package powerloss

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// serveFlag starts the child process. It has the form of a flag so that a test binary which does
// not call Serve rejects it, instead of running its tests again.
const serveFlag = "-power-loss-disk="

// Serve reports whether this process was started to serve a disk. If so, it returns only when the
// disk was closed or the parent has exited, and the caller must exit too.
func Serve() bool {
	if len(os.Args) != 2 || !strings.HasPrefix(os.Args[1], serveFlag) {
		return false
	}
	s := server{dir: strings.TrimPrefix(os.Args[1], serveFlag)}
	if err := s.run(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "power-loss disk:", err)
	}
	return true
}

// volume is the state of the disk between two power cuts.
type volume struct {
	mu     sync.Mutex
	root   *file
	lastID uint64
	now    Moment
	// crashes holds each distinct image since recording started, by its key. It is nil until then.
	crashes map[string]crashPoint
	fault   Fault
	failed  []string // the operations that fault has failed
}

// crashPoint is an image, and the latest moment at which a power cut produces it.
type crashPoint struct {
	At    Moment
	Op    string
	Loss  Loss
	image image
}

// changed counts an operation, and records the images that a power cut after it can leave.
func (v *volume) changed(op string) {
	v.now++
	if v.crashes == nil {
		return
	}
	// A shared image is labeled with the simplest loss.
	for loss := Loss(Losses - 1); loss >= AllUnsynced; loss-- {
		m := imageOf(v.root, loss)
		v.crashes[m.key()] = crashPoint{v.now, op, loss, m}
	}
}

func syncTree(f *file) {
	f.sync()
	for _, child := range f.names {
		syncTree(child)
	}
}

// request and response are the protocol between a Disk and its child process.
type request struct {
	Op    string
	Loss  Loss
	Crash int // index into the last list of crashes
	Dir   string
	Fault Fault
}

type response struct {
	Error   string
	Now     Moment
	Crashes []crashPoint
	Failed  []string
}

type server struct {
	dir     string
	volume  *volume // nil while nothing is mounted
	crashes []crashPoint
}

func (s *server) run(in io.Reader, out io.Writer) (err error) {
	defer func() { err = errors.Join(err, s.unmount()) }()
	requests := json.NewDecoder(in)
	responses := json.NewEncoder(out)
	for {
		var req request
		if err := requests.Decode(&req); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var resp response
		if err := s.handle(req, &resp); err != nil {
			resp.Error = err.Error()
		}
		if err := responses.Encode(resp); err != nil {
			return err
		}
	}
}

func (s *server) handle(req request, resp *response) error {
	switch req.Op {
	case "mount":
		root := content{mode: syscall.S_IFDIR | 0o700, uid: uint32(os.Getuid()), gid: uint32(os.Getgid()), modified: time.Now()}
		return s.mount(image{{path: ".", content: &root}})
	case "cut":
		m := s.image(req.Loss)
		if err := s.unmount(); err != nil {
			return err
		}
		return s.mount(m)
	case "image":
		return s.image(req.Loss).writeTo(req.Dir)
	case "crash":
		return s.crashes[req.Crash].image.writeTo(req.Dir)
	}
	v := s.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	switch req.Op {
	case "record":
		syncTree(v.root)
		v.crashes = map[string]crashPoint{}
		v.changed("the start")
	case "fail":
		resp.Failed = v.failed
		v.failed = nil
		v.fault = req.Fault
	case "crashes":
		s.crashes = nil
		for _, c := range v.crashes {
			s.crashes = append(s.crashes, c)
		}
		slices.SortFunc(s.crashes, func(a, b crashPoint) int { return Losses*int(a.At-b.At) + int(a.Loss-b.Loss) })
		resp.Crashes = s.crashes
	}
	resp.Now = v.now
	return nil
}

func (s *server) image(loss Loss) image {
	s.volume.mu.Lock()
	defer s.volume.mu.Unlock()
	return imageOf(s.volume.root, loss)
}

func (s *server) mount(m image) error {
	v := &volume{root: m.tree(), lastID: uint64(len(m))}
	cached := time.Hour // only the kernel changes the files
	_, err := fs.Mount(s.dir, &node{volume: v, file: v.root}, &fs.Options{
		EntryTimeout: &cached, AttrTimeout: &cached, NullPermissions: true,
		RootStableAttr: &fs.StableAttr{Ino: v.root.id},
		MountOptions:   fuse.MountOptions{DirectMountStrict: true, DisableXAttrs: true, FsName: "cvlab-power-loss", Name: "cvlab"},
	})
	if err == nil {
		s.volume = v
	}
	return err
}

// unmount detaches the volume. Files that are still open continue to use it and do not affect later
// mounts.
func (s *server) unmount() error {
	if s.volume == nil {
		return nil
	}
	s.volume = nil
	return unix.Unmount(s.dir, unix.MNT_DETACH)
}
