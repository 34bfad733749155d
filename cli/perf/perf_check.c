#include "cli/perf/perf_check.h"

#include <string.h>

// Returns the bytes at the offset. They are zero if they were never written.
static uint8_t *buffer_range_ensure(struct rt_buf *buf, size_t offset, size_t size) {
    if (buf->size < offset + size) {
        size_t grown = 2 * (offset + size);
        rt_buf_reserve(buf, grown - buf->size);
        memset(buf->data + buf->size, 0, grown - buf->size);
        buf->size = grown;
    }
    return buf->data + offset;
}

static bool mark_if_unseen(struct perf_check *check, uint64_t sequence) {
    uint8_t *byte = buffer_range_ensure(&check->seen, sequence / 8, 1),
            bit = (uint8_t)(1U << sequence % 8);
    bool is_new = !(*byte & bit);
    *byte |= bit;
    return is_new;
}

static bool key_parse_as_number(struct rt_bytes key, size_t *number) {
    *number = 0;
    for (size_t i = 0; i < key.size; i++) {
        if (key.data[i] < '0' || key.data[i] > '9') return false;
        *number = *number * 10 + (size_t)(key.data[i] - '0');
        if (*number >= PERF_CHECK_KEYS) return false;
    }
    return key.size > 0;
}

static bool is_in_order(struct perf_check *check, struct rt_bytes key, uint64_t sequence) {
    size_t number;
    uint64_t next;
    if (!key_parse_as_number(key, &number)) return true;
    uint8_t *latest = buffer_range_ensure(&check->latest, number * sizeof(next), sizeof(next));
    memcpy(&next, latest, sizeof(next));
    if (sequence < next) return false;
    next = sequence + 1;
    memcpy(latest, &next, sizeof(next));
    return true;
}

bool perf_check(struct perf_check *check, enum proto_pulsar_subscription_type type,
                const struct client_message *message) {
    uint64_t sequence = message->sequence_id;
    if (type == PROTO_PULSAR_SUB_SHARED) return mark_if_unseen(check, sequence);
    if (type == PROTO_PULSAR_SUB_KEY_SHARED)
        return mark_if_unseen(check, sequence) && is_in_order(check, message->key, sequence);
    bool is_next = sequence == check->next;
    check->next = sequence + 1;
    return is_next;
}

void perf_check_fini(struct perf_check *check) {
    rt_buf_fini(&check->seen);
    rt_buf_fini(&check->latest);
}
