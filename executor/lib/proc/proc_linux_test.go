package proc

import (
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// dirWith returns a directory with one file.
func dirWith(t *testing.T, name, content string) Dir {
	t.Helper()
	d := Dir(t.TempDir())
	must(t, os.WriteFile(d.Path(name), []byte(content), 0o600))
	return d
}

const statTail = " S 1 2 2 0 -1 4194304 100 0 0 0 250 50 7 3 20 0 9 0 12345 1000000 5000 18446744073709551615 1 1 4096\n"

func TestParseStat(t *testing.T) {
	want := Stat{ID: ID{77, 12345}, Parent: 1, State: 'S', Ticks: 300, TotalTicks: 310, Resident: 5000, Stack: 4096, CodeEnd: 1}
	for _, want.Name = range []string{"cvlab", "a) b (c)", "1 2 3", "a\nb", ""} {
		if got, err := parseStat("77 (" + want.Name + ")" + statTail); err != nil || got != want {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	for _, bad := range []string{"", "77 (cvlab) S 1 2", "no parenthesis", "77 (x)" + strings.Replace(statTail, "250", "many", 1)} {
		if got, err := parseStat(bad); err == nil {
			t.Errorf("%q was read as %+v", bad, got)
		}
	}
}

func FuzzParseStat(f *testing.F) {
	f.Add("77 (cvlab)" + statTail)
	f.Add(") ) )")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := parseStat(text); err == nil && !strings.Contains(text, "("+s.Name+")") {
			t.Errorf("%q has the name %q", text, s.Name)
		}
	})
}

func TestNumbers(t *testing.T) {
	d := dirWith(t, "f", "Name:\tpython\nVmData:\t  2 kB\n\nwchar: 7\noom_kill 0\nc_min   4   512\n9\n")
	want := map[string]int64{"VmData": 2048, "wchar": 7, "oom_kill": 0, "c_min": 512}
	if got := d.Numbers("f"); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSignals(t *testing.T) {
	caught := Status("Name:\tSigCgt: 1\nSigCgt:\t8000000000000200\n").Signals("SigCgt")
	for sig, want := range map[unix.Signal]bool{-1: false, 0: false, 1: false, 10: true, 64: true, 65: false} {
		if caught.Has(sig) != want {
			t.Errorf("Has(%d) = %v", sig, !want)
		}
	}
}

func TestArgsAndEnvironment(t *testing.T) {
	if got := dirWith(t, "cmdline", "a b\x00\x00").Args(); !slices.Equal(got, []string{"a b", ""}) {
		t.Errorf("Args() = %q", got)
	}
	d := dirWith(t, "environ", "LOCAL_RANK=1\x00RANK=a=b\x00")
	for name, want := range map[string]string{"LOCAL_RANK": "1", "RANK": "a=b", "LOCAL": ""} {
		if got := d.Getenv(name); got != want {
			t.Errorf("Getenv(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestMounts(t *testing.T) {
	got, err := dirWith(t, "mountinfo", `1 0 8:1 / / rw master:2 shared:1 - ext4 /dev/sda rw
2 1 0:5 /a\134b /my\040-\040nas rw - nfs4  rw,hard
`).Mounts()
	want := []Mount{{"/", "/", "ext4", "rw", true, true}, {"/my - nas", `/a\b`, "nfs4", "rw,hard", false, false}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestExitedProcess(t *testing.T) {
	c := exec.Command("true")
	must(t, c.Start())
	pid := c.Process.Pid
	must(t, unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil))
	if s, err := Of(pid).Stat(); err != nil || !s.Exited() || !slices.Contains(PIDs(), pid) {
		t.Errorf("the zombie is %+v, %v", s, err)
	}
	if got := Descendants(os.Getpid()); len(got) > 0 {
		t.Errorf("descendants: %+v", got)
	}
	must(t, c.Wait())
	if _, exists := Of(pid).UID(); exists || Of(pid).Args() != nil || Of(pid).Files() != nil {
		t.Error("the reaped process is still described")
	}
}

func TestFiles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	for flag, writable := range map[int]bool{os.O_RDONLY: false, os.O_WRONLY: true} {
		file, err := os.OpenFile(name, flag|os.O_CREATE, 0o600)
		must(t, err)
		f := File{Path: FDPath(file.Fd()), Target: name}
		if !slices.Contains(Self.Files(), f) || f.Writable() != writable {
			t.Errorf("want %v with writable=%v in %v", f, writable, Self.Files())
		}
		must(t, file.Close())
	}
}

func TestListeners(t *testing.T) {
	own := func(all []Listener) []Listener {
		return slices.DeleteFunc(all, func(l Listener) bool { return !slices.ContainsFunc(Self.Files(), l.Is) })
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer tcp.Close()
	if got := own(Self.TCPListeners()); len(got) != 1 || got[0].Addr.String() != tcp.Addr().String() || got[0].UID != os.Geteuid() {
		t.Errorf("got %v, want %v", got, tcp.Addr())
	}
	local, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	must(t, err)
	defer local.Close()
	if got := own(Self.UnixListeners()); len(got) != 1 {
		t.Errorf("got %v, want one Unix socket", got)
	}
}

func TestSimulatedReboot(t *testing.T) {
	t.Setenv(BootIDVariable, "next")
	if kernel, err := KernelBootID(); err != nil || len(kernel) != 36 || BootID() != "next" {
		t.Errorf("KernelBootID() = %q, %v; BootID() = %q", kernel, err, BootID())
	}
}
