"""Writes each input line to a topic, and prints the offset. Arguments: address, topic, transactional id or ""."""
import sys

import confluent_kafka as ck

address, topic, transactional_id = sys.argv[1:]
config = {"bootstrap.servers": address, "enable.idempotence": True}
if transactional_id:
    config["transactional.id"] = transactional_id
    config["transaction.timeout.ms"] = 600_000
producer = ck.Producer(config)
if transactional_id:
    producer.init_transactions()
    producer.begin_transaction()
for line in sys.stdin:
    producer.produce(topic, line, on_delivery=lambda error, m: print(error or m.offset(), flush=True))
    producer.flush()
if transactional_id:
    producer.commit_transaction()
