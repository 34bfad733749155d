# Names and meaning of the values are those of the official chart for Apache Pulsar, so its values files fit. What Geminga
# lacks is refused with a message. docs/kubernetes.md explains scaling, upgrades and repairs.

# Names of all objects begin with the release if it contains "pulsar" or "geminga", otherwise with <release>-pulsar.
nameOverride: ""
fullnameOverride: ""
# Without it, the namespace of the release
namespace: ""
clusterDomain: cluster.local
# Name of the Pulsar cluster. Without it, the same as that of the objects
clusterName: ""
# Path in the metadata service below which all records are kept, such as /pulsar
metadataPrefix: ""
# Labels of all objects
labels: {}
# For tools that apply the output of 'helm template', such as Argo CD. The chart then looks nothing up in the cluster, and the same
# values always give the same objects. It needs the keeper.
renderedManifests: false
# For a new release: certificates, TLS between clients and all tiers, an administrator with a password, tokens, permissions and a
# network policy. It sets the switches below tls, auth and networkPolicy. See docs/kubernetes.md.
secure: false

defaultPulsarImageRepository: geminga
# Without it, the version of the chart
defaultPulsarImageTag: ""
defaultPullPolicy: IfNotPresent
# Each tier can have an image of its own, with the keys repository, tag and pullPolicy.
images:
  imagePullSecrets: []
  zookeeper: {}
  bookie: {}
  autorecovery: {}
  broker: {}
  proxy: {}
  toolset: {}
  # Apache's image for the worker, and for the pods of functions. Without these values, apachepulsar/pulsar:4.0.4
  function_worker: {}
  functions: {}

components:
  zookeeper: true
  bookkeeper: true
  autorecovery: true
  broker: true
  # One address for clients that cannot reach the brokers
  proxy: true
  # Hold the connections of MQTT devices, also while brokers restart. They need broker.mqtt.enabled.
  mqtt_front: false
  # Apache's worker for functions and connectors. Functions run code of their users.
  function_worker: false
  # A pod for commands: kubectl exec pulsar-toolset-0 -- geminga admin topics list public/default
  toolset: true

# With false, data is lost when a pod ends.
persistence: true
volumes:
  persistence: true
  # Use the storage class local-storage for volumes that have local_storage, too.
  local_storage: false

# Settings of all pods and containers. Those of a tier replace them key by key.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10000
  runAsGroup: 10000
  fsGroup: 10000
  fsGroupChangePolicy: OnRootMismatch
containerSecurityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  seccompProfile: {type: RuntimeDefault}

# Keeps the pods of a tier on different nodes, together with the affinity of the tier.
affinity:
  anti_affinity: true

# A PodMonitor for each tier, or a VMPodScrape, if the cluster knows one of these kinds
podMonitor:
  customLabels: {}
# The alert rules as a PrometheusRule, or a VMRule, if the cluster knows one of these kinds. Prometheus may want labels, such as
# release: kube-prometheus-stack
alertRules:
  enabled: true
  labels: {}
  annotations: {}
# A ConfigMap with a dashboard, which Grafana's sidecar finds by its label
grafanaDashboard:
  enabled: true
  labels: {grafana_dashboard: "1"}
  annotations: {}

# A controller that changes the number of bookies and metadata servers safely, and the size of their volumes
keeper:
  enabled: false
  component: keeper
  # Set the rack of each bookie and broker to the zone of its node, so that copies of a message are in different zones, and
  # brokers read from their own. This needs the right to read nodes.
  racksFromZones: true
  # With maxReplicas, the number of bookies follows the use of their disks (in percent), not bookkeeper.replicaCount: at least
  # minReplicas stay below diskUsageHigh, and one leaves when all are below diskUsageLow. Each change needs the disks to be
  # so for stabilizationSeconds.
  bookies: {minReplicas: 3, maxReplicas: 0, diskUsageHigh: 80, diskUsageLow: 40, stabilizationSeconds: 600}
  resources:
    requests: {memory: 32Mi, cpu: 0.01}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  annotations: {}
  securityContext: {}
  containerSecurityContext: {}

# Refuses fewer bookies and metadata servers until their data has moved, whoever asks: helm, kubectl, GitOps. It needs
# Kubernetes 1.30 and, to install the chart, the right to create a ValidatingAdmissionPolicy.
scaleInGuard:
  enabled: true

# Closes bookies, auto-recovery and metadata servers, which trust their network, to all pods but those of this release.
networkPolicy:
  # On with authentication in a release with brokers, unless it is false
  enabled: null
  # More peers, such as Prometheus: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  from: []
  # With peers here, the brokers are closed to all others, too: these have to use the proxies.
  brokersFrom: []

# Metadata servers
zookeeper:
  component: zookeeper
  # An odd number: 1, 3 or 5
  replicaCount: 3
  configData: {}
  additionalCommand: ""
  restartPodsOnConfigMapChange: true
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  ports: {http: 8000, client: 2181, clientTls: 2281, follower: 2888, leaderElection: 3888}
  resources:
    requests: {memory: 128Mi, cpu: 0.1}
  volumes:
    persistence: true
    data: {name: data, size: 20Gi, local_storage: true}
  probe:
    liveness: {enabled: true, initialDelaySeconds: 5, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
    readiness: {enabled: true, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 3}
    startup: {enabled: false, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 60}
  podMonitor: {enabled: true, interval: 60s, scrapeTimeout: 30s, metricRelabelings: []}
  affinity:
    anti_affinity: true
    anti_affinity_topology_key: kubernetes.io/hostname
    type: requiredDuringSchedulingIgnoredDuringExecution
  # Without constraints, pods are spread over zones as well as possible.
  topologySpreadConstraints: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  annotations: {}
  appAnnotations: {}
  gracePeriod: 30
  securityContext: {}
  containerSecurityContext: {}
  initContainers: []
  extraVolumes: []
  extraVolumeMounts: []
  service: {annotations: {}}
  service_account: {annotations: {}}
  pdb: {usePolicy: true, maxUnavailable: 1}

# Bookies
bookkeeper:
  component: bookie
  replicaCount: 3
  configData: {}
  additionalCommand: ""
  restartPodsOnConfigMapChange: true
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  ports: {http: 8000, bookie: 3181}
  resources:
    requests: {memory: 512Mi, cpu: 0.2}
  volumes:
    persistence: true
    # With the keeper, growTo: SIZE beside size enlarges the volumes. In rendered manifests, size itself must not change.
    journal: {name: journal, size: 10Gi, local_storage: true, useMultiVolumes: false, multiVolumes: []}
    ledgers: {name: ledgers, size: 50Gi, local_storage: true, useMultiVolumes: false, multiVolumes: []}
    # A volume for the index of the ledgers, which otherwise is with the ledgers
    index: {enabled: false, name: index, size: 10Gi, local_storage: true}
    # One volume for all
    useSingleCommonVolume: false
    common: {name: common, size: 60Gi, local_storage: true}
  probe:
    liveness: {enabled: true, initialDelaySeconds: 5, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
    readiness: {enabled: true, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 3}
    startup: {enabled: false, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 60}
  podMonitor: {enabled: true, interval: 60s, scrapeTimeout: 30s, metricRelabelings: []}
  affinity:
    anti_affinity: true
    anti_affinity_topology_key: kubernetes.io/hostname
    type: requiredDuringSchedulingIgnoredDuringExecution
  topologySpreadConstraints: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  annotations: {}
  appAnnotations: {}
  gracePeriod: 30
  securityContext: {}
  containerSecurityContext: {}
  initContainers: []
  extraVolumes: []
  extraVolumeMounts: []
  service: {annotations: {}}
  service_account: {annotations: {}}
  pdb: {usePolicy: true, maxUnavailable: 1}

# Copies the ledgers of lost bookies. Without this component, the bookies do that themselves.
autorecovery:
  component: recovery
  replicaCount: 1
  configData: {}
  additionalCommand: ""
  restartPodsOnConfigMapChange: true
  updateStrategy: {type: RollingUpdate}
  ports: {http: 8000}
  resources:
    requests: {memory: 64Mi, cpu: 0.05}
  probe:
    liveness: {enabled: true, initialDelaySeconds: 5, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
    readiness: {enabled: true, periodSeconds: 5, timeoutSeconds: 2, failureThreshold: 3}
    startup: {enabled: false, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 60}
  podMonitor: {enabled: true, interval: 60s, scrapeTimeout: 30s, metricRelabelings: []}
  affinity:
    anti_affinity: true
    anti_affinity_topology_key: kubernetes.io/hostname
    type: preferredDuringSchedulingIgnoredDuringExecution
  topologySpreadConstraints: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  annotations: {}
  appAnnotations: {}
  gracePeriod: 30
  securityContext: {}
  containerSecurityContext: {}
  initContainers: []
  extraVolumes: []
  extraVolumeMounts: []
  service_account: {annotations: {}}

broker:
  component: broker
  # Not used with autoscaling
  replicaCount: 3
  autoscaling:
    enabled: false
    minReplicas: 2
    maxReplicas: 6
    # Without metrics: 70 % of the requested CPU
    metrics: []
    # Without behavior: at most one broker fewer in five minutes
    behavior: {}
  # Copies of each message: 2, or 1 with a single bookie, unless the managedLedgerDefault… keys say otherwise
  configData: {}
  additionalCommand: ""
  restartPodsOnConfigMapChange: true
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  ports: {http: 8080, pulsar: 6650, https: 8443, pulsarssl: 6651}
  # Programs that use nng: the port for REQ sockets, and for PUSH and SUB unless 0. With TLS if the brokers have it.
  # Its Service is like proxy.service, with the nodePorts nng, nng-push and nng-sub.
  nng: {enabled: false, port: 5555, pushPort: 0, subPort: 0, service: {}}
  # The schema registry with Confluent's REST API. With TLS if the brokers have it.
  schemaRegistry: {enabled: false, port: 8081}
  # RabbitMQ's clients. amqps replaces amqp if the brokers have TLS. Add the port management, such as 15672, for RabbitMQ's HTTP API.
  # It has TLS if the brokers have it, unless managementTls, such as 15671, names a port for that.
  amqp:
    enabled: false
    ports: {amqp: 5672, amqps: 5671}
  # RocketMQ's clients, which take the brokers' Service as their name server. rocketmqTls replaces rocketmq if the brokers have TLS.
  rocketmq:
    enabled: false
    ports: {rocketmq: 9876, rocketmqTls: 9877}
    # The name of that Service outside Kubernetes. All clients are then sent there.
    outsideHost: ""
  # MQTT devices. Add the port ws for WebSocket. mqtts and wss (8084) replace the other two if the brokers have TLS
  mqtt:
    enabled: false
    ports: {mqtt: 1883, mqtts: 8883}
  # Kafka's clients. With TLS and SASL if the brokers have TLS and authentication
  kafka:
    enabled: false
    port: 9092
    # Clients outside Kubernetes must reach each broker, so each gets a Service
    outside:
      enabled: false
      # LoadBalancer: every broker has `port`. NodePort: broker N has `port` + N, within 30000 to 32767
      type: LoadBalancer
      port: 9094
      # The name by which clients reach a broker. Here and in the annotations, {index} is its number
      host: ""
      annotations: {}
      # The Service over all brokers, for bootstrap.servers. It has the annotations above, with "bootstrap" as {index}, and these.
      # With 0, Kubernetes chooses its port on the nodes.
      bootstrap: {nodePort: 0, annotations: {}}
  resources:
    requests: {memory: 512Mi, cpu: 0.2}
  probe:
    liveness: {enabled: true, initialDelaySeconds: 5, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
    readiness: {enabled: true, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 3}
    startup: {enabled: false, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 60}
  podMonitor: {enabled: true, interval: 60s, scrapeTimeout: 30s, metricRelabelings: []}
  affinity:
    anti_affinity: true
    anti_affinity_topology_key: kubernetes.io/hostname
    type: preferredDuringSchedulingIgnoredDuringExecution
  topologySpreadConstraints: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  annotations: {}
  appAnnotations: {}
  # A broker that stops first hands its topics to the others.
  gracePeriod: 60
  securityContext: {}
  containerSecurityContext: {}
  initContainers: []
  extraVolumes: []
  extraVolumeMounts: []
  extraEnvs: []
  # As proxy.service. LoadBalancer or NodePort lets MQTT, AMQP and RocketMQ clients in from outside. nodePorts has the names of the
  # Service's ports: mqtt, mqtts, ws, wss, amqp, amqps, amqp-management, management-tls, rocketmq, rocketmq-tls, schema-registry.
  service: {annotations: {}}
  service_account: {annotations: {}}
  pdb: {usePolicy: true, maxUnavailable: 1}
  # Object storage for old ledgers, with the keys driver, bucket, region, serviceEndpoint, secret (with AWS_ACCESS_KEY_ID and
  # AWS_SECRET_ACCESS_KEY, or AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_ACCESS_KEY), gcsServiceAccountSecret,
  # gcsServiceAccountJsonFile and managedLedgerOffload…
  storageOffload: {}
  # Archives of functions and connectors, in a claim that all brokers mount. It needs both "enabled".
  packageManagement:
    enabled: false
    fileSystemStorage:
      enabled: false
      storagePath: /pulsar/packages-storage
      claimName: pulsar-broker-package-storage
      # Objects that the chart makes, without apiVersion and kind. null leaves the claim out, for one that exists. Brokers on several
      # nodes need ReadWriteMany.
      storageClass: {}
      persistentVolume: {}
      persistentVolumeClaim:
        metadata: {name: pulsar-broker-package-storage}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}

# Proxies, MQTT fronts and function workers also take the keys of the brokers for their pods: nodeSelector, extraVolumes, extraEnvs and so on.
proxy:
  component: proxy
  # Not used with autoscaling
  replicaCount: 3
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 6, metrics: [], behavior: {}}
  configData: {}
  additionalCommand: ""
  restartPodsOnConfigMapChange: true
  updateStrategy: {type: RollingUpdate}
  ports: {http: 80, pulsar: 6650, https: 443, pulsarssl: 6651, containerPorts: {http: 8080, https: 8443}}
  # Also loadBalancerIP, loadBalancerClass, loadBalancerSourceRanges and externalTrafficPolicy. nodePorts has the keys of ports.
  service: {type: ClusterIP, annotations: {}, nodePorts: {}}
  # For the admin API and WebSockets
  ingress:
    enabled: false
    annotations: {}
    ingressClassName: ""
    hostname: ""
    path: /
    pathType: ImplementationSpecific
    tls: {enabled: false, secretName: ""}
  resources:
    requests: {memory: 64Mi, cpu: 0.1}
  probe:
    liveness: {enabled: true, initialDelaySeconds: 5, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
    readiness: {enabled: true, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 3}
    startup: {enabled: false, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 60}
  podMonitor: {enabled: true, interval: 60s, scrapeTimeout: 30s, metricRelabelings: []}
  affinity:
    anti_affinity: true
    anti_affinity_topology_key: kubernetes.io/hostname
    type: preferredDuringSchedulingIgnoredDuringExecution
  gracePeriod: 30
  pdb: {usePolicy: true, maxUnavailable: 1}

mqtt_front:
  component: mqtt-front
  # Not used with autoscaling
  replicaCount: 2
  # Without metrics it follows the CPU, and the memory, which grows with the connections.
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 20, metrics: [], behavior: {}}
  # Keys of broker.conf. Those for MQTT and authentication in broker.configData hold here, too.
  configData: {}
  additionalCommand: ""
  restartPodsOnConfigMapChange: true
  updateStrategy: {type: RollingUpdate}
  # As broker.mqtt.ports, with tls.mqtt_front. http is for probes and metrics.
  ports: {mqtt: 1883, mqtts: 8883, http: 8080}
  # As proxy.service
  service: {type: ClusterIP, annotations: {}, nodePorts: {}}
  resources:
    requests: {memory: 512Mi, cpu: 0.5}
  probe:
    liveness: {enabled: true, initialDelaySeconds: 5, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
    readiness: {enabled: true, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 3}
    startup: {enabled: false, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 60}
  podMonitor: {enabled: true, interval: 60s, scrapeTimeout: 30s, metricRelabelings: []}
  affinity:
    anti_affinity: true
    anti_affinity_topology_key: kubernetes.io/hostname
    type: preferredDuringSchedulingIgnoredDuringExecution
  gracePeriod: 30
  pdb: {usePolicy: true, maxUnavailable: 1}

function_worker:
  component: function-worker
  replicaCount: 1
  # Variables of Apache's image: PF_key sets a key of functions_worker.yml.
  configData: {PULSAR_MEM: "-Xms128m -Xmx256m -XX:MaxDirectMemorySize=256m"}
  restartPodsOnConfigMapChange: true
  ports: {http: 6750, https: 6751}
  # With false, the worker may start functions in all namespaces.
  rbac: {limit_to_namespace: true}
  resources:
    requests: {memory: 512Mi, cpu: 0.2}
  # The worker writes its configuration, logs and downloads into its image.
  containerSecurityContext: {readOnlyRootFilesystem: false}
  probe:
    liveness: {enabled: true, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
    readiness: {enabled: true, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3}
    startup: {enabled: true, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 120}
  podMonitor: {enabled: true, interval: 60s, scrapeTimeout: 30s, metricRelabelings: []}
  affinity:
    anti_affinity: true
    anti_affinity_topology_key: kubernetes.io/hostname
    type: preferredDuringSchedulingIgnoredDuringExecution
  gracePeriod: 30
  pdb: {usePolicy: true, maxUnavailable: 1}

toolset:
  component: toolset
  # Commands connect to the proxies instead of the brokers.
  useProxy: false
  replicaCount: 1
  additionalCommand: ""
  updateStrategy: {type: RollingUpdate}
  resources:
    requests: {memory: 32Mi, cpu: 0.01}
  affinity: {anti_affinity: false}
  topologySpreadConstraints: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  annotations: {}
  appAnnotations: {}
  gracePeriod: 1
  securityContext: {}
  containerSecurityContext: {}
  initContainers: []
  extraVolumes: []
  extraVolumeMounts: []
  service_account: {annotations: {}}

# Each tier has its certificate in the secret RELEASE-CERT_NAME (tls.crt, tls.key). Their authority is in RELEASE-ca-tls (ca.crt).
# For cert-manager, each takes dnsNames, ipAddresses, secretAnnotations, and createCert: false for a secret that exists.
tls:
  enabled: false
  # A running cluster goes through these in order, with one upgrade each:
  #   offer     servers accept TLS and plain text
  #   use       the pods of the release connect with TLS
  #   standard  brokers and proxies close their plain port for Pulsar's protocol, as in the official chart
  #   require   bookies and metadata servers refuse plain text, too
  stage: standard
  ca_suffix: ca-tls
  common: {duration: 2160h, renewBefore: 360h, organization: [pulsar], keySize: 4096, keyAlgorithm: RSA, keyEncoding: PKCS8}
  broker: {enabled: false, cert_name: tls-broker}
  proxy: {enabled: false, cert_name: tls-proxy}
  mqtt_front: {enabled: false, cert_name: tls-mqtt-front}
  bookie: {enabled: false, cert_name: tls-bookie}
  zookeeper: {enabled: false, cert_name: tls-zookeeper}
  function_worker: {enabled: false, cert_name: tls-function-worker}
  # Clients of bookies and metadata servers. The keeper and the Job use the certificate of the toolset.
  autorecovery: {cert_name: tls-recovery}
  toolset: {cert_name: tls-toolset}
# Lets cert-manager make the certificates.
certs:
  internal_issuer:
    enabled: false
    apiVersion: cert-manager.io/v1
    component: internal-cert-issuer
    # selfsigning, or ca with the authority in certs.issuers.ca.secretName
    type: selfsigning
    duration: 2160h
    renewBefore: 360h
  issuers:
    ca: {secretName: ""}

# Scheduled backups of the running cluster
backup:
  # s3://BUCKET/PREFIX, gs://, azure:// or oss://, with the parameters region and endpoint
  url: ""
  # A Secret whose entry `key` has at least 32 random characters. Keep a copy: no backup can be restored without it.
  keySecret: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the brokers' environment or role counts.
  secret: ""
  interval: 5m
  kept: 24
  daysKept: 7
  bytesPerSecond: 100M

# A primary and its standby cluster: two releases with the same clusterName, which `geminga region standby` pairs
standby:
  # A Secret whose entry `key` has at least 32 random characters, the same in both releases. It gives access to all data.
  keySecret: ""
  # The name of this release in `geminga region`, such as east
  regionName: ""
  # A new release becomes the standby. One that has data or a role ignores this.
  startAsStandby: false
  # Time between two cuts, such as 5s. Without it, 1s
  interval: ""

auth:
  authentication:
    enabled: false
    jwt:
      enabled: false
      # Tokens are signed with the secret key in RELEASE-token-symmetric-key (SECRETKEY). With false, with a private key whose
      # public key is in RELEASE-token-asymmetric-key (PUBLICKEY). Each super user has a secret RELEASE-token-ROLE (TOKEN).
      usingSecretKey: false
      # Makes these secrets. With renderedManifests, only without usingSecretKey
      generateSecrets: {enabled: false}
    # OpenID Connect. Every other key of broker.conf that begins with openID can be set here, too.
    openid: {enabled: false, openIDAllowedTokenIssuers: [], openIDAllowedAudiences: []}
  # On with authentication, unless it is false
  authorization: {enabled: null}
  superUsers: {broker: broker-admin, proxy: proxy-admin, client: admin}
  useProxyRoles: true

# Makes a new release from a backup. Remove it when `geminga restore status` says that all ledgers are copied.
restoreFrom:
  # s3://BUCKET/PREFIX, gs://, azure:// or oss://
  url: ""
  # The Secret whose entry `key` is the key of the backups
  keySecret: ""
  # A Secret with the store's credentials as variables, such as AWS_ACCESS_KEY_ID, for metadata servers and brokers
  secret: ""
  # The newest backup up to this time, such as 2026-12-18T17:00:00Z
  at: ""
  # The instance id of the cluster, if the place has backups of several
  instance: ""

# The Job that creates the metadata of the ledgers. The Job for tokens has the same resources, nodeSelector and tolerations.
pulsar_metadata:
  resources: {}
  nodeSelector: {}
  tolerations: []
  # With components.zookeeper=false, the servers to use instead: host:2181,host:2181
  userProvidedZookeepers: ""
  # The host of a store for tenants and policies that several clusters share
  configurationStore: ""
  configurationStorePort: 2181
  configurationStoreMetadataPrefix: ""
extraInitCommand: ""
job:
  annotations: {}
  podAnnotations: {}
  ttl: {enabled: false, secondsAfterFinished: 3600}

# A Job that runs `geminga apply` whenever these values change. See docs/commands.md.
apply:
  # The text of the file, as from --set-file apply.file=cluster.yaml
  file: ""
  prune: false
  # The keys of this Secret are files beside it, for passwordFile.
  passwordSecret: ""

# Further objects of the release. They are evaluated as templates.
extraDeploy: []
