#include "broker/mqtt_front/brokers.h"

#include <assert.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "broker/service/rpc/remote_wire.h"
#include "client/topic_request.h"

enum {
    ARENA_CHUNK_SIZE = 256,
    // Lookups give up on a silent broker after at most four of these intervals. That must be sooner
    // than the new owners of its shards stop waiting for claims.
    KEEP_ALIVE_MS = 3000,
};

// An abandoned call runs to its end, because its failure makes the client look the owner up again.
struct sent_call {
    struct rt_list link;
    struct broker_remote_call *call;  // NULL: abandoned
    struct client_topic_request *request;
    const char *topic;
    struct rt_buf encoded;
    struct rt_arena arena;
};

static void sent_call_free(struct sent_call *sent) {
    rt_list_remove(&sent->link);
    rt_buf_fini(&sent->encoded);
    rt_arena_fini(&sent->arena);
    rt_free(sent);
}

static void command_fill(void *owner, uint64_t request_id, struct proto_pulsar_command *command) {
    const struct sent_call *sent = owner;
    *command =
        (struct proto_pulsar_command){.type = PROTO_PULSAR_GET_SCHEMA,
                                      .get_schema = {.request_id = request_id,
                                                     .topic = rt_bytes_of(sent->topic),
                                                     .schema_version = rt_buf_bytes(&sent->encoded),
                                                     .has_schema_version = true}};
}

static const char *failure_explain(struct sent_call *sent, client_result result, const char *why) {
    bool is_denied = result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_AUTHORIZATION_ERROR ||
                     result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_AUTHENTICATION_ERROR;
    if (!is_denied) return why;
    return rt_arena_print(
        &sent->arena,
        "%s; the role of brokerClientAuthenticationPlugin must be in the brokers' superUserRoles",
        why);
}

static void on_response(void *owner, client_result result, const char *why,
                        const struct proto_pulsar_command *response) {
    struct sent_call *sent = owner;
    struct broker_refusal refusal = {.reason = BROKER_REASON_NOT_READY};
    struct rt_bytes answer = {0};
    if (!sent->call) return sent_call_free(sent);
    if (result)
        refusal.why = failure_explain(sent, result, why);
    else if (!response || response->type != PROTO_PULSAR_GET_SCHEMA_RESPONSE ||
             !broker_remote_answer_decode(response->get_schema_response.schema_version,
                                          &sent->arena, &refusal, &answer))
        refusal.why = "The broker does not serve MQTT";
    sent->call->transport = NULL;
    sent->call->done(sent->call, refusal.why ? &refusal : NULL, answer);
    sent_call_free(sent);
}

static void call_start(const struct mqtt_caller *caller, uint32_t shard,
                       struct broker_remote_call *call) {
    static const struct client_topic_request_events events = {command_fill, on_response};
    struct mqtt_brokers *brokers = caller->context;
    struct sent_call *sent = call->transport = RT_NEW(struct sent_call);
    const uint32_t key = RT_BIG_ENDIAN(32, shard);
    struct broker_remote_call keyed = *call;
    keyed.key = RT_BYTES(&key, sizeof(key));
    broker_remote_call_encode(&keyed, &sent->encoded);
    sent->call = call;
    sent->arena.chunk_size = ARENA_CHUNK_SIZE;
    sent->topic = rt_arena_print(&sent->arena, MQTT_SHARDS_TOPIC "-partition-%u", shard);
    rt_list_push_back(&brokers->sent, &sent->link);
    sent->request = client_topic_request_send(brokers->client, sent->topic, &events, sent);
}

static void call_abandon(struct broker_remote_call *call) {
    struct sent_call *sent = call->transport;
    if (sent) sent->call = NULL;
    call->transport = NULL;
}

void mqtt_brokers_open(struct mqtt_brokers *brokers, struct rt_loop *loop,
                       const struct mqtt_host_config *config) {
    struct client_options options = replication_own_client_options(&config->access);
    options.keep_alive_ms = KEEP_ALIVE_MS;
    options.operation_timeout_ms = BROKER_REMOTE_TIMEOUT_MS;
    brokers->caller = (struct mqtt_caller){
        .loop = loop, .start = call_start, .abandon = call_abandon, .context = brokers};
    rt_list_init(&brokers->sent);
    rt_err err = client_open(loop, &options, &brokers->client, NULL);
    assert(!err);
}

void mqtt_brokers_close(struct mqtt_brokers *brokers, struct rt_task *closed) {
    rt_list_each_safe (node, &brokers->sent) {
        struct sent_call *sent = rt_container_of(node, struct sent_call, link);
        assert(!sent->call);
        client_topic_request_cancel(sent->request);
        sent_call_free(sent);
    }
    client_close(brokers->client, closed);
}
