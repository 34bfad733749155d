#include "tests/sim/kafka/client.h"

#include "proto/kafka/groups.h"

enum { TIMEOUT_MS = 100000, TRIES_MAX = 600, PAUSE_MS = 100 };

struct sending {
    struct sim_kafka_client *client;
    const struct proto_kafka_api *api;
    int version;
    const void *request;
};

// IN THE CLIENT'S NODE

static void on_answered(struct sim_kafka_link *link, void *response) {
    struct sim_kafka_client *self = rt_container_of(link, struct sim_kafka_client, link);
    cr_assert_lt(self->received_count - self->read_count, SIM_KAFKA_PENDING_MAX);
    self->unread[self->received_count++ % SIM_KAFKA_PENDING_MAX] = response;
    self->has_news = true;
}

static void on_lost(struct sim_kafka_link *link, rt_err why) {
    struct sim_kafka_client *self = rt_container_of(link, struct sim_kafka_client, link);
    self->why = why;
    self->has_news = true;
}

static void send_run(void *argument) {
    const struct sending *sending = argument;
    struct sim_kafka_client *self = sending->client;
    if (!self->link.loop) {
        self->link = (struct sim_kafka_link){.loop = cluster.user_loop,
                                             .arena = &self->responses,
                                             .timeout_ms = TIMEOUT_MS,
                                             .answered = on_answered,
                                             .lost = on_lost};
    }
    sim_kafka_link_dial(&self->link, cluster.brokers[self->broker].host);
    sim_kafka_link_send(&self->link, sending->api, sending->version, sending->request);
}

static void close_run(void *argument) {
    struct sim_kafka_client *self = argument;
    sim_kafka_link_drop(&self->link);
    rt_arena_fini(&self->responses);
}

// IN THE TEST

void sim_kafka_send(struct sim_kafka_client *client, const struct proto_kafka_api *api, int version,
                    const void *request) {
    cluster_run(cluster.user_loop, send_run, &(struct sending){client, api, version, request});
}

bool sim_kafka_has_response(const struct sim_kafka_client *client) {
    return client->read_count < client->received_count;
}

void *sim_kafka_receive(struct sim_kafka_client *client) {
    if (!sim_kafka_has_response(client) && sim_kafka_link_pending(&client->link)) {
        client->has_news = false;
        cluster_await(&client->has_news);
    }
    if (!sim_kafka_has_response(client)) return NULL;
    return client->unread[client->read_count++ % SIM_KAFKA_PENDING_MAX];
}

void sim_kafka_close(struct sim_kafka_client *client) {
    cluster_run(cluster.user_loop, close_run, client);
    rt_arena_fini(&client->arena);
    *client = (struct sim_kafka_client){.broker = client->broker};
}

// If no running broker has this host, waits a little and chooses the next broker.
static bool broker_choose(struct sim_kafka_client *client, struct rt_bytes host) {
    for (unsigned i = 0; i < CLUSTER_BROKERS_MAX; i++) {
        const struct cluster_broker *broker = &cluster.brokers[i];
        if (!broker->is_serving || !rt_bytes_equal(host, rt_bytes_of(broker->host))) continue;
        client->broker = i;
        return true;
    }
    client->broker = (client->broker + 1) % CLUSTER_BROKERS;
    cluster_pass_ms(PAUSE_MS);
    return false;
}

void sim_kafka_find_leader(struct sim_kafka_client *client, struct sim_kafka_partition partition) {
    const void *request = sim_kafka_metadata(&client->arena, partition.topic, true);
    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        const struct proto_kafka_metadata_response *response =
            SIM_KAFKA_CALL(client, metadata, 8, request);
        struct rt_bytes host = {0};
        if (response) host = sim_kafka_leader_host(response, partition.index);
        if (broker_choose(client, host)) return;
    }
    cr_assert_fail("partition %d of %s has no leader", partition.index, partition.topic);
}

void sim_kafka_find_coordinator(struct sim_kafka_client *client, enum sim_kafka_coordinator type,
                                const char *key) {
    const struct proto_kafka_find_coordinator_request request = {.key = rt_bytes_of(key),
                                                                 .key_type = (int8_t)type};
    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        const struct proto_kafka_find_coordinator_response *response =
            SIM_KAFKA_CALL(client, find_coordinator, 2, &request);
        if (broker_choose(client, response ? response->host : RT_BYTES(NULL, 0))) return;
    }
    cr_assert_fail("%s has no coordinator", key);
}
