package whycmd

import (
	"io"
	"os"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/observe/why"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func TestWhyChoosesBetweenClientAndAdminPort(t *testing.T) {
	const address = "bootstrap.servers=kafka1:9092"
	env, file := &cli.Env{Stderr: io.Discard}, t.TempDir()+"/client.conf"
	t.Setenv(cli.ConfigVariable, file)
	for _, c := range []struct {
		config, tokenFile, args string
		asClient                bool
	}{
		{address, "", "", true},
		{"", "", "", false},
		{address, "token", "", false},
		{address, "token", "--command-config other", true},
		{address, "", "--admin kafka1:9464", false},
		{address, "", "dir", false},
	} {
		must.Succeed(t, os.WriteFile(file, []byte(c.config), 0o644))
		t.Setenv(cli.TokenVariable, c.tokenFile)
		command := Command(env)
		must.Succeed(t, command.ParseFlags(strings.Fields(c.args)))
		if got := newOptions(env).connectsAsClient(command, command.Flags().Args(), why.Question{}); got != c.asClient {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestDefaultTokenIsOnlyForTheDefaultCluster(t *testing.T) {
	t.Setenv(cli.TokenVariable, "admin.token")
	t.Setenv(cli.ConfigVariable, certs.File(t,
		[]byte("bootstrap.servers=kafka1:9092\nbootstrap.controllers=voter:9093\nssl.ca.location=stale")))
	files := []cli.HTTPSConfig{cli.Connection{File: certs.File(t, []byte("bootstrap.servers=named"))}.ForHTTPS(),
		cli.Connection{}.ForHTTPS()}
	for address, want := range map[string]string{"127.0.0.1:9464": "admin.token", "https://kafka1:9464": "admin.token",
		"LocalHost:9464": "admin.token", "voter:9464": "admin.token", "named:9464": "admin.token",
		"other:9464": "", "http://kafka1@other:9464": ""} {
		var notes strings.Builder
		got, err := adminPort{address: address}.defaultTokenFile(&cli.Env{Stderr: &notes}, files...)
		if got != want || err != nil || strings.Contains(notes.String(), "pass --token-file admin.token") != (want == "") {
			t.Errorf("%s: got %q, %v and %q", address, got, err, &notes)
		}
	}
}
