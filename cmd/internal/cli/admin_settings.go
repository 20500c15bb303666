package cli

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"tidemark/cmd/internal/client/clientfile"
	"tidemark/internal/config"
)

// The range of timeouts that the client library accepts.
const (
	ShortestTimeout = 100 * time.Millisecond
	LongestTimeout  = 15 * time.Minute
)

const requestTimeoutKey, apiTimeoutKey = "request.timeout.ms", "default.api.timeout.ms"

// adminTimeouts returns the timeouts for a single request and for a call with all its retries.
func adminTimeouts(env *Env, settings Properties) (request, call time.Duration, err error) {
	resolved, err := settings.Resolved()
	if err != nil {
		return 0, 0, err
	}
	given := maps.Clone(resolved)
	maps.DeleteFunc(given, func(key, _ string) bool { return key != requestTimeoutKey && key != apiTimeoutKey })
	values, err := config.ConsumerKeys().WithDefaults(given) // the consumer defines both keys as the admin client does
	if err != nil {
		return 0, 0, Fail(ClassConfigException, "%s", err)
	}
	request, _ = time.ParseDuration(values[requestTimeoutKey] + "ms")
	call, _ = time.ParseDuration(values[apiTimeoutKey] + "ms")
	if given[apiTimeoutKey] == "" && call < request {
		call = request
		env.Log("WARN", adminClientClass, fmt.Sprintf("%s Overriding the default value for %s (0) with the explicitly "+
			"configured request timeout %d", logPrefix(AdminClient, settings), apiTimeoutKey, request.Milliseconds()))
	}
	possible := min(max(request, ShortestTimeout), LongestTimeout)
	if possible != request {
		env.Advise("%s=%d is not supported in this tool, which uses %d", requestTimeoutKey, request.Milliseconds(),
			possible.Milliseconds())
	}
	return possible, call, nil
}

// AdviseUnused warns about unused credentials, unknown configs, and non-default ones that Kafka's admin client would
// apply: retries, and the configs that producers and consumers share. Other producer and consumer configs are ignored
// silently, because one file often serves all tools.
func AdviseUnused(env *Env, settings Properties) {
	for _, warning := range clientfile.UnusedCredentials(settings) {
		env.Advise("warning: %s", warning)
	}
	producer, _ := config.ProducerKeys().WithDefaults(nil) // defaults are always valid
	consumer := config.ConsumerKeys().Names()
	silent := slices.DeleteFunc(slices.Concat(config.ProducerKeys().Names(), consumer), func(key string) bool {
		usual, ok := producer[key]
		return ok && settings[key] != usual && (key == "retries" || slices.Contains(consumer, key))
	})
	settings = maps.Clone(settings)
	maps.DeleteFunc(settings, func(key, _ string) bool { return isRegistryKey(key) })
	if unused := describeUnused(settings, append(silent, requestTimeoutKey, "bootstrap.controllers")); unused != "" {
		env.Advise("these settings have no effect in this tool: %s", unused)
	}
}
