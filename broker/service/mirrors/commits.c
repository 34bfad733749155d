// A commit is encoded as a byte for the act, an ignored byte, be64 `shown`, be64 `offset`, be64
// `born_min_ms`, be32 partition, and the topic's name.
#include "broker/service/mirrors/commits.h"

#include "broker/features/offsets/offsets.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/names/kafka.h"
#include "broker/names/mirrors.h"
#include "broker/names/restored_topics.h"
#include "broker/service/mirrors/log_start.h"
#include "broker/service/rpc/remote.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/mirror.h"

enum { PENDING = REPLICATION_GROUP_ADVANCES | REPLICATION_GROUP_GOES_BACK };
enum { UNDOING = REPLICATION_GROUP_GOES_BACK | REPLICATION_GROUP_IS_DELETED };

bool broker_mirror_commit_decode(struct rt_bytes bytes, struct broker_mirror_commit *commit) {
    struct rt_reader reader = rt_reader_over(bytes);
    uint8_t act = rt_read_u8(&reader);
    commit->act = (enum broker_mirror_act)act;
    (void)rt_read_u8(&reader);
    commit->shown = (int64_t)rt_read_be64(&reader);
    commit->offset = (int64_t)rt_read_be64(&reader);
    commit->born_min_ms = (int64_t)rt_read_be64(&reader);
    commit->partition = rt_read_be32(&reader);
    commit->topic = rt_read_rest(&reader);
    return commit->topic.size && act <= BROKER_MIRROR_READS && commit->partition < INT32_MAX &&
           (act != BROKER_MIRROR_COMMITS || commit->offset >= 0);
}

void broker_mirror_call_prepare(struct broker_remote_call *call, const struct broker_name *topic,
                                const char *mirror, bool is_foreign,
                                const struct broker_mirror_commit *commit, struct rt_arena *arena) {
    const struct broker_mirror_traits *traits = broker_mirror_traits_of(rt_bytes_of(mirror));
    const bool is_of_kafka = traits == broker_mirror_traits(BROKER_MIRRORS_OF_KAFKA);
    const struct rt_bytes local = broker_name_base_local(topic);
    struct rt_buf key = {0}, bytes = {0};
    struct rt_writer writer = rt_writer_into(&bytes);
    const char *group = mirror + strlen(traits->prefix);
    struct rt_bytes space = broker_name_namespace(topic);
    if (is_foreign) {
        space = RT_BYTES(group, (size_t)(strchr(strchr(group, '/') + 1, '/') - group));
        group += space.size + 1;
    }
    rt_buf_append(&key, space);
    rt_buf_print(&key, " %s", group);
    rt_write_u8(&writer, (uint8_t)commit->act);
    rt_write_u8(&writer, 0);
    rt_write_be64(&writer, (uint64_t)commit->shown);
    rt_write_be64(&writer, (uint64_t)commit->offset);
    rt_write_be64(&writer, (uint64_t)commit->born_min_ms);
    rt_write_be32(&writer, topic->partition < 0 ? 0 : (uint32_t)topic->partition);
    if (!rt_bytes_equal(space, broker_name_namespace(topic))) {
        rt_write_bytes(&writer, broker_name_namespace(topic));
        rt_write_u8(&writer, '/');
    }
    rt_write_bytes(&writer, is_of_kafka ? broker_kafka_name_of(local, arena) : local);
    call->handler = traits->commit_handler;
    call->key = rt_arena_copy(arena, rt_buf_bytes(&key));
    call->bytes = rt_arena_copy(arena, rt_buf_bytes(&bytes));
    rt_buf_fini(&key);
    rt_buf_fini(&bytes);
}

static void commit_send(struct broker_service *service, struct broker_remote_call *call,
                        const struct broker_name *topic, const char *mirror, bool is_foreign,
                        const struct broker_mirror_commit *commit) {
    struct rt_arena arena = {0};
    broker_mirror_call_prepare(call, topic, mirror, is_foreign, commit, &arena);
    broker_remote_call_start(service, call);
    rt_arena_fini(&arena);
}

bool broker_mirror_may_name_other_namespace(const struct broker_name *topic, const char *mirror) {
    const struct rt_bytes group = broker_mirror_group_name(rt_bytes_of(mirror));
    const struct rt_bytes space = broker_name_namespace(topic);
    return broker_mirror_may_be_foreign(group) &&
           !(rt_bytes_starts_with(group, space) && group.data[space.size] == '/');
}

bool broker_mirror_has_coordinator(const struct broker_service *service, const char *mirror) {
    const struct broker_mirror_traits *traits = broker_mirror_traits_of(rt_bytes_of(mirror));
    return traits && broker_remote_has_handler(service, traits->commit_handler);
}

bool broker_mirror_commit_if_absent(struct broker_service *service, struct broker_remote_call *call,
                                    const struct broker_name *topic, const char *mirror,
                                    bool is_foreign, int64_t offset) {
    const struct broker_mirror_commit commit = {
        .act = BROKER_MIRROR_COMMITS, .shown = BROKER_MIRROR_SHOWN_RESTORED, .offset = offset};
    if (!broker_mirror_has_coordinator(service, mirror)) return false;
    commit_send(service, call, topic, mirror, is_foreign, &commit);
    return true;
}

bool broker_mirror_request_last_commit(struct broker_service *service,
                                       struct broker_remote_call *call,
                                       const struct broker_name *topic, const char *mirror,
                                       bool is_foreign) {
    const struct broker_mirror_commit commit = {.act = BROKER_MIRROR_RECALLS,
                                                .shown = BROKER_MIRROR_SHOWN_RESTORED};
    if (!broker_mirror_has_coordinator(service, mirror)) return false;
    commit_send(service, call, topic, mirror, is_foreign, &commit);
    return true;
}

// The topic is not held while the coordinator is asked, so the mirror is looked up by name.
struct committing {
    struct broker_service *service;
    struct rt_arena arena;
    struct rt_bytes topic, name;
    struct broker_mirror_commit commit;
    int64_t epoch;
    uint64_t done;     // of the mirror, when the offset was asked for
    uint32_t partial;  // likewise
    bool settles;      // nothing is left to commit, if the mirror shows the coordinator's offset
    bool is_undoing;   // a reset or deletion had arrived before it began
    bool is_earlier;   // it repeats an earlier commit, and the latest one has to follow
    // The offset of the mirror's position, and the end of the range between that and the group's
    // commit.
    int64_t target, passed_end;
    struct broker_offset_query query;
    struct managed_op flush;
    struct broker_topic *held;  // during the flush
    struct broker_remote_call call;
};

static struct broker_subscription *mirror_of(const struct committing *self) {
    if (broker_service_is_stopping(self->service)) return NULL;
    struct broker_topic *topic = broker_topic_find(self->service->topics, self->topic);
    if (!topic || topic->state != BROKER_TOPIC_READY) return NULL;
    struct broker_subscription *mirror = broker_topic_subscription(topic, self->name);
    return mirror && mirror->is_mirror ? mirror : NULL;
}

static void commit_attempt_end(struct committing *self, bool is_done) {
    struct broker_subscription *mirror = mirror_of(self);
    rt_arena_fini(&self->arena);
    rt_free(self);
    if (mirror) replication_on_mirror_committed(mirror, is_done);
}

static bool is_mirror_unchanged(const struct committing *self,
                                const struct broker_subscription *mirror) {
    return replication_group_load(mirror).epoch == self->epoch &&
           broker_subscription_acks(mirror)->done == self->done &&
           broker_mirror_partial(mirror) == self->partial &&
           broker_mirror_state(mirror).offset == self->commit.shown;
}

static void on_coordinator_verdict(struct broker_remote_call *call,
                                   const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct committing *self = rt_container_of(call, struct committing, call);
    struct broker_subscription *mirror = mirror_of(self);
    if (!mirror || refusal || answer.size != 1) return commit_attempt_end(self, false);
    uint8_t verdict = answer.data[0];
    struct replication_group group = replication_group_load(mirror);
    if (self->commit.act == BROKER_MIRROR_COMMITS && group.arrived == self->commit.offset) {
        if (verdict == BROKER_MIRROR_CHANGED) group.flags |= REPLICATION_GROUP_HAS_COMMITTED;
        if (verdict == BROKER_MIRROR_UNCHANGED || verdict == BROKER_MIRROR_SEPARATE)
            group.arrived = -1;
        replication_group_store(mirror, &group);
    }
    // The mirror has shown the group's current offset since the reset or deletion, so any other
    // offset must be a newer commit.
    if (verdict == BROKER_MIRROR_UNCHANGED && group.epoch == self->epoch && self->is_undoing &&
        (group.flags & UNDOING))
        replication_group_flag(mirror, REPLICATION_GROUP_HAS_WAITED, true);
    if (self->settles && verdict != BROKER_MIRROR_OUTDATED && is_mirror_unchanged(self, mirror))
        replication_group_flag(mirror, PENDING, false);
    if (verdict == BROKER_MIRROR_SEPARATE) replication_record_conflict(mirror);
    if (verdict == BROKER_MIRROR_ABSENT && (group.flags & REPLICATION_GROUP_IS_DELETED) &&
        !mirror->is_fenced)
        broker_topic_unsubscribe(mirror, NULL);
    commit_attempt_end(self, verdict != BROKER_MIRROR_OUTDATED && !self->is_earlier);
}

static void coordinator_call(struct committing *self, const struct broker_subscription *mirror) {
    const struct broker_topic *topic = mirror->topic;
    struct broker_mirror_commit commit = self->commit;
    commit.shown = broker_mirror_state(mirror).offset;
    commit.born_min_ms =
        replication_group_is_tentative(mirror)
            ? broker_namespace_sharing(&topic->topics->spaces, &topic->name).began_ms
            : 0;
    self->call = (struct broker_remote_call){.done = on_coordinator_verdict};
    commit_send(self->service, &self->call, &topic->name, mirror->name, false, &commit);
}

// A mirror at the start of the log gets the first offset, since compacted records before the log
// may be unconsumed.
static int64_t offset_of(const struct broker_subscription *mirror,
                         const struct broker_offset_answer *answer) {
    const struct broker_acks *acks = broker_subscription_acks(mirror);
    uint32_t consumed = broker_mirror_partial(mirror);
    bool has_begun =
        consumed || acks->done > broker_ledger_list_first(managed_ledger_spans(mirror->topic->log));
    int64_t offset = has_begun ? answer->offset + consumed : answer->bounds.start;
    return offset < answer->bounds.start ? answer->bounds.start : offset;
}

static void on_cursor_flushed(struct managed_op *op, rt_err err) {
    struct committing *self = rt_container_of(op, struct committing, flush);
    struct broker_topic *topic = self->held;
    struct broker_subscription *mirror = mirror_of(self);
    if (!err && mirror && broker_mirror_state(mirror).offset == self->commit.shown &&
        replication_group_load(mirror).epoch == self->epoch &&
        replication_group_load(mirror).arrived == self->commit.offset)
        coordinator_call(self, mirror);
    else
        commit_attempt_end(self, false);
    broker_topic_drop(topic);
}

// Stores the cursor, so that the topic's next owner also recognizes the move that this commit
// causes. It would otherwise take the offset for a client's commit, and tell other clusters that
// the records up to it are consumed.
static void cursor_flush_before_commit(struct committing *self,
                                       struct broker_subscription *mirror) {
    self->held = mirror->topic;
    broker_topic_hold(self->held);
    managed_cursor_flush(mirror->cursor, &self->flush, on_cursor_flushed);
}

static void group_offset_keep(struct committing *self, const struct broker_subscription *mirror) {
    self->settles = true;
    coordinator_call(self, mirror);
}

static void group_offset_replace(struct committing *self, struct broker_subscription *mirror) {
    struct replication_group group = replication_group_load(mirror);
    // Repeats the previous commit if its move is outstanding, since that move must be recognized.
    self->is_earlier = group.arrived >= 0 && group.arrived < self->target;
    self->commit.act = BROKER_MIRROR_COMMITS;
    self->commit.offset = group.arrived = self->is_earlier ? group.arrived : self->target;
    replication_group_store(mirror, &group);
    cursor_flush_before_commit(self, mirror);
}

static void on_next_record_found(struct broker_offset_query *query, rt_err err);

// Looks for a record among the offsets that the mirror has passed. The group's commit has a
// client's metadata, so it is replaced only if there is one. A cursor passes markers and aborted
// records by itself, and a position may be echoed by another cluster.
static void passed_record_search(struct committing *self, const struct broker_subscription *mirror,
                                 int64_t from) {
    if (from >= self->passed_end) return group_offset_keep(self, mirror);
    self->query = (struct broker_offset_query){
        .query = {BROKER_OFFSET_NEXT_RECORD, from, .reads_uncommitted = true},
        .done = on_next_record_found};
    broker_offsets_query(mirror->topic, &self->query);
}

// The cursor may have advanced meanwhile; the next round commits that.
static void on_next_record_found(struct broker_offset_query *query, rt_err err) {
    struct committing *self = rt_container_of(query, struct committing, query);
    struct broker_subscription *mirror = mirror_of(self);
    const int64_t next = query->answer.offset;
    if (!mirror || err || replication_group_load(mirror).epoch != self->epoch ||
        broker_subscription_acks(mirror)->done < self->done ||
        broker_mirror_state(mirror).offset != self->commit.shown)
        return commit_attempt_end(self, false);
    if (query->messages && next < self->passed_end) return group_offset_replace(self, mirror);
    if (next <= query->query.value) return commit_attempt_end(self, false);
    passed_record_search(self, mirror, next);
}

static void on_cursor_offset_found(struct broker_offset_query *query, rt_err err) {
    struct committing *self = rt_container_of(query, struct committing, query);
    struct broker_subscription *mirror = mirror_of(self);
    if (!mirror || err || broker_subscription_acks(mirror)->done != self->done)
        return commit_attempt_end(self, false);
    const struct replication_group group = replication_group_load(mirror);
    int64_t shown = broker_mirror_state(mirror).offset, offset = offset_of(mirror, &query->answer);
    if (offset < 0 || group.epoch != self->epoch) return commit_attempt_end(self, false);
    self->commit.shown = shown;
    self->partial = broker_mirror_partial(mirror);
    self->target = offset;
    if (shown < 0) return group_offset_replace(self, mirror);
    const bool goes_back = group.flags & REPLICATION_GROUP_GOES_BACK;
    // `offset` is raised to the log start, but `consumed` is not: the cursor may lie before deleted
    // records.
    const int64_t consumed = query->answer.offset + self->partial;
    const int64_t start = query->answer.bounds.start;
    // A commit below the log start would make a consumer reset its offset, by default to the end.
    if (shown < start && (goes_back || consumed >= start))
        return group_offset_replace(self, mirror);
    if (goes_back) {
        self->passed_end = offset > shown ? offset : shown;
        return passed_record_search(self, mirror, offset < shown ? offset : shown);
    }
    self->passed_end = consumed < offset ? consumed : offset;
    passed_record_search(self, mirror, shown);
}

static bool commit_start(void *service, struct broker_subscription *mirror,
                         enum replication_commit reason) {
    if (broker_mirror_is_of_log_start(mirror)) return broker_log_start_follow(service, mirror);
    // Without its listener the group has no coordinator. A stopping broker also has no handlers,
    // but must still make its commits.
    const struct broker_mirror_traits *traits = broker_mirror_traits_of(rt_bytes_of(mirror->name));
    if (!traits || !(broker_service_is_stopping(service) ||
                     broker_remote_has_handler(service, traits->commit_handler)))
        return false;
    const struct replication_group group = replication_group_load(mirror);
    bool is_pending = (group.flags & PENDING) && !replication_mirror_is_past_trusted(mirror);
    bool is_deleted = group.flags & REPLICATION_GROUP_IS_DELETED;
    bool has_work = is_pending || is_deleted || reason != REPLICATION_COMMIT_PENDING;
    if (!has_work || (group.flags & REPLICATION_GROUP_IS_BEYOND_LOG)) return false;
    struct committing *self = RT_NEW(struct committing);
    self->service = service;
    self->topic = rt_arena_copy(&self->arena, rt_bytes_of(mirror->topic->full));
    self->name = rt_arena_copy(&self->arena, rt_bytes_of(mirror->name));
    self->epoch = group.epoch;
    self->is_undoing = group.flags & UNDOING;
    self->done = broker_subscription_acks(mirror)->done;
    self->commit.act =
        reason == REPLICATION_COMMIT_RENEWS ? BROKER_MIRROR_RENEWS : BROKER_MIRROR_CHECKS;
    if (is_deleted) self->commit.act = BROKER_MIRROR_REMOVES;
    if (is_deleted || !is_pending) {
        coordinator_call(self, mirror);
        return true;
    }
    const struct broker_ledger_list *spans = managed_ledger_spans(mirror->topic->log);
    self->query = (struct broker_offset_query){
        .query = {BROKER_OFFSET_BEHIND_POSITION, .position = broker_position_of(spans, self->done),
                  .reads_uncommitted = true},
        .done = on_cursor_offset_found};
    broker_offsets_query(mirror->topic, &self->query);
    return true;
}

bool broker_mirror_is_restored(const struct broker_subscription *mirror) {
    int64_t mark = 0;
    return mirror->is_mirror &&
           managed_cursor_number(mirror->cursor, BROKER_RESTORED_MIRROR, &mark);
}

// A POSITION THAT IS NOT COMMITTED YET. Each step holds the topic until its completion has run.

struct awaited {
    struct broker_remote_request *request;
    struct broker_topic *topic;
    uint64_t done;  // of the mirror, when the offset was asked for
    struct broker_wait wait;
    struct broker_offset_query query;
};

static void awaited_offset_reply(struct awaited *self, rt_err err, int64_t offset) {
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    const uint64_t answer = RT_BIG_ENDIAN(64, (uint64_t)offset);
    broker_remote_answer(self->request, err ? &refusal : NULL, RT_BYTES(&answer, sizeof(answer)));
    rt_free(self);
}

// Answers the log start if the mirror is tentative (it may show another group) or displaced (it
// does not show consumption).
static void on_awaited_offset_found(struct broker_offset_query *query, rt_err err) {
    struct awaited *self = rt_container_of(query, struct awaited, query);
    if (err) return awaited_offset_reply(self, err, -1);
    const struct broker_subscription *mirror =
        self->topic->state == BROKER_TOPIC_READY
            ? broker_topic_subscription(self->topic, self->request->bytes)
            : NULL;
    if (!mirror || !mirror->is_mirror || broker_subscription_acks(mirror)->done != self->done)
        return awaited_offset_reply(self, RT_EAGAIN, -1);
    const bool is_exact =
        !replication_group_is_tentative(mirror) && !replication_mirror_is_past_trusted(mirror);
    const int64_t offset =
        is_exact ? offset_of(mirror, &query->answer) : query->answer.bounds.start;
    awaited_offset_reply(self, offset < 0 ? RT_EAGAIN : RT_OK, offset);
}

// False once the coordinator has stored an offset: only the coordinator knows whether it was
// deleted since.
static bool awaits_first_commit(const struct broker_subscription *mirror) {
    const int64_t flags = replication_group_load(mirror).flags;
    return (flags & PENDING) && broker_mirror_state(mirror).offset < 0 &&
           !(flags & (REPLICATION_GROUP_IS_DELETED | REPLICATION_GROUP_HAS_COMMITTED));
}

static void on_awaited_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct awaited *self = rt_container_of(wait, struct awaited, wait);
    if (err) return awaited_offset_reply(self, err == RT_ENOTFOUND ? RT_OK : err, -1);
    struct broker_topic *topic = self->topic = wait->topic;
    if (topic->state != BROKER_TOPIC_READY) return awaited_offset_reply(self, RT_EAGAIN, -1);
    const struct broker_subscription *mirror =
        broker_topic_subscription(topic, self->request->bytes);
    if (mirror && broker_mirror_is_restored(mirror))
        return awaited_offset_reply(self, RT_OK, broker_mirror_state(mirror).offset);
    if (!mirror || !mirror->is_mirror || !awaits_first_commit(mirror))
        return awaited_offset_reply(self, RT_OK, -1);
    self->done = broker_subscription_acks(mirror)->done;
    self->query = (struct broker_offset_query){
        .query = {BROKER_OFFSET_BEHIND_POSITION,
                  .position = broker_position_of(managed_ledger_spans(topic->log), self->done),
                  .reads_uncommitted = true},
        .done = on_awaited_offset_found};
    broker_offsets_query(topic, &self->query);
}

static void awaited_offset_serve(struct broker_remote_request *request) {
    struct awaited *self = RT_NEW(struct awaited);
    self->request = request;
    if (!request->topic->is_persistent) return awaited_offset_reply(self, RT_OK, -1);
    self->wait.done = on_awaited_topic_loaded;
    broker_topic_get(request->service->topics, request->topic, &self->wait, false);
}

void broker_mirror_commits_serve(struct broker_service *service) {
    broker_remote_handler_add(service,
                              &(struct broker_remote_handler){.name = BROKER_MIRROR_AWAITED,
                                                              .run = awaited_offset_serve});
    replication_serve_mirrors(service->topics, commit_start, service);
}
