// A move is encoded as a be64 offset, a byte with flags, and the subscription's name. The key of
// the call is the group's creation time as a be64.
#include "broker/service/mirrors/mirrors.h"

#include "broker/names/restored_topics.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/offsets/walk.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/service/mirrors/commits.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/mirror.h"
#include "broker/topic/subscribing.h"
#include "broker/topic/topic.h"

#define HANDLER "mirror"

enum { IS_IDLE = 1, IS_DELETED = 2 };

void broker_mirror_move_start(struct broker_service *service, const struct broker_mirror_move *move,
                              struct broker_remote_call *call) {
    struct rt_buf bytes = {0};
    struct rt_writer writer = rt_writer_into(&bytes);
    const uint64_t born_ms = RT_BIG_ENDIAN(64, (uint64_t)move->born_ms);
    rt_write_be64(&writer, (uint64_t)move->offset);
    rt_write_u8(&writer, (move->is_idle ? IS_IDLE : 0) | (move->is_deleted ? IS_DELETED : 0));
    rt_write_bytes(&writer, move->subscription);
    *call = (struct broker_remote_call){.handler = HANDLER,
                                        .key = RT_BYTES(&born_ms, sizeof(born_ms)),
                                        .topic = move->topic,
                                        .bytes = rt_buf_bytes(&bytes),
                                        .done = call->done};
    broker_remote_call_start(service, call);
    rt_buf_fini(&bytes);
}

// ON THE TOPIC'S LOOP. Each step holds the topic until its completion has run.

struct move {
    struct broker_remote_request *request;
    struct rt_bytes name;
    struct broker_mirror_state state;
    bool is_deleted;
    int64_t born_ms;
    struct broker_topic *topic;
    struct broker_wait wait;
    struct broker_offset_query query;
    struct broker_ending ending;
};

static void move_end(struct move *move, rt_err err) {
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    broker_remote_answer(move->request, err ? &refusal : NULL, RT_BYTES_LITERAL(""));
    rt_free(move);
}

// Also resumes a commit for another cluster, which may have waited for this move or for the members
// to leave.
static void mirror_state_set_and_finish(struct move *move, struct broker_subscription *mirror) {
    const int64_t shown = broker_mirror_state(mirror).offset;
    const bool has_stopped = move->state.is_idle && !broker_mirror_state(mirror).is_idle;
    const bool was_restored = broker_mirror_is_restored(mirror);
    broker_mirror_set_state(mirror, move->state);
    if (was_restored) managed_cursor_set_number(mirror->cursor, BROKER_RESTORED_MIRROR, NULL);
    // After a crash the mirror shows the stored offset until the coordinator has started. That
    // offset may lag while the group consumes, but must not be missing or ahead, so the cursor is
    // stored now.
    if (was_restored || has_stopped || shown < 0 || move->state.offset < shown) {
        managed_cursor_pin_numbers(mirror->cursor);
        replication_cursor_flush(mirror->cursor);
    }
    replication_mirror_commit_later(mirror);
    move_end(move, RT_OK);
}

static void cursor_move_to_offset(const struct move *move, struct broker_subscription *mirror,
                                  bool resets) {
    if (resets)
        broker_subscription_reset(mirror, move->query.answer.ordinal);
    else
        (void)broker_subscription_pass(mirror, move->query.answer.ordinal);
    broker_subscription_skip_trimmed(mirror);
}

// Returns whether the move is a commit by a client of this cluster. False if it results from a
// commit made for another cluster. Also false if it may be a repeat after a crash, which must not
// undo a later reset or deletion.
static bool move_classify_as_client_commit(int64_t offset, struct replication_group *group) {
    const int64_t waiting = REPLICATION_GROUP_GOES_BACK | REPLICATION_GROUP_IS_DELETED;
    bool is_answer = offset == group->arrived;
    if (!is_answer && (group->flags & waiting) && !(group->flags & REPLICATION_GROUP_HAS_WAITED)) {
        group->flags |= REPLICATION_GROUP_HAS_WAITED;
        return false;
    }
    group->flags &= ~(waiting | REPLICATION_GROUP_HAS_WAITED | REPLICATION_GROUP_HAS_COMMITTED);
    group->arrived = -1;
    return !is_answer;
}

// The cursor also covers what was consumed in other clusters, so it is rewound only if the group's
// offset goes back.
static void replicated_mirror_move(struct move *move, struct broker_subscription *mirror) {
    const struct broker_offset_answer *answer = &move->query.answer;
    struct replication_group group = replication_group_load(mirror);
    const int64_t offset = move->state.offset;
    bool goes_back = offset < broker_mirror_state(mirror).offset ||
                     (offset < group.arrived && (group.flags & REPLICATION_GROUP_HAS_COMMITTED));
    bool is_own = move_classify_as_client_commit(offset, &group);
    replication_group_store(mirror, &group);
    replication_group_flag(mirror, REPLICATION_GROUP_IS_BEYOND_LOG, offset > answer->bounds.end);
    if (!is_own) return;
    cursor_move_to_offset(move, mirror, goes_back || replication_mirror_is_past_trusted(mirror));
    if (offset > answer->offset && offset - answer->offset < move->query.messages)
        broker_subscription_ack_before(mirror, answer->ordinal + 1,
                                       (uint32_t)(offset - answer->offset), move->query.messages);
    replication_mirror_trust(mirror);
    replication_group_flag(
        mirror, REPLICATION_GROUP_IS_BEHIND_LOG,
        offset < answer->bounds.start ||
            (offset < answer->offset && broker_offsets_are_compacted(mirror->topic)));
    replication_on_group_moved(mirror, goes_back);
}

// In tiered storage the position is approximate, so it may go back even though the group has
// advanced.
static bool needs_reset(const struct move *move, const struct broker_subscription *mirror) {
    const uint64_t ordinal = move->query.answer.ordinal;
    if (ordinal >= broker_subscription_acks(mirror)->done) return false;
    return move->state.offset < broker_mirror_state(mirror).offset ||
           replication_mirror_is_past_trusted(mirror) || broker_mirror_is_restored(mirror) ||
           !managed_ledger_reads_tiered(mirror->topic->log, ordinal + 1);
}

static void mirror_move_apply(struct move *move, struct broker_subscription *mirror) {
    const struct broker_offset_answer *answer = &move->query.answer;
    if (!mirror->is_mirror) return move_end(move, RT_OK);
    if (mirror->is_fenced) return move_end(move, RT_EAGAIN);
    if (replication_group_claim(mirror, move->born_ms)) cursor_move_to_offset(move, mirror, true);
    if (mirror->topic->settings.replicates && replication_position_is_replicated(mirror)) {
        replicated_mirror_move(move, mirror);
    } else {
        cursor_move_to_offset(move, mirror, needs_reset(move, mirror));
        if (replication_mirror_is_past_trusted(mirror)) replication_mirror_trust(mirror);
    }
    if (move->state.offset > answer->bounds.end) move->state.offset = answer->bounds.end;
    mirror_state_set_and_finish(move, mirror);
}

static void on_mirror_created(struct broker_wait *wait, rt_err err) {
    struct move *move = rt_container_of(wait, struct move, wait);
    if (err || move->topic->state != BROKER_TOPIC_READY)
        return move_end(move, err ? err : RT_EAGAIN);
    if (wait->subscription->is_mirror)
        replication_group_record_creation(wait->subscription, move->born_ms);
    mirror_move_apply(move, wait->subscription);
}

static void on_offset_position_found(struct broker_offset_query *query, rt_err err) {
    struct move *move = rt_container_of(query, struct move, query);
    if (err) return move_end(move, err);
    struct broker_subscription *mirror = broker_topic_subscription(move->topic, move->name);
    if (mirror) return mirror_move_apply(move, mirror);
    move->wait = (struct broker_wait){.done = on_mirror_created, .mark = BROKER_MIRROR_OFFSET};
    broker_topic_subscribe(move->topic, move->name, query->answer.ordinal, &move->wait);
}

static void on_mirror_removed(struct broker_ending *ending, rt_err err) {
    move_end(rt_container_of(ending, struct move, ending), err);
}

static void mirror_remove(struct move *move, struct broker_subscription *mirror) {
    if (!mirror)
        return move_end(move, broker_topic_subscribing_count(move->topic) ? RT_EAGAIN : RT_OK);
    if (mirror->is_fenced) return move_end(move, RT_EAGAIN);
    if (move->is_deleted) replication_on_group_deleted(mirror);
    move->ending.done = on_mirror_removed;
    broker_topic_unsubscribe(mirror, &move->ending);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct move *move = rt_container_of(wait, struct move, wait);
    if (err) return move_end(move, err == RT_ENOTFOUND ? RT_OK : err);
    struct broker_topic *topic = move->topic = wait->topic;
    if (topic->state != BROKER_TOPIC_READY) return move_end(move, RT_EAGAIN);
    struct broker_subscription *mirror = broker_topic_subscription(topic, move->name);
    if (mirror ? !mirror->is_mirror : HASH_COUNT(topic->subscriptions) >= BROKER_MIRRORS_MAX)
        return move_end(move, RT_OK);
    if (move->state.offset < 0) return mirror_remove(move, mirror);
    // A restore corrects the offset of a mirror, but not its position.
    if (mirror && broker_mirror_state(mirror).offset == move->state.offset &&
        !broker_mirror_is_restored(mirror))
        return mirror_state_set_and_finish(move, mirror);
    // A replicated position has to be exact, or the group would read records twice elsewhere. It
    // must not pass deleted records either, which another cluster may still have.
    const bool avoids_store =
        !topic->settings.replicates || (mirror && !replication_position_is_replicated(mirror));
    move->query = (struct broker_offset_query){.query = {.subject = BROKER_OFFSET_TO_POSITION,
                                                         .value = move->state.offset,
                                                         .reads_uncommitted = true,
                                                         .avoids_store = avoids_store,
                                                         .finds_deleted = !avoids_store},
                                               .done = on_offset_position_found};
    broker_offsets_query(topic, &move->query);
}

static void move_serve(struct broker_remote_request *request) {
    struct rt_reader reader = rt_reader_over(request->bytes);
    struct move *move = RT_NEW(struct move);
    struct rt_reader key = rt_reader_over(request->key);
    move->request = request;
    move->born_ms = (int64_t)rt_read_be64(&key);
    move->state.offset = (int64_t)rt_read_be64(&reader);
    uint8_t flags = rt_read_u8(&reader);
    move->state.is_idle = flags & IS_IDLE;
    move->is_deleted = flags & IS_DELETED;
    move->name = rt_read_rest(&reader);
    bool has_name = broker_mirror_traits_of(move->name) && broker_subscription_is_valid(move->name);
    if (!has_name || !request->topic->is_persistent || broker_topic_is_internal(request->topic))
        return move_end(move, RT_OK);
    move->wait.done = on_topic_loaded;
    broker_topic_get(request->service->topics, request->topic, &move->wait, false);
}

bool broker_mirrors_are_served(const struct broker_service *service) {
    return broker_remote_has_handler(service, HANDLER);
}

void broker_mirrors_serve(struct broker_service *service) {
    broker_remote_handler_add(service,
                              &(struct broker_remote_handler){.name = HANDLER, .run = move_serve});
    broker_mirror_commits_serve(service);
}
