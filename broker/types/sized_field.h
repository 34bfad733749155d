// A field of bytes in Geminga's own formats, stored or sent: a varint with the size, then the
// bytes.
#ifndef GEMINGA_BROKER_TYPES_SIZED_FIELD_H
#define GEMINGA_BROKER_TYPES_SIZED_FIELD_H

#include "runtime/bytes.h"

static inline void broker_sized_write(struct rt_writer *w, struct rt_bytes bytes) {
    rt_write_varint(w, bytes.size);
    rt_write_bytes(w, bytes);
}

static inline struct rt_bytes broker_sized_read(struct rt_reader *r) {
    return rt_read_bytes(r, rt_read_varint(r));
}

#endif
