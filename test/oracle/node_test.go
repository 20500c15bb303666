package oracle

import "testing"

func TestOnlyAnEarlyRegistrationIsNoError(t *testing.T) {
	const (
		failed = "[2026-12-26 00:52:57,297] ERROR [ControllerApis nodeId=1] Unexpected error handling request " +
			"RequestHeader(apiKey="
		registration = failed + "CONTROLLER_REGISTRATION, apiVersion=0) (kafka.server.ControllerApis)"
		cause        = "\njava.util.concurrent.CompletionException: org.apache.kafka.common.errors."
		notActive    = cause + "NotControllerException: The active controller appears to be node 1."
	)
	for log, want := range map[string]int{
		registration + notActive: 0,
		registration:             1,
		registration + cause + "UnsupportedVersionException: too old": 1,
		failed + "CREATE_TOPICS, apiVersion=7)" + notActive:           1,
	} {
		if got := Errors(log); len(got) != want {
			t.Errorf("%d errors, want %d, in:\n%s", len(got), want, log)
		}
	}
}
