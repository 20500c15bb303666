package main

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
)

func TestServerStopFilter(t *testing.T) {
	for args, want := range map[string]string{
		"": "true", "--node-id=7": "true", "--node-id 7": "true", "--node-id=70": "false",
		"--process-role=broker,controller": "true", "--process-role=broker": "false",
		"--process-role=broker --node-id=7": "true", "--node-id=": "refused", "--node-id": "refused",
		"--nodeid=7": "refused", "--help": "refused", "--node-id=1 --node-id=7": "refused",
		"config/server.properties": "true",
	} {
		got := "refused"
		if wanted, err := parseStopFilter(&cli.Env{Stdout: io.Discard}, strings.Fields(args)); err == nil {
			got = fmt.Sprint(wanted(node{"7", bothRoles}))
		}
		if got != want {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
}
