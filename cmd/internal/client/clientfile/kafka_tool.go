package clientfile

import (
	"maps"
	"os"
	"strings"

	"tidemark/internal/java/jaas"
	"tidemark/internal/java/textfile"
	"tidemark/internal/security/login"
)

const consumerPackage = "org.apache.kafka.clients.consumer."

// javaValues translates the values that only librdkafka accepts, for the keys that both clients have.
var javaValues = map[string]map[string]string{
	"auto.offset.reset": {"smallest": "earliest", "beginning": "earliest", "largest": "latest", "end": "latest",
		"error": "none"},
	"partition.assignment.strategy": {"range": consumerPackage + "RangeAssignor",
		"roundrobin":         consumerPackage + "RoundRobinAssignor",
		"cooperative-sticky": consumerPackage + "CooperativeStickyAssignor"},
}

// ReadForKafkaTool parses and translates a file on the command line of one of Kafka's tools. A file with only Java's
// settings stays as it is, so that the tool reports its mistakes as Kafka does. overrides has the single settings on
// that command line, which can decide whether the file's credentials are used.
func ReadForKafkaTool(name string, overrides map[string]string) (*File, error) {
	f, err := Parse(name)
	if err != nil {
		return nil, err
	}
	return f, f.named(f.translateForKafkaTool(overrides))
}

func (f *File) translateForKafkaTool(overrides map[string]string) error {
	f.translateValues()
	original := File{Settings: maps.Clone(f.Settings)}
	if !f.hasLibrdkafkaSettings() {
		f.Brokers = original.takeAddresses("bootstrap.servers", f.protocol())
		return nil
	}
	f.override(overrides)
	if f.logsInWithJAASFile() {
		if err := f.checkEndpointCA(); err != nil {
			return err
		}
		f.ignore("the JAAS file in KAFKA_OPTS has a KafkaClient entry", loginKeys...)
	}
	err := f.translate()
	if original.has("bootstrap.servers") && f.Brokers != "" {
		f.Settings["bootstrap.servers"] = f.Brokers
	}
	return err
}

func (f *File) override(overrides map[string]string) {
	for key, value := range overrides {
		if matches(key, []string{"security.protocol", "sasl.*", "ssl.*"}) && !matches(key, librdkafkaKeys) {
			f.Settings[key] = value
		}
	}
}

// logsInWithJAASFile reports whether Kafka's tool would get its credentials for the file's mechanism from KAFKA_OPTS.
func (f *File) logsInWithJAASFile() bool {
	javaHasMechanism := f.has(mechanismKey) || !f.has("sasl.mechanisms") || f.text("sasl.mechanisms") == "GSSAPI"
	if f.has(jaasKey) || !javaHasMechanism {
		return false
	}
	env := login.Environment{Properties: jaas.SystemProperties(os.Getenv("KAFKA_OPTS")), ReadText: textfile.Read}
	_, err := login.ClientModules(env, nil)
	return err == nil
}

func (f *File) hasLibrdkafkaSettings() bool {
	for key := range f.Settings {
		if matches(key, librdkafkaKeys) || matches(key, librdkafkaTuning) {
			return true
		}
	}
	usesTicketCache := f.has(serviceKey) && !f.hasJavaLogin()
	return usesTicketCache || strings.EqualFold(f.text(hostCheck), "none")
}

func (f *File) translateValues() {
	for key, values := range javaValues {
		items := strings.Split(f.Settings[key], ",")
		for i, item := range items {
			if value, found := values[strings.TrimSpace(item)]; found {
				items[i] = value
				f.Settings[key] = strings.Join(items, ",")
			}
		}
	}
}
