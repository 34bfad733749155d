import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;

/**
 * Three groups replace their members one by one with the other protocol, and back, while records arrive. Meanwhile Kafka's
 * own decoder reads __consumer_offsets. The argument is the bootstrap servers.
 */
public class Rolling {
    static final Duration POLL = Duration.ofMillis(50);
    static final int PARTITIONS = 6, MEMBERS = 3;
    static String bootstrap;
    static Admin admin;
    static Producer<byte[], byte[]> producer;

    static Map<String, Object> config() {
        return new HashMap<>(Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest",
            "key.serializer", ByteArraySerializer.class, "value.serializer", ByteArraySerializer.class,
            "key.deserializer", ByteArrayDeserializer.class, "value.deserializer", ByteArrayDeserializer.class,
            "fetch.max.wait.ms", "100"));
    }

    final String name;
    final Map<TopicPartition, Member> owners = new ConcurrentHashMap<>();
    final Set<String> read = ConcurrentHashMap.newKeySet(), faults = ConcurrentHashMap.newKeySet();
    int sent;

    Rolling(String name) { this.name = name; }

    class Member extends Thread implements ConsumerRebalanceListener {
        final Map<String, Object> config = config();
        volatile boolean ends;
        Consumer<byte[], byte[]> own;

        Member(int number, String protocol) {
            config.putAll(Map.of("group.id", name, "group.protocol", protocol));
            if (name.equals("static")) config.put("group.instance.id", "pod-" + number);
            if (protocol.equals("classic")) config.put("heartbeat.interval.ms", "200");
            if (protocol.equals("classic") && name.equals("cooperative"))
                config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
            start();
        }

        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            for (var partition : partitions) if (owners.put(partition, this) != null) faults.add("two owners");
        }

        // A cooperative consumer reads on during a rebalance, after its automatic commit.
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            if (!ends) own.commitSync();
            partitions.forEach(partition -> owners.remove(partition, this));
        }

        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            faults.add("lost");
            partitions.forEach(partition -> owners.remove(partition, this));
        }

        public void run() {
            try (var consumer = new KafkaConsumer<byte[], byte[]>(config)) {
                own = consumer;
                consumer.subscribe(List.of(name), this);
                while (!ends || isRebalancing()) {
                    for (var record : consumer.poll(POLL))
                        if (!read.add(record.partition() + "/" + record.offset())) faults.add("repeated");
                }
            }
        }

        // A cooperative consumer that is closed amid a rebalance calls its partitions lost, whatever the broker does.
        boolean isRebalancing() {
            try {
                if (name.equals("cooperative")) own.commitSync();
                return false;
            } catch (RebalanceInProgressException rebalance) {
                return true;
            }
        }

        void end() throws InterruptedException {
            ends = true;
            join();
        }
    }

    /** Returns the group's type, once it is stable and all members have their share. */
    GroupType settle(Member[] members) throws Exception {
        while (true) {
            producer.send(new ProducerRecord<>(name, sent++ % PARTITIONS, null, new byte[1])).get();
            Thread.sleep(POLL.toMillis());
            if (!Arrays.stream(members).allMatch(one -> Collections.frequency(owners.values(), one) == PARTITIONS / MEMBERS))
                continue;
            var group = admin.describeConsumerGroups(List.of(name)).all().get().get(name);
            boolean isClassic = Arrays.stream(members).allMatch(one -> one.config.get("group.protocol").equals("classic"));
            if (group.groupState() == GroupState.STABLE && !(isClassic && group.type() != GroupType.CLASSIC)) return group.type();
        }
    }

    String roll() throws Exception {
        admin.createTopics(List.of(new NewTopic(name, PARTITIONS, (short) 1))).all().get();
        var members = new Member[MEMBERS];
        Arrays.setAll(members, number -> new Member(number, "classic"));
        String types = name + ": " + settle(members);
        for (String protocol : List.of("consumer", "classic")) {
            for (int number = 0; number < MEMBERS; number++) {
                members[number].end();
                members[number] = new Member(number, protocol);
                types += " " + settle(members);
            }
        }
        while (read.size() < sent) Thread.sleep(POLL.toMillis());
        for (var member : members) member.end();
        return types + ", faults " + faults;
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        CompletableFuture.delayedExecutor(230, TimeUnit.SECONDS).execute(() -> Runtime.getRuntime().halt(2));
        bootstrap = arguments[0];
        admin = Admin.create(config());
        producer = new KafkaProducer<>(config());
        var pool = Executors.newCachedThreadPool();
        var rolls = new ArrayList<Future<String>>();
        for (String name : List.of("eager", "cooperative", "static")) rolls.add(pool.submit(new Rolling(name)::roll));
        try (var monitor = new KafkaConsumer<byte[], byte[]>(config())) {
            var decoder = new GroupCoordinatorRecordSerde();
            monitor.assign(monitor.partitionsFor("__consumer_offsets").stream()
                .map(one -> new TopicPartition(one.topic(), one.partition())).toList());
            while (!rolls.stream().allMatch(Future::isDone)) {
                for (var record : monitor.poll(POLL)) {
                    var value = record.value() == null ? null : ByteBuffer.wrap(record.value());
                    System.out.println(decoder.deserialize(ByteBuffer.wrap(record.key()), value));
                    if (value != null && value.hasRemaining()) throw new AssertionError("a value has further bytes");
                }
            }
        }
        for (var roll : rolls) System.out.println(roll.get());
        Runtime.getRuntime().halt(0);
    }
}
