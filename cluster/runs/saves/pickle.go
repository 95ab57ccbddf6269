package saves

import (
	"bufio"
	"encoding/binary"
	"io"
	"strings"
)

// Opcodes of Python's pickle format.
const (
	opProto        = 0x80
	opStop         = '.'
	opMark         = '('
	opPersistentID = 'Q'
	opFrame        = 0x95
)

// maxOpcodes bounds the time that one pickle takes.
const maxOpcodes = 2_000_000

// startsPickle reports whether a file starts like the pickle of a container or an object. The
// protocol marker alone is too common in raw arrays.
func startsPickle(head []byte) bool {
	return len(head) > 2 && head[0] == opProto && head[1] >= 2 && head[1] <= 5 && strings.IndexByte("}](c\x95", head[2]) >= 0
}

// checkPickle returns Unknown for a pickle that other data follows or interrupts, as in the files
// of joblib and of PyTorch before 1.6.
func checkPickle(f *io.SectionReader) Format {
	format := walkPickle(f, nil)
	if format == Torn && string(bytesAt(f, f.Size()-1, 1)) == string(opStop) {
		return Unknown
	}
	return format
}

// operand describes what follows an opcode: a fixed number of bytes, a length of that many bytes
// with its data, or lines.
func operand(op byte) (fixed, length, lines int, known bool) {
	is := func(ops string) bool { return strings.IndexByte(ops, op) >= 0 }
	switch {
	case is("(.012NQRabdelos}t])u\x81\x85\x86\x87\x88\x89\x8f\x90\x91\x92\x93\x94\x97\x98"):
	case is("Khq\x80\x82"):
		fixed = 1
	case is("M\x83"):
		fixed = 2
	case is("Jjr\x84"):
		fixed = 4
	case is("G\x95"):
		fixed = 8
	case is("CU\x8a\x8c"):
		length = 1
	case is("BTX\x8b"):
		length = 4
	case is("\x8d\x8e\x96"):
		length = 8
	case is("FILPSVgp"):
		lines = 1
	case is("ci"):
		lines = 2
	default:
		return 0, 0, 0, false
	}
	return fixed, length, lines, true
}

// walkPickle follows the opcodes of a pickle and seeks over its data. storage, if not nil, receives
// the keys of the tensors that torch.save stores outside the pickle.
func walkPickle(f *io.SectionReader, storage func(key string)) Format {
	in := bufio.NewReader(f)
	at := int64(0)
	key := ""
	for range maxOpcodes {
		op, err := in.ReadByte()
		if err != nil {
			return Torn
		}
		fixed, length, lines, known := operand(op)
		var number [8]byte
		if _, err := io.ReadFull(in, number[:fixed+length]); err != nil {
			return Torn
		}
		at += int64(1 + fixed + length)
		for range lines {
			line, err := in.ReadSlice('\n')
			if err == io.EOF {
				return Torn
			}
			known = known && err == nil
			at += int64(len(line))
		}
		size := binary.LittleEndian.Uint64(number[:])
		switch {
		case !known, op == opStop && at < f.Size():
			return Unknown
		case op == opStop:
			return Whole
		case op == opMark:
			key = ""
		case op == opPersistentID && key != "" && storage != nil:
			storage(key)
		case (length > 0 || op == opFrame) && size > uint64(f.Size()-at):
			return Torn
		case length > 0:
			if text, _ := in.Peek(int(min(size, 20))); len(text) > 0 && strings.Trim(string(text), "0123456789") == "" {
				key = string(text)
			}
			at += int64(size)
			if size <= uint64(in.Buffered()) {
				_, _ = in.Discard(int(size)) // buffered
			} else {
				in.Reset(io.NewSectionReader(f, at, f.Size()-at))
			}
		}
	}
	return Unknown
}
