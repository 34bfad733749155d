// Routes that let a cluster that counts as a copy replace its original
// (broker/storage/offload/custody.h), and show how much of its backup a restored cluster has
// copied.
#include "broker/storage/offload/custody.h"

#include "broker/http/region/region.h"
#include "broker/storage/backup/restored.h"

struct adopt_call {
    struct admin_call call;
    struct offload_custody_ask ask;
    bool has_partners;
};

static bool custody_record_adopt(struct admin_call *call, json_t *record) {
    struct rt_why why;
    const struct offload_storage *storage = call->site->topics->storage->offload;
    if (offload_custody_adopt(storage, record, admin_query_is_true(call, "force", false), &why)) {
        admin_refuse(call, 409, "Not adopted: %s", why.text);
        return false;
    }
    // Without partner clusters the restore is finished at once: no other cluster has subscriptions
    // that this one may have lost.
    if (!rt_container_of(call, struct adopt_call, call)->has_partners)
        (void)offload_custody_finish(storage, record);
    return true;
}

// Finds out whether there are partner clusters. A cluster without a custody record gets an epoch,
// too, because it may still find its original's claim.
static void on_clusters_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_finish(call, err);
    for (size_t i = 0; !err && i < call->steps.record.name_count; i++) {
        const struct rt_bytes name = call->steps.record.names[i];
        rt_container_of(call, struct adopt_call, call)->has_partners |=
            !rt_bytes_equal(name, rt_bytes_of(call->site->cluster)) &&
            !rt_bytes_equal(name, RT_BYTES_LITERAL("global"));
    }
    if (admin_path_set(call, OFFLOAD_CUSTODY_PATH))
        admin_update_or_create(call, custody_record_adopt, admin_finish);
}

static void adoption_store(struct admin_call *call) {
    if (admin_path_set(call, "/admin/clusters")) admin_list(call, on_clusters_listed);
}

// Stores the adoption if the time of the original cluster's claim is now known.
static void on_original_claim_queried(struct offload_custody_ask *ask, rt_err err) {
    struct admin_call *call = &rt_container_of(ask, struct adopt_call, ask)->call;
    (void)err;  // a copy is always denied
    if (ask->knows_claim) return adoption_store(call);
    admin_refuse(
        call, 409,
        "Not adopted: the place of the backup has not told whether the original is running");
}

// Reads the original cluster's claim from the backup's store. A copy may not use that store for
// anything else.
static void source_query(struct admin_call *call, rt_err err) {
    struct offload_custody_ask *ask = &rt_container_of(call, struct adopt_call, call)->ask;
    const struct broker_config_backup *config = &call->site->config->backup;
    const struct broker_config_backup *files = &call->site->files->backup;
    const struct backup_login newer = {config->url, config->key_id, config->key_secret, NULL};
    const struct backup_login login = {files->url, files->key_id, files->key_secret, &newer};
    struct backup_restored restored;
    struct backup_place place;
    struct rt_why why;
    if (err == RT_ENOTFOUND) return adoption_store(call);
    if (err) return admin_finish(call, err);
    *ask = (struct offload_custody_ask){.storage = call->site->topics->storage->offload,
                                        .done = on_original_claim_queried};
    if (backup_restored_decode(call->steps.record.data, call->arena, &restored, &why) ||
        backup_restored_place(&restored, login, call->arena, &place, &why) ||
        offload_custody_place_store(ask->storage, &place.settings, &ask->store, &why))
        return admin_refuse(call, 409, "Not adopted: the place of the backup: %s", why.text);
    ask->prefix = place.prefix;
    offload_custody_ask(ask);
}

static void post_adopt(struct admin_call *call) {
    bool is_forced = admin_query_is_true(call, "force", false);
    if (is_forced) call->audit_detail = "forced";
    if (is_forced ||
        offload_custody_state(call->site->topics->storage->offload) != OFFLOAD_CUSTODY_COPY)
        return adoption_store(call);
    if (admin_path_set(call, BACKUP_RESTORED_PATH)) admin_read(call, source_query);
}

static bool custody_record_finish(struct admin_call *call, json_t *record) {
    if (offload_custody_finish(call->site->topics->storage->offload, record)) return true;
    admin_refuse(call, 409, "This cluster has not been adopted: run 'geminga restore adopt' first");
    return false;
}

static void post_finish(struct admin_call *call) {
    if (admin_path_set(call, OFFLOAD_CUSTODY_PATH))
        admin_update_or_create(call, custody_record_finish, admin_finish);
}

static void on_progress_read(struct admin_call *call, rt_err err) {
    json_t *record = admin_found_record(call, err, "This cluster was not made by geminga restore");
    if (record) admin_reply_json(call, json_incref(record));
}

static void get_progress(struct admin_call *call) {
    if (admin_path_set(call, BACKUP_RESTORED_PATH)) admin_read(call, on_progress_read);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/restore/progress", ADMIN_SUPERUSER, get_progress,
     .help = "Get how far a restored cluster has copied its backup to the bookies"},
    {"POST", "/admin/v2/restore/adopt", ADMIN_SUPERUSER, post_adopt, sizeof(struct adopt_call),
     .help = "Let this copy of a cluster delete objects, replicate and take backups"},
    {"POST", "/admin/v2/restore/finish", ADMIN_SUPERUSER, post_finish,
     .help = "Say that subscriptions which are created from now on were not lost by the restore"},
};
const struct admin_table admin_custody = ADMIN_TABLE(routes);
