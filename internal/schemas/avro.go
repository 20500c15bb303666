package schemas

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"
)

func (t *avroType) decode(out *output, data []byte) {
	if t.kind == "bytes" && t.logical == "" {
		out.bytes(data) // Confluent's serializers write these without a length
		return
	}
	in := &input{data, out}
	if t.read(in, out); in.more() {
		out.fail(errors.New("bytes are left over after the value"))
	}
}

func (t *avroType) read(in *input, out *output) {
	defer out.leave()
	if !out.enter() {
		return
	}
	switch t.kind {
	case "null":
		out.raw("null")
	case "boolean":
		out.raw(strconv.FormatBool(in.fixed(1) != 0))
	case "int", "long":
		t.integer(out, in.signed())
	case "float":
		out.float(float64(math.Float32frombits(uint32(in.fixed(4)))), 32)
	case "double":
		out.float(math.Float64frombits(in.fixed(8)), 64)
	case "string":
		out.text(string(in.take(in.signed())))
	case "bytes":
		t.bytes(out, in.take(in.signed()))
	case "fixed":
		t.bytes(out, in.take(t.size))
	case "enum":
		if i, ok := in.index(len(t.names), "symbol"); ok {
			out.text(t.names[i])
		}
	case "union":
		if i, ok := in.index(len(t.parts), "branch"); ok {
			t.parts[i].read(in, out)
		}
	case "array":
		t.blocks(in, out, "[", "]")
	case "map":
		t.blocks(in, out, "{", "}")
	default:
		out.raw("{")
		for i := 0; i < len(t.parts) && out.err == nil; i++ {
			out.key(t.names[i])
			t.parts[i].read(in, out)
		}
		out.raw("}")
	}
}

// blocks reads an array or map. A negative count is followed by the size of the block.
func (t *avroType) blocks(in *input, out *output, open, end string) {
	out.raw(open)
	for count := in.signed(); count != 0 && out.err == nil; count = in.signed() {
		if count < 0 {
			count = -count
			in.signed()
		}
		for ; count > 0 && out.err == nil; count-- {
			if t.kind == "map" {
				out.key(string(in.take(in.signed())))
			} else {
				out.element()
			}
			t.parts[0].read(in, out)
		}
	}
	out.raw(end)
}

// integer writes a number, or the date or time that it stands for.
func (t *avroType) integer(out *output, n int64) {
	logical, local := strings.CutPrefix(t.logical, "local-")
	zone := "Z"
	if local {
		zone = ""
	}
	const secondsPerDay = 24 * 60 * 60
	switch {
	case logical == "date":
		out.time(time.Unix(n*secondsPerDay, 0), time.DateOnly, "")
	case logical == "time-millis" && uint64(n) < secondsPerDay*1e3:
		out.time(time.UnixMilli(n), time.TimeOnly, "")
	case logical == "time-micros" && uint64(n) < secondsPerDay*1e6:
		out.time(time.UnixMicro(n), time.TimeOnly, "")
	case logical == "timestamp-millis":
		out.time(time.UnixMilli(n), dateAndTime, zone)
	case logical == "timestamp-micros":
		out.time(time.UnixMicro(n), dateAndTime, zone)
	case logical == "timestamp-nanos":
		out.time(time.Unix(0, n), dateAndTime, zone)
	default:
		out.integer(n)
	}
}

// maxDecimal limits the bytes and the scale of a decimal, because the cost of printing grows faster than its size.
const maxDecimal = 1000

func (t *avroType) bytes(out *output, b []byte) {
	switch {
	case t.logical == "decimal" && len(b) <= maxDecimal && uint64(t.scale) <= maxDecimal:
		out.text(decimal(b, int(t.scale)))
	case t.logical == "uuid" && len(b) == 16:
		out.text(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
	default:
		out.bytes(b)
	}
}

// decimal formats a big-endian number in two's complement, with scale digits after the point.
func decimal(b []byte, scale int) string {
	n, sign := new(big.Int).SetBytes(b), ""
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))), n)
		sign = "-"
	}
	digits := fmt.Sprintf("%0*d", scale+1, n)
	point := len(digits) - scale
	return strings.TrimSuffix(sign+digits[:point]+"."+digits[point:], ".")
}
