package formats

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// eventReader reads a TensorBoard event file: records of length, checksum, body, checksum. A body is the protocol buffer
// tensorflow.Event (tensorflow/core/util/event.proto); only scalars are of interest.
type eventReader struct {
	rest    []byte
	skip    uint64 // bytes of a record too long to look into
	damaged bool
	keys    KeySet

	// Loggers write the epoch as a scalar of its own, often after the other scalars of its step.
	held  []heldPoint // scalars of the latest step, while its epoch is unknown
	epoch *Point      // the latest epoch scalar
}

type heldPoint struct {
	tag string
	Point
}

// PurgeKey marks the step from which a restarted writer supersedes earlier event files.
const PurgeKey = "\x00purge"

const (
	// maxRecord is the size of a record that is looked into, in bytes; images and graphs are longer and are skipped.
	maxRecord = 4 << 20
	// RecordHead and RecordTail are the sizes of a record's frame.
	// A record begins with its length (8 bytes) and the length's checksum (4), and ends with the body's checksum (4).
	RecordHead, RecordTail = 12, 4
)

// Feed takes the next bytes of the file. After a damaged record nothing more is read: without its length there is no next one.
func (r *eventReader) Feed(data []byte, sink Sink) {
	if r.damaged {
		return
	}
	if n := min(r.skip, uint64(len(data))); n > 0 {
		r.skip -= n
		data = data[n:]
	}
	r.rest = append(r.rest, data...)
	in := r.rest
	for len(in) >= RecordHead {
		length, ok := RecordLength(in)
		if !ok {
			r.damaged = true
			break
		}
		if length > maxRecord {
			whole := length + RecordHead + RecordTail
			if whole < length { // no file is so long
				r.damaged = true
				break
			}
			n := min(whole, uint64(len(in)))
			r.skip, in = whole-n, in[n:]
			continue
		}
		whole := RecordHead + int(length) + RecordTail
		if len(in) < whole {
			break
		}
		body := in[RecordHead : RecordHead+int(length)]
		if binary.LittleEndian.Uint32(in[whole-RecordTail:]) == RecordSum(body) {
			r.event(body, sink) // one flipped body is one event lost
		}
		in = in[whole:]
	}
	if r.epoch == nil || r.damaged || len(in) == 0 && len(data) < PieceSize { // the writer has paused
		r.Flush(sink)
	}
	if r.damaged {
		r.rest = nil
		return
	}
	if len(in) < len(r.rest) { // else it is the beginning of a long record
		r.rest = append(r.rest[:0], in...)
	}
}

// Flush passes on the scalars that are waiting for an epoch. A truncated record cannot be read.
func (r *eventReader) Flush(sink Sink) {
	for _, h := range r.held {
		if r.epoch != nil && r.epoch.Step == h.Step {
			h.Epoch = r.epoch.Value
		}
		sink(h.tag, h.Point)
	}
	r.held = r.held[:0]
}

// Told implements reader.
func (r *eventReader) Told() Findings { return Findings{Dropped: r.keys.Dropped} }

// RecordLength returns the length of the body that a record's head announces. It returns false if
// the head is incomplete or damaged.
func RecordLength(head []byte) (uint64, bool) {
	if len(head) < RecordHead {
		return 0, false
	}
	return binary.LittleEndian.Uint64(head), binary.LittleEndian.Uint32(head[8:]) == RecordSum(head[:8])
}

// RecordSum is TFRecord's checksum (tensorflow/core/lib/hash/crc32c.h).
func RecordSum(data []byte) uint32 {
	crc := crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
	return (crc>>15 | crc<<17) + 0xa282ead8
}

// The field numbers of Event, Summary, Summary.Value and TensorProto.
const (
	eventWall, eventStep, eventSummary                    = 1, 2, 5
	eventSession, sessionStatus, sessionStart             = 7, 1, 1
	summaryValue                                          = 1
	valueTag, valueSimple, valueTensor                    = 1, 2, 8
	tensorDtype, tensorContent, tensorFloat, tensorDouble = 1, 4, 5, 6
	dtFloat, dtDouble                                     = 1, 2
)

func (r *eventReader) event(body []byte, sink Sink) {
	p := Point{Wall: NoTime(), Epoch: math.NaN()}
	var summaries [][]byte
	restart := false
	ok := fields(body, func(num protowire.Number, v field) {
		switch num {
		case eventWall:
			p.Wall = math.Float64frombits(v.fixed)
		case eventStep:
			p.Step = float64(int64(v.varint))
		case eventSummary:
			summaries = append(summaries, v.bytes)
		case eventSession:
			fields(v.bytes, func(num protowire.Number, v field) {
				restart = restart || num == sessionStatus && v.varint == sessionStart
			})
		}
	})
	if !ok {
		return
	}
	if restart || len(r.held) >= MaxKeys || len(r.held) > 0 && r.held[0].Step != p.Step {
		r.Flush(sink)
	}
	if restart {
		sink(PurgeKey, p)
	}
	for _, s := range summaries {
		fields(s, func(num protowire.Number, v field) {
			if num == summaryValue {
				r.value(v.bytes, p)
			}
		})
	}
}

func (r *eventReader) value(body []byte, p Point) {
	tag, found := "", false
	ok := fields(body, func(num protowire.Number, v field) {
		switch {
		case num == valueTag:
			tag = string(v.bytes)
		case num == valueSimple && v.kind == protowire.Fixed32Type:
			p.Value, found = float64(math.Float32frombits(uint32(v.fixed))), true
		case num == valueTensor:
			p.Value, found = scalar(v.bytes)
		}
	})
	if ok && found && r.keys.Allows(tag) {
		p.Value = Tidy(p.Value)
		if r.held = append(r.held, heldPoint{tag, p}); IsEpoch(tag) && Finite(p.Value) {
			r.epoch = &Point{Step: p.Step, Value: p.Value}
		}
	}
}

// scalar reads a tensor of one number, in which TensorBoard 2 writes scalars.
func scalar(body []byte) (v float64, found bool) {
	dtype := uint64(0)
	var content []byte
	ok := fields(body, func(num protowire.Number, f field) {
		switch num {
		case tensorDtype:
			dtype = f.varint
		case tensorContent:
			content = f.bytes
		case tensorFloat:
			if f.kind == protowire.Fixed32Type {
				v, found = float64(math.Float32frombits(uint32(f.fixed))), true
			} else if len(f.bytes) == 4 {
				v, found = float64(math.Float32frombits(binary.LittleEndian.Uint32(f.bytes))), true
			}
		case tensorDouble:
			if f.kind == protowire.Fixed64Type {
				v, found = math.Float64frombits(f.fixed), true
			} else if len(f.bytes) == 8 {
				v, found = math.Float64frombits(binary.LittleEndian.Uint64(f.bytes)), true
			}
		}
	})
	switch {
	case !ok:
		return 0, false
	case dtype == dtFloat && len(content) == 4:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(content))), true
	case dtype == dtDouble && len(content) == 8:
		return math.Float64frombits(binary.LittleEndian.Uint64(content)), true
	}
	return v, found
}

// field is one field of a protocol buffer, in the form its wire type gives.
type field struct {
	kind   protowire.Type
	varint uint64
	fixed  uint64
	bytes  []byte
}

// fields calls each for every field; it says whether the whole body could be read.
func fields(body []byte, each func(protowire.Number, field)) bool {
	for len(body) > 0 {
		h, ok := ReadFieldHead(body, int64(len(body)))
		if !ok {
			return false
		}
		each(h.Number, field{kind: h.kind, varint: h.Value, fixed: h.Value, bytes: body[h.From:h.To]})
		body = body[h.To:]
	}
	return true
}

// FieldHead describes a field of a protocol buffer.
type FieldHead struct {
	Number protowire.Number
	Value  uint64 // of a numeric field
	// From and To are the offsets of the content of a string or message. The field ends at To.
	From, To int64
	kind     protowire.Type
}

// ReadFieldHead decodes the first field of a message that has size bytes left. It returns false if
// the field is malformed. start need not hold the field's content, so that images can stay on disk.
func ReadFieldHead(start []byte, size int64) (h FieldHead, ok bool) {
	var tag int
	if h.Number, h.kind, tag = protowire.ConsumeTag(start); tag < 0 {
		return h, false
	}
	var length uint64
	n := -1
	switch h.kind {
	case protowire.VarintType:
		h.Value, n = protowire.ConsumeVarint(start[tag:])
	case protowire.Fixed64Type:
		h.Value, n = protowire.ConsumeFixed64(start[tag:])
	case protowire.Fixed32Type:
		var v uint32
		v, n = protowire.ConsumeFixed32(start[tag:])
		h.Value = uint64(v)
	case protowire.BytesType:
		length, n = protowire.ConsumeVarint(start[tag:])
	default: // groups, which neither TensorBoard nor W&B writes
	}
	h.From = int64(tag + n)
	h.To = h.From + int64(length)
	return h, n >= 0 && length <= uint64(size-h.From)
}
