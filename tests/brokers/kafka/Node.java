import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/**
 * Runs a Kafka node, and Kafka's Java clients next to it: Node CONTROL_PORT BOOTSTRAP_SERVERS.
 *
 * Each connection to the port sends one request as a line of JSON, and gets {"ok": …} or
 * {"error": …}. Starting a Java program for each request would take seconds.
 */
public class Node {
    static final ObjectMapper JSON = new ObjectMapper();
    static final Map<String, Producer<String, String>> PRODUCERS = new ConcurrentHashMap<>();
    static String servers;
    static Admin admin;

    public static void main(String[] arguments) throws Exception {
        String format = "format --ignore-formatted -t cHVtcGhvdXNlLXRlc3RzLg -c server.properties";
        kafka.tools.StorageTool.execute(format.split(" "), System.out);

        servers = arguments[1];
        admin = Admin.create(Map.of("bootstrap.servers", servers, "reconnect.backoff.max.ms", 200));
        var control = new ServerSocket(Integer.parseInt(arguments[0]), 100, InetAddress.getLoopbackAddress());
        var threads = Executors.newCachedThreadPool();
        threads.submit(() -> {
            while (true) {
                Socket socket = control.accept();
                threads.submit(() -> serve(socket));
            }
        });
        kafka.Kafka.main(new String[] {"server.properties"});
    }

    static Void serve(Socket socket) throws IOException {
        try (socket) {
            var input = new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));
            Map<String, Object> answer;
            try {
                answer = Collections.singletonMap("ok", run(JSON.readTree(input.readLine())));
            } catch (Exception error) {
                answer = Map.of("error", error.toString());
            }
            socket.getOutputStream().write(JSON.writeValueAsBytes(answer));
        }
        return null;
    }

    static Object run(JsonNode request) throws Exception {
        String topic = request.path("topic").asText(), group = request.path("group").asText();
        return switch (request.get("do").asText()) {
            case "nodes" -> admin.describeCluster().nodes().get().size();
            case "create" -> create(topic, request);
            case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
            case "exists" -> admin.listTopics().names().get().contains(topic);
            case "leader" -> describe(topic).get(0).leader().id();
            case "grow" -> admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(request.get("partitions").asInt()))).all().get();
            case "trim" -> {
                var before = RecordsToDelete.beforeOffset(request.get("before").asLong());
                yield admin.deleteRecords(Map.of(new TopicPartition(topic, 0), before)).all().get();
            }
            case "send" -> send(topic, request);
            case "read" -> read(topic, group);
            case "send-bytes" -> sendBytes(topic, request.get("records"));
            case "read-bytes" -> readBytes(topic);
            case "lag" -> lag(topic, group);
            case "members" -> admin.describeConsumerGroups(List.of(group)).all().get().get(group).members().stream()
                .map(member -> member.consumerId()).toList();
            case "join" -> join(topic, group, request.get("protocol").asText());
            case "forget" -> admin.deleteConsumerGroups(admin.listConsumerGroups().all().get().stream()
                .map(it -> it.groupId()).filter(it -> it.startsWith(group)).toList()).all().get();
            case "user" -> {
                var scram = new ScramCredentialInfo(ScramMechanism.fromMechanismName(request.get("mechanism").asText()), 4096);
                var user = new UserScramCredentialUpsertion(request.get("name").asText(), scram, "secret");
                yield admin.alterUserScramCredentials(List.of(user)).all().get();
            }
            case "deny" -> deny(request);
            default -> throw new IllegalArgumentException(request.toString());
        };
    }

    static Object create(String topic, JsonNode request) throws Exception {
        var settings = new HashMap<String, String>();
        request.get("settings").properties().forEach(it -> settings.put(it.getKey(), it.getValue().asText()));
        var replicas = Optional.ofNullable(request.get("replicas")).map(JsonNode::shortValue);
        var spec = new NewTopic(topic, Optional.of(request.get("partitions").asInt()), replicas);
        admin.createTopics(List.of(spec.configs(settings))).all().get();

        // The controller answers before the nodes know the topic.
        for (int tries = 1; ; tries++) {
            try {
                return ends(topic).size();
            } catch (ExecutionException error) {
                if (tries == 200 || !(error.getCause() instanceof RetriableException)) throw error;
                Thread.sleep(50);
            }
        }
    }

    static List<TopicPartitionInfo> describe(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
    }

    static Map<TopicPartition, Long> ends(String topic) throws Exception {
        var request = new HashMap<TopicPartition, OffsetSpec>();
        describe(topic).forEach(it -> request.put(new TopicPartition(topic, it.partition()), OffsetSpec.latest()));
        var ends = new HashMap<TopicPartition, Long>();
        admin.listOffsets(request).all().get().forEach((partition, end) -> ends.put(partition, end.offset()));
        return ends;
    }

    /** Adds a member that commits nothing, and leaves after a minute. */
    static Object join(String topic, String group, String protocol) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", servers, "group.id", group, "group.protocol", protocol, "enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(100));
        CompletableFuture.delayedExecutor(1, TimeUnit.MINUTES).execute(consumer::close);
        return null;
    }

    static long lag(String topic, String group) throws Exception {
        var commits = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
        long lag = 0;
        for (var end : ends(topic).entrySet()) {
            var commit = commits.get(end.getKey());
            lag += end.getValue() - (commit == null ? 0 : commit.offset());
        }
        return lag;
    }

    static Producer<String, String> producer(String compression, boolean isTransactional) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", servers, "compression.type", compression));
        settings.put("max.request.size", 16 << 20);
        if (isTransactional) settings.put("transactional.id", UUID.randomUUID().toString());
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    /** "transaction" is "commit", "abort", or missing. */
    static List<String> send(String topic, JsonNode request) throws Exception {
        String compression = request.path("compression").asText("none");
        if (!request.has("transaction")) {
            return send(PRODUCERS.computeIfAbsent(compression, it -> producer(it, false)), topic, request.get("records"));
        }

        try (var producer = producer(compression, true)) {
            producer.initTransactions();
            producer.beginTransaction();
            var ids = send(producer, topic, request.get("records"));
            if (request.get("transaction").asText().equals("commit")) producer.commitTransaction();
            else producer.abortTransaction();
            return ids;
        }
    }

    /** Returns the ids that the host gives the records. */
    static List<String> send(Producer<String, String> producer, String topic, JsonNode records) throws Exception {
        var results = new ArrayList<Future<RecordMetadata>>();
        for (JsonNode json : records) {
            var record = new ProducerRecord<>(topic, json.get("key").textValue(), json.get("value").textValue());
            for (var header : json.get("headers").properties()) {
                String value = header.getValue().textValue();
                record.headers().add(header.getKey(), value == null ? null : value.getBytes(StandardCharsets.UTF_8));
            }
            results.add(producer.send(record));
        }

        var ids = new ArrayList<String>();
        for (var result : results) {
            RecordMetadata stored = result.get();
            ids.add(topic + ":" + stored.partition() + ":" + stored.offset() + ":" + stored.timestamp());
        }
        return ids;
    }

    /** A record is [key, value, [[name, value], …]]. Each character of a key or a value is one byte. */
    static Object sendBytes(String topic, JsonNode records) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (JsonNode json : records) {
                var record = new ProducerRecord<>(topic, toBytes(json.get(0)), toBytes(json.get(1)));
                json.get(2).forEach(header -> record.headers().add(header.get(0).asText(), toBytes(header.get(1))));
                producer.send(record).get();
            }
        }
        return null;
    }

    /** Returns all records, in the format of sendBytes. */
    static Object readBytes(String topic) throws Exception {
        var ends = ends(topic);
        var records = JSON.createArrayNode();
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(ends.keySet());
            while (ends.entrySet().stream().anyMatch(end -> consumer.position(end.getKey()) < end.getValue())) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    var headers = records.addArray().add(toText(record.key())).add(toText(record.value())).addArray();
                    record.headers().forEach(header -> headers.addArray().add(header.key()).add(toText(header.value())));
                }
            }
        }
        return records;
    }

    static byte[] toBytes(JsonNode text) {
        return text.isNull() ? null : text.asText().getBytes(StandardCharsets.ISO_8859_1);
    }

    static String toText(byte[] bytes) {
        return bytes == null ? null : new String(bytes, StandardCharsets.ISO_8859_1);
    }

    /** Whether a host's list of removed dead letters has an offset. */
    static boolean isRemoved(OffsetAndMetadata commit, long offset) {
        if (commit == null) return false;
        var bytes = ByteBuffer.wrap(Base64.getDecoder().decode(commit.metadata().split(":")[1]));

        // The numbers are the lengths of runs. Removed runs and others alternate.
        boolean isRemoved = true;
        for (long end = 0; bytes.hasRemaining(); isRemoved = !isRemoved) {
            for (int shift = 0, next = -1; next < 0; shift += 7) end += ((next = bytes.get()) & 0x7fL) << shift;
            if (offset < end) return isRemoved;
        }
        return false;
    }

    /** Omits the dead letters that the group lists as removed, unless its name is empty. */
    static List<Object> read(String topic, String group) throws Exception {
        var ends = ends(topic);
        Map<TopicPartition, OffsetAndMetadata> commits =
            group.isEmpty() ? Map.of() : admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
        var records = new ArrayList<Object>();
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "auto.offset.reset", "earliest", "fetch.max.wait.ms", 20);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(ends.keySet());
            while (ends.entrySet().stream().anyMatch(end -> consumer.position(end.getKey()) < end.getValue())) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    if (isRemoved(commits.get(new TopicPartition(topic, record.partition())), record.offset())) continue;
                    var json = JSON.createObjectNode().put("key", record.key()).put("value", record.value());
                    var headers = json.putObject("headers");
                    record.headers().forEach(it -> headers.put(it.key(), it.value() == null ? null : new String(it.value(), StandardCharsets.UTF_8)));
                    records.add(json);
                }
            }
        }
        return records;
    }

    /** Denies one operation on a topic or a group, or nothing if "operation" is missing. */
    static Object deny(JsonNode request) throws Exception {
        var type = ResourceType.fromString(request.get("type").asText());
        var resource = new ResourcePattern(type, request.get("name").asText(), PatternType.LITERAL);
        admin.deleteAcls(List.of(new AclBindingFilter(resource.toFilter(), AccessControlEntryFilter.ANY))).all().get();
        if (!request.has("operation")) return null;

        var operation = AclOperation.fromString(request.get("operation").asText());
        return admin.createAcls(List.of(
            new AclBinding(resource, new AccessControlEntry("User:*", "*", AclOperation.ALL, AclPermissionType.ALLOW)),
            new AclBinding(resource, new AccessControlEntry("User:*", "*", operation, AclPermissionType.DENY))
        )).all().get();
    }
}
