#include "broker/service/handles/conversions.h"

#include <assert.h>

// MESSAGES

static_assert(sizeof(struct client_id) == sizeof(struct broker_message_id),
              "a new member of one id belongs in the other, and in both conversions");

struct client_id broker_message_id_to_client(const struct broker_message_id *id) {
    return (struct client_id){.ledger = id->ledger,
                              .entry = id->entry,
                              .partition = id->partition,
                              .batch_index = id->batch_index,
                              .batch_size = id->batch_size,
                              .source = id->source,
                              .is_chunked = id->is_chunked,
                              .first_ledger = id->first_ledger,
                              .first_entry = id->first_entry};
}

struct broker_message_id broker_message_id_of_client(const struct client_id *id) {
    return (struct broker_message_id){.ledger = id->ledger,
                                      .entry = id->entry,
                                      .partition = id->partition,
                                      .batch_index = id->batch_index,
                                      .batch_size = id->batch_size,
                                      .source = id->source,
                                      .is_chunked = id->is_chunked,
                                      .first_ledger = id->first_ledger,
                                      .first_entry = id->first_entry};
}

struct client_payload broker_message_to_client(const struct broker_message *message) {
    return (struct client_payload){.data = rt_slice_bytes(message->payload),
                                   .key = message->key,
                                   .ordering_key = message->ordering_key,
                                   .properties = message->properties,
                                   .properties_count = message->properties_count,
                                   .replicate_to = message->replicate_to,
                                   .replicate_to_count = message->replicate_to_count,
                                   .event_time_ms = message->event_time_ms,
                                   .deliver_at_ms = message->deliver_at_ms,
                                   .sequence_id = message->sequence_id,
                                   .has_sequence_id = message->has_sequence_id,
                                   .has_key = message->has_key,
                                   .has_ordering_key = message->has_ordering_key,
                                   .is_null = message->is_null,
                                   .is_single = message->is_single,
                                   .key_is_base64 = message->key_is_base64};
}

struct broker_message broker_message_of_client(const struct client_message *message) {
    struct broker_message record = {.id = broker_message_id_of_client(&message->id),
                                    .topic = message->topic,
                                    .redelivery_count = message->redelivery_count,
                                    .is_too_large = message->is_too_large,
                                    .is_damaged = message->is_damaged};
    if (message->is_too_large || message->is_damaged) return record;
    record.payload = (struct rt_slice){message->slab, message->data.data, message->data.size};
    record.key = message->key;
    record.has_key = message->has_key;
    record.key_is_base64 = message->key_is_base64;
    record.ordering_key = message->ordering_key;
    record.has_ordering_key = message->has_ordering_key;
    record.properties = message->properties;
    record.properties_count = message->properties_count;
    record.event_time_ms = message->event_time_ms;
    record.sequence_id = message->sequence_id;
    record.is_null = message->is_null;
    record.producer_name = message->producer_name;
    record.replicated_from = message->replicated_from;
    record.entry = message->entry;
    record.schema_version = message->schema_version;
    record.publish_time_ms = message->publish_time_ms;
    record.broker_time_ms = message->broker_time_ms;
    record.index = message->index;
    record.has_index = message->has_index;
    return record;
}

// RESULTS

static enum broker_handle_status status_of_refusal(enum proto_pulsar_server_error error) {
    switch ((int)error) {
    case PROTO_PULSAR_ERR_AUTHENTICATION_ERROR: return BROKER_HANDLE_NOT_AUTHENTICATED;
    case PROTO_PULSAR_ERR_AUTHORIZATION_ERROR: return BROKER_HANDLE_NOT_AUTHORIZED;
    case PROTO_PULSAR_ERR_TOPIC_NOT_FOUND:
    case PROTO_PULSAR_ERR_SUBSCRIPTION_NOT_FOUND: return BROKER_HANDLE_NOT_FOUND;
    case PROTO_PULSAR_ERR_PRODUCER_BUSY:
    case PROTO_PULSAR_ERR_CONSUMER_BUSY: return BROKER_HANDLE_BUSY;
    case PROTO_PULSAR_ERR_PRODUCER_FENCED: return BROKER_HANDLE_FENCED;
    case PROTO_PULSAR_ERR_INCOMPATIBLE_SCHEMA: return BROKER_HANDLE_SCHEMA;
    case PROTO_PULSAR_ERR_TOO_MANY_REQUESTS: return BROKER_HANDLE_OVERLOADED;
    case PROTO_PULSAR_ERR_PRODUCER_BLOCKED_QUOTA_EXCEEDED_ERROR:
    case PROTO_PULSAR_ERR_PRODUCER_BLOCKED_QUOTA_EXCEEDED_EXCEPTION: return BROKER_HANDLE_QUOTA;
    case PROTO_PULSAR_ERR_TOPIC_TERMINATED_ERROR: return BROKER_HANDLE_TERMINATED;
    case PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR: return BROKER_HANDLE_NOT_ALLOWED;
    case PROTO_PULSAR_ERR_INVALID_TOPIC_NAME: return BROKER_HANDLE_INVALID;
    default: return BROKER_HANDLE_UNAVAILABLE;
    }
}

static enum broker_handle_status status_of(client_result result) {
    switch ((int)result) {
    case CLIENT_OK: return BROKER_HANDLE_OK;
    case CLIENT_TIMED_OUT: return BROKER_HANDLE_TIMED_OUT;
    case CLIENT_CLOSED: return BROKER_HANDLE_CLOSED;
    case CLIENT_QUEUE_FULL: return BROKER_HANDLE_FULL;
    case CLIENT_TOO_BIG: return BROKER_HANDLE_TOO_BIG;
    case CLIENT_INVALID: return BROKER_HANDLE_INVALID;
    default: break;
    }
    if (result < CLIENT_REFUSED) return BROKER_HANDLE_UNAVAILABLE;
    return status_of_refusal((enum proto_pulsar_server_error)(result - CLIENT_REFUSED));
}

struct broker_handle_result broker_handle_result_of(client_result result, const char *why) {
    const char *text = client_result_text(result);
    return (struct broker_handle_result){
        .status = status_of(result), .why = why && *why ? why : text, .text = text};
}

const char *broker_handle_status_text(enum broker_handle_status status) {
    switch (status) {
    case BROKER_HANDLE_OK: return client_result_text(CLIENT_OK);
    case BROKER_HANDLE_FULL: return client_result_text(CLIENT_QUEUE_FULL);
    case BROKER_HANDLE_TOO_BIG: return client_result_text(CLIENT_TOO_BIG);
    case BROKER_HANDLE_INVALID: return client_result_text(CLIENT_INVALID);
    case BROKER_HANDLE_TIMED_OUT: return client_result_text(CLIENT_TIMED_OUT);
    case BROKER_HANDLE_CLOSED: return client_result_text(CLIENT_CLOSED);
    case BROKER_HANDLE_NOT_AUTHENTICATED: return "the credentials are not valid";
    case BROKER_HANDLE_NOT_AUTHORIZED: return "the role lacks the permission";
    case BROKER_HANDLE_NOT_FOUND: return "the topic or subscription does not exist";
    case BROKER_HANDLE_BUSY: return "another producer or consumer is in the way";
    case BROKER_HANDLE_FENCED: return "another producer has exclusive access";
    case BROKER_HANDLE_SCHEMA: return "the schema is not compatible";
    case BROKER_HANDLE_OVERLOADED: return "the broker has too many requests";
    case BROKER_HANDLE_QUOTA:
        return "the backlog quota, or the tenant's limit of stored bytes, is exceeded";
    case BROKER_HANDLE_TERMINATED: return "the topic is terminated";
    case BROKER_HANDLE_NOT_ALLOWED: return "a policy forbids it";
    case BROKER_HANDLE_UNAVAILABLE: break;
    }
    return "the topic is not available";
}

// CALLS

struct wrapped_call {
    struct client_call of_client;
    struct broker_handle_call *call;
};

static void on_call_done(struct client_call *of_client, client_result result, const char *why) {
    struct wrapped_call *wrapped = rt_container_of(of_client, struct wrapped_call, of_client);
    struct broker_handle_call *call = wrapped->call;
    const struct broker_handle_result converted = broker_handle_result_of(result, why);
    rt_free(wrapped);
    call->done(call, &converted);
}

struct client_call *broker_handle_call_wrap(struct broker_handle_call *call) {
    struct wrapped_call *wrapped = RT_NEW(struct wrapped_call);
    wrapped->of_client.done = on_call_done;
    wrapped->call = call;
    return &wrapped->of_client;
}
