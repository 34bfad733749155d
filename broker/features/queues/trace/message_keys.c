#include "broker/features/queues/trace/message_keys.h"

#include "proto/decimal.h"

enum { NAMES_MAX = 16, NAMES_SIZE_MAX = 1024 };

bool trace_property_is_indexed(struct rt_bytes names, struct rt_bytes name) {
    while (names.size) {
        if (rt_bytes_equal(proto_text_take(&names, ','), name)) return true;
    }
    return rt_bytes_equal(name, RT_BYTES_LITERAL("half.id"));
}

struct trace_keys trace_keys_of(const struct broker_entry_message *message, struct rt_bytes names) {
    if (message->is_removed) return (struct trace_keys){0};
    return (struct trace_keys){.names = names,
                               .key = message->has_key ? message->key : RT_BYTES(NULL, 0),
                               .rest = message->properties};
}

bool trace_keys_next(struct trace_keys *keys, struct rt_bytes *key) {
    struct proto_pulsar_property property;
    *key = keys->key;
    keys->key.size = 0;
    while (!key->size) {
        if (keys->words.size)
            *key = proto_text_take(&keys->words, ' ');
        else if (!broker_property_next(&keys->rest, &property))
            return false;
        else if (rt_bytes_equal(property.key, RT_BYTES_LITERAL("KEYS")))
            keys->words = property.value;
        else if (trace_property_is_indexed(keys->names, property.key))
            *key = property.value;
    }
    return true;
}

bool trace_message_has_key(const struct broker_entry_message *message, struct rt_bytes names,
                           struct rt_bytes wanted) {
    struct trace_keys keys = trace_keys_of(message, names);
    for (struct rt_bytes key; trace_keys_next(&keys, &key);) {
        if (rt_bytes_equal(key, wanted)) return true;
    }
    return false;
}

// FNV-1a, then the finalizer of MurmurHash3, which spreads the last bytes over the high bits.
uint64_t trace_key_hash(struct rt_bytes key) {
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < key.size; i++) hash = (hash ^ key.data[i]) * UINT64_C(0x100000001b3);
    hash = (hash ^ hash >> 33) * UINT64_C(0xff51afd7ed558ccd);
    hash = (hash ^ hash >> 33) * UINT64_C(0xc4ceb9fe1a85ec53);
    return hash ^ hash >> 33;
}

rt_err trace_property_names_check(struct rt_bytes text, struct rt_why *why) {
    bool is_valid = text.size && text.size <= NAMES_SIZE_MAX && text.data[text.size - 1] != ',';
    for (unsigned count = 1; is_valid && text.size; count++) {
        struct rt_bytes name = proto_text_take(&text, ',');
        is_valid = count <= NAMES_MAX && name.size && name.data[0] != ' ' &&
                   name.data[name.size - 1] != ' ';
    }
    if (is_valid) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "expected at most %d names of properties and %d bytes, separated by commas "
                      "without spaces",
                      NAMES_MAX, NAMES_SIZE_MAX);
}
