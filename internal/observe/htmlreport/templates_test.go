package htmlreport

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"tidemark/internal/observe/web"
	"tidemark/internal/offline/inspect"
)

const hostile = "<u a=\"b\">\x00\x1b\u202e"

// A template finds a wrong name or type only when it reaches it, and real logs reach few of the branches. The page of a
// report has room for all parts of package web too.
func TestAnyPageRendersAsText(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var p page
		fill(reflect.ValueOf(&p).Elem(), random)
		whole, err := templates.Render(web.Document{Title: hostile, Subject: hostile, Main: p})
		if err != nil {
			t.Fatal(err)
		}
		for _, unwanted := range []string{"<u ", `a="b"`, "\x00", "\x1b", "\u202e", "\ufffd", "ZgotmplZ"} {
			if at := bytes.Index(whole, []byte(unwanted)); at >= 0 {
				t.Fatalf("%q follows %q", unwanted, whole[max(at-100, 0):at])
			}
		}
	}
}

// fill sets most exported fields, and leaves the others zero. The pointers that a report always sets are never nil.
func fill(v reflect.Value, random *rand.Rand) {
	switch v.Interface().(type) {
	case *web.FrontPage, *web.TopicPage, *drawing, *inspect.Statistics:
	default:
		if v.Kind() != reflect.Struct && random.IntN(3) == 0 {
			return
		}
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field, random)
			}
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), random)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), random)
	case kind == reflect.Interface:
		v.Set(reflect.ValueOf(errors.New(hostile)))
	case kind == reflect.String:
		v.SetString(hostile)
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(random.Int64N(5) - 1)
	case v.CanFloat():
		v.SetFloat(random.NormFloat64())
	}
}
