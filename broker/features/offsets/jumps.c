#include "broker/features/offsets/jumps.h"

#include <inttypes.h>
#include <string.h>

#include "proto/decimal.h"

enum { JUMPS_MAX = 32 };

static const struct broker_offset_jump *jumps_of(const struct broker_offsets *self, size_t *count) {
    *count = self ? self->jumps.size / sizeof(struct broker_offset_jump) : 0;
    return self ? (const void *)self->jumps.data : NULL;
}

static bool jump_add(struct broker_offsets *self, struct broker_offset_jump jump) {
    size_t count;
    const struct broker_offset_jump *jumps = jumps_of(self, &count);
    if (jump.from < (count ? jumps[count - 1].to : 0) || jump.to < jump.from ||
        jump.to - jump.from < BROKER_OFFSET_JUMP_MIN)
        return false;
    if (count == JUMPS_MAX) {
        self->jumps.size -= sizeof(jump);
        memmove(self->jumps.data, jumps + 1, self->jumps.size);
    }
    rt_buf_append(&self->jumps, RT_BYTES(&jump, sizeof(jump)));
    return true;
}

bool broker_jumps_record(struct broker_offsets *self, int64_t offset) {
    return jump_add(self, (struct broker_offset_jump){self->segments.end.offset, offset});
}

void broker_jumps_write(const struct broker_offsets *self, struct rt_buf *text) {
    size_t count;
    const struct broker_offset_jump *jumps = jumps_of(self, &count);
    for (size_t i = 0; i < count; i++)
        rt_buf_print(text, "%" PRId64 ",%" PRId64 ";", jumps[i].from, jumps[i].to);
}

void broker_jumps_read(struct broker_offsets *self, struct rt_bytes text) {
    struct broker_offset_jump jump = {0};
    rt_buf_clear(&self->jumps);
    while (proto_decimal_read(proto_text_take(&text, ','), &jump.from) &&
           proto_decimal_read(proto_text_take(&text, ';'), &jump.to)) {
        if (!jump_add(self, jump)) return;
    }
}

const struct broker_offset_jump *broker_offsets_jumps(const struct broker_topic *topic,
                                                      size_t *count) {
    return jumps_of(broker_offsets_of(topic), count);
}

int64_t broker_offsets_count_between(const struct broker_topic *topic, int64_t from, int64_t to) {
    size_t count;
    const struct broker_offset_jump *jumps = broker_offsets_jumps(topic, &count);
    int64_t between = from < to ? to - from : 0;
    for (size_t i = 0; i < count; i++) {
        const int64_t first = jumps[i].from > from ? jumps[i].from : from;
        const int64_t end = jumps[i].to < to ? jumps[i].to : to;
        if (first < end) between -= end - first;
    }
    return between;
}
