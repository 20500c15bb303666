//go:build long || oracle

package keystore

import (
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/config/provider"
	"tidemark/internal/java/properties"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/recording"
	"tidemark/test/harness/repo"
)

// question is one line for testdata/Judge.java, with Tidemark's result.
type question struct {
	fields []string
	ours   string
}

func TestAgreesWithKafka(t *testing.T) {
	rec, random, dir := recording.Open(t), rand.New(rand.NewPCG(1, 2)), t.TempDir()
	questions := slices.Concat(providerQuestions(t, dir), nameQuestions(random), ruleQuestions(random))
	withoutDir, input := strings.NewReplacer(dir, "DIR").Replace, new(strings.Builder)
	for i, q := range questions {
		questions[i].ours = withoutDir(q.ours)
		fmt.Fprintln(input, withoutDir(strings.Join(q.fields, ",")))
	}
	key := recording.Digest([]byte(input.String()))
	compareWithKafka(t, questions, recording.Value(t, rec, key, func() (results []string) {
		for _, result := range askKafka(t, questions) {
			results = append(results, withoutDir(result))
		}
		return results
	}))
}

func askKafka(t *testing.T, questions []question) []string {
	cmd := oracle.Get(t, oracle.Version).PlainTool(repo.Path("internal/security/keystore/testdata/Judge.java"))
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
	for i, encoded := range answers {
		answers[i] = string(must.Value(hex.DecodeString(strings.TrimSpace(encoded))))
	}
	return answers
}

func compareWithKafka(t *testing.T, questions []question, results []string) {
	wrong := 0
	for i, q := range questions {
		kafka := results[i]
		// Kafka also calls a truststore that it cannot load a keystore.
		if kafka != strings.Replace(q.ours, "SSL truststore ", "SSL keystore ", 1) && kafka != q.ours &&
			(q.ours != rejected || !strings.HasPrefix(kafka, rejected)) {
			t.Errorf("%.300q\nKafka:    %q\nTidemark: %q", q.fields, kafka, q.ours)
			if wrong++; wrong == 20 {
				break
			}
		}
	}
}

// rejected begins a response that is an error. Alone, it stands for any error.
const rejected = "! "

func kafkaText(err error) string {
	if e, ok := errors.AsType[*Error](err); ok && !strings.Contains(err.Error(), "Cannot recover key") {
		return rejected + e.Message
	}
	return rejected
}

func parseProperties(file string) map[string]string {
	return properties.Map(must.Value(properties.Parse([]byte(file))))
}

// providerQuestions are asked here to save the start of another JVM.
func providerQuestions(t *testing.T, dir string) (questions []question) {
	t.Setenv("ASKED", "a ${env:ASKED} $1")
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
			resolved, err := provider.Resolve(parseProperties(file), provider.LocalSystem())
			// For a missing file below an allowed path, Kafka leaves the placeholder in the value. Tidemark reports the file.
			if parameter == "file.param.allowed.paths=DIR/" && value == "${file:DIR/g:a}" {
				if !errors.Is(err, os.ErrNotExist) {
					t.Errorf("a missing file: %v", err)
				}
				continue
			}
			ours := "=" + resolved["value"]
			if err != nil {
				ours = rejected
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
		der := must.Value(asn1.Marshal(sets))
		questions = append(questions, question{[]string{"name", string(der)}, must.Value(distinguishedName(der))})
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
