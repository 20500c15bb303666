"""A member of a share group, with librdkafka; share_test.go describes its arguments and its output."""
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


def verdict(value, count):
    if value.startswith(b"never") or value.startswith(b"again") and count == 1:
        return AcknowledgeType.RELEASE
    return AcknowledgeType.REJECT if value.startswith(b"bad") else AcknowledgeType.ACCEPT


def report(what, message):
    sys.stdout.write(f"{what} {message.value().decode()} {message.delivery_count()}\n")
    sys.stdout.flush()


def main(addr, name):
    consumer = ShareConsumer({"bootstrap.servers": addr, "group.id": name, "share.acknowledgement.mode": "explicit"})
    consumer.subscribe([name])
    while True:
        messages = list(consumer.poll(0.3))
        for message in messages:
            report("got", message)
            consumer.acknowledge(message, verdict(message.value(), message.delivery_count()))
        if messages and not any(consumer.commit_sync().values()):
            for message in messages:
                report("done", message)


main(*sys.argv[1:])
