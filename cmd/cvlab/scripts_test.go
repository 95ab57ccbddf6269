//go:build full

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
)

// notebook is a typical user script. Its last part runs while the machine that it is connected to
// dies.
const notebook = `
import math, pathlib, sys, warnings
from cvlab_client import Lab, Refused

lab = Lab()
run = lab.submit(["sh", "-c", "echo hello; printf 'step,loss\\n1,0.5\\n2,0.25\\n' > metrics.csv; printf weights > best.pt"], device="cpu", name="quick").wait(120)
assert run.status == "completed" and run.ended, run
assert run.logs() == "hello\n", run.logs()
assert run.metrics("loss").values == [0.5, 0.25] and list(run.metrics()) == ["loss"], run.metrics()
with warnings.catch_warnings(record=True) as warned:
    assert run.value("loss", "max") == 0.5 and math.isnan(run.value("acc")), run.data["metrics"]
assert "it has loss" in str(warned[-1].message), warned
assert run.download("best.pt", "weights").read_text() == "weights" and "best.pt" in [f.path for f in run.files()]
assert run.tag("a", "b").untag("a").note("한글").tags == ["b"] and run.data["notes"] == "한글"

odd = "연구/50%2F a?b#c.v1"
held = lab.submit("true", device="cpu", hold=True, resumable=True, project=odd)
assert held.project == odd and [r.id for r in lab.runs(project=odd)] == [held.id], held.data
assert held.resumable and not held.set_resumable(False).resumable and not held.paused, held.data
assert held.set_resumable(None).data["resumable"]["option"] == "auto" and held.expected_start is None, held.data
held.data["expected_end"] = {"at": "2026-12-28T14:20:00.123456789Z", "earliest": "2026-12-28T22:50:00+09:00", "latest": None, "basis": "", "overrun": False}
assert (held.expected_end.at - held.expected_end.earliest).seconds == 1800 and isinstance(lab.availability(), dict), held.expected_end
held.cancel()

sweep = lab.sweep("sh -c 'printf \"step,acc\\n1,%s\\n\" {lr} > metrics.csv'", {"lr": [0.1, 0.3, 0.2]}, device="cpu").wait(120)
assert len(sweep) == 3 and sweep.best("acc").params == {"lr": 0.3} and sweep.best("acc", "min").params == {"lr": 0.1}, sweep.table()
assert [r.id for r in lab.runs(sweep=sweep.id, sort="-max.acc", limit=2)] == [sweep[1].id, sweep[2].id]

# Run 2 is the best that completes, 3 diverges after an even lower loss, and 4 fails with the best score.
ranked = lab.sweep(["sh", "-c", """
    echo step,val_loss,val_acc,test_acc > metrics.csv
    case {n} in
    1) echo 1,0.9,0.1,0.15; echo 2,0.4,0.5,0.55; echo 3,0.5,0.6,0.95;;
    2) echo 1,0.8,0.2,0.25; echo 2,0.2,0.7,0.75; echo 3,0.6,0.8,0.35;;
    3) echo 1,0.1,0.3,0.3; echo 2,nan,0.1,0.1; echo 3,nan,0.1,0.1;;
    4) echo 1,0.7,0.99,0.9; exit 1;;
    esac >> metrics.csv"""], {"n": [1, 2, 3, 4]}, device="cpu").wait(120)
with warnings.catch_warnings(record=True) as warned:
    warnings.simplefilter("always", UserWarning)
    best = ranked.best("val_loss")
    assert best.params == {"n": 2} and not warned, (best, warned)
    assert (best.result.goal, best.result.step, best.result.values["test_acc"]) == ("min", 2, 0.75), best.result
    assert ranked.best().result.failed and "but it failed" in str(warned[-1].message), warned
assert ranked[1].result[:4] == ("val_acc", "max", 0.8, 3) and ranked[1].result.values["test_acc"] == 0.35, ranked[1].result
assert ranked[2].result.diverged and math.isnan(ranked[2].result.value), ranked[2].result
for table, want in [
    (ranked.table(), [0.95, 0.35, 0.1, 0.9]),
    (ranked.table("result", "val_loss"), [0.55, 0.75, None, 0.9]),
    (ranked.table("best"), [0.95, 0.75, 0.3, 0.9]),
]:
    assert [row.get("test_acc") for row in table] == want, table
assert [row["diverged"] for row in ranked.table("result")] == [False, False, True, False]
with warnings.catch_warnings(record=True) as warned:
    warnings.simplefilter("always", UserWarning)
    means = lab.table(sweep=ranked, by="none", metrics=["test_acc"], rank="val_loss", format="latex")
    assert "2 (1 failed, 1 diverged) & $0.650" in means["text"] and means["rows"][0]["cells"][0]["n"] == 2 and warned, means

pathlib.Path("src").mkdir()
pathlib.Path("src/train.py").write_text("print('shipped', 7)")
assert lab.submit([sys.executable, "train.py"], code="src", device="cpu").wait(120).logs() == "shipped 7\n"

for wrong, said in [
    (lambda: lab.submit("echo {lr}", {"lr": [1, 2]}, device="cpu"), "creates 2 runs"),
    (lambda: lab.submit("echo", colour="red"), "colour"),
    (lambda: lab.runs(state="running"), "did you mean status?"),
    (lambda: run.metrics("los"), "it has loss"),
    (lambda: ranked.best("iou", "max"), "they have test_acc, val_acc, val_loss"),
    (lambda: ranked.table("first"), '"last", "result" or "best"'),
]:
    try:
        wrong()
    except (ValueError, KeyError, Refused) as e:
        assert said in str(e), e
    else:
        raise AssertionError(said)

print("waiting", flush=True)
good, bad = (lab.run(int(n)) for n in sys.argv[1:])
good.follow()
assert good.status == "completed" and bad.wait(120).status == "failed", (good, bad)
print(bad)
`

// The Python client and cvlab wait fail over to another machine when theirs dies, and report the
// outcome.
func TestScriptsOutliveTheMachineTheyTalkTo(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "json")
	l := newLab(t, 1, "--cpu-slots", "4")
	first := l.machines[0]
	second := l.machine("m2", "--no-exec")
	second.join(first, l.joinToken(1, time.Hour))
	quick := l.submit(first, api.AddRequest{Command: []string{"true"}, Device: "cpu"})
	good := l.submit(first, api.AddRequest{Command: l.job("6000", 0), Device: "cpu"})
	bad := l.submit(first, api.AddRequest{Command: l.job("6000", 3), Device: "cpu"})

	here, err := datadir.ReadRunning(second.Dir)
	l.must(err)
	l.must(os.WriteFile(filepath.Join(l.dir, "cvlab_client.py"), []byte(first.must("example", "client")), 0o644))
	l.must(os.WriteFile(filepath.Join(l.dir, "notebook.py"), []byte(notebook), 0o644))
	ana := append(processes.Environment(), "CVLAB_SERVER_URL=https://"+second.HTTP, "CVLAB_FINGERPRINT="+here.Node, "CVLAB_TOKEN="+l.tokenOf("ana"),
		"HOME="+l.dir, "PATH="+filepath.Dir(testProgram.path)+":"+os.Getenv("PATH"))
	said := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(l.dir, name)) // it may not have started yet
		return string(text)
	}
	begin := func(name string, words ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
		out, err := os.Create(filepath.Join(l.dir, name))
		l.must(err)
		defer out.Close()
		cmd.Dir = l.dir
		cmd.Env = ana
		cmd.Stdout = out
		cmd.Stderr = out
		l.must(cmd.Start())
		return cmd
	}
	waits := begin("wait.out", testProgram.path, "wait", word(quick), word(good), word(bad))
	learns := begin("notebook.out", python, "-u", "notebook.py", word(good), word(bad))
	l.eventually(3*time.Minute, "both to wait", func() bool {
		return learns.ProcessState != nil || (strings.Contains(said("wait.out"), "completed") && (strings.Contains(said("notebook.out"), "line ") || strings.Contains(said("notebook.out"), "Error")))
	})
	second.kill()
	l.letGo()
	if err := learns.Wait(); err != nil || !strings.Contains(said("notebook.out"), fmt.Sprintf("<run %d", bad)) {
		t.Errorf("the notebook: %v\n%s", err, said("notebook.out"))
	}
	if _ = waits.Wait(); waits.ProcessState.ExitCode() != exitPartly || !strings.Contains(said("wait.out"), fmt.Sprintf("%d failed", bad)) {
		t.Errorf("cvlab wait: %v\n%s", waits.ProcessState, said("wait.out"))
	}

	first.expect(t, 0, []string{"wait", word(good)}, "completed")
	first.expect(t, 0, []string{"wait", word(good), word(bad), "--any"})
	slow := l.submit(first, api.AddRequest{Command: []string{"sleep", "600"}, Device: "cpu"})
	if _, errs, code := first.cvlab("wait", word(slow), "--timeout", "1s"); code != exitTimeout || !strings.Contains(errs, word(slow)) {
		t.Errorf("after the time: %d, %s", code, errs)
	}
	if _, errs, code := first.cvlab("cancel", word(slow), word(good), "999999"); code != exitPartly || !strings.Contains(errs, "999999") {
		t.Errorf("a cancel of one that is not there: %d, %s", code, errs)
	}
	if _, _, code := first.cvlab("cancel", word(bad)+","+word(good)); code != exitFailed {
		t.Errorf("a cancel of what has ended: %d", code)
	}
	first.expect(t, 0, []string{"tag", word(good), "--add", "paper,best"}, "tagged")
	first.expect(t, 0, []string{"queue", "--text", "tag:paper ended>-1h", "--sort", "-ended"}, word(good))
	first.expect(t, 0, []string{"queue", "--since", "today", "--status", "failed"}, "since ", word(bad))
}
