# A cluster of three nodes that survives the loss of any one. Clients on this machine use localhost:9092, :9192 and
# :9292; other containers use kafka1:19092, kafka2:19092 and kafka3:19092.
#
# No node may wait for another with depends_on, because none is healthy before all three have started.
services:
  kafka1:
    image: tidemark
    restart: unless-stopped
    stop_grace_period: 1m
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["kafka1:/var/lib/kafka/data"]
    healthcheck: {test: "wget -qO- http://localhost:9464/ready", interval: 5s, start_period: 1m}
    environment:
      - KAFKA_NODE_ID=1
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka1:19092,PLAINTEXT_HOST://localhost:9092
      - KAFKA_PROCESS_ROLES=broker,controller
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
  kafka2:
    image: tidemark
    restart: unless-stopped
    stop_grace_period: 1m
    ports: ["127.0.0.1:9192:9192"]
    volumes: ["kafka2:/var/lib/kafka/data"]
    healthcheck: {test: "wget -qO- http://localhost:9464/ready", interval: 5s, start_period: 1m}
    environment:
      - KAFKA_NODE_ID=2
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka2:19092,PLAINTEXT_HOST://localhost:9192
      - KAFKA_PROCESS_ROLES=broker,controller
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
  kafka3:
    image: tidemark
    restart: unless-stopped
    stop_grace_period: 1m
    ports: ["127.0.0.1:9292:9292"]
    volumes: ["kafka3:/var/lib/kafka/data"]
    healthcheck: {test: "wget -qO- http://localhost:9464/ready", interval: 5s, start_period: 1m}
    environment:
      - KAFKA_NODE_ID=3
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka3:19092,PLAINTEXT_HOST://localhost:9292
      - KAFKA_PROCESS_ROLES=broker,controller
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
volumes: {kafka1: {}, kafka2: {}, kafka3: {}}
