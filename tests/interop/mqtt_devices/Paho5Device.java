import java.util.logging.*;
import org.eclipse.paho.mqttv5.client.*;
import org.eclipse.paho.mqttv5.client.persist.MemoryPersistence;
import org.eclipse.paho.mqttv5.common.*;
import org.eclipse.paho.mqttv5.common.packet.MqttProperties;

/** The device of README.md with Paho's client for MQTT 5. */
public record Paho5Device(MqttAsyncClient client, String name) implements MqttCallback {
    public static void main(String[] arguments) throws Exception {
        Logger.getLogger("").setLevel(Level.WARNING);
        String name = arguments[2];
        var client = new MqttAsyncClient("tcp://127.0.0.1:" + arguments[0], name, new MemoryPersistence());
        var options = new MqttConnectionOptions();
        options.setCleanStart(false);
        options.setSessionExpiryInterval(3600L);
        options.setAutomaticReconnect(true);
        options.setWill(name + "/state", new MqttMessage("offline".getBytes(), 1, true, new MqttProperties()));
        client.setCallback(new Paho5Device(client, name));
        client.connect(options).waitForCompletion();
        Thread.currentThread().join();
    }

    public void connectComplete(boolean isReconnect, String url) {
        try {
            if (!isReconnect) client.subscribe(name + "/in", 2);
            client.publish(name + "/state", "online".getBytes(), 1, true);
        } catch (MqttException error) {
            error.printStackTrace();
        }
    }

    public void messageArrived(String topic, MqttMessage message) throws MqttException {
        MqttProperties given = message.getProperties(), copied = new MqttProperties();
        copied.setCorrelationData(given.getCorrelationData());
        copied.setUserProperties(given.getUserProperties());
        client.publish(given.getResponseTopic(), new MqttMessage(message.getPayload(), message.getQos(), false, copied));
    }

    public void mqttErrorOccurred(MqttException error) {
        error.printStackTrace();
    }

    public void disconnected(MqttDisconnectResponse response) {}

    public void deliveryComplete(IMqttToken token) {}

    public void authPacketArrived(int code, MqttProperties properties) {}
}
