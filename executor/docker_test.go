//go:build full

package executor

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/docker"
	"github.com/deveronica/cvlab/executor/programs"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// installDocker creates the wrapper and a fake client. A file in "containers" stands for a running
// container, and has its arguments. It is a script, so that no fork of the test holds these open.
const installDocker = `mkdir wrapper containers data run && mkfifo never && echo cat >data/pet
echo cvlab.attempt=other >containers/theirs
echo "#!/bin/sh
exec '$0' supervise --docker '$PWD/wrapper' \"\$@\"" >wrapper/docker
cat >docker <<'END'
#!/bin/sh
cd "${0%/*}/containers" || exit
case $1 in
create) exec python3 -c 'import time; time.sleep(1000)' "$@" ;;
run) printf '%s\n' "$@" >ours; echo ready; read -r _ <../never ;;
ps) grep -lx -- "${4#label=}" * || true ;;
kill) shift; rm "$@" ;;
esac
END
chmod +x docker wrapper/docker`

// fakeDocker runs installDocker in a new directory, and returns the variables of a job that uses
// it.
func fakeDocker(t *testing.T) (dir string, env []string) {
	t.Helper()
	dir = t.TempDir()
	install := exec.Command("sh", "-ec", installDocker, os.Args[0])
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir, []string{docker.DirVariable + "=" + dir + "/wrapper", "PATH=" + dir + "/wrapper:" + dir + ":/usr/bin:/bin"}
}

// Otherwise a run that has continued would report that its first container was cut off.
func TestADockerCommandIsTheSameProgramInEachAttempt(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	_, env := fakeDocker(t)
	digestOf := func(token, epochs string) (digest uint16) {
		j := b.job(token, "sh", "-c", "docker create box train.py "+epochs+"; true")
		j.Dir = t.TempDir()
		j.Env = slices.Concat(env, []string{b.id, "CVLAB_FACTS=" + j.Dir + "/facts"})
		b.start(j)
		until(t, "the client's record", func() bool {
			text, _ := os.ReadFile(j.Dir + "/.cvlab-inputs-processes")
			for line := range bytes.Lines(text) {
				var l programs.Line
				if json.Unmarshal(line, &l) == nil && l.Exit.Name == "train.py" {
					digest = l.Exit.Digest
					return true
				}
			}
			return false
		})
		if err := b.Stop(t.Context(), token, "test"); err != nil {
			t.Fatal(err)
		}
		b.wait(token)
		return digest
	}
	first := digestOf("1-1", "5")
	second := digestOf("1-2", "5")
	other := digestOf("1-3", "6")
	if first != second || first == other {
		t.Errorf("got the digests %d and %d, and %d for other arguments", first, second, other)
	}
}

func TestAScriptsContainerBelongsToItsJob(t *testing.T) {
	needs.Root(t)
	for _, reason := range []string{supervisor.ReasonStopped, supervisor.ReasonLeaseExpired} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			dir, env := fakeDocker(t)
			j := b.job("1-1", "sh", "-c", `docker run -v "$PWD:/work" box`)
			j.Dir = dir + "/run"
			j.Mounts = []Mount{{Source: dir + "/data", Target: dir + "/run/pets"}}
			j.Env = append(env, b.id)
			if reason == supervisor.ReasonLeaseExpired {
				j.Lease = time.Second
			}
			b.start(j)
			until(t, "the container", func() bool {
				_ = b.Renew(t.Context(), j.Token, Boottime()) // a failure shows in the exit
				return strings.HasSuffix(b.log(j.Token), "ready\n")
			})
			// Like Docker's daemon, the test is outside the job's mount namespace.
			args, _ := os.ReadFile(dir + "/containers/ours")
			var pets string
			for arg := range strings.Lines(string(args)) {
				switch source, target, _ := strings.Cut(strings.TrimSpace(arg), ":"); target {
				case "/work":
					pets = source + "/pets"
				case "/work/pets": // before Linux 5.2
					pets = source
				}
			}
			if text, err := os.ReadFile(pets + "/pet"); string(text) != "cat\n" {
				t.Errorf("the daemon reads %q, %v; arguments %q, output %q", text, err, args, b.log(j.Token))
			}
			if reason == supervisor.ReasonStopped {
				if err := b.Stop(t.Context(), j.Token, "test"); err != nil {
					t.Fatal(err)
				}
			}
			e := b.wait(j.Token)
			left, _ := filepath.Glob(dir + "/containers/*")
			if e.Reason != reason || len(left) != 1 || filepath.Base(left[0]) != "theirs" {
				t.Errorf("it ended with %+v, and left %v", e, left)
			}
			if _, err := os.Stat(pets); err == nil && pets != dir+"/data" {
				t.Errorf("%s is still exported", pets)
			}
		})
	}
}
