#include "broker/forms/amqp_envelope.h"

#include "proto/amqp/properties.h"
#include "proto/amqp/tables.h"

static struct rt_bytes sized_field_read(struct rt_reader *r) {
    return rt_read_bytes(r, rt_read_varint(r));
}

struct broker_envelope broker_envelope_read(struct rt_reader *r) {
    struct broker_envelope envelope = {0};
    struct proto_amqp_properties properties;
    if (rt_read_u8(r) != BROKER_ENVELOPE_VERSION) rt_reader_fail(r);
    envelope.exchange = proto_amqp_read_short(r);
    envelope.routing_key = proto_amqp_read_short(r);
    envelope.properties = sized_field_read(r);
    envelope.bcc = sized_field_read(r);
    envelope.deaths = sized_field_read(r);
    if (proto_amqp_properties_decode(envelope.properties, &properties))
        rt_reader_fail(r);
    else
        envelope.priority = properties.priority;
    return envelope;
}
