package oracle

import (
	"path/filepath"
	"testing"
)

// MirrorMakerArgs returns the arguments with which Kafka's own script lets java run MirrorMaker 2. Its jars are fetched
// when the cache has none.
func (k *Kafka) MirrorMakerArgs(t testing.TB, config string) []string {
	t.Helper()
	with := &Kafka{libs: filepath.Join(filepath.Dir(k.libs), "mirror-maker")}
	err := produceOnce(with.libs, func(dir string) error {
		return copyJars(dir, []string{"org.apache.kafka:connect-mirror:" + k.Version,
			"org.apache.kafka:connect-runtime:" + k.Version, "org.apache.logging.log4j:log4j-slf4j-impl:2.25.1",
			"org.apache.logging.log4j:log4j-core:2.25.1"})
	})
	if err != nil {
		t.Fatalf("NOT TESTED WITH MIRRORMAKER OF KAFKA %s: %v", k.Version, err)
	}
	return with.plain(plainJVM, k.toolsLog, "org.apache.kafka.connect.mirror.MirrorMaker", config)
}
