//go:build oracle

package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/must"
)

// alertCase gives the samples of a metric, one minute apart, and whether its alert fires at certain minutes.
type alertCase struct {
	name, values string
	started      string // the samples of process_start_time_seconds, if the node has that metric
	fires        map[int]bool
}

var (
	eventCases = []alertCase{
		{"no event", "0x20", "0x20", map[int]bool{1: false, 20: false}},
		{"one event", "0x4 1x70", "-9000x75", map[int]bool{4: false, 6: true, 70: false}},
		{"event during startup", "_ _ 1x70", "_ _ 100x70", map[int]bool{2: true, 12: true, 70: false}},
		{"new series without a start time", "_ _ 1x70", "", map[int]bool{2: true, 12: true, 70: false}},
		{"old event, new Prometheus", "3x9", "-9000x9", map[int]bool{0: false, 9: false}},
		{"restart", "3x4 stale 0x9", "-9000x4 stale 330x9", map[int]bool{5: false, 6: false, 12: false}},
		{"same count after a restart", "1x9", "-9000x4 270x4", map[int]bool{4: false, 6: true}},
	}
	stateCases = []alertCase{
		{"lasting", "0 1x20 0x5", "", map[int]bool{0: false, 20: true, 23: false}},
		{"brief, then a restart", "0 1 0 stale 0x5", "", map[int]bool{1: false, 2: false, 5: false}},
	}
)

func TestAlertsOnFaults(t *testing.T) {
	for _, a := range []struct {
		alert, metric string
		cases         []alertCase
	}{
		{"SegmentsRepaired", "segments_repaired_total", eventCases},
		{"ReplicaBackfilled", "replica_backfills_total", eventCases},
		{"MetadataLogRepaired", "metadata_log_repairs_total", eventCases},
		{"UncleanRecovery", "controller_unclean_recoveries_total", eventCases},
		{"CommittedRecordsLost", "unclean_truncations_total", eventCases},
		{"BrokerSteppedAside", "step_asides_total", eventCases},
		{"MemoryRejections", "memory_rejections_total", eventCases},
		{"DeadLettersDropped", "share_dead_letters_dropped_total", eventCases},
		{"HandlerPanics", "handler_panics_total", eventCases},
		{"ReplicaUnrepaired", "partitions_unrepaired", stateCases},
		{"NodeUnhealthy", "unhealthy", stateCases},
		{"CompactionSkipsSegments", "cleaner_left_out_segments", stateCases},
		{"CompactionFails", "cleaner_uncleanable_partitions", stateCases},
		{"CertificateRejected", "certificate_reload_rejected", stateCases},
		{"DamagedData", "damages", stateCases[:1]},
		{"ShareStateUnavailable", "share_state_retries_total", []alertCase{
			{"rising", "0+5x20", "", map[int]bool{10: false, 20: true}},
			{"failover, then a restart", "0 9x9 0x9", "", map[int]bool{3: false, 20: false}}}},
		{"MetricsOmitted", "metrics_omitted_series", []alertCase{
			{"lasting, then a higher limit", "0 9x70 0x5", "", map[int]bool{30: false, 70: true, 73: false}}}},
		{"CertificateExpires", "certificate_expiry_seconds", []alertCase{
			{"expiry and renewal", "1300000 1200000 -5 7000000", "", map[int]bool{0: false, 1: true, 2: true, 3: false}}}},
	} {
		t.Run(a.alert, func(t *testing.T) {
			var tests []object
			for _, c := range a.cases {
				tests = append(tests, c.test("Tidemark"+a.alert, "tidemark_"+a.metric))
			}
			// Evaluating all rules for every case would be slow.
			const start = "      - alert: "
			_, rule, _ := strings.Cut(string(must.Value(os.ReadFile(dir+"/alerts.yml"))), start+"Tidemark"+a.alert+"\n")
			rule, _, _ = strings.Cut(rule, start)
			rules := filepath.Join(t.TempDir(), "rules.yml")
			must.Succeed(t, os.WriteFile(rules,
				[]byte("groups:\n  - name: one\n    rules:\n"+start+"Tidemark"+a.alert+"\n"+rule), 0o600))
			file := filepath.Join(t.TempDir(), "test.yml")
			must.Succeed(t, os.WriteFile(file,
				must.Value(json.Marshal(object{"rule_files": []string{rules}, "tests": tests})), 0o600))
			promtool(t, "test", "rules", file)
		})
	}
}

func (c alertCase) test(alert, metric string) object {
	const labels = `{job="tidemark",instance="a"}`
	input := []object{{"series": metric + labels, "values": c.values}}
	if c.started != "" {
		input = append(input, object{"series": "process_start_time_seconds" + labels, "values": c.started})
	}
	var checks []object
	for minute, fires := range c.fires {
		check := object{"expr": `count by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": fmt.Sprint(minute, "m")}
		if fires {
			check["exp_samples"] = []object{{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1}}
		}
		checks = append(checks, check)
	}
	return object{"name": c.name, "interval": "1m", "input_series": input, "promql_expr_test": checks}
}
