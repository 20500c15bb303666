package peercheck

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/test/harness/release"
)

func TestOwnPrincipalOfStoppedNode(t *testing.T) {
	refuse := func(context.Context, *peer.Dialer, string, time.Duration, kmsg.Request,
	) (*peer.Conn, kmsg.Response, *Failure) {
		return nil, nil, failf(NoResponse, "nothing is listening there.")
	}
	for _, test := range []struct {
		user, superUsers string
		peers            int
		want             Cause
	}{
		{"node1", "node2 node3", 2, OnlyOthersAuthorized},
		{"node1", "node2", 1, OnlyOthersAuthorized},
		{"node", "", 1, NotAuthorized},
		{"node", "admin", 2, NotAuthorized},
		{"node", "admin admin ANONYMOUS", 2, NotAuthorized},
		{"ANONYMOUS", "node admin", 2, NotAuthenticated},
	} {
		c := checker{Options: Options{ACLs: new(auth.Settings), Image: metadata.NewImage(), UpToDate: true, Connect: refuse}}
		for name := range strings.FieldsSeq(test.superUsers) {
			c.ACLs.SuperUsers = append(c.ACLs.SuperUsers, auth.Principal{Type: "User", Name: name})
		}
		got := c.checkOwnPrincipal(t.Context(), nil, target{channel: channel{dialer: new(peer.Dialer)}},
			auth.Principal{Type: "User", Name: test.user}, make([]probe, test.peers))
		if got == nil || got.Cause != test.want {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}

func TestMessagesOfReleases(t *testing.T) { release.CheckMessages(t, describeDialer) }
