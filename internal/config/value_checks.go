package config

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// check validates a parsed value; the error is an [*Error] with Kafka's text.
type check func(name string, v value) error

// atLeast rejects numbers below low, and null.
func atLeast(low int64) check {
	return func(name string, v value) error {
		if v.null {
			return badValue(name, "null", "Value must be non-null")
		}
		if v.number() < float64(low) {
			return badValue(name, v.inText(), fmt.Sprintf("Value must be at least %d", low))
		}
		return nil
	}
}

// between rejects numbers outside low…high (both allowed), and null.
func between(low, high float64) check {
	return func(name string, v value) error {
		if v.null {
			return badValue(name, "null", "Value must be non-null")
		}
		if v.number() < low {
			return badValue(name, v.inText(), "Value must be at least "+formatBound(low))
		}
		if v.number() > high {
			return badValue(name, v.inText(), "Value must be no more than "+formatBound(high))
		}
		return nil
	}
}

func formatBound(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

// oneOf allows only the given strings.
func oneOf(allowed ...string) check {
	return func(name string, v value) error {
		if slices.Contains(allowed, v.s) {
			return nil
		}
		return badValue(name, v.inText(), "String must be one of: "+strings.Join(allowed, ", "))
	}
}

// oneOfFold is like oneOf, but ignores case. allowed must be in upper case and in the order of Kafka's error message.
func oneOfFold(allowed ...string) check {
	return func(name string, v value) error {
		if slices.Contains(allowed, strings.ToUpper(v.s)) {
			return nil
		}
		return badValue(name, v.inText(), "String must be one of (case insensitive): "+strings.Join(allowed, ", "))
	}
}

// listOptions holds the constraints on a list.
type listOptions struct {
	nonEmpty bool     // the empty list is rejected
	nullable bool     // null is allowed
	allowed  []string // nil allows any element
}

// list rejects empty elements and lists that violate o.
func list(o listOptions) check {
	return func(name string, v value) error {
		if v.null {
			if o.nullable {
				return nil
			}
			return invalidConfig("Configuration '%s' values must not be null.", name)
		}
		if o.nonEmpty && len(v.list) == 0 {
			return emptyList(name, o.allowed)
		}
		for _, element := range v.list {
			if element == "" {
				return invalidConfig("Configuration '%s' values must not be empty.", name)
			}
			if o.allowed != nil && !slices.Contains(o.allowed, element) {
				return badValue(name, element, "String must be one of: "+strings.Join(o.allowed, ", "))
			}
		}
		return nil
	}
}

func emptyList(name string, allowed []string) error {
	valid := "any non-empty value"
	if allowed != nil {
		valid = javaList(allowed)
	}
	return invalidConfig("Configuration '%s' must not be empty. Valid values include: %s", name, valid)
}

// anyList allows any list without empty elements, including an empty list.
var anyList = list(listOptions{})

// nonEmptyString rejects the empty string but allows null.
func nonEmptyString(name string, v value) error {
	if !v.null && v.s == "" {
		return badValue(name, "", "String must be non-empty")
	}
	return nil
}

// gzipLevel allows 1…9, and -1 for the codec's own default.
func gzipLevel(name string, v value) error {
	if v.i > 9 || v.i < 1 && v.i != -1 {
		return badValue(name, v.inText(), "Value must be between 1 and 9 or equal to -1")
	}
	return nil
}

var throttledReplica = pattern(`^([0-9]+:[0-9]+)?$`)

// throttledReplicas allows PARTITION:BROKER,… and the literal *.
func throttledReplicas(name string, v value) error {
	bad := slices.ContainsFunc(v.list, func(s string) bool { return !throttledReplica().MatchString(s) })
	if bad && strings.Join(v.list, "") != "*" {
		return badValue(name, v.inText(), name+" must be the literal '*' or a list of replicas in the following "+
			"format: [partitionId]:[brokerId],[partitionId]:[brokerId],...")
	}
	return nil
}

// offsetReset allows earliest, latest and by_duration: with an ISO-8601 duration that is not negative.
func offsetReset(name string, v value) error {
	if v.s == "earliest" || v.s == "latest" {
		return nil
	}
	if resetDuration(v.s) != nil {
		return nil
	}
	return badValue(name, v.s, fmt.Sprintf("Invalid value `%s` for configuration %s. The value must be either "+
		"'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.", v.s, name))
}

// pattern compiles a regular expression on first use.
func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
