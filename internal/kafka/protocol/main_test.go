package protocol

import (
	"flag"
	"os"
	"testing"
)

// TestMain runs properties on fewer messages than rapid does by default, since
// there is one property per version; -rapid.checks overrides it.
func TestMain(m *testing.M) {
	flag.Parse()
	checks := "30"
	if testing.Short() {
		checks = "6"
	}
	if err := flag.Set("rapid.checks", checks); err != nil {
		panic(err)
	}
	flag.Parse() // again, so that the command line wins
	os.Exit(m.Run())
}
