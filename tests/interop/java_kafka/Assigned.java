import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Share groups and group.protocol=consumer. Arguments: the bootstrap servers, and "story" or "faults". */
public class Assigned {
    static final Duration POLL = Duration.ofMillis(100);
    static String bootstrap;
    static Admin admin;
    static Producer<String, String> producer;

    static Map<String, Object> config(String... pairs) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "fetch.max.wait.ms", "100",
            "key.serializer", StringSerializer.class, "value.serializer", StringSerializer.class,
            "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
        for (int i = 0; i < pairs.length; i += 2) config.put(pairs[i], pairs[i + 1]);
        return config;
    }

    /** Creates a topic, and lets the share group of the same name start at its beginning. */
    static void prepare(String name, int partitions) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1))).all().get();
        var change = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), List.of(change))).all().get();
    }

    static ShareConsumer<String, String> sharer(String name, int records) {
        var consumer = new KafkaShareConsumer<String, String>(config("group.id", name, "max.poll.records", "" + records,
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit"));
        consumer.subscribe(List.of(name));
        return consumer;
    }

    // THE STORY also runs with Apache Kafka.

    static void take(ShareConsumer<String, String> consumer, Map<Long, AcknowledgeType> verdicts) {
        var records = consumer.poll(POLL);
        while (records.isEmpty()) records = consumer.poll(POLL);
        for (var record : records) {
            System.out.print(record.offset() + "#" + record.deliveryCount().get() + " ");
            consumer.acknowledge(record, verdicts.getOrDefault(record.offset(), AcknowledgeType.ACCEPT));
        }
        System.out.println(consumer.commitSync().values());
    }

    static void report(String what, Callable<Object> action) throws Exception {
        try {
            System.out.println(what + " " + action.call());
        } catch (ExecutionException failure) {
            System.out.println(what + " " + failure.getCause().getClass().getSimpleName());
        }
    }

    static Object offsets(String name) throws Exception {
        return admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).all().get().get(name).values()
            .stream().map(info -> info.startOffset() + "+" + info.lag().get()).toList();
    }

    static Object state(String name) throws Exception {
        var group = admin.describeShareGroups(List.of(name)).all().get().get(name);
        return group.groupState() + " " + group.members().stream().map(one -> one.assignment().topicPartitions()).toList();
    }

    static void story(String name) throws Exception {
        prepare(name, 1);
        for (int i = 0; i < 10; i++) producer.send(new ProducerRecord<>(name, "v" + i));
        producer.flush();
        Callable<Object> reset = () -> admin.alterShareGroupOffsets(name, Map.of(new TopicPartition(name, 0), 7L)).all().get();
        try (var consumer = sharer(name, 4)) {
            take(consumer, Map.of(1L, AcknowledgeType.RENEW, 2L, AcknowledgeType.REJECT));
            report("offsets", () -> offsets(name));
            take(consumer, Map.of());
            report("state", () -> state(name));
            report("reset", reset);
            report("delete", () -> admin.deleteShareGroups(List.of(name)).all().get());
            report("as consumer group", () -> admin.describeConsumerGroups(List.of(name)).all().get());
        }
        report("state", () -> state(name));
        report("reset", reset);
        report("offsets", () -> offsets(name));
        try (var consumer = sharer(name, 4)) {
            take(consumer, Map.of(8L, AcknowledgeType.RELEASE));
            take(consumer, Map.of());
        }
        report("offsets", () -> offsets(name));
        report("delete offsets", () -> admin.deleteShareGroupOffsets(name, Set.of(name)).all().get());
        report("offsets", () -> offsets(name));
        report("delete", () -> admin.deleteShareGroups(List.of(name)).all().get());
        report("state", () -> state(name));
    }

    // FAULTS: for each line of the input, records are produced, and both groups have to get them.

    static final Set<String> shared = ConcurrentHashMap.newKeySet(), confirmed = ConcurrentHashMap.newKeySet(),
        consumed = ConcurrentHashMap.newKeySet();
    static final AtomicInteger repeated = new AtomicInteger(), revoked = new AtomicInteger();
    static final Map<Thread, Integer> held = new ConcurrentHashMap<>();
    static volatile boolean ends;

    static void share(String name) {
        try (var consumer = sharer(name, 50)) {
            while (!ends) {
                var records = consumer.poll(POLL);
                for (var record : records) {
                    if (confirmed.contains(record.value())) repeated.incrementAndGet();
                    consumer.acknowledge(record);
                    shared.add(record.value());
                }
                consumer.commitSync().forEach((id, error) -> {
                    if (error.isEmpty()) records.records(id.topicPartition()).forEach(one -> confirmed.add(one.value()));
                });
            }
        }
    }

    static void consume(String name) {
        try (var consumer = new KafkaConsumer<String, String>(config("group.id", "assigned", "group.protocol", "consumer",
                "auto.offset.reset", "earliest", "auto.commit.interval.ms", "200"))) {
            consumer.subscribe(new SubscriptionPattern(name + ".*"), new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    held.merge(Thread.currentThread(), partitions.size(), Integer::sum);
                }
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                    revoked.addAndGet(partitions.size());
                    held.merge(Thread.currentThread(), -partitions.size(), Integer::sum);
                }
            });
            while (!ends) {
                for (var record : consumer.poll(POLL)) if (!consumed.add(record.value())) repeated.incrementAndGet();
            }
        }
    }

    static boolean isStable() throws InterruptedException {
        try {
            var group = admin.describeConsumerGroups(List.of("assigned")).all().get().get("assigned");
            return group.groupState() == GroupState.STABLE && group.members().size() == 2;
        } catch (ExecutionException missing) {
            return false;
        }
    }

    static void faults(String name) throws Exception {
        prepare(name, 5);
        for (int i = 0; i < 2; i++) {
            new Thread(() -> share(name)).start();
            new Thread(() -> consume(name)).start();
        }
        // A client can still be taking an earlier assignment when its group is stable.
        while (!isStable() || !Set.copyOf(held.values()).equals(Set.of(2, 3))) Thread.sleep(POLL.toMillis());
        revoked.set(0);
        int sent = 0;
        for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
            for (int i = 0; i < 3000; i++, sent++) producer.send(new ProducerRecord<>(name, sent % 5, null, "v" + sent));
            producer.flush();
            System.out.println("sent");
            while (shared.size() < sent || consumed.size() < sent) Thread.sleep(POLL.toMillis());
        }
        System.out.println("shared " + shared.size() + " consumed " + consumed.size() + " repeated " + repeated + " revoked " + revoked);
        ends = true;
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        CompletableFuture.delayedExecutor(230, TimeUnit.SECONDS).execute(() -> Runtime.getRuntime().halt(2));
        bootstrap = arguments[0];
        admin = Admin.create(config());
        producer = new KafkaProducer<>(config("linger.ms", "10000"));
        if (arguments[1].equals("story")) story("story");
        else faults("faults");
        producer.close();
        admin.close();
    }
}
