package container

import (
	"io/fs"
	"maps"
	"path"
	"strings"
	"testing"
)

func TestCertificateVariables(t *testing.T) {
	const certs = "/bitnami/kafka/config/certs/kafka."
	for variables, want := range map[string]string{
		"KAFKA_ADVERTISED_LISTENERS=SSL://a:1 KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=pw": "" +
			"ssl.keystore.location=/etc/kafka/secrets/k.jks ssl.keystore.password=<pw>",
		"KAFKA_ADVERTISED_LISTENERS=SSL://a:1 KAFKA_SSL_KEY_CREDENTIALS=topsecret": "" +
			"KAFKA_SSL_KEY_CREDENTIALS must specify a readable file in /etc/kafka/secrets that holds the password: " +
			"file does not exist",
		"KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_CERTIFICATE_PASSWORD=p": "ssl.client.auth=required ssl.key.password=p " +
			"ssl.keystore.location=" + certs + "keystore.jks ssl.keystore.password=p ssl.keystore.type=JKS " +
			"ssl.truststore.location=" + certs + "truststore.jks ssl.truststore.password=p ssl.truststore.type=JKS",
		"KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_TLS_TYPE=pem KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_SSL_CLIENT_AUTH=requested": "" +
			"listener.name.ssl.ssl.client.auth=requested ssl.client.auth=none " +
			"ssl.keystore.certificate.chain=<kafka.keystore.pem> ssl.keystore.key=<kafka.keystore.key> " +
			"ssl.keystore.type=PEM ssl.truststore.location=" + certs + "truststore.pem ssl.truststore.type=PEM",
	} {
		in := parseInput(strings.ReplaceAll(variables, " ", "\n"))
		in.exists = func(file string) bool { return strings.HasPrefix(file, certs) || file == secretsDir+"/pw" }
		in.read = func(file string) (string, error) {
			if !in.exists(file) {
				return "", fs.ErrNotExist
			}
			return "<" + path.Base(file) + ">", nil
		}
		var got string
		if s, err := translate(in); err != nil {
			got = err.Error()
		} else {
			maps.DeleteFunc(s.properties, func(key, _ string) bool { return !strings.Contains(key, "ssl.") })
			got = strings.Join(strings.Fields(describe(s)), " ")
		}
		if got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", variables, got, want)
		}
	}
}
