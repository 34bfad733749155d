// The verbs receive, ack and nack.
//
// A message is not bound to a connection, because each run of nngcat has its own. It is leased to
// a role instead: any request of that role may acknowledge it, and when the lease ends the message
// is given back to the subscription. Only the subscription knows what is acknowledged, so the end
// of this process loses leases and no message.
#include <assert.h>

#include "broker/config/config.h"
#include "broker/listeners/nng/handles.h"
#include "broker/listeners/nng/reply.h"
#include "broker/listeners/nng/verbs.h"
#include "broker/service/handles/subscriber.h"

enum {
    // Messages that a consumer has fetched ahead are kept from other consumers until it closes.
    CONSUMER_IDLE_MS = 3000,
    CREDITS = 16,
    RECEIVES_MAX = 100000  // waiting requests and leases of a superuser; other roles have half
};

struct consumer {
    struct broker_nng_handle handle;
    struct broker_subscriber *subscriber;
    struct broker_subscriber_owner owner;
    struct rt_buf lease_prefix;
    struct rt_list waiters;       // oldest first
    struct rt_account_wait room;  // for the replies
    size_t begun_bytes;           // of a batch that the subscriber keeps for its other messages
    struct rt_list leases;
    struct holder *holders;  // uthash by route, without the id of the request
    size_t ack_count;        // under way
    bool is_open;
};

// A receive request that has no message yet. Its timeout starts once the subscriber is open.
struct waiter {
    struct consumer *consumer;
    struct broker_nng_call *call;
    struct rt_list link;
    struct rt_timer timer;
    uint64_t wait_ms, lease_ms;
    bool acks_at_once;
};

// A client's connection, as long as it has leases.
struct holder {
    struct rt_nng_route route;
    UT_hash_handle hh;
    size_t lease_count;
    bool has_left_several;  // it is gone, and any of its messages may have killed the client
};

struct broker_nng_lease {
    struct holder *holder;
    struct consumer *consumer;
    struct broker_message_id id;
    struct rt_list link;
    struct rt_timer timer;
    UT_hash_handle hh;
    uint8_t key[];  // role, topic and subscription with a NUL behind each, then the id as text
};

struct ack {
    struct consumer *consumer;
    struct broker_nng_call *call;
    struct broker_handle_call stored;
};

#define CONSUMER_OF(pointer, member) rt_container_of(pointer, struct consumer, member)

// LEASES

static void lease_prefix_print(struct rt_buf *out, const struct broker_nng_login *login,
                               const struct broker_nng_request *request) {
    rt_buf_append(out, RT_BYTES(login->account->role, strlen(login->account->role) + 1));
    rt_buf_append(out, RT_BYTES(request->topic.data, request->topic.size + 1));
    rt_buf_append(out, RT_BYTES(request->subscription.data, request->subscription.size + 1));
}

// The key is in server->text.
static struct broker_nng_lease *lease_find(struct broker_nng_server *server) {
    struct broker_nng_lease *lease = NULL;
    HASH_FIND(hh, server->leases, server->text.data, server->text.size, lease);
    return lease;
}

static struct holder *lease_holder_acquire(struct consumer *consumer,
                                           const struct rt_nng_route *route) {
    struct holder *holder = NULL;
    assert(route->size > sizeof(uint32_t));
    size_t size = route->size - sizeof(uint32_t);
    HASH_FIND(hh, consumer->holders, route->bytes, size, holder);
    if (!holder) {
        holder = RT_NEW(struct holder);
        holder->route = *route;
        HASH_ADD_KEYPTR(hh, consumer->holders, holder->route.bytes, size, holder);
    }
    holder->lease_count++;
    return holder;
}

static void lease_holder_drop(struct consumer *consumer, struct holder *holder) {
    if (--holder->lease_count) return;
    HASH_DEL(consumer->holders, holder);
    rt_free(holder);
}

static void lease_end(struct broker_nng_lease *lease) {
    struct broker_nng_handle *handle = &lease->consumer->handle;
    HASH_DEL(handle->server->leases, lease);
    lease_holder_drop(lease->consumer, lease->holder);
    handle->account->receives--;
    rt_list_remove(&lease->link);
    rt_timer_cancel(&lease->timer);
    rt_free(lease);
}

static void lease_give_back(struct broker_nng_lease *lease) {
    broker_subscriber_give_back(lease->consumer->subscriber, &lease->id);
    lease_end(lease);
}

static void lease_expire(struct rt_timer *timer) {
    struct broker_nng_lease *lease = rt_container_of(timer, struct broker_nng_lease, timer);
    struct broker_nng_server *server = lease->consumer->handle.server;
    struct holder *holder = lease->holder;
    broker_nng_count(server, BROKER_NNG_LEASES_EXPIRED);
    holder->has_left_several |=
        holder->lease_count > 1 && !rt_nng_can_reply(&server->sockets[RT_NNG_REP], &holder->route);
    if (!holder->has_left_several) return lease_give_back(lease);
    broker_subscriber_give_back_lost(lease->consumer->subscriber, &lease->id);
    lease_end(lease);
}

// A message that comes again while it is leased, as after an unload, gets a new lease.
static void lease_begin(const struct waiter *waiter, const struct broker_message_id *id) {
    struct consumer *consumer = waiter->consumer;
    struct broker_nng_server *server = consumer->handle.server;
    struct rt_buf *key = &server->text;
    rt_buf_clear(key);
    rt_buf_append(key, rt_buf_bytes(&consumer->lease_prefix));
    broker_nng_id_print(key, id);
    struct broker_nng_lease *lease = lease_find(server);
    if (lease) lease_end(lease);
    lease = rt_alloc_zero(1, sizeof(*lease) + key->size);
    lease->consumer = consumer;
    lease->holder = lease_holder_acquire(consumer, broker_nng_call_route(waiter->call));
    lease->id = *id;
    memcpy(lease->key, key->data, key->size);
    HASH_ADD_KEYPTR(hh, server->leases, lease->key, key->size, lease);
    rt_list_push_back(&consumer->leases, &lease->link);
    consumer->handle.account->receives++;
    rt_timer_init(&lease->timer, server->loop, lease_expire, "nng lease");
    rt_timer_after(&lease->timer, waiter->lease_ms * RT_NS_PER_MS);
}

// WAITERS

// Frees the waiter, and returns its call for the caller to end.
static struct broker_nng_call *waiter_remove(struct waiter *waiter) {
    struct broker_nng_call *call = waiter->call;
    waiter->consumer->handle.account->receives--;
    rt_list_remove(&waiter->link);
    rt_timer_cancel(&waiter->timer);
    rt_free(waiter);
    return call;
}

static void waiter_expire(struct rt_timer *timer) {
    broker_nng_call_confirm(waiter_remove(rt_container_of(timer, struct waiter, timer)), "empty");
}

// The message stays in the subscription unless the client acknowledges the id in the error.
static void oversize_message_refuse(struct broker_nng_call *call,
                                    const struct broker_message_id *id) {
    struct rt_buf text = {0};
    broker_nng_id_print(&text, id);
    broker_nng_call_refuse(call, "too-large",
                           "id=%.*s is larger than geminga.maxExpandedMessageSize; ack skips it",
                           (int)text.size, (const char *)text.data);
    rt_buf_fini(&text);
}

static void waiter_serve(struct waiter *waiter, const struct broker_message *message) {
    struct consumer *consumer = waiter->consumer;
    const struct broker_message_id id = message->id;
    bool acks_at_once = waiter->acks_at_once && !message->is_too_large;
    if (!acks_at_once) lease_begin(waiter, &id);
    if (message->is_too_large) return oversize_message_refuse(waiter_remove(waiter), &id);
    broker_nng_call_deliver(waiter_remove(waiter), message);
    if (acks_at_once) broker_subscriber_ack(consumer->subscriber, &id, NULL);
}

static void waiters_serve(struct consumer *consumer);

static void on_memory_available(struct rt_account_wait *room) {
    waiters_serve(CONSUMER_OF(room, room));
}

// Excludes the consumer's own messages. Otherwise a very large message would wait for the memory
// that it occupies itself.
static bool lacks_memory(const struct consumer *consumer, const struct rt_budget *flight) {
    return rt_budget_is_tight_without(
        flight, broker_subscriber_held_bytes(consumer->subscriber) + consumer->begun_bytes);
}

// Each reply is a copy of its message, which takes memory until the peer has read it.
static void waiters_serve(struct consumer *consumer) {
    struct rt_loop *loop = consumer->handle.server->loop;
    struct rt_account *memory = consumer->handle.account->memory;
    rt_list_each_safe (node, &consumer->waiters) {
        struct waiter *waiter = rt_container_of(node, struct waiter, link);
        if (!broker_nng_call_has_peer(waiter->call)) {
            broker_nng_call_abandon(waiter_remove(waiter));
            continue;
        }
        if (lacks_memory(consumer, rt_flight_budget(loop, memory)))
            return rt_account_await_memory(memory, loop, &consumer->room, on_memory_available);
        const struct broker_message *message = broker_subscriber_pop(consumer->subscriber);
        while (message && message->is_damaged)
            message = broker_subscriber_pop(consumer->subscriber);
        consumer->begun_bytes = 0;
        if (!message) return;
        waiter_serve(waiter, message);
        consumer->begun_bytes = broker_subscriber_release(consumer->subscriber);
    }
}

// CONSUMERS

static void on_subscriber_ended(struct broker_subscriber_owner *owner,
                                const struct broker_handle_result *result) {
    broker_nng_handle_close(&CONSUMER_OF(owner, owner)->handle, result);
}

static void on_messages_arrived(struct broker_subscriber_owner *owner) {
    struct consumer *consumer = CONSUMER_OF(owner, owner);
    if (consumer->is_open) waiters_serve(consumer);
}

static void on_subscriber_opened(struct broker_subscriber_owner *owner,
                                 const struct broker_handle_result *result) {
    struct consumer *consumer = CONSUMER_OF(owner, owner);
    if (result->status) return on_subscriber_ended(owner, result);
    consumer->is_open = true;
    rt_list_each (node, &consumer->waiters) {
        struct waiter *waiter = rt_container_of(node, struct waiter, link);
        rt_timer_after(&waiter->timer, waiter->wait_ms * RT_NS_PER_MS);
    }
    waiters_serve(consumer);
}

static bool consumer_is_busy(struct broker_nng_handle *handle) {
    const struct consumer *consumer = CONSUMER_OF(handle, handle);
    return !rt_list_is_empty(&consumer->waiters) || !rt_list_is_empty(&consumer->leases) ||
           consumer->ack_count;
}

static void consumer_close(struct broker_nng_handle *handle,
                           const struct broker_handle_result *result) {
    struct consumer *consumer = CONSUMER_OF(handle, handle);
    rt_list_each_safe (node, &consumer->waiters)
        broker_nng_call_fail(waiter_remove(rt_container_of(node, struct waiter, link)), result);
    rt_list_each_safe (node, &consumer->leases)
        lease_end(rt_container_of(node, struct broker_nng_lease, link));
    rt_account_wait_cancel(&consumer->room);
    rt_buf_fini(&consumer->lease_prefix);
    broker_subscriber_close(consumer->subscriber, &handle->closed);
    assert(consumer->ack_count == 0);
}

static const struct broker_nng_handle_kind shared_kind = {
    "shared", sizeof(struct consumer), CONSUMER_IDLE_MS, consumer_is_busy, consumer_close};
static const struct broker_nng_handle_kind failover_kind = {
    "failover", sizeof(struct consumer), CONSUMER_IDLE_MS, consumer_is_busy, consumer_close};
static const struct broker_nng_handle_kind compacted_kind = {
    "compacted", sizeof(struct consumer), CONSUMER_IDLE_MS, consumer_is_busy, consumer_close};

static const struct broker_nng_handle_kind *kind_of(const struct broker_nng_request *request) {
    if (request->reads_compacted) return &compacted_kind;
    return request->is_failover ? &failover_kind : &shared_kind;
}

static void consumer_open(struct consumer *consumer, const struct broker_nng_login *login) {
    struct broker_nng_server *server = consumer->handle.server;
    const struct broker_nng_request *request = &server->request;
    const char *const topics[] = {(const char *)request->topic.data};
    // Asks for batch indexes as stored, not renumbered by a filter. An id lacks its batch's size,
    // so its index must name the same message under every filter.
    const struct proto_pulsar_property indexes = {RT_BYTES_LITERAL("queue.indexes"),
                                                  RT_BYTES_LITERAL("stored")};
    const struct broker_subscriber_options options = {
        .topics = topics,
        .topic_count = 1,
        .subscription = (const char *)request->subscription.data,
        .type = request->is_failover ? BROKER_SUB_FAILOVER : BROKER_SUB_SHARED,
        .start = request->starts_at_latest ? BROKER_START_LATEST : BROKER_START_EARLIEST,
        .reads_compacted = request->reads_compacted,
        .name = "nng",
        .credits = CREDITS,
        .message_bytes_max = (size_t)server->service->config->expanded_max,
        .properties = &indexes,
        .properties_count = 1,
        .ack_delay_ms = 1,
        .acks_within_batches = true};
    rt_list_init(&consumer->waiters);
    rt_list_init(&consumer->leases);
    lease_prefix_print(&consumer->lease_prefix, login, request);
    consumer->owner = (struct broker_subscriber_owner){.opened = on_subscriber_opened,
                                                       .arrived = on_messages_arrived,
                                                       .ended = on_subscriber_ended};
    consumer->subscriber =
        broker_subscriber_open(server->service, &login->user, &options, &consumer->owner);
}

// REQUESTS

void broker_nng_receive(struct broker_nng_server *server, struct broker_nng_call *call,
                        const struct broker_nng_login *login) {
    const struct broker_nng_request *request = &server->request;
    if (login->account->receives >= broker_nng_account_limit(login->account, RECEIVES_MAX))
        return broker_nng_call_refuse(call, "busy", "too many messages are not acknowledged");
    bool is_new = false;
    struct broker_nng_handle *handle = broker_nng_handle_find_or_add(
        server, kind_of(request), login, request->topic, request->subscription, &is_new);
    if (!handle) return broker_nng_call_refuse_handle(call);
    struct consumer *consumer = CONSUMER_OF(handle, handle);
    if (is_new) consumer_open(consumer, login);
    struct waiter *waiter = RT_NEW(struct waiter);
    *waiter = (struct waiter){.consumer = consumer,
                              .call = call,
                              .wait_ms = request->wait_ms,
                              .lease_ms = request->lease_ms,
                              .acks_at_once = request->acks_at_once};
    rt_timer_init(&waiter->timer, server->loop, waiter_expire, "nng wait");
    rt_list_push_back(&consumer->waiters, &waiter->link);
    handle->account->receives++;
    if (!consumer->is_open) return;
    rt_timer_after(&waiter->timer, waiter->wait_ms * RT_NS_PER_MS);
    waiters_serve(consumer);
}

static void on_ack_stored(struct broker_handle_call *stored,
                          const struct broker_handle_result *result) {
    struct ack *ack = rt_container_of(stored, struct ack, stored);
    if (result->status == BROKER_HANDLE_OK)
        broker_nng_call_confirm(ack->call, "ok");
    else
        broker_nng_call_refuse(ack->call, "unconfirmed", "the message may be delivered again: %s",
                               result->why);
    ack->consumer->ack_count--;
    ack->consumer->handle.server->acks_under_way--;
    broker_nng_stop_wake(ack->consumer->handle.server);
    rt_free(ack);
}

void broker_nng_ack_or_nack(struct broker_nng_server *server, struct broker_nng_call *call,
                            const struct broker_nng_login *login) {
    const struct broker_nng_request *request = &server->request;
    rt_buf_clear(&server->text);
    lease_prefix_print(&server->text, login, request);
    rt_buf_append(&server->text, request->id);
    struct broker_nng_lease *lease = lease_find(server);
    if (!lease)
        return broker_nng_call_refuse(call, "no-lease",
                                      "this broker has no lease for that id: the message is "
                                      "acknowledged already, or will be delivered again");
    struct consumer *consumer = lease->consumer;
    consumer->handle.used_ns = rt_loop_now(server->loop);
    if (request->verb == BROKER_NNG_NACK) {
        lease_give_back(lease);
        return broker_nng_call_confirm(call, "ok");
    }
    struct ack *ack = RT_NEW(struct ack);
    *ack = (struct ack){.consumer = consumer, .call = call, .stored.done = on_ack_stored};
    consumer->ack_count++;
    server->acks_under_way++;
    broker_subscriber_ack(consumer->subscriber, &lease->id, &ack->stored);
    lease_end(lease);
}
