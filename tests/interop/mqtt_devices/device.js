// The device of README.md with MQTT.js, for a page that has loaded the library.
function startDevice(port, version, name) {
  const state = { qos: 1, retain: true };
  const client = mqtt.connect(`ws://127.0.0.1:${port}/mqtt`, {
    clientId: name, protocolVersion: version, clean: false, resubscribe: false, reconnectOnConnackError: true,
    properties: { sessionExpiryInterval: 3600, topicAliasMaximum: 4 },
    will: { topic: `${name}/state`, payload: "offline", ...state },
  });
  client.once("connect", () => client.subscribe(`${name}/in`, { qos: 2 }));
  client.on("connect", () => client.publish(`${name}/state`, "online", state));
  client.on("message", (topic, payload, { qos, properties = {} }) => {
    const { responseTopic = `${name}/out`, correlationData, userProperties } = properties;
    client.publish(responseTopic, payload, { qos, properties: { correlationData, userProperties } });
  });
}
