package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestMissingJDKFailsOnlyARequestedJar(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var r release
	if err := r.buildJar(); err != nil || !strings.Contains(fmt.Sprint(r.skipped), "needs a JDK 25") {
		t.Errorf("by default: error %v, warning %v", err, r.skipped)
	}
	r.only = "jar"
	if err := r.buildJar(); !strings.Contains(fmt.Sprint(err), "needs a JDK 25") {
		t.Errorf("with -only jar: error %v", err)
	}
}
