import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.processor.StateRestoreListener;

/** CountingStream BOOTSTRAP FOLDER: counts the records of `in` by their values, exactly once, and writes each count to
 * `out`. It has a repartition topic and a state store. */
public final class CountingStream implements StateRestoreListener {
    public static void main(String[] args) {
        Properties config = new Properties();
        config.putAll(Map.of(
            "bootstrap.servers", args[0], "state.dir", args[1], "application.id", "counting",
            "processing.guarantee", "exactly_once_v2",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            "statestore.cache.max.bytes", "0",  // every count is written
            "group.instance.id", "only"));      // a successor does not wait for the end of the session
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("in").groupBy((key, value) -> value).count().toStream()
            .mapValues(count -> count.toString()).to("out");
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setGlobalStateRestoreListener(new CountingStream());
        streams.setStateListener((state, former) -> {
            if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
        });
        streams.start();
    }

    @Override
    public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

    @Override
    public void onBatchRestored(TopicPartition partition, String store, long end, long count) {}

    @Override
    public void onRestoreEnd(TopicPartition partition, String store, long count) {
        System.out.println("restored " + count);
    }
}
