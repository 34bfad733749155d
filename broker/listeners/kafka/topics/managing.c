// Translates between Kafka's requests and those of broker/service/manage.
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/service/topic_cache.h"
#include "proto/kafka/errors.h"

uint32_t kafka_default_partitions(const struct kafka_server *server,
                                  const struct broker_defaults_query *defaults) {
    return defaults->partitions > 1 ? defaults->partitions
                                    : (uint32_t)server->settings->default_partitions;
}

size_t kafka_default_message_bytes(const struct kafka_server *server) {
    size_t wanted = (size_t)server->settings->message_bytes_max;
    size_t most = broker_service_entry_size_max(server->service);
    return wanted < most ? wanted : most;
}

rt_err kafka_message_bytes_check(const struct kafka_server *server, const json_t *patch,
                                 const json_t *present, struct rt_why *why) {
    size_t most = broker_service_entry_size_max(server->service);
    size_t request_max = (size_t)server->settings->request_bytes_max;
    if (request_max < most) most = request_max;
    int64_t wanted = broker_log_configs_read(broker_log_json_property, patch).message_bytes_max;
    if (wanted <= (int64_t)most ||
        wanted == broker_log_configs_read(broker_log_json_property, present).message_bytes_max)
        return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "max.message.bytes can be at most %zu, by the broker's "
                      "geminga.maxEntrySize, maxMessageSize and geminga.kafkaMaxRequestBytes",
                      most);
}

json_t *kafka_new_topic_properties(const struct kafka_server *server) {
    return broker_topic_nonce_new(server->service, BROKER_LOG_NONCE_OF_TIMESTAMPS);
}

int16_t kafka_error_of_manage(enum broker_manage_error error) {
    switch (error) {
    case BROKER_MANAGE_OK: return PROTO_KAFKA_NONE;
    case BROKER_MANAGE_BAD_NAME:
    case BROKER_MANAGE_RESERVED_NAME: return PROTO_KAFKA_INVALID_TOPIC_EXCEPTION;
    case BROKER_MANAGE_MALFORMED:
    case BROKER_MANAGE_INVALID:
    case BROKER_MANAGE_UNSUPPORTED: return PROTO_KAFKA_INVALID_REQUEST;
    case BROKER_MANAGE_BAD_PARTITIONS:
    case BROKER_MANAGE_BAD_GROWTH:
    case BROKER_MANAGE_WRONG_KIND: return PROTO_KAFKA_INVALID_PARTITIONS;
    case BROKER_MANAGE_DENIED: return PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    case BROKER_MANAGE_NOT_FOUND: return PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case BROKER_MANAGE_EXISTS: return PROTO_KAFKA_TOPIC_ALREADY_EXISTS;
    case BROKER_MANAGE_FORBIDDEN:
    case BROKER_MANAGE_LIMIT:
    case BROKER_MANAGE_IN_USE:
    case BROKER_MANAGE_REPLICATED: return PROTO_KAFKA_POLICY_VIOLATION;
    case BROKER_MANAGE_ELSEWHERE:
    case BROKER_MANAGE_CONFLICT:
    case BROKER_MANAGE_BUSY:
    case BROKER_MANAGE_UNAVAILABLE:
    case BROKER_MANAGE_FAILED:
    case BROKER_MANAGE_ERRORS: break;
    }
    return PROTO_KAFKA_REQUEST_TIMED_OUT;
}

struct rt_bytes kafka_message_copy(struct kafka_request *request, const char *message) {
    return message ? rt_arena_copy(&request->arena, rt_bytes_of(message)) : RT_BYTES(NULL, 0);
}

// SEQUENCES

bool kafka_sequence_check_length(struct kafka_request *request, size_t count) {
    if (count <= KAFKA_SEQUENCE_MAX) return true;
    kafka_request_disconnect(request, "an administrative request names too many resources");
    return false;
}

static void sequence_continue(struct rt_task *task) {
    struct kafka_sequence *sequence = rt_container_of(task, struct kafka_sequence, task);
    struct kafka_request *request = sequence->request;
    if (sequence->at == sequence->count) return kafka_request_answer(request);
    if (request->server->is_stopping)
        return kafka_request_disconnect(request, "the broker is stopping");
    sequence->each(request, sequence->at);
}

void kafka_sequence_start(struct kafka_sequence *sequence, struct kafka_request *request,
                          size_t count, void (*each)(struct kafka_request *request, size_t at)) {
    *sequence = (struct kafka_sequence){.request = request, .count = count, .each = each};
    rt_task_init(&sequence->task, sequence_continue, "kafka.sequence");
    rt_defer(request->server->loop, &sequence->task);
}

void kafka_sequence_next(struct kafka_sequence *sequence) {
    sequence->at++;
    rt_defer(sequence->request->server->loop, &sequence->task);
}
