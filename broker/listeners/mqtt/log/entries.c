#include "broker/listeners/mqtt/log/entries.h"

enum { ENTRY_FIRST = 1, ENTRY_LAST = 2, RECORD_IMAGE = 0x80 };

void mqtt_entry_write(struct rt_writer *w, const struct mqtt_entry *entry) {
    rt_write_u8(w, MQTT_LOG_VERSION);
    rt_write_u8(w, (entry->is_first ? ENTRY_FIRST : 0) | (entry->is_last ? ENTRY_LAST : 0));
    rt_write_varint(w, entry->checkpoint);
    rt_write_varint(w, entry->messages.size);
    rt_write_bytes(w, entry->messages);
    rt_write_bytes(w, entry->records);
}

rt_err mqtt_entry_decode(struct rt_bytes bytes, struct mqtt_entry *entry) {
    struct rt_reader r = rt_reader_over(bytes);
    if (rt_read_u8(&r) != MQTT_LOG_VERSION) return bytes.size ? RT_EUNSUPPORTED : RT_ECORRUPT;
    uint8_t flags = rt_read_u8(&r);
    entry->is_first = flags & ENTRY_FIRST;
    entry->is_last = flags & ENTRY_LAST;
    entry->checkpoint = rt_read_varint(&r);
    entry->messages = rt_read_bytes(&r, rt_read_varint(&r));
    entry->records = rt_read_rest(&r);
    if (rt_reader_failed(&r) || flags > (ENTRY_FIRST | ENTRY_LAST)) return RT_ECORRUPT;
    size_t size = entry->messages.size + entry->records.size;
    bool fits = entry->is_last ? size <= MQTT_PIECE_BYTES : size == MQTT_PIECE_BYTES;
    return fits ? RT_OK : RT_ECORRUPT;
}

void mqtt_record_write(struct rt_writer *w, const struct mqtt_record *record) {
    const uint8_t head[] = {record->part | (record->is_image ? RECORD_IMAGE : 0), record->type};
    rt_write_bytes(w, RT_BYTES(head, sizeof(head)));
    rt_write_varint(w, record->body.size);
    rt_write_bytes(w, record->body);
}

struct mqtt_record mqtt_record_read(struct rt_reader *r) {
    uint8_t first = rt_read_u8(r);
    struct mqtt_record record = {.part = first & (RECORD_IMAGE - 1),
                                 .is_image = first & RECORD_IMAGE};
    record.type = rt_read_u8(r);
    record.body = rt_read_bytes(r, rt_read_varint(r));
    return record;
}

bool mqtt_extent_copy(struct mqtt_extent extent, const struct rt_bytes *entries, uint8_t *to) {
    for (size_t offset = extent.offset, left = extent.size; left; offset = 0) {
        struct mqtt_entry entry;
        size_t size = left < MQTT_PIECE_BYTES - offset ? left : MQTT_PIECE_BYTES - offset;
        if (mqtt_entry_decode(*entries++, &entry) || offset + size > entry.messages.size)
            return false;
        memcpy(to, entry.messages.data + offset, size);
        to += size;
        left -= size;
    }
    return true;
}
