import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.*;
import org.springframework.amqp.AmqpRejectAndDontRequeueException;
import org.springframework.amqp.core.*;
import org.springframework.amqp.rabbit.connection.*;
import org.springframework.amqp.rabbit.core.*;
import org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer;

/** Uses Spring AMQP, and prints one line for each feature. */
public class SpringClient {
    static final int RETRIES = 3;

    final CachingConnectionFactory factory;
    final RabbitAdmin admin;

    SpringClient(String url, CachingConnectionFactory.ConfirmType confirms) {
        factory = new CachingConnectionFactory(URI.create(url));
        factory.setPublisherConfirmType(confirms);
        factory.setPublisherReturns(true);
        admin = new RabbitAdmin(factory);
    }

    RabbitTemplate template() {
        var template = new RabbitTemplate(factory);
        template.setReplyTimeout(PlainClient.PATIENCE_MS);
        template.setChannelTransacted(!factory.isPublisherConfirms());
        return template;
    }

    SimpleMessageListenerContainer listen(Queue queue, MessageListener listener) {
        admin.declareQueue(queue);
        var container = new SimpleMessageListenerContainer(factory);
        container.setQueues(queue);
        container.setMessageListener(listener);
        container.setChannelTransacted(!factory.isPublisherConfirms());
        container.setReceiveTimeout(50);
        container.start();
        return container;
    }

    static long rejectionsOf(Message message) {
        var deaths = message.getMessageProperties().getXDeathHeader();
        return deaths == null ? 0 : deaths.stream().filter(death -> "rejected".equals(death.get("reason")))
                .mapToLong(death -> (Long) death.get("count")).sum();
    }

    /** A rejected message waits in a queue with a time to live, and then returns. */
    void retryByDeadLetters() throws Exception {
        var exchange = new DirectExchange("retries");
        Queue work = QueueBuilder.durable("work").deadLetterExchange("retries").deadLetterRoutingKey("wait").build();
        Queue wait = QueueBuilder.durable("wait").ttl(50).deadLetterExchange("retries").deadLetterRoutingKey("work")
                .build();
        admin.declareExchange(exchange);
        for (Queue queue : List.of(work, wait)) {
            admin.declareQueue(queue);
            admin.declareBinding(BindingBuilder.bind(queue).to(exchange).withQueueName());
        }
        var seen = new LinkedBlockingQueue<Long>();
        var container = listen(work, message -> {
            seen.add(rejectionsOf(message));
            if (rejectionsOf(message) < RETRIES) throw new AmqpRejectAndDontRequeueException("try again");
        });
        template().convertAndSend("retries", "work", "task");
        var counts = new ArrayList<Long>();
        while (counts.size() <= RETRIES) counts.add(PlainClient.take(seen));
        container.stop();
        System.out.println("rejections: " + counts);
    }

    void correlateReturn() throws Exception {
        var template = template();
        var correlation = new CorrelationData();
        template.setMandatory(true);
        template.convertAndSend("amq.direct", "unbound", "lost", correlation);
        boolean confirmed = correlation.getFuture().get(PlainClient.PATIENCE_MS, TimeUnit.MILLISECONDS).ack();
        System.out.println("confirmed: " + confirmed + ", " + correlation.getReturned().getReplyText());
    }

    void call() {
        var queue = new AnonymousQueue();
        var container = listen(queue, request -> template().send(request.getMessageProperties().getReplyTo(),
                new Message(new String(request.getBody()).toUpperCase(Locale.ROOT).getBytes(),
                        request.getMessageProperties())));
        for (boolean temporary : List.of(false, true)) {
            var template = template();
            template.setUseTemporaryReplyQueues(temporary);
            System.out.println((temporary ? "reply by a temporary queue: " : "direct reply: ")
                    + template.convertSendAndReceive(queue.getName(), "ping"));
            template.stop();
        }
        container.stop();
    }

    /** The listener publishes in both attempts, and the first is rolled back. */
    void transact() {
        var template = template();
        admin.declareQueue(new Queue("output"));
        var container = listen(new Queue("input"), message -> {
            boolean redelivered = message.getMessageProperties().isRedelivered();
            template.convertAndSend("output", "redelivered " + redelivered);
            if (!redelivered) throw new IllegalStateException("roll back");
        });
        template.convertAndSend("input", "task");
        Object first = template.receiveAndConvert("output", PlainClient.PATIENCE_MS);
        container.stop();
        System.out.println("committed: " + first + ", then " + template.receiveAndConvert("output"));
    }

    public static void main(String[] arguments) throws Exception {
        PlainClient.exitOnFailure();
        var confirming = new SpringClient(arguments[0], CachingConnectionFactory.ConfirmType.CORRELATED);
        System.out.println("missing queue: " + confirming.admin.getQueueInfo("missing"));
        confirming.retryByDeadLetters();
        confirming.correlateReturn();
        confirming.call();
        new SpringClient(arguments[0], CachingConnectionFactory.ConfirmType.NONE).transact();
        System.exit(0);
    }
}
