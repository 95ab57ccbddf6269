package formats

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/fsm/message"
)

// A .wandb file is a LevelDB log with a file header and IEEE checksums. It consists of blocks,
// which hold chunks, which are joined into records. A record is a wandb_internal.Record protocol
// buffer.
const (
	wandbMagic = ":W&B\xe1\xbe\x00"
	wandbBlock = 32 << 10
	// chunkHead is the size of a chunk's checksum (4 bytes), length (2) and type (1).
	chunkHead = 7
	// maxWandbRecord is large because wandb.watch adds a histogram per parameter to a row.
	maxWandbRecord = 32 << 20

	chunkFull, chunkFirst, chunkMiddle, chunkLast = 1, 2, 3, 4
)

// The field numbers of Record and the messages in it.
const (
	wbHistory, wbSummary, wbConfig, wbMetric, wbRun, wbExit  = 2, 3, 5, 12, 17, 18
	wbItems, wbHistoryStep                                   = 1, 2
	wbKey, wbNestedKey, wbValue                              = 1, 2, 16
	wbMetricName, wbMetricGlob, wbMetricAxis                 = 1, 2, 4
	wbRunID, wbRunProject, wbRunConfig, wbRunName, wbRunTime = 1, 3, 4, 8, 17
	wbExitCode, wbExitRuntime                                = 1, 2
)

// wandbRecords splits a .wandb file into records. After damage it continues with the next block.
type wandbRecords struct {
	rest    []byte
	offset  int64  // of rest in the file
	skip    int64  // bytes to the next block
	record  []byte // the chunks so far
	joining bool
	foreign bool // it is not a .wandb file
	damaged bool
}

func (w *wandbRecords) feed(data []byte, each func(record []byte)) {
	if w.foreign {
		return
	}
	w.rest = append(w.rest, data...)
	in := w.rest
	for {
		n := w.next(in, each)
		if n == 0 {
			break
		}
		in = in[n:]
		w.offset += int64(n)
	}
	w.rest = append(w.rest[:0], in...)
}

// next consumes one part of the file and returns its size, or 0 if it is incomplete.
func (w *wandbRecords) next(in []byte, each func(record []byte)) int {
	room := int(wandbBlock - w.offset%wandbBlock)
	switch {
	case w.skip > 0:
		n := min(w.skip, int64(len(in)))
		w.skip -= n
		return int(n)
	case len(in) < chunkHead:
		return 0
	case w.offset == 0:
		w.foreign = !bytes.HasPrefix(in, []byte(wandbMagic))
		if w.foreign {
			return 0
		}
		return len(wandbMagic)
	case room < chunkHead: // padding
		return room
	}
	size := chunkHead + int(binary.LittleEndian.Uint16(in[4:]))
	if size <= room && len(in) < size {
		return 0
	}
	if size > room || crc32.ChecksumIEEE(in[chunkHead-1:size]) != binary.LittleEndian.Uint32(in) {
		padding := len(bytes.Trim(in[:chunkHead], "\x00")) == 0
		w.damaged = w.damaged || !padding
		w.joining = false
		w.skip = int64(room - chunkHead)
		return chunkHead
	}
	w.chunk(in[chunkHead-1], in[chunkHead:size], each)
	return size
}

func (w *wandbRecords) chunk(kind byte, body []byte, each func(record []byte)) {
	switch {
	case kind == chunkFull:
		w.joining = false
		each(body)
	case kind == chunkFirst:
		w.record = append(w.record[:0], body...)
		w.joining = true
	case !w.joining || (kind != chunkMiddle && kind != chunkLast):
	case len(w.record)+len(body) > maxWandbRecord:
		w.joining = false
		w.damaged = true
	default:
		w.record = append(w.record, body...)
		w.joining = kind == chunkMiddle
		if !w.joining {
			each(w.record)
		}
	}
}

// wandbItems calls each for the items of a history, summary or config record.
func wandbItems(record []byte, each func(key []string, valueJSON []byte)) {
	fields(record, func(num protowire.Number, item field) {
		if num != wbItems {
			return
		}
		var key []string
		var text []byte
		ok := fields(item.bytes, func(num protowire.Number, f field) {
			switch {
			case num == wbKey && len(f.bytes) > 0, num == wbNestedKey:
				key = append(key, string(Legible(f.bytes)))
			case num == wbValue:
				text = f.bytes
			}
		})
		if ok && len(key) > 0 {
			each(key, text)
		}
	})
}

// wandbRow returns the numbers in a history or summary record, and the split that it names.
func wandbRow(record []byte) (row map[string]float64, split string) {
	row = map[string]float64{}
	var media []string
	wandbItems(record, func(key []string, text []byte) {
		name := strings.Join(key, ".")
		var v any
		if number, err := strconv.ParseFloat(string(text), 64); err == nil {
			row[name] = number
		} else if len(key) > 1 && key[len(key)-1] == "_type" { // W&B has flattened a media object
			media = append(media, strings.TrimSuffix(name, "._type"))
		} else if !bytes.HasPrefix(text, []byte("[")) && parse(text, &v) {
			wandbNumbers(row, name, v, 0)
			split = max(split, wandbSplit(name, v))
		}
	})
	if len(media) == 0 {
		return row, split
	}
	isMedia := make(map[string]bool, len(media))
	for _, name := range media {
		isMedia[name] = true
	}
	for name := range row {
		for i := range min(len(name), MaxKey) {
			if name[i] == '.' && isMedia[name[:i]] {
				delete(row, name)
			}
		}
	}
	return row, split
}

// wandbReader reads the curves in a .wandb file.
type wandbReader struct {
	wandbHistory
	records wandbRecords
	file    string
}

func newWandbReader(file string) *wandbReader {
	return &wandbReader{wandbHistory: newWandbHistory(), file: file}
}

// Feed implements reader.
func (r *wandbReader) Feed(data []byte, sink Sink) {
	r.records.feed(data, func(record []byte) {
		fields(record, func(num protowire.Number, f field) {
			switch num {
			case wbHistory:
				r.history(f.bytes, sink)
			case wbSummary:
				// W&B also writes each row of the history as a summary, along with its step.
				row, _ := wandbRow(f.bytes)
				if _, derived := row["_step"]; !derived {
					r.summarize(row)
				}
			case wbMetric:
				text := texts(f.bytes)
				r.define(text[wbMetricName]+text[wbMetricGlob], text[wbMetricAxis])
			}
		})
	})
	r.emitSummaries(sink)
}

// texts returns the length-delimited fields of a message.
func texts(body []byte) map[protowire.Number]string {
	found := map[protowire.Number]string{}
	fields(body, func(num protowire.Number, f field) { found[num] = string(f.bytes) })
	return found
}

// varintField returns an integer field of a message, or 0.
func varintField(body []byte, want protowire.Number) (v int64) {
	fields(body, func(num protowire.Number, f field) {
		if num == want {
			v = int64(f.varint)
		}
	})
	return v
}

func (r *wandbReader) history(record []byte, sink Sink) {
	values, split := wandbRow(record)
	row := make(map[string]float64, len(values))
	r.inSplit(row, values, split)
	step, ok := row["_step"]
	if !ok || !Finite(step) {
		step = float64(r.rows)
		fields(record, func(num protowire.Number, f field) {
			if num == wbHistoryStep {
				step = float64(varintField(f.bytes, 1))
			}
		})
	}
	r.rows++
	r.row(row, step, false, sink)
}

// Flush does nothing, because a truncated record cannot be read.
func (r *wandbReader) Flush(Sink) {}

// Told implements reader.
func (r *wandbReader) Told() Findings {
	t := Findings{Rows: r.rows, Dropped: r.keys.Dropped}
	if r.records.damaged || r.records.foreign {
		t.Notes = []Note{{Text: message.New("metrics.wandb_damaged", "file", r.file)}}
	}
	return t
}

// WandbRun is what a .wandb file records about its run, apart from the curves.
type WandbRun struct {
	ID, Name, Project string
	// Config lists the assignments to the config, in order.
	Config []WandbSetting
	// Started and Ended are zero if the file has no times.
	Started, Ended time.Time
	// Exited reports whether the run recorded an ExitCode. A killed run does not.
	Exited   bool
	ExitCode int
	// Damaged reports whether parts of the file were unreadable.
	Damaged bool
}

// WandbSetting is a config value as encoding/json decodes it, with its path.
type WandbSetting struct {
	Key   []string
	Value any
}

// maxWandbConfig limits the bytes of config assignments that ReadWandbRun collects.
const maxWandbConfig = 16 << 20

// ReadWandbRun reads a .wandb file, which may be truncated.
func ReadWandbRun(ctx context.Context, file io.Reader) (*WandbRun, error) {
	var records wandbRecords
	run := &WandbRun{}
	size := 0
	configure := func(key []string, value []byte) {
		if key[0] == "_wandb" {
			return
		}
		var v any
		size += len(value) + len(strings.Join(key, ".")) + 64
		if size <= maxWandbConfig && len(key) <= maxDepth && parse(value, &v) {
			run.Config = append(run.Config, WandbSetting{key, v})
		}
	}
	buf := make([]byte, PieceSize)
	for !records.foreign {
		n, err := file.Read(buf)
		records.feed(buf[:n], func(record []byte) {
			fields(record, func(num protowire.Number, f field) { run.read(num, f.bytes, configure) })
		})
		if errors.Is(err, io.EOF) {
			break
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return nil, fmt.Errorf("read the W&B run: %w", err)
		}
	}
	switch {
	case records.foreign:
		return nil, errors.New("not a W&B run file of a known version")
	case size > maxWandbConfig:
		return nil, fmt.Errorf("its config is larger than %d MiB", maxWandbConfig>>20)
	}
	run.Damaged = records.damaged
	return run, nil
}

func (run *WandbRun) read(kind protowire.Number, record []byte, configure func([]string, []byte)) {
	switch kind {
	case wbRun: // repeated when the script renames the run
		fields(record, func(num protowire.Number, f field) {
			switch text := string(f.bytes); {
			case text == "":
			case num == wbRunID:
				run.ID = text
			case num == wbRunName:
				run.Name = text
			case num == wbRunProject:
				run.Project = text
			case num == wbRunConfig:
				wandbItems(f.bytes, configure)
			case num == wbRunTime && run.Started.IsZero():
				run.Started = wandbTime(float64(varintField(f.bytes, 1)))
			}
		})
	case wbConfig:
		wandbItems(record, configure)
	case wbHistory:
		wandbItems(record, func(key []string, text []byte) {
			if key[0] == "_timestamp" {
				seconds, _ := strconv.ParseFloat(string(text), 64) // 0 is no time
				run.reach(wandbTime(seconds))
			}
		})
	case wbExit:
		run.Exited = true
		run.ExitCode = int(int32(varintField(record, wbExitCode)))
		run.reach(wandbTime(float64(run.Started.Unix() + varintField(record, wbExitRuntime))))
	}
}

func (run *WandbRun) reach(t time.Time) {
	if t.After(run.Ended) {
		run.Ended = t
	}
}

// wandbTime converts a Unix time in seconds. An implausible time becomes zero.
func wandbTime(seconds float64) time.Time {
	if seconds >= firstDate && seconds < 9*firstDate {
		return time.UnixMilli(int64(seconds * 1000)).UTC()
	}
	return time.Time{}
}
