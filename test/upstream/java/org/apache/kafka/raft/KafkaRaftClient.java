package org.apache.kafka.raft;

import java.io.File;
import java.util.List;
import java.util.OptionalInt;
import tidemark.upstream.Node;

/** Reads the quorum's leader from a voter's state file. */
public record KafkaRaftClient<T>(Node node) {
    public LeaderAndEpoch leaderAndEpoch() {
        List<Node> controllers = node.cluster().stream().filter(Node::isController).toList();
        if (controllers.size() == 1) {
            return new LeaderAndEpoch(OptionalInt.of(controllers.get(0).id()), 1);
        }
        Node voter = node.isController() ? node : controllers.get(0);
        return new FileQuorumStateStore(new File(voter.metadata().directory(), "quorum-state")).readElectionState()
            .map(state -> new LeaderAndEpoch(state.optionalLeaderId(), state.epoch())).orElse(LeaderAndEpoch.UNKNOWN);
    }
}
