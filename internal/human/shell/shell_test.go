package shell

import (
	"os/exec"
	"testing"
)

func TestShellReadsBackOneWord(t *testing.T) {
	for _, word := range []string{"", "two words", "it's", `$HOME "x" \`, "a;b|c&", "*", "~", "#", "-n", "a\nb", "größe"} {
		got, err := exec.Command("sh", "-c", "printf '<%s>' "+Quote(word)).Output()
		if err != nil || string(got) != "<"+word+">" {
			t.Errorf("%q is read back as %q, %v", word, got, err)
		}
	}
}

func TestPlainWordsGetNoQuotes(t *testing.T) {
	for _, word := range []string{"/var/lib/kafka/orders-0", "User:alice", "host:9092"} {
		if got := Quote(word); got != word {
			t.Errorf("%s becomes %s", word, got)
		}
	}
}

func TestValuesDoNotBecomeFlags(t *testing.T) {
	got := Tidemark("log cut").Flag("--topic", "-a").Flag("--key", "=b").Flag("--offset", 7).Paths("-a-0", "/my logs")
	if got != `tidemark log cut --topic='-a' --key '=b' --offset 7 ./-a-0 '/my logs'` {
		t.Error(got)
	}
}
