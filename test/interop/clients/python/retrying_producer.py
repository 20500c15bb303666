"""Sends three batches of one record to topic "t", and prints their offsets. The debug log goes to stderr."""
import sys

import confluent_kafka as ck

producer = ck.Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True, "batch.num.messages": 1,
                        "enable.metrics.push": False, "debug": "eos"})
for value in "abc":
    producer.produce("t", value, partition=0, on_delivery=lambda error, m: print(error or m.offset()))
sys.exit(producer.flush(120))
