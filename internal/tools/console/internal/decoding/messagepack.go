package decoding

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	"github.com/tinylib/msgp/msgp"
)

const (
	// pieceBytes is how much of a long string is escaped at a time.
	pieceBytes         = 4 << 10
	timestampExtension = -1
)

func beginsCollection(value []byte) bool {
	kind := msgp.NextType(value)
	return kind == msgp.MapType || kind == msgp.ArrayType
}

// writeMessagePack writes one value like JSON. What JSON lacks appears as bin(00ff), ext(5, 00ff) and timestamp(…), and the
// keys of a map keep their types.
func writeMessagePack(w *window, value []byte) error {
	rest, err := writeObject(w, value, 0)
	if err == nil && len(rest) > 0 {
		return fmt.Errorf("the first object ends after %d of %d bytes", len(value)-len(rest), len(value))
	}
	return err
}

func writeObject(w *window, b []byte, depth int) (rest []byte, err error) {
	if err := w.step(); err != nil {
		return nil, err
	}
	var data []byte
	var scalar any
	switch msgp.NextType(b) {
	case msgp.MapType, msgp.ArrayType:
		return writeCollection(w, b, depth)
	case msgp.StrType:
		data, rest, err = msgp.ReadStringZC(b)
		writeQuoted(w, data)
		return rest, err
	case msgp.BinType:
		data, rest, err = msgp.ReadBytesZC(b)
		writeHex(w, "bin(", data)
		return rest, err
	case msgp.NilType:
		scalar, rest = "null", b[1:]
	case msgp.BoolType:
		scalar, rest, err = msgp.ReadBoolBytes(b)
	case msgp.IntType:
		scalar, rest, err = msgp.ReadInt64Bytes(b)
	case msgp.UintType:
		scalar, rest, err = msgp.ReadUint64Bytes(b)
	case msgp.Float32Type:
		scalar, rest, err = msgp.ReadFloat32Bytes(b)
	case msgp.Float64Type:
		scalar, rest, err = msgp.ReadFloat64Bytes(b)
	default:
		return writeExtension(w, b)
	}
	var room [32]byte
	w.write(fmt.Append(room[:0], scalar))
	return rest, err
}

// writeCollection allocates nothing for the announced length, so a false length only runs into the end of the value.
func writeCollection(w *window, b []byte, depth int) (rest []byte, err error) {
	if depth == DepthMax {
		return nil, errDepth
	}
	isMap := msgp.NextType(b) == msgp.MapType
	brackets, readHeader := "[]", msgp.ReadArrayHeaderBytes
	if isMap {
		brackets, readHeader = "{}", msgp.ReadMapHeaderBytes
	}
	length, rest, err := readHeader(b)
	w.writeString(brackets[:1])
	for i := uint32(0); i < length && err == nil; i++ {
		if i > 0 {
			w.writeString(",")
		}
		w.newLine(depth + 1)
		if rest, err = writeObject(w, rest, depth+1); isMap && err == nil {
			w.writeString(": ")
			rest, err = writeObject(w, rest, depth+1)
		}
	}
	if length > 0 {
		w.newLine(depth)
	}
	w.writeString(brackets[1:])
	return rest, err
}

// writeExtension also reports the end of the value, and the one byte with which no object begins.
func writeExtension(w *window, b []byte) (rest []byte, err error) {
	if rest, err = msgp.Skip(b); err != nil {
		return nil, err
	}
	typeAt := 1 // in fixext; ext 8, 16 and 32 have their length first
	if b[0] >= 0xc7 && b[0] <= 0xc9 {
		typeAt += 1 << (b[0] - 0xc7)
	}
	kind := int8(b[typeAt])
	if kind == timestampExtension {
		if at, _, err := msgp.ReadTimeUTCBytes(b); err == nil {
			w.writeString("timestamp(" + at.Format(time.RFC3339Nano) + ")")
			return rest, nil
		}
	}
	writeHex(w, fmt.Sprintf("ext(%d, ", kind), b[typeAt+1:len(b)-len(rest)])
	return rest, nil
}

func writeQuoted(w *window, text []byte) {
	w.writeString(`"`)
	for len(text) > 0 {
		end := characterBoundary(text, pieceBytes)
		quoted := strconv.Quote(string(text[:end]))
		w.writeString(quoted[1 : len(quoted)-1])
		text = text[end:]
	}
	w.writeString(`"`)
}

func writeHex(w *window, opening string, data []byte) {
	w.writeString(opening)
	for len(data) > 0 {
		end := min(len(data), pieceBytes)
		w.write(hex.AppendEncode(nil, data[:end]))
		data = data[end:]
	}
	w.writeString(")")
}
