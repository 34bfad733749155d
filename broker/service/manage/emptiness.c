#include "broker/service/manage/emptiness.h"

#include "broker/features/compaction/compaction.h"
#include "broker/names/staging_topics.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/topic_walk.h"
#include "broker/storage/log/managed_stats.h"

static void refuse_not_empty(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_IN_USE, "The topic has messages");
}

bool emptiness_verify(struct manage_job *job) {
    const struct broker_topic *topic = job->topic;
    if (!topic->log) return true;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct broker_compaction_stats compacted = broker_compaction_stats(topic);
    struct managed_stats stats;
    managed_ledger_stats(topic->log, &stats);
    const bool is_empty = broker_ledger_list_first(spans) == broker_ledger_list_last(spans) &&
                          !stats.pending_adds &&
                          (compacted.ledger < 0 || !compacted.ledger_entries);
    if (!is_empty) refuse_not_empty(job);
    return is_empty;
}

// PARTITIONS

static void local_partition_check(struct manage_job *job) {
    if (emptiness_verify(job)) topic_walk_next(job);
}

static void on_internal_stats_reply(struct manage_job *job) {
    json_t *stats;
    if (!manage_owner_stats(job, &stats)) return;
    const json_t *compacted = json_object_get(stats, "compactedLedger");
    const bool has_entries = json_integer_value(json_object_get(stats, "numberOfEntries")) > 0 ||
                             json_integer_value(json_object_get(compacted, "entries")) > 0;
    json_decref(stats);
    (has_entries ? refuse_not_empty : topic_walk_next)(job);
}

static void internal_stats_request(struct manage_job *job) {
    const struct manage_peer_call call = {
        .method = "GET", .partition = job->at, .rest = "/internalStats"};
    manage_owner_request(job, &call, on_internal_stats_reply);
}

void emptiness_check_partitions(struct manage_job *job, manage_fn *next) {
    const struct topic_walk_plan plan = {.each = local_partition_check,
                                         .elsewhere = internal_stats_request,
                                         .last = next,
                                         .is_side_by_side = true};
    topic_walk_start(job, &plan);
}

// STAGING TOPICS. Each is listed in the metadata before it takes a message.

static bool is_staging_topic_of_job(const struct manage_job *job, struct rt_bytes encoded) {
    struct rt_buf full = {0}, target = {0};
    struct broker_name name;
    if (!broker_name_decode(encoded, &full) && !broker_name_parse(rt_buf_bytes(&full), &name)) {
        if (broker_name_holds_delays(&name)) broker_delays_target_name(&name, &target);
        if (broker_name_is_staging(&name)) broker_half_target(&name, &target);
    }
    const bool is =
        target.size && !broker_name_parse(rt_buf_bytes(&target), &name) &&
        rt_bytes_equal(broker_name_namespace(&name), broker_name_namespace(&job->name)) &&
        (rt_bytes_equal(name.local, job->name.local) ||
         rt_bytes_equal(broker_name_base_local(&name), job->name.local));
    rt_buf_fini(&full);
    rt_buf_fini(&target);
    return is;
}

static void on_staging_topics_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    for (size_t i = 0; !err && i < steps->record.name_count; i++) {
        if (is_staging_topic_of_job(job, steps->record.names[i]))
            return manage_refuse(job, BROKER_MANAGE_IN_USE,
                                 "The topic may have delayed or half messages");
    }
    job->then(job);
}

static void on_current_record_read(struct broker_steps *steps, rt_err err) {
    if (err) return on_staging_topics_listed(steps, err);
    broker_steps_list(steps, on_staging_topics_listed);
}

void emptiness_check_staging_topics(struct manage_job *job, manage_fn *next) {
    job->then = next;
    if (broker_steps_path(&job->steps, BROKER_HALF_LIST_PATH))
        broker_steps_read_current(&job->steps, on_current_record_read);
}

// THE RECORD OF A DELETION. The deletion writes it and then lists the staging topics. A staging
// topic adds itself to that list and then looks for the record. So at least one of the two sees the
// other.

static bool announcement_path_set(struct manage_job *job) {
    struct rt_buf encoded = {0};
    broker_name_encode(job->name.full, &encoded);
    const bool is_valid = broker_steps_path(&job->steps, BROKER_EMPTY_DELETIONS_PATH "/%.*s",
                                            (int)encoded.size, (const char *)encoded.data);
    rt_buf_fini(&encoded);
    return is_valid;
}

void emptiness_announce_deletion(struct manage_job *job, broker_step_fn *next) {
    if (announcement_path_set(job)) broker_steps_create_ephemeral(&job->steps, next);
}

// After a timeout, keeps removing the deletion's record in the background, since the session may
// survive an outage. Removes only this session's record: after an expiry it may belong to the
// topic's next owner.
static void on_announcement_deleted(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ETIMEDOUT)
        meta_records_delete_own(broker_service_records(job->service), rt_bytes_of(steps->path));
    job->then(job);
}

void emptiness_withdraw_announcement(struct manage_job *job, manage_fn *next) {
    job->then = next;
    if (announcement_path_set(job)) broker_steps_delete(&job->steps, on_announcement_deleted);
}
