#include "broker/listeners/amqp/routing/choice.h"

#include <inttypes.h>
#include <math.h>

#include "proto/amqp/tables.h"
#include "proto/decimal.h"
#include "runtime/digest/siphash.h"
#include "runtime/text/comma_list.h"

enum { OF_MESSAGE, OF_QUEUE, OF_EXCHANGE };  // scopes of hashes

// MESSAGES

bool amqp_hash_property_is_known(struct rt_bytes name) {
    return rt_comma_list_has("correlation_id,message_id,timestamp", name);
}

static void property_print(struct rt_buf *out, const struct amqp_message *message,
                           struct rt_bytes name) {
    struct proto_amqp_properties properties;
    proto_amqp_properties_read(message->properties, &properties);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("correlation_id")))
        rt_buf_append(out, properties.correlation_id);
    else if (rt_bytes_equal(name, RT_BYTES_LITERAL("message_id")))
        rt_buf_append(out, properties.message_id);
    else if (properties.flags & PROTO_AMQP_HAS_TIMESTAMP)
        rt_buf_print(out, "%" PRIu64, properties.timestamp);
}

// Clients encode one number in different widths, so numbers are hashed as text.
static void header_print(struct rt_buf *out, const struct amqp_message *message,
                         struct rt_bytes name) {
    struct proto_amqp_value value;
    if (!proto_amqp_table_find(message->headers, name, &value)) return;
    if (value.kind == PROTO_AMQP_TABLE)
        proto_amqp_table_canonicalize(out, value.bytes);
    else if (value.kind == PROTO_AMQP_ARRAY)
        rt_buf_append(out, value.bytes);
    else
        proto_amqp_value_print(out, &value);
}

uint64_t amqp_hash_message(struct rt_bytes arguments, const struct amqp_message *message) {
    struct rt_bytes name;
    struct rt_buf text = {0};
    if (proto_amqp_find_string(arguments, AMQP_HASH_HEADER, &name))
        header_print(&text, message, name);
    else if (proto_amqp_find_string(arguments, AMQP_HASH_PROPERTY, &name))
        property_print(&text, message, name);
    else
        return rt_siphash(0, OF_MESSAGE, message->routing_key);
    const uint64_t hash = rt_siphash(0, OF_MESSAGE, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return hash;
}

// DESTINATIONS

bool amqp_weight_read(struct rt_bytes key, int64_t *weight) {
    return proto_decimal_read(rt_bytes_skip(key, key.size && key.data[0] == '+'), weight);
}

uint64_t amqp_candidate_seed(struct rt_bytes name, bool is_exchange) {
    return rt_siphash(0, is_exchange ? OF_EXCHANGE : OF_QUEUE, name);
}

// Maps `bits` to a number strictly between 0 and 1. The mixing is that of SplitMix64.
static double uniform_fraction_of(uint64_t bits) {
    bits = (bits ^ (bits >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    bits = (bits ^ (bits >> 27)) * UINT64_C(0x94d049bb133111eb);
    return (double)((bits ^ (bits >> 31)) >> 11 | 1) * 0x1p-53;
}

// The smallest -ln(u) / weight wins, which gives each destination a share by its weight. Since 1 -
// u is below -ln(u), most candidates are ruled out without computing the logarithm.
void amqp_choice_offer(struct amqp_choice *choice, struct amqp_candidate candidate, void *target) {
    const double u = uniform_fraction_of(choice->hash ^ candidate.seed),
                 weight = (double)candidate.weight;
    if (candidate.weight < 1 || (choice->target && 1 - u > choice->score * weight)) return;
    const double score = -log(u) / weight;
    if (choice->target && score >= choice->score) return;
    choice->target = target;
    choice->score = score;
}
