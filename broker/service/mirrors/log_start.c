#include "broker/service/mirrors/log_start.h"

#include "broker/names/mirrors.h"
#include "broker/features/offsets/walk.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/features/replication/positions/removals.h"
#include "broker/records/definition.h"
#include "broker/storage/offload/custody.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/mirror.h"
#include "broker/topic/subscribing.h"

// One deletion, for a client of this cluster or for another cluster. It holds the topic.
struct cut {
    struct broker_topic *topic;
    struct broker_offset_query *asked;  // of the client; NULL: another cluster has deleted
    struct broker_offset_query query;
    struct meta_record_op options;
    struct broker_deadline deadline;
    struct broker_wait wait;
    struct managed_op flush;
    struct rt_arena arena;
    uint64_t done;     // of the mirror, when the offset was asked for
    uint32_t partial;  // the acknowledged messages at the front of the next entry, likewise
    int64_t below;     // the offset of that position; 0: it is not known
};

static struct broker_subscription *mirror_of(const struct cut *self) {
    if (self->topic->state != BROKER_TOPIC_READY) return NULL;
    struct broker_subscription *mirror =
        broker_topic_subscription(self->topic, RT_BYTES_LITERAL(BROKER_LOG_START_MIRROR));
    return mirror && mirror->is_mirror && !mirror->is_fenced ? mirror : NULL;
}

// Ends the deletion. Unless there is an error, the client's query runs now.
static void records_deletion_end(struct cut *self, rt_err err) {
    struct broker_topic *topic = self->topic;
    struct broker_subscription *mirror = mirror_of(self);
    struct broker_offset_query *asked = self->asked;
    if (!err && topic->state != BROKER_TOPIC_READY) err = RT_EAGAIN;
    if (asked && err) asked->done(asked, err);
    if (asked && !err) broker_offsets_query(topic, asked);
    if (!asked && mirror) replication_on_mirror_committed(mirror, !err);
    rt_arena_fini(&self->arena);
    rt_free(self);
    broker_topic_drop(topic);
}

// FOR A CLIENT: the mirror is moved and stored before the deletion, since it keeps the entries that
// it must report from being trimmed.

static void on_cursor_flushed(struct managed_op *op, rt_err err) {
    records_deletion_end(rt_container_of(op, struct cut, flush), err ? RT_EAGAIN : RT_OK);
}

static void on_log_start_mirror_opened(struct broker_wait *wait, rt_err err) {
    struct cut *self = rt_container_of(wait, struct cut, wait);
    const struct broker_offset_answer *answer = &self->query.answer;
    const int64_t offset = self->asked->query.value;
    struct broker_subscription *mirror = mirror_of(self);
    if (err || !mirror) return records_deletion_end(self, RT_EAGAIN);
    replication_group_flag(mirror, REPLICATION_GROUP_IS_COMMON, true);
    replication_mirror_reset_to_trusted(mirror);
    (void)broker_subscription_pass(mirror, answer->ordinal);
    if (offset > answer->offset && offset - answer->offset < self->query.messages)
        broker_subscription_ack_before(mirror, answer->ordinal + 1,
                                       (uint32_t)(offset - answer->offset), self->query.messages);
    replication_mirror_trust(mirror);
    broker_mirror_set_state(mirror, (struct broker_mirror_state){offset, .is_idle = true});
    replication_on_group_moved(mirror, false);
    managed_cursor_flush(mirror->cursor, &self->flush, on_cursor_flushed);
}

// A deletion that the query will refuse, or that deletes nothing, is not replicated.
static void on_deletion_position_found(struct broker_offset_query *query, rt_err err) {
    struct cut *self = rt_container_of(query, struct cut, query);
    const struct broker_offset_bounds *bounds = &query->answer.bounds;
    const struct rt_bytes name = RT_BYTES_LITERAL(BROKER_LOG_START_MIRROR);
    int64_t *offset = &self->asked->query.value;
    if (err) return records_deletion_end(self, err);
    if (*offset == -1) *offset = bounds->end;
    const struct broker_subscription *named = broker_topic_subscription(self->topic, name);
    if (*offset <= bounds->start || *offset > bounds->end || (named && !named->is_mirror))
        return records_deletion_end(self, RT_OK);
    self->wait =
        (struct broker_wait){.done = on_log_start_mirror_opened, .mark = BROKER_MIRROR_OFFSET};
    if (named) return on_log_start_mirror_opened(&self->wait, RT_OK);
    broker_topic_subscribe(self->topic, name,
                           broker_ledger_list_first(managed_ledger_spans(self->topic->log)),
                           &self->wait);
}

static void position_query(struct cut *self) {
    const int64_t offset = self->asked->query.value;
    self->query = (struct broker_offset_query){.query = {.subject = BROKER_OFFSET_TO_POSITION,
                                                         .value = offset == -1 ? INT64_MAX : offset,
                                                         .reads_uncommitted = true},
                                               .done = on_deletion_position_found};
    broker_offsets_query(self->topic, &self->query);
}

// FOR ANOTHER CLUSTER: the log start rises to the first record that the other cluster has not
// reported as deleted.

// Commits the positions of mirrors whose group's commit the deletion has put out of range.
// Otherwise a group keeps its commit until its mirror passes a record (commits.c).
static void out_of_range_groups_recommit(const struct cut *self) {
    for (struct broker_subscription *at = self->topic->subscriptions; at; at = at->hh.next) {
        if (!at->is_mirror || broker_mirror_is_of_log_start(at) ||
            !replication_position_is_replicated(at) || replication_mirror_is_past_trusted(at))
            continue;
        const int64_t shown = broker_mirror_state(at).offset;
        const uint64_t done = broker_subscription_acks(at)->done;
        if (shown < 0 || shown >= self->below || done < self->done ||
            (done == self->done && broker_mirror_partial(at) < self->partial))
            continue;
        replication_group_flag(at, REPLICATION_GROUP_ADVANCES, true);
        replication_mirror_commit_later(at);
    }
}

// A report that has arrived meanwhile needs another round.
static void replicated_deletion_end(struct cut *self, rt_err err) {
    struct broker_subscription *mirror = mirror_of(self);
    if (!mirror || broker_subscription_acks(mirror)->done != self->done ||
        broker_mirror_partial(mirror) != self->partial)
        err = RT_EAGAIN;
    if (!err) out_of_range_groups_recommit(self);
    if (!err) replication_group_flag(mirror, REPLICATION_GROUP_ADVANCES, false);
    records_deletion_end(self, err);
}

static void on_records_deleted(struct broker_offset_query *query, rt_err err) {
    replicated_deletion_end(rt_container_of(query, struct cut, query), err);
}

static void on_mirror_offset_found(struct broker_offset_query *query, rt_err err) {
    struct cut *self = rt_container_of(query, struct cut, query);
    if (err) return replicated_deletion_end(self, err);
    self->below = query->answer.offset + self->partial;
    if (self->below <= query->answer.bounds.start) return replicated_deletion_end(self, RT_OK);
    *query = (struct broker_offset_query){.query = {.subject = BROKER_OFFSET_DELETE_BELOW,
                                                    .value = self->below,
                                                    .reads_uncommitted = true},
                                          .done = on_records_deleted};
    broker_offsets_query(self->topic, query);
}

static void offset_query(struct cut *self) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    if (self->done < broker_ledger_list_first(spans))
        return replicated_deletion_end(self, RT_OK);  // trimmed
    self->query = (struct broker_offset_query){
        .query = {BROKER_OFFSET_BEHIND_POSITION, .position = broker_position_of(spans, self->done),
                  .reads_uncommitted = true},
        .done = on_mirror_offset_found};
    broker_offsets_query(self->topic, &self->query);
}

// WHETHER DELETIONS ARE REPLICATED. Reports to other clusters omit compacted records.

static bool is_replicated_deletion_late(const struct cut *self) {
    const struct broker_subscription *mirror = mirror_of(self);
    return replication_deletion_is_late(self->topic,
                                        mirror ? replication_group_load(mirror).heard_ms : 0);
}

static void on_definition_options_read(struct meta_record_op *op, rt_err err) {
    struct cut *self = rt_container_of(op, struct cut, options);
    json_t *options = NULL;
    broker_deadline_stop(&self->deadline);
    if (!err) err = rt_json_parse(op->data, &options, NULL);
    bool travels = broker_definition_kind_is_replicated(options, BROKER_KIND_DELETIONS, false);
    json_decref(options);
    travels &= !replication_groups_stay_local(self->topic);
    travels &= self->asked || !is_replicated_deletion_late(self);
    // A rehearsal on a copy of the cluster must delete nothing elsewhere.
    travels &= !self->asked || !offload_custody_is_denied(self->topic->topics->storage->offload);
    if ((err && err != RT_ENOTFOUND) || self->topic->state != BROKER_TOPIC_READY)
        return records_deletion_end(self, RT_EAGAIN);
    if (travels && !broker_offsets_are_compacted(self->topic))
        return (self->asked ? position_query : offset_query)(self);
    (self->asked ? records_deletion_end : replicated_deletion_end)(self, RT_OK);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;
    meta_record_cancel(&rt_container_of(deadline, struct cut, deadline)->options);
}

static struct cut *records_deletion_start(struct broker_service *service,
                                          struct broker_topic *topic) {
    struct cut *self = RT_NEW(struct cut);
    const struct rt_bytes space = broker_name_namespace(&topic->name);
    const char *path =
        rt_arena_print(&self->arena, BROKER_DEFINITIONS_ROOT "/%.*s/" BROKER_DEFINITION_OPTIONS,
                       (int)space.size, (const char *)space.data);
    self->topic = topic;
    broker_topic_hold(topic);
    broker_deadline_start(&self->deadline, service, 0, on_deadline);
    meta_record_read(broker_service_records(service), &self->options, rt_bytes_of(path),
                     &self->arena, NULL, on_definition_options_read);
    return self;
}

void broker_log_start_raise(struct broker_service *service, struct broker_topic *topic,
                            struct broker_offset_query *query) {
    if (!topic->settings.replicates || managed_ledger_is_shadow(topic->log))
        return broker_offsets_query(topic, query);
    records_deletion_start(service, topic)->asked = query;
}

bool broker_log_start_follow(struct broker_service *service, struct broker_subscription *mirror) {
    if (!(replication_group_load(mirror).flags & REPLICATION_GROUP_ADVANCES) ||
        replication_mirror_is_past_trusted(mirror) ||
        offload_custody_state(mirror->topic->topics->storage->offload) != OFFLOAD_CUSTODY_HELD)
        return false;
    struct cut *self = records_deletion_start(service, mirror->topic);
    self->done = broker_subscription_acks(mirror)->done;
    self->partial = broker_mirror_partial(mirror);
    return true;
}
