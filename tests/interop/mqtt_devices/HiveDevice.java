import com.hivemq.client.mqtt.MqttGlobalPublishFilter;
import com.hivemq.client.mqtt.datatypes.MqttQos;
import com.hivemq.client.mqtt.datatypes.MqttTopic;
import com.hivemq.client.mqtt.mqtt5.Mqtt5Client;
import com.hivemq.client.mqtt.mqtt5.message.publish.Mqtt5Publish;
import java.util.concurrent.Semaphore;

/** The device of README.md with HiveMQ's client. It uses aliases in both directions, and a small window. */
public class HiveDevice {
    static Mqtt5Publish state(String name, String text) {
        return Mqtt5Publish.builder().topic(name + "/state").payload(text.getBytes())
                .qos(MqttQos.AT_LEAST_ONCE).retain(true).build();
    }

    public static void main(String[] arguments) throws Exception {
        String name = arguments[2];
        var connections = new Semaphore(0);
        var client = Mqtt5Client.builder().identifier(name).willPublish(state(name, "offline"))
                .serverHost("127.0.0.1").serverPort(Integer.parseInt(arguments[0]))
                .automaticReconnectWithDefaultConfig()
                .addDisconnectedListener(context -> context.getReconnector().resubscribeIfSessionExpired(false))
                .addConnectedListener(context -> connections.release()).buildAsync();
        client.publishes(MqttGlobalPublishFilter.ALL, message -> client.publish(message.extend()
                .topic(message.getResponseTopic().orElseThrow()).responseTopic((MqttTopic) null).build()));
        client.connectWith().cleanStart(false).sessionExpiryInterval(3600)
                .restrictions().topicAliasMaximum(4).receiveMaximum(3).applyRestrictions().send().get();
        client.subscribeWith().topicFilter(name + "/in").qos(MqttQos.EXACTLY_ONCE).send().get();
        while (true) {
            connections.acquire();
            client.publish(state(name, "online"));
        }
    }
}
