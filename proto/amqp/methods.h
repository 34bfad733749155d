// The methods of AMQP 0-9-1 with RabbitMQ's extensions, in both directions. Pure.
#ifndef GEMINGA_PROTO_AMQP_METHODS_H
#define GEMINGA_PROTO_AMQP_METHODS_H

#include "proto/amqp/codes.h"

// Each row has the constant, the numbers of class and method, the name, and the fields in the order
// of the wire. A field is the member of struct proto_amqp_method with that name in lower case.
#define PROTO_AMQP_METHODS(X)                                                                      \
    X(CONNECTION_START, 10, 10, "connection.start", VERSION_MAJOR, VERSION_MINOR, PROPERTIES,      \
      MECHANISMS, LOCALES)                                                                         \
    X(CONNECTION_START_OK, 10, 11, "connection.start-ok", PROPERTIES, MECHANISM, RESPONSE, LOCALE) \
    X(CONNECTION_SECURE, 10, 20, "connection.secure", CHALLENGE)                                   \
    X(CONNECTION_SECURE_OK, 10, 21, "connection.secure-ok", RESPONSE)                              \
    X(CONNECTION_TUNE, 10, 30, "connection.tune", CHANNEL_MAX, FRAME_MAX, HEARTBEAT)               \
    X(CONNECTION_TUNE_OK, 10, 31, "connection.tune-ok", CHANNEL_MAX, FRAME_MAX, HEARTBEAT)         \
    X(CONNECTION_OPEN, 10, 40, "connection.open", VHOST, UNUSED_SHORT, UNUSED_BITS)                \
    X(CONNECTION_OPEN_OK, 10, 41, "connection.open-ok", UNUSED_SHORT)                              \
    X(CONNECTION_CLOSE, 10, 50, "connection.close", CODE, TEXT, CAUSE)                             \
    X(CONNECTION_CLOSE_OK, 10, 51, "connection.close-ok", END)                                     \
    X(CONNECTION_BLOCKED, 10, 60, "connection.blocked", TEXT)                                      \
    X(CONNECTION_UNBLOCKED, 10, 61, "connection.unblocked", END)                                   \
    X(CONNECTION_UPDATE_SECRET, 10, 70, "connection.update-secret", SECRET, TEXT)                  \
    X(CONNECTION_UPDATE_SECRET_OK, 10, 71, "connection.update-secret-ok", END)                     \
    X(CHANNEL_OPEN, 20, 10, "channel.open", UNUSED_SHORT)                                          \
    X(CHANNEL_OPEN_OK, 20, 11, "channel.open-ok", UNUSED_LONG)                                     \
    X(CHANNEL_FLOW, 20, 20, "channel.flow", ACTIVE)                                                \
    X(CHANNEL_FLOW_OK, 20, 21, "channel.flow-ok", ACTIVE)                                          \
    X(CHANNEL_CLOSE, 20, 40, "channel.close", CODE, TEXT, CAUSE)                                   \
    X(CHANNEL_CLOSE_OK, 20, 41, "channel.close-ok", END)                                           \
    X(ACCESS_REQUEST, 30, 10, "access.request", UNUSED_SHORT, UNUSED_BITS)                         \
    X(ACCESS_REQUEST_OK, 30, 11, "access.request-ok", TICKET)                                      \
    X(EXCHANGE_DECLARE, 40, 10, "exchange.declare", TICKET, EXCHANGE, TYPE, PASSIVE, DURABLE,      \
      AUTO_DELETE, INTERNAL, NOWAIT, ARGUMENTS)                                                    \
    X(EXCHANGE_DECLARE_OK, 40, 11, "exchange.declare-ok", END)                                     \
    X(EXCHANGE_DELETE, 40, 20, "exchange.delete", TICKET, EXCHANGE, IF_UNUSED, NOWAIT)             \
    X(EXCHANGE_DELETE_OK, 40, 21, "exchange.delete-ok", END)                                       \
    X(EXCHANGE_BIND, 40, 30, "exchange.bind", TICKET, DESTINATION, EXCHANGE, ROUTING_KEY, NOWAIT,  \
      ARGUMENTS)                                                                                   \
    X(EXCHANGE_BIND_OK, 40, 31, "exchange.bind-ok", END)                                           \
    X(EXCHANGE_UNBIND, 40, 40, "exchange.unbind", TICKET, DESTINATION, EXCHANGE, ROUTING_KEY,      \
      NOWAIT, ARGUMENTS)                                                                           \
    X(EXCHANGE_UNBIND_OK, 40, 51, "exchange.unbind-ok", END)                                       \
    X(QUEUE_DECLARE, 50, 10, "queue.declare", TICKET, QUEUE, PASSIVE, DURABLE, EXCLUSIVE,          \
      AUTO_DELETE, NOWAIT, ARGUMENTS)                                                              \
    X(QUEUE_DECLARE_OK, 50, 11, "queue.declare-ok", QUEUE, MESSAGE_COUNT, CONSUMER_COUNT)          \
    X(QUEUE_BIND, 50, 20, "queue.bind", TICKET, QUEUE, EXCHANGE, ROUTING_KEY, NOWAIT, ARGUMENTS)   \
    X(QUEUE_BIND_OK, 50, 21, "queue.bind-ok", END)                                                 \
    X(QUEUE_PURGE, 50, 30, "queue.purge", TICKET, QUEUE, NOWAIT)                                   \
    X(QUEUE_PURGE_OK, 50, 31, "queue.purge-ok", MESSAGE_COUNT)                                     \
    X(QUEUE_DELETE, 50, 40, "queue.delete", TICKET, QUEUE, IF_UNUSED, IF_EMPTY, NOWAIT)            \
    X(QUEUE_DELETE_OK, 50, 41, "queue.delete-ok", MESSAGE_COUNT)                                   \
    X(QUEUE_UNBIND, 50, 50, "queue.unbind", TICKET, QUEUE, EXCHANGE, ROUTING_KEY, ARGUMENTS)       \
    X(QUEUE_UNBIND_OK, 50, 51, "queue.unbind-ok", END)                                             \
    X(BASIC_QOS, 60, 10, "basic.qos", PREFETCH_SIZE, PREFETCH_COUNT, GLOBAL)                       \
    X(BASIC_QOS_OK, 60, 11, "basic.qos-ok", END)                                                   \
    X(BASIC_CONSUME, 60, 20, "basic.consume", TICKET, QUEUE, CONSUMER_TAG, NO_LOCAL, NO_ACK,       \
      EXCLUSIVE, NOWAIT, ARGUMENTS)                                                                \
    X(BASIC_CONSUME_OK, 60, 21, "basic.consume-ok", CONSUMER_TAG)                                  \
    X(BASIC_CANCEL, 60, 30, "basic.cancel", CONSUMER_TAG, NOWAIT)                                  \
    X(BASIC_CANCEL_OK, 60, 31, "basic.cancel-ok", CONSUMER_TAG)                                    \
    X(BASIC_PUBLISH, 60, 40, "basic.publish", TICKET, EXCHANGE, ROUTING_KEY, MANDATORY, IMMEDIATE) \
    X(BASIC_RETURN, 60, 50, "basic.return", CODE, TEXT, EXCHANGE, ROUTING_KEY)                     \
    X(BASIC_DELIVER, 60, 60, "basic.deliver", CONSUMER_TAG, DELIVERY_TAG, REDELIVERED, EXCHANGE,   \
      ROUTING_KEY)                                                                                 \
    X(BASIC_GET, 60, 70, "basic.get", TICKET, QUEUE, NO_ACK)                                       \
    X(BASIC_GET_OK, 60, 71, "basic.get-ok", DELIVERY_TAG, REDELIVERED, EXCHANGE, ROUTING_KEY,      \
      MESSAGE_COUNT)                                                                               \
    X(BASIC_GET_EMPTY, 60, 72, "basic.get-empty", UNUSED_SHORT)                                    \
    X(BASIC_ACK, 60, 80, "basic.ack", DELIVERY_TAG, MULTIPLE)                                      \
    X(BASIC_REJECT, 60, 90, "basic.reject", DELIVERY_TAG, REQUEUE)                                 \
    X(BASIC_RECOVER_ASYNC, 60, 100, "basic.recover-async", REQUEUE)                                \
    X(BASIC_RECOVER, 60, 110, "basic.recover", REQUEUE)                                            \
    X(BASIC_RECOVER_OK, 60, 111, "basic.recover-ok", END)                                          \
    X(BASIC_NACK, 60, 120, "basic.nack", DELIVERY_TAG, MULTIPLE, REQUEUE)                          \
    X(CONFIRM_SELECT, 85, 10, "confirm.select", NOWAIT)                                            \
    X(CONFIRM_SELECT_OK, 85, 11, "confirm.select-ok", END)                                         \
    X(TX_SELECT, 90, 10, "tx.select", END)                                                         \
    X(TX_SELECT_OK, 90, 11, "tx.select-ok", END)                                                   \
    X(TX_COMMIT, 90, 20, "tx.commit", END)                                                         \
    X(TX_COMMIT_OK, 90, 21, "tx.commit-ok", END)                                                   \
    X(TX_ROLLBACK, 90, 30, "tx.rollback", END)                                                     \
    X(TX_ROLLBACK_OK, 90, 31, "tx.rollback-ok", END)

// The class is in the upper 16 bits and the method in the lower ones, as on the wire.
enum proto_amqp_method_id {
    PROTO_AMQP_NO_METHOD = 0,
#define PROTO_AMQP_METHOD(name, class_id, method_id, ...) \
    PROTO_AMQP_##name = (class_id) << 16 | (method_id),
    PROTO_AMQP_METHODS(PROTO_AMQP_METHOD)
#undef PROTO_AMQP_METHOD
};

enum { PROTO_AMQP_CLASS_CONNECTION = 10, PROTO_AMQP_CLASS_BASIC = 60 };

static inline unsigned proto_amqp_method_class(uint32_t id) {
    return id >> 16;
}

// Any method. Members that the method does not have are decoded as zero, and are not encoded.
struct proto_amqp_method {
    uint32_t id;     // enum proto_amqp_method_id
    uint32_t cause;  // of a close: the id of the method that failed, or 0
    uint64_t delivery_tag;
    // Strings of at most 255 bytes. In a binding, `exchange` is the source.
    struct rt_bytes exchange, routing_key, queue, consumer_tag, destination, type, text, vhost,
        mechanism, locale;
    struct rt_bytes mechanisms, locales, challenge, response, secret;  // strings of any length
    struct rt_bytes arguments, properties;                             // tables (tables.h)
    uint32_t message_count, consumer_count, prefetch_size, frame_max;
    uint16_t code, prefetch_count, channel_max, heartbeat, ticket;
    uint8_t version_major, version_minor;
    bool passive, durable, exclusive, auto_delete, internal, nowait, if_unused, if_empty, no_local,
        no_ack, mandatory, immediate, redelivered, multiple, requeue, global, active;
};

const char *proto_amqp_method_name(uint32_t id);  // "queue.declare-ok"; "unknown" for other ids

// Decodes the payload of a method frame, and borrows from it. Fails with RT_EUNSUPPORTED for an
// unknown method, RT_EPROTO if bytes are missing or left over, and RT_EINVAL if a table is not
// valid. `id` is always set.
rt_err proto_amqp_method_decode(struct rt_bytes payload, struct proto_amqp_method *method);

// Writes the whole frame, which has proto_amqp_method_size bytes.
void proto_amqp_method_encode(struct rt_writer *w, uint16_t channel,
                              const struct proto_amqp_method *method);
size_t proto_amqp_method_size(const struct proto_amqp_method *method);

#endif
