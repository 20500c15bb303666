// KafkaJS, from an ES module.
import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { Kafka } from "kafkajs";
import { start } from "tidemark-kafka";

async function produce(broker, ...values) {
  const producer = new Kafka({ brokers: [broker.bootstrapServers] }).producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: values.map((value) => ({ value })) });
  await producer.disconnect();
}

async function consume(broker) {
  const consumer = new Kafka({ brokers: [broker.bootstrapServers] }).consumer({ groupId: "g", maxWaitTimeInMs: 50 });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const value = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }).catch(reject);
  });
  await consumer.disconnect();
  return value;
}

test("brokers side by side keep their records apart", async () => {
  const exchange = async (value) => {
    const broker = await start();
    await produce(broker, value);
    assert.equal(await consume(broker), value);
    await broker.stop();
  };
  await Promise.all(["one", "two", "three"].map(exchange));
});

test("a given directory is kept and reopened", async (t) => {
  const parent = fs.mkdtempSync(path.join(os.tmpdir(), "given"));
  t.after(() => fs.rmSync(parent, { recursive: true }));
  const directory = path.join(parent, "new", "it's $HOME & ü ");
  const first = await start({ directory });
  await produce(first, "kept");
  await first.stop();
  assert.ok(fs.existsSync(path.join(directory, ".kafka_cleanshutdown")));
  const second = await start({ directory });
  assert.equal(await consume(second), "kept");
  await second.stop();
});
