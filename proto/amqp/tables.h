// Field tables and arrays, with RabbitMQ's type letters. Pure; they are read in place.
//
// In memory a table or an array is a `struct rt_bytes` with its content, WITHOUT the four bytes of
// size that precede it on the wire. No bytes are an empty table. Names may repeat; the first
// counts.
#ifndef GEMINGA_PROTO_AMQP_TABLES_H
#define GEMINGA_PROTO_AMQP_TABLES_H

#include "runtime/bytes.h"

enum { PROTO_AMQP_NESTING_MAX = 64 };  // levels of tables and arrays, the outermost included

enum proto_amqp_kind {
    PROTO_AMQP_VOID,       // V
    PROTO_AMQP_BOOL,       // t: `integer` is 0 or 1
    PROTO_AMQP_INTEGER,    // b B s u I i l L: `integer`
    PROTO_AMQP_REAL,       // f d: `real`
    PROTO_AMQP_DECIMAL,    // D: `integer` divided by 10 to the power of `scale`
    PROTO_AMQP_STRING,     // S x: `bytes`, which need not be UTF-8
    PROTO_AMQP_TIMESTAMP,  // T: `integer`, in seconds
    PROTO_AMQP_ARRAY,      // A: `bytes`
    PROTO_AMQP_TABLE       // F: `bytes`
};

struct proto_amqp_value {
    enum proto_amqp_kind kind;
    uint8_t
        letter;  // as it was read. With 0 a writer takes `l`, `d` or `S`, which all clients read
    uint8_t scale;
    int64_t integer;
    double real;
    struct rt_bytes bytes;
};

// READING. Any bytes are safe to read.

// Checks all levels. The decoders of methods and properties have done this for their tables.
bool proto_amqp_table_is_valid(struct rt_bytes table);
// `r` is a reader over the table or array. These return false at the end, and after an error, which
// rt_reader_failed reports.
bool proto_amqp_table_next(struct rt_reader *r, struct rt_bytes *name,
                           struct proto_amqp_value *value);
bool proto_amqp_array_next(struct rt_reader *r, struct proto_amqp_value *value);
bool proto_amqp_table_find(struct rt_bytes table, struct rt_bytes name,
                           struct proto_amqp_value *value);
// Leaves `text` alone and returns false if the field is missing or is no string.
bool proto_amqp_find_string(struct rt_bytes table, const char *name, struct rt_bytes *text);
// The name of the value's type in RabbitMQ's error texts, such as "longstr" or "signedint".
const char *proto_amqp_value_type_name(const struct proto_amqp_value *value);
// Appends a string as it is, and a boolean, number or timestamp as text. Returns false for the
// other kinds.
bool proto_amqp_value_print(struct rt_buf *out, const struct proto_amqp_value *value);

// WRITING. A table is written by appending its fields to a buffer. Names have at most 255 bytes.

void proto_amqp_put(struct rt_buf *table, struct rt_bytes name,
                    const struct proto_amqp_value *value);
// In the following functions the name NULL appends an item to an array.
void proto_amqp_put_value(struct rt_buf *out, const char *name,
                          const struct proto_amqp_value *value);
void proto_amqp_put_bool(struct rt_buf *out, const char *name, bool value);
void proto_amqp_put_integer(struct rt_buf *out, const char *name, int64_t value);
void proto_amqp_put_string(struct rt_buf *out, const char *name, struct rt_bytes value);
// Begins a nested table or array. After its content the result is passed to proto_amqp_put_end.
size_t proto_amqp_put_begin(struct rt_buf *out, const char *name, enum proto_amqp_kind kind);
void proto_amqp_put_end(struct rt_buf *out, size_t begun);

// COMPARING valid tables and their values. Values are equal if they have the same kind and value,
// whatever their type letters: 1, 1.0 and "1" differ. The order of a table's fields does not count.

bool proto_amqp_value_equal(const struct proto_amqp_value *a, const struct proto_amqp_value *b);
bool proto_amqp_table_equal(struct rt_bytes a, struct rt_bytes b);
// Appends the canonical form, which is the same for all equal tables: on each level the fields are
// sorted by name, no name repeats, and each kind has one letter.
void proto_amqp_table_canonicalize(struct rt_buf *out, struct rt_bytes table);

// STRINGS with a length of one byte and of four bytes.

RT_ALWAYS_INLINE struct rt_bytes proto_amqp_read_short(struct rt_reader *r) {
    return rt_read_bytes(r, rt_read_u8(r));
}

RT_ALWAYS_INLINE struct rt_bytes proto_amqp_read_long(struct rt_reader *r) {
    return rt_read_bytes(r, rt_read_be32(r));
}

void proto_amqp_write_short(struct rt_writer *w, struct rt_bytes text);  // at most 255 bytes
void proto_amqp_write_long(struct rt_writer *w, struct rt_bytes text);

#endif
