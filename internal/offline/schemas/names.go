package schemas

import (
	"errors"
	"strings"
)

// maxNameBytes bounds the memory of full names, each of which repeats its scope.
const maxNameBytes = 2000

var errLongName = errors.New("the full name of a type is too long")

func qualify(scope, name string) string {
	if scope == "" {
		return name
	}
	return scope + "." + name
}

func parentScope(name string) string { return name[:max(strings.LastIndexByte(name, '.'), 0)] }
