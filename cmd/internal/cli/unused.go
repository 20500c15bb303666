package cli

import (
	"slices"
	"strings"
)

// alwaysUsed lists the settings that every tool supports.
var alwaysUsed = []string{
	"bootstrap.servers", "client.id", "security.protocol", "sasl.mechanism", "sasl.jaas.config",
	"ssl.truststore.certificates", "ssl.truststore.location", "ssl.truststore.type", "ssl.keystore.location",
	"ssl.keystore.type", "ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.endpoint.identification.algorithm",
}

// WarnUnused logs the settings that Kafka's client would use but this tool ignores.
func WarnUnused(env *Env, kind Kind, settings Properties, used ...string) {
	var unused []string
	for key := range settings {
		if !slices.Contains(alwaysUsed, key) && !slices.Contains(used, key) {
			unused = append(unused, key)
		}
	}
	if len(unused) == 0 {
		return
	}
	slices.Sort(unused)
	env.Log("WARN", "tidemark", logPrefix(kind, settings)+" These settings have no effect in this tool: "+
		strings.Join(unused, ", "))
}
