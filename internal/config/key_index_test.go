package config

import "testing"

func TestKeyIndexTopics(t *testing.T) {
	static := alone(t, nil)
	for _, c := range []struct {
		list, topic string
		want        bool
	}{
		{"", "orders", false}, {"a, orders", "orders", true}, {"order", "orders", false}, {"a.b", "a-b", false},
		{"pay*", "payments", true}, {"*", "orders", true}, {"*", "__consumer_offsets", false},
		{"__c*", "__consumer_offsets", true},
	} {
		n, unusable := static.WithDynamic(map[string]string{keyIndexTopicsKey: c.list}, nil)
		if len(unusable) > 0 || n.HasKeyIndex(c.topic) != c.want {
			t.Errorf("%+v: %v", c, unusable)
		}
	}
	if static.CheckBrokerConfigs(false, map[string]string{keyIndexTopicsKey: "a|b"}) == nil {
		t.Error("a regular expression was accepted")
	}
}
