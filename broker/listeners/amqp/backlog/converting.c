// Converts stored messages to AMQP messages, for queues and streams.
#include "broker/listeners/amqp/backlog/backlogs.h"

const struct amqp_message *amqp_backlogs_convert(const struct amqp_server *server,
                                                 struct rt_bytes queue,
                                                 const struct broker_backlog_message *source) {
    struct amqp_converter *converter = &server->backlogs->converter;
    const struct rt_bytes payload = source->parts->payload;
    if (source->decoded) return amqp_message_from_broker(converter, source->decoded, queue);
    const struct amqp_message *message =
        amqp_message_from_entry(converter, source->entry, source->parts, queue);
    if (message) return message;
    const struct broker_message raw = {.payload = {source->entry.slab, payload.data, payload.size}};
    return amqp_message_from_broker(converter, &raw, queue);
}
