import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.*;

/** ClientChecks BOOTSTRAP RELEASE: uses Kafka's Java client with its defaults, and fails if a result is wrong. After the
 * line "kill" it waits for a line of input, so that its caller can kill the broker. */
public final class ClientChecks {
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    static final int RECORDS = 200;  // of each codec
    static final TopicPartition OUT = new TopicPartition("out", 0);
    static String bootstrap, release;

    static void expect(Object found, Object expected) {
        if (!Objects.equals(found, expected)) throw new AssertionError(found + " instead of " + expected);
    }

    static KafkaProducer<String, String> producer(String key, String value) {
        return new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap, key, value), new StringSerializer(),
                                   new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String topic, String key, String value) {
        var consumer = new KafkaConsumer<>(
            Map.of("bootstrap.servers", bootstrap, "group.id", topic, "auto.offset.reset", "earliest", key, value),
            new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    /** Returns the values by "partition@offset". */
    static Map<String, String> read(KafkaConsumer<String, String> consumer, int count) {
        Map<String, String> values = new LinkedHashMap<>();
        while (values.size() < count) {
            for (var record : consumer.poll(Duration.ofMillis(100)))
                expect(values.put(record.partition() + "@" + record.offset(), record.value()), null);
        }
        return values;
    }

    static Map<String, String> produceWithEachCodec() throws Exception {
        Map<String, String> values = new HashMap<>();
        for (String codec : CODECS) {
            List<Future<RecordMetadata>> receipts = new ArrayList<>();
            try (var producer = producer("compression.type", codec)) {
                for (int i = 0; i < RECORDS; i++)
                    receipts.add(producer.send(new ProducerRecord<>("in", "k" + i, codec + i)));
            }
            for (int i = 0; i < RECORDS; i++)
                values.put(receipts.get(i).get().partition() + "@" + receipts.get(i).get().offset(), codec + i);
        }
        return values;
    }

    static void checkOpenTransaction(Admin admin) throws Exception {
        var described = admin.describeTransactions(List.of("copy")).description("copy").get();
        expect(described.state(), TransactionState.ONGOING);
        expect(described.topicPartitions(), Set.of(OUT));
        var filter = new ListTransactionsOptions().filterProducerIds(List.of(described.producerId()));
        expect(List.copyOf(admin.listTransactions(filter).all().get()),
               List.of(new TransactionListing("copy", described.producerId(), TransactionState.ONGOING)));
        expect(admin.listTransactions(filter.filterStates(List.of(TransactionState.EMPTY))).all().get().size(), 0);
        var active = admin.describeProducers(List.of(OUT)).partitionResult(OUT).get().activeProducers();
        expect(active.get(0).producerId(), described.producerId());
    }

    static void copyThroughAKill(Admin admin, Map<String, String> sent) throws Exception {
        try (var in = consumer("in", "enable.auto.commit", "false");
             var out = consumer("out", "isolation.level", "read_committed");
             var producer = producer("transactional.id", "copy")) {
            expect(read(in, CODECS.size() * RECORDS), sent);
            Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
            for (var partition : in.assignment()) offsets.put(partition, new OffsetAndMetadata(in.position(partition)));
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("out", "aborted")).get();
            checkOpenTransaction(admin);
            producer.abortTransaction();
            int epoch = admin.describeTransactions(List.of("copy")).description("copy").get().producerEpoch();
            expect(epoch, release.startsWith("3.") ? 0 : 1);  // version 2 of the protocol raises it
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(offsets, in.groupMetadata());
            for (String value : sent.values()) producer.send(new ProducerRecord<>("out", value));
            System.out.println("kill");
            System.in.read();
            producer.commitTransaction();
            expect(List.copyOf(read(out, sent.size()).values()), List.copyOf(sent.values()));
            expect(admin.listConsumerGroupOffsets("in").partitionsToOffsetAndMetadata().get(), offsets);
            expect(admin.describeConsumerGroups(List.of("out")).all().get().get("out").members().size(), 1);
        }
    }

    static void fence(Admin admin) throws Exception {
        try (var producer = producer("transactional.id", "copy")) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("out", "fenced")).get();
            admin.fenceProducers(List.of("copy")).all().get();
            producer.commitTransaction();
        } catch (ProducerFencedException expected) {
            return;
        }
        throw new AssertionError("a fenced producer has committed");
    }

    static void administer(Admin admin) throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "in");
        var change = new AlterConfigOp(new ConfigEntry("retention.ms", "3600000"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all().get();
        expect(admin.describeConfigs(List.of(topic)).all().get().get(topic).get("retention.ms").value(), "3600000");
        admin.deleteRecords(Map.of(OUT, RecordsToDelete.beforeOffset(5))).all().get();
        expect(admin.listOffsets(Map.of(OUT, OffsetSpec.earliest())).partitionResult(OUT).get().offset(), 5L);
        expect(admin.describeTopics(List.of("in")).allTopicNames().get().get("in").partitions().size(), 3);
        admin.deleteTopics(List.of("out")).all().get();
        expect(admin.listTopics().names().get(), Set.of("in"));
    }

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        release = args[1];
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            admin.createTopics(List.of(new NewTopic("in", 3, (short) 1), new NewTopic("out", 1, (short) 1))).all().get();
            copyThroughAKill(admin, produceWithEachCodec());
            fence(admin);
            administer(admin);
        }
    }
}
