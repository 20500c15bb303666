# Three brokers and their controller. Clients on this machine use localhost:9092; other containers use kafka1:19092.
services:
  controller:
    image: tidemark
    restart: unless-stopped
    volumes: ["controller:/var/lib/kafka/data"]
    environment:
      - KAFKA_NODE_ID=100
      - KAFKA_PROCESS_ROLES=controller
      - KAFKA_CONTROLLER_QUORUM_VOTERS=100@controller:9093
      - KAFKA_DEFAULT_REPLICATION_FACTOR=3
      - KAFKA_MIN_INSYNC_REPLICAS=2
  kafka1:
    image: tidemark
    restart: unless-stopped
    depends_on: [controller]
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["kafka1:/var/lib/kafka/data"]
    environment:
      - KAFKA_NODE_ID=1
      - KAFKA_PROCESS_ROLES=broker
      - KAFKA_CONTROLLER_QUORUM_VOTERS=100@controller:9093
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka1:19092,PLAINTEXT_HOST://localhost:9092
  kafka2:
    image: tidemark
    restart: unless-stopped
    depends_on: [controller]
    ports: ["127.0.0.1:9192:9192"]
    volumes: ["kafka2:/var/lib/kafka/data"]
    environment:
      - KAFKA_NODE_ID=2
      - KAFKA_PROCESS_ROLES=broker
      - KAFKA_CONTROLLER_QUORUM_VOTERS=100@controller:9093
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka2:19192,PLAINTEXT_HOST://localhost:9192
  kafka3:
    image: tidemark
    restart: unless-stopped
    depends_on: [controller]
    ports: ["127.0.0.1:9292:9292"]
    volumes: ["kafka3:/var/lib/kafka/data"]
    environment:
      - KAFKA_NODE_ID=3
      - KAFKA_PROCESS_ROLES=broker
      - KAFKA_CONTROLLER_QUORUM_VOTERS=100@controller:9093
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka3:19292,PLAINTEXT_HOST://localhost:9292
volumes: {controller: {}, kafka1: {}, kafka2: {}, kafka3: {}}
