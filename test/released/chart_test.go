package released

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"go.yaml.in/yaml/v3"
)

// The defaults count too, because an upgrade would apply a new default to a running cluster.
func TestChartValues(t *testing.T) {
	dir, values := *source+"/packaging/chart/", make(names)
	var schema, defaults map[string]any
	if err := errors.Join(json.Unmarshal([]byte(readFile(t, dir+"values.schema.json")), &schema),
		yaml.Unmarshal([]byte(readFile(t, dir+"values.yaml")), &defaults)); err != nil {
		t.Fatal(err)
	}
	addLeaves(values, "schema", schema)
	addLeaves(values, "default", defaults)
	checkKept(t, "chart.txt", values)
}

// addLeaves adds a line for each element of a list, so a schema may allow further types and choices.
func addLeaves(leaves names, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			switch name {
			case "$schema", "description", "required": // removing them breaks nothing
			case "properties":
				addLeaves(leaves, path, member)
			default:
				addLeaves(leaves, path+"."+name, member)
			}
		}
	case []any:
		for _, element := range value {
			addLeaves(leaves, path, element)
		}
	default:
		leaves.add(path, fmt.Sprintf("%#v", value))
	}
}
