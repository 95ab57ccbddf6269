//go:build full

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	esbuild "github.com/evanw/esbuild/pkg/api"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// module bundles some of the pages' modules and puts what they export into the tab under a name.
func (x *tab) module(name, source string) {
	x.t.Helper()
	result := esbuild.Build(esbuild.BuildOptions{
		Stdin: &esbuild.StdinOptions{Contents: source, ResolveDir: "../src", Loader: esbuild.LoaderTS}, Bundle: true, Format: esbuild.FormatIIFE, GlobalName: "globalThis." + name,
		Alias: map[string]string{"@preact/signals": "../third_party/preact.js"}, // npm's copy may be missing
	})
	if len(result.Errors) > 0 {
		x.t.Fatal(result.Errors[0].Text)
	}
	eval[bool](x, string(result.OutputFiles[0].Contents)+"; true")
}

const vit = `project: vit-small
run_name: vit-small lr={{lr}}
model: vit(depth=12, heads=6)
optimizer: adamw(lr=${lr}, weight_decay=0.05)
lr: [0.001, 0.0003]
epochs: 100
`

// training is output as cvlab-kit and tqdm write it.
func training(epochs int) string {
	var b strings.Builder
	b.WriteString("\x1b[1mvit-small\x1b[0m on \x1b[36mcuda:0\x1b[0m, 21.7M parameters\n")
	for i := range epochs {
		for step := 0; step <= 100; step += 4 {
			fmt.Fprintf(&b, "\rEpoch %d: %3d%%|%s%s| %d/391 [00:%02d<00:%02d, 6.51it/s]", i, step, strings.Repeat("█", step/5), strings.Repeat(" ", 20-step/5), step*391/100, step*6/10, 60-step*6/10)
		}
		fmt.Fprintf(&b, "\n\x1b[32mINFO\x1b[0m     epoch %d  train_loss \x1b[1m%.4f\x1b[0m  val_acc %.2f%%  lr 1.0e-03\n", i, 2.3/float64(i+1)+0.11, 91-60/float64(i+1))
		if i%10 == 9 {
			fmt.Fprintf(&b, "\x1b[33mWARNING\x1b[0m  data loader waited 0.%ds for a batch; more workers may help\n\x1b[32mINFO\x1b[0m     saved checkpoints/epoch_%03d.pt (83.2 MiB)\n", i%9+1, i)
		}
	}
	return b.String()
}

// running submits and starts a sweep of two and gives the attempt of the first, which has this output.
func running(l *lab, output string) (uint64, fsm.Token) {
	l.t.Helper()
	ids := l.submit("minji", vit, spec.Request{})
	token := l.plan()[0]
	l.change(func() { l.output[token] = []byte(output) })
	return ids[0], token
}

func (l *lab) print(token fsm.Token, text string) {
	l.change(func() { l.output[token] = append(l.output[token], text...) })
}

// What a line looks like, and where it lies, is worked out by functions that need no page.
func TestLinesOfLogs(t *testing.T) {
	x := newLab(t).open("/")
	x.module("log", `export { spans, plain } from "./log/line"; export { Blocks, blockSize } from "./log/blocks"; export { placeOf, tall, windowOf } from "./log/scroll"`)
	for _, c := range []struct{ line, want string }{
		{"plain", "plain"}, {"\x1b[31mred\x1b[0m and \x1b[1;92mgreen\x1b[m", "c1:red| and |c2 bold:green"}, {"\x1b[38;5;196mred\x1b[38;2;20;20;250mblue", "c1:red|c4:blue"},
		{"\x1b[41mon red\x1b[49m off", "c1 turned:on red| off"}, {"\x1b[30mblack is text\x1b[97m, white too", "black is text, white too"}, {"10%\r20%\r 30%", " 30%"},
		{"100%\r", "100%"}, {"\x1b[32m10%\r20%", "c2:20%"}, {"gone\r\x1b[K \x1b[34m 5%", " |c4: 5%"}, {"a\x1b]0;title\x07b\x1b]8;;http://x\x1b\\c", "abc"},
		{"\x00\x07\b\x7f", "␀␇␡"}, {"a\u202eb", "a⟨202E⟩b"}, {"\x1b[", ""}, {"\x1b", "␛"}, {"한국어 \x1b[4m밑줄", "한국어 |under:밑줄"},
	} {
		got := eval[string](x, `log.spans(`+quoted(c.line)+`).map((s) => (s.look && s.look + ":") + s.text).join("|")`)
		if got != c.want {
			t.Errorf("%q is shown as %q, want %q", c.line, got, c.want)
		}
	}
	if n := eval[int](x, `log.spans("\x1b[31mr\x1b[32mg".repeat(50000)).length`); n > 200 {
		t.Errorf("a line of many colours has %d pieces", n)
	}

	// Any text, loaded and appended in any pieces, gives the lines that splitting it gives.
	wrong := eval[string](x, `(() => {
		let seed = 7;
		const random = (n) => (seed = (seed * 48271) % 2147483647) % n;
		for (let round = 0; round < 30; round++) {
			let text = "";
			while (text.length < 40 + random(300000)) text += "한글 line ".repeat(random(round % 3 ? 12 : 400)) + "\n".repeat(random(3));
			const data = new TextEncoder().encode(text), b = new log.Blocks(), known = random(data.length);
			const counts = [];
			for (let at = 0; at < known; at += log.blockSize) counts.push(data.subarray(at, Math.min(known, at + log.blockSize)).filter((c) => c === 10).length);
			b.count(0, known, counts);
			if (known) b.load(counts.length - 1, data.subarray((counts.length - 1) * log.blockSize, known));
			for (let at = known; at < data.length;) { const n = 1 + random(100000); b.append(data.subarray(at, at + n)); at += n }
			const want = text.split("\n");
			if (!want.at(-1)) want.pop();
			if (b.lines !== want.length) return round + ": " + b.lines + " lines, want " + want.length;
			for (let i = 0; i < 200; i++) {
				const n = random(want.length);
				let line = b.line(n);
				for (let tries = 0; line.missing && tries < 5; tries++) { for (const k of line.missing) b.load(k, data.subarray(k * log.blockSize, (k + 1) * log.blockSize)); line = b.line(n) }
				if (line.cut ? !want[n].startsWith(line.text.slice(0, 1000)) : line.text !== want[n]) return round + ": line " + n + " is " + line.text?.slice(0, 80) + ", want " + want[n].slice(0, 80);
			}
		}
		return "";
	})()`)
	if wrong != "" {
		t.Error(wrong)
	}

	// The first and the last line can be reached, however many there are.
	for _, lines := range []int{1, 30, 31, 5000, 200_000, 50_000_000} {
		reached := eval[[]int](x, fmt.Sprintf(`(() => { const w = log.tall(%[1]d) - 560; const a = log.windowOf(%[1]d, 0, 560), z = log.windowOf(%[1]d, Math.max(0, w), 560); return [a.first, z.last, Math.max(a.last - a.first, z.last - z.first)] })()`, lines))
		if reached[0] != 0 || reached[1] != lines || reached[2] > 100 {
			t.Errorf("of %d lines, those from %d to %d can be seen, %d at once", lines, reached[0], reached[1], reached[2])
		}
	}
}

// Of output of any length, the end is there at once, and only what is in view exists.
func TestLongLog(t *testing.T) {
	l := newLab(t)
	var b strings.Builder
	for i := range 200_000 {
		fmt.Fprintf(&b, "\x1b[32mstep %d\x1b[0m loss %.5f of the whole batch, lr 1.0e-03, grad norm 0.81\n", i+1, 2/float64(i+1))
	}
	id, token := running(l, b.String())
	x := l.open("/")
	begun := time.Now()
	eval[bool](x, fmt.Sprintf(`history.pushState(null, "", "/runs/%d?tab=log"), dispatchEvent(new PopStateEvent("popstate")), true`, id))
	x.read("step 200000 loss")
	t.Logf("%d lines, %d MiB: the end was there after %s", 200_000, b.Len()>>20, time.Since(begun).Round(time.Millisecond))
	if n := eval[int](x, `document.querySelectorAll(".log .logline").length`); n == 0 || n > 200 {
		t.Errorf("%d lines exist in the page, want 1 to 200", n)
	}
	if got := eval[float64](x, `performance.getEntriesByType("resource").filter((e) => e.name.includes("/logs")).reduce((sum, e) => sum + e.transferSize, 0)`); got > 1<<20 {
		t.Errorf("%v bytes were read to show the end", got)
	}

	// The end is followed until somebody looks back; new lines are counted then.
	l.print(token, "the 200001st\n")
	x.read("the 200001st")
	// popstate renders the page before the scroll event fires, as output at that moment would.
	eval[bool](x, `document.querySelector(".log .lines").scrollTop -= 4000, dispatchEvent(new PopStateEvent("popstate"))`)
	x.see(".log .more")
	l.print(token, strings.Repeat("later\n", 214))
	x.read("214 new lines", ".log .more")
	x.click(".log .more")
	x.until(`!document.querySelector(".log .more") && [...document.querySelectorAll(".log .logline")].at(-1).dataset.line === "200215"`)

	begun = time.Now()
	x.click(".log .find input")
	x.write("Step 10000")
	x.read("1 of 11", ".log .count")
	x.see(`.log .now[data-line="10000"]`)
	t.Logf("found after %s", time.Since(begun).Round(time.Millisecond))
	x.press("Enter")
	x.see(`.log .now[data-line="100000"]`)

	// A line's number is its address, also in a new tab.
	x.press("Escape")
	x.click(`.log [data-line="100003"] a`)
	x.until(`location.hash === "#L100003" && document.querySelector('.chosen[data-line="100003"]')`)
	x.goTo(fmt.Sprintf("/runs/%d?tab=log#L8112", id))
	x.read("step 8112 loss", ".log .chosen")
}

func TestLogAsTerminalsShowIt(t *testing.T) {
	l := newLab(t)
	id, token := running(l, training(31))
	x := l.open(fmt.Sprintf("/runs/%d?tab=log", id))
	x.read("epoch 30 train_loss 0.1842")
	if n := eval[int](x, `[...document.querySelectorAll(".log .logline")].filter((e) => e.innerText.includes("Epoch 30:")).length`); n != 1 {
		t.Errorf("a progress bar has %d lines, want 1", n)
	}
	l.print(token, "\rEpoch 31:   4%|█      |")
	x.read("Epoch 31: 4%")
	l.print(token, "\rEpoch 31:   8%|██     |")
	x.until(`((e) => e.innerText.includes(" 8%") && !e.innerText.includes(" 4%"))([...document.querySelectorAll(".log .logline")].at(-1))`)
	if eval[bool](x, `getComputedStyle(document.querySelector(".log .c2")).color === getComputedStyle(document.querySelector(".log .logline")).color`) {
		t.Error("green is not green")
	}
	if wrong := eval[int](x, `[...document.querySelectorAll(".logline")].filter((e) => e.offsetHeight !== 18 || e.children[1].offsetLeft !== e.children[0].offsetWidth).length`); wrong > 0 {
		t.Errorf("%d lines do not stand beside their numbers in rows of 18 pixels, which scrolling counts on", wrong)
	}
	x.picture("run-colours")
}

// Whatever a program writes, it stays text, and the page stays quick.
func TestHostileLog(t *testing.T) {
	l := newLab(t)
	junk := make([]byte, 300_000)
	for i := range junk {
		junk[i] = byte(i * 7919 >> 3)
	}
	id, token := running(l, strings.Join([]string{
		`<img src=x onerror="document.title='owned'"><script>document.title='owned'</script>`, strings.Repeat("A", 1<<20), string(junk),
		"\x1b]0;title\x07\x1b]8;;javascript:alert(1)\x07link\x1b]8;;\x07 \x1b[2J\x1b[999;999H\x1b[5mblink", "user \u202etxt.exe\u202c", strings.Repeat("\x1b[31mr\x1b[32mg", 50_000),
		"Z" + strings.Repeat("\u0301", 3000), "over",
	}, "\n"))
	x := l.open(fmt.Sprintf("/runs/%d?tab=log", id))
	x.read("over")
	x.press("w")
	x.see(".log .wrap")
	x.press("w")
	eval[bool](x, `document.querySelector(".log .lines").scrollTop = 0, true`)
	x.read("1,016 KiB truncated")
	x.read("<img src=x onerror=")
	if title, n := eval[string](x, "document.title"), eval[int](x, `document.querySelectorAll(".log *").length`); strings.Contains(title, "owned") || n > 20_000 {
		t.Errorf("title %q, %d elements", title, n)
	}
	l.print(token, "\nstill here")
	x.read("1 new line")
}

// story is a run whose first machine was lost and whose second attempt goes on.
func story(t *testing.T) (*lab, uint64) {
	l := labSince(t, time.Now().Add(-3*time.Hour), machine("gpu-1", "NVIDIA GeForce RTX 4090", 1, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 2, 24*gib))
	id, first := running(l, training(30))
	l.EntryTime = l.EntryTime.Add(70 * time.Minute)
	for i := 9; i < 30; i += 10 {
		l.apply("machinery", &fsm.Publish{Token: first, Node: l.state.View().Attempt(first).Node, Seq: uint64(i), Path: fmt.Sprintf("checkpoints/epoch_%03d.pt", i), Digest: strings.Repeat("a", 64), Size: 83 << 20, Files: 1})
	}
	l.finish(id, fsm.ClassNodeLost, 255, "")
	l.EntryTime = l.EntryTime.Add(8 * time.Minute)
	node := l.state.View().FindNode("gpu-2").ID
	second := l.apply("planner", &fsm.Assign{Experiment: id, Node: node, GPUs: []string{"GPU-gpu-2-1"}}).Token
	l.apply("machinery", &fsm.Start{Token: second, Node: node, BootID: "boot", Resumed: &fsm.Resumed{Token: first, Seq: 29}})
	l.apply(node, &fsm.ReportResume{Token: second, Node: node, Verdict: fsm.VerdictResumed, Evidence: message.New("resume.proof_framework")})
	begun := l.EntryTime
	l.EntryTime = time.Time{}
	l.apply("minji", &fsm.Annotate{Experiments: []uint64{id}, Notes: new("Baseline of the paper's table 2. Warm-up is shorter than in the reference."), Tags: &[]string{"baseline", "paper"}})
	files := map[string]written{
		"config.yaml": {data: vit}, "metrics.csv": {data: "epoch,train_loss\n30,0.1842\n", size: 48_211}, "samples/confusion.png": {data: pixel}, "notes/<b>x</b>.svg": {data: `<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7" onload="top.document.title='owned'"/>`},
		"checkpoints/best.pt": {size: 87_241_331}, ".cvlab/out.log": {data: training(2), size: 182_000},
	}
	for i := 29; i < 60; i += 10 {
		files[fmt.Sprintf("checkpoints/epoch_%03d.pt", i)] = written{size: 87_241_331}
	}
	n := 0
	for name, w := range files {
		w.at = begun.Add(time.Duration(n*7) * time.Minute)
		n++
		files[name] = w
	}
	left := 4200.0
	l.change(func() {
		l.output[second], l.files[second] = []byte(training(62)), files
		l.progress[id] = api.Progress{Epoch: 62, Epochs: 100, Fraction: 0.62, Left: &left, Basis: "median of 5 epochs"}
		l.series[second] = []api.MetricSeries{curve("train_loss", 62, 2.3, 0.18), curve("val_loss", 62, 2.2, 0.31), curve("val_acc", 62, 0.1, 0.913), curve("lr", 62, 0.001, 0.0001)}
	})
	// What the machine recorded of itself, a figure a minute.
	for key, to := range map[string]float64{"cpu": 34, "memory": 71 * gib, "gpu1/utilization": 96, "gpu1/memory_used": 18.2 * gib, "gpu1/temperature": 71, "gpu1/power": 338} {
		s := curve(key, 100, to/2, to)
		s.File = curves.SystemFile
		for i := range s.Steps {
			s.Wall = append(s.Wall, api.Number(begun.Unix()+int64(i)*60))
		}
		l.change(func() { l.series[second] = append(l.series[second], s) })
	}
	return l, id
}

// pixel is a PNG picture of one point.
const pixel = "\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR\x00\x00\x00\x01\x00\x00\x00\x01\x08\x06\x00\x00\x00\x1f\x15\xc4\x89\x00\x00\x00\rIDATx\x9cc\xf8\xcf\xc0\xf0\x1f\x00\x05\x00\x01\xff\x89\x99=\x1d\x00\x00\x00\x00IEND\xaeB`\x82"

func TestLostFiles(t *testing.T) {
	l, id := story(t)
	token := l.state.View().Experiment(id).Token
	l.change(func() { l.files[token]["checkpoints/best.pt"] = written{size: 87_241_331, lost: true} })
	x := l.open(fmt.Sprintf("/runs/%d?tab=files", id))
	x.read("lost: they are damaged or gone on gpu-2", ".missing-files")
	x.read("checkpoints/best.pt", ".missing-files")
	x.accessible()
	x.pictures("run-lost")
}

func TestRun(t *testing.T) {
	l, id := story(t)
	x := l.open(fmt.Sprintf("/runs/%d", id))
	x.read("1h 10m left", ".about")
	x.read("Machine went offline after 1h 10m", ".timeline")
	x.read("resumed from epoch 29 of attempt 1", ".timeline")
	x.pictures("run-overview")

	// The log of the first attempt is one click away, and has an address.
	x.click(".timeline a", "Log")
	x.until(`location.search.includes("attempt=1")`)
	x.read("epoch 29 train_loss", ".log")
	eval[string](x, `((s) => { s.value = "2"; s.dispatchEvent(new Event("change", { bubbles: true })); return s.value })(document.querySelector(".tabs select"))`)
	x.until(`!location.search.includes("attempt")`)
	x.press("1")
	x.see(".charts canvas")
	x.press("4")
	x.read("lr: 0.001", ".config")
	x.read("→ vit-small lr=0.001", ".config .resolved")
	x.pictures("run-config")
	x.click(".config input")
	x.write("lr=0.0003")
	x.see("#run-others option")
	x.press("Enter")
	x.read("lr 0.0003 0.001", "[data-part=parameters] tbody tr")

	x.click(".tabs a", "System")
	x.until(`document.querySelectorAll(".charts canvas").length === 6`)
	x.read("Total 24 GiB", ".legend")
	x.pictures("run-system")
	x.click(".tabs a", "Files")
	x.read("5 files", `tr:has([data-path="checkpoints/"])`)
	x.pictures("run-files")
	x.click(`[data-path="checkpoints/"] button`)
	x.until(`[...document.querySelectorAll(".branch")].map((e) => e.innerText.trim()).join() === ".cvlab/,out.log,checkpoints/,notes/<b>x</,b>.svg,samples/,confusion.png,config.yaml,metrics.csv"`)
	x.click(`.bar-top input`)
	x.write("best")
	x.until(`[...document.querySelectorAll(".branch")].map((e) => e.dataset.path).join() === "checkpoints/,checkpoints/best.pt"`)
	x.press("Home", "Delete", "Delete", "Delete", "Delete")
	x.see(`a[download][href*="/zip"]`)
	x.click(`button[aria-label="Preview of samples/confusion.png"]`)
	x.until(`document.querySelector("dialog img").naturalWidth === 1`)
	x.click("dialog .pager button", "←")
	x.until(`document.querySelector("dialog img[alt$='.svg']").naturalWidth === 7 && !document.title.includes("owned")`)
	x.press("Escape")
	x.click(`button[aria-label="Preview of config.yaml"]`)
	x.read("model: vit(depth=12, heads=6)", "dialog pre")

	// Who is quick opens the next file before the browser has told the page that the dialog is closed.
	eval[bool](x, `document.querySelector("dialog").close(); document.querySelector('button[aria-label="Preview of samples/confusion.png"]').click(); true`)
	x.until(`document.querySelector("dialog[open] img").naturalWidth === 1`)
	x.press("Escape")
	x.until(`!document.querySelector("dialog")`)
}

// What failed says why, and leads to the line that says it.
func TestAFailureShowsItsRemedy(t *testing.T) {
	l := newLab(t)
	id, _ := running(l, "bdb.BdbQuit\n")
	l.finish(id, fsm.ClassUserError, 1, "bdb.BdbQuit")
	l.open(fmt.Sprintf("/runs/%d", id)).read(fmt.Sprint("cvlab shell --like ", id), "#run-diagnosis")
}

func TestFailedRun(t *testing.T) {
	l := newLab(t)
	id, token := running(l, training(12)+"\nTraceback (most recent call last):\n  File \"train.py\", line 214, in step\n    loss.backward()\ntorch.OutOfMemoryError: CUDA out of memory. Tried to allocate 2.41 GiB\n"+strings.Repeat("shutting down worker\n", 400))
	l.finish(id, fsm.ClassGPUOOM, 1, "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 2.41 GiB")
	x := l.open(fmt.Sprintf("/runs/%d", id))
	x.read("CUDA out of memory. Tried to allocate", ".failure")
	x.picture("run-failed")
	x.click(".failure a")
	x.read("CUDA out of memory", ".log .chosen")
	x.press("e")
	x.read("Traceback", ".log .chosen")
	x.until(`[...document.querySelectorAll(".logline[data-trace]")].map((e) => e.dataset.trace + " " + e.offsetHeight).join() === "head 18,frame 18,code 18,error 18"`)

	// An attempt without recorded times shows none.
	x.click(".log button", "Timestamps")
	x.read("This attempt has no timestamps", ".log")
	x.until(`!document.querySelector(".logline time")`)
	failed := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	times := slices.Concat(outlog.TimesHeader(outlog.Gap{}), outlog.Mark{End: int64(len(training(12))) + 1, At: failed.Add(-time.Minute)}.Encode(), outlog.Mark{End: 1 << 20, At: failed}.Encode())
	l.change(func() { l.files[token] = map[string]written{runs.OutputTimes: {data: string(times)}} })
	x.reload()
	x.until(`((e) => e.previousElementSibling.querySelector("time").dateTime + " " + e.querySelector("time").dateTime)(document.querySelector("[data-trace=head]")) === "2026-03-04T05:05:07Z 2026-03-04T05:06:07Z"`)
	x.pictures("run-traceback")
	x.click(".log button", "Timestamps")

	// It is sent back by keyboard alone.
	eval[bool](x, `[...document.querySelectorAll(".acts button")].find((e) => e.innerText === "Retry").focus(), true`)
	x.press("Enter")
	x.until(`!document.querySelector(".failure")`)
}
