#include <inttypes.h>

#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/offset_caches.h"
#include "broker/listeners/rocketmq/pull/places.h"
#include "broker/listeners/rocketmq/read/reading.h"

enum { COMMITS = 1, WAITS = 2, HAS_FILTER = 4 };  // bits of `sysFlag`

enum {
    WAIT_MAX_MS = 60000,
    COUNT_MAX = 32,             // as in RocketMQ
    BYTES_DEFAULT = 256 << 10,  // RocketMQ's limit for one answer
    BYTES_MAX = 1 << 20,
    // A larger message and the header of its answer might exceed the frame that clients accept.
    MESSAGE_BYTES_MAX = PROTO_ROCKETMQ_FRAME_BYTES_MAX - PROTO_ROCKETMQ_HEADER_BYTES_MAX,
    WORK_MAX = 1 << 20,  // a few milliseconds, or about 5,000 rejected messages of 1 KiB
    READS_MAX = 1024
};

struct pull {
    struct rocketmq_request *request;
    const struct rocketmq_topic *topic;
    struct rocketmq_exchange exchange;
    struct rt_bytes group;
    uint32_t queue;
    int64_t first, count_max, flags;
    size_t bytes_max;
    uint64_t wait_end_ns;
    struct rocketmq_place *place;  // NULL while a permission is checked
    struct rt_account_wait turn;
    int64_t work;
    int64_t checked;  // the offset of a retry that is permitted; -1: none
    bool has_read;
};

// ANSWERING

static void pull_answer(struct pull *self, enum proto_rocketmq_result code, int64_t next,
                        struct rt_bytes body) {
    struct rocketmq_request *request = self->request;
    const struct broker_offset_bounds bounds = broker_scan_bounds(self->place->scan);
    rocketmq_answer_number(request, "nextBeginOffset", next);
    rocketmq_answer_number(request, "minOffset", bounds.start > 0 ? bounds.start : 0);
    rocketmq_answer_number(request, "maxOffset", bounds.stable > next ? bounds.stable : next);
    rocketmq_answer_number(request, "suggestWhichBrokerId", 0);
    rocketmq_answer(request, code, body);
}

static void pull_end(struct pull *self, enum proto_rocketmq_result code, struct rt_bytes body) {
    pull_answer(self, code, broker_scan_offset(self->place->scan), body);
    rocketmq_place_cache(self->place);
}

static void offset_moved_answer(struct pull *self, int64_t offset) {
    pull_answer(self, PROTO_ROCKETMQ_OFFSET_MOVED, offset, RT_BYTES(NULL, 0));
    rocketmq_place_free(self->place);
}

static void pull_cut_wait_short(struct rocketmq_request *request) {
    struct pull *self = request->state;
    rt_account_wait_cancel(&self->turn);
    pull_answer(self, PROTO_ROCKETMQ_PULL_AGAIN, self->first, RT_BYTES(NULL, 0));
    rocketmq_place_free(self->place);
}

// READING

enum stop { STOP_NO_MESSAGE, STOP_ENOUGH, STOP_TOO_LARGE, STOP_UNCHECKED };

static enum stop messages_add(struct pull *self, struct rt_buf *body,
                              struct broker_access *access) {
    struct broker_scan *scan = self->place->scan;
    struct rt_buf *properties = &self->request->server->pulled_properties;
    const bool is_of_group = rocketmq_group_of_topic(self->topic->given).size;
    for (int64_t count = 0; count < self->count_max; count++) {
        const struct broker_message *stored =
            broker_scan_peek(scan, self->place->filter, &self->work);
        const int64_t offset = broker_scan_offset(scan);
        struct proto_rocketmq_message message;
        if (!stored) return STOP_NO_MESSAGE;
        rocketmq_message_render(self->request->conn, self->topic->given, self->queue, offset,
                                stored, properties, &message);
        const size_t size = proto_rocketmq_message_size(&message);
        if (count && body->size + size > self->bytes_max) return STOP_ENOUGH;
        if (size > MESSAGE_BYTES_MAX || broker_scan_is_partial(scan)) return STOP_TOO_LARGE;
        if (is_of_group && offset != self->checked &&
            rocketmq_origin_needs_check(self->request, &message, access))
            return STOP_UNCHECKED;
        proto_rocketmq_message_encode(&message, body);
        broker_scan_advance(scan);
    }
    return STOP_ENOUGH;
}

static void pull_continue(struct pull *self);
static void on_origin_permitted(struct rocketmq_request *request);

static void on_scan_read(void *context, enum broker_offset_outcome outcome) {
    struct pull *self = context;
    const struct broker_offset_bounds bounds = broker_scan_bounds(self->place->scan);
    const int64_t offset = broker_scan_offset(self->place->scan);
    self->has_read = true;
    if (!outcome) return pull_continue(self);
    if (outcome == BROKER_OFFSETS_OUT_OF_RANGE && offset < bounds.start)
        return offset_moved_answer(self, bounds.start);
    if (outcome == BROKER_OFFSETS_OUT_OF_RANGE)
        return offset_moved_answer(self, bounds.stable < offset ? bounds.stable : offset);
    rocketmq_fail(self->request, broker_offset_refusal(outcome));
    rocketmq_place_free(self->place);
}

// Reads on over gaps and rejected messages, until the time or the work is used up.
static void scan_read_more_or_end(struct pull *self) {
    struct broker_scan *scan = self->place->scan;
    const uint64_t now_ns = rt_loop_now(self->request->server->loop);
    const uint64_t wait_ms =
        now_ns < self->wait_end_ns ? (self->wait_end_ns - now_ns) / RT_NS_PER_MS : 0;
    const int64_t offset = broker_scan_offset(scan);
    const bool is_at_end = self->has_read && offset >= broker_scan_bounds(scan).stable;
    const bool has_advanced = offset > self->first;
    const bool is_stuck = self->has_read && !has_advanced && !broker_scan_lacks_memory(scan);
    if (self->work <= 0 || (!wait_ms && (is_at_end || is_stuck)))
        return pull_end(self,
                        is_at_end && !has_advanced ? PROTO_ROCKETMQ_NO_MESSAGES
                                                   : PROTO_ROCKETMQ_PULL_AGAIN,
                        RT_BYTES(NULL, 0));
    self->work -= WORK_MAX / READS_MAX;
    broker_scan_read(scan,
                     &(struct broker_scan_read){.wait_ms = wait_ms,
                                                .bytes_max = rocketmq_place_read_bytes(self->place),
                                                .done = on_scan_read,
                                                .context = self});
}

// Releases the pull's place first, since a refusal ends the request without calling back into this
// file.
static void origin_topic_access_check(struct pull *self, struct broker_access access) {
    self->checked = broker_scan_offset(self->place->scan);
    self->request->hurry = NULL;
    rocketmq_place_cache(self->place);
    self->place = NULL;
    rocketmq_request_permit_hiding_name(self->request, access, on_origin_permitted);
}

static void too_large_refuse(struct pull *self) {
    rocketmq_refuse(self->request, PROTO_ROCKETMQ_ERROR,
                    "The message at offset %" PRId64
                    " is larger than RocketMQ's clients accept. "
                    "Move the group behind it",
                    broker_scan_offset(self->place->scan));
    rocketmq_place_cache(self->place);
}

// A client that does not read its answers gets no messages, and its next pull is not read.
static void pull_advance(struct rt_account_wait *turn) {
    struct pull *self = rt_container_of(turn, struct pull, turn);
    struct rt_buf *body = &self->request->server->pulled;
    struct broker_access access;
    if (rt_conn_is_full(&self->request->conn->net.stream))
        return pull_end(self, PROTO_ROCKETMQ_PULL_AGAIN, RT_BYTES(NULL, 0));
    rt_buf_clear(body);
    const enum stop stop = messages_add(self, body, &access);
    if (body->size)
        pull_end(self, PROTO_ROCKETMQ_OK, rt_buf_bytes(body));
    else if (stop == STOP_UNCHECKED)
        origin_topic_access_check(self, access);
    else if (stop == STOP_TOO_LARGE)
        too_large_refuse(self);
    else
        scan_read_more_or_end(self);
    if (body->size > BYTES_MAX) rt_buf_fini(body);
}

static void pull_continue(struct pull *self) {
    struct rt_loop *loop = self->request->server->loop;
    struct rt_account *account = broker_principal_account(&self->request->conn->principal);
    if (!rt_account_work_begin(account, loop))
        return rt_account_await_turn(account, loop, &self->turn, pull_advance);
    pull_advance(&self->turn);
    rt_account_work_end(account, loop);
}

// STARTING

// Returns false after refusing the request.
static bool subscription_find(struct pull *self, struct rocketmq_subscription *found) {
    struct rocketmq_request *request = self->request;
    if (self->flags & HAS_FILTER) {
        found->expression = rocketmq_field(request, "subscription");
        return rocketmq_need_filter_type(request, rocketmq_field(request, "expressionType"),
                                         &found->is_sql);
    }
    const struct rocketmq_subscription *known = rocketmq_member_subscription(
        rocketmq_member_find(request->conn, ROCKETMQ_CONSUMER, self->group), self->topic->given);
    if (known && known->version >= rocketmq_number(request, "subVersion", 0)) {
        *found = *known;
        return true;
    }
    rocketmq_conn_prompt_heartbeat(request->conn, self->group);
    rocketmq_refuse(request,
                    known ? PROTO_ROCKETMQ_OLD_SUBSCRIPTION : PROTO_ROCKETMQ_NO_SUBSCRIPTION,
                    "No heartbeat of this connection has named this subscription yet");
    return false;
}

static bool place_find(struct pull *self) {
    struct rocketmq_subscription subscription = {0};
    if (!subscription_find(self, &subscription)) return false;
    self->place =
        rocketmq_place_acquire(self->request, self->group, self->topic, self->queue, &subscription);
    return self->place;
}

static void pull_begin(struct pull *self, int64_t offset) {
    broker_scan_seek(self->place->scan, offset);
    self->has_read = false;
    self->request->hurry = pull_cut_wait_short;
    if (self->request->conn->is_closed || self->request->server->is_stopping)
        return pull_cut_wait_short(self->request);
    pull_continue(self);
}

static void on_origin_permitted(struct rocketmq_request *request) {
    struct pull *self = request->state;
    if (place_find(self)) pull_begin(self, self->checked);
}

static void on_offset_cache_answered(struct rocketmq_exchange *exchange,
                                     const struct broker_refusal *refusal, int64_t moves_to) {
    struct pull *self = rt_container_of(exchange, struct pull, exchange);
    if (refusal) return rocketmq_fail(self->request, refusal);
    if (!place_find(self)) return;
    if (moves_to >= 0) return offset_moved_answer(self, moves_to);
    pull_begin(self, self->first);
}

static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct pull *self = request->state;
    self->topic = topic;
    if (!(topic->permissions & ROCKETMQ_MAY_READ))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_NOT_PERMITTED,
                               "The topic's perm does not permit reading");
    const int64_t commit =
        self->flags & COMMITS ? rocketmq_number(request, "commitOffset", -1) : -1;
    self->exchange = (struct rocketmq_exchange){.request = request,
                                                .group = self->group,
                                                .commit = commit < 0 ? -1 : commit,
                                                .is_pull = true,
                                                .pulled = self->first,
                                                .done = on_offset_cache_answered};
    rocketmq_offset_exchange_start(&self->exchange, topic, self->queue);
}

void rocketmq_on_pull(struct rocketmq_request *request) {
    struct pull *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    int64_t queue;
    self->request = request;
    self->group = rocketmq_field(request, "consumerGroup");
    if (!rocketmq_need_number(request, "queueId", 0, INT32_MAX, &queue) ||
        !rocketmq_need_number(request, "queueOffset", 0, INT64_MAX, &self->first) ||
        !rocketmq_need_number(request, "maxMsgNums", 0, INT32_MAX, &self->count_max))
        return;
    if (!self->count_max) self->count_max = 1;  // the default of Go's pull consumer
    if (self->count_max > COUNT_MAX) self->count_max = COUNT_MAX;
    const int64_t bytes_max = rocketmq_number(request, "maxMsgBytes", 0);
    int64_t wait_ms = rocketmq_number(request, "suspendTimeoutMillis", 0);
    self->flags = rocketmq_number(request, "sysFlag", 0);
    if (wait_ms < 0 || !(self->flags & WAITS)) wait_ms = 0;
    if (wait_ms > WAIT_MAX_MS) wait_ms = WAIT_MAX_MS;
    self->wait_end_ns = rt_loop_now(request->server->loop) + (uint64_t)wait_ms * RT_NS_PER_MS;
    self->bytes_max = bytes_max <= 0          ? BYTES_DEFAULT
                      : bytes_max > BYTES_MAX ? BYTES_MAX
                                              : (size_t)bytes_max;
    self->queue = (uint32_t)queue;
    self->work = WORK_MAX;
    self->checked = -1;
    rocketmq_request_find_queue_for_group(request, rocketmq_field(request, "topic"), queue,
                                          self->group, on_topic_found);
}

// CHECKING A FILTER

void rocketmq_on_check_filter(struct rocketmq_request *request) {
    json_t *body;
    bool is_sql;
    if (!rocketmq_need_json(request, &body)) return;
    const json_t *data = json_object_get(body, "subscriptionData");
    const struct rt_bytes type = rocketmq_json_text(data, "expressionType", &request->arena);
    const struct rt_bytes text = rocketmq_json_text(data, "subString", &request->arena);
    json_decref(body);
    if (!rocketmq_need_filter_type(request, type, &is_sql)) return;
    struct filter_expression *filter = rocketmq_need_filter(request, is_sql, text);
    if (filter) rocketmq_answer_ok(request);
    broker_scan_filter_free(filter);
}
