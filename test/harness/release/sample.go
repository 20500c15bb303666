package release

import (
	"net/netip"
	"reflect"
	"slices"
	"time"
)

// opaqueSamples has a value of each type that encodes its unexported fields.
var opaqueSamples = []any{
	time.UnixMilli(1_700_000_000_000).UTC(), netip.MustParseAddr("127.0.0.1"), netip.MustParseAddrPort("127.0.0.1:9092"),
}

// sample returns a value in which every exported field is set, except for interfaces, which JSON cannot decode.
func sample[T any]() T {
	return sampleOf(reflect.TypeFor[T](), nil).Interface().(T)
}

func sampleOf(typ reflect.Type, parents []reflect.Type) reflect.Value {
	v := reflect.New(typ).Elem()
	fill(v, parents)
	return v
}

func fill(v reflect.Value, parents []reflect.Type) {
	typ := v.Type()
	if slices.Contains(parents, typ) { // a recursive type
		return
	}
	parents = append(parents, typ)
	opaque := slices.IndexFunc(opaqueSamples, func(s any) bool { return reflect.TypeOf(s) == typ })
	switch kind := typ.Kind(); {
	case kind == reflect.Struct && opaque < 0:
		// This comes first, because an embedded struct of an unexported type can have exported fields.
		for i := range v.NumField() {
			fill(v.Field(i), parents)
		}
	case !v.CanSet():
	case opaque >= 0:
		v.Set(reflect.ValueOf(opaqueSamples[opaque]))
	case kind == reflect.Pointer:
		v.Set(sampleOf(typ.Elem(), parents).Addr())
	case kind == reflect.Slice:
		v.Set(reflect.Append(v, sampleOf(typ.Elem(), parents)))
	case kind == reflect.Array:
		fill(v.Index(0), parents)
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(typ))
		v.SetMapIndex(sampleOf(typ.Key(), parents), sampleOf(typ.Elem(), parents))
	case kind == reflect.String:
		v.SetString("text")
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(-1 << (typ.Bits() / 2)) // fits neither a narrower nor an unsigned type
	case v.CanUint():
		v.SetUint(1 << (typ.Bits() / 2))
	case v.CanFloat():
		v.SetFloat(0.5)
	}
}
