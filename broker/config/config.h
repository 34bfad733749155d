// broker.conf: Pulsar's keys, with Pulsar's defaults. Keys that no option implements are in
// foreign_*.c, which says whether their values are ignored, cause a warning, or are refused.
//
// Reloadable options are Pulsar's dynamic options: the admin API changes them for all brokers of a
// cluster while they run (/admin/configuration).
#ifndef GEMINGA_BROKER_CONFIG_CONFIG_H
#define GEMINGA_BROKER_CONFIG_CONFIG_H

#include "broker/config/listeners.h"
#include "broker/storage/log/record_writer.h"
#include "broker/types/topic_settings.h"
#include "meta/client/security.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/config/config.h"
#include "runtime/json/json.h"
#include "runtime/tls.h"

// Assignment and movement of bundles (loadBalancer...). Numbers have the units of broker.conf.
#define BROKER_MODULAR_MANAGER "org.apache.pulsar.broker.loadbalance.impl.ModularLoadManagerImpl"
#define BROKER_EXTENSIBLE_MANAGER \
    "org.apache.pulsar.broker.loadbalance.extensions.ExtensibleLoadManagerImpl"
#define BROKER_TABLE_IN_TOPIC                                  \
    "org.apache.pulsar.broker.loadbalance.extensions.channel." \
    "ServiceUnitStateTableViewImpl"
struct broker_config_load {
    char *table;    // loadManagerServiceUnitStateTableViewClassName
    char *manager;  // name of Pulsar's Java class
    bool is_enabled, sheds, spreads_namespaces;
    uint64_t shedding_min, hold_min, report_max_min, unload_ms;
    int64_t overloaded_percent, threshold_percent, report_percent;
    int64_t topics_max;
    // Fractions.
    char *history, *weight_cpu, *weight_direct_memory, *weight_in, *weight_out, *mb_min;
    char *nic_gigabits, *excluded;
    bool splits, uses_domains;
    uint64_t store_min;
    int64_t stored_bundles;
    int64_t bundle_topics_max, bundle_sessions_max, bundle_rate_max, bundle_mb_max;
    int64_t namespace_bundles_max;
};

// Tiered storage (managedLedgerOffload..., s3..., gcs...). An empty text or 0: not set.
struct broker_config_offload {
    char *driver, *bucket, *region, *endpoint, *read_priority, *folder;
    int64_t block_max, read_bytes, threshold_bytes, threshold_s, uploads_max;
    int64_t lag_ms, disk_percent;
    char *s3_bucket, *s3_region, *s3_endpoint, *s3_role, *s3_role_session, *s3_key_id, *s3_secret;
    int64_t s3_block_max, s3_read_bytes;
    char *gcs_bucket, *gcs_region, *gcs_key_file;
    char *operator_places, *tenant_places;
    int64_t gcs_block_max, gcs_read_bytes;
    bool bucket_in_host;
    bool is_endpoint_dynamic;  // `endpoint` is not that of broker.conf
};

// Backups (geminga.backup...). An empty text: not set.
struct broker_config_backup {
    char *url, *key_file, *key_id, *key_secret;
    uint64_t interval_s, claim_interval_s;
    int64_t kept, days_kept, bytes_per_s;
    int64_t restore_bytes_per_s, restore_disk_percent;
};

// A pair of a primary and a standby cluster. An empty text: not set.
struct broker_config_standby {
    char *region, *key_file;
    uint64_t interval_ms;
    bool starts_as_standby;
};

struct broker_config_functions {
    bool expects_worker;   // functionsWorkerEnabled
    bool stores_packages;  // enablePackagesManagement
    char *workers_url, *workers_url_tls;
    char *packages_provider, *packages_path;
    int64_t upload_bytes_max;
};

// Java's key stores, instead of PEM files.
struct broker_config_stores {
    bool is_used;
    char *keys, *keys_password, *trust, *trust_password;
};

// TLS towards bookies (bookkeeperTLS...).
struct broker_config_bookie_tls {
    bool is_used, verifies_host;
    char *cert, *key, *key_password_file, *ca, *ca_password_file, *versions, *ciphers;
};

// Values of the options. Texts are owned (rt_config_fini). A limit of 0: none.
// AuthenticationProviderOpenID (openID...). Lists have commas.
enum { BROKER_OPENID_NO_FALLBACK, BROKER_OPENID_KUBERNETES_ISSUER, BROKER_OPENID_KUBERNETES_KEYS };
extern const char *const broker_openid_fallbacks[];  // their names, in this order
struct broker_openid_config {
    char *issuers, *audiences, *role_claim, *trust_file;
    bool requires_https;
    uint64_t leeway_s, miss_pause_s;
    int64_t refresh_s, expiration_s, connect_timeout_ms, read_timeout_ms;
    int fallback;
    char *kubernetes_url, *kubernetes_account_dir;
};

struct broker_config {
    char *cluster, *metadata, *ledgers, *bind_address, *advertised_address, *status_file;
    bool has_console;  // consoleEnabled
    // No options: what follows from `metadata`, `configuration_store` and `ledgers`.
    struct broker_config_locations {
        char *shared;          // servers of the configuration store; NULL: it is `metadata`
        char *ledger_servers;  // NULL: those of `metadata`, with their chroot
        char *ledgers_root;    // NULL: /ledgers
    } locations;
    // No options: what the command that runs the broker has prepared. Borrowed; each may be NULL.
    struct broker_config_process {
        const char *secrets;      // of broker/auth/own_login.h, with commas
        bool shares_secrets;      // they are those of geminga.brokerSecretFile
        const char *own_address;  // in-process address at which a standalone connects to itself
        const char *home;         // of a standalone: differs for a copy of its data directory
        // Names the ports that are open without a login. It belongs to the first loop.
        const struct rt_buf *open_ports;
        // Lines to log if an earlier release or Pulsar has founded the cluster.
        const struct rt_buf *changed_defaults;
    } process;
    char *listeners, *internal_listener;
    char *binds, *trusted_proxies;  // bindAddresses, geminga.trustedProxyNetworks
    bool reads_proxy_header, web_reads_proxy_header, web_reads_forwarded_for;
    bool serves_layouts;        // scalableTopicsEnabled
    char *configuration_store;  // configurationMetadataStoreUrl
    uint64_t session_timeout_ms, keep_alive_s;
    int64_t port, web_port;
    uint64_t message_size_max, entry_size_max;
    int64_t bookie_frame_size;
    int64_t loops;                                    // numIOThreads
    uint64_t shutdown_ms;                             // brokerShutdownTimeoutMs
    int64_t connections_max, connections_per_ip_max;  // brokerMaxConnections(PerIp)

    bool hashes_active;                          // activeConsumerFailoverConsistentHashing
    bool hashes_keys;                            // subscriptionKeySharedUseConsistentHashing
    bool creates_topics, creates_subscriptions;  // allowAutoTopicCreation and so on
    int creates_partitioned;                     // allowAutoTopicCreationType: 1 is partitioned
    int64_t partitions_default, partitions_max, bundles_default;
    int64_t tenants_max, namespaces_max, topics_max;
    int64_t producers_max, consumers_max, subscription_consumers_max, subscriptions_max;
    int64_t consumer_unacked_max, subscription_unacked_max;
    int64_t consumer_waiting_max, waiting_max;  // keySharedLookAheadMsgInReplayThresholdPer...
    char *subscription_types;
    uint64_t failover_delay_ms;
    bool forces_namespaces, forces_tenants;  // forceDeleteNamespaceAllowed and so on

    int64_t quota_bytes, quota_s;
    char *quota_gb;    // backlogQuotaDefaultLimitGB; broker_config_quota_bytes() has both
    int quota_policy;  // enum broker_quota_policy
    bool checks_quotas;
    uint64_t quota_check_s;
    uint64_t ttl_s;
    int64_t retention_min, retention_mb;  // BROKER_LOG_UNSET: not stated
    uint64_t retention_check_s, orphan_sweep_s, keeps_deleted_s;
    bool sweeps_remote_ledgers, steps_aside;
    int deletes_idle;  // 0: auto; then words for true and false in turn
    uint64_t idle_check_s, idle_s;
    uint64_t compaction_check_s;
    int64_t compaction_bytes, compaction_key_bytes;
    bool compacts_keyless;
    char *compaction_class;
    int idle_rule;  // enum broker_idle_rule
    uint64_t subscription_expiry_min;
    int64_t scan_entries_max;  // maximum number of entries that the analysis of a backlog reads
    uint64_t scan_ms;

    int64_t publish_messages, publish_bytes, dispatch_messages, dispatch_bytes;
    int64_t subscription_messages, subscription_bytes, subscribe_rate;
    uint64_t subscribe_period_s;
    int64_t broker_publish_messages, broker_publish_bytes;  // per second, for the whole broker
    int64_t broker_dispatch_messages, broker_dispatch_bytes;
    bool dispatch_adds_publishes;  // dispatchThrottlingRateRelativeToPublishRate
    bool limits_all_dispatch;      // dispatchThrottlingOnNonBacklogConsumerEnabled
    bool counts_batches;           // dispatchThrottlingOnBatchMessageEnabled
    uint64_t broker_publish_tick_ms;

    int schema_strategy, schema_system_strategy;  // enum broker_schema_strategy
    bool updates_schemas, demands_schemas;
    bool transacts;
    bool deduplicates, requires_encryption, acks_batch_indexes, pauses_on_ack_state;
    int64_t dedup_snapshot_entries, dedup_producers_max;
    uint64_t dedup_snapshot_s, dedup_inactive_min;
    bool delays;
    uint64_t delay_tick_ms, delay_max_ms;
    int64_t delay_run_entries;
    char *entry_interceptors;       // brokerEntryMetadataInterceptors: class names with commas
    bool serves_websockets;         // webSocketServiceEnabled
    int64_t websocket_message_max;  // webSocketMaxTextFrameSize
    int64_t websocket_ping_s;       // webSocketPingDurationSeconds; not positive: none
    uint64_t websocket_idle_ms;     // webSocketSessionIdleTimeoutMillis
    int64_t websockets_max;         // geminga.maxWebSockets
    int64_t expanded_max;           // geminga.maxExpandedMessageSize
    int64_t state_bytes;            // geminga.stateBytes; 0: it follows the machine
    int64_t role_memory_bytes;      // geminga.roleMemoryBytes; 0: no limit
    int64_t consumer_metadata_max;  // maxConsumerMetadataSize
    bool exposes_entry_metadata;    // exposingBrokerEntryMetadataToClientEnabled

    // Authentication and authorization of clients.
    bool authenticates, authorizes, guards_metrics;
    char *auth_providers, *anonymous_role, *superusers, *proxy_roles, *replicator_roles;
    char *metrics_roles;
    bool opens_metrics;  // no option: authenticateMetricsEndpoint=false is stated
    char *http_allowed_origins;
    char *audit_log;
    int64_t audit_rate;
    uint64_t auth_refresh_s;
    char *token_secret, *token_public_key, *passwords;
    char *token_role_claim, *token_audience_claim, *token_audience;
    uint64_t token_skew_s;
    struct broker_openid_config openid;
    int64_t port_tls, web_port_tls;  // -1: none
    char *tls_cert, *tls_key, *tls_ca;
    char *tls_versions, *tls_ciphers, *web_tls_versions, *web_tls_ciphers;
    bool tls_demands_certificates, tls_believes_anybody;
    char *authorization_provider;
    bool authenticates_original;  // authenticateOriginalAuthData
    bool authorizes_wildcards;    // authorizationAllowWildcardsMatching

    // Connections to other brokers (brokerClient...).
    struct {  // geo-replication
        bool creates_topics, copies_subscriptions;
        char *start;  // latest or earliest
        int64_t queue_size, messages, bytes;
        uint64_t idle_s, snapshot_ms, snapshot_timeout_s;
        int64_t snapshots_max;
    } replication;
    struct {
        int64_t active_max, requests_max;  // for each coordinator; to participants
        uint64_t request_timeout_ms;
        uint64_t timeout_max_s;  // this and the next three: for roles that are no superusers
        int64_t participants_max, role_open_max, role_bytes_max;
        int64_t snapshot_count;
        uint64_t snapshot_ms;
        struct managed_batching coordinator_log, ack_log;
    } transactions;
    char *client_auth_plugin, *client_auth_params;
    char *broker_secret_file, *first_users_file;
    bool client_tls, client_tls_verifies_host;
    char *client_tls_ca, *client_tls_cert, *client_tls_key;
    char *client_tls_versions, *client_tls_ciphers;

    int64_t ensemble, write_quorum, ack_quorum;
    int64_t ledger_entries_max, ledger_mb_max, page_ledgers;
    uint64_t ledger_age_min_min, ledger_age_max_min, rollover_wait_ms;
    int record_codec, cursor_codec;  // enum proto_ml_compression
    uint64_t record_codec_min, cursor_codec_min;
    char *ledger_password;  // managedLedgerPassword
    int ledger_digest;      // broker_config_digest() has it as enum proto_digest
    bool skips_lost;        // autoSkipNonRecoverableData
    bool ledger_force_recovery, schema_force_recovery;

    // Which bookies a ledger is written to (bookkeeperClient...).
    bool rack_aware, region_aware;
    char *isolation_groups, *secondary_isolation_groups;
    int64_t racks_min;    // bookkeeperClientMinNumRacksPerWriteQuorum
    bool racks_enforced;  // bookkeeperClientEnforceMinNumRacksPerWriteQuorum

    struct broker_config_stores stores, client_stores;
    struct broker_config_bookie_tls bookie_tls;
    struct meta_security_values zookeeper;
    char *metadata_file, *configuration_store_file;  // metadataStoreConfigPath and so on

    struct broker_config_load load;
    char *secret_folder;  // has the files that dynamic options may name
    struct broker_config_offload offload;
    struct broker_config_backup backup;
    struct broker_config_standby standby;
    struct broker_config_functions functions;

    // The values of the keys that listeners bring (broker/node/listener_table.h). broker_options
    // does not touch them; while they are zero, these listeners are off.
    uint64_t listener_settings[256];
};

extern const struct rt_option_table broker_options;
// Pulsar's dynamic options that have no effect here. Tools set them, so the admin API stores their
// values. Sorted.
enum { BROKER_OPTIONS_ADJUSTABLE = 69 };
extern const char *const broker_options_adjustable[BROKER_OPTIONS_ADJUSTABLE];

// The settings that topics have unless policies override them.
void broker_config_settings(const struct broker_config *config, struct broker_settings *settings);
// The settings of tiered storage under the names of Pulsar's offload policy, as a new reference.
json_t *broker_config_offload(const struct broker_config *config);
const char *broker_config_ledgers(const struct broker_config *config);  // "/ledgers" unless set
// Returns backlogQuotaDefaultLimitGB if it is above 0, otherwise backlogQuotaDefaultLimitBytes.
// broker_gigabytes_parse parses a value of the former; -1 and 0 give -1. It returns false if the
// value is invalid.
int64_t broker_config_quota_bytes(const struct broker_config *config);
bool broker_gigabytes_parse(const char *text, int64_t *bytes);
enum proto_digest broker_config_digest(const struct broker_config *config);
struct broker_listeners broker_config_listeners(const struct broker_config *config);  // borrows

// TLS AND LOGINS (tls.c)

// TLS settings of the port for Pulsar clients, and of the port for HTTPS. Both borrow texts from
// `config`.
void broker_config_tls(const struct broker_config *config, struct rt_tls *tls);
void broker_config_web_tls(const struct broker_config *config, struct rt_tls *tls);
bool broker_config_has_certificate(const struct broker_config *config);
// For connections to other brokers. These get credentials, so their certificates are verified,
// unless `may_believe` is set and the client has no trusted certificates of its own.
struct rt_tls broker_config_client_tls(const struct broker_config *config, bool may_believe);
// How the bookies of new ledgers are chosen. Borrows from the configuration.
struct ledger_spread broker_config_spread(const struct broker_config *config);
// Fills in and returns `tls`. NULL: connections to bookies are plain.
const struct rt_tls *broker_config_bookie_tls(const struct broker_config *config,
                                              struct rt_tls *tls);

enum broker_store {
    BROKER_STORE_LOCAL,          // metadataStoreUrl
    BROKER_STORE_CONFIGURATION,  // configurationMetadataStoreUrl
    BROKER_STORE_LEDGERS,        // bookkeeperMetadataServiceUri, if it names other servers
    BROKER_STORES
};
// TLS and logins for the sessions with a store. Blocks. Free the result with meta_security_free.
rt_err broker_config_metadata_security_now(const struct broker_config *config,
                                           enum broker_store store, struct meta_security **security,
                                           struct rt_why *why);
// Reads the files that the broker needs as a client of metadata services, bookies and brokers.
rt_err broker_config_clients_check_now(const struct broker_config *config, struct rt_why *why);

#endif
