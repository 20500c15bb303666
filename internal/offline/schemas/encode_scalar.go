package schemas

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

func varint(n uint64) string { return string(binary.AppendUvarint(nil, n)) }

func zigzag(n int64) string { return string(binary.AppendVarint(nil, n)) }

func littleEndian(n uint64, bits int) string {
	return string(binary.LittleEndian.AppendUint64(nil, n)[:bits/8])
}

func encodingIf(fits bool, encoding string) []string {
	if !fits {
		return nil
	}
	return []string{encoding}
}

// scalar encodes the types that Avro and Protobuf have in common. The caller adds the length of a string or of bytes.
func (e *encoder) scalar(kind string, v any) []string {
	text, isText := v.(string)
	switch kind {
	case "string":
		if strings.ContainsRune(text, utf8.RuneError) {
			return e.giveUp("text that may be invalid UTF-8")
		}
		return encodingIf(isText, text)
	case "bytes":
		data, err := base64.StdEncoding.DecodeString(text)
		return encodingIf(isText && err == nil, string(data))
	case "bool", "boolean":
		return append(encodingIf(v == false, "\x00"), encodingIf(v == true, "\x01")...)
	}
	if text == "NaN" || text == "Infinity" || text == "-Infinity" {
		return e.giveUp("a number that is not finite")
	}
	if kind == "float" {
		f, err := strconv.ParseFloat(string(as[json.Number](v)), 32)
		return encodingIf(err == nil, littleEndian(uint64(math.Float32bits(float32(f))), 32))
	}
	f, err := as[json.Number](v).Float64()
	return encodingIf(err == nil, littleEndian(math.Float64bits(f), 64))
}
