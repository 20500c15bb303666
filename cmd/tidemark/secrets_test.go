package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestConfigsShowsNoPassword(t *testing.T) {
	short := filepath.Join(t.TempDir(), "client.properties")
	mustWrite(t, short, []byte("default.api.timeout.ms=100\nrequest.timeout.ms=100\n"))
	const nobody = "--bootstrap-server 127.0.0.1:1 --alter "
	for _, args := range []string{
		"--user u --add-config SCRAM-SHA-256=[iterations=4096,password=topsecret]",
		"--user u --add-config SCRAM-SHA-256=[passwrd=topsecret]",
		"--user u --add-config=SCRAM-SHA-256=[password=]topsecret",
		"--broker 1 --add-config ssl.key.password=topsecret,log.retention.ms=1",
		"--broker 1 --add-config listener.name.x.plain.sasl.jaas.config=topsecret",
		"--broker 1 --add-config ssl.key.password=top,topsecret$%=1",
		"--broker 1 --add-config ssl.key.password:topsecret",
	} {
		command := append([]string{"kafka-configs", "--command-config", short}, strings.Fields(nobody+args)...)
		out, errs, status := call(t, "", command...)
		if status != 1 || strings.Contains(out+errs, "topsecret") {
			t.Errorf("%s: exit status %d\n%s%s", args, status, out, errs)
		}
	}
}
