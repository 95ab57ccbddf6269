package powerloss

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Moment is the number of modifying operations that a disk has served.
type Moment int

// Disk is a mounted power-loss disk. Its methods are safe for concurrent use.
type Disk struct {
	// Dir is the mount point.
	Dir string

	mu        sync.Mutex
	child     *exec.Cmd
	requests  io.WriteCloser
	responses *json.Decoder
}

// Mount mounts an empty disk on dir. It needs root and /dev/fuse. The disk is unmounted by Close,
// or when this process exits.
func Mount(dir string) (*Disk, error) {
	d := &Disk{Dir: dir, child: exec.Command(proc.Executable, serveFlag+dir)}
	d.child.Stderr = os.Stderr
	d.child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // it must outlive Ctrl-C to unmount
	in, inErr := d.child.StdinPipe()
	out, outErr := d.child.StdoutPipe()
	err := errors.Join(inErr, outErr)
	if err == nil {
		err = d.child.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start a power-loss disk: %w", err)
	}
	d.requests = in
	d.responses = json.NewDecoder(out)
	if _, err := d.call(request{Op: "mount"}); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Cut cuts the power and restores it. Afterward, Dir holds only the data that survived. Kill the
// processes that use the disk first.
func (d *Disk) Cut(loss Loss) error {
	_, err := d.call(request{Op: "cut", Loss: loss})
	return err
}

// Close unmounts the disk and discards its content.
func (d *Disk) Close() error { return errors.Join(d.requests.Close(), d.child.Wait()) }

func (d *Disk) call(req request) (response, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var resp response
	err := json.NewEncoder(d.requests).Encode(req)
	if err == nil {
		err = d.responses.Decode(&resp)
	}
	if err != nil {
		return resp, fmt.Errorf("power-loss disk: %s: %w; does the program call powerloss.Serve?", req.Op, err)
	}
	if resp.Error != "" {
		return resp, fmt.Errorf("power-loss disk: %s: %s", req.Op, resp.Error)
	}
	return resp, nil
}
