package kafka.cluster;

import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;

/** A replica, with the leader that its node's metadata names. */
public record Partition(UnifiedLog local, LeaderAndIsr state) {
    public int getLeaderEpoch() { return state.leaderEpoch(); }
    public Option<Integer> leaderReplicaIdOpt() { return Option.apply(state.leader()); }
    public Option<Integer> leaderIdIfLocal() { return leaderReplicaIdOpt().filter(id -> id == local.node().id()); }
    public Option<UnifiedLog> leaderLogIfLocal() { return leaderIdIfLocal().map(id -> local); }
}
