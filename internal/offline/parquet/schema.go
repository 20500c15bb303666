package parquet

import (
	"slices"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// The leaves of recordSchema, in order. After those that a file has comes timestamp_ms.
const (
	topicColumn = iota
	partitionColumn
	offsetColumn
	timestampColumn
	keyColumn
	valueColumn
	headerKeyColumn
	headerValueColumn
	keyJSONColumn
	valueJSONColumn
)

type node struct {
	format.SchemaElement
	children []node
}

func recordSchema(withJSON bool) node {
	millis := &format.TimestampType{IsAdjustedToUTC: true, Unit: format.TimeUnit{Value: &format.MilliSeconds{}}}
	header := group("element", format.Required,
		text("key", format.Required), leaf("value", format.Optional, format.ByteArray))
	columns := []node{
		text("topic", format.Required),
		leaf("partition", format.Required, format.Int32),
		leaf("offset", format.Required, format.Int64),
		leaf("timestamp", format.Optional, format.Int64).as(millis, deprecated.TimestampMillis),
		leaf("key", format.Optional, format.ByteArray),
		leaf("value", format.Optional, format.ByteArray),
		group("headers", format.Required, group("list", format.Repeated, header)).as(&format.ListType{}, deprecated.List),
	}
	if withJSON {
		columns = append(columns, text("key_json", format.Optional), text("value_json", format.Optional))
	}
	return group("record", format.Required, append(columns, leaf("timestamp_ms", format.Optional, format.Int64))...)
}

func group(name string, r format.FieldRepetitionType, children ...node) node {
	count := thrift.New(int32(len(children)))
	return node{format.SchemaElement{Name: name, RepetitionType: thrift.New(r), NumChildren: count}, children}
}

func leaf(name string, r format.FieldRepetitionType, t format.Type) node {
	return node{format.SchemaElement{Name: name, RepetitionType: thrift.New(r), Type: thrift.New(t)}, nil}
}

func text(name string, r format.FieldRepetitionType) node {
	return leaf(name, r, format.ByteArray).as(&format.StringType{}, deprecated.UTF8)
}

// as annotates a node in both ways, because older readers know only the converted type.
func (n node) as(logical format.LogicalTypeValue, converted deprecated.ConvertedType) node {
	n.LogicalType.Value, n.ConvertedType = logical, thrift.New(converted)
	return n
}

// declare adds a node to the footer, and a column for each of its leaves. The levels are those of its parent.
func (w *Writer) declare(n node, path []string, definition, repetition byte) {
	w.footer.Schema = append(w.footer.Schema, n.SchemaElement)
	if n.RepetitionType.V != format.Required {
		definition++
	}
	if n.RepetitionType.V == format.Repeated {
		repetition++
	}
	for _, child := range n.children {
		w.declare(child, append(slices.Clip(path), child.Name), definition, repetition)
	}
	if n.children == nil {
		w.columns = append(w.columns, &column{path: path, kind: n.Type.V, defined: definition, repeats: repetition > 0})
		w.footer.ColumnOrders = append(w.footer.ColumnOrders, format.ColumnOrder{Value: &format.TypeDefinedOrder{}})
	}
}
