// Kafka's ProducerPerformance with values of random bytes. Its own values are letters or UTF-8, which compress.

import java.nio.ByteBuffer;
import java.util.Map;
import java.util.SplittableRandom;
import org.apache.kafka.clients.producer.ProducerInterceptor;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.tools.ProducerPerformance;

public class RandomLoad implements ProducerInterceptor<byte[], byte[]> {
    private final SplittableRandom random = new SplittableRandom();

    // The producer copies a value before send() returns, so the tool's array can be overwritten.
    @Override
    public ProducerRecord<byte[], byte[]> onSend(ProducerRecord<byte[], byte[]> record) {
        ByteBuffer value = ByteBuffer.wrap(record.value());
        int last = value.capacity() - Long.BYTES;
        for (int at = 0; at < last; at += Long.BYTES) value.putLong(at, random.nextLong());
        value.putLong(last, random.nextLong());
        return record;
    }

    @Override
    public void configure(Map<String, ?> configs) {}

    @Override
    public void close() {}

    // The arguments have to name this class in interceptor.classes.
    public static void main(String[] arguments) throws Exception {
        ProducerPerformance.main(arguments);
    }
}
