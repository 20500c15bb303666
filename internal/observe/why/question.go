package why

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"tidemark/internal/kafka"
)

// DefaultMinDuration is longer than Kafka's default session timeout, and as long as its transaction timeout.
const DefaultMinDuration = time.Minute

// Question is the scope of a diagnosis: the area, group and topics that the user has selected. The zero value selects
// everything that needs attention.
type Question struct {
	Area   Area     `json:"Area"`
	Group  string   `json:"Group"`
	Topics []string `json:"Topics"` // patterns for kafka.MatchesTopic
	// Notes includes the findings of severity Note. Setting Area or Group implies it.
	Notes bool `json:"Notes"`
	// MinDuration is how long a normally transient state must last to be reported; 0 means DefaultMinDuration.
	MinDuration time.Duration `json:"Patience"`
}

// ErrNotFound means that the group or topic of a question does not exist. It is an error because an empty report would
// look healthy.
var ErrNotFound = errors.New("check the name")

// Check returns an error if the question is malformed.
func (q Question) Check() error {
	if q.Area != "" && !slices.Contains(areas, q.Area) {
		return fmt.Errorf("unknown area %q: choose consumers, producers, disks, lookups, cluster or controllers",
			q.Area)
	}
	if q.MinDuration < 0 {
		return fmt.Errorf("the duration %v is negative: give one such as 30s or 5m", q.MinDuration)
	}
	if err := kafka.CheckTopicPatterns(q.Topics...); err != nil {
		return fmt.Errorf("topic %w", err)
	}
	return nil
}

// Query encodes the question for the admin port.
func (q Question) Query() string {
	return url.Values{"about": {string(q.Area)}, "group": {q.Group}, "topic": q.Topics,
		"all": {strconv.FormatBool(q.Notes)}, "for": {q.MinDuration.String()}}.Encode()
}

// ParseQuestion is the inverse of [Question.Query]. Every parameter is optional.
func ParseQuestion(v url.Values) (q Question, err error) {
	q = Question{Area: Area(v.Get("about")), Group: v.Get("group"), Topics: v["topic"]}
	q.Notes = slices.Contains([]string{"true", "1", "yes", "on"}, strings.ToLower(v.Get("all")))
	if text := v.Get("for"); text != "" {
		if q.MinDuration, err = time.ParseDuration(text); err != nil {
			return q, fmt.Errorf("for=%q: give a duration such as 30s or 5m", text)
		}
	}
	return q, q.Check()
}

// Matches reports whether the question's patterns select a topic.
func (q Question) Matches(topic string) bool {
	return len(q.Topics) == 0 || kafka.MatchesTopic(topic, q.Topics...)
}

// ConcernsControllers reports whether the findings of [DiagnoseQuorum] are relevant to the question.
func (q Question) ConcernsControllers() bool { return q.covers(Controllers) }

// covers reports whether the question asks about an area. Without an explicit area, a question about a group covers
// only consumers and the cluster, and any other covers all areas, except as noted for the controllers.
func (q Question) covers(a Area) bool {
	if q.Area == "" && a == Controllers { // a degraded quorum affects no group or topic
		return !q.narrowed()
	}
	return q.Area == a || q.Area == "" && (q.Group == "" || a == Consumers || a == Cluster)
}
