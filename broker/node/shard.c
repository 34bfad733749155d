#include "broker/node/shard.h"

#include "broker/cluster/owners/owners.h"
#include "broker/config/offload.h"
#include "broker/config/stores.h"
#include "broker/coordinators/transactions/coordinators.h"
#include "broker/listeners/amqp/topology/queue_records.h"
#include "broker/node/listener_table.h"
#include "broker/node/rate_shares.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/offload/pressure.h"
#include "broker/features/features.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/features/upkeep/purge.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/service/mirrors/last_commits.h"
#include "broker/storage/backup/source.h"
#include "broker/standby/objects.h"
#include "broker/storage/offload/custody.h"
#include "broker/storage/offload/custody_walk.h"
#include "broker/storage/offload/identities.h"
#include "broker/storage/shared_store.h"
#include "broker/topic/deleted/keeping.h"

static bool kept_groups_confirm(struct broker_keeping_groups *groups) {
    struct broker_shard *shard =
        rt_container_of(groups->topic->topics, struct broker_shard, topics);
    return broker_last_commits_fetch(&shard->service, groups);
}

static void topics_configure(struct broker_shard *shard) {
    const struct broker_config *config = &shard->config;
    struct managed_options *logs = &shard->topics.options;
    const struct broker_paces paces = {config->retention_check_s, config->quota_check_s,
                                       config->idle_check_s};
    struct broker_namespaces *spaces = &shard->topics.spaces;
    spaces->cluster = config->cluster;
    spaces->are_shared = config->locations.shared != NULL;
    broker_config_settings(config, &spaces->settings);
    spaces->creation = (struct broker_creation){
        .is_allowed = config->creates_topics,
        .partitions = config->creates_partitioned ? (uint32_t)config->partitions_default : 0,
        .topics_max = (uint32_t)config->topics_max};
    broker_rate_shares_begin(shard);
    shard->topics.skips_lost = config->skips_lost;
    shard->storage.context.assumed_frame_size = (size_t)config->bookie_frame_size;
    shard->storage.context.awaits_absent = !config->skips_lost;
    const struct offload_places places = broker_config_offload_places(config);
    offload_storage_set_places(shard->storage.offload, &places);
    logs->prefers_bookies = true;  // until a topic is loaded; then its offload settings decide
    shard->topics.waiting_max = (uint64_t)config->waiting_max;
    shard->topics.consumer_waiting_max = (uint64_t)config->consumer_waiting_max;
    shard->topics.counts_batches = config->counts_batches;
    shard->topics.limits_backlogs_only = !config->limits_all_dispatch;
    broker_keeping_configure(&shard->topics,
                             (struct broker_keeping_rules){config->keeps_deleted_s * 1000,
                                                           &amqp_queue_records, broker_topics_auth,
                                                           kept_groups_confirm});
    broker_upkeep_set_intervals(&shard->topics, &paces);
    broker_pressure_set_limit(&shard->topics, (unsigned)config->offload.disk_percent);
    if (config->offload.driver && *config->offload.driver) broker_pressure_watch(&shard->topics);
    broker_compaction_configure(&shard->topics, config->compaction_check_s,
                                (size_t)config->compaction_key_bytes / shard->count);
    broker_replication_configure(&shard->topics, config);
    logs->recipe.shape = (struct ledger_shape){
        (unsigned)config->ensemble, (unsigned)config->write_quorum, (unsigned)config->ack_quorum};
    logs->recipe.digest = broker_config_digest(config);
    logs->recipe.password = rt_bytes_of(config->ledger_password);
    logs->recipe.custom = &shard->orphans.store;
    logs->recipe.custom_count = 1;
    shard->topics.ack_batching = config->transactions.ack_log;
    logs->forces_recovery = config->ledger_force_recovery;
    logs->entries_max = (uint64_t)config->ledger_entries_max;
    logs->page_ledgers = (size_t)config->page_ledgers;
    logs->bytes_max = (uint64_t)config->ledger_mb_max << 20;
    logs->age_min_ms = config->ledger_age_min_min * 60000;
    logs->age_max_ms = config->ledger_age_max_min * 60000;
    logs->rollover_wait_ms = config->rollover_wait_ms;
    logs->record = (struct broker_record_codec){(enum proto_ml_compression)config->record_codec,
                                                config->record_codec_min};
    logs->cursor_record = (struct broker_record_codec){
        (enum proto_ml_compression)config->cursor_codec, config->cursor_codec_min};
}

static void offload_configure(struct broker_shard *shard, unsigned index) {
    const struct broker_config *config = &shard->config;
    const struct offload_limits limits = {
        .cluster = config->cluster,
        .version = "geminga",
        .uploads_max = ((unsigned)config->offload.uploads_max + shard->count - 1) / shard->count,
        .cache_bytes = rt_loop_machine(shard->loop)->budget.limit_bytes / 2 / shard->count};
    offload_storage_configure(shard->storage.offload, &limits, broker_config_offload(config));
    offload_folder_adopt(shard->storage.offload,
                         offload_settings_of(shard->storage.offload, &(struct offload_layers){0}),
                         false);
    offload_custody_open(shard->storage.offload,
                         config->process.home ? config->process.home : config->metadata,
                         config->backup.claim_interval_s * 1000, index == 0);
    standby_objects_guard(shard->storage.offload);
    if (index == 0) offload_custody_walk(shard->storage.offload);
}

static void on_dynamic_config_changed(struct broker_dynamic *dynamic) {
    struct broker_shard *shard = rt_container_of(dynamic, struct broker_shard, dynamic);
    const struct broker_config_backup *backup = &shard->config.backup;
    shard->login = (struct backup_login){backup->url, backup->key_id, backup->key_secret, NULL};
    if (broker_store_secret_is_unread(backup->key_secret)) shard->login.url = NULL;
    offload_storage_move(shard->storage.offload, broker_config_offload(&shard->config),
                         json_incref(dynamic->former_stores));
    topics_configure(shard);
    broker_namespaces_recompute_settings(&shard->topics.spaces);
    broker_purges_trigger(&shard->topics);
    if (shard->reconfigured) shard->reconfigured(shard);
}

// Each shard has its own copy of the configuration, since dynamic options replace its texts.
static void config_copy(struct broker_shard *shard, const struct broker_config *config) {
    rt_config_defaults(&broker_options, &shard->config);
    rt_config_copy(&broker_options, &shard->config, config);
    shard->config.opens_metrics = config->opens_metrics;
    shard->config.locations = config->locations;
    shard->config.process = config->process;
    shard->config.transacts |= broker_listeners_need_transactions(config);
}

static void metadata_securities_free(struct broker_shard *shard) {
    for (unsigned store = 0; store < BROKER_STORES; store++) {
        meta_security_free(shard->securities[store]);
        shard->securities[store] = NULL;
    }
}

static struct backup_login backup_login_of(const struct broker_shard *shard) {
    const struct broker_config_backup *backup = &shard->dynamic.files->backup;
    return (struct backup_login){backup->url, backup->key_id, backup->key_secret, &shard->login};
}

static rt_err storage_open(struct broker_shard *shard, const struct broker_config *config,
                           struct rt_why *why) {
    const char *const servers[BROKER_STORES] = {config->metadata, config->locations.shared,
                                                config->locations.ledger_servers};
    struct rt_tls tls;
    rt_err err = RT_OK;
    rt_loop_may_block(shard->loop);  // reads certificates; the loop has no clients yet
    for (enum broker_store store = 0; store < BROKER_STORES && !err; store++) {
        if (servers[store])
            err =
                broker_config_metadata_security_now(config, store, &shard->securities[store], why);
    }
    const struct ledger_access_options options = {
        .servers = config->metadata,
        .root = broker_config_ledgers(config),
        .session_timeout_ms = config->session_timeout_ms,
        .security = shard->securities[BROKER_STORE_LOCAL],
        .ledger_servers = config->locations.ledger_servers,
        .ledger_security = shard->securities[BROKER_STORE_LEDGERS],
        .bookie_tls = broker_config_bookie_tls(config, &tls)};
    const struct meta_client_options shared = {
        .servers = config->locations.shared,
        .session_timeout_ms = (int32_t)config->session_timeout_ms,
        .security = shard->securities[BROKER_STORE_CONFIGURATION]};
    if (!err) err = broker_storage_open(&shard->storage, shard->loop, &options, why);
    if (!err && shared.servers)
        shard->storage.shared =
            broker_shared_store_open(shard->loop, &shared, shard->storage.access.records);
    if (err) metadata_securities_free(shard);
    return err;
}

void broker_shard_start_txns(struct broker_shard *shard, unsigned index) {
    const struct txn_coordinators_options coordinators = {.topics = &shard->topics,
                                                          .config = &shard->config,
                                                          .shard = index,
                                                          .shard_count = shard->count};
    if (shard->topics.coordinators) return;
    if (!shard->config.transacts) {
        shard->config.transacts = true;
        topics_configure(shard);
        broker_namespaces_recompute_settings(&shard->topics.spaces);
    }
    shard->topics.coordinators = txn_coordinators_new(&coordinators);
}

static void on_metadata_session_changed(struct ledger_access *access) {
    broker_role_guard_check(
        &rt_container_of(access, struct broker_shard, storage.access)->role_guard);
}

rt_err broker_shard_open(struct broker_shard *shard, struct rt_loop *loop,
                         const struct broker_config *config, unsigned index, unsigned shard_count,
                         struct rt_why *why) {
    shard->loop = loop;
    rt_err err = storage_open(shard, config, why);
    if (err) return rt_why_prefix(why, err, "broker");
    if (config->standby.key_file[0]) {
        broker_role_guard_open(&shard->role_guard, &shard->storage.access);
        shard->storage.access.session = on_metadata_session_changed;
    }
    config_copy(shard, config);
    // This is the first read of the records, so it also triggers the custody check of the cluster's
    // offload store (broker/storage/offload/custody.h).
    shard->dynamic = (struct broker_dynamic){
        .config = &shard->config, .files = config, .changed = on_dynamic_config_changed};
    broker_dynamic_open(&shard->dynamic, loop, &shard->storage.access);
    backup_source_set_login(shard->storage.access.ledgers, backup_login_of(shard));
    const struct ledger_spread spread = broker_config_spread(&shard->config);
    ledger_client_spread(shard->storage.access.ledgers, &spread);
    shard->count = shard_count;
    shard->storage.tails.bytes_max /= shard_count;
    offload_configure(shard, index);
    broker_topics_init(&shard->topics, &shard->storage, broker_features);
    topics_configure(shard);
    if (shard->config.transacts) broker_shard_start_txns(shard, index);
    shard->is_open = true;
    return RT_OK;
}

// ORPHANS

static bool shard_is_leader(const struct broker_shard *shard) {
    return !shard->topics.owners ||
           broker_peers_is_self_leader(broker_owners_peers(shard->topics.owners));
}

static bool orphans_is_leader(struct broker_orphans *orphans) {
    return shard_is_leader(rt_container_of(orphans, struct broker_shard, orphans));
}

static bool refill_is_leader(struct backup_refill *refill) {
    return shard_is_leader(rt_container_of(refill, struct broker_shard, refill));
}

void broker_shard_start_upkeep(struct broker_shard *shard, unsigned index) {
    const struct broker_config *config = &shard->config;
    shard->orphans =
        (struct broker_orphans){.context = &shard->storage.context,
                                .interval_ms = index ? 0 : config->orphan_sweep_s * 1000,
                                .are_remote = config->locations.ledger_servers != NULL,
                                .deletes_remote = config->sweeps_remote_ledgers,
                                .leads = orphans_is_leader};
    broker_orphans_open(&shard->orphans);
    if (!index) broker_purges_start(&shard->topics);
    shard->refill =
        (struct backup_refill){.context = &shard->storage.context,
                               .shape = shard->topics.options.recipe.shape,
                               .bytes_per_s = (uint64_t)config->backup.restore_bytes_per_s,
                               .disk_percent = (unsigned)config->backup.restore_disk_percent,
                               .login = backup_login_of(shard),
                               .leads = refill_is_leader};
    if (!index) backup_refill_open(&shard->refill);
}

// CLOSING

static void on_coordinators_closed(struct rt_task *task) {
    struct broker_shard *shard = rt_container_of(task, struct broker_shard, step);
    broker_topics_close(&shard->topics, shard->closed);
}

static void on_dynamic_closed(struct rt_task *task) {
    struct broker_shard *shard = rt_container_of(task, struct broker_shard, step);
    if (!shard->topics.coordinators) return on_coordinators_closed(task);
    rt_task_init(&shard->step, on_coordinators_closed, "broker.shard_coordinators");
    txn_coordinators_close(shard->topics.coordinators, &shard->step);
}

static void on_orphans_closed(struct rt_task *task) {
    struct broker_shard *shard = rt_container_of(task, struct broker_shard, step);
    rt_task_init(&shard->step, on_dynamic_closed, "broker.shard_leaving");
    broker_dynamic_close(&shard->dynamic, &shard->step);
}

static void on_refill_closed(struct rt_task *task) {
    struct broker_shard *shard = rt_container_of(task, struct broker_shard, step);
    rt_task_init(&shard->step, on_orphans_closed, "broker.shard_orphans_closed");
    broker_orphans_close(&shard->orphans, shard->loop, &shard->step);
}

void broker_shard_leave(struct broker_shard *shard, struct rt_task *left) {
    if (!shard->is_open) return rt_defer(shard->loop, left);
    shard->closed = left;
    rt_task_init(&shard->step, on_refill_closed, "broker.shard_refill_closed");
    backup_refill_close(&shard->refill, shard->loop, &shard->step);
}

static void on_storage_closed(struct rt_task *task) {
    struct broker_shard *shard = rt_container_of(task, struct broker_shard, step);
    metadata_securities_free(shard);
    rt_config_fini(&broker_options, &shard->config);
    rt_defer(shard->loop, shard->closed);
}

void broker_shard_close(struct broker_shard *shard, struct rt_task *closed) {
    if (!shard->is_open) return rt_defer(shard->loop, closed);
    shard->closed = closed;
    broker_role_guard_stop(&shard->role_guard);
    rt_task_init(&shard->step, on_storage_closed, "broker.shard_storage_closed");
    broker_storage_close(&shard->storage, &shard->step);
}

// COUNTING TOPICS from another loop

static void on_topics_counted(struct rt_task *task) {
    struct broker_shard_count *count = rt_container_of(task, struct broker_shard_count, back);
    count->known = count->found;
    count->is_away = false;
}

static void topics_count_on_shard(struct rt_task *task) {
    struct broker_shard_count *count = rt_container_of(task, struct broker_shard_count, there);
    const struct broker_shard *shard = rt_container_of(count, struct broker_shard, topic_count);
    count->found = HASH_COUNT(shard->topics.items);
    rt_task_init(&count->back, on_topics_counted, "broker.topics_counted");
    rt_post(count->asker, &count->back);
}

unsigned broker_shard_topics_left(struct broker_shard *shard, struct rt_loop *asker) {
    struct broker_shard_count *count = &shard->topic_count;
    if (shard->loop == asker) return HASH_COUNT(shard->topics.items);
    if (!count->is_away) {
        count->is_away = true;
        count->asker = asker;
        rt_task_init(&count->there, topics_count_on_shard, "broker.topics_count");
        rt_post(shard->loop, &count->there);
    }
    return count->known;
}
