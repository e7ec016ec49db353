# Two hosts that keep their store and their queues in PostgreSQL, and a message that one of them
# handles. Look for "Hello, Compose!" in the log.
#
#   docker compose up
#   docker compose exec host-1 pumphouse status
#
# Everybody knows the passwords here, so all ports are only on loopback.
#
# The other brokers are profiles, which start only if you name them. None needs a license token. Our
# tests start the same versions as plain processes, see tests/brokers/README.md.
services:
  # The configuration is deploy/compose/pumphouse.toml.
  host-1: &host
    build: &build
      context: .
      args:
        FEATURES: pgmq,postgres
    environment:
      DATABASE_URL: postgres://pumphouse:pumphouse@postgres/pumphouse?sslmode=disable
      QUEUES_URL: postgres://pumphouse:pumphouse@postgres/postgres?sslmode=disable
      PUMPHOUSE_TOKEN: only-for-your-own-machine
      SECRETS_KEY: a-key-that-is-only-for-your-own-machine
    volumes:
      - ./deploy/compose:/etc/pumphouse:ro
      # A finished build of guests/examples/greeter.
      - ./tests/frozen/handler-1.0.0:/handlers:ro
      - /var/lib/pumphouse
    tmpfs: /tmp
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # host.shutdown_timeout, and 10 seconds more.
    stop_grace_period: 40s
    restart: on-failure
    depends_on:
      postgres: { condition: service_healthy }
    healthcheck:
      test: [CMD, pumphouse, status, --ready, --subscription, greetings]
      interval: 2s
      start_period: 5m
    ports:
      - "127.0.0.1:9180:9180"

  host-2:
    <<: *host
    ports:
      - "127.0.0.1:9280:9180"

  # Publishes one message, and exits.
  sender:
    build: *build
    command: publish greetings --body Compose
    environment:
      PUMPHOUSE_URL: http://127.0.0.1:9180
      PUMPHOUSE_TOKEN: only-for-your-own-machine
    network_mode: service:host-1
    depends_on:
      host-1: { condition: service_healthy }
      host-2: { condition: service_healthy }

  # PostgreSQL, for hosts that share their state, and for the queues of examples/pgmq.toml. The tests
  # use the version that your system has. With `store = { env = "DATABASE_URL" }` in `[host]`:
  #
  #   docker compose up -d postgres
  #   DATABASE_URL=postgres://pumphouse:pumphouse@127.0.0.1:5432/pumphouse pumphouse run
  postgres:
    image: postgres:15
    environment:
      POSTGRES_USER: pumphouse
      POSTGRES_PASSWORD: pumphouse
      POSTGRES_DB: pumphouse
    ports:
      - "127.0.0.1:5432:5432"
    healthcheck:
      # Over TCP, because the server that creates the database listens only on a socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=pumphouse]
      interval: 2s
      retries: 30

  # Amazon SQS, by ElasticMQ.
  #
  #   docker compose up -d sqs
  #   AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=x AWS_REGION=us-east-1 \
  #     AWS_ENDPOINT_URL=http://127.0.0.1:9324 pumphouse run -c examples/sqs.toml
  sqs:
    profiles: [sqs]
    image: softwaremill/elasticmq-native:1.6.14
    ports:
      - "127.0.0.1:9324:9324"

  # Amazon SQS and SNS on one endpoint, by fauxqs.
  sns:
    profiles: [sns]
    image: kibertoad/fauxqs:2.4.1
    ports:
      - "127.0.0.1:4566:4566"

  # Google Pub/Sub, by Google's emulator. It keeps everything in memory.
  #
  #   docker compose up -d pubsub
  #   PUBSUB_EMULATOR_HOST=127.0.0.1:8085 PUBSUB_PROJECT_ID=demo pumphouse run -c examples/pubsub.toml
  pubsub:
    profiles: [pubsub]
    image: gcr.io/google.com/cloudsdktool/google-cloud-cli:528.0.0-emulators
    command: gcloud beta emulators pubsub start --host-port=0.0.0.0:8085
    ports:
      - "127.0.0.1:8085:8085"

  # Apache RocketMQ: a name server, and a broker that advertises 127.0.0.1 as its address.
  #
  #   docker compose up -d rocketmq-broker
  rocketmq-namesrv:
    profiles: [rocketmq]
    image: apache/rocketmq:5.5.0
    command: sh mqnamesrv
    environment:
      JAVA_OPT_EXT: "-Xms64m -Xmx256m -Xmn32m"
    ports:
      - "127.0.0.1:9876:9876"

  rocketmq-broker:
    profiles: [rocketmq]
    image: apache/rocketmq:5.5.0
    command: sh -c 'echo "$$BROKER_CONF" > /tmp/broker.conf && exec sh mqbroker -n rocketmq-namesrv:9876 -c /tmp/broker.conf'
    environment:
      # Automatic creation would give topics and groups the wrong settings, see docs/brokers/rocketmq.md.
      BROKER_CONF: |
        brokerIP1=127.0.0.1
        autoCreateTopicEnable=false
        autoCreateSubscriptionGroup=false
      JAVA_OPT_EXT: "-Xms128m -Xmx512m -Xmn64m -XX:MaxDirectMemorySize=1g"
    depends_on:
      - rocketmq-namesrv
    ports:
      - "127.0.0.1:10911:10911"

  # RabbitMQ, with the user and password `guest`.
  #
  #   docker compose up -d rabbitmq
  #   RABBITMQ_PASSWORD=guest pumphouse run -c examples/rabbitmq.toml
  rabbitmq:
    profiles: [rabbitmq]
    image: rabbitmq:4.2.5
    ports:
      - "127.0.0.1:5672:5672"

  # Apache Kafka: one node, which advertises localhost:9092.
  #
  #   docker compose up -d kafka
  #   pumphouse run -c examples/kafka.toml
  kafka:
    profiles: [kafka]
    image: apache/kafka:4.4.0
    ports:
      - "127.0.0.1:9092:9092"

  # Redis, with an append-only file, so that a restart keeps its streams.
  #
  #   docker compose up -d redis
  #   REDIS_URL=redis://127.0.0.1:6379 pumphouse run -c examples/redis.toml
  redis:
    profiles: [redis]
    image: redis:8.8.0
    command: redis-server --appendonly yes
    ports:
      - "127.0.0.1:6379:6379"
