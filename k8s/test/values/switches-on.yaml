# For k8s/test/unused_values.py: all parts of the chart at once, with and without TLS
namespace: messages
components: {function_worker: true, mqtt_front: true}
keeper:
  enabled: true
  affinity: {anti_affinity: true}
  pdb: {usePolicy: true}
toolset: {affinity: {anti_affinity: true}, pdb: {usePolicy: true}}
networkPolicy: {enabled: true}
volumes: {local_storage: true}
job: {ttl: {enabled: true}}
backup: {url: "s3://backups", keySecret: key}
standby: {keySecret: key, regionName: east}
restoreFrom: {url: "s3://backups", keySecret: key}
pulsar_metadata: {configurationStore: shared}
tls:
  enabled: true
  stage: use
  proxy: &on {enabled: true}
  broker: *on
  mqtt_front: *on
  bookie: *on
  zookeeper: *on
  function_worker: *on
certs: {internal_issuer: *on}
auth:
  authentication:
    enabled: true
    jwt: {enabled: true, usingSecretKey: true, generateSecrets: *on}
    openid: {enabled: true, openIDAllowedTokenIssuers: [https://a.example.com], openIDAllowedAudiences: [a]}
  authorization: *on
zookeeper: &tier
  probe: {startup: *on}
autorecovery: {<<: *tier, pdb: {usePolicy: true}}
bookkeeper:
  <<: *tier
  volumes: {index: *on}
proxy:
  <<: *tier
  autoscaling: *on
  service: &outside {type: LoadBalancer}
  ingress: {enabled: true, tls: *on}
mqtt_front:
  <<: *tier
  autoscaling: *on
  service: *outside
  ports: {ws: 8083}
broker:
  <<: *tier
  autoscaling: *on
  service: *outside
  nng: {enabled: true, pushPort: 5556, subPort: 5557, service: *outside}
  schemaRegistry: {enabled: true}
  amqp: {enabled: true, ports: {management: 15672, managementTls: 15671}}
  rocketmq: {enabled: true, outsideHost: rocketmq.example.com}
  mqtt: {enabled: true, ports: {ws: 8083}}
  kafka: {enabled: true, outside: {enabled: true, type: NodePort, port: 31000, host: "kafka-{index}.example.com"}}
  packageManagement: {enabled: true, fileSystemStorage: *on}
apply: {file: "users: {}"}
