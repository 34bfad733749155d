#include "broker/http/transactions/transaction_positions.h"

#include <inttypes.h>

enum { REQUESTS_MAX = 100 };

struct txn_position_request {
    json_t *into;
    const char *path;
};

static void next_query_send(struct txn_positions *self);

// Abandons the remaining requests after a failure. An unresponsive broker may be why the
// transaction hangs, and operators should not wait for a timeout on each of its topics.
static void on_position_query_answered(struct admin_forward *forward) {
    struct txn_positions *self = rt_container_of(forward, struct txn_positions, forward);
    json_t *answer = NULL;
    if (admin_forward_is_ok(forward) && !rt_json_parse(forward->peer.body, &answer, NULL))
        json_object_update(self->requests[self->at].into, answer);
    else if (forward->peer.status != 404)
        self->count = 0;
    json_decref(answer);
    self->at++;
    next_query_send(self);
}

static void next_query_send(struct txn_positions *self) {
    const struct broker_admin *admin = self->call->admin;
    const struct broker_urls own = {.web = admin_web_url(admin),
                                    .web_tls = admin_web_tls_url(admin)};
    if (self->at >= self->count) return self->done(self);
    self->forward = (struct admin_forward){.done = on_position_query_answered};
    admin_forward(self->call, &self->forward, admin_forward_url(self->call, &own), "GET",
                  self->requests[self->at].path);
}

// `subscription` may be NULL.
static void query_add(struct txn_positions *self, const char *topic, const char *subscription,
                      const char *id, json_t *into) {
    struct broker_name name;
    struct rt_buf path = {0};
    if (self->count == REQUESTS_MAX || broker_name_parse(rt_bytes_of(topic), &name)) return;
    rt_buf_print(&path, "/admin/v3/transactions/%s/%.*s/%.*s/",
                 subscription ? "transactionInPendingAckStats" : "transactionInBufferStats",
                 (int)name.tenant.size, (const char *)name.tenant.data, (int)name.space.size,
                 (const char *)name.space.data);
    broker_name_encode(name.local, &path);
    if (subscription) rt_buf_print(&path, "/");
    if (subscription) broker_name_encode(rt_bytes_of(subscription), &path);
    rt_buf_print(&path, "%s", id);
    self->requests[self->count++] =
        (struct txn_position_request){into, rt_arena_text(self->call->arena, rt_buf_bytes(&path))};
    rt_buf_fini(&path);
}

void txn_positions_add(struct txn_positions *self, uint64_t most, uint64_t least) {
    const char *topic, *subscription,
        *id = rt_arena_print(self->call->arena, "/%" PRIu64 "/%" PRIu64, most, least);
    json_t *into, *subscriptions;
    self->at = self->count = 0;
    self->requests = rt_arena_zero(self->call->arena, REQUESTS_MAX, sizeof(*self->requests));
    json_object_foreach(json_object_get(self->transaction, "producedPartitions"), topic, into)
        query_add(self, topic, NULL, id, into);
    json_object_foreach(json_object_get(self->transaction, "ackedPartitions"), topic,
                        subscriptions) {
        json_object_foreach(subscriptions, subscription, into)
            query_add(self, topic, subscription, id, into);
    }
    next_query_send(self);
}
