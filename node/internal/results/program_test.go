package results

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats/eventtest"
	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// program describes a simulated training script.
type program struct {
	Format string // printed, csv, jsonl, events or wandb
	// Counter is what its steps count: epochs, global (batches), process (batches since the start
	// of the process), epoch (batches of the epoch) or rows (it logs none).
	Counter string
	// Files says what a later attempt does with the log: append, new (directory) or rewrite.
	Files string

	Epochs, Base, Batches, EvalEvery, SaveEvery int

	LogsEpoch, PrintsEpoch, EvaluatesFirst bool
	SavesFirst, ForgetsBest, Numbered      bool
	NeverLoads, Noisy, Hooks               bool
	// CountsAfter is set if it logs a batch before counting it. An evaluation then has the step of
	// the next epoch's first batch.
	CountsAfter bool
	// Rechecks says how it logs an evaluation before it trains: loaded (without a position, after a
	// load), always (the same at every start), again (at the step of the save) or "".
	Rechecks string
	// Loss says when it logs its training loss: after each batch (""), also as soon as an epoch has
	// begun (early), after the epoch's score (late), or never.
	Loss string
	// Plain is set if it prints names without a split, and a heading above its score.
	Plain bool
	// EpochLast is set if it prints an epoch only when that is over: alone, or with its loss.
	EpochLast string
	// Announces is what it prints after a load, Saving at each save, and Ends after the training.
	Announces, Saving, Ends string
	// Greets is what it prints at every start.
	Greets string
	// Bar is set if its batches redraw one line, of which only the last version is read.
	Bar bool
	// Reduces lists the epochs after which it announces a lower learning rate.
	Reduces []int
	// Rewinds is the number of epochs by which it misjudges the position of a save.
	Rewinds int
	// Flushes is the number of epochs whose values reach the file in the first attempt. It is 0 for
	// all, and -1 for none.
	Flushes int
	// DiesEvaluating is the epoch in whose evaluation the first attempt is killed, or 0.
	DiesEvaluating int
	// DiesTesting is set if the first attempt is killed before it prints Ends.
	DiesTesting bool
	// Summary is a file that it rewrites with its latest score, or "".
	Summary string
	// NoBest is set if it saves no best.pt.
	NoBest bool

	scores []float64
}

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func newProgram(r *rand.Rand) program {
	chance := func(n int) bool { return r.IntN(n) == 0 }
	p := program{
		Format: oneOf(r, "printed", "csv", "jsonl", "events", "wandb"), Files: "new",
		Counter: oneOf(r, "epochs", "global", "process", "epoch", "rows"),
		Epochs:  6 + 2*r.IntN(3), Base: r.IntN(2), Batches: oneOf(r, 1, 3), EvalEvery: oneOf(r, 1, 1, 2), SaveEvery: 1 + r.IntN(3),
		LogsEpoch: chance(2), PrintsEpoch: chance(2), SavesFirst: chance(4), ForgetsBest: chance(3), Numbered: chance(3),
		NeverLoads: chance(8), Noisy: chance(3), Hooks: chance(2),
	}
	switch p.Format {
	case "csv", "jsonl":
		p.Files = oneOf(r, "append", "new", "rewrite")
	case "events":
		p.Counter = oneOf(r, "epochs", "global", "process")
	case "wandb":
		p.Counter = oneOf(r, "global", "process", "rows")
	}
	if p.Files == "rewrite" && p.Counter == "process" {
		p.Counter = "global"
	}
	canLogEpoch := p.Counter != "rows" || p.Format == "wandb"
	p.LogsEpoch = p.Counter == "epoch" || (canLogEpoch && p.LogsEpoch)
	p.PrintsEpoch = p.PrintsEpoch && (p.Format != "printed" || p.Counter != "rows")
	p.EvaluatesFirst = p.Format == "events" && p.Counter == "global" && chance(2)
	for e := range p.Epochs { // with ties, and often a peak before the end
		p.scores = append(p.scores, float64(min(40+10*e, 70)+r.IntN(6))/100)
	}
	hasSteps := p.Counter != "epoch" && p.Counter != "rows" && p.Format != "wandb"
	p.CountsAfter = hasSteps && (p.Format != "events" || !p.LogsEpoch) && chance(3) // or one step has two epochs
	if p.Format == "printed" || (p.Counter == "rows" && p.Files != "rewrite") {
		p.Rechecks = oneOf(r, "", "loaded", "always")
	}
	countsOn := p.Counter == "global" || p.Counter == "epochs"
	if countsOn && p.Files != "rewrite" && !p.EvaluatesFirst && chance(3) {
		p.Rechecks = "again"
	}
	if p.Format == "printed" && p.Counter == "rows" {
		p.EpochLast = oneOf(r, "", "alone", "loss")
	}
	p.Announces = oneOf(r, "loaded last.pt", "=> loaded checkpoint 'last.pt' (epoch SAVED)", "Resuming from epoch NEXT",
		"Checkpoint of epoch SAVED restored, best acc BEST", "start_epoch: NEXT", "Resumed: epoch SAVED, acc SCORE", "Last epoch SAVED")
	if chance(2) {
		p.Announces = oneOf(r, "Picking up after epoch SAVED", "[ckpt] Epoch SAVED", "Epoch SAVED/10 is where we were", "Weiter mit epoch NEXT",
			"Have epoch SAVED\nWill do epoch NEXT", "Using epoch SAVED with val_acc SCORE", "Loaded last.pt, val_acc SCORE")
	}
	p.Greets = oneOf(r, "", "", "", "Training from epoch NEXT", "Backbone of epoch 90")
	p.Saving = oneOf(r, "", "", "Saving checkpoint at epoch SAVED")
	p.Ends = oneOf(r, "", "test_acc: 0.6600", "Best epoch 3")
	if p.Counter == "rows" && p.EpochLast != "loss" {
		p.Loss = oneOf(r, "", "never", map[int]string{1: "late", 3: "early"}[p.Batches])
	} else if p.Batches > 1 {
		p.Loss = oneOf(r, "", "early")
	}
	if p.Loss == "never" && p.Format == "printed" {
		// Only a loss or an epoch separates two evaluations that follow a position.
		if p.EpochLast == "" {
			p.Greets = ""
		}
		if p.EpochLast != "" || p.SavesFirst {
			p.Saving = ""
		}
	}
	p.Plain = p.EpochLast != "" && p.Loss != "late" && chance(3)
	if p.Format == "printed" && p.Counter == "rows" && p.EpochLast == "" && p.Saving == "" && chance(2) {
		p.Reduces = []int{3 + r.IntN(3), 6 + r.IntN(5)}
	}
	p.Bar = p.Format == "printed" && p.Counter == "epochs" && p.Batches > 1 && !p.CountsAfter && chance(2)
	return p
}

type simFile struct {
	data     []byte
	modified time.Time
}

// saved is the content of a checkpoint.
type saved struct {
	Done        int
	Score, Best float64
	Logged      any    // the latest score that it has logged, or nil
	Log         []byte // the metrics file, for a program that rewrites it
}

// process is one attempt of a program, in simulated time.
type process struct {
	program
	number int
	now    time.Time
	files  map[string]simFile
	// left is the number of lines after which it is killed.
	left int

	log      string
	state    saved
	loadedAt time.Time
	steps    int
	stepped  time.Time // the latest optimizer step
	printed  time.Time // the latest line
	drawn    string    // an unfinished bar
	resting  bool
	replaced bool // it has written a shorter log than it found
}

func (p *process) write(name string, data []byte) { p.files[name] = simFile{data, p.now} }

func (p *process) add(name string, data []byte) {
	p.write(name, slices.Concat(p.files[name].data, data))
}

func (p *process) addJSON(name string, value any) {
	line, _ := json.Marshal(value)
	p.add(name, append(line, '\n'))
}

func seconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1e3 }

// line lets time pass for one line of the program, and reports whether it is still alive.
func (p *process) line(took time.Duration) bool {
	p.now = p.now.Add(took)
	p.left--
	return p.left >= 0
}

func (p *process) print(text string) {
	if p.files[runs.OutputTimes].data == nil {
		p.write(runs.OutputTimes, outlog.TimesHeader(outlog.Gap{}))
	}
	p.add(runs.Output, []byte(text+"\n"))
	mark := outlog.Mark{End: int64(len(p.files[runs.Output].data)), At: p.now}.Encode()
	// The lines between two samples share the time of the last one.
	if times := p.files[runs.OutputTimes].data; p.printed.Unix() == p.now.Unix() {
		p.write(runs.OutputTimes, times[:len(times)-len(mark)])
	}
	p.add(runs.OutputTimes, mark)
	p.printed = p.now
}

// say prints a line with placeholders, unless it is empty.
func (p *process) say(text string) {
	if text != "" {
		p.print(strings.NewReplacer(
			"SAVED", fmt.Sprint(p.state.Done+p.Base-1), "NEXT", fmt.Sprint(p.state.Done+p.Base),
			"LOGGED", fmt.Sprint(cmp.Or[any](p.state.Logged, "unknown")), "SCORE", fmt.Sprint(p.state.Score), "BEST", fmt.Sprint(p.state.Best),
		).Replace(text))
	}
}

// record logs one value. done is the number of complete epochs, and batch counts from 1.
func (p *process) record(name string, value float64, done, batch int) {
	if p.number == 1 && p.Flushes != 0 && done >= p.Flushes {
		return
	}
	isSilent := p.Loss == "never" || (p.EpochLast == "loss" && p.Loss != "early")
	if isSilent && name == "train_loss" {
		return
	}
	epoch := done + p.Base
	steps := p.steps
	if p.CountsAfter && name == "train_loss" {
		batch--
		steps--
	}
	step := map[string]int{"epochs": epoch, "global": 50 * (done*p.Batches + batch), "process": 50 * steps, "epoch": 50 * batch}[p.Counter]
	row := map[string]any{name: value}
	if p.LogsEpoch || (p.Counter == "epochs" && p.Format != "events") {
		row["epoch"] = epoch
	}
	if p.Counter != "epochs" && p.Counter != "rows" && p.Format != "wandb" && p.Format != "events" {
		row["step"] = step
	}
	switch p.Format {
	case "printed":
		p.printRow(row, name, batch)
		return
	case "events":
		scalars := []eventtest.Scalar{{Tag: name, Value: value}}
		if p.LogsEpoch {
			scalars = append(scalars, eventtest.Scalar{Tag: "epoch", Value: float64(epoch)})
		}
		p.add(p.log, eventtest.File(eventtest.Event(seconds(p.now), int64(step), scalars...)))
		return
	case "wandb":
		row["_timestamp"] = seconds(p.now)
		call := map[string]any{"log": row, "commit": p.Counter == "rows"}
		if p.Counter != "rows" {
			call["step"] = step
		}
		p.addJSON(p.log, call)
		return
	case "jsonl":
		p.addJSON(p.log, row)
	case "csv":
		p.addCells(row)
	}
	// The node sees each row, since they are seconds apart.
	last := map[string]int{"epoch": 50 * (done*p.Batches + batch), "rows": strings.Count(string(p.files[p.log].data), "\n")}[p.Counter]
	if p.Counter == "epoch" && !p.replaced {
		last = 50 * p.steps
	} else if p.Counter == "rows" && p.Format == "csv" {
		last--
	}
	p.addJSON(runs.ClockFile, map[string]any{"file": p.log, "s": max(last, step), "t": seconds(p.now)})
}

func (p *process) printRow(row map[string]any, name string, batch int) {
	var text string
	if epoch, has := row["epoch"]; has {
		text = fmt.Sprint("Epoch ", epoch, " ")
	}
	if step, has := row["step"]; has {
		text += fmt.Sprint("step ", step, " ")
	} else if text != "" && name == "train_loss" && p.Batches > 1 {
		text += fmt.Sprintf("[%d/%d] ", batch, p.Batches)
	}
	text = fmt.Sprintf("%s%s: %.4f", text, p.label(name), row[name])
	if p.Bar && name == "train_loss" && batch < p.Batches {
		p.drawn = text
		return
	}
	p.drawn = ""
	p.print(text)
}

// label returns how the program prints a name.
func (p *program) label(name string) string {
	if p.Plain {
		return map[string]string{"train_loss": "loss", "val_acc": "Val:\nacc"}[name]
	}
	return name
}

func (p *process) addCells(row map[string]any) {
	var names, cells []string
	for _, name := range []string{"epoch", "step", "train_loss", "val_acc"} {
		if value, has := row[name]; has {
			names, cells = append(names, name), append(cells, fmt.Sprint(value))
		} else if strings.Contains(name, "_") {
			names, cells = append(names, name), append(cells, "")
		}
	}
	if len(p.files[p.log].data) == 0 {
		p.add(p.log, []byte(strings.Join(names, ",")+"\n"))
	}
	p.add(p.log, []byte(strings.Join(cells, ",")+"\n"))
}

// mark writes what the hooks record at the first step, at a save, and at the step after that.
func (p *process) mark(key string) {
	files := map[string][2]float64{}
	for _, name := range []string{p.log, runs.Output} {
		if f, has := p.files[name]; has {
			files[name] = [2]float64{float64(len(f.data)), seconds(f.modified)}
		}
	}
	line := map[string]any{key: seconds(p.now), "files": files}
	if key != "first" {
		line["since"] = seconds(p.stepped)
	}
	if p.resting = key == "at"; p.Hooks {
		p.addJSON(runs.SavesFile, line)
	}
}

func (p *process) save(name string) {
	state := p.state
	if p.Files == "rewrite" {
		state.Log = p.files[p.log].data
	}
	data, _ := json.Marshal(state)
	p.write(name, data)
	p.mark("at")
}

func (p *process) saveState() {
	if p.state.Done%p.SaveEvery == 0 {
		p.say(p.Saving)
		p.save("last.pt")
		if p.Numbered {
			p.save(fmt.Sprintf("epoch_%d.pt", p.state.Done))
		}
	}
}

func (p *process) start() {
	dir := "logs/" + p.now.Format("20060102_150405")
	if p.Files != "new" {
		dir = "logs"
	}
	p.log = map[string]string{
		"csv": dir + "/metrics.csv", "jsonl": dir + "/log.jsonl", "events": fmt.Sprintf("%s/events.out.tfevents.%d.host", dir, p.now.Unix()),
		"wandb": fmt.Sprintf("wandb/cvlab-0-%d-offline-run-%s-x%c.jsonl", p.now.Unix(), strings.TrimPrefix(dir, "logs/"), 'a'+p.number),
	}[p.Format]
	p.print("lr=0.1 epochs=10")
	if f, has := p.files["last.pt"]; has && !p.NeverLoads {
		_ = json.Unmarshal(f.data, &p.state)
		p.state.Done -= p.Rewinds
		p.loadedAt = f.modified
		p.say(p.Announces)
	}
	p.say(p.Greets)
	if p.Files == "rewrite" {
		if len(p.state.Log) < len(p.files[p.log].data) { // the node sees that
			p.replaced = true
			p.addJSON(runs.ClockFile, map[string]any{"file": p.log, "replaced": true})
		}
		p.write(p.log, p.state.Log)
	}
	if p.ForgetsBest {
		p.state.Best = 0
	}
	if p.EvaluatesFirst {
		p.record("val_acc", max(0.1, p.state.Score), 0, 0)
	}
	loaded := p.state.Done > 0
	switch rechecks := p.Rechecks == "always" || (p.Rechecks == "loaded" && loaded); {
	case rechecks && p.Format != "printed":
		p.record("val_acc", max(0.1, p.state.Score), max(0, p.state.Done-1), p.Batches)
	case rechecks:
		p.print("val_loss: 1.5000")
		p.print(fmt.Sprintf("%s: %.4f", p.label("val_acc"), max(0.1, p.state.Score)))
	case p.Rechecks == "again" && loaded && p.state.Done%p.EvalEvery == 0:
		score := p.state.Score
		if p.Noisy && p.Counter == "global" && p.Batches > 1 { // it draws other samples
			score += 0.0005
		}
		p.record("val_acc", score, p.state.Done-1, p.Batches)
	}
}

// run trains until the end or until it is killed, and reports whether it has finished.
func (p *process) run() bool {
	const instant = 20 * time.Millisecond
	if !p.line(5 * time.Second) {
		return false
	}
	p.start()
	noise := 0.0
	if p.Noisy {
		noise = 0.001 * float64(p.number%3-1)
	}
	recordLoss := func(done, batch int) {
		p.record("train_loss", math.Round(1e4*(1/float64(1+done*p.Batches+batch)+noise))/1e4, done, batch)
	}
	for done := p.state.Done; done < p.Epochs; done++ {
		if p.PrintsEpoch && p.line(instant) {
			p.print(fmt.Sprintf("Epoch %d/%d", done+p.Base, p.Epochs))
		}
		for batch := 1; batch <= p.Batches; batch++ {
			p.now = p.now.Add(time.Second / 10)
			if p.left > 0 && p.steps == 0 {
				p.mark("first")
			} else if p.left > 0 && p.resting {
				p.mark("until")
			}
			took := 20 * time.Second
			if p.Loss == "early" && batch == 1 {
				took = 2 * instant
			}
			if !p.line(took) {
				p.say(p.drawn)
				return false
			}
			p.steps++
			p.stepped = p.now.Add(-instant)
			if p.Loss != "late" {
				recordLoss(done, batch)
			}
		}
		p.state.Done = done + 1
		p.state.Score = math.Round(1e4*(p.scores[done]+noise*float64(10*(done%3)))) / 1e4
		evaluates := p.state.Done%p.EvalEvery == 0
		if evaluates {
			p.state.Logged = p.state.Score
		}
		// A value is lost for good if its program is killed between the save and the evaluation.
		if !p.line(instant) {
			return false
		}
		if p.SavesFirst && p.Files != "rewrite" {
			p.saveState()
		}
		if p.number == 1 && p.state.Done == p.DiesEvaluating {
			return false
		}
		if evaluates {
			p.now = p.now.Add(3 * time.Second)
			p.record("val_acc", p.state.Score, done, p.Batches)
			if p.Summary != "" {
				p.write(p.Summary, fmt.Appendf(nil, "{\n \"val_acc\": %v\n}", p.state.Score))
			}
		}
		if p.Loss == "late" {
			recordLoss(done, p.Batches)
		}
		if slices.Contains(p.Reduces, p.state.Done) {
			p.say("Epoch     SAVED: reducing learning rate of group 0 to 1.0000e-03.")
		}
		switch p.EpochLast {
		case "alone":
			p.print(fmt.Sprintf("Epoch %d/%d finished", done+p.Base, p.Epochs))
		case "loss":
			p.print(fmt.Sprintf("Epoch %d train_loss: %.4f", done+p.Base, 1/float64(2+done)))
		}
		if evaluates {
			if !p.line(instant) {
				return false
			}
			if p.state.Score > p.state.Best && !p.NoBest {
				p.state.Best = p.state.Score
				p.save("best.pt")
			}
		}
		if !p.line(instant) {
			return false
		}
		if !p.SavesFirst || p.Files == "rewrite" {
			p.saveState()
		}
	}
	if p.number == 1 && p.DiesTesting {
		return false
	}
	p.say(p.Ends)
	return true
}
