#include "broker/features/dedup/move_mark.h"

#include "broker/topic/entry_properties.h"

void broker_move_mark_write(const struct broker_move_mark *mark, struct rt_writer *w) {
    struct rt_buf field = {0};
    struct rt_writer own = rt_writer_into(&field);
    rt_write_varint(&own, mark->sequence);
    rt_write_bytes(&own, mark->producer);
    broker_field_write_bytes(w, BROKER_MOVE_FIELD, rt_buf_bytes(&field));
    rt_buf_fini(&field);
}

struct broker_move_mark broker_move_mark_decode(struct rt_bytes field) {
    struct rt_reader r = rt_reader_over(field);
    struct broker_move_mark mark = {.sequence = rt_read_varint(&r)};
    if (!rt_reader_failed(&r)) mark.producer = rt_read_bytes(&r, rt_reader_left(&r));
    return mark;
}
