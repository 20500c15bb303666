"""Usage: consume.py ADDRESS TOPIC PARTITION...

Prints how many records librdkafka reads from each partition before its end or an error.
"""

import json
import os
import sys

from confluent_kafka import Consumer, TopicPartition


def count_records(address: str, topic: str, partition: int) -> int:
    consumer = Consumer(
        {
            "bootstrap.servers": address,
            "group.id": "unused",
            "enable.partition.eof": True,
            "fetch.wait.max.ms": 10,
        }
    )
    consumer.list_topics(topic)
    consumer.assign([TopicPartition(topic, partition, 0)])
    count = 0
    while (message := consumer.poll(10)) is not None and not message.error():
        count += 1
    return count


counts = {}
for number in sys.argv[3:]:
    if os.fork() == 0:  # some batches make librdkafka abort its process
        os._exit(count_records(sys.argv[1], sys.argv[2], int(number)))
    counts[number] = os.waitstatus_to_exitcode(os.wait()[1])
print(json.dumps(counts))
