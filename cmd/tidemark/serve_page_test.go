package main

import (
	"flag"
	"strings"
	"testing"

	"tidemark/internal/config"
)

// rewritesPages reports whether the tests run with -rewrite, which package datadriven defines.
func rewritesPages() bool { return flag.Lookup("rewrite").Value.String() == "true" }

func TestServeHelpHasTheTextOfEachOwnKey(t *testing.T) {
	help := strings.Join(strings.Fields(serveHelp()), " ")
	for _, name := range config.TidemarkKeys().Names() {
		if !strings.Contains(help, name) || !strings.Contains(help, config.TidemarkKeys().Lookup(name).Doc) {
			t.Errorf("the help lacks %s or its text", name)
		}
	}
}
