#include "client/coordinator_request.h"

#include <stdio.h>

#define ASSIGNMENT "persistent://pulsar/system/transaction_coordinator_assign"

static void on_attempt_timer(struct rt_timer *timer);

static void command_fill(void *owner, uint64_t request_id, struct proto_pulsar_command *command) {
    struct client_coordinator_request *self = owner;
    if (!self->connects) return self->fill(self, request_id, command);
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST,
        .tc_connect = {.request_id = request_id, .tc_id = self->coordinator}};
}

static bool is_retriable(client_result result) {
    return client_result_passes(result) ||
           result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TRANSACTION_COORDINATOR_NOT_FOUND;
}

// If the coordinator is not loaded, sends it a connect request and then retries. Any client's first
// request may need this.
static void on_coordinator_answer(void *owner, client_result result, const char *why,
                                  const struct proto_pulsar_command *answer) {
    struct client_coordinator_request *self = owner;
    bool has_connected = self->connects && !result;
    bool is_unloaded =
        result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TRANSACTION_COORDINATOR_NOT_FOUND;
    uint64_t now_ns = rt_loop_now(self->client->loop), wait_ns = 0;
    if (!has_connected && !is_retriable(result)) return self->done(self, result, why, answer);
    // Backs off, except the first time that the coordinator is found unloaded. One that was loaded
    // before is moving, or cannot store anything now.
    if (result && (self->connects || !is_unloaded || self->was_loaded))
        wait_ns = client_backoff_ns(self->client, ++self->failures);
    // If the last step only loaded the coordinator, the request itself was not carried out.
    if (now_ns + wait_ns >= self->deadline_ns && has_connected)
        return self->done(self, CLIENT_TIMED_OUT,
                          "the transaction coordinator was not ready in time", NULL);
    if (now_ns + wait_ns >= self->deadline_ns) return self->done(self, result, why, NULL);
    self->connects = !has_connected;
    self->was_loaded |= has_connected;
    rt_timer_after(&self->timer, wait_ns);
}

static const struct client_topic_request_events events = {.fill = command_fill,
                                                          .done = on_coordinator_answer};

static void on_attempt_timer(struct rt_timer *timer) {
    struct client_coordinator_request *self =
        rt_container_of(timer, struct client_coordinator_request, timer);
    client_topic_request_send(self->client, self->assigned, &events, self);
}

void client_coordinator_ask(struct client *client, uint64_t coordinator,
                            struct client_coordinator_request *self) {
    self->client = client;
    self->coordinator = coordinator;
    self->connects = self->was_loaded = false;
    self->failures = 0;
    self->deadline_ns =
        rt_loop_now(client->loop) + client->options.operation_timeout_ms * RT_NS_PER_MS;
    snprintf(self->assigned, sizeof(self->assigned), ASSIGNMENT "-partition-%llu",
             (unsigned long long)coordinator);
    rt_timer_init(&self->timer, client->loop, on_attempt_timer, "client.coordinator");
    on_attempt_timer(&self->timer);
}

// CHOOSING

static void count_request_fill(struct client_retried_request *retried,
                               struct proto_pulsar_command *command) {
    client_partitions_request(retried, ASSIGNMENT, false, command);
}

static void on_coordinator_count_read(struct client_retried_request *retried,
                                      const struct client_response *response) {
    struct client_coordinator_request *self =
        rt_container_of(retried, struct client_coordinator_request, count);
    struct client *client = self->client;
    uint32_t count = 0;
    client_result result = client_partitions_of(response, &count);
    if (result) return self->done(self, result, response->text, NULL);
    if (!count)
        return self->done(self, CLIENT_INVALID, "the cluster has no transaction coordinators",
                          NULL);
    client->coordinators = count;
    client_coordinator_choose(client, self);
}

void client_coordinator_choose(struct client *client, struct client_coordinator_request *self) {
    self->client = client;
    if (client->coordinators)
        client_coordinator_ask(client, client->next_coordinator++ % client->coordinators, self);
    else
        client_retried_start(&self->count, client, count_request_fill, on_coordinator_count_read);
}
