package oracle

import "testing"

func TestOnlyKnownRacesAreNoErrors(t *testing.T) {
	const (
		failed = "[2026-12-26 00:52:57,297] ERROR [ControllerApis nodeId=1] Unexpected error handling request " +
			"RequestHeader(apiKey="
		registration = failed + "CONTROLLER_REGISTRATION, apiVersion=0) (kafka.server.ControllerApis)"
		cause        = "\njava.util.concurrent.CompletionException: org.apache.kafka.common.errors."
		notActive    = cause + "NotControllerException: The active controller appears to be node 1."
		callback     = "[2026-12-26 18:42:16,069] ERROR [AssignmentsManager id=1] handleResponse: unexpected callback " +
			"exception (org.apache.kafka.server.AssignmentsManager)"
	)
	for log, want := range map[string]int{
		registration + notActive: 0,
		registration:             1,
		registration + cause + "UnsupportedVersionException: too old": 1,
		failed + "CREATE_TOPICS, apiVersion=7)" + notActive:           1,
		callback + "\njava.lang.NullPointerException":                 0,
		callback + "\njava.lang.IllegalStateException":                1,
	} {
		if got := Errors(log); len(got) != want {
			t.Errorf("%d errors, want %d, in:\n%s", len(got), want, log)
		}
	}
}
