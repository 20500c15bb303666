package oracle

import (
	"path/filepath"
	"testing"
)

// storageDependency takes a module's test classes alone: the server has all that they need.
const storageDependency = `<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>
<classifier>test</classifier><exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion>
</exclusions></dependency>
`

// TieredStorage returns the settings of a node with tiered storage, which it keeps in dir by the storage of Kafka's own
// tests. Segments are copied, and deleted, within a second.
func (k *Kafka) TieredStorage(t testing.TB, dir string) map[string]string {
	t.Helper()
	libs := filepath.Join(filepath.Dir(k.libs), "tiered")
	err := produceOnce(libs, func(to string) error {
		return copyJars([]string{"org.apache.kafka:kafka-storage:" + k.Version}, storageDependency, to)
	})
	if err != nil {
		t.Fatalf("NOT TESTED WITH TIERED STORAGE OF KAFKA %s: %v", k.Version, err)
	}
	const storage = "org.apache.kafka.server.log.remote.storage.LocalTieredStorage"
	return map[string]string{
		"remote.log.storage.system.enable":                                 "true",
		"remote.log.storage.manager.class.name":                            storage,
		"remote.log.storage.manager.class.path":                            filepath.Join(libs, "*"),
		"rsm.config.dir":                                                   dir,
		"remote.log.metadata.manager.listener.name":                        "PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.replication.factor":         "1",
		"rlmm.config.remote.log.metadata.topic.num.partitions":             "1",
		"rlmm.config.remote.log.metadata.initialization.retry.interval.ms": "200",
		"remote.log.manager.task.interval.ms":                              "300",
		"log.retention.check.interval.ms":                                  "300",
		"log.initial.task.delay.ms":                                        "300",
	}
}
