#include "broker/listeners/amqp/core/envelope.h"

#include "broker/forms/amqp_envelope.h"
#include "broker/listeners/amqp/core/history.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/amqp/tables.h"
#include "proto/protobuf/protobuf.h"

enum { FIXED_SIZE = 3 };  // the version and the lengths of exchange and routing key

static size_t sized_field_size(struct rt_bytes part) {
    return proto_pb_varint_size(part.size) + part.size;
}

size_t amqp_envelope_size(const struct amqp_message *message) {
    return FIXED_SIZE + message->exchange.size + message->routing_key.size +
           sized_field_size(message->properties) + sized_field_size(message->bcc) +
           sized_field_size(message->deaths);
}

void amqp_envelope_write(struct rt_writer *w, const struct amqp_message *message) {
    rt_write_u8(w, BROKER_ENVELOPE_VERSION);
    proto_amqp_write_short(w, message->exchange);
    proto_amqp_write_short(w, message->routing_key);
    broker_sized_write(w, message->properties);
    broker_sized_write(w, message->bcc);
    broker_sized_write(w, message->deaths);
}

void amqp_envelope_read(struct rt_reader *r, struct amqp_message *draft) {
    const struct broker_envelope envelope = broker_envelope_read(r);
    draft->exchange = envelope.exchange;
    draft->routing_key = envelope.routing_key;
    draft->properties = envelope.properties;
    draft->bcc = envelope.bcc;
    draft->deaths = envelope.deaths;
    if (!amqp_history_is_valid(draft->deaths)) rt_reader_fail(r);
}

void amqp_headers_copy_without(struct rt_buf *out, struct rt_bytes headers,
                               const char *const *names, size_t count) {
    struct rt_reader r = rt_reader_over(headers);
    struct proto_amqp_value value;
    struct rt_bytes name;
    for (const uint8_t *start = r.at; proto_amqp_table_next(&r, &name, &value); start = r.at) {
        size_t i = 0;
        while (i < count && !rt_bytes_equal(name, rt_bytes_of(names[i]))) i++;
        if (i == count) rt_buf_append(out, RT_BYTES(start, (size_t)(r.at - start)));
    }
}
