#include "broker/service/leases/singles.h"

#include "broker/forms/entry_facts.h"
#include "broker/forms/records.h"
#include "broker/service/handles/message.h"
#include "broker/service/leases/wire.h"
#include "broker/topic/entry_properties.h"
#include "broker/types/expansion_limit.h"

enum { PRODUCER_NAMES_BYTES_MAX = 64 << 20 };  // each message of a batch has the name, for filters

struct encoding {
    struct rt_slab_pool *pool;
    struct rt_bytes producer;
    struct rt_bytes prefix;  // the broker entry metadata, for its time
    struct rt_buf *out, ends;
    uint32_t count;
};

static void message_end_offset_append(struct encoding *self) {
    struct rt_writer w = rt_writer_into(&self->ends);
    rt_write_be32(&w, (uint32_t)self->out->size);
    self->count++;
}

// Appends a message. Returns false if it is too large.
static bool single_append(struct encoding *self, struct broker_message message, uint32_t index) {
    const struct broker_entry_header header = {.producer_name = self->producer,
                                               .publish_time_ms = message.publish_time_ms};
    message.replicate_to_count = message.deliver_at_ms = 0;
    while (self->count < index) message_end_offset_append(self);
    if (message.payload.size > LEASE_WIRE_SINGLE_BYTES_MAX) return false;
    struct rt_slice entry = broker_entry_encode(self->pool, &header, &message, 1);
    const bool fits = self->prefix.size + entry.size <= LEASE_WIRE_SINGLE_BYTES_MAX;
    if (fits) {
        rt_buf_append(self->out, self->prefix);
        rt_buf_append(self->out, rt_slice_bytes(entry));
        message_end_offset_append(self);
    }
    rt_slice_drop(&entry);
    return fits;
}

// Appends a placeholder for a message that cannot be delivered as it is. It keeps the properties of
// `original` if they fit, since clients drop a message without its tag.
static void placeholder_append(struct encoding *self, const struct broker_message *original,
                               rt_err err, uint32_t index) {
    const char *reason = err == RT_EUNSUPPORTED ? "encrypted"
                         : err == RT_ETOOBIG    ? "too large"
                                                : "unreadable";
    struct proto_pulsar_property *properties =
        rt_alloc_zero(original->properties_count + 1, sizeof(*properties));
    struct broker_message message = *original;
    properties[0] = (struct proto_pulsar_property){.key = RT_BYTES_LITERAL(BROKER_OPAQUE_HEADER),
                                                   .value = rt_bytes_of(reason)};
    for (size_t i = 0; i < original->properties_count; i++)
        properties[i + 1] = original->properties[i];
    message.properties = properties;
    message.properties_count++;
    const struct broker_message bare = {.payload = rt_slice_static(RT_BYTES_LITERAL("")),
                                        .properties = properties,
                                        .properties_count = 1};
    bool fits = single_append(self, message, index);
    message.payload = bare.payload;
    if (!fits && !single_append(self, message, index)) {
        self->producer = RT_BYTES_LITERAL("");
        (void)single_append(self, bare, index);
    }
    rt_free(properties);
}

// The whole entry becomes the payload of its last message.
static void raw_entry_placeholder_append(struct encoding *self, struct rt_bytes entry,
                                         const struct broker_entry_facts *facts, rt_err err) {
    struct rt_buf list = {0};
    struct proto_pulsar_property property;
    struct broker_properties own = broker_entry_properties(&facts->parts);
    while (!facts->is_batch && broker_property_next(&own, &property))
        rt_buf_append(&list, RT_BYTES(&property, sizeof(property)));
    const struct broker_message message = {.payload = rt_slice_static(entry),
                                           .properties = (const void *)list.data,
                                           .properties_count = list.size / sizeof(property)};
    const bool has_rest =
        facts->messages > self->count && facts->messages <= BROKER_FORM_RECORDS_MAX;
    placeholder_append(self, &message, err, has_rest ? facts->messages - 1 : self->count);
    rt_buf_fini(&list);
}

static rt_err messages_append(struct encoding *self, struct rt_loop *loop, struct rt_bytes entry) {
    struct broker_entry_decoder *decoder =
        broker_entry_decoder_new(self->pool, broker_expansion_max(loop));
    struct rt_slice copy = rt_slice_copy(self->pool, NULL, entry);
    broker_entry_decoder_refuse_chunks(decoder);
    rt_err err = broker_entry_decode(decoder, copy, &(struct broker_message_id){0});
    for (const struct broker_message *message;
         !err && (message = broker_entry_next_message(decoder, &err));) {
        const uint32_t index = message->id.batch_index > 0 ? (uint32_t)message->id.batch_index : 0;
        if (index >= BROKER_FORM_RECORDS_MAX) break;
        if (!single_append(self, *message, index))
            placeholder_append(self, message, RT_ETOOBIG, index);
    }
    broker_entry_decoder_free(decoder);
    rt_slice_drop(&copy);
    return err;
}

void lease_singles_encode(struct rt_loop *loop, const struct proto_pulsar_entry *entry,
                          const struct rt_buf *chunks, struct rt_buf *out) {
    struct encoding self = {
        .pool = rt_loop_slabs(loop), .prefix = broker_entry_prefix(entry), .out = out};
    struct rt_buf joined = {0};
    const struct rt_bytes bytes =
        chunks && !broker_entry_join_chunks(*entry, rt_buf_bytes(chunks), &joined)
            ? rt_buf_bytes(&joined)
            : entry->message;
    struct broker_entry_facts facts;
    if (broker_entry_facts(bytes, &facts)) facts = (struct broker_entry_facts){0};
    self.producer = facts.producer.size ? facts.producer : RT_BYTES_LITERAL("");
    const bool are_too_many =
        facts.messages > BROKER_FORM_RECORDS_MAX ||
        (uint64_t)facts.messages * facts.producer.size > PRODUCER_NAMES_BYTES_MAX;
    rt_err err = are_too_many ? RT_ETOOBIG : messages_append(&self, loop, bytes);
    if (err) raw_entry_placeholder_append(&self, bytes, &facts, err);
    struct rt_writer w = rt_writer_into(out);
    rt_write_bytes(&w, rt_buf_bytes(&self.ends));
    rt_write_be32(&w, self.count);
    rt_buf_fini(&self.ends);
    rt_buf_fini(&joined);
}

static uint32_t trailer_u32_at(struct rt_bytes singles, size_t place) {
    struct rt_reader r =
        rt_reader_over(rt_bytes_skip(singles, singles.size - (place + 1) * sizeof(uint32_t)));
    return rt_read_be32(&r);
}

struct rt_bytes lease_single_at(struct rt_bytes singles, uint32_t index) {
    const uint32_t count = singles.size ? trailer_u32_at(singles, 0) : 0;
    if (index >= count) return RT_BYTES(NULL, 0);
    const uint32_t begin = index ? trailer_u32_at(singles, count - index + 1) : 0;
    return RT_BYTES(singles.data + begin, trailer_u32_at(singles, count - index) - begin);
}

bool lease_single_is_placeholder(struct rt_bytes single) {
    struct broker_entry_facts facts;
    struct rt_bytes reason;
    return !broker_entry_facts(single, &facts) && !facts.parts.payload.size &&
           broker_property_find(broker_entry_properties(&facts.parts),
                                RT_BYTES_LITERAL(BROKER_OPAQUE_HEADER), &reason);
}
