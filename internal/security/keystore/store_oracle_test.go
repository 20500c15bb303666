//go:build oracle

package keystore

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/must"
)

// This test has no recording, because its stores need keytool and contain private keys.
func TestStoresAgreeWithKafka(t *testing.T) {
	script := must.Value(filepath.Abs("testdata/make-stores.sh"))
	t.Chdir(t.TempDir())
	if out, err := exec.Command("sh", script).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	checkDeviations(t)
	questions := storeQuestions()
	compareWithKafka(t, questions, askKafka(t, questions))
}

// shortKeys turns the short form of a case into the lines of a properties file.
var shortKeys = strings.NewReplacer("k.", "\nssl.keystore.", "t.type", "\nssl.truststore.type", "K=",
	"\nssl.keystore.location=", "T=", "\nssl.truststore.location=", "KP", "\nssl.keystore.password=changeit", "TP",
	"\nssl.truststore.password=changeit", "keypass", "\nssl.key.password=keypass")

func storeQuestions() (questions []question) {
	text := func(key, file string) string { // as in Kafka's documentation
		return "\n" + key + "=" + strings.ReplaceAll(strings.TrimSpace(string(must.Value(os.ReadFile(file)))), "\n", " \\\n")
	}
	key, chain, trust := text(keyText, "rsa.key"), text(chainText, "rsa.crt"), text(trustText, "ca.crt")
	for _, c := range []struct{ short, more string }{
		{"K=openssl.p12 KP k.type=PKCS12", ""}, {"K=openssl.p12 KP", ""}, {"K=legacy.p12 KP", ""}, {"K=rc2.p12 KP", ""},
		{"K=nomac.p12 KP", ""}, {"K=empty.p12 k.password=", ""}, {"K=both.p12 KP", ""}, {"K=two.p12 KP", ""},
		{"K=java8.p12 KP", ""}, {"K=key.jks KP keypass", ""}, {"K=key.jks KP keypass k.type=pkcs12", ""},
		{"K=plain.pem k.type=PEM", ""}, {"K=windows.pem k.type=PEM", ""}, {"K=attributes.pem k.type=PEM", ""},
		{"K=3des.pem k.type=PEM keypass", ""}, {"K=des.pem k.type=PEM keypass", ""}, {"k.type=PEM", key + chain},
		{"T=trust.p12 TP", ""}, {"T=trust.jks TP", ""}, {"T=trust.jks", ""}, {"T=both.p12 TP", ""}, {"T=two.p12 TP", ""},
		{"T=openssl.p12 TP", ""}, {"T=key.jks", ""}, {"T=plain.pem t.type=PEM", ""}, {"T=trusted.pem t.type=PEM", ""},
		{"t.type=PEM", trust},

		{"K=key.jks KP", ""}, {"K=openssl.p12 KP keypass", ""}, {"K=openssl.p12", ""}, {"K=missing KP", ""}, {"KP", ""},
		{"K=openssl.p12 k.password=wrong", ""}, {"K=key.jks k.password=wrong", ""}, {"K=plain.pem k.type=PEM KP", ""},
		{"K=3des.pem k.type=PEM", ""}, {"K=rsa.crt k.type=PEM", ""}, {"K=rsa.key k.type=PEM", ""}, {"", key + chain},
		{"k.type=PEM", key}, {"k.type=PEM", chain}, {"k.type=PEM KP", key + chain}, {"k.type=PEM K=a", key + chain},
		{"k.type=PEM k.key=a", chain}, {"TP", ""}, {"", trust}, {"t.type=PEM TP", trust}, {"t.type=PEM T=a", trust},
		{"T=ca.crt t.type=PEM TP", ""}, {"T=missing", ""}, {"T=rsa.key t.type=PEM", ""},
	} {
		file := shortKeys.Replace(c.short) + c.more
		ours, err := describeStores(parseProperties(file))
		if err != nil {
			ours = kafkaText(err)
		}
		questions = append(questions, question{[]string{"stores", file}, ours})
	}
	return questions
}

// checkDeviations loads the stores that Kafka cannot read, or reads but Tidemark cannot use.
func checkDeviations(t *testing.T) {
	const rsa = "key kafka CN=rsa CN=ca"
	for short, want := range map[string]string{
		"K=aes.pem keypass": rsa, "K=pbes2-3des.pem keypass": rsa, "K=pkcs1.pem k.type=pem": rsa,
		"K=pkcs1-aes.pem keypass": rsa, "K=ec.pem": "key kafka CN=ca", "K=pkcs1-aes.pem": keyPassword,
		"K=aes.pem": keyPassword, "K=dsa.jks KP": "DSA", "T=unmarked.p12 TP": "keytool -importcert",
		"T=trust.p12": "set " + trustStorePassword,
	} {
		if got := fmt.Sprint(describeStores(parseProperties(shortKeys.Replace(short)))); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", short, got, want)
		}
	}
}
