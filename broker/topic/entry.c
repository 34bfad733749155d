#include "broker/topic/entry.h"

#include <inttypes.h>
#include <stdckdint.h>

#include "broker/topic/entry_properties.h"
#include "broker/topic/keys.h"
#include "proto/protobuf/item_inline.h"

// THE SOURCE OF A REPLICATED ENTRY: the property __MSG_PROP_REPL_SOURCE_POSITION, "ledger:entry"

static bool number_read(struct rt_bytes *text, int64_t *number) {
    size_t digits = 0;
    *number = 0;
    while (digits < text->size && text->data[digits] >= '0' && text->data[digits] <= '9') {
        int64_t digit = text->data[digits++] - '0';
        if (ckd_mul(number, *number, 10) || ckd_add(number, *number, digit)) return false;
    }
    *text = rt_bytes_skip(*text, digits);
    return digits > 0;
}

static bool position_read(struct rt_bytes text, struct proto_ml_position *position) {
    if (!number_read(&text, &position->ledger) || !text.size || text.data[0] != ':') return false;
    text = rt_bytes_skip(text, 1);
    return number_read(&text, &position->entry) && !text.size;
}

// A message that was published again with its properties has an older position, too. Replicators
// append theirs, so the last one counts.
bool broker_entry_dated_source(struct rt_bytes metadata, struct proto_ml_position *source,
                               uint64_t *ledger_ms) {
    enum { KEY = 1, VALUE = 2, LEDGER_DATE = 1000 };
    struct proto_pb_item item, feature;
    struct rt_reader r = rt_reader_over(metadata);
    struct rt_bytes position = {0};
    while (proto_pb_next(&r, &item)) {
        if (item.number != PROTO_METADATA_PROPERTIES || item.wire != PROTO_PB_LENGTH) continue;
        struct rt_bytes key = {0}, value = {0};
        uint64_t date = 0;
        struct rt_reader pair = rt_reader_over(item.bytes);
        while (proto_pb_next(&pair, &feature)) {
            if (feature.number == KEY) key = feature.bytes;
            if (feature.number == VALUE) value = feature.bytes;
            if (feature.number == LEDGER_DATE && feature.wire == PROTO_PB_VARINT)
                date = feature.value;
        }
        if (!rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_SOURCE_PROPERTY))) continue;
        position = value;
        *ledger_ms = date;
    }
    return position_read(position, source);
}

bool broker_entry_source(struct rt_bytes metadata, struct proto_ml_position *source) {
    uint64_t ledger_ms;
    return broker_entry_dated_source(metadata, source, &ledger_ms);
}

// KEYS

static int digit_of(uint8_t c) {
    if (c >= 'A' && c <= 'Z') return c - 'A';
    if (c >= 'a' && c <= 'z') return c - 'a' + 26;
    if (c >= '0' && c <= '9') return c - '0' + 52;
    return c == '+' ? 62 : c == '/' ? 63 : -1;
}

// Returns false if `text` is not base64 (RFC 4648).
static bool base64_decode(struct rt_bytes text, struct rt_buf *out) {
    uint32_t bits = 0;
    unsigned count = 0;
    while (text.size && text.data[text.size - 1] == '=') text.size--;
    for (size_t i = 0; i < text.size; i++) {
        int digit = digit_of(text.data[i]);
        if (digit < 0) return false;
        bits = bits << 6 | (uint32_t)digit;
        count += 6;
        if (count < 8) continue;
        count -= 8;
        uint8_t byte = (uint8_t)(bits >> count);
        rt_buf_append(out, RT_BYTES(&byte, 1));
    }
    return true;
}

uint32_t broker_entry_hash(const struct broker_entry_facts *facts) {
    struct rt_buf text = {0};
    if (facts->has_ordering_key) return broker_key_hash(facts->ordering_key);
    if (facts->has_partition_key && !facts->is_base64) return broker_key_hash(facts->partition_key);
    if (!facts->has_partition_key)
        rt_buf_print(&text, "%.*s-%" PRIu64, (int)facts->producer.size,
                     (const char *)facts->producer.data, facts->sequence);
    bool is_sound = !facts->has_partition_key || base64_decode(facts->partition_key, &text);
    uint32_t hash = broker_key_hash(is_sound ? rt_buf_bytes(&text) : facts->partition_key);
    rt_buf_fini(&text);
    return hash;
}
