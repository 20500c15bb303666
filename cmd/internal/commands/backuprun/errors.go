package backuprun

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
)

var (
	errLeaderChanged = cli.Temporary(errors.New("the leader changed while the offsets were sampled"))
	errOvertaken     = cli.Temporary(errors.New("records were deleted or compacted before they were copied"))
	errTopicsChanged = cli.Temporary(errors.New("topics were created or deleted while the offsets were sampled"))
	errNoCut         = cli.Temporary(errors.New("no consistent cut was found: transactions end faster than the " +
		"brokers respond; run the backup closer to the brokers"))
)

const permissions = "Read and DescribeConfigs on the topics, including Kafka's internal ones, " +
	"Describe and DescribeConfigs on the cluster, and DescribeConfigs on groups"

// clusterError makes a failure of the cluster temporary, because the next pass starts afresh. The exceptions are a
// missing permission, wrong credentials, and a request that the broker will never accept.
func clusterError(err error) error {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.ClusterAuthorizationFailed),
		errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("%w (a backup needs %s)", err, permissions)
	case errors.Is(err, kerr.InvalidRequest), errors.Is(err, kerr.PolicyViolation),
		errors.Is(err, kerr.InvalidTopicException), errors.Is(err, kerr.UnsupportedCompressionType),
		errors.Is(err, kerr.UnsupportedForMessageFormat):
		return err
	case err == nil, cli.AuthFailure(err) != nil: // cli.Admin has marked a refused login that is temporary
		return err
	}
	return cli.Temporary(err)
}

// failures collects the reasons why a pass has no restore point. A permanent one hides those that are temporary.
type failures struct {
	first  error
	others []string // the other partitions that have failed with the same severity
}

// add replaces all failures with err if that is more severe, and reports whether it has done so. It ignores nil.
func (f *failures) add(err error) (isFirst bool) {
	if isFirst = err != nil && (f.first == nil || severity(err) > severity(f.first)); isFirst {
		*f = failures{first: err}
	}
	return isFirst
}

func (f *failures) addPartition(tp kafka.TopicPartition, err error) {
	if err != nil && !f.add(fmt.Errorf("%v: %w", tp, err)) && severity(err) == severity(f.first) {
		f.others = append(f.others, tp.String())
	}
}

func severity(err error) int {
	switch {
	case errors.Is(err, errOvertaken):
		return 0
	case cli.IsTemporary(err):
		return 1
	}
	return 2
}

func (f *failures) err() error {
	if len(f.others) == 0 {
		return f.first
	}
	return fmt.Errorf("%w; also failed: %s", f.first, human.List(f.others))
}
