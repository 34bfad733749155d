// The locks of queues at the coordinator, and the requests for them. A holder is stored before it
// is told, and a renewal is answered only after an append: so a coordinator that was replaced
// grants nothing, and its successor gives each lock its full time.
//
// An unlock may be overtaken on its way to the coordinator, which its stamp shows. It may also lie
// unread at a paused broker while its client goes on through another one. So a mark's `reset` has
// the stamp of the first such request of its connection, and a newer connection takes a lock over.
//
//   key of a record  be32 queue, topic
//   value            u8 version, be64 stamp of the request, the client's id
#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/acts.h"
#include "broker/listeners/rocketmq/topics/records.h"
#include "runtime/json/json.h"

enum { LOCK_MS = 60000, VERSION = 1, VALUE_SIZE = 1 + sizeof(uint64_t) + ROCKETMQ_NAME_BYTES_MAX };

struct lock {
    struct rt_bytes holder;  // behind the name
    uint64_t until_ms;
    uint64_t stamp_ns, conn_ns;  // an unlock with less in either is late, and is ignored
    UT_hash_handle hh;
    uint8_t name[];
};

struct locks {
    struct lock *items;
    size_t bytes;
};

// THE STORED STATE

static struct lock *first_lock(const struct coord_group *group) {
    return group->kind ? ((const struct locks *)group->state)->items : NULL;
}

static struct lock *lock_find(const struct coord_group *group, struct rt_bytes name) {
    struct lock *items = first_lock(group), *lock = NULL;
    HASH_FIND(hh, items, name.data, name.size, lock);
    return lock;
}

static void lock_free(struct locks *locks, struct lock *lock) {
    locks->bytes -= sizeof(*lock) + lock->hh.keylen + lock->holder.size;
    HASH_DEL(locks->items, lock);
    rt_free(lock);
}

static void *kind_open(struct coord_group *group) {
    (void)group;
    return RT_NEW(struct locks);
}

static rt_err kind_apply(struct coord_group *group, const struct broker_record *record) {
    struct locks *locks = group->state;
    struct rt_reader reader = rt_reader_over(record->value);
    const uint8_t version = rt_read_u8(&reader);
    const uint64_t stamp_ns = rt_read_be64(&reader);
    const struct rt_bytes name = record->key, holder = rt_read_rest(&reader);
    if (!name.size || (record->value.size && (version != VERSION || !holder.size)))
        return RT_ECORRUPT;
    struct lock *lock = lock_find(group, name);
    if (lock) lock_free(locks, lock);
    if (holder.size) {
        lock = rt_alloc_zero(1, sizeof(*lock) + name.size + holder.size);
        memcpy(lock->name, name.data, name.size);
        lock->holder =
            RT_BYTES(memcpy(lock->name + name.size, holder.data, holder.size), holder.size);
        lock->until_ms = coord_now_ms(group->groups) + LOCK_MS;
        lock->stamp_ns = stamp_ns;
        HASH_ADD_KEYPTR(hh, locks->items, lock->name, name.size, lock);
        locks->bytes += sizeof(*lock) + name.size + holder.size;
    }
    coord_group_set_memory(group, locks->bytes);
    return RT_OK;
}

// Renewals are not stored, so at the start each lock counts as just renewed.
static void kind_start(struct coord_group *group) {
    const uint64_t now_ns = coord_wall_ms(group->groups) * RT_NS_PER_MS;
    for (struct lock *lock = first_lock(group); lock; lock = lock->hh.next) {
        lock->until_ms = coord_now_ms(group->groups) + LOCK_MS;
        if (lock->stamp_ns < now_ns) lock->stamp_ns = now_ns;
    }
}

static void kind_close(struct coord_group *group) {
    struct locks *locks = group->state;
    struct lock *lock, *next;
    HASH_ITER (hh, locks->items, lock, next) {
        lock_free(locks, lock);
    }
    rt_free(locks);
}

const struct coord_group_kind rocketmq_locks_kind = {.name = "ordered",
                                                     .has_offsets = true,
                                                     .open = kind_open,
                                                     .apply = kind_apply,
                                                     .start = kind_start,
                                                     .close = kind_close};

static bool is_valid(const struct coord_group *group, const struct lock *lock) {
    return lock && coord_now_ms(group->groups) < lock->until_ms;
}

bool rocketmq_group_has_locks(const struct coord_group *group) {
    const struct lock *lock = first_lock(group);
    while (lock && !is_valid(group, lock)) lock = lock->hh.next;
    return lock != NULL;
}

// Removes expired locks, but not while an append is under way, which may give one to another
// client.
void rocketmq_locks_remove_expired(struct coord_group *group) {
    struct rocketmq_act act = {.group = group};
    for (struct lock *lock = group->appends ? NULL : first_lock(group); lock;
         lock = lock->hh.next) {
        if (is_valid(group, lock)) continue;
        coord_changes_remove(rocketmq_act_changes(&act), COORD_SECTION_KINDS,
                             RT_BYTES(lock->name, lock->hh.keylen));
        coord_changes_flush_if_large(act.changes);
    }
    if (act.changes)
        RT_IGNORE(coord_changes_store(act.changes, NULL));  // the next review repeats it
}

// THE CALLS

static struct rt_bytes client_read(struct rocketmq_act *act) {
    const struct rt_bytes client = broker_sized_read(&act->input);
    if (!client.size || client.size > ROCKETMQ_NAME_BYTES_MAX) rt_reader_fail(&act->input);
    return client;
}

static void lock_timestamps_advance(struct lock *lock, const struct rocketmq_mark *mark) {
    if (lock->stamp_ns < mark->stamp_ns) lock->stamp_ns = mark->stamp_ns;
    if (lock->conn_ns < mark->reset) lock->conn_ns = mark->reset;
}

void rocketmq_locks_acquire(struct rocketmq_act *act) {
    struct coord_group *group = act->group;
    const struct rt_bytes client = client_read(act);
    uint8_t bytes[ROCKETMQ_QUEUE_KEY_SIZE], value[VALUE_SIZE];
    size_t more = 0;
    coord_group_mark_member_seen(group);
    for (struct rocketmq_mark mark; rocketmq_mark_read(&act->input, &mark);) {
        const struct rt_bytes name = rocketmq_queue_key(mark.topic, mark.queue, bytes);
        struct lock *lock = lock_find(group, name);
        if (lock && rt_bytes_equal(lock->holder, client)) {
            lock->until_ms = coord_now_ms(group->groups) + LOCK_MS;
            lock_timestamps_advance(lock, &mark);
            act->needs_proof = true;
            continue;
        }
        if (is_valid(group, lock)) continue;
        more += 2 * (COORD_OFFSET_BYTES + name.size + client.size) + group->key.size;
        if (!lock && !coord_group_has_memory(group, more)) continue;
        struct rt_writer writer = rt_writer_over(value, sizeof(value));
        rt_write_u8(&writer, VERSION);
        rt_write_be64(&writer, mark.stamp_ns);
        rt_write_bytes(&writer, client);
        coord_changes_put(rocketmq_act_changes(act), COORD_SECTION_KINDS, name,
                          RT_BYTES(value, writer.written));
        coord_changes_flush_if_large(act->changes);
    }
}

void rocketmq_locks_report(struct rocketmq_act *act) {
    const struct rt_bytes client = client_read(act);
    uint8_t bytes[ROCKETMQ_QUEUE_KEY_SIZE];
    for (struct rocketmq_mark mark; rocketmq_mark_read(&act->input, &mark);) {
        struct lock *lock =
            lock_find(act->group, rocketmq_queue_key(mark.topic, mark.queue, bytes));
        if (!is_valid(act->group, lock) || !rt_bytes_equal(lock->holder, client)) continue;
        lock_timestamps_advance(lock, &mark);
        rocketmq_mark_append(&act->answer, &mark);
    }
}

void rocketmq_locks_release(struct rocketmq_act *act) {
    const struct rt_bytes client = client_read(act);
    uint8_t bytes[ROCKETMQ_QUEUE_KEY_SIZE];
    for (struct rocketmq_mark mark; rocketmq_mark_read(&act->input, &mark);) {
        const struct rt_bytes name = rocketmq_queue_key(mark.topic, mark.queue, bytes);
        const struct lock *lock = lock_find(act->group, name);
        if (!lock || !rt_bytes_equal(lock->holder, client) || mark.stamp_ns < lock->stamp_ns ||
            mark.reset < lock->conn_ns)
            continue;
        coord_changes_remove(rocketmq_act_changes(act), COORD_SECTION_KINDS, name);
        coord_changes_flush_if_large(act->changes);
    }
}

// THE REQUESTS, on the loop of their connection

struct locking {
    struct rt_bytes group, call;
    struct rt_reader unchecked;  // the marks whose topics need a permission yet
    struct rt_bytes given;       // the last topic that was checked
    struct broker_name topic;
    bool is_looping, is_permitted;
};

static void on_lock_call_answered(struct rocketmq_request *request,
                                  const struct broker_refusal *refusal, struct rt_bytes answer) {
    if (refusal) return rocketmq_fail(request, refusal);
    if (request->header.code == PROTO_ROCKETMQ_UNLOCK) return rocketmq_answer_ok(request);
    json_t *held = json_array();
    struct rt_reader reader = rt_reader_over(answer);
    for (struct rocketmq_mark mark; rocketmq_mark_read(&reader, &mark);)
        json_array_append_new(held,
                              json_pack("{sssiso}", "brokerName", ROCKETMQ_BROKER_NAME, "queueId",
                                        (int)mark.queue, "topic", rt_json_text(mark.topic)));
    rocketmq_answer_json(request, json_pack("{so}", "lockOKMQSet", held));
}

// Runs after each permission. Known ones complete within their call, so it loops.
static void on_permitted(struct rocketmq_request *request) {
    struct locking *self = request->state;
    const bool locks = request->header.code == PROTO_ROCKETMQ_LOCK;
    self->is_permitted = true;
    if (self->is_looping) return;
    for (struct rocketmq_mark mark; rocketmq_mark_read(&self->unchecked, &mark);) {
        if (rt_bytes_equal(mark.topic, self->given)) continue;
        if (!rocketmq_need_topic_name(request, mark.topic, &self->topic)) return;
        self->given = mark.topic;
        self->is_permitted = false;
        self->is_looping = true;
        rocketmq_request_permit(
            request, rocketmq_topic_access(request, &self->topic, self->group, BROKER_OP_READ),
            on_permitted);
        self->is_looping = false;
        if (!self->is_permitted) return;
    }
    rocketmq_coordinator_ask(request, self->group, locks ? ROCKETMQ_LOCK : ROCKETMQ_UNLOCK,
                             self->call, on_lock_call_answered);
}

static bool call_encode(const json_t *body, struct rocketmq_conn *conn, struct rt_buf *out) {
    const uint64_t stamp_ns = rocketmq_timestamp_next(conn->server);
    if (!conn->first_lock_ns) conn->first_lock_ns = stamp_ns;
    const struct rt_bytes client = rt_bytes_of(rt_json_text_of(body, "clientId"));
    const json_t *queues = json_object_get(body, "mqSet");
    if (!client.size || client.size > ROCKETMQ_NAME_BYTES_MAX ||
        json_array_size(queues) > ROCKETMQ_MARKS_MAX)
        return false;
    rocketmq_part_append(out, client);
    for (size_t i = 0; i < json_array_size(queues); i++) {
        const json_t *item = json_array_get(queues, i);
        const json_int_t queue = json_integer_value(json_object_get(item, "queueId"));
        const struct rocketmq_mark mark = {.topic = rt_bytes_of(rt_json_text_of(item, "topic")),
                                           .queue = (uint32_t)queue,
                                           .stamp_ns = stamp_ns,
                                           .reset = conn->first_lock_ns};
        if (!rocketmq_topic_is_legal(mark.topic) || queue < 0 || queue > INT32_MAX) return false;
        rocketmq_mark_append(out, &mark);
    }
    return true;
}

void rocketmq_lock_handle(struct rocketmq_request *request) {
    struct locking *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    struct rt_buf bytes = {0};
    json_t *body;
    if (!rocketmq_need_json(request, &body)) return;
    const bool is_legal = call_encode(body, request->conn, &bytes);
    self->group = rocketmq_json_text(body, "consumerGroup", &request->arena);
    self->call = rt_arena_copy(&request->arena, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    json_decref(body);
    if (!is_legal)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The body needs a clientId, and at most %d valid queues",
                               ROCKETMQ_MARKS_MAX);
    self->unchecked = rt_reader_over(self->call);
    broker_sized_read(&self->unchecked);  // the client's id
    rocketmq_group_permit(request, self->group, BROKER_OP_READ, on_permitted);
}
