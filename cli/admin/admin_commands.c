#include "cli/admin/admin_commands.h"

#define SPACE "namespaces/{namespace}"
#define TOPIC "{topic}"
#define SUB TOPIC "/subscription/{subscription}"
#define DOMAIN_PATH "clusters/{cluster}/failureDomains/{domain-name}"
#define ISOLATION "clusters/{cluster}/namespaceIsolationPolicies"
#define POLICY_BODY                                                                                \
    "{\"namespaces\":{namespaces|list},\"primary\":{primary|list},\"secondary\":{secondary|list}," \
    "\"auto_failover_policy\":{\"policy_type\":{auto-failover-policy-type|text},"                  \
    "\"parameters\":{auto-failover-policy-params|map}},\"unload_scope\":{unload-scope|text}}"
#define BOOKIE_AFFINITY                                         \
    "{\"bookkeeperAffinityGroupPrimary\":{primary-group|text}," \
    "\"bookkeeperAffinityGroupSecondary\":{secondary-group|text}}"
#define GROUP_PATH "resourcegroups/{group}"
#define GROUP                                              \
    "{\"publishRateInMsgs\":{msg-publish-rate|optional},"  \
    "\"publishRateInBytes\":{byte-publish-rate|optional}," \
    "\"dispatchRateInMsgs\":{msg-dispatch-rate|optional}," \
    "\"dispatchRateInBytes\":{byte-dispatch-rate|optional}}"
#define GROUP_FLAGS                                         \
    "group --msg-publish-rate/-mp --byte-publish-rate/-bp " \
    "--msg-dispatch-rate/-md --byte-dispatch-rate/-bd"
#define TXN "/admin/v3/transactions/"
#define TXN_ID "{most-sig-bits}/{least-sig-bits}"
#define TXN_FLAGS "--most-sig-bits/-m! --least-sig-bits/-l!"
#define FORCE "--force/-f?"
#define FORCE_LONG "--force/-f/-force?"  // as pulsar-admin names it for backlogs
#define SUBSCRIPTION "--subscription/-s!"
#define ROLE "--role/-r!"
#define ACTIONS "--actions/-a!"
#define RETENTION "{\"retentionTimeInMinutes\":{time|minutes},\"retentionSizeInMB\":{size|mib}}"
#define TENANT "{\"adminRoles\":{admin-roles|list},\"allowedClusters\":{allowed-clusters|list}}"
#define CLUSTER                                                                                    \
    "{\"serviceUrl\":{url|text?},\"serviceUrlTls\":{url-secure|text?},\"brokerServiceUrl\":{"      \
    "broker-url|text?},"                                                                           \
    "\"brokerServiceUrlTls\":{broker-url-secure|text?},\"proxyServiceUrl\":{proxy-url|text?},"     \
    "\"proxyProtocol\":{proxy-protocol|text?},"                                                    \
    "\"authenticationPlugin\":{auth-plugin|text?},\"authenticationParameters\":{auth-parameters|"  \
    "text?},\"listenerName\":{listener-name|text?},"                                               \
    "\"brokerClientTlsEnabled\":{tls-enable},\"tlsAllowInsecureConnection\":{tls-allow-insecure}," \
    "\"brokerClientTlsEnabledWithKeyStore\":{tls-enable-keystore},"                                \
    "\"brokerClientTlsTrustStoreType\":{tls-trust-store-type|text?},"                              \
    "\"brokerClientTlsTrustStore\":{tls-trust-store|text?},\"brokerClientTlsTrustStorePassword\":" \
    "{tls-trust-store-pwd|text?},"                                                                 \
    "\"brokerClientTlsKeyStoreType\":{tls-key-store-type|text?},\"brokerClientTlsKeyStore\":{tls-" \
    "key-store|text?},"                                                                            \
    "\"brokerClientTlsKeyStorePassword\":{tls-key-store-pwd|text?},"                               \
    "\"brokerClientTrustCertsFilePath\":{tls-trust-certs-filepath|text?},"                         \
    "\"brokerClientCertificateFilePath\":{tls-certs-filepath|text?},\"brokerClientKeyFilePath\":{" \
    "tls-key-filepath|text?},"                                                                     \
    "\"brokerClientSslFactoryPlugin\":{tls-factory-plugin|text?},"                                 \
    "\"brokerClientSslFactoryPluginParams\":{tls-factory-plugin-params|text?}}"
#define CLUSTER_FLAGS                                                                     \
    "cluster --url= --url-secure= --broker-url= --broker-url-secure= --proxy-url= "       \
    "--proxy-protocol= --auth-plugin= --auth-parameters= "                                \
    "--listener-name= --tls-enable? --tls-allow-insecure? --tls-enable-keystore? "        \
    "--tls-trust-store-type= --tls-trust-store= "                                         \
    "--tls-trust-store-pwd= --tls-key-store-type= --tls-key-store= --tls-key-store-pwd= " \
    "--tls-trust-certs-filepath= --tls-certs-filepath= "                                  \
    "--tls-key-filepath= --tls-factory-plugin= --tls-factory-plugin-params="
#define CLUSTER_FILE "cluster --cluster-config-file!"
#define MIGRATION                                                                       \
    "{\"serviceUrl\":{service-url|text?},\"serviceUrlTls\":{service-url-secure|text?}," \
    "\"brokerServiceUrl\":{broker-url|text?},"                                          \
    "\"brokerServiceUrlTls\":{broker-url-secure|text?}}"
#define LOAD_QUOTA                                                                             \
    "{\"msgRateIn\":{msgRateIn|decimal},\"msgRateOut\":{msgRateOut|decimal},\"bandwidthIn\":{" \
    "bandwidthIn|decimal},"                                                                    \
    "\"bandwidthOut\":{bandwidthOut|decimal},\"memory\":{memory|decimal},\"dynamic\":{dynamic}}"
#define LOAD_FLAGS                                                                              \
    "--msgRateIn/-mi! --msgRateOut/-mo! --bandwidthIn/-bi! --bandwidthOut/-bo! --memory/-mem! " \
    "--dynamic/-d?"
#define QUOTA \
    "{\"limitSize\":{limit|bytes},\"limitTime\":{limitTime|seconds},\"policy\":{policy|text}}"

static const struct admin_verb verbs[] = {
    {"clusters", "list", 0, "current-cluster", 0, "--current/-c!?",
     "List the clusters and mark that of the broker."},
    {"clusters", "list", "GET", "clusters", 0, "", "List the clusters."},
    {"clusters", "get", "GET", "clusters/{cluster}", 0, "cluster",
     "Show the addresses of a cluster."},
    {"clusters", "create", "PUT", "clusters/{cluster}", "{cluster-config-file|raw}", CLUSTER_FILE,
     "Create a cluster from a JSON file."},
    {"clusters", "create", "PUT", "clusters/{cluster}", CLUSTER, CLUSTER_FLAGS,
     "Create a cluster."},
    {"clusters", "update", "POST", "clusters/{cluster}", "{cluster-config-file|raw}", CLUSTER_FILE,
     "Replace the settings of a cluster by those of a JSON file."},
    {"clusters", "update", "POST", "clusters/{cluster}", CLUSTER, CLUSTER_FLAGS,
     "Replace the addresses of a cluster."},
    {"clusters", "delete", 0, "delete-cluster", 0, "cluster --all/-a!?",
     "Delete a cluster with all tenants, namespaces and topics."},
    {"clusters", "update-cluster-migration", "POST",
     "clusters/{cluster}/migrate?migrated={migrated}", MIGRATION,
     "cluster --migrated? --service-url= --service-url-secure= --broker-url= --broker-url-secure=",
     "Send the clients of a cluster to another one."},
    {"clusters", "delete", "DELETE", "clusters/{cluster}", 0, "cluster", "Delete a cluster."},
    {"clusters", "get-peer-clusters", "GET", "clusters/{cluster}/peers", 0, "cluster",
     "Show the peers of a cluster."},
    {"clusters", "update-peer-clusters", "POST", "clusters/{cluster}/peers", "{peer-clusters|list}",
     "cluster --peer-clusters!", "Set the peers of a cluster."},
    {"clusters", "get-cluster-migration", "GET", "clusters/{cluster}/migrate", 0, "cluster",
     "Show whether a cluster is migrated to another one."},
    {"clusters", "list-failure-domains", "GET", "clusters/{cluster}/failureDomains", 0, "cluster",
     "List the failure domains of a cluster."},
    {"clusters", "get-failure-domain", "GET", DOMAIN_PATH, 0, "cluster --domain-name!",
     "Show the brokers of a failure domain."},
    {"clusters", "create-failure-domain", "POST", DOMAIN_PATH, "{\"brokers\":{broker-list|list}}",
     "cluster --domain-name! --broker-list=", "Create a failure domain."},
    {"clusters", "update-failure-domain", "POST", DOMAIN_PATH, "{\"brokers\":{broker-list|list}}",
     "cluster --domain-name! --broker-list=", "Replace the brokers of a failure domain."},
    {"clusters", "delete-failure-domain", "DELETE", DOMAIN_PATH, 0, "cluster --domain-name!",
     "Delete a failure domain."},

    {"ns-isolation-policy", "list", "GET", ISOLATION, 0, "cluster",
     "List the policies that reserve brokers for namespaces."},
    {"ns-isolation-policy", "get", "GET", ISOLATION "/{policy}", 0, "cluster policy",
     "Show one isolation policy."},
    {"ns-isolation-policy", "set", "POST", ISOLATION "/{policy}", POLICY_BODY,
     "cluster policy --namespaces! --primary! --secondary= --auto-failover-policy-type! "
     "--auto-failover-policy-params! --unload-scope=changed",
     "Reserve brokers for namespaces. Names of namespaces and hosts of brokers are regular "
     "expressions."},
    {"ns-isolation-policy", "delete", "DELETE", ISOLATION "/{policy}", 0, "cluster policy",
     "Delete an isolation policy."},
    {"ns-isolation-policy", "brokers", "GET", ISOLATION "/brokers", 0, "cluster",
     "List the brokers with their isolation policies."},
    {"ns-isolation-policy", "broker", "GET", ISOLATION "/brokers/{broker}", 0, "cluster --broker!",
     "Show the isolation policies of one broker."},

    {"tenants", "list", "GET", "tenants", 0, "", "List the tenants."},
    {"tenants", "get", "GET", "tenants/{tenant}", 0, "tenant",
     "Show the admin roles and allowed clusters of a tenant."},
    {"tenants", "create", "PUT", "tenants/{tenant}", TENANT,
     "tenant --admin-roles/-r= --allowed-clusters/-c",
     "Create a tenant. Without --allowed-clusters it may use all clusters."},
    {"tenants", "update", "POST", "tenants/{tenant}", TENANT,
     "tenant --admin-roles/-r --allowed-clusters/-c", "Change the given settings of a tenant."},
    {"tenants", "set-limits", "POST", "tenants/{tenant}/limits",
     "{\"topics\":{topics|number?},\"connections\":{connections|number?},"
     "\"storedBytes\":{stored-bytes|bytes?}}",
     "tenant --topics --connections --stored-bytes",
     "Change the given limits of a tenant. -1 is no limit."},
    {"tenants", "get-limits", "GET", "tenants/{tenant}/limits", 0, "tenant",
     "Show the limits of a tenant, and what it uses."},
    {"tenants", "delete", "DELETE", "tenants/{tenant}?force={force}", 0, "tenant " FORCE,
     "Delete a tenant. --force also deletes its namespaces."},

    {"namespaces", "list", "GET", "namespaces/{tenant}", 0, "tenant",
     "List the namespaces of a tenant."},
    {"namespaces", "create", "PUT", SPACE,
     "{\"bundles\":{\"numBundles\":{bundles|number}},\"replication_clusters\":{clusters|list}}",
     "namespace --bundles/-b=0 --clusters/-c!",
     "Create a namespace that is replicated to clusters."},
    {"namespaces", "create", "PUT", SPACE, "{\"bundles\":{\"numBundles\":{bundles|number}}}",
     "namespace --bundles/-b=0", "Create a namespace."},
    {"namespaces", "delete", "DELETE", SPACE "?force={force}", 0, "namespace " FORCE,
     "Delete a namespace. --force also deletes its topics."},
    {"namespaces", "policies", "GET", SPACE, 0, "namespace", "Show all policies of a namespace."},
    {"namespaces", "topics", "GET",
     SPACE "/topics?mode={mode}&includeSystemTopic={include-system-topic}", 0,
     "namespace --mode/-m=ALL --include-system-topic/-ist?",
     "List the topics of a namespace. The mode is PERSISTENT, NON_PERSISTENT or ALL."},
    {"namespaces", "destinations", "GET", SPACE "/topics", 0, "namespace",
     "The old name of 'topics'."},
    {"namespaces", "bundles", "GET", SPACE "/bundles", 0, "namespace",
     "Show the bundles of a namespace."},
    {"namespaces", "unload", "PUT", SPACE "/{bundle}/unload?destinationBroker={destinationBroker}",
     0, "namespace --bundle/-b! --destinationBroker/-d!",
     "Move a bundle to a broker, which is given as HOST:PORT of its admin API."},
    {"namespaces", "unload", "PUT", SPACE "/{bundle}/unload", 0, "namespace --bundle/-b!",
     "Close the topics of a bundle. They open again when clients use them."},
    {"namespaces", "unload", "PUT", SPACE "/unload", 0, "namespace",
     "Close all topics of a namespace in the same way."},
    {"namespaces", "permissions", "GET", SPACE "/permissions", 0, "namespace",
     "Show the permissions of each role."},
    {"namespaces", "grant-permission", "POST", SPACE "/permissions/{role}", "{actions|list}",
     "namespace " ROLE " " ACTIONS, "Allow a role the given actions: produce,consume."},
    {"namespaces", "revoke-permission", "DELETE", SPACE "/permissions/{role}", 0, "namespace " ROLE,
     "Remove all permissions of a role."},
    {"namespaces", "set-retention", "POST", SPACE "/retention", RETENTION,
     "namespace --size/-s! --time/-t!",
     "Keep acknowledged messages up to a size and age. -1 is no limit."},
    {"namespaces", "get-retention", "GET", SPACE "/retention", 0, "namespace",
     "Show how long acknowledged messages are kept."},
    {"namespaces", "remove-retention", "DELETE", SPACE "/retention", 0, "namespace",
     "Remove the retention policy."},
    {"namespaces", "set-message-ttl", "POST", SPACE "/messageTTL", "{messageTTL|seconds}",
     "namespace --messageTTL/-ttl!", "Set the age at which unacknowledged messages expire."},
    {"namespaces", "get-message-ttl", "GET", SPACE "/messageTTL", 0, "namespace",
     "Show the age at which unacknowledged messages expire."},
    {"namespaces", "remove-message-ttl", "DELETE", SPACE "/messageTTL", 0, "namespace",
     "Remove the message TTL."},
    {"namespaces", "set-backlog-quota", "POST", SPACE "/backlogQuota?backlogQuotaType={type}",
     QUOTA, "namespace --limit/-l=-1 --limitTime/-lt=-1 --policy/-p! --type/-t=destination_storage",
     "Limit the backlog of topics, and set what happens above the limit."},
    {"namespaces", "get-backlog-quotas", "GET", SPACE "/backlogQuotaMap", 0, "namespace",
     "Show the backlog quotas."},
    {"namespaces", "remove-backlog-quota", "DELETE", SPACE "/backlogQuota?backlogQuotaType={type}",
     0, "namespace --type/-t=destination_storage", "Remove a backlog quota."},
    {"namespaces", "clear-backlog", "POST", SPACE "/{bundle}/clearBacklog/{sub}", 0,
     "namespace --bundle/-b! --sub/-s! " FORCE_LONG,
     "Acknowledge all messages of a subscription, on the topics of a bundle."},
    {"namespaces", "clear-backlog", "POST", SPACE "/{bundle}/clearBacklog", 0,
     "namespace --bundle/-b! " FORCE_LONG,
     "Acknowledge all messages of all subscriptions, on the topics of a bundle."},
    {"namespaces", "clear-backlog", "POST", SPACE "/clearBacklog/{sub}", 0,
     "namespace --sub/-s! " FORCE_LONG,
     "Acknowledge all messages of a subscription, on all topics."},
    {"namespaces", "clear-backlog", "POST", SPACE "/clearBacklog", 0, "namespace " FORCE_LONG,
     "Acknowledge all messages of all subscriptions."},
    {"namespaces", "unsubscribe", "POST", SPACE "/{bundle}/unsubscribe/{sub}", 0,
     "namespace --bundle/-b! --sub/-s!", "Delete a subscription from the topics of a bundle."},
    {"namespaces", "unsubscribe", "POST", SPACE "/unsubscribe/{sub}", 0, "namespace --sub/-s!",
     "Delete a subscription from all topics."},

    {"namespaces", "split-bundle", "PUT",
     SPACE "/{bundle}/split?unload={unload}&splitAlgorithmName=specified_positions_divide",
     "{split-boundaries|numbers}",
     "namespace --bundle/-b! --split-boundaries/-sb! "
     "--split-algorithm-name/-san=specified_positions_divide --unload/-u?",
     "Split a bundle at hash positions."},
    {"namespaces", "split-bundle", "PUT",
     SPACE "/{bundle}/split?unload={unload}&splitAlgorithmName={split-algorithm-name}", 0,
     "namespace --bundle/-b! --split-algorithm-name/-san! --unload/-u?",
     "Split a bundle by an algorithm."},
    {"namespaces", "split-bundle", "PUT", SPACE "/{bundle}/split?unload={unload}", 0,
     "namespace --bundle/-b! --unload/-u?", "Split a bundle into two."},
    {"namespaces", "split-bundle", "PUT", SPACE "/{bundle-type}/split?unload={unload}", 0,
     "namespace --bundle-type/-bt! --unload/-u?", "Split the LARGEST bundle, or the HOT one."},
    {"namespaces", "get-topic-positions", "GET",
     SPACE "/{bundle}/topicHashPositions?topics={topic-list}", 0,
     "namespace --bundle/-b! --topic-list/-tl!", "Show the hash positions of topics."},
    {"namespaces", "get-topic-positions", "GET", SPACE "/{bundle}/topicHashPositions", 0,
     "namespace --bundle/-b!", "Show the hash positions of all topics of a bundle."},
    {"namespaces", "update-migration-state", "POST", SPACE "/migration", "{migrated|flag}",
     "namespace --migrated?", "Send the clients of a namespace to another cluster, or end that."},
    {"namespaces", "subscription-permission", "GET", SPACE "/permissions/subscription", 0,
     "namespace", "Show the roles that may use each subscription."},
    {"namespaces", "grant-subscription-permission", "POST",
     SPACE "/permissions/subscription/{subscription|path}", "{roles|list}",
     "namespace " SUBSCRIPTION " --roles/-rs!", "Allow roles to use a subscription."},
    {"namespaces", "revoke-subscription-permission", "DELETE",
     SPACE "/permissions/{subscription|path}/{role}", 0, "namespace " SUBSCRIPTION " --role/-r!",
     "Remove the permission of a role to use a subscription."},
    {"namespaces", "get-anti-affinity-group", "GET", SPACE "/antiAffinity", 0, "namespace",
     "Show the anti-affinity group."},
    {"namespaces", "set-anti-affinity-group", "POST", SPACE "/antiAffinity", "{group|raw}",
     "namespace --group/-g!", "Keep the namespaces of a group on different brokers."},
    {"namespaces", "delete-anti-affinity-group", "DELETE", SPACE "/antiAffinity", 0, "namespace",
     "Remove the namespace from its anti-affinity group."},
    {"namespaces", "get-anti-affinity-namespaces", "GET",
     "namespaces/{cluster}/antiAffinity/{group}?tenant={tenant}", 0,
     "--cluster/-c! --group/-g! --tenant/-p!", "List the namespaces of an anti-affinity group."},
    {"namespaces", "get-bookie-affinity-group", "GET", SPACE "/persistence/bookieAffinity", 0,
     "namespace", "Show the groups of bookies that store the namespace."},
    {"namespaces", "set-bookie-affinity-group", "POST", SPACE "/persistence/bookieAffinity",
     BOOKIE_AFFINITY, "namespace --primary-group/-pg! --secondary-group/-sg=",
     "Set the groups of bookies that store the namespace."},
    {"namespaces", "delete-bookie-affinity-group", "DELETE", SPACE "/persistence/bookieAffinity", 0,
     "namespace", "Store the namespace on all bookies again."},

    {"resourcegroups", "list", "GET", "resourcegroups", 0, "", "List the resource groups."},
    {"resourcegroups", "get", "GET", GROUP_PATH, 0, "group", "Show the limits of a group."},
    {"resourcegroups", "create", "PUT", GROUP_PATH, GROUP, GROUP_FLAGS, "Create a group."},
    {"resourcegroups", "update", "PUT", GROUP_PATH, GROUP, GROUP_FLAGS, "Change the given limits."},
    {"resourcegroups", "delete", "DELETE", GROUP_PATH, 0, "group", "Delete a group."},
    {"resource-quotas", "set", "POST", "resource-quotas/{namespace}/{bundle}", LOAD_QUOTA,
     "--namespace/-n! --bundle/-b! " LOAD_FLAGS, "Set the expected load of a bundle."},
    {"resource-quotas", "set", "POST", "resource-quotas", LOAD_QUOTA, LOAD_FLAGS,
     "Set the expected load of bundles without a quota of their own."},
    {"resource-quotas", "get", "GET", "resource-quotas/{namespace}/{bundle}", 0,
     "--namespace/-n! --bundle/-b!", "Show the expected load of a bundle."},
    {"resource-quotas", "get", "GET", "resource-quotas", 0, "",
     "Show the expected load of bundles without a quota of their own."},
    {"resource-quotas", "reset-namespace-bundle-quota", "DELETE",
     "resource-quotas/{namespace}/{bundle}", 0, "--namespace/-n! --bundle/-b!",
     "Use the default quota for a bundle again."},

    {"transactions", "coordinators-list", "GET", TXN "coordinators", 0, "",
     "List the transaction coordinators."},
    {"transactions", "coordinator-stats", "GET",
     TXN "coordinatorStats?coordinatorId={coordinator-id}", 0, "--coordinator-id/-c!",
     "Show the state of a coordinator."},
    {"transactions", "coordinator-stats", "GET", TXN "coordinatorStats", 0, "",
     "Show the state of all coordinators."},
    {"transactions", "coordinator-internal-stats", "GET",
     TXN "coordinatorInternalStats/{coordinator-id}?metadata={metadata}", 0,
     "--coordinator-id/-c! --metadata/-m?", "Show the ledgers of a coordinator."},
    {"transactions", "transaction-metadata", "GET", TXN "transactionMetadata/" TXN_ID, 0, TXN_FLAGS,
     "Show the state of a transaction."},
    {"transactions", "abort-transaction", "POST", TXN "abortTransaction/" TXN_ID, 0, TXN_FLAGS,
     "Abort a transaction."},
    {"transactions", "abort-transaction-on-topic", "POST",
     TXN "abortTransactionOnTopic/{topic|schema}/" TXN_ID, 0, "--topic/-t! " TXN_FLAGS,
     "Abort a transaction on one topic, without its coordinator."},
    {"transactions", "slow-transactions", "GET",
     TXN "slowTransactions/{time|milliseconds}?coordinatorId={coordinator-id|number}", 0,
     "--time/-t! --coordinator-id/-c!", "List the slow transactions of one coordinator."},
    {"transactions", "buffer-snapshot-internal-stats", "GET",
     TXN "transactionBufferInternalStats/{topic|schema}?metadata={metadata}", 0,
     "--topic/-t! --metadata/-m?", "Show the ledgers of a transaction buffer's snapshots."},
    {"transactions", "position-stats-in-pending-ack", "GET",
     TXN
     "positionStatsInPendingAck/{topic|schema}/{subscription-name|subscription}/{ledger-id|number}/"
     "{entry-id|number}?batchIndex={batch-index|number}",
     0, "--topic/-t! --subscription-name/-s! --ledger-id/-l! --entry-id/-e! --batch-index/-b!",
     "Show whether a message of a batch is acknowledged in a transaction."},
    {"transactions", "position-stats-in-pending-ack", "GET",
     TXN
     "positionStatsInPendingAck/{topic|schema}/{subscription-name|subscription}/{ledger-id|number}/"
     "{entry-id|number}",
     0, "--topic/-t! --subscription-name/-s! --ledger-id/-l! --entry-id/-e!",
     "Show whether a message is acknowledged in a transaction."},
    {"transactions", "slow-transactions", "GET", TXN "slowTransactions/{time|milliseconds}", 0,
     "--time/-t!", "List the transactions that are open for longer than a time."},
    {"transactions", "scale-transactionCoordinators", "POST", TXN "transactionCoordinator/replicas",
     "{replicas|number}", "--replicas/-r!", "Increase the number of coordinators."},
    {"transactions", "transaction-buffer-stats", "GET",
     TXN "transactionBufferStats/{topic|schema}?lowWaterMarks={low-water-mark}"
         "&segmentStats={segment-stats}",
     0, "--topic/-t! --low-water-mark/-l? --segment-stats/-s?",
     "Show the transactions of a topic."},
    {"transactions", "transaction-in-buffer-stats", "GET",
     TXN "transactionInBufferStats/{topic|schema}/" TXN_ID, 0, "--topic/-t! " TXN_FLAGS,
     "Show one transaction of a topic."},
    {"transactions", "pending-ack-stats", "GET",
     TXN "pendingAckStats/{topic|schema}/{sub-name}?lowWaterMarks={low-water-mark}", 0,
     "--topic/-t! --sub-name/-s! --low-water-mark/-l?",
     "Show the acknowledgements of open transactions."},
    {"transactions", "transaction-in-pending-ack-stats", "GET",
     TXN "transactionInPendingAckStats/{topic|schema}/{sub-name}/" TXN_ID, 0,
     "--topic/-t! --sub-name/-s! " TXN_FLAGS, "Show the acknowledgements of one transaction."},
    {"transactions", "pending-ack-internal-stats", "GET",
     TXN "pendingAckInternalStats/{topic|schema}/{subscription-name}?metadata={metadata}", 0,
     "--topic/-t! --subscription-name/-s! --metadata/-m?",
     "Show the ledgers of the acknowledgements."},

    {"brokers", "list", "GET", "brokers/{cluster}", 0, "cluster",
     "List the running brokers of a cluster."},
    {"brokers", "leader-broker", "GET", "brokers/leaderBroker", 0, "",
     "Show the leader of the brokers."},
    {"brokers", "load-report", "GET", "brokers/load-report", 0, "",
     "Show the load and the bundles of all brokers, and what the load manager has decided."},
    {"brokers", "healthcheck", "GET", "brokers/health?topicVersion={topic-version}", 0,
     "--topic-version/-tv!",
     "Publish and read a message on the broker's V1 or V2 heartbeat topic."},
    {"brokers", "shutdown", "POST",
     "brokers/"
     "shutdown?maxConcurrentUnloadPerSec={max-concurrent-unload-per-sec|number}&"
     "forcedTerminateTopic={forced-terminate-topic}",
     0, "--max-concurrent-unload-per-sec/-m=0 --forced-terminate-topic/-f?",
     "Stop the broker. Its topics move to other brokers."},
    {"brokers", "healthcheck", "GET", "brokers/health", 0, "",
     "Check that the broker can serve clients. Prints ok."},
    {"brokers", "get-internal-config", "GET", "brokers/internal-configuration", 0, "",
     "Show the addresses of the metadata service."},
    {"brokers", "backlog-quota-check", "GET", "brokers/backlog-quota-check", 0, "",
     "Check the backlog quotas of all topics now."},
    {"brokers", "namespaces", "GET", "brokers/{cluster}/{url}/ownedNamespaces", 0,
     "cluster --url/-u!", "List the bundles that a broker serves."},
    {"brokers", "version", "GET", "brokers/version", 0, "", "Show the version of the broker."},
    {"brokers", "list-dynamic-config", "GET", "brokers/configuration", 0, "",
     "List the keys that can be changed at runtime."},
    {"brokers", "get-all-dynamic-config", "GET", "brokers/configuration/values", 0, "",
     "Show the keys that were changed at runtime."},
    {"brokers", "get-runtime-config", "GET", "brokers/configuration/runtime", 0, "",
     "Show the current values of all keys."},
    {"brokers", "update-dynamic-config", "POST", "brokers/configuration", "{set|map}", "--set!*",
     "Change keys of the offload store and of backups in one step, if all brokers can use them."},
    {"brokers", "update-dynamic-config", "POST", "brokers/configuration/{config}/{value}", 0,
     "--config/-c! --value/-v!", "Change a key on all brokers."},
    {"brokers", "delete-dynamic-config", "DELETE", "brokers/configuration/{config}", 0,
     "--config/-c!", "Undo the change of a key, or of several keys of the stores, with commas."},

    {"broker-stats", "topics", "GET", "broker-stats/topics", 0, "--indent/-i?",
     "Show the statistics of all topics of the broker."},
    {"broker-stats", "monitoring-metrics", "GET", "broker-stats/metrics", 0, "--indent/-i?",
     "Show the metrics of the broker."},
    {"broker-stats", "mbeans", "GET", "broker-stats/mbeans", 0, "--indent/-i?",
     "Show the metrics of the process."},
    {"broker-stats", "load-report", "GET", "broker-stats/load-report", 0, "",
     "Show the load that the broker reports."},
    {"broker-stats", "allocator-stats", "GET", "broker-stats/allocator-stats/{allocator}", 0,
     "allocator", "Show the memory of an allocator: default or ml-cache."},

    {"bookies", "list-bookies", "GET", "bookies/all", 0, "", "List the bookies of the cluster."},
    {"bookies", "racks-placement", "GET", "bookies/racks-info", 0, "",
     "Show the racks of all bookies."},
    {"bookies", "get-bookie-rack", "GET", "bookies/racks-info/{bookie}", 0, "--bookie/-b!",
     "Show the rack of a bookie."},
    {"bookies", "set-bookie-rack", "POST", "bookies/racks-info/{bookie}?group={group}",
     "{\"rack\":{rack|text},\"hostname\":{hostname|text}}",
     "--bookie/-b! --rack/-r! --group/-g=default --hostname/-hn=", "Set the rack of a bookie."},
    {"bookies", "delete-bookie-rack", "DELETE", "bookies/racks-info/{bookie}", 0, "--bookie/-b!",
     "Remove a bookie from its rack."},
};
static const size_t verb_count = sizeof(verbs) / sizeof(verbs[0]);

static const struct {
    const struct admin_verb *verbs;
    const size_t *count;
} tables[] = {
    {verbs, &verb_count},
    {admin_topic_verbs, &admin_topic_verb_count},
    {admin_policy_verbs, &admin_policy_verb_count},
    {admin_queue_verbs, &admin_queue_verb_count},
    {admin_half_verbs, &admin_half_verb_count},
    {admin_kafka_verbs, &admin_kafka_verb_count},
    {admin_mqtt_verbs, &admin_mqtt_verb_count},
    {admin_amqp_verbs, &admin_amqp_verb_count},
};

const struct admin_verb *admin_verb_at(size_t index) {
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        if (index < *tables[i].count) return &tables[i].verbs[index];
        index -= *tables[i].count;
    }
    return NULL;
}
