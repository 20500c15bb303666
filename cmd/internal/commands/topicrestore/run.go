// Package topicrestore restores a topic, or the offsets of groups, from a backup into a running cluster.
//
// A topic is restored in these steps: create it, save the restore point in the checkpoints, change the configs that
// would reject or alter old records, copy, change those configs back, and commit the offsets. Each run derives the
// remaining steps from the topic and the checkpoints, so it can be stopped at any time.
package topicrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/human"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/rescue"
)

// Options describe a restore.
type Options struct {
	copytopic.ImportOptions
	Connection cli.Connection // for suggested commands
	From       backup.Dir
	// Point or TimeMs select the restore point. Time is the text from which TimeMs was parsed.
	Point  int
	TimeMs *int64
	Time   string

	Topic, As                         string            // Topic may be empty with OffsetsOnly
	Configs                           map[string]string // override those of the point
	Groups                            []string
	WithoutGroups, OffsetsOnly, Apply bool

	Zone *time.Location
	// Report receives values of type [Source], [Action], [GroupEffect] and [rescue.Warning].
	Report   func(any)
	Progress func(what string, offsets int64) (add func(int64), end func())
}

// Source describes what is restored. With OffsetsOnly, it has no topic.
type Source struct {
	Type       string `json:"type"` // "source"
	Point      int    `json:"point"`
	TimeMs     int64  `json:"timeMs"`
	AgeMs      int64  `json:"ageMs"`
	Topic      string `json:"topic,omitempty"`
	TopicID    string `json:"topicId,omitempty"`
	Partitions int    `json:"partitions"`
	Records    int64  `json:"records"`
	// EndOffsets has, for each partition, the original offset that follows its last restored record.
	EndOffsets []int64 `json:"endOffsets,omitempty"`
}

// Action is a change of the cluster. With Apply, it is reported once it has been made.
type Action struct {
	Type    string        `json:"type"` // "action"
	What    string        `json:"what"`
	Applied bool          `json:"applied"`
	Group   string        `json:"group,omitempty"`
	Offsets []GroupOffset `json:"offsets,omitempty"`
}

// run holds what the restores of a topic and of offsets have in common.
type run struct {
	Options
	ctx     context.Context
	now     time.Time // when the run began
	cluster *cli.Admin
	admin   *kadm.Client
	point   *backup.Point
	summary rescue.Summary
}

// Run restores a topic with its groups, or only offsets. Without Apply, it reports the same actions and changes
// nothing.
func Run(ctx context.Context, o Options) (*rescue.Summary, error) {
	lock, err := o.From.Lock()
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if points, err := o.From.Points(); len(points) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("%s has no restore point", o.From.Path))
	}
	o.As = cmp.Or(o.As, o.Topic)
	o.Settings["client.id"] = o.Settings.Get("client.id", "backup-restore")
	cluster, err := cli.NewAdmin(o.Env, o.Settings)
	if err != nil {
		return nil, cli.AsFailure(err).WithCauses()
	}
	defer cluster.Close()
	r := &run{Options: o, ctx: ctx, now: o.Env.Now(), cluster: cluster, admin: kadm.NewClient(cluster.Client()),
		summary: rescue.Summary{Type: "summary", Applied: o.Apply, Kept: []string{}}}
	needs := "Read on the groups and their topics"
	if o.OffsetsOnly {
		err = r.restoreOffsets()
	} else {
		err = (&topicRestore{run: r, target: copytopic.NewImport(cluster, o.As, o.ImportOptions)}).restore()
		needs = fmt.Sprintf("Create, Write, Read and DescribeConfigs on topic %s, AlterConfigs to change its configs, Alter "+
			"to add partitions, and Read on its groups and on those with the prefix %s", o.As, copytopic.ImportGroupPrefix)
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) {
		err = fmt.Errorf("%w\nthe restore needs %s", err, needs)
	}
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, cli.ErrCannotConnect) {
		err = cause
	}
	return &r.summary, err
}

func (r *run) retry(call func() error) error { return r.cluster.RetryCall(r.ctx, r.Timeout, call) }

func (r *run) source() Source {
	return Source{Type: "source", Point: r.point.Number, TimeMs: r.point.TimeMs,
		AgeMs: max(r.now.UnixMilli()-r.point.TimeMs, 0)}
}

// do reports a change, and makes it unless this is a dry run.
func (r *run) do(a Action, change func() error) error {
	if r.Apply {
		if err := change(); err != nil {
			return fmt.Errorf("cannot %s: %w", a.What, err)
		}
	}
	a.Type, a.Applied = "action", r.Apply
	r.summary.Actions++
	r.Report(a)
	return nil
}

func warning(kind, format string, args ...any) rescue.Warning {
	return rescue.Warning{Type: "warning", Kind: kind, What: fmt.Sprintf(format, args...)}
}

// incomplete returns a warning that changes the exit status.
func incomplete(kind, format string, args ...any) rescue.Warning {
	w := warning(kind, format, args...)
	w.Left = true
	return w
}

func (r *run) warn(warnings ...rescue.Warning) {
	for _, w := range warnings {
		r.Report(w)
		if w.Left {
			r.summary.Left++
		}
	}
}

func count[N int | int64](n N, noun string) string { return human.TerminalStyle.Count(int64(n), noun) }

// withMessage adds the broker's explanation to an error code.
func withMessage(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	return fmt.Errorf("%w (%s)", err, message)
}
