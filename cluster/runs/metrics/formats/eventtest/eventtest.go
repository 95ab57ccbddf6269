// Package eventtest builds TensorBoard event files for tests.
package eventtest

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// Scalar is one value of an event. If Tensor is set, it has the form of TensorBoard 2.
type Scalar struct {
	Tag    string
	Value  float64
	Tensor bool
}

func nested(to []byte, field protowire.Number, body []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(to, field, protowire.BytesType), body)
}

// Event returns a tensorflow.Event.
func Event(wall float64, step int64, scalars ...Scalar) []byte {
	b := protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), math.Float64bits(wall))
	b = protowire.AppendVarint(protowire.AppendTag(b, 2, protowire.VarintType), uint64(step))
	var summary []byte
	for _, s := range scalars {
		value := nested(nil, 1, []byte(s.Tag))
		bits := math.Float32bits(float32(s.Value))
		if s.Tensor {
			float32Type := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 1)
			value = nested(value, 8, nested(float32Type, 4, binary.LittleEndian.AppendUint32(nil, bits)))
		} else {
			value = protowire.AppendFixed32(protowire.AppendTag(value, 2, protowire.Fixed32Type), bits)
		}
		summary = nested(summary, 1, value)
	}
	return nested(b, 5, summary)
}

// File returns the records of events.
func File(events ...[]byte) (file []byte) {
	add := func(data []byte) {
		crc := crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
		file = binary.LittleEndian.AppendUint32(append(file, data...), (crc>>15|crc<<17)+0xa282ead8)
	}
	for _, event := range events {
		add(binary.LittleEndian.AppendUint64(nil, uint64(len(event))))
		add(event)
	}
	return file
}
