// Deletes topics. For a partitioned topic, it first asks the owners whether a client uses any
// partition, so such a refusal changes nothing. It marks the topic's record as deleted before it
// deletes the partitions, so that clients cannot recreate them meanwhile. Partitions that a failed
// growth has prepared are deleted, too.
#include <inttypes.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/config/log_configs.h"
#include "broker/names/internal_clients.h"
#include "broker/names/state_topics.h"
#include "broker/features/replication/shadows.h"
#include "broker/records/topic_identity.h"
#include "broker/service/manage/bulk_end.h"
#include "broker/service/manage/emptiness.h"
#include "broker/service/manage/operations.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/remote_partitions.h"
#include "broker/service/manage/shared_deletion.h"
#include "broker/service/manage/topic_cleanup.h"
#include "broker/service/manage/topic_walk.h"
#include "broker/topic/queue_topic.h"

struct deletion {
    struct manage_job job;
    bool is_used, is_replicated;  // a partition is, and the deletion is not forced
    bool is_whole_current;
    bool doubts_absence;  // a shared store was away when the deletion began
    const char *made_ms;  // of the record that was marked
    uint32_t listed;      // partitions whose cursors were looked at
    struct broker_name partition;
    struct bulk_end bulk;
};

static struct deletion *deletion_of(struct manage_job *job) {
    return rt_container_of(job, struct deletion, job);
}

static const char *deletion_url_suffix(const struct manage_job *job) {
    if (job->request->only_if_empty) return "/ifEmpty";
    return job->request->is_forced ? "?force=true" : "?force=false";
}

// REFUSALS

static void refuse_as_in_use(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_IN_USE, "Topic has active producers/subscriptions");
}

static void refuse_as_held_for_mqtt(struct manage_job *job) {
    manage_refuse(
        job, BROKER_MANAGE_IN_USE,
        "The topic keeps messages for MQTT's sessions. Delete its subscriptions " BROKER_OWN_PREFIX
        "* first, or use force");
}

static void refuse_as_replicated(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_REPLICATED,
                  "Delete forbidden topic is replicated on clusters: end the replication of %s "
                  "first, or use force, which drops the messages that other clusters lack",
                  job->full);
}

static void refuse_as_shadow_source(struct manage_job *job, const char *source) {
    manage_refuse(job, BROKER_MANAGE_REPLICATED,
                  "Delete forbidden. Topic %s is replicated to shadow topics.", source);
}

// Refuses the job, and returns false, if the topic has shadows, or is replicated and the request is
// not forced.
static bool shadows_and_replicas_check(struct manage_job *job) {
    if (broker_shadows_exist(job->topic))
        refuse_as_shadow_source(job, job->topic->full);
    else if (bulk_topic_is_replicated(job->topic) && !job->request->is_forced)
        refuse_as_replicated(job);
    else
        return true;
    return false;
}

// A TOPIC WITHOUT PARTITIONS, or a single partition

static bool has_internal_subscription(const struct broker_topic *topic) {
    const struct broker_subscription *at = topic->subscriptions;
    while (at && !broker_label_is_own(rt_bytes_of(at->name))) at = at->hh.next;
    return at != NULL;
}

static void plain_delete(struct manage_job *job) {
    if (!shadows_and_replicas_check(job)) return;
    if (broker_topic_is_queue(job->topic) && !job->request->is_forced)
        return manage_refuse(job, BROKER_MANAGE_IN_USE, BROKER_QUEUE_REFUSAL ", or use force");
    if (broker_topic_is_used(job->topic) && !job->request->is_forced) return refuse_as_in_use(job);
    if (has_internal_subscription(job->topic) && !job->request->is_forced)
        return refuse_as_held_for_mqtt(job);
    if (job->request->only_if_empty && !emptiness_verify(job)) return;
    if (job->request->is_dry_run) return manage_finish(job);
    topic_walk_delete(job);
}

static void plain_delete_forward_to_owner(struct manage_job *job) {
    if (!job->request->is_dry_run)
        return manage_owner_hand_over(job, "DELETE", deletion_url_suffix(job), NULL);
    manage_owner_hand_over(
        job, "GET", rt_arena_print(job->arena, "/deletable%s", deletion_url_suffix(job)), NULL);
}

static const struct topic_walk_plan plain_plan = {.each = plain_delete,
                                                  .elsewhere = plain_delete_forward_to_owner,
                                                  .last = topic_cleanup_run,
                                                  .deletes = true};

// Whether the record just read is of a partitioned topic that has offsets and still includes this
// partition.
static bool is_partition_of_offset_topic(const struct manage_job *job) {
    const struct broker_partitions whole = broker_partitions_read(job->steps.record.data);
    json_t *record = NULL;
    if (whole.is_deleted || (uint32_t)job->name.partition >= whole.count ||
        rt_json_parse(job->steps.record.data, &record, NULL))
        return false;
    bool is_marked =
        broker_log_is_marked(broker_log_json_property, json_object_get(record, "properties"));
    json_decref(record);
    return is_marked;
}

// Refuses to delete a single partition of a topic with offsets: it would come back with offset 0,
// and groups would skip its new messages.
static void on_partitions_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (err || !is_partition_of_offset_topic(job)) return topic_walk_start(job, &plain_plan);
    if (deletion_of(job)->is_whole_current)
        return manage_refuse(job, BROKER_MANAGE_WRONG_KIND,
                             "Kafka's clients know the offsets of %s. Truncate the partition, or "
                             "delete the whole topic.",
                             job->full);
    deletion_of(job)->is_whole_current = true;  // another broker may just have marked it as deleted
    broker_steps_read_current(steps, on_partitions_read);
}

// With `only_if_empty` the owner announces the deletion; for a partitioned topic the deletion mark
// does that.

static void on_deletion_refused(struct manage_job *job);

static void announced_deletion_undo(struct manage_job *job) {
    emptiness_withdraw_announcement(job, on_deletion_refused);
}

static void announced_deletion_finish(struct manage_job *job) {
    job->undo = on_deletion_refused;
    emptiness_withdraw_announcement(job, topic_cleanup_run);
}

static void refuse_as_moved(struct manage_job *job) {
    manage_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The topic has moved; repeat the request");
}

static void announced_deletion_run(struct manage_job *job) {
    static const struct topic_walk_plan plan = {.each = plain_delete,
                                                .elsewhere = refuse_as_moved,
                                                .last = announced_deletion_finish,
                                                .deletes = true};
    topic_walk_start(job, &plan);
}

static void on_deletion_announced(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_EEXIST)
        return manage_refuse(job, BROKER_MANAGE_CONFLICT, "The topic is already being deleted");
    job->undo = announced_deletion_undo;  // also after an error: the record may have been made
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    emptiness_check_staging_topics(job, announced_deletion_run);
}

static void deletion_announce(struct manage_job *job) {
    emptiness_announce_deletion(job, on_deletion_announced);
}

static void single_topic_delete(struct manage_job *job) {
    static const struct topic_walk_plan owner_plan = {.each = topic_walk_next,
                                                      .elsewhere = plain_delete_forward_to_owner,
                                                      .last = deletion_announce,
                                                      .deletes = true};
    if (job->name.partition < 0)
        return topic_walk_start(job, job->request->only_if_empty ? &owner_plan : &plain_plan);
    if (manage_parent_topic_path(job)) broker_steps_read(&job->steps, on_partitions_read);
}

// THE PARTITIONS: those of this broker in parallel, then the others, then the record

static void on_record_deleted(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    job->undo = NULL;
    topic_cleanup_run(job);
}

static void record_delete(struct manage_job *job) {
    if (job->request->is_local) return topic_cleanup_run(job);
    if (manage_partitions_path(job)) broker_steps_delete(&job->steps, on_record_deleted);
}

static void local_partition_delete(struct manage_job *job) {
    if (shadows_and_replicas_check(job)) topic_walk_delete(job);
}

// A broker without the route ifEmpty also answers 404, but its reason does not name the topic.
static void on_remote_deleted(struct manage_job *job) {
    const char *why = "";
    const bool is_missing = job->peer.status == 404 &&
                            (!job->request->only_if_empty ||
                             (broker_peer_refusal(&job->peer, &why) && strstr(why, job->full)));
    if (!broker_peer_is_ok(&job->peer) && !is_missing) return manage_owner_refuse(job);
    topic_walk_next(job);
}

static void remote_partition_delete(struct manage_job *job) {
    const struct manage_peer_call call = {.method = "DELETE",
                                          .partition = job->at,
                                          .rest = deletion_url_suffix(job),
                                          .is_for_caller = true};
    manage_owner_request(job, &call, on_remote_deleted);
}

static void on_own_deleted(struct bulk_end *bulk) {
    struct manage_job *job = &rt_container_of(bulk, struct deletion, bulk)->job;
    const struct topic_walk_plan plan = {.each = local_partition_delete,
                                         .elsewhere = remote_partition_delete,
                                         .last = record_delete,
                                         .is_done = bulk->is_done,
                                         .deletes = true,
                                         .is_side_by_side = true};
    if (bulk->err == RT_ECANCELED) return broker_steps_refuse_err(&job->steps, bulk->err, NULL);
    if (bulk->has_replicated) return refuse_as_replicated(job);
    if (bulk->err == RT_EEXIST) return refuse_as_shadow_source(job, job->full);
    if (!bulk->err) return topic_walk_start(job, &plan);
    manage_refuse(job, bulk_end_error(bulk->err), "Failed to close some of the topics: %s",
                  rt_err_text(bulk->err));
}

static void partitions_delete(struct manage_job *job) {
    struct broker_name *names = rt_arena_zero(job->arena, job->partitions, sizeof(*names));
    struct bulk_end *bulk = &deletion_of(job)->bulk;
    for (uint32_t i = 0; i < job->partitions; i++) {
        if (!manage_partition_name(job, i, &names[i]))
            return manage_refuse(job, BROKER_MANAGE_BAD_NAME, "Topic name is not valid");
    }
    *bulk = (struct bulk_end){.names = names,
                              .count = job->partitions,
                              .deletes = true,
                              .keeps_sources = true,
                              .keeps_replicated = !job->request->is_forced,
                              .done = on_own_deleted};
    bulk_end(job->service, job->arena, bulk);
}

static void empty_partitions_delete(struct manage_job *job) {
    static const struct topic_walk_plan plan = {.each = plain_delete,
                                                .elsewhere = remote_partition_delete,
                                                .last = record_delete,
                                                .deletes = true};
    topic_walk_start(job, &plan);
}

// THE MARK in the record

static bool is_intended_topic(struct manage_job *job, const json_t *record) {
    json_t *identity =
        broker_topic_identity(json_object_get(record, "properties"), job->steps.record.made_ms,
                              broker_service_cluster(job->service));
    bool is = !job->request->value || broker_deletion_covers(job->request->value, identity);
    json_decref(identity);
    return is;
}

static const char *made_ms_of(struct manage_job *job) {
    return rt_arena_print(job->arena, "%" PRId64, job->steps.record.made_ms);
}

static bool deleted_flag_set(struct broker_steps *steps, json_t *record) {
    if (!is_intended_topic(manage_job_of(steps), record)) {
        broker_steps_refuse(steps, BROKER_MANAGE_EXISTS, "Another topic has the name now");
        return false;
    }
    manage_job_of(steps)->partitions = broker_partitions_read(steps->record.data).prepared;
    deletion_of(manage_job_of(steps))->made_ms = made_ms_of(manage_job_of(steps));
    json_object_set_new(record, "deleted", json_true());
    return true;
}

static bool deleted_flag_clear(struct broker_steps *steps, json_t *record) {
    (void)steps;
    json_object_set_new(record, "deleted", json_false());
    return true;
}

// Reports the original refusal even if removing the mark failed, since a topic left marked as
// deleted can be deleted again.
static void on_deleted_flag_cleared(struct broker_steps *steps, rt_err err) {
    (void)err;
    manage_finish(manage_job_of(steps));
}

static void deleted_flag_roll_back(struct manage_job *job) {
    if (manage_partitions_path(job))
        broker_steps_update(&job->steps, deleted_flag_clear, false, on_deleted_flag_cleared);
}

static void on_plain_topic_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND)
        return manage_refuse(job, BROKER_MANAGE_NOT_FOUND, "Topic %s not found.", job->full);
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    manage_refuse(job, BROKER_MANAGE_WRONG_KIND,
                  "%s is a non-partitioned topic. Instead of calling delete-partitioned-topic "
                  "please call delete.",
                  job->full);
}

static void refuse_as_not_partitioned(struct manage_job *job) {
    if (manage_log_path(job, -1)) broker_steps_read(&job->steps, on_plain_topic_read);
}

static void on_deleted_flag_stored(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err == RT_ENOTFOUND) return refuse_as_not_partitioned(job);
    job->undo = deleted_flag_roll_back;  // also after an error: the record may have been written
    if (err) return broker_steps_refuse_err(steps, err, NULL);
    if (!job->partitions) return record_delete(job);
    if (job->request->only_if_empty)
        return emptiness_check_staging_topics(job, empty_partitions_delete);
    if (job->deletes_in_sharers)
        return remote_partitions_delete(job, deletion_of(job)->made_ms, partitions_delete);
    partitions_delete(job);
}

static void deleted_flag_store(struct manage_job *job) {
    if (job->request->is_dry_run) return manage_finish(job);
    if (manage_partitions_path(job))
        broker_steps_update(&job->steps, deleted_flag_set, false, on_deleted_flag_stored);
}

// HOLDS are found among the records of the cursors, since a partition may not be loaded.

static void next_cursors_list(struct manage_job *job);

static void on_cursors_listed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    json_t *names = err ? NULL : broker_steps_names(steps);
    bool has_hold = false;
    for (size_t i = 0; i < json_array_size(names); i++)
        has_hold |= broker_label_is_own(rt_bytes_of(json_string_value(json_array_get(names, i))));
    json_decref(names);
    if (has_hold) return refuse_as_held_for_mqtt(job);
    next_cursors_list(job);
}

static void next_cursors_list(struct manage_job *job) {
    struct deletion *deletion = deletion_of(job);
    if (deletion->listed == job->partitions || !job->name.is_persistent)
        return job->request->only_if_empty ? emptiness_check_partitions(job, deleted_flag_store)
                                           : deleted_flag_store(job);
    if (manage_log_path(job, deletion->listed++)) broker_steps_list(&job->steps, on_cursors_listed);
}

// ASKING whether a partition is in use: first the topics of this broker, then the other owners

static void next_partition_use_check(struct manage_job *job);

static bool has_clients(const json_t *stats) {
    json_t *subscriptions = json_object_get(stats, "subscriptions"), *item;
    const char *name;
    bool has = json_array_size(json_object_get(stats, "publishers")) > 0;
    json_object_foreach(subscriptions, name, item) has |=
        json_array_size(json_object_get(item, "consumers")) > 0;
    return has;
}

static void on_owner_stats_reply(struct manage_job *job) {
    json_t *stats;
    if (!manage_owner_stats(job, &stats)) return;
    deletion_of(job)->is_used |= has_clients(stats);
    json_decref(stats);
    next_partition_use_check(job);
}

static void stats_request(struct manage_job *job) {
    const struct manage_peer_call call = {
        .method = "GET", .partition = job->at - 1, .rest = "/stats"};
    manage_owner_request(job, &call, on_owner_stats_reply);
}

// Skips the partitions of this broker in a loop, since there may be very many.
static void next_partition_use_check(struct manage_job *job) {
    struct deletion *deletion = deletion_of(job);
    while (job->at < job->partitions && !deletion->is_used) {
        if (!manage_partition_name(job, job->at++, &deletion->partition))
            return manage_refuse(job, BROKER_MANAGE_BAD_NAME, "Topic name is not valid");
        if (!manage_owner_is_self(job, &deletion->partition))
            return manage_owner_find(job, &deletion->partition, true, next_partition_use_check,
                                     stats_request);
    }
    if (deletion->is_replicated) return refuse_as_replicated(job);
    if (deletion->is_used) return refuse_as_in_use(job);
    next_cursors_list(job);
}

static void partition_inspect(struct broker_topic *topic, void *context) {
    struct manage_job *job = context;
    struct deletion *deletion = deletion_of(job);
    if (rt_bytes_equal(topic->name.full, job->name.full)) return;
    deletion->is_used |= broker_topic_is_used(topic);
    deletion->is_replicated |= bulk_topic_is_replicated(topic);
}

static void loaded_partitions_inspect(struct manage_job *job) {
    broker_topics_visit_partitions(job->service->topics, job->name.full, partition_inspect, job);
}

// STARTING

static void on_partitioned_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    enum broker_manage_action action = job->request->action;
    struct broker_partitions whole = {0};
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (!err) whole = broker_partitions_read(steps->record.data);
    if (whole.is_broken) return broker_steps_refuse_err(steps, RT_ECORRUPT, NULL);
    if (action != BROKER_MANAGE_DELETE_PARTITIONED && !whole.count) return single_topic_delete(job);
    if (action == BROKER_MANAGE_DELETE_PLAIN)
        return manage_refuse(job, BROKER_MANAGE_WRONG_KIND,
                             "%s is a partitioned topic. Instead of calling delete topic, please "
                             "call delete-partitioned-topic.",
                             job->full);
    if (err) return refuse_as_not_partitioned(job);
    if (job->request->is_forced) return deleted_flag_store(job);
    job->partitions = whole.count;
    manage_run_on_all_loops(job, loaded_partitions_inspect, next_partition_use_check);
}

// This cluster's copy of a shared store may not have the deletion mark yet.
static void on_shared_store_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    if (err || !job->service->config->locations.shared ||
        strcmp(made_ms_of(job), job->request->key) != 0)
        return manage_finish(job);
    const struct broker_partitions whole = broker_partitions_read(steps->record.data);
    if (!whole.is_deleted)
        return manage_refuse(job, BROKER_MANAGE_UNAVAILABLE,
                             "The topic is not marked as deleted here");
    job->partitions = whole.prepared;
    (job->partitions ? partitions_delete : manage_finish)(job);
}

// While a shared store is unreachable, "not found" is not trusted: the local copy lacks partitioned
// topics that others have created. A deletion from another cluster may arrive very late, so it does
// not clean up the policies and grants of a missing topic.
static void on_deletion_refused(struct manage_job *job) {
    const bool is_doubtful = deletion_of(job)->doubts_absence ||
                             !broker_partitions_are_current(broker_service_records(job->service));
    const bool is_missing =
        job->result->error == BROKER_MANAGE_NOT_FOUND && !job->result->peer_status;
    if (!is_missing || job->name.partition >= 0 || !is_doubtful)
        return job->request->value ? manage_finish(job) : topic_cleanup_complete(job);
    job->result->error = BROKER_MANAGE_OK;
    if (manage_partitions_path(job)) broker_steps_refuse_err(&job->steps, RT_ETIMEDOUT, NULL);
}

static void deletion_begin(struct manage_job *job) {
    const struct broker_manage_request *request = job->request;
    deletion_of(job)->doubts_absence =
        !broker_partitions_are_current(broker_service_records(job->service));
    if (!request->is_dry_run) job->undo = on_deletion_refused;
    if (request->action == BROKER_MANAGE_DELETE_PARTITIONED && request->is_forced)
        return deleted_flag_store(job);
    if (manage_partitions_path(job)) broker_steps_read(&job->steps, on_partitioned_record_read);
}

// Only superusers may delete system topics, which hold protected data such as the resource groups
// of topics. A forced deletion also removes a record whose number of partitions is invalid.
static void delete_run(struct manage_job *job) {
    const struct broker_manage_request *request = job->request;
    if (broker_name_is_system(&job->name) && !job->is_superuser)
        return manage_refuse_non_superuser(job);
    if (broker_name_is_machine_log(&job->name) && !request->is_forced)
        return manage_refuse(job, BROKER_MANAGE_IN_USE,
                             "The topic is the log of a state machine. Use force to delete it with "
                             "all of its state");
    if (request->is_local) {
        if (manage_partitions_path(job))
            broker_steps_read(&job->steps, on_shared_store_record_read);
        return;
    }
    job->deletes_in_sharers = request->value && job->service->config->locations.shared;
    if (request->is_global) return shared_deletion_announce(job, deletion_begin);
    deletion_begin(job);
}

const struct manage_operation manage_delete = {delete_run, sizeof(struct deletion), NULL};
const struct manage_operation manage_delete_records = {topic_cleanup_run, 0, NULL};
