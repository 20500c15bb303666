//! Drives Confluent's Rust client for the client matrix. Each line of standard input is a request in JSON, and gets one
//! line of standard output as its response. The argument is the broker's address.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use confluent_kafka::admin::{Admin, AdminClient, AdminClientConfig, NewTopic, OffsetSpec};
use confluent_kafka::common::TopicPartition;
use confluent_kafka::common::serialization::{StringDeserializer, StringSerializer};
use confluent_kafka::consumer::{Consumer, ConsumerConfig, KafkaConsumer, OffsetAndMetadata, SubscriptionPattern};
use confluent_kafka::producer::{KafkaProducer, Producer, ProducerConfig, ProducerRecord};
use serde_json::{Value, json};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
type TextProducer = KafkaProducer<String, String>;
type TextConsumer = KafkaConsumer<String, String>;

const POLL_WAIT: Duration = Duration::from_millis(300);

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().into()
}

fn texts(value: &Value) -> Vec<String> {
    value.as_array().into_iter().flatten().map(text).collect()
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or_default()
}

/// Returns the broker's address and the settings that are not empty.
fn config(settings: &[(&str, &str)]) -> HashMap<String, String> {
    let address = std::env::args().nth(1).expect("the argument is the broker's address");
    let given = settings.iter().filter(|(_, value)| !value.is_empty());
    given.map(|&(key, value)| (key.into(), value.into())).chain([("bootstrap.servers".into(), address)]).collect()
}

/// Returns the version that the manifest pins.
fn version() -> Option<&'static str> {
    include_str!("../Cargo.toml").split_once("confluent-kafka = { version = \"=")?.1.split('"').next()
}

async fn new_producer(r: &Value) -> Result<TextProducer> {
    let transactional = r["transactional"].is_string();
    let config = ProducerConfig::new(&config(&[
        ("compression.type", &text(&r["codec"])),
        ("enable.idempotence", &(transactional || r["idempotent"] == true).to_string()),
        ("transactional.id", &text(&r["transactional"])),
    ]))?;
    let producer = TextProducer::new(config, StringSerializer::new(), StringSerializer::new())?;
    if transactional {
        producer.init_transactions().await?;
    }
    Ok(producer)
}

async fn new_consumer(r: &Value) -> Result<TextConsumer> {
    let config = ConsumerConfig::new(&config(&[
        ("group.id", &text(&r["group"])),
        ("group.protocol", "consumer"), // the client has no other
        ("group.remote.assignor", &text(&r["assignor"])),
        ("group.instance.id", &text(&r["instance"])),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("isolation.level", if r["committed"] == true { "read_committed" } else { "read_uncommitted" }),
    ]))?;
    let mut consumer = TextConsumer::new(config, StringDeserializer::new(), StringDeserializer::new())?;
    match r["pattern"].as_str() {
        Some(pattern) => consumer.subscribe_with_pattern(SubscriptionPattern::new(pattern)).await?,
        None => consumer.subscribe_with_topics(texts(&r["topics"])).await?,
    }
    Ok(consumer)
}

async fn produce(producer: &TextProducer, r: &Value) -> Result<()> {
    let mut sent = Vec::new();
    for (i, value) in texts(&r["values"]).into_iter().enumerate() {
        let (topic, partition, time) = (text(&r["topic"]), number(&r["partition"]) as i32, r["times"][i].as_i64());
        let record = ProducerRecord::with_partition_timestamp_key(topic, Some(partition), time, None, Some(value))?;
        sent.push(Producer::send(producer, record).await?);
    }
    for result in sent {
        result.get().await?;
    }
    Ok(())
}

async fn poll(consumer: &mut TextConsumer) -> Result<Value> {
    let polled = consumer.poll(POLL_WAIT).await?;
    let records: Vec<_> = polled
        .partitions()
        .flat_map(|p| polled.records_with_partition(p))
        .map(|r| json!({"topic": r.topic(), "partition": r.partition(), "offset": r.offset(), "value": r.value()}))
        .collect();
    let assigned: BTreeSet<_> = consumer.assignment().iter().map(ToString::to_string).collect();
    Ok(json!({"records": records, "assigned": assigned}))
}

/// Copies each record in a transaction that also commits its offset.
async fn copy(r: &Value) -> Result<()> {
    let producer = new_producer(r).await?;
    let mut consumer = new_consumer(&json!({"group": r["group"], "topics": [r["from"]], "committed": true})).await?;
    let from = TopicPartition::new(text(&r["from"]), 0);
    let mut left = number(&r["count"]) as usize;
    while left > 0 {
        for record in consumer.poll(POLL_WAIT).await?.records_with_partition(&from).iter().take(left) {
            producer.begin_transaction()?;
            Producer::send(&producer, ProducerRecord::new(text(&r["topic"]), record.value().cloned())).await?;
            let offsets = HashMap::from([(from.clone(), OffsetAndMetadata::new(record.offset() + 1)?)]);
            producer.send_offsets_to_transaction(offsets, &*consumer.group_metadata()).await?;
            producer.commit_transaction().await?;
            left -= 1;
        }
    }
    consumer.close().await?;
    Ok(producer.close().await?)
}

struct Driver {
    admin: Box<dyn Admin>,
    producers: HashMap<String, TextProducer>,
    consumers: HashMap<String, TextConsumer>,
}

impl Driver {
    async fn handle(&mut self, r: &Value) -> Result<Value> {
        let (id, topic) = (text(&r["id"]), text(&r["topic"]));
        let first = TopicPartition::new(topic.as_str(), 0);
        let producer = self.producers.get(&id).ok_or("no such producer");
        let consumer = self.consumers.get_mut(&id).ok_or("no such consumer");
        match text(&r["do"]).as_str() {
            "version" => return Ok(json!({"version": version()})),
            "create" => {
                let partitions = Some(number(&r["partitions"]) as i32);
                let topic = NewTopic::with_num_partitions_replication_factor(topic, partitions, Some(1));
                self.admin.create_topics(&[topic]).all().get().await?;
            }
            "delete" => self.admin.delete_topics_with_string_slice(&[topic]).all().get().await?,
            "list" => return Ok(json!({"topics": self.admin.list_topics().names().get().await?})),
            "time" => {
                let query = HashMap::from([(first.clone(), OffsetSpec::for_timestamp(number(&r["time"])))]);
                let found = self.admin.list_offsets(&query).partition_result(&first)?.get().await?;
                return Ok(json!({"offset": found.offset()}));
            }
            "producer" => _ = self.producers.insert(id, new_producer(r).await?),
            "consumer" => _ = self.consumers.insert(id, new_consumer(r).await?),
            "copy" => copy(r).await?,
            "produce" => produce(producer?, r).await?,
            "begin" => producer?.begin_transaction()?,
            "end" if r["commit"] == true => producer?.commit_transaction().await?,
            "end" => producer?.abort_transaction().await?,
            "poll" => return poll(consumer?).await,
            "commit" if topic.is_empty() => consumer?.commit_sync().await?,
            "commit" => {
                let offsets = HashMap::from([(first, OffsetAndMetadata::new(number(&r["offset"]))?)]);
                consumer?.commit_sync_with_offsets(offsets).await?;
            }
            "close" => match self.producers.remove(&id) {
                Some(producer) => producer.close().await?,
                None => self.consumers.remove(&id).ok_or("no such client")?.close().await?,
            },
            other => return Err(format!("unknown request {other}").into()),
        }
        Ok(json!({}))
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let admin = AdminClient::create(AdminClientConfig::new(&config(&[]))?)?;
    let mut driver = Driver { admin, producers: HashMap::new(), consumers: HashMap::new() };
    for line in std::io::stdin().lines() {
        let response = driver.handle(&serde_json::from_str(&line?)?).await;
        println!("{}", response.unwrap_or_else(|error| json!({"error": format!("{error:?}")})));
    }
    std::process::exit(0) // clients may still be open
}
