package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// refusalTag is a Tidemark-specific tag without a value, on a partition of a replica fetch. It means that the follower
// has refused to truncate committed records. Other brokers skip it.
const refusalTag = 10010

// SetRefusesTruncation sets [FetchPartition.RefusesTruncation] in the tags of a partition.
func SetRefusesTruncation(tags *kmsg.Tags) { tags.Set(refusalTag, nil) }
