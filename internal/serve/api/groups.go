package api

import (
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/security/auth"
)

// groupCodes maps the errors of groups to Kafka's error codes; see codes.
var groupCodes = []errorCode{
	{group.ErrInvalidGroupID, kerr.InvalidGroupID.Code},
	{group.ErrInvalidSessionTimeout, kerr.InvalidSessionTimeout.Code},
	{group.ErrInconsistentProtocol, kerr.InconsistentGroupProtocol.Code},
	{group.ErrUnknownMember, kerr.UnknownMemberID.Code},
	{group.ErrIllegalGeneration, kerr.IllegalGeneration.Code},
	{group.ErrRebalance, kerr.RebalanceInProgress.Code},
	{group.ErrMemberIDRequired, kerr.MemberIDRequired.Code},
	{group.ErrMaxSize, kerr.GroupMaxSizeReached.Code},
	{group.ErrFencedInstance, kerr.FencedInstanceID.Code},
	{group.ErrNotFound, kerr.GroupIDNotFound.Code},
	{group.ErrNotEmpty, kerr.NonEmptyGroup.Code},
	{group.ErrSubscribed, kerr.GroupSubscribedToTopic.Code},
	{group.ErrMetadataTooLarge, kerr.OffsetMetadataTooLarge.Code},
	{group.ErrUnstableOffset, kerr.UnstableOffsetCommit.Code},
	{group.ErrUnknownTopic, kerr.UnknownTopicOrPartition.Code},
	{group.ErrUnexpected, kerr.UnknownServerError.Code},
	{group.ErrInvalidRequest, kerr.InvalidRequest.Code},
	{group.ErrUnsupportedVersion, kerr.UnsupportedVersion.Code},
	{group.ErrFencedMemberEpoch, kerr.FencedMemberEpoch.Code},
	{group.ErrUnreleasedInstance, kerr.UnreleasedInstanceID.Code},
	{group.ErrUnsupportedAssignor, kerr.UnsupportedAssignor.Code},
	{group.ErrStaleMemberEpoch, kerr.StaleMemberEpoch.Code},
	{group.ErrInvalidRegex, kerr.InvalidRegularExpression.Code},
	{group.ErrInvalidTopology, kerr.StreamsInvalidTopology.Code},
}

// commitError gives a commit that does not fit in a batch its own error code. Kafka returns UNKNOWN_SERVER_ERROR.
func commitError(err error) error {
	if errors.Is(err, coordinator.ErrCannotWrite) {
		return kerr.InvalidCommitOffsetSize
	}
	return err
}

// clientHost returns the client's address as Kafka stores it, in Java's format for an address without a host name.
func (c *call) clientHost() string { return "/" + auth.HostOf(c.request.Conn.Remote.Addr()) }

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// gather collects n responses and passes them to done, ordered by index. Call put once per index, in any order and from
// any goroutine. If n is 0, done is called at once.
func gather[T any](n int, done func([]T)) (put func(i int, result T)) {
	if n == 0 {
		done(nil)
	}
	results := make([]T, n)
	var left atomic.Int64
	left.Store(int64(n))
	return func(i int, result T) {
		results[i] = result
		if left.Add(-1) == 0 {
			done(results)
		}
	}
}
