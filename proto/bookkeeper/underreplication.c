// PATHS: four names with the ledger id as 16 hexadecimal digits, then "urL" and the id with at
// least ten decimal digits:  /underreplication/ledgers/0afe/beef/0000/feed/urL792280518170312429
#include "proto/bookkeeper/underreplication.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/decimal.h"
#include "proto/protobuf/protobuf_text.h"

#define MARK struct proto_underreplicated
static const struct proto_pb_field mark_fields[] = {
    PROTO_PB_LIST(MARK, bookies, bookie_count, 1, "replica", STRING),
    PROTO_PB_MAY(MARK, ctime, 2, "ctime", INT64),
};
static const struct proto_pb_message mark_message = PROTO_PB_MESSAGE_OF(MARK, mark_fields);

void proto_underreplicated_encode(const struct proto_underreplicated *mark, struct rt_buf *out) {
    proto_pb_text_encode(&mark_message, mark, out);
}

rt_err proto_underreplicated_decode(struct rt_bytes text, struct rt_arena *arena,
                                    struct proto_underreplicated *mark, struct rt_why *why) {
    return proto_pb_text_decode(&mark_message, text, arena, mark, why);
}

void proto_underreplicated_path(int64_t ledger, char path[PROTO_UNDERREPLICATED_PATH_SIZE]) {
    uint64_t id = (uint64_t)ledger;
    snprintf(path, PROTO_UNDERREPLICATED_PATH_SIZE,
             "/underreplication/ledgers/%04x/%04x/%04x/%04x/urL%010" PRId64,
             (unsigned)(id >> 48 & 0xffff), (unsigned)(id >> 32 & 0xffff),
             (unsigned)(id >> 16 & 0xffff), (unsigned)(id & 0xffff), ledger);
}

void proto_underreplicated_lock(int64_t ledger, char path[PROTO_UNDERREPLICATED_PATH_SIZE]) {
    snprintf(path, PROTO_UNDERREPLICATED_PATH_SIZE, "/underreplication/locks/urL%010" PRId64,
             ledger);
}

bool proto_underreplicated_name_parse(struct rt_bytes name, int64_t *ledger) {
    static const struct rt_bytes prefix = {(const uint8_t *)"urL", 3};
    if (!rt_bytes_starts_with(name, prefix)) return false;
    return proto_decimal_read(rt_bytes_skip(name, prefix.size), ledger) && *ledger >= 0;
}

struct check_time {
    int64_t time_ms;
    bool has_time_ms;
};
static const struct proto_pb_field check_time_fields[] = {
    PROTO_PB_MAY(struct check_time, time_ms, 1, "checkAllLedgersCTime", INT64),
};
static const struct proto_pb_message check_time_message =
    PROTO_PB_MESSAGE_OF(struct check_time, check_time_fields);

void proto_check_time_encode(int64_t time_ms, struct rt_buf *out) {
    const struct check_time check = {time_ms, true};
    struct rt_writer w = rt_writer_into(out);
    proto_pb_encode(&check_time_message, &check, &w);
}

int64_t proto_check_time_decode(struct rt_bytes bytes) {
    struct check_time check;
    // The message has no lists, so it needs no arena.
    return proto_pb_decode(&check_time_message, bytes, NULL, &check) ? 0 : check.time_ms;
}

static const struct proto_pb_field rack_check_fields[] = {
    PROTO_PB_ALWAYS(struct proto_rack_check, time_ms, 1, "placementPolicyCheckCTime", INT64),
    PROTO_PB_ALWAYS(struct proto_rack_check, ledgers, 1001, "gemingaLedgers", INT64),
    PROTO_PB_ALWAYS(struct proto_rack_check, valid_to_ms, 1002, "gemingaValidTo", INT64),
};
static const struct proto_pb_message rack_check_message =
    PROTO_PB_MESSAGE_OF(struct proto_rack_check, rack_check_fields);

void proto_rack_check_encode(const struct proto_rack_check *check, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    proto_pb_encode(&rack_check_message, check, &w);
}

struct proto_rack_check proto_rack_check_decode(struct rt_bytes bytes) {
    struct proto_rack_check check;
    return proto_pb_decode(&rack_check_message, bytes, NULL, &check) ? (struct proto_rack_check){0}
                                                                     : check;
}

struct recoverer {
    struct rt_bytes id;
};
static const struct proto_pb_field recoverer_fields[] = {
    PROTO_PB_MUST(struct recoverer, id, 1, "bookieId", STRING),
};
static const struct proto_pb_message recoverer_message =
    PROTO_PB_MESSAGE_OF(struct recoverer, recoverer_fields);

void proto_recoverer_encode(struct rt_bytes id, struct rt_buf *out) {
    const struct recoverer recoverer = {id};
    proto_pb_text_encode(&recoverer_message, &recoverer, out);
}

// DRAINS

struct rt_bytes proto_drains_next(struct rt_bytes *rest) {
    struct rt_bytes line = {0};
    while (!line.size && rest->size) {
        const uint8_t *end = memchr(rest->data, '\n', rest->size);
        size_t size = end ? (size_t)(end - rest->data) : rest->size;
        line = RT_BYTES(rest->data, size);
        *rest = rt_bytes_skip(*rest, end ? size + 1 : size);
    }
    return line;
}

bool proto_drains_have(struct rt_bytes record, struct rt_bytes bookie) {
    for (struct rt_bytes id; (id = proto_drains_next(&record)).size;)
        if (rt_bytes_equal(id, bookie)) return true;
    return false;
}

void proto_drains_change(struct rt_bytes record, struct rt_bytes bookie, bool is_drained,
                         struct rt_buf *out) {
    for (struct rt_bytes id; (id = proto_drains_next(&record)).size;)
        if (!rt_bytes_equal(id, bookie))
            rt_buf_print(out, "%.*s\n", (int)id.size, (const char *)id.data);
    if (is_drained) rt_buf_print(out, "%.*s\n", (int)bookie.size, (const char *)bookie.data);
}
