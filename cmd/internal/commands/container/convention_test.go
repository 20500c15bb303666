package container

import (
	"fmt"
	"strings"
	"testing"
)

func TestConventions(t *testing.T) {
	const (
		apache = "KAFKA_PROCESS_ROLES=broker,controller;KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER;" +
			"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093;"
		bitnami = "KAFKA_CFG_PROCESS_ROLES=broker,controller;KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER;" +
			"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:9093;"
		file = "exists " + bitnamiConfigFile + ";fixed process.roles=broker,controller;" +
			"fixed controller.quorum.voters=1@a:9093;"

		inApache  = "exists " + defaultData + "/meta.properties;"
		inBitnami = "exists " + bitnamiData + "/meta.properties;"
		elsewhere = "exists /d/meta.properties;KAFKA_LOG_DIRS=/d;"
		kafka     = "volume from=kafka;"
		merged    = "volume convention=merged;"

		plain      = "KAFKA_LOG_RETENTION_MINUTES=5;"
		prefixed   = "KAFKA_CFG_LOG_RETENTION_MINUTES=7;"
		longer     = "KAFKA_CFG_LOG_RETENTION_MINUTES=99999;"
		hours      = "KAFKA_LOG_RETENTION_HOURS=9;KAFKA_CFG_LOG_RETENTION_HOURS=1;"
		authorizer = "KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer;"
		voters     = "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093,3@c:9093;"
		cluster    = bitnami + voters + "KAFKA_CFG_NODE_ID=1;KAFKA_CFG_LISTENERS=PLAINTEXT://a:9092,CONTROLLER://a:9093;"
		forever    = "KAFKA_LOG_RETENTION_MS=-1;"
		tls        = "KAFKA_ADVERTISED_LISTENERS=SSL://a:1;"
	)
	for name, c := range map[string]struct{ input, want, unwanted string }{
		"Bitnami, new":        {bitnami + plain, "ignored KAFKA_LOG_RETENTION_MINUTES", "minutes="},
		"Apache, new":         {apache + plain + prefixed, "minutes=5", "applies"},
		"unclear, new":        {longer + "KAFKA_LOG_ROLL_MS=5", "minutes=99999", "ignored "},
		"unclear, shorter":    {prefixed + "KAFKA_LOG_ROLL_MS=5", "disagree about KAFKA_CFG_LOG_RETENTION_MINUTES,", "="},
		"secured, policy":     {bitnami + authorizer + "KAFKA_LOG_CLEANUP_POLICY=compact", "could delete records", "="},
		"secured, stored":     {bitnami + authorizer + plain + inBitnami + merged, "minutes=5", "could delete"},
		"only one prefix":     {prefixed, "minutes=7", "applies"},
		"alias wins":          {bitnami + hours + inBitnami + kafka, "hours=9", "applies"},
		"alias after 0.4.0":   {bitnami + hours + inBitnami + merged, "hours=1", "hours=9"},
		"Bitnami's file":      {file + prefixed + inBitnami + kafka, "ignored KAFKA_CFG_LOG", "minutes="},
		"file after 0.4.0":    {file + prefixed + inBitnami + merged, "minutes=7", "ignored "},
		"argument":            {apache + prefixed + argumentsVariable + "=KAFKA_CFG_LOG_RETENTION_MINUTES", "=7", "ignored "},
		"own config":          {apache + "KAFKA_CFG_TIDEMARK_LOOKUP_SLOW_MS=3", "slow.ms=3", "ignored "},
		"Bitnami by location": {apache + bitnami + plain + inBitnami + kafka, "ignored KAFKA_LOG_RET", "minutes="},
		"Apache by location":  {apache + bitnami + prefixed + inApache + kafka, "ignored KAFKA_CFG_LOG", "minutes="},
		"stored":              {apache + bitnami + plain + inBitnami + "volume convention=bitnami", "ignored", "minutes="},
		"rewritten":           {apache + plain + inBitnami + "volume convention=bitnami", "minutes=5", "applies"},
		"Bitnami's aliases":   {apache + plain + inBitnami + kafka + plaintextVariable + "=yes", "ignored", "minutes="},
		"after configure":     {apache + tls + longer + "edited ssl.client.auth=required", "applies", "ignored "},
		"unclear, harmless":   {apache + bitnami + elsewhere + kafka, "log.dirs=/d", "cannot tell"},
		"unclear, dangerous":  {apache + bitnami + plain + elsewhere + kafka, "used KAFKA_LOG_RETENTION_MINUTES", "="},
		"unclear after 0.4.0": {apache + bitnami + plain + elsewhere + merged, "minutes=5", "cannot tell"},
		"ignored directory":   {apache + elsewhere + kafka + "KAFKA_CFG_LOG_DIRS=/e", "log.dirs=/d", "=/e"},
		"protection, new":     {bitnami + authorizer, "KAFKA_AUTHORIZER_CLASS_NAME applies", "ignored "},
		"protection, Kafka":   {bitnami + authorizer + inBitnami + kafka, "ignored KAFKA_AUTH", "class.name="},
		"Bitnami's defaults":  {apache + tls + prefixed + inApache + kafka, "SSL://a:1", "client.auth"},
		"defaults, 0.4.0":     {apache + tls + prefixed + inApache + merged, "client.auth=required", "ignored "},

		"longer, alone":     {bitnami + forever, "ignored KAFKA_LOG_RETENTION_MS", "new volume"},
		"longer, cluster":   {cluster + forever, "disagree about KAFKA_LOG_RETENTION_MS:", "log.retention.ms="},
		"longer, stored":    {cluster + forever + inBitnami + "volume convention=bitnami", "ignored ", "new volume"},
		"longer offsets":    {cluster + "KAFKA_OFFSETS_RETENTION_MINUTES=99999", "new volume", "minutes=99999"},
		"shorter, secured":  {cluster + plain + authorizer, "about KAFKA_LOG_RETENTION_MINUTES", "ignored "},
		"lower minimum ISR": {cluster + "KAFKA_MIN_INSYNC_REPLICAS=2", "about KAFKA_MIN_INSYNC_REPLICAS", "replicas=2"},
		"both prefixes":     {cluster + forever + "KAFKA_CFG_LOG_RETENTION_MS=-1", "log.retention.ms=-1", "new volume"},
		"other settings":    {cluster + "KAFKA_BACKGROUND_THREADS=3", "ignored KAFKA_BACKGROUND_THREADS", "new volume"},
	} {
		s, err := translate(parseInput(strings.ReplaceAll(c.input, ";", "\n")))
		got := fmt.Sprint(err)
		if err == nil {
			got = describe(s)
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, c.unwanted) {
			t.Errorf("%s: want %q without %q in\n%s", name, c.want, c.unwanted, got)
		}
	}
}
