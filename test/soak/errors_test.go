package soak

import (
	"errors"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// errOf returns the error of a request, or else the errors of the items in its response.
func errOf(response any, err error) error {
	if err != nil {
		return err
	}
	return itemErrors(reflect.ValueOf(response))
}

// itemErrors uses reflection because many of kadm's response types have no method that returns their errors.
func itemErrors(v reflect.Value) (err error) {
	switch v.Kind() {
	case reflect.Map, reflect.Slice:
		for _, item := range v.Seq2() {
			err = errors.Join(err, itemErrors(item))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				err = errors.Join(err, itemErrors(field))
			}
		}
	default:
		err, _ = v.Interface().(error)
	}
	return err
}

func TestErrOf(t *testing.T) {
	rejected := kerr.PolicyViolation
	for _, c := range []struct {
		response  any
		err, want error
	}{
		{kadm.AlterConfigsResponses{{Name: "a"}}, nil, nil},
		{kadm.AlterConfigsResponses{}, rejected, rejected},
		{kadm.AlterConfigsResponses{{}, {Err: rejected}, {}}, nil, rejected},
		{kadm.AlterReplicaLogDirsResponses{"a": {0: {}, 1: {Err: rejected}}}, nil, rejected},
		{kadm.DeleteACLsResults{{Deleted: kadm.DeletedACLs{{Err: rejected}}}}, nil, rejected},
	} {
		if got := errOf(c.response, c.err); !errors.Is(got, c.want) {
			t.Errorf("errOf(%v, %v) = %v, want %v", c.response, c.err, got, c.want)
		}
	}
}
