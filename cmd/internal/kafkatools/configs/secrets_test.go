package configs

import "testing"

func TestWithoutSecrets(t *testing.T) {
	for _, test := range []struct{ kind, text, want string }{
		{brokerEntity, "log.retention.ms=1,a=b,ssl.key.password=c",
			"log.retention.ms=1,a=[hidden],ssl.key.password=[hidden]"},
		{userEntity, "SCRAM-SHA-256=[iterations=1,password=x],x", "[hidden]"},
		{userEntity, "SCRAM-SHA-256=[password=x],request_percentage=1", "SCRAM-SHA-256=[hidden],request_percentage=1"},
		{topicEntity, "foo=bar,ssl.key.password=c", "foo=bar,ssl.key.password=[hidden]"},
		{loggerEntity, "root=LOUD", "root=LOUD"},
		{brokerEntity, "", ""},
	} {
		c := &configsCommand{kinds: []string{test.kind}}
		if got := c.withoutSecrets(test.text); got != test.want {
			t.Errorf("%s %s: got %s, want %s", test.kind, test.text, got, test.want)
		}
	}
}

func TestPlaceholderIsNoPassword(t *testing.T) {
	for password, isRefused := range map[string]bool{"${env:P}": true, "${my-vault:P": true, "a${b}": false} {
		_, err := scramUpsertion("bob", setting{name: "SCRAM-SHA-512", value: "password=" + password})
		if (err != nil) != isRefused {
			t.Errorf("%s: %v", password, err)
		}
	}
}
