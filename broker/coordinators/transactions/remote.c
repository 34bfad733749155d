#include "broker/coordinators/transactions/remote.h"

#include <stdio.h>
#include <string.h>

#include "broker/coordinators/transactions/assignment.h"
#include "broker/features/replication/cluster_data.h"
#include "runtime/log.h"

enum { INQUIRIES_MAX = 4096 };  // under way at the same time

// After at most two of these intervals, the topics of a silent broker are looked up again.
enum { KEEP_ALIVE_MS = 3000 };

struct txn_remote {
    struct txn_transport transport;
    struct txn_carrier carrier;
    struct rt_loop *loop;
    struct replication_cluster_data data;
    struct rt_arena arena;
    struct rt_why why;       // why there is no client
    struct client *client;   // NULL: it could not be opened
    unsigned sending_count;  // of requests that use the client
    struct rt_task client_closed;
    struct waking *wakings;  // uthash by coordinator
    struct rt_list inquiries;
    unsigned inquiry_count;
    struct rt_task *closed;
};

struct sending {
    struct txn_sending base;
    struct txn_remote *remote;
    void *request;
    struct rt_task failing;  // ends a request that could not be sent
    bool is_cancelled;
};

static void remote_free(struct rt_task *task) {
    struct txn_remote *self = rt_container_of(task, struct txn_remote, client_closed);
    rt_arena_fini(&self->arena);
    rt_defer(self->loop, self->closed);
    rt_free(self);
}

static void remote_maybe_close(struct txn_remote *self) {
    if (!self->closed || self->sending_count || self->client_closed.run) return;
    rt_task_init(&self->client_closed, remote_free, "broker.txn_client");
    if (self->client)
        client_close(self->client, &self->client_closed);
    else
        rt_defer(self->loop, &self->client_closed);
}

// REQUESTS

static void *topic_request_send(void *client, const char *topic,
                                const struct client_topic_request_events *events, void *owner) {
    return client_topic_request_send(client, topic, events, owner);
}

static void topic_request_cancel(void *request) {
    client_topic_request_cancel(request);
}

static void *command_send(const struct txn_remote *self, const char *topic,
                          const struct client_topic_request_events *events, void *owner) {
    return self->carrier.send(self->carrier.context, topic, events, owner);
}

static void notice_request_free(struct sending *sending) {
    struct txn_remote *self = sending->remote;
    rt_free(sending);
    self->sending_count--;
    remote_maybe_close(self);
}

static void notice_request_end(struct sending *sending, const char *failure) {
    struct txn_notice *notice = sending->base.notice;
    notice_request_free(sending);
    txn_sending_done(notice, failure);
}

static void end_txn_command_fill(const struct txn_notice *notice, uint64_t request_id,
                                 struct proto_pulsar_command *command) {
    enum proto_pulsar_txn_action action =
        notice->commits ? PROTO_PULSAR_TXN_COMMIT : PROTO_PULSAR_TXN_ABORT;
    struct rt_bytes topic = rt_bytes_of(notice->topic);
    if (notice->subscription)
        *command = (struct proto_pulsar_command){
            .type = PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION,
            .end_txn_on_subscription = {.request_id = request_id,
                                        .txnid_least_bits = notice->sequence,
                                        .txnid_most_bits = notice->most,
                                        .subscription = {topic, rt_bytes_of(notice->subscription)},
                                        .txn_action = action,
                                        .txnid_least_bits_of_low_watermark =
                                            (uint64_t)notice->low_watermark,
                                        .has_txnid_least_bits = true,
                                        .has_txnid_most_bits = true,
                                        .has_subscription = true,
                                        .has_txn_action = true,
                                        .has_txnid_least_bits_of_low_watermark = true}};
    else
        *command = (struct proto_pulsar_command){
            .type = PROTO_PULSAR_END_TXN_ON_PARTITION,
            .end_txn_on_partition = {.request_id = request_id,
                                     .txnid_least_bits = notice->sequence,
                                     .txnid_most_bits = notice->most,
                                     .topic = topic,
                                     .txn_action = action,
                                     .txnid_least_bits_of_low_watermark =
                                         (uint64_t)notice->low_watermark,
                                     .has_txnid_least_bits = true,
                                     .has_txnid_most_bits = true,
                                     .has_topic = true,
                                     .has_txn_action = true,
                                     .has_txnid_least_bits_of_low_watermark = true}};
}

static void command_fill(void *owner, uint64_t request_id, struct proto_pulsar_command *command) {
    end_txn_command_fill(((const struct sending *)owner)->base.notice, request_id, command);
}

// Returns whether the topic cannot exist, and so has no transaction to end. Clients register topics
// before they use them, so a name may be invalid. One that is too long gets NotAllowedError
// (broker/listeners/pulsar/conn.c).
static bool is_topic_invalid(const char *topic, client_result result) {
    struct rt_buf full = {0};
    if (result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_INVALID_TOPIC_NAME) return true;
    if (result != CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR) return false;
    broker_name_complete(rt_bytes_of(topic), &full);
    bool is_too_long = full.size > BROKER_NAME_MAX;
    rt_buf_fini(&full);
    return is_too_long;
}

static void on_notice_answer(void *owner, client_result result, const char *why,
                             const struct proto_pulsar_command *answer) {
    const struct sending *sending = owner;
    (void)answer;
    char failure[160];
    if (is_topic_invalid(sending->base.notice->topic, result)) result = CLIENT_OK;
    snprintf(failure, sizeof(failure), "%s: %s", client_result_name(result), why);
    notice_request_end(owner, result ? failure : NULL);
}

static const struct client_topic_request_events request_events = {.fill = command_fill,
                                                                  .done = on_notice_answer};

static void failure_report(struct rt_task *task) {
    struct sending *sending = rt_container_of(task, struct sending, failing);
    char failure[sizeof(sending->remote->why.text)];
    if (sending->is_cancelled) return notice_request_free(sending);
    snprintf(failure, sizeof(failure), "%s", sending->remote->why.text);
    notice_request_end(sending, failure);
}

static struct txn_sending *notice_send(struct txn_transport *transport, struct txn_notice *notice) {
    struct txn_remote *self = rt_container_of(transport, struct txn_remote, transport);
    struct sending *sending = RT_NEW(struct sending);
    sending->base.notice = notice;
    sending->remote = self;
    self->sending_count++;
    if (self->client && !self->closed) {
        sending->request = command_send(self, notice->topic, &request_events, sending);
    } else {
        rt_task_init(&sending->failing, failure_report, "broker.txn_sending");
        rt_defer(self->loop, &sending->failing);
    }
    return &sending->base;
}

static void notice_cancel(struct txn_transport *transport, struct txn_sending *base) {
    struct sending *sending = rt_container_of(base, struct sending, base);
    (void)transport;
    sending->is_cancelled = true;
    if (!sending->request) return;  // its task frees it
    sending->remote->carrier.cancel(sending->request);
    notice_request_free(sending);
}

// WAKING COORDINATORS

struct waking {
    uint64_t coordinator;
    UT_hash_handle hh;
    struct txn_remote *remote;
    void *request;
    struct txn_assigned assigned;
};

static void wake_request_free(struct waking *waking) {
    HASH_DEL(waking->remote->wakings, waking);
    rt_free(waking);
}

static void wake_command_fill(void *owner, uint64_t request_id,
                              struct proto_pulsar_command *command) {
    const struct waking *waking = owner;
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST,
        .tc_connect = {.request_id = request_id, .tc_id = waking->coordinator}};
}

static void on_wake_answer(void *owner, client_result result, const char *why,
                           const struct proto_pulsar_command *answer) {
    (void)answer;
    (void)result;  // the next attempt comes soon
    (void)why;
    wake_request_free(owner);
}

static const struct client_topic_request_events waking_events = {.fill = wake_command_fill,
                                                                 .done = on_wake_answer};

void txn_remote_wake(struct txn_remote *self, uint64_t coordinator) {
    struct waking *waking = NULL;
    HASH_FIND(hh, self->wakings, &coordinator, sizeof(coordinator), waking);
    if (waking || !self->client || self->closed) return;
    waking = RT_NEW(struct waking);
    waking->coordinator = coordinator;
    waking->remote = self;
    HASH_ADD(hh, self->wakings, coordinator, sizeof(waking->coordinator), waking);
    txn_assigned_topic(coordinator, &waking->assigned);
    waking->request = command_send(self, waking->assigned.text, &waking_events, waking);
}

// INQUIRIES. A role that is not a superuser gets TransactionNotFound for all transactions of other
// roles. The abort that follows is harmless: it uses the same role, and is refused.

struct inquiry {
    struct rt_list link;
    struct txn_remote *remote;
    void *request;
    struct txn_notice abort;
    struct txn_assigned assigned;
    bool is_unassigned;
    void (*is_open)(void *owner, const struct txn_notice *asked);
    void *owner;
    struct rt_arena arena;
};

static void status_inquiry_free(struct inquiry *inquiry) {
    inquiry->remote->inquiry_count--;
    rt_list_remove(&inquiry->link);
    rt_arena_fini(&inquiry->arena);
    rt_free(inquiry);
}

static void abort_command_fill(void *owner, uint64_t request_id,
                               struct proto_pulsar_command *command) {
    end_txn_command_fill(&((const struct inquiry *)owner)->abort, request_id, command);
}

static void on_abort_answer(void *owner, client_result result, const char *why,
                            const struct proto_pulsar_command *answer) {
    const struct txn_notice *abort = &((const struct inquiry *)owner)->abort;
    (void)answer;
    rt_log_warn("broker",
                "%s a transaction that its coordinator does not know topic=%s subscription=%s "
                "txn=(%llu,%llu) why=\"%s\"",
                result ? "could not abort" : "aborted", abort->topic,
                abort->subscription ? abort->subscription : "", (unsigned long long)abort->most,
                (unsigned long long)abort->sequence, result ? why : "");
    status_inquiry_free(owner);
}

static void status_inquiry_command_fill(void *owner, uint64_t request_id,
                                        struct proto_pulsar_command *command) {
    const struct inquiry *inquiry = owner;
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_ADD_PARTITION_TO_TXN,
        .add_partition_to_txn = {.request_id = request_id,
                                 .txnid_least_bits = inquiry->abort.sequence,
                                 .txnid_most_bits = inquiry->abort.most,
                                 .has_txnid_least_bits = true,
                                 .has_txnid_most_bits = true}};
}

// Aborts the transaction if its coordinator does not know it. Apache's coordinators also answer
// TransactionNotFound if the role is "neither the owner of the transaction nor a super user". That
// counts as open, because without authorization they would accept the abort.
static void on_status_inquiry_answer(void *owner, client_result result, const char *why,
                                     const struct proto_pulsar_command *answer) {
    static const struct client_topic_request_events events = {abort_command_fill, on_abort_answer};
    struct inquiry *inquiry = owner;
    bool is_away =
        result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TRANSACTION_COORDINATOR_NOT_FOUND;
    bool is_unknown = result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TRANSACTION_NOT_FOUND;
    bool is_open = !result || (is_unknown && strstr(why, "neither the owner"));
    (void)answer;
    if (is_open) inquiry->is_open(inquiry->owner, &inquiry->abort);
    if (!is_open && (is_unknown || (is_away && inquiry->is_unassigned))) {
        inquiry->request = command_send(inquiry->remote, inquiry->abort.topic, &events, inquiry);
        return;
    }
    if (is_away) txn_remote_wake(inquiry->remote, inquiry->abort.most);
    status_inquiry_free(inquiry);
}

void txn_remote_inquire_status(struct txn_remote *self, const struct txn_inquiry *asked) {
    static const struct client_topic_request_events events = {status_inquiry_command_fill,
                                                              on_status_inquiry_answer};
    if (!self->client || self->closed || self->inquiry_count >= INQUIRIES_MAX) return;
    struct inquiry *inquiry = RT_NEW(struct inquiry);
    inquiry->remote = self;
    inquiry->is_unassigned = asked->is_unassigned;
    inquiry->is_open = asked->is_open;
    inquiry->owner = asked->owner;
    inquiry->abort =
        (struct txn_notice){.most = asked->most,
                            .sequence = asked->sequence,
                            .low_watermark = -1,
                            .topic = rt_arena_text(&inquiry->arena, rt_bytes_of(asked->topic))};
    if (asked->subscription)
        inquiry->abort.subscription =
            rt_arena_text(&inquiry->arena, rt_bytes_of(asked->subscription));
    self->inquiry_count++;
    rt_list_push_back(&self->inquiries, &inquiry->link);
    txn_assigned_topic(asked->most, &inquiry->assigned);
    inquiry->request = command_send(self, inquiry->assigned.text, &events, inquiry);
}

// CREATION AND END

struct txn_remote *txn_remote_new(struct rt_loop *loop, const struct broker_config *config,
                                  const char *url, const char *url_tls) {
    struct txn_remote *self = RT_NEW(struct txn_remote);
    self->transport = (struct txn_transport){.send = notice_send, .cancel = notice_cancel};
    self->loop = loop;
    rt_list_init(&self->inquiries);
    rt_err err =
        replication_cluster_data_own(url, url_tls, config, &self->arena, &self->data, &self->why);
    struct client_options options = replication_own_client_options(&self->data);
    options.keep_alive_ms = KEEP_ALIVE_MS;
    options.operation_timeout_ms = config->transactions.request_timeout_ms;
    if (!err)
        RT_IGNORE(client_open(loop, &options, &self->client, &self->why));  // requests report it
    self->carrier = (struct txn_carrier){topic_request_send, topic_request_cancel, self->client};
    return self;
}

void txn_remote_set_carrier(struct txn_remote *self, const struct txn_carrier *carrier) {
    self->carrier = *carrier;
}

struct txn_transport *txn_remote_transport(struct txn_remote *self) {
    return &self->transport;
}

void txn_remote_close(struct txn_remote *self, struct rt_task *closed) {
    self->closed = closed;
    while (self->wakings) {
        self->carrier.cancel(self->wakings->request);
        wake_request_free(self->wakings);
    }
    rt_list_each_safe (node, &self->inquiries) {
        struct inquiry *inquiry = rt_container_of(node, struct inquiry, link);
        self->carrier.cancel(inquiry->request);
        status_inquiry_free(inquiry);
    }
    remote_maybe_close(self);
}
