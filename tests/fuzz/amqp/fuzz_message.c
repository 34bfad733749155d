// The input is tried as the message of a link and as an entry. A message that can be read can die,
// be stored, be read again and be delivered.
#include <assert.h>

#include "broker/listeners/amqp/core/deaths.h"
#include "broker/listeners/amqp/core/entries.h"
#include "tests/fuzz/fuzz.h"

#define QUEUE RT_BYTES_LITERAL("q")

static const struct amqp_message *entry_read(struct amqp_converter *converter,
                                             struct rt_slice entry) {
    struct proto_pulsar_entry parts;
    if (proto_pulsar_entry_decode(rt_slice_bytes(entry), &parts)) return NULL;
    return amqp_message_from_entry(converter, entry, &parts, QUEUE);
}

static void message_try(struct amqp_converter *converter, const struct amqp_message *message) {
    if (!message) return;
    const struct amqp_death death = {.reason = AMQP_DEATH_EXPIRED,
                                     .queue = QUEUE,
                                     .has_routing_key = message->published_ms % 2,
                                     .topic = RT_BYTES("topic", message->published_ms % 3)};
    const struct amqp_entry_options options = {.producer_name =
                                                   RT_BYTES_LITERAL(AMQP_PRODUCER_PREFIX)};
    const struct amqp_message *letter = amqp_message_dead_letter(converter->pool, message, &death);
    struct rt_slice entry = amqp_message_to_entry(converter, letter, &options);
    const struct amqp_message *stored = entry_read(converter, entry);
    assert(stored && amqp_message_would_cycle(stored, QUEUE));
    assert(rt_bytes_equal(stored->properties, letter->properties));
    assert(rt_bytes_equal(rt_slice_bytes(stored->body), rt_slice_bytes(message->body)));

    struct rt_buf scratch = {0};
    struct proto_amqp_properties properties;
    const rt_err err = proto_amqp_properties_decode(
        amqp_message_delivery_properties(stored, 1, &scratch), &properties);
    assert(!err);
    rt_buf_fini(&scratch);
    rt_slice_drop(&entry);
    amqp_message_drop(stored);
    amqp_message_drop(letter);
    amqp_message_drop(message);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct amqp_converter converter = {.pool = rt_slab_pool_new(0)};
    struct rt_reader r = rt_reader_over(RT_BYTES(data, size));
    message_try(&converter, amqp_message_read(converter.pool, &r, NULL));
    message_try(&converter, entry_read(&converter, rt_slice_static(RT_BYTES(data, size))));
    assert(rt_slab_pool_stats(converter.pool).in_use_bytes == 0);
    amqp_converter_fini(&converter);
    rt_slab_pool_free(converter.pool);
    return 0;
}
