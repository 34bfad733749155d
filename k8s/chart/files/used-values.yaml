# The values that the templates read. The schema accepts more, so that values files of the official chart fit, and NOTES.txt warns of
# these. A key without content or with {} stands for all that is below it. k8s/test/unused_values.py compares this with the templates.
parts:
  - &image {repository, tag, pullPolicy}
  - &affinity {anti_affinity, anti_affinity_topology_key, type, nodeAffinity: {}}
  - &pod
    {component, resources: {}, affinity: *affinity, topologySpreadConstraints: [], nodeSelector: {}, tolerations: [], priorityClassName,
     annotations: {}, gracePeriod, securityContext: {}, containerSecurityContext: {}, initContainers: [],
     service_account: {annotations: {}}, pdb: {usePolicy, maxUnavailable}}
  - &tier {<<: *pod, replicaCount, additionalCommand, updateStrategy, appAnnotations, extraVolumes, extraVolumeMounts, extraEnvs}
  - &server
    {<<: *tier, configData, restartPodsOnConfigMapChange, probe, service: {annotations},
     podMonitor: {enabled, interval, scrapeTimeout, metricRelabelings}}
  - &service {type, annotations, clusterIP, loadBalancerIP, loadBalancerClass, loadBalancerSourceRanges, externalTrafficPolicy}
  - &volume {name, size, growTo, storageClassName, storageClass, local_storage, selector}
  - &volumes {<<: *volume, useMultiVolumes, multiVolumes}
  - &refusedCertificate {cacerts: {enabled: false}}
  - &clientCertificate {<<: *refusedCertificate, cert_name, createCert, dnsNames, ipAddresses, secretAnnotations}
  - &certificate {<<: *clientCertificate, enabled}
values:
  <<:
    {nameOverride, fullnameOverride, namespace, namespaceCreate, clusterDomain, clusterName, metadataPrefix, labels, renderedManifests,
     secure, tcpPrefix, tlsPrefix, defaultPulsarImageRepository, defaultPulsarImageTag, defaultPullPolicy, components, persistence,
     volumes, podSecurityContext, containerSecurityContext, podMonitor, alertRules, grafanaDashboard, networkPolicy, scaleInGuard,
     backup, standby, restoreFrom, extraInitCommand, job, apply, extraDeploy, kube-prometheus-stack, victoria-metrics-k8s-stack}
  images:
    {imagePullSecrets, keeper: *image, zookeeper: *image, bookie: *image, autorecovery: *image, broker: *image, proxy: *image,
     toolset: *image, functions: *image, function_worker: *image}
  affinity: {anti_affinity}
  keeper:
    {<<: *pod, enabled, racksFromZones, bookies: {minReplicas, maxReplicas, diskUsageHigh, diskUsageLow, stabilizationSeconds}}
  zookeeper:
    <<: [{podManagementPolicy, externalZookeeperServerList, headlessService: {annotations}}, *server]
    ports: {http, client, clientTls, follower, leaderElection}
    volumes: {persistence, useSeparateDiskForTxlog, data: *volume}
  bookkeeper:
    <<: [{podManagementPolicy, indexDirectories, metadata: {resources: {}}}, *server]
    ports: {http, bookie}
    volumes: {persistence, useSingleCommonVolume, journal: *volumes, ledgers: *volumes, common: *volume, index: {<<: *volume, enabled, mountPath}}
  autorecovery: {<<: *server, ports: {http}}
  broker:
    <<: [{podManagementPolicy, autoscaling, storageOffload, headlessService: {annotations}}, *server]
    ports: {http, pulsar, https, pulsarssl}
    service: {<<: *service, nodePorts: {http, pulsar, https, pulsarssl, kafka, mqtt, mqtts, ws, wss, amqp, amqps, amqp-management, management-tls, rocketmq, rocketmq-tls, schema-registry}}
    nng: {enabled, port, pushPort, subPort, service: {<<: *service, nodePorts: {nng, nng-push, nng-sub}}}
    amqp: {enabled, ports}
    rocketmq: {enabled, ports, outsideHost}
    schemaRegistry: {enabled, port}
    mqtt: {enabled, ports}
    kafka: {enabled, port, outside}
    packageManagement: {enabled, fileSystemStorage}
  proxy:
    <<: [{podManagementPolicy, autoscaling}, *server]
    ports: {http, pulsar, https, pulsarssl, containerPorts: {http, https}}
    service: {<<: *service, nodePorts: {http, pulsar, https, pulsarssl}}
    ingress: {enabled, annotations: {}, ingressClassName, hostname, path, pathType, tls: {enabled, secretName}}
  mqtt_front:
    <<: [{autoscaling}, *server]
    ports: {http, mqtt, mqtts, ws, wss}
    service: {<<: *service, nodePorts: {mqtt, mqtts, ws, wss}}
  function_worker: {<<: *server, podManagementPolicy, headlessService: {annotations}, ports: {http, https}, rbac: {limit_to_namespace}}
  toolset: {<<: *tier, useProxy}
  tls:
    <<: {enabled, stage, ca_suffix}
    common: {duration, renewBefore, organization, keySize, keyAlgorithm, keyEncoding, sanMode, subject: {}}
    broker: *certificate
    proxy: *certificate
    mqtt_front: *certificate
    bookie: *certificate
    zookeeper: *certificate
    function_worker: *certificate
    autorecovery: *clientCertificate
    toolset: *clientCertificate
    function_instance: {<<: *refusedCertificate, enabled}
    oxia: *refusedCertificate
    pulsar_metadata: *refusedCertificate
    standalone: *refusedCertificate
  certs:
    internal_issuer: {enabled, apiVersion, component, type, duration, renewBefore}
    issuers: {selfsigning: {secretName}, ca: {name, kind, group, secretName}}
  auth:
    <<: {authorization, superUsers, useProxyRoles}
    authentication:
      <<: {enabled, provider, openid}
      jwt: {enabled, usingSecretKey, generateSecrets: {enabled}, secretAnnotations: {key: {}, token: {broker: {}, proxy: {}, client: {}}}}
  pulsar_metadata:
    {resources, nodeSelector, tolerations, affinity: {nodeAffinity: {}}, userProvidedZookeepers, configurationStore, configurationStorePort,
     configurationStoreMetadataPrefix, "metadataStore*", bookkeeper: {metadataStoreSessionTimeoutMillis}}
  functions: {useBookieAsStateStore}
  rbac: {psp}
  standalone: {enabled}
