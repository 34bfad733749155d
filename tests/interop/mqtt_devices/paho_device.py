"""The device of README.md with Paho for Python."""

import sys

import paho.mqtt.client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

port, version, name = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, name, None if version == 5 else False, protocol=version)


def announce(*_):
    client.on_connect = announce
    client.publish(f"{name}/state", "online", 1, True)


def echo(_client, _data, message):
    if version < 5:
        return client.publish(f"{name}/out", message.payload, message.qos)
    properties = Properties(PacketTypes.PUBLISH)
    properties.CorrelationData = message.properties.CorrelationData
    properties.UserProperty = message.properties.UserProperty
    return client.publish(message.properties.ResponseTopic, message.payload, message.qos, properties=properties)


client.on_connect = lambda *_: client.subscribe(f"{name}/in", 2)
client.on_subscribe, client.on_message = announce, echo
client.will_set(f"{name}/state", "offline", 1, True)
lasting = Properties(PacketTypes.CONNECT)
lasting.SessionExpiryInterval = 3600
client.connect("127.0.0.1", port, **({"clean_start": False, "properties": lasting} if version == 5 else {}))
client.loop_forever()
