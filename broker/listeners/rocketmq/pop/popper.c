#include "broker/listeners/rocketmq/pop/popper.h"

#include "broker/listeners/rocketmq/core/names.h"
#include "broker/names/share_groups.h"
#include "broker/service/leases/remote.h"
#include "runtime/digest/crc32c.h"
#include "runtime/hash.h"

enum { MEMOS = 64, MEMO_MS = 5000, SETTLE_TIMEOUT_MS = 10000 };

// PERMISSIONS

static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct rocketmq_popper *self = request->state;
    self->topic = topic;
    self->subscription =
        rocketmq_prefixed_name(BROKER_POP_GROUP_PREFIX, self->group, &request->arena);
    self->next(self);
}

void rocketmq_popper_open(struct rocketmq_popper *popper) {
    struct rocketmq_request *request = popper->request;
    const struct rt_bytes group = popper->group = rocketmq_field(request, "consumerGroup");
    const struct rt_bytes topic = rocketmq_field(request, "topic");
    // Refuses a retry topic: clients would acknowledge its messages under the name of another
    // topic.
    if (rocketmq_topic_holds_retries(topic))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "A retry topic can only be pulled");
    request->state = popper;
    rocketmq_request_find_queue_for_group(request, topic, popper->queue, group, on_topic_found);
}

// SETTINGS

struct memo {
    struct rocketmq_group_settings settings;
    uint64_t asked_ns;
    struct rt_charge charge;
    char key[];  // "GROUP TOPIC"
};

static struct memo **settings_cache_slot(const struct rocketmq_popper *self, const char **key) {
    struct rocketmq_request *request = self->request;
    void **state = &request->conn->states[ROCKETMQ_POP];
    if (!*state) *state = rt_alloc_zero(MEMOS, sizeof(struct memo *));
    *key = rt_arena_print(&request->arena, "%.*s %.*s", (int)self->group.size,
                          (const char *)self->group.data, (int)self->topic->given.size,
                          (const char *)self->topic->given.data);
    return (struct memo **)*state + rt_hash(*key, strlen(*key)) % MEMOS;
}

static void cache_entry_free(struct memo *memo) {
    if (memo) rt_charge_end(&memo->charge);
    rt_free(memo);
}

static void on_group_settings_read(struct rocketmq_request *request,
                                   const struct rocketmq_group_settings *settings) {
    struct rocketmq_popper *self = request->state;
    struct rt_loop *loop = request->server->loop;
    const char *key;
    struct memo **slot = settings_cache_slot(self, &key);
    const size_t key_size = strlen(key) + 1;
    cache_entry_free(*slot);
    struct memo *memo = *slot = rt_alloc_zero(1, sizeof(*memo) + key_size);
    memcpy(memo->key, key, key_size);
    memo->settings = self->settings = *settings;
    memo->asked_ns = rt_loop_now(loop);
    rt_charge_set(&memo->charge,
                  rt_state_budget(loop, broker_principal_account(&request->conn->principal)),
                  sizeof(*memo) + key_size);
    self->next(self);
}

// While the coordinator is unreachable, only the requests that refresh the cached settings fail.
void rocketmq_popper_find_settings(struct rocketmq_popper *popper) {
    const uint64_t now_ns = rt_loop_now(popper->request->server->loop);
    const char *key;
    struct memo *memo = *settings_cache_slot(popper, &key);
    if (memo && strcmp(memo->key, key) == 0) {
        popper->settings = memo->settings;
        if (now_ns - memo->asked_ns < MEMO_MS * RT_NS_PER_MS) return popper->next(popper);
        memo->asked_ns = now_ns;
    }
    rocketmq_request_group_settings(popper->request, popper->group, popper->topic->given,
                                    on_group_settings_read);
}

void rocketmq_poppers_forget(struct rocketmq_conn *conn) {
    struct memo **memos = (struct memo **)conn->states[ROCKETMQ_POP];
    for (size_t i = 0; memos && i < MEMOS; i++) cache_entry_free(memos[i]);
    rt_free((void *)memos);
}

// SETTLING

int64_t rocketmq_popper_identity_checksum(const struct rocketmq_popper *popper) {
    const char *cluster = broker_service_cluster(popper->request->server->service);
    const struct rocketmq_topic *topic = popper->topic;
    const uint32_t crc = rt_crc32c(rt_crc32c(0, rt_bytes_of(cluster)), topic->name.full);
    return rt_crc32c(rt_crc32c(crc, RT_BYTES(topic->id, sizeof(topic->id))), popper->group) &
           INT32_MAX;
}

void rocketmq_popper_ack_or_hide(const struct rocketmq_popper *popper, uint32_t queue,
                                 int64_t offset, uint64_t holder, int64_t hides_ms,
                                 struct broker_retried_call *call) {
    struct rt_arena *arena = &popper->request->arena;
    const struct broker_lease_settlement settlement = {
        offset, offset, hides_ms < 0 ? BROKER_LEASE_FINISH : BROKER_LEASE_RENEW};
    const struct broker_lease_order order = {.act = BROKER_LEASE_SETTLE,
                                             .subscription = popper->subscription,
                                             .holder = holder,
                                             .terms.duration_ms =
                                                 hides_ms < 0 ? 0 : (uint32_t)hides_ms,
                                             .settlements = &settlement,
                                             .settlement_count = 1};
    broker_lease_call_prepare(rocketmq_queue_name(popper->topic, queue, arena).full, &order, arena,
                              &call->remote);
    call->retry_ms = SETTLE_TIMEOUT_MS;
    broker_retried_call_start(popper->request->server->service, call);
}
