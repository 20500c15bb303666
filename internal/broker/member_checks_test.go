package broker

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"tidemark/internal/config"
)

func memberProperties(t *testing.T, controller string) map[string]string {
	return map[string]string{"process.roles": "broker", "node.id": "2", "log.dirs": t.TempDir(),
		"controller.quorum.bootstrap.servers": controller, "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
}

func TestMemberDoesNotStartWithoutAController(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	props := memberProperties(t, silent.Addr().String())
	props["initial.broker.registration.timeout.ms"] = "30"
	for _, cluster := range []string{"", "4L6g3nShT-eMCtK--X86sw", ""} {
		_, err := Start(t.Context(), Options{Properties: props, ClusterID: cluster})
		if want := "controllers at " + silent.Addr().String(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestMembershipNeedsTheBrokerRole(t *testing.T) {
	props := memberProperties(t, "")
	delete(props, "process.roles")
	props[config.MembershipKey] = config.Standby
	_, err := Start(t.Context(), Options{Properties: props})
	if !strings.Contains(fmt.Sprint(err), "process.roles=broker") {
		t.Errorf("got %v, want advice on process.roles", err)
	}
}
