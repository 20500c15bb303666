package broker

import (
	"strings"
	"testing"

	"tidemark/vfs"
)

func TestSettingsThatNameOtherControllersOpenThisOne(t *testing.T) {
	t.Parallel()
	const voters, servers = "controller.quorum.voters=", "controller.quorum.bootstrap.servers="
	for _, c := range []struct {
		settings, clusterID string
		open                bool
	}{
		{voters + "1@127.0.0.1:9093", "one", false},
		{voters + "0@127.0.0.1:9193,1@127.0.0.1:9093", "", true},
		{voters + "0@127.0.0.1:9193,1@127.0.0.1:9093 tidemark.controller.open=false", "", true},
		{voters + "1@127.0.0.1:9093 " + servers + "127.0.0.1:9193,127.0.0.1:9293", "one", false},
		{voters + "1@localhost:9093,1@127.0.0.1:9093", "one", false},
		{servers + "127.0.0.1:9093", "one", false},
		{servers + "127.0.0.1:9193,127.0.0.1:9193", "", false},
		{servers + "kafka:9093,localhost:9093 listeners=PLAINTEXT://:9092,CONTROLLER://:9093 " +
			"advertised.listeners=PLAINTEXT://kafka:9092", "one", false},
		{servers + "127.0.0.1:9093,localhost:9093", "one", false},
		{servers + "127.0.0.1:9093,127.0.0.1:9193", "", true},
		{servers + "127.0.0.1:9093,127.0.0.2:9093,127.0.0.3:9093", "", true},
		{servers + "127.0.0.1:9193", "", false},
		{servers + "127.0.0.1:9193", "one", true},
		{servers + "127.0.0.1:9193 controller.quorum.auto.join.enable=true", "", true},
	} {
		props := map[string]string{"listeners": "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093"}
		for pair := range strings.FieldsSeq(c.settings) {
			key, value, _ := strings.Cut(pair, "=")
			props[key] = value
		}
		picked := pickRole(t.Context(), newProcess(Options{FS: vfs.NewMem(), Properties: props, ClusterID: c.clusterID}))
		if _, open := picked.(*combinedRole); open != c.open {
			t.Errorf("%s with cluster id %q: got a %T", c.settings, c.clusterID, picked)
		}
	}
}
