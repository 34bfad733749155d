// A checker consumes the transaction checks of one staging topic for one connection, and sends each
// to the client as request 39. It subscribes only if the connection may produce to the topic as
// this group, so other clients neither see half messages nor use up their checks.
#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/halves/state.h"
#include "broker/listeners/rocketmq/read/reading.h"
#include "broker/names/staging_topics.h"
#include "broker/service/handles/subscriber.h"
#include "proto/decimal.h"
#include "runtime/text/decimal.h"

enum { CREDITS = 100 };

struct checker {
    struct rt_list link;  // of its staging topic
    UT_hash_handle hh;    // of its connection, by `staging`
    struct rocketmq_staging *staging;
    struct rocketmq_conn *conn;
    uint64_t round;  // in which the connection was last a producer of the group
    struct broker_permission permission;
    struct broker_grant grant;
    struct broker_subscriber *subscriber;  // NULL: the permission is being checked
    struct broker_subscriber_owner owner;
    bool is_open;
};

static struct checker *checker_of(struct broker_subscriber_owner *owner) {
    return rt_container_of(owner, struct checker, owner);
}

// The next round creates a new checker if the connection is still a producer.
static void checker_free(struct checker *self) {
    struct checker *all = self->conn->states[ROCKETMQ_HALVES];
    HASH_DEL(all, self);
    self->conn->states[ROCKETMQ_HALVES] = all;
    rt_list_remove(&self->link);
    broker_permission_abandon(&self->permission);
    broker_grant_end(&self->grant);
    if (self->subscriber) broker_subscriber_close(self->subscriber, NULL);
    rt_free(self);
}

// CHECKS

static struct rt_bytes property_of(const struct broker_message *message, const char *name) {
    for (size_t i = 0; i < message->properties_count; i++)
        if (rt_bytes_equal(message->properties[i].key, rt_bytes_of(name)))
            return message->properties[i].value;
    return RT_BYTES(NULL, 0);
}

static void request_send(struct checker *self, const struct proto_rocketmq_message *message) {
    char locator[RT_DECIMAL_SIZE], number[RT_DECIMAL_SIZE], id[PROTO_ROCKETMQ_ID_DIGITS];
    struct rt_bytes unique = proto_rocketmq_property(message->properties, "UNIQ_KEY");
    proto_rocketmq_id_encode(self->conn->host, message->locator, id);
    if (!unique.size) unique = RT_BYTES(id, sizeof(id));
    const struct proto_rocketmq_field fields[] = {
        {RT_BYTES_LITERAL("commitLogOffset"), rt_decimal_print(message->locator, locator)},
        {RT_BYTES_LITERAL("tranStateTableOffset"), rt_decimal_print(message->offset, number)},
        {RT_BYTES_LITERAL("msgId"), unique},
        {RT_BYTES_LITERAL("transactionId"), unique},
        {RT_BYTES_LITERAL("offsetMsgId"), RT_BYTES(id, sizeof(id))},
        {RT_BYTES_LITERAL("topic"), message->topic},
        {RT_BYTES_LITERAL("bname"), RT_BYTES_LITERAL(ROCKETMQ_BROKER_NAME)}};
    struct rt_buf body = {0};
    proto_rocketmq_message_encode(message, &body);
    (void)rocketmq_conn_call(
        self->conn,
        (struct proto_rocketmq_header){.code = PROTO_ROCKETMQ_CHECK_TRANSACTION,
                                       .fields = fields,
                                       .field_count = sizeof(fields) / sizeof(fields[0])},
        rt_buf_bytes(&body), NULL);
    rt_buf_fini(&body);
}

// Returns false for the half message of another protocol, which the client could not decide.
static bool check_send(struct checker *self, const struct broker_message *check) {
    struct rt_bytes text = property_of(check, HALF_ID);
    struct rocketmq_half_id id;
    int64_t queue;
    if (!proto_decimal_read(proto_text_take(&text, '-'), &id.locator) ||
        !proto_decimal_read(text, &id.number) || id.number < 0 ||
        rocketmq_half_id_tag(id) != self->staging->tag ||
        !proto_decimal_read(property_of(check, HALF_PARTITION), &queue))
        return false;
    struct rt_buf properties = {0};
    struct proto_rocketmq_message message;
    rocketmq_message_render(self->conn, self->staging->topic, (uint32_t)queue, id.number, check,
                            &properties, &message);
    (void)proto_rocketmq_property_append(&properties, RT_BYTES_LITERAL("TRANSACTION_CHECK_TIMES"),
                                         property_of(check, "half.check"));
    message.properties = rt_buf_bytes(&properties);
    message.locator = id.locator;
    message.system_flags = 0;
    request_send(self, &message);
    rt_buf_fini(&properties);
    return true;
}

// While the client does not read, checks wait for the next round.
static void checks_forward(struct broker_subscriber_owner *owner) {
    struct checker *self = checker_of(owner);
    const struct broker_message *check;
    if (self->conn->is_closed) return checker_free(self);
    while (!rt_conn_is_full(&self->conn->net.stream) &&
           (check = broker_subscriber_pop(self->subscriber))) {
        if (check_send(self, check))
            broker_subscriber_ack(self->subscriber, &check->id, NULL);
        else
            broker_subscriber_give_back_later(self->subscriber, &check->id);
    }
}

// SUBSCRIBING

static void on_subscriber_ended(struct broker_subscriber_owner *owner,
                                const struct broker_handle_result *result) {
    (void)result;
    checker_free(checker_of(owner));
}

static void on_subscriber_opened(struct broker_subscriber_owner *owner,
                                 const struct broker_handle_result *result) {
    if (result->status) return on_subscriber_ended(owner, result);
    checker_of(owner)->is_open = true;
}

static void on_grant_revoked(struct broker_grant *grant) {
    checker_free(rt_container_of(grant, struct checker, grant));
}

static struct broker_access access_of(const struct checker *self) {
    struct broker_access access = broker_topic_access(&self->staging->name, BROKER_OP_WRITE);
    access.is_quiet = true;  // the client has not asked
    return access;
}

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    static const struct broker_handle_user user = {
        .is_permitted = true, .is_broker = true, .client = ROCKETMQ_LISTENER};
    struct checker *self = rt_container_of(permission, struct checker, permission);
    struct rocketmq_conn *conn = self->conn;
    if (err || conn->is_closed) return checker_free(self);
    const struct broker_access access = access_of(self);
    const char *topic = (const char *)self->staging->name.full.data;
    const struct broker_subscriber_options options = {.topics = &topic,
                                                      .topic_count = 1,
                                                      .subscription = BROKER_HALF_CHECKS,
                                                      .type = BROKER_SUB_SHARED,
                                                      .name = rt_conn_peer(&conn->net.stream),
                                                      .expects_topic = true,
                                                      .credits = CREDITS};
    self->grant.revoked = on_grant_revoked;
    broker_grant_watch(&self->grant, &conn->principal, &access);
    self->owner = (struct broker_subscriber_owner){
        .opened = on_subscriber_opened, .arrived = checks_forward, .ended = on_subscriber_ended};
    self->subscriber = broker_subscriber_open(conn->server->service, &user, &options, &self->owner);
}

// ROUNDS

static void producer_checker_ensure(struct rocketmq_conn *conn, struct rocketmq_staging *staging) {
    if (conn->is_closed) return;
    struct checker *all = conn->states[ROCKETMQ_HALVES], *self = NULL;
    HASH_FIND_PTR(all, (const void *)&staging, self);
    if (!self) {
        self = RT_NEW(struct checker);
        self->staging = staging;
        self->conn = conn;
        rt_list_push_back(&staging->checkers, &self->link);
        HASH_ADD_KEYPTR(hh, all, (const void *)&self->staging, sizeof(void *), self);
        conn->states[ROCKETMQ_HALVES] = all;
        const struct broker_access access = access_of(self);
        broker_permission_check(&self->permission, &conn->principal, &access,
                                on_permission_checked);
    }
    self->round = rocketmq_halves_of(conn->server)->round;
}

void rocketmq_checkers_update(struct rocketmq_halves *self, struct rocketmq_staging *staging) {
    struct rocketmq_roster *roster =
        rocketmq_roster_find(self->server, rocketmq_roster_key(self->server, staging->space,
                                                               ROCKETMQ_PRODUCER, staging->group));
    if (roster) {
        rt_list_each (node, &roster->members)
            producer_checker_ensure(rocketmq_member_of(node)->conn, staging);
    }
    rt_list_each_safe (node, &staging->checkers) {
        struct checker *checker = rt_container_of(node, struct checker, link);
        if (checker->round != self->round)
            checker_free(checker);
        else if (checker->is_open)
            checks_forward(&checker->owner);
    }
}

void rocketmq_checkers_end(struct rocketmq_staging *staging) {
    rt_list_each_safe (node, &staging->checkers)
        checker_free(rt_container_of(node, struct checker, link));
}

void rocketmq_checkers_forget_conn(struct rocketmq_conn *conn) {
    while (conn->states[ROCKETMQ_HALVES]) checker_free(conn->states[ROCKETMQ_HALVES]);
}
