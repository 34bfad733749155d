#include "broker/listeners/rocketmq/groups/offset_caches.h"

#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/service/groups/group.h"
#include "broker/service/identity/space_account.h"
#include "runtime/backoff.h"

enum {
    PULLS_MS = 1000,    // the commits within pulls are gathered for this time
    TIMEOUT_MS = 5000,  // of a request; clients wait no longer
    UNUSED_MS = 60000
};

struct place {                        // one queue
    struct rocketmq_mark next, sent;  // `next` has the commit that waits, and the followed reset
    uint64_t reset;                   // as the coordinator has last said, like `reset_offset`
    int64_t reset_offset;
    bool is_heard;  // the coordinator has answered for this topic id
    uint64_t used_ns;
    struct rt_list next_link, sent_link;
    struct rt_list waiting, asking;  // exchanges for the next call, and for that under way
    UT_hash_handle hh;
    uint8_t key[];  // be32 queue, topic
};

struct rocketmq_offset_cache {
    struct rocketmq_server *server;
    struct place *places;
    struct rt_list next, sent;              // of places
    struct rt_list visits, visits_of_call;  // of struct rocketmq_visit
    struct broker_remote_call call;
    struct rt_timer timer;
    uint64_t due_ns, used_ns;
    // A lower bound on how far the coordinator's clock is ahead of ours: from the last reply, and
    // from the one before.
    uint64_t lead_ns, sent_lead_ns;
    unsigned failures;
    uint8_t switches;
    bool has_news;  // of members, since the last call
    struct rt_account *account;
    struct rt_charge charge;
    UT_hash_handle hh;
    uint8_t key[];
};

static uint64_t now_ns(const struct rocketmq_offset_cache *self) {
    return rt_loop_now(self->server->loop);
}

static struct rocketmq_exchange *exchange_of(struct rt_list *node) {
    return rt_container_of(node, struct rocketmq_exchange, link);
}

// FORGETTING

static void waiting_visits_end(struct rt_list *visits) {
    for (struct rt_list *node; (node = rt_list_pop_front(visits));)
        rocketmq_visit_end(rt_container_of(node, struct rocketmq_visit, link));
}

static void queue_entry_free(struct rocketmq_offset_cache *self, struct place *place) {
    rt_charge_set(&self->charge, self->charge.budget,
                  self->charge.bytes - sizeof(*place) - place->hh.keylen);
    rt_list_remove(&place->next_link);
    rt_list_remove(&place->sent_link);
    HASH_DEL(self->places, place);
    rt_free(place);
}

// No exchange may be waiting.
static void offset_cache_free(struct rocketmq_offset_cache *self) {
    struct place *place, *next;
    HASH_ITER (hh, self->places, place, next) {
        queue_entry_free(self, place);
    }
    waiting_visits_end(&self->visits);
    waiting_visits_end(&self->visits_of_call);
    broker_remote_call_abandon(&self->call);
    rt_timer_cancel(&self->timer);
    rt_charge_end(&self->charge);
    rt_account_drop(self->account);
    HASH_DEL(rocketmq_groups_of(self->server)->offset_caches, self);
    rt_free(self);
}

void rocketmq_offset_caches_close(struct rocketmq_server *server) {
    struct rocketmq_offset_cache *self, *next;
    HASH_ITER (hh, rocketmq_groups_of(server)->offset_caches, self, next) {
        offset_cache_free(self);
    }
}

static void queue_entries_prune(struct rocketmq_offset_cache *self) {
    struct place *place, *next;
    self->used_ns = now_ns(self);
    HASH_ITER (hh, self->places, place, next) {
        if (now_ns(self) - place->used_ns >= UNUSED_MS * RT_NS_PER_MS &&
            rt_list_is_empty(&place->waiting))
            queue_entry_free(self, place);
    }
}

// THE CALL

// While a call is under way, the timer is armed only when it ends. The pause after a failure is not
// shortened.
static void call_schedule(struct rocketmq_offset_cache *self, uint64_t delay_ns) {
    const uint64_t due_ns = now_ns(self) + delay_ns;
    if (due_ns >= self->due_ns || (self->failures && !self->call.route)) return;
    self->due_ns = due_ns;
    if (!self->call.route) rt_timer_at(&self->timer, due_ns);
}

static void queue_entry_add_to_next_sync(struct rocketmq_offset_cache *self, struct place *place) {
    if (!rt_list_is_linked(&place->next_link)) rt_list_push_back(&self->next, &place->next_link);
}

static bool is_held_by_reset(const struct place *place) {
    return place->reset && place->reset != place->next.reset;
}

static bool is_broadcast(const struct rocketmq_conn *conn, struct rt_bytes group) {
    const struct rocketmq_member *member = rocketmq_member_find(conn, ROCKETMQ_CONSUMER, group);
    return member && rt_bytes_equal(member->said.model, RT_BYTES_LITERAL("BROADCASTING"));
}

// Java's client commits its old offset for 10 more seconds after a reset. So a reset counts as
// applied only when a pull begins at its offset.
static void pull_apply_reset_or_disabled(struct rocketmq_offset_cache *self, struct place *place,
                                         struct rocketmq_exchange *pull) {
    static const struct broker_refusal off = {BROKER_REASON_NOT_AUTHORIZED,
                                              "An operator has switched the group off"};
    const bool is_off =
        self->switches & ROCKETMQ_IS_OFF || (self->switches & ROCKETMQ_BROADCAST_IS_OFF &&
                                             is_broadcast(pull->request->conn, pull->group));
    if (is_held_by_reset(place) && pull->pulled == place->reset_offset) {
        place->next.reset = place->reset;
        place->next.offset = -1;  // a commit that waits is from before the move
        place->next.stamp_ns = rocketmq_timestamp_next(self->server);
        queue_entry_add_to_next_sync(self, place);
        call_schedule(self, 0);
    }
    pull->done(pull, is_off ? &off : NULL, is_held_by_reset(place) ? place->reset_offset : -1);
}

// The coordinator ignores a higher offset with an earlier stamp. If its answer shows that this
// broker's clock is behind, the commit is resent with a stamp by the coordinator's clock.
static bool commit_resend_if_clock_behind(struct rocketmq_offset_cache *self, struct place *place,
                                          const struct rocketmq_mark *said) {
    if (said->reset || said->offset < 0 || said->offset >= place->sent.offset ||
        self->lead_ns <= self->sent_lead_ns + RT_NS_PER_MS ||
        place->sent.reset != place->next.reset ||
        memcmp(&place->sent.topic_id, &place->next.topic_id, sizeof(said->topic_id)) != 0)
        return false;
    if (place->next.offset < 0) place->next = place->sent;
    rt_list_splice(&place->waiting, &place->asking);
    queue_entry_add_to_next_sync(self, place);
    call_schedule(self, 0);
    return true;
}

// A client that awaits the answer learns that its commit was ignored. Only it knows whether the
// offset is still wanted.
static void queue_sync_succeed(struct rocketmq_offset_cache *self, struct place *place,
                               const struct rocketmq_mark *said) {
    static const struct broker_refusal late = {
        BROKER_REASON_NOT_READY, "The group has an offset with a later time: commit again"};
    static const struct broker_refusal moved = {
        BROKER_REASON_NOT_READY,
        "The group was reset: commits count again after a pull at its new offset"};
    const bool is_ignored = said->offset >= 0 && said->offset != place->sent.offset;
    if (commit_resend_if_clock_behind(self, place, said)) return;
    if (memcmp(&said->topic_id, &place->next.topic_id, sizeof(said->topic_id)) == 0) {
        place->reset = said->reset;
        place->reset_offset = said->offset;
        place->is_heard = true;
    }
    if (is_held_by_reset(place)) place->next.offset = -1;
    for (struct rt_list *node; (node = rt_list_pop_front(&place->asking));) {
        struct rocketmq_exchange *exchange = exchange_of(node);
        if (exchange->is_pull)
            pull_apply_reset_or_disabled(self, place, exchange);
        else if (is_ignored && exchange->commit >= 0 && exchange->commit != said->offset)
            exchange->done(exchange, said->reset ? &moved : &late, -1);
        else
            exchange->done(exchange, NULL, said->offset);
    }
}

// A failed commit is retried with its stamp, unless a newer one waits. Pulls go on without the
// coordinator, so that consumers can read while nothing can be stored.
static void queue_sync_fail(struct rocketmq_offset_cache *self, struct place *place,
                            const struct broker_refusal *refusal) {
    const bool is_same_topic =
        memcmp(&place->sent.topic_id, &place->next.topic_id, sizeof(place->sent.topic_id)) == 0;
    if (is_same_topic && place->next.offset < 0 && place->sent.offset >= 0 &&
        place->sent.reset == place->next.reset)
        place->next = place->sent;
    queue_entry_add_to_next_sync(self, place);
    rt_list_splice(&place->asking, &place->waiting);
    for (struct rt_list *node; (node = rt_list_pop_front(&place->asking));) {
        if (exchange_of(node)->is_pull)
            pull_apply_reset_or_disabled(self, place, exchange_of(node));
        else if (exchange_of(node)->end_ns > now_ns(self) && !self->server->is_stopping)
            rt_list_push_back(&place->waiting, node);
        else
            exchange_of(node)->done(exchange_of(node), refusal, -1);
    }
}

static void on_coordinator_answered(struct broker_remote_call *call,
                                    const struct broker_refusal *refusal, struct rt_bytes answer) {
    static const struct broker_refusal malformed = {BROKER_REASON_NOT_READY,
                                                    "The coordinator's answer is malformed"};
    struct rocketmq_offset_cache *self = rt_container_of(call, struct rocketmq_offset_cache, call);
    struct rt_reader reader = rt_reader_over(answer);
    const uint8_t switches = rt_read_u8(&reader);
    const uint64_t wall_ns = rocketmq_timestamp_next(self->server);
    if (!refusal) self->switches = switches;
    if (!refusal) self->failures = 0;
    for (struct rt_list *node; (node = rt_list_pop_front(&self->sent));) {
        struct place *place = rt_container_of(node, struct place, sent_link);
        struct rocketmq_mark said;
        if (!refusal && !rocketmq_mark_read(&reader, &said)) refusal = &malformed;
        if (refusal) {
            queue_sync_fail(self, place, refusal);
            continue;
        }
        self->lead_ns = said.stamp_ns > wall_ns ? said.stamp_ns - wall_ns : 0;
        queue_sync_succeed(self, place, &said);
    }
    waiting_visits_end(&self->visits_of_call);
    call->place = refusal ? BROKER_MACHINE_ANYWHERE : call->found;
    if (refusal)
        self->due_ns =
            now_ns(self) + rt_retry_ns(self->server->loop, RT_RETRY_FAST, ++self->failures);
    rt_timer_at(&self->timer, self->due_ns);
}

static void coordinator_sync_start(struct rocketmq_offset_cache *self) {
    const uint8_t head[] = {ROCKETMQ_SYNC, self->has_news ? ROCKETMQ_SYNC_OF_MEMBER : 0};
    struct rt_buf bytes = {0};
    rt_buf_append(&bytes, RT_BYTES(head, sizeof(head)));
    for (size_t i = 0; i < ROCKETMQ_MARKS_MAX && !rt_list_is_empty(&self->next); i++) {
        struct place *place =
            rt_container_of(rt_list_pop_front(&self->next), struct place, next_link);
        place->sent = place->next;
        place->next.offset = -1;
        struct rocketmq_mark mark = place->sent;
        mark.stamp_ns += self->lead_ns;
        rocketmq_mark_append(&bytes, &mark);
        rt_list_push_back(&self->sent, &place->sent_link);
        rt_list_splice(&place->asking, &place->waiting);
        rt_list_each (node, &place->asking) {
            if (exchange_of(node)->commit < 0 && !exchange_of(node)->is_pull)
                bytes.data[1] |= ROCKETMQ_SYNC_READS;
        }
    }
    const bool has_more = !rt_list_is_empty(&self->next);
    if (!has_more || self->failures) rt_list_splice(&self->visits_of_call, &self->visits);
    self->has_news = false;
    self->sent_lead_ns = self->lead_ns;
    self->due_ns = now_ns(self) + (has_more ? 0 : UNUSED_MS * RT_NS_PER_MS);
    self->call.bytes = rt_buf_bytes(&bytes);
    broker_remote_call_start(self->server->service, &self->call);
    rt_buf_fini(&bytes);
}

static void on_sync_timer(struct rt_timer *timer) {
    struct rocketmq_offset_cache *self =
        rt_container_of(timer, struct rocketmq_offset_cache, timer);
    if (now_ns(self) - self->used_ns >= UNUSED_MS * RT_NS_PER_MS) queue_entries_prune(self);
    if (!self->places) return offset_cache_free(self);
    if (!rt_list_is_empty(&self->next) || !rt_list_is_empty(&self->visits))
        return coordinator_sync_start(self);
    self->failures = 0;
    self->due_ns = now_ns(self) + UNUSED_MS * RT_NS_PER_MS;
    rt_timer_at(timer, self->due_ns);
}

// FINDING

static struct rocketmq_offset_cache *offset_cache_find(struct rocketmq_server *server,
                                                       struct rt_bytes key) {
    struct rocketmq_offset_cache *self = NULL;
    if (key.size)
        HASH_FIND(hh, rocketmq_groups_of(server)->offset_caches, key.data, key.size, self);
    return self;
}

static bool offset_cache_grow(struct rocketmq_offset_cache *self, size_t more) {
    return rt_charge_try_set(&self->charge, rt_state_budget(self->server->loop, self->account),
                             self->charge.bytes + more);
}

// Returns NULL if the tenant has no memory left.
static struct rocketmq_offset_cache *offset_cache_open(struct rocketmq_request *request,
                                                       struct rt_bytes group) {
    const struct rocketmq_conn *conn = request->conn;
    const struct rt_bytes key = coord_group_key(conn->space, group, &request->arena);
    struct rocketmq_offset_cache *self = offset_cache_find(conn->server, key);
    if (self) return self;
    self = rt_alloc_zero(1, sizeof(*self) + key.size);
    memcpy(self->key, key.data, key.size);
    self->server = conn->server;
    self->call = (struct broker_remote_call){.handler = ROCKETMQ_GROUP_HANDLER,
                                             .key = RT_BYTES(self->key, key.size),
                                             .done = on_coordinator_answered};
    self->account = broker_space_account(conn->server->loop, rt_bytes_of(conn->space));
    self->used_ns = now_ns(self);
    self->due_ns = UINT64_MAX;
    rt_list_init(&self->next);
    rt_list_init(&self->sent);
    rt_list_init(&self->visits);
    rt_list_init(&self->visits_of_call);
    rt_timer_init(&self->timer, conn->server->loop, on_sync_timer, "rocketmq.offsets");
    HASH_ADD_KEYPTR(hh, rocketmq_groups_of(conn->server)->offset_caches, self->key, key.size, self);
    call_schedule(self, 0);
    if (offset_cache_grow(self, sizeof(*self) + key.size)) return self;
    offset_cache_free(self);
    return NULL;
}

static struct place *queue_entry_ensure(struct rocketmq_offset_cache *self, struct rt_bytes topic,
                                        uint32_t queue) {
    uint8_t bytes[ROCKETMQ_QUEUE_KEY_SIZE];
    const struct rt_bytes key = rocketmq_queue_key(topic, queue, bytes);
    struct place *place = NULL;
    HASH_FIND(hh, self->places, key.data, key.size, place);
    if (place || !offset_cache_grow(self, sizeof(*place) + key.size)) return place;
    place = rt_alloc_zero(1, sizeof(*place) + key.size);
    memcpy(place->key, key.data, key.size);
    place->next = (struct rocketmq_mark){
        .topic = RT_BYTES(place->key + sizeof(queue), topic.size), .queue = queue, .offset = -1};
    rt_list_init(&place->next_link);
    rt_list_init(&place->sent_link);
    rt_list_init(&place->waiting);
    rt_list_init(&place->asking);
    HASH_ADD_KEYPTR(hh, self->places, place->key, key.size, place);
    call_schedule(self, 0);
    return place;
}

// Records a member's request for the next call. Returns NULL if the tenant has no memory left.
static struct place *queue_commit_record(struct rocketmq_offset_cache *self,
                                         const struct rocketmq_topic *topic, uint32_t queue,
                                         int64_t commit) {
    struct place *place = self ? queue_entry_ensure(self, topic->name.local, queue) : NULL;
    if (!place) return NULL;
    if (memcmp(&place->next.topic_id, topic->id, sizeof(topic->id)) != 0) {
        memcpy(&place->next.topic_id, topic->id, sizeof(topic->id));
        place->next.offset = -1;
        place->reset = 0;
        place->is_heard = false;
        call_schedule(self, 0);
    }
    if (commit >= 0 || place->next.offset < 0) {
        place->next.offset = commit;
        place->next.stamp_ns = rocketmq_timestamp_next(self->server);
    }
    place->used_ns = now_ns(self);
    self->has_news = true;
    queue_entry_add_to_next_sync(self, place);
    return place;
}

// FOR REQUESTS

void rocketmq_offset_exchange_start(struct rocketmq_exchange *exchange,
                                    const struct rocketmq_topic *topic, uint32_t queue) {
    static const struct broker_refusal full = {BROKER_REASON_TOO_MANY_REQUESTS,
                                               "The tenant has used up its share of memory"};
    struct rocketmq_offset_cache *self = offset_cache_open(exchange->request, exchange->group);
    struct place *place = queue_commit_record(self, topic, queue, exchange->commit);
    if (!place) return exchange->done(exchange, exchange->is_pull ? NULL : &full, -1);
    if (exchange->is_pull && (place->is_heard || self->failures)) {
        call_schedule(self, PULLS_MS * RT_NS_PER_MS);
        return pull_apply_reset_or_disabled(self, place, exchange);
    }
    exchange->end_ns = now_ns(self) + TIMEOUT_MS * RT_NS_PER_MS;
    rt_list_push_back(&place->waiting, &exchange->link);
    call_schedule(self, 0);
}

void rocketmq_offset_cache_visit(struct rocketmq_visit *visit) {
    struct rocketmq_offset_cache *self = offset_cache_find(visit->server, visit->query);
    if (!self) return rocketmq_visit_end(visit);
    rt_list_push_back(&self->visits, &visit->link);
    for (struct place *place = self->places; place; place = place->hh.next)
        queue_entry_add_to_next_sync(self, place);
    call_schedule(self, 0);
}
