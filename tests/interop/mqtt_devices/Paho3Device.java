import org.eclipse.paho.client.mqttv3.*;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

/** The device of README.md with Paho's client for MQTT 3.1.1. */
public record Paho3Device(MqttAsyncClient client, String name) implements MqttCallbackExtended {
    public static void main(String[] arguments) throws Exception {
        String name = arguments[2];
        var client = new MqttAsyncClient("tcp://127.0.0.1:" + arguments[0], name, new MemoryPersistence());
        var options = new MqttConnectOptions();
        options.setCleanSession(false);
        options.setAutomaticReconnect(true);
        options.setMaxInflight(100);
        options.setWill(name + "/state", "offline".getBytes(), 1, true);
        client.setCallback(new Paho3Device(client, name));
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
        client.publish(name + "/out", message.getPayload(), message.getQos(), false);
    }

    public void connectionLost(Throwable cause) {}

    public void deliveryComplete(IMqttDeliveryToken token) {}
}
