//go:build full

package supervisor

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/docker"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestOnlyAClientThatBypassesTheWrapperIsNoted(t *testing.T) {
	program := t.TempDir() + "/docker"
	if err := os.Symlink("/bin/bash", program); err != nil {
		t.Fatal(err)
	}
	for variable, want := range map[string]int{"USER=root": 1, docker.WrappedVariable + "=1": 0} {
		client := exec.Command(program, "-c", "echo; read -r", "run")
		client.Env = []string{variable}
		in, inErr := client.StdinPipe()
		out, outErr := client.StdoutPipe()
		if err := errors.Join(inErr, outErr, client.Start()); err != nil {
			t.Fatal(err)
		}
		_, err := out.Read(make([]byte, 1)) // it has started
		var said strings.Builder
		c := &ownContainers{listener: new(net.UnixListener)}
		for _, p := range append(proc.Descendants(os.Getpid()), proc.Descendants(os.Getpid())...) {
			c.note(p, &said)
		}
		in.Close()
		_ = client.Wait() // read fails at the end of its input
		if err != nil || strings.Count(said.String(), "--image") != want {
			t.Errorf("with %s: got %q, %v; want %d warnings", variable, &said, err, want)
		}
	}
}

func TestPowerLossAfterAClientIsRecorded(t *testing.T) {
	disk := powerloss.New(t)
	c := &ownContainers{standing: &standing{path: disk.Dir}}
	if err := c.add(docker.Client{Command: []string{"docker"}}); err != nil {
		t.Fatal(err)
	}
	var clients []docker.Client
	if err := readJSON(disk.Image(), dockerFile, &clients); err != nil || len(clients) != 1 {
		t.Errorf("got %v, %v; want the client", clients, err)
	}
}
