//go:build oracle

package keystore

import (
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/config/provider"
	"tidemark/internal/java/properties"
	"tidemark/test/harness/oracle"
)

// question is one line for testdata/Judge.java, with Tidemark's answer.
type question struct {
	fields []string
	ours   string
}

func TestAgreesWithKafka(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	cmd := oracle.Get(t, oracle.Version).PlainTool(must(filepath.Abs("testdata/Judge.java")))
	script := must(filepath.Abs("testdata/make-stores.sh"))
	t.Chdir(t.TempDir())
	if out, err := exec.Command("sh", script).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	checkDeviations(t)
	questions := slices.Concat(storeQuestions(), providerQuestions(t), nameQuestions(random), ruleQuestions(random))
	var in strings.Builder
	for _, q := range questions {
		for _, field := range q.fields {
			fmt.Fprintf(&in, "%x,", field)
		}
		in.WriteByte('\n')
	}
	cmd.Stdin = strings.NewReader(in.String())
	out, err := cmd.Output()
	answers := strings.Split(string(out), "answer ")[1:]
	if err != nil || len(answers) != len(questions) {
		t.Fatalf("%d answers to %d questions: %v", len(answers), len(questions), err)
	}
	wrong := 0
	for i, q := range questions {
		kafka := string(must(hex.DecodeString(strings.TrimSpace(answers[i]))))
		if kafka != q.ours && (q.ours != refused || !strings.HasPrefix(kafka, refused)) {
			t.Errorf("%.300q\nKafka:    %q\nTidemark: %q", q.fields, kafka, q.ours)
			if wrong++; wrong == 20 {
				break
			}
		}
	}
}

// refused begins an answer that is an error. Alone, it stands for any error.
const refused = "! "

func kafkaText(err error) string {
	if e, ok := errors.AsType[*Error](err); ok && !strings.Contains(err.Error(), "Cannot recover key") {
		return refused + e.Message
	}
	return refused
}

// shortKeys turns the short form of a case into the lines of a properties file.
var shortKeys = strings.NewReplacer("k.", "\nssl.keystore.", "t.type", "\nssl.truststore.type", "K=",
	"\nssl.keystore.location=", "T=", "\nssl.truststore.location=", "KP", "\nssl.keystore.password=changeit", "TP",
	"\nssl.truststore.password=changeit", "keypass", "\nssl.key.password=keypass")

func storeQuestions() (questions []question) {
	text := func(key, file string) string { // as in Kafka's documentation
		return "\n" + key + "=" + strings.ReplaceAll(strings.TrimSpace(string(must(os.ReadFile(file)))), "\n", " \\\n")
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

func parseProperties(file string) map[string]string {
	return properties.Map(must(properties.Parse([]byte(file))))
}

// providerQuestions are asked here to save the start of another JVM.
func providerQuestions(t *testing.T) (questions []question) {
	t.Setenv("ASKED", "a ${env:ASKED} $1")
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/f", []byte("a=grün \\u00e9\nb\\:c = d\nempty=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const declared = `config.providers=env,file,none
		config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
		config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
		config.providers.`
	for _, parameter := range []string{"x=y", "env.param.allowlist.pattern=ASK", "env.param.allowlist.pattern=B|ASK.*",
		"env.param.allowlist.pattern=", "file.param.allowed.paths=DIR/", "file.param.allowed.paths=/etc,DIR/f",
		"file.param.allowed.paths=/etc", "file.param.allowed.paths=relative", "none.class=a.B"} {
		for _, value := range []string{"${env:ASKED}", "<${env::ASKED}${file:DIR/f:a}>", "${env:UNSET_HERE}",
			"${env:a:ASKED}", "${env:}", "${:ASKED}", "${file::a}",
			"${file:DIR/f:b:c}", "${file:DIR/f:empty}", "${file:DIR/f:z}", "${file:DIR/g:a}", "${file:a}", "${none:a}",
			"${file:/etc/..DIR/f:a}", "${env}", "${other:a}", "${a${env:ASKED}}", "$${env:ASKED", "${x}${env:ASKED}"} {
			file := strings.ReplaceAll(declared+parameter+"\nvalue="+value, "DIR", dir)
			resolved, err := provider.Resolve(parseProperties(file), provider.Local())
			ours := "=" + resolved["value"]
			if err != nil {
				ours = refused
			}
			questions = append(questions, question{[]string{"providers", file}, ours})
		}
	}
	return questions
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

// nameQuestions leave out BMPString and Latin-1, on which versions of Java disagree.
func nameQuestions(random *rand.Rand) (questions []question) {
	for range 5000 {
		sets := make([]attributeSET, random.IntN(4))
		for i := range sets {
			for range pick(random, 1, 1, 1, 2, 3) {
				oid := asn1.ObjectIdentifier{2, 5, 4, 3 + random.IntN(10)}
				oid = pick(random, oid, oid, asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1},
					asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, pick(random, 1, 25)})
				value := asn1.RawValue{Tag: pick(random, asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String,
					asn1.TagT61String, asn1.TagNumericString, asn1.TagOctetString)}
				letters := "aZ1  ,=+<>#;\"\\\r\n\t\x00/@"
				if value.Tag == asn1.TagUTF8String {
					letters += "ü日🌊"
				}
				for range random.IntN(6) {
					value.Bytes = append(value.Bytes, string(pick(random, []rune(letters)...))...)
				}
				sets[i] = append(sets[i], attribute{oid, value})
			}
		}
		der := must(asn1.Marshal(sets))
		questions = append(questions, question{[]string{"name", string(der)}, must(distinguishedName(der))})
	}
	return questions
}

func ruleQuestions(random *rand.Rand) (questions []question) {
	for range 10_000 {
		var all []string
		for range 1 + random.IntN(3) {
			all = append(all, randomRule(random))
		}
		text := strings.Join(all, pick(random, ",", ", ", " , "))
		name := pick(random, `CN=Alice,OU=Ops,O=Lab\, Inc.,C=DE`, "CN=kafka1.lab", "1.2.840.113549.1.9.1=#160f,CN=bob",
			"OU=x,O=y", "CN=a+OU=b,O=c", "CN=Müßig İ,O=É", "CN=a b , O=c/d", "")
		ours := "no user"
		if rules, err := parseRules(text); err != nil {
			ours = kafkaText(err)
		} else if user, err := mapName(rules, name); err == nil {
			ours = "=" + user
		}
		questions = append(questions, question{[]string{"rules", text, name}, ours})
	}
	return questions
}

func randomRule(random *rand.Rand) string {
	if random.IntN(6) == 0 {
		return pick(random, "DEFAULT", "DEFAULT", "", "DEFAULTX", "default", "RULE:", "RULE:a", "RULE:(/a/")
	}
	pattern := pick(random, "", "^", ".*", ".*?") + pick(random, "CN=", "", "(?i)cn=", `\p{Upper}+=`, `\QCN=\E`) +
		pick(random, "(.*?)", "(.*)", "([^,]*)", `(\w+)`, ".*", `([^.]*)\.lab`, `(?<n>[\p{Alnum}.]*)`, `(a|.*\/)`) +
		pick(random, "", "$", ",OU=(.*?),O=(.*?)$", ",.*$", ".*", ".*?", "(,.*)?$", "(,.*|$)", `.*\Z`)
	replacement := pick(random, "$1", "$1", "$2", "$1@$2", "$0", "x", "$12", "$01", `a\/b`, "$1 ", "", `\$1`, "u-$1-$3",
		"${n}", "a$")
	return "RULE:" + pattern + "/" + replacement + "/" + pick(random, "", "", "", "", "L", "L", "U", "U", "LU", " L")
}
