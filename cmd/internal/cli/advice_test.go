package cli

import (
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOneLineForEachOutageOnATerminal(t *testing.T) {
	var out strings.Builder
	log := connectLog{env: &Env{Stderr: &out}, brief: true}
	for _, err := range []error{syscall.ECONNREFUSED, syscall.ECONNREFUSED, nil, syscall.ECONNREFUSED} {
		log.OnBrokerConnect(kgo.BrokerMetadata{Host: "h", Port: 1}, 0, nil, err)
	}
	if strings.Count(out.String(), "cannot reach the broker at h:1") != 2 {
		t.Errorf("got:\n%s", &out)
	}
}
