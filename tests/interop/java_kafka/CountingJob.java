import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** CountingJob BOOTSTRAP CHECKPOINTS NAMING [CHECKPOINT]: a Flink job in a mini cluster that counts the records of `in`
 * by their values, exactly once, and writes each count to `out`. It goes on from a checkpoint if one is given. */
public final class CountingJob {
    public static final class Field implements SerializationSchema<Tuple2<String, Long>> {
        private final int index;

        Field(int index) {
            this.index = index;
        }

        @Override
        public byte[] serialize(Tuple2<String, Long> count) {
            return count.getField(index).toString().getBytes();
        }
    }

    public static void main(String[] args) throws Exception {
        Configuration config = new Configuration();
        if (args.length > 3) config.setString("execution.state-recovery.path", args[3]);
        for (String key : new String[] {"jobmanager.bind-host", "taskmanager.bind-host", "rest.bind-address"})
            config.setString(key, "127.0.0.1");
        config.setString("execution.checkpointing.interval", "500ms");
        config.setString("execution.checkpointing.dir", "file://" + args[1]);
        config.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        KafkaSource<String> source = KafkaSource.<String>builder().setBootstrapServers(args[0]).setTopics("in")
            .setGroupId("counting").setValueOnlyDeserializer(new SimpleStringSchema()).build();
        KafkaSink<Tuple2<String, Long>> sink = KafkaSink.<Tuple2<String, Long>>builder().setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.<Tuple2<String, Long>>builder().setTopic("out")
                .setKeySerializationSchema(new Field(0)).setValueSerializationSchema(new Field(1)).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("counting")
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[2])).build();
        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(1, config);
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "in")
            .map(word -> Tuple2.of(word, 1L), Types.<Tuple2<String, Long>>TUPLE(Types.STRING, Types.LONG))
            .keyBy(count -> count.f0, Types.STRING).sum(1).sinkTo(sink);
        flink.execute("counting");
    }
}
