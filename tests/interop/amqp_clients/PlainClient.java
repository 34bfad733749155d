import com.rabbitmq.client.*;
import java.net.Socket;
import java.util.*;
import java.util.concurrent.*;

/** Uses RabbitMQ's Java client, and prints one line for each feature. */
public class PlainClient {
    static final int PATIENCE_MS = 60_000, MESSAGES = 2000;

    static <T> T take(BlockingQueue<T> queue) throws InterruptedException {
        return Objects.requireNonNull(queue.poll(PATIENCE_MS, TimeUnit.MILLISECONDS), "nothing has arrived");
    }

    /** The clients' threads would keep the process alive after a failure. */
    static void exitOnFailure() {
        Thread.currentThread().setUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            System.exit(1);
        });
    }

    static BlockingQueue<Delivery> consume(Channel channel, String queue) throws Exception {
        var deliveries = new LinkedBlockingQueue<Delivery>();
        channel.basicConsume(queue, (tag, delivery) -> deliveries.add(delivery), tag -> {});
        return deliveries;
    }

    static void keepOrder(Channel channel) throws Exception {
        channel.queueDeclare("ordered", true, false, false, null);
        channel.confirmSelect();
        for (int i = 0; i < MESSAGES; i++)
            channel.basicPublish("", "ordered", MessageProperties.PERSISTENT_BASIC, ("" + i).getBytes());
        channel.waitForConfirmsOrDie(PATIENCE_MS);
        channel.basicQos(50);
        var deliveries = consume(channel, "ordered");
        int count = 0;
        while (count < MESSAGES && new String(take(deliveries).getBody()).equals("" + count))
            if (++count % 20 == 0) channel.basicAck(count, true);
        System.out.println("in order: " + count);
    }

    static void getReturn(Channel channel) throws Exception {
        var codes = new LinkedBlockingQueue<Integer>();
        channel.addReturnListener(returned -> codes.add(returned.getReplyCode()));
        channel.confirmSelect();
        channel.basicPublish("amq.direct", "unbound", true, null, new byte[0]);
        channel.waitForConfirmsOrDie(PATIENCE_MS);
        System.out.println("returned before the confirm: " + codes.poll());
    }

    static void exceedDeliveryLimit(Channel channel) throws Exception {
        String dead = channel.queueDeclare().getQueue();
        channel.queueDeclare("limited", true, false, false, Map.of("x-queue-type", "quorum", "x-delivery-limit", 2,
                "x-dead-letter-exchange", "", "x-dead-letter-routing-key", dead));
        channel.basicPublish("", "limited", new AMQP.BasicProperties.Builder().headers(Map.of("k", 1)).build(), null);
        var deliveries = consume(channel, "limited");
        var counts = new ArrayList<Object>();
        while (counts.size() < 3) {
            Delivery delivery = take(deliveries);
            counts.add(delivery.getProperties().getHeaders().get("x-delivery-count"));
            channel.basicReject(delivery.getEnvelope().getDeliveryTag(), true);
        }
        Object reason = take(consume(channel, dead)).getProperties().getHeaders().get("x-first-death-reason");
        System.out.println("delivery counts: " + counts + ", then " + reason);
    }

    static void call(Channel client, Channel server) throws Exception {
        String queue = server.queueDeclare().getQueue();
        server.basicConsume(queue, true, (tag, request) -> server.basicPublish("", request.getProperties().getReplyTo(),
                request.getProperties(), new String(request.getBody()).toUpperCase(Locale.ROOT).getBytes()), tag -> {});
        var parameters = new RpcClientParams().channel(client).exchange("").routingKey(queue).timeout(PATIENCE_MS);
        System.out.println("reply: " + new RpcClient(parameters).stringCall("ping"));
    }

    static void recover(ConnectionFactory factory) throws Exception {
        var sockets = new LinkedBlockingQueue<Socket>();
        var recoveries = new LinkedBlockingQueue<Recoverable>();
        factory.setSocketConfigurator(sockets::add);
        factory.setNetworkRecoveryInterval(100);
        try (Connection connection = factory.newConnection()) {
            ((Recoverable) connection).addRecoveryListener(new RecoveryListener() {
                public void handleRecoveryStarted(Recoverable lost) {}

                public void handleRecovery(Recoverable recovered) {
                    recoveries.add(recovered);
                }
            });
            Channel channel = connection.createChannel();
            String queue = channel.queueDeclare().getQueue();
            channel.exchangeDeclare("news", "fanout");
            channel.queueBind(queue, "news", "");
            var deliveries = consume(channel, queue);
            take(sockets).close();
            take(recoveries);
            channel.basicPublish("news", "", null, "again".getBytes());
            System.out.println("after the recovery: " + new String(take(deliveries).getBody()));
        }
    }

    public static void main(String[] arguments) throws Exception {
        exitOnFailure();
        var factory = new ConnectionFactory();
        factory.setUri(arguments[0]);
        try (Connection connection = factory.newConnection()) {
            keepOrder(connection.createChannel());
            getReturn(connection.createChannel());
            exceedDeliveryLimit(connection.createChannel());
            call(connection.createChannel(), connection.createChannel());
        }
        recover(factory);
    }
}
