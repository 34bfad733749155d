# Clients outside the cluster, on ports of each node. Combine it with TLS and tokens.
# Pulsar's protocol, the admin API and WebSockets
proxy:
  service: {type: NodePort, nodePorts: {pulsar: 30650, pulsarssl: 30651}}
  configData: {webSocketServiceEnabled: "true"}
  autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 6}
  ingress: {enabled: true, hostname: pulsar.example.com}
broker:
  service:
    type: NodePort
    nodePorts: {mqtt: 30183, mqtts: 30883, amqp: 30672, amqps: 30671, amqp-management: 30156}
  mqtt: {enabled: true, ports: {ws: 8083}}
  amqp: {enabled: true, ports: {management: 15672}}
  nng: {enabled: true, service: {type: NodePort, nodePorts: {nng: 30555}}}
  kafka:
    enabled: true
    outside: {enabled: true, type: NodePort, port: 31000, host: nodes.example.com, bootstrap: {nodePort: 30999}}
