// Kafka's requests and responses: one codec, which follows a table of each message. Pure.
//
// A message is a struct, such as proto_kafka_join_group_request. Its members have the names of
// Kafka's fields in lower case, with underscores between the words.
//
//   string, bytes   struct rt_bytes. Null is `data` NULL; a decoded empty one has a pointer.
//   array `x`       `T *x` and `size_t x_count`. Null is `x` NULL, likewise.
//   uuid            struct proto_kafka_uuid
//   records         struct proto_kafka_records
//
// Null in a field that cannot be null is encoded as empty. A field that a version lacks is decoded
// as its default, and is not encoded. The default of every string and array is null.
#ifndef GEMINGA_PROTO_KAFKA_CODEC_H
#define GEMINGA_PROTO_KAFKA_CODEC_H

#include "runtime/arena.h"

enum {
    PROTO_KAFKA_STRING_SIZE_MAX = INT16_MAX,  // the encoder cuts a longer string
    // The structs of a request take at most this many bytes.
    PROTO_KAFKA_DECODED_SIZE_MAX = 16 << 20,
    PROTO_KAFKA_NAMES_MAX = 100000,  // in a request (proto_kafka_counts)
    PROTO_KAFKA_ITEMS_MAX = 200000,
};

// Counts of the items in all arrays of a request, at any depth.
struct proto_kafka_counts {
    size_t names;  // items that are, or begin with, a string or a uuid: topics, groups, members
    size_t items;  // the others, such as partitions, but not single bytes. Also tagged fields.
    size_t text_bytes;  // of all strings
};

struct proto_kafka_table;  // the fields of one struct (table.h)

struct proto_kafka_uuid {
    uint8_t bytes[16];
};

struct proto_kafka_records {
    struct rt_bytes bytes;  // never encoded as null
    // Only for encoding: this many bytes follow `bytes`, and the caller sends them itself.
    size_t outside_size;
    void *outside;  // the caller's
};

// A place in an encoded frame where the caller inserts the `outside_size` bytes of a records field.
struct proto_kafka_gap {
    size_t offset;  // in the buffer
    void *outside;
};

struct proto_kafka_api {
    int16_t key;
    const char *name;  // "JoinGroup"
    // The versions that the tables cover.
    int16_t version_min, version_max;
    int16_t first_flexible;  // INT16_MAX: none is
    const struct proto_kafka_table *request, *response;
};

struct proto_kafka_header {
    int16_t api_key, api_version;
    int32_t correlation_id;
    struct rt_bytes client_id;
};

// Returns `count` structs with the defaults of their fields; not NULL, also for 0.
void *proto_kafka_new(struct rt_arena *arena, const struct proto_kafka_table *table, size_t count);
// PROTO_KAFKA_NEW(arena, fetch_response_topic, 3)
#define PROTO_KAFKA_NEW(arena, name, count) \
    ((struct proto_kafka_##name *)proto_kafka_new(arena, &proto_kafka_##name##_table, count))

// A `frame` excludes its length, and decoded messages borrow from it. Decoding fails with
// RT_ECORRUPT if it is malformed, and with RT_ETOOBIG if it has more items, or its structs take
// more memory, than a message may. Bytes after the last field are ignored, as in Kafka.

// Reads the fields that the headers of all versions have.
rt_err proto_kafka_header_decode(struct rt_bytes frame, struct proto_kafka_header *header);
// The version in the frame's header must be one that `api` covers. `counts` may be NULL.
rt_err proto_kafka_request_decode(const struct proto_kafka_api *api, struct rt_bytes frame,
                                  struct rt_arena *arena, void **request,
                                  struct proto_kafka_counts *counts);
// Appends the length, the header and the response to `out`, and a struct proto_kafka_gap for each
// field with outside bytes to `gaps`, which may be NULL if there are none.
void proto_kafka_response_encode(const struct proto_kafka_api *api,
                                 const struct proto_kafka_header *request, const void *response,
                                 struct rt_buf *out, struct rt_buf *gaps);

// The functions for the client's side.
void proto_kafka_request_encode(const struct proto_kafka_api *api,
                                const struct proto_kafka_header *header, const void *request,
                                struct rt_buf *out);
rt_err proto_kafka_response_decode(const struct proto_kafka_api *api,
                                   const struct proto_kafka_header *request, struct rt_bytes frame,
                                   struct rt_arena *arena, void **response);

// A struct without frame and header, such as a consumer's subscription or a stored record.
void proto_kafka_struct_encode(const struct proto_kafka_table *table, int16_t version,
                               bool is_flexible, const void *value, struct rt_buf *out);
rt_err proto_kafka_struct_decode(const struct proto_kafka_table *table, int16_t version,
                                 bool is_flexible, struct rt_reader *reader, struct rt_arena *arena,
                                 void **value);

#endif
