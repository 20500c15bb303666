package tools

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/proc"
	"tidemark/test/harness/recording"
)

func TestAdminTools(t *testing.T) {
	c := startComparison(t, map[string]string{"tidemark.api.versions": "kafka"})
	c.runScript("admin.tsv")

	// The brokers have different loggers.
	c.runLines("once kafka-configs ADDR --alter --broker-logger 1 --add-config root=WARN")
	describe := parse("kafka-configs ADDR --describe --broker-logger 1")
	loggers := c.output(describe, tidemarkTool, c.tidemark)
	if want := "  root=WARN sensitive=false synonyms={}"; !slices.Contains(loggers.Out, want) {
		t.Errorf("no %q in %q", want, loggers.Out)
	}
	if recording.Live {
		if d := diff(kafkaTool.name, tidemarkTool.name, c.output(describe, kafkaTool, c.tidemark), loggers); d != "" {
			t.Errorf("%s\n%s", describe, d)
		}
	}

	// The user mistakes a broker for a controller.
	c.mask = maskWith(controllerLines)
	for _, line := range readScript(t, "controllers.tsv") {
		c.runLines(strings.ReplaceAll(parse(line).text, "CONTROLLER", "HOST"))
	}
}

func TestBootstrapController(t *testing.T) {
	c := startComparison(t, map[string]string{"tidemark.controller.open": "true"})
	c.mask = maskWith(controllerLines)
	c.runLines("once kafka-topics ADDR --create --topic t --config retention.ms=-1",
		"once kafka-configs ADDR --alter --user one --add-config producer_byte_rate=1024")
	c.runScript("controllers.tsv")
}

var (
	// quorumProgress matches the offsets and times of the metadata log, which keeps growing.
	quorumProgress = regexp.MustCompile(`^(HighWatermark:|1 +\t[^\t]*\t) *\d+( *\t0 *\t\d+ *\t\d+ *)?`)
	// wrongEndpoint matches what Kafka's client logs once, twice or not at all about the wrong type of endpoint.
	wrongEndpoint = regexp.MustCompile(`Fatal error during metadata update \(\S+\.AdminMetadataManager\)$|` +
		`^org\.apache\.kafka\.common\.errors\.MismatchedEndpointTypeException: `)
)

func controllerLines(text string) (lines []string) {
	for _, line := range commonLines(text) {
		if !wrongEndpoint.MatchString(line) {
			lines = append(lines, quorumProgress.ReplaceAllString(line, "$1 N"))
		}
	}
	return lines
}

// knowsOnlyKafka43 turns the output of Tidemark's tools into that of tools which cannot unregister a controller.
var knowsOnlyKafka43 = strings.NewReplacer("UnregisterController(94)", "UNKNOWN(94)", "'unregister-controller', ", "",
	"[-h]\n                     {cluster-id,unregister,unregister-controller,list-endpoints}\n                     ...",
	"[-h] {cluster-id,unregister,list-endpoints} ...")

func TestClusterTools(t *testing.T) {
	c := startComparison(t, map[string]string{"broker.rack": "r1"})
	c.mask = func(_ command, tool tool, r proc.Result) output {
		if !tool.java {
			r.Stdout, r.Stderr = knowsOnlyKafka43.Replace(r.Stdout), knowsOnlyKafka43.Replace(r.Stderr)
		}
		return newOutput(r, commonLines)
	}
	c.runScript("cluster.tsv")
}
