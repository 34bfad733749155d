// The WebSocket of a consumer or reader: delivers messages and takes acknowledgements.
//
// `room` is the number of messages that may be delivered now. It begins with receiverQueueSize, and
// each acknowledgement adds one. With pullMode it begins with 0, and permits add to it.
#include <string.h>

#include "broker/listeners/websocket/delivered.h"
#include "broker/listeners/websocket/messages.h"
#include "broker/listeners/websocket/query.h"
#include "broker/listeners/websocket/session.h"
#include "broker/service/handles/subscriber.h"
#include "runtime/log.h"
#include "runtime/machine.h"
#include "runtime/text/base64.h"

// Messages that the client cannot take yet wait in this broker's memory, so only a few are
// prefetched, whatever receiverQueueSize is.
enum { QUEUE_MAX = 1000, PREFETCH_MAX = 50, TOPICS_MAX = 1000, ACK_TIMEOUT_MIN_MS = 1000 };

// A socket prefetches up to QUEUE_BYTES, but only one message once its role holds a sixteenth of
// the memory budget. At a quarter, the role's sockets that hold more than SMALL_BYTES are closed.
//
// A role's deliveries wait once they have taken TURN_MS of a turn. While memory is short they slow
// down to 12 MB a second. They must not stop, since they free prefetched messages.
enum { QUEUE_BYTES = 1 << 20, SMALL_BYTES = 64 << 10, TURN_MS = 5, SHORT_NS_PER_BYTE = 80 };

// A broker that does not answer a request to unsubscribe must not hold up this broker's shutdown.
enum { UNSUBSCRIBE_MS = 5000 };

// A larger payload is sent in fragments, between which other tenants get their turns. The size is a
// multiple of three, so that only the last fragment has Base64's padding.
enum { FRAGMENT_BYTES = 192 << 10 };

// A message of which fragments were sent.
struct unfinished {
    struct rt_slice payload;  // held; empty: there is no such message
    size_t sent;
    struct rt_buf tail;
    struct rt_charge charge;  // the text that is not yet in the socket's output
    unsigned end_requests;    // isEndOfTopic, answered behind the message
};

struct consumer {
    struct websocket_session session;
    struct rt_account_wait turn;
    struct broker_subscriber_owner owner;
    struct broker_subscriber *subscriber;
    struct broker_handle_call unsubscribe;
    struct websocket_delivered *delivered;  // not of readers
    struct unfinished unfinished;
    int64_t room;
    bool is_reader, pulls, is_unsubscribing;
    uint64_t ack_timeout_ns;  // 0: none
    struct rt_timer ack_timer;
    struct rt_timer later;     // delivers what had to wait
    struct rt_timer timeout;   // closes the subscriber after the socket has ended
    bool has_left_out;         // a message that was too large was logged
};

static struct consumer *consumer_of(struct websocket_connection *conn) {
    return rt_container_of(conn, struct consumer, session.conn);
}

// ACKNOWLEDGEMENT TIMEOUTS

static void ack_timer_arm(struct consumer *self) {
    if (!self->ack_timeout_ns || !self->delivered || rt_timer_is_armed(&self->ack_timer)) return;
    rt_timer_at(&self->ack_timer, self->delivered->since_ns + self->ack_timeout_ns);
}

static void messages_deliver(struct consumer *self);

static void on_ack_timer(struct rt_timer *timer) {
    struct consumer *self = rt_container_of(timer, struct consumer, ack_timer);
    uint64_t until_ns = rt_loop_now(self->session.conn.loop) - self->ack_timeout_ns;
    struct broker_message_id id;
    while (websocket_delivered_pop_expired(&self->delivered, until_ns, &id)) {
        if (!self->pulls) self->room++;
        broker_subscriber_give_back(self->subscriber, &id);
    }
    messages_deliver(
        self);  // a dead letter does not come again, and leaves room for another message
}

// DELIVERY

static struct rt_budget *budget_of(const struct consumer *self) {
    return rt_flight_budget(self->session.conn.loop, self->session.account);
}

static bool memory_is_short(const struct consumer *self) {
    return rt_budget_is_tight(budget_of(self));
}

static bool delivery_postpone_if_paced(struct consumer *self) {
    struct websocket_role *role = self->session.role;
    uint64_t turn_ns = rt_loop_now(self->session.conn.loop);
    if (role->turn_ns != turn_ns) role->spent_ns = 0;
    role->turn_ns = turn_ns;
    bool is_early = role->paced_ns > turn_ns + TURN_MS * RT_NS_PER_MS && memory_is_short(self);
    if (!is_early && role->spent_ns < TURN_MS * RT_NS_PER_MS) return false;
    if (!rt_timer_is_armed(&self->later))
        rt_timer_at(&self->later, is_early ? role->paced_ns : turn_ns + 2 * role->spent_ns);
    return true;
}

// Skips a message that is too large. A subscription keeps it for other consumers. A reader would
// never know that it has missed one, so it is closed, and may resume after the id.
static void too_large_message_skip(struct consumer *self, const struct broker_message *message) {
    struct rt_buf reason = {0};
    if (!self->has_left_out)
        rt_log_warn("websocket",
                    "a message is larger than geminga.maxExpandedMessageSize and stays "
                    "unacknowledged topic=%s entry=%lld:%lld",
                    message->topic, (long long)message->id.ledger, (long long)message->id.entry);
    self->has_left_out = true;
    if (!self->is_reader) return;
    rt_buf_print(&reason, "A message is too large: ");
    websocket_id_print(&message->id, &reason);
    rt_buf_append(&reason, RT_BYTES("", 1));
    websocket_connection_send_close(&self->session.conn, WEBSOCKET_TOO_BIG,
                                    (const char *)reason.data);
    rt_buf_fini(&reason);
}

static void end_of_topic_reply(struct consumer *self) {
    self->unfinished.end_requests += self->unfinished.payload.size != 0;
    if (self->unfinished.payload.size) return;
    bool is_at_end = broker_subscriber_is_at_end(self->subscriber);
    websocket_connection_send(&self->session.conn,
                              is_at_end ? RT_BYTES_LITERAL("{\"endOfTopic\":true}")
                                        : RT_BYTES_LITERAL("{\"endOfTopic\":false}"));
}

static void unfinished_message_clear(struct unfinished *message) {
    rt_slice_drop(&message->payload);
    rt_buf_fini(&message->tail);
    rt_charge_end(&message->charge);
    *message = (struct unfinished){0};
}

static size_t unfinished_message_charge(struct consumer *self) {
    struct unfinished *message = &self->unfinished;
    size_t bytes = (message->payload.size - message->sent) / 3 * 4 + message->tail.capacity;
    rt_charge_set(&message->charge, budget_of(self), bytes);
    return bytes;
}

// Appends the next part of the payload to `text`, and sends both.
static void fragment_send(struct consumer *self, struct rt_buf *text) {
    struct unfinished *message = &self->unfinished;
    struct rt_bytes part = rt_bytes_skip(rt_slice_bytes(message->payload), message->sent);
    if (part.size > FRAGMENT_BYTES) part.size = FRAGMENT_BYTES;
    message->sent += part.size;
    rt_base64_encode(part, false, text);
    if (message->sent < message->payload.size) {
        websocket_connection_send_part(&self->session.conn, rt_buf_bytes(text));
        (void)unfinished_message_charge(self);
        return;
    }
    rt_buf_append(text, rt_buf_bytes(&message->tail));
    websocket_connection_send(&self->session.conn, rt_buf_bytes(text));
    unsigned requests = message->end_requests;
    unfinished_message_clear(message);
    while (requests--) end_of_topic_reply(self);
}

// Returns the size of the whole text.
static size_t text_send(struct consumer *self, const struct broker_message *message,
                        struct rt_buf *text) {
    if (message->payload.size <= FRAGMENT_BYTES) {
        websocket_message_print(message, text);
        websocket_connection_send(&self->session.conn, rt_buf_bytes(text));
        return text->size;
    }
    self->unfinished.payload = rt_slice_hold(message->payload);
    websocket_message_print_tail(message, &self->unfinished.tail);
    size_t size = unfinished_message_charge(self);
    websocket_message_print_head(message, text);
    fragment_send(self, text);
    return size;
}

static void message_send(struct consumer *self, const struct broker_message *message,
                         struct rt_buf *text) {
    struct websocket_connection *conn = &self->session.conn;
    if (message->is_damaged) return;
    if (message->is_too_large) return too_large_message_skip(self, message);
    self->room--;
    if (!self->is_reader)
        websocket_delivered_add(&self->delivered, &message->id, rt_loop_now(conn->loop));
    size_t size = text_send(self, message, text);
    if (!memory_is_short(self)) return;
    struct websocket_role *role = self->session.role;
    if (role->paced_ns < role->turn_ns) role->paced_ns = role->turn_ns;
    role->paced_ns += size * SHORT_NS_PER_BYTE;
}

static void role_held_bytes_enforce_limit(struct consumer *self) {
    size_t held = self->session.role->held_bytes, limit = budget_of(self)->limit_bytes;
    broker_subscriber_set_queue_bytes(self->subscriber, held > limit / 16 ? 0 : QUEUE_BYTES);
    if (held > limit / 4 && broker_subscriber_held_bytes(self->subscriber) > SMALL_BYTES)
        websocket_connection_end(&self->session.conn, WEBSOCKET_TRY_LATER,
                                 "The WebSockets of this role hold too many unread messages");
}

// Sends a message or a fragment. Returns false if there is none, or it has to wait.
static bool next_message_or_fragment_send(struct consumer *self, struct rt_buf *text) {
    struct websocket_connection *conn = &self->session.conn;
    rt_buf_clear(text);
    if (!websocket_connection_may_send(conn)) return false;
    if (self->unfinished.payload.size) {
        fragment_send(self, text);
        return true;
    }
    if (self->room <= 0 || websocket_connection_is_full(conn) || delivery_postpone_if_paced(self))
        return false;
    const struct broker_message *message = broker_subscriber_pop(self->subscriber);
    if (!message) return false;
    message_send(self, message, text);
    (void)broker_subscriber_release(self->subscriber);
    return true;
}

// Returns false if the tenant's turn has ended first.
static bool messages_send(struct consumer *self) {
    struct websocket_connection *conn = &self->session.conn;
    struct rt_buf text = {0};
    bool yields = false;
    uint64_t began_ns = rt_loop_clock(conn->loop);
    while (!yields && next_message_or_fragment_send(self, &text)) {
        uint64_t ended_ns = rt_loop_clock(conn->loop);
        self->session.role->spent_ns += ended_ns - began_ns;
        began_ns = ended_ns;
        yields = rt_account_should_yield(self->session.account, conn->loop);
    }
    rt_buf_fini(&text);
    return !yields;
}

static void on_account_turn(struct rt_account_wait *wait);

static void messages_deliver(struct consumer *self) {
    struct rt_account *account = self->session.account;
    struct rt_loop *loop = self->session.conn.loop;
    if (self->session.phase != WEBSOCKET_OPEN) return;
    bool has_turn = rt_account_work_begin(account, loop), is_done = has_turn && messages_send(self);
    if (has_turn) rt_account_work_end(account, loop);
    if (!is_done) rt_account_await_turn(account, loop, &self->turn, on_account_turn);
    role_held_bytes_enforce_limit(self);
    ack_timer_arm(self);
}

static void on_account_turn(struct rt_account_wait *wait) {
    messages_deliver(rt_container_of(wait, struct consumer, turn));
}

static void on_delivery_resume_timer(struct rt_timer *timer) {
    messages_deliver(rt_container_of(timer, struct consumer, later));
}

static void on_messages_arrived(struct broker_subscriber_owner *owner) {
    messages_deliver(rt_container_of(owner, struct consumer, owner));
}

static void on_drained(struct websocket_connection *conn) {
    messages_deliver(consumer_of(conn));
}

// COMMANDS

// An id from an earlier connection is acknowledged, unless it names a message within a batch: a
// filter may have renumbered that batch. A negative acknowledgement of such an old id has no
// effect, because the broker has already redelivered the message.
static void acknowledge(struct consumer *self, struct broker_message_id id, bool is_negative) {
    bool is_known = websocket_delivered_remove(&self->delivered, &id);
    if (!is_known && id.partition > 0) id.source = (uint32_t)id.partition;
    if (!self->pulls) self->room++;
    bool is_whole = id.batch_index < 0 || (id.batch_index == 0 && id.batch_size == 1);
    if (!is_known && (is_negative || !is_whole)) return;
    if (is_negative)
        broker_subscriber_give_back_later(self->subscriber, &id);
    else
        broker_subscriber_ack(self->subscriber, &id, NULL);
}

static void on_unsubscribed(struct broker_handle_call *call,
                            const struct broker_handle_result *result) {
    struct consumer *self = rt_container_of(call, struct consumer, unsubscribe);
    self->is_unsubscribing = false;
    if (rt_timer_is_armed(&self->timeout)) rt_timer_after(&self->timeout, 0);
    if (self->session.phase == WEBSOCKET_CLOSING) return;
    if (result->status) websocket_session_fail(&self->session, WEBSOCKET_BAD_JSON);  // as in Pulsar
}

static void unsubscribe(struct consumer *self) {
    if (self->is_unsubscribing) return;
    self->is_unsubscribing = true;
    self->unsubscribe.done = on_unsubscribed;
    broker_subscriber_unsubscribe(self->subscriber, &self->unsubscribe);
}

// As in Pulsar, an id that is not Base64 causes an internal error.
static void id_refuse(struct consumer *self, const struct websocket_command *command) {
    if (command->has_base64) return websocket_session_fail(&self->session, WEBSOCKET_BAD_JSON);
    websocket_connection_send_close(&self->session.conn, WEBSOCKET_SERVER_ERROR,
                                    "The messageId is missing or not valid Base64");
}

static void consumer_command_handle(struct consumer *self,
                                    const struct websocket_command *command) {
    switch (command->type) {
    case WEBSOCKET_ACK:
    case WEBSOCKET_NEGATIVE_ACK:
        if (!command->has_id) return id_refuse(self, command);
        acknowledge(self, command->id, command->type == WEBSOCKET_NEGATIVE_ACK);
        break;
    case WEBSOCKET_PERMIT:
        if (!command->has_permits)
            return websocket_session_fail(&self->session, WEBSOCKET_BAD_JSON);
        if (self->pulls && command->permits <= INT32_MAX) self->room += command->permits;
        break;
    case WEBSOCKET_UNSUBSCRIBE: return unsubscribe(self);
    case WEBSOCKET_IS_END_OF_TOPIC: return end_of_topic_reply(self);
    }
    messages_deliver(self);
}

static void on_text(struct websocket_connection *conn, struct rt_bytes text) {
    struct consumer *self = consumer_of(conn);
    struct websocket_command command;
    if (websocket_command_parse(text, &command))
        return websocket_session_fail(&self->session, WEBSOCKET_BAD_JSON);
    if (!self->is_reader) return consumer_command_handle(self, &command);
    if (command.type == WEBSOCKET_IS_END_OF_TOPIC) return end_of_topic_reply(self);
    self->room++;
    messages_deliver(self);
}

// LIFE

static void on_subscriber_opened(struct broker_subscriber_owner *owner,
                                 const struct broker_handle_result *result) {
    struct consumer *self = rt_container_of(owner, struct consumer, owner);
    if (websocket_session_opened(&self->session, result)) messages_deliver(self);
}

static void on_subscriber_ended(struct broker_subscriber_owner *owner,
                                const struct broker_handle_result *result) {
    struct consumer *self = rt_container_of(owner, struct consumer, owner);
    websocket_session_ended(&self->session, result);
}

static void on_subscriber_close_timer(struct rt_timer *timer) {
    struct consumer *self = rt_container_of(timer, struct consumer, timeout);
    broker_subscriber_close(self->subscriber, &self->session.closed);
}

static void consumer_close(struct websocket_session *session) {
    struct consumer *self = rt_container_of(session, struct consumer, session);
    rt_timer_cancel(&self->ack_timer);
    rt_timer_cancel(&self->later);
    rt_account_wait_cancel(&self->turn);
    unfinished_message_clear(&self->unfinished);
    // A client may close its socket directly after asking to unsubscribe.
    if (self->is_unsubscribing)
        return rt_timer_after(&self->timeout, UNSUBSCRIBE_MS * RT_NS_PER_MS);
    // Reports the client as lost only if messages were delivered to it: a merely prefetched message
    // cannot have crashed it.
    if (self->delivered && websocket_connection_is_lost(&session->conn))
        return broker_subscriber_close_lost(self->subscriber, &session->closed);
    broker_subscriber_close(self->subscriber, &session->closed);
}

static void consumer_free(struct websocket_session *session) {
    struct consumer *self = rt_container_of(session, struct consumer, session);
    websocket_delivered_clear(&self->delivered);
    rt_free(self);
}

static const struct websocket_session_kind kind = {
    .events = {.text = on_text, .drained = on_drained, .closed = websocket_session_disconnected},
    .close = consumer_close,
    .release = consumer_free};

// PARAMETERS

// In the order of enum broker_subscription_type.
static const char *const types[] = {"Exclusive", "Shared", "Failover", "Key_Shared", NULL};
static const char *const starts[] = {"Latest", "Earliest", NULL};
static const char *const modes[] = {"Durable", "NonDurable", NULL};

static void topics_read(struct websocket_query *query, struct rt_arena *arena,
                        const struct broker_websocket_target *target,
                        struct broker_subscriber_options *options) {
    const char **topics = rt_arena_zero(arena, TOPICS_MAX, sizeof(char *));
    const char *list = websocket_query_text(query, "topics");
    options->pattern = target->topic ? NULL : websocket_query_text(query, "topicsPattern");
    options->topics = topics;
    if (target->topic) topics[options->topic_count++] = target->topic;
    if (target->topic) return;
    if (!list == !options->pattern)
        return websocket_query_fail(query, "Should set topics or topicsPattern, and not both");
    while (list && *list && options->topic_count < TOPICS_MAX) {
        size_t size = strcspn(list, ",");
        topics[options->topic_count++] = rt_arena_text(arena, RT_BYTES(list, size));
        list += size + (list[size] == ',');
    }
    if (list && *list) websocket_query_fail(query, "At most %d topics can be named", TOPICS_MAX);
}

static void dead_letters_read(struct websocket_query *query,
                              struct broker_subscriber_options *options) {
    options->dead_letter_topic = websocket_query_text(query, "deadLetterTopic");
    bool has_policy =
        options->dead_letter_topic || websocket_query_text(query, "maxRedeliverCount");
    int64_t most = websocket_query_int(query, "maxRedeliverCount", 0, INT32_MIN, INT32_MAX);
    if (has_policy && most <= 0) websocket_query_fail(query, "MaxRedeliverCount must be > 0.");
    options->redeliveries_max = (uint32_t)most;
}

static void start_position_read(struct websocket_query *query,
                                struct broker_subscriber_options *options) {
    const char *id = websocket_query_text(query, "messageId");
    options->start = BROKER_START_LATEST;
    if (!id || !*id || strcmp(id, "latest") == 0) return;
    options->start = strcmp(id, "earliest") == 0 ? BROKER_START_EARLIEST : BROKER_START_AFTER_ID;
    if (options->start == BROKER_START_AFTER_ID && websocket_id_parse(id, &options->start_id))
        websocket_query_fail(query, "Invalid messageId %s", id);
}

// The parameters become properties of the consumer, which its topic checks.
static void filter_read(struct websocket_query *query, struct rt_arena *arena,
                        struct broker_subscriber_options *options) {
    static const char *const names[] = {"queue.tags", "queue.filter", "queue.unmatched"};
    enum { NAMES = sizeof(names) / sizeof(names[0]) };
    struct proto_pulsar_property *pairs = rt_arena_zero(arena, NAMES, sizeof(*pairs));
    options->properties = pairs;
    for (size_t i = 0; i < NAMES; i++) {
        const char *value = websocket_query_text(query, names[i]);
        if (value)
            pairs[options->properties_count++] =
                (struct proto_pulsar_property){rt_bytes_of(names[i]), rt_bytes_of(value)};
    }
}

static void options_read(struct consumer *self, struct websocket_query *query,
                         struct broker_subscriber_options *options) {
    int64_t queue = websocket_query_int(query, "receiverQueueSize", QUEUE_MAX, 0, INT32_MAX);
    self->room = queue > QUEUE_MAX ? QUEUE_MAX : queue ? queue : 1;
    options->credits = self->room > PREFETCH_MAX ? PREFETCH_MAX : (uint32_t)self->room;
    options->credits_all = QUEUE_MAX;
    options->name = websocket_query_text(query, self->is_reader ? "readerName" : "consumerName");
    options->reads_compacted = websocket_query_is_true(query, "readCompacted");
    if (self->is_reader) return start_position_read(query, options);
    options->type =
        (enum broker_subscription_type)websocket_query_choice(query, "subscriptionType", types);
    options->acks_within_batches = true;
    options->is_non_durable = websocket_query_choice(query, "subscriptionMode", modes) == 1;
    bool is_earliest = websocket_query_choice(query, "subscriptionInitialPosition", starts) == 1;
    options->start = is_earliest ? BROKER_START_EARLIEST : BROKER_START_LATEST;
    options->priority = (int32_t)websocket_query_int(query, "priorityLevel", 0, 0, INT32_MAX);
    options->give_back_delay_ms =
        (uint64_t)websocket_query_int(query, "negativeAckRedeliveryDelay", 60000, 0, INT32_MAX);
    int64_t timeout_ms = websocket_query_int(query, "ackTimeoutMillis", 0, 0, INT32_MAX);
    if (timeout_ms && timeout_ms < ACK_TIMEOUT_MIN_MS)
        websocket_query_fail(query, "Ack timeout should be greater than 1000 ms");
    self->ack_timeout_ns = (uint64_t)timeout_ms * RT_NS_PER_MS;
    self->pulls = websocket_query_is_true(query, "pullMode");
    dead_letters_read(query, options);
}

struct websocket_session *websocket_consumer_new(const struct websocket_opening *opening,
                                                 struct rt_why *why) {
    const struct broker_websocket_target *target = opening->target;
    const struct rt_http_request *request = opening->request;
    struct broker_subscriber_options options = {.subscription = target->subscription,
                                                .queue_bytes = QUEUE_BYTES,
                                                .message_bytes_max = opening->role->expanded_max,
                                                .all_held_bytes = &opening->role->held_bytes};
    struct websocket_query query = {.request = request, .why = why};
    struct rt_arena arena = {0};
    struct consumer *self = RT_NEW(struct consumer);
    self->is_reader = target->kind == BROKER_WEBSOCKET_READER;
    topics_read(&query, &arena, target, &options);
    options_read(self, &query, &options);
    filter_read(&query, &arena, &options);
    if (query.has_failed) {
        rt_arena_fini(&arena);
        rt_free(self);
        return NULL;
    }
    self->session.kind = &kind;
    if (self->pulls) self->room = 0;
    self->owner = (struct broker_subscriber_owner){.opened = on_subscriber_opened,
                                                   .arrived = on_messages_arrived,
                                                   .ended = on_subscriber_ended};
    rt_timer_init(&self->ack_timer, rt_http_loop(request), on_ack_timer, "websocket.acks");
    rt_timer_init(&self->later, rt_http_loop(request), on_delivery_resume_timer,
                  "websocket.deliver");
    rt_timer_init(&self->timeout, rt_http_loop(request), on_subscriber_close_timer,
                  "websocket.unsubscribe");
    self->subscriber =
        broker_subscriber_open(opening->service, opening->user, &options, &self->owner);
    rt_arena_fini(&arena);
    return &self->session;
}
