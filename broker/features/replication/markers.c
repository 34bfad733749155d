#include "broker/features/replication/markers.h"

#include "broker/topic/entry_properties.h"
#include "broker/topic/marker_entry.h"

enum { LEDGER_DATE = 1000 };  // field of ClusterMessageId
enum { ASKED = 1001 };        // field of a snapshot
enum { IS_REPORTED = 1000 };  // field of an update; it has no bytes

// MarkersMessageIdData
static void position_write(struct rt_writer *w, uint32_t number,
                           struct proto_ml_position position) {
    struct rt_buf inner = {0};
    struct rt_writer i = rt_writer_into(&inner);
    broker_field_write_number(&i, 1, (uint64_t)position.ledger);
    broker_field_write_number(&i, 2, (uint64_t)position.entry);
    broker_field_write_bytes(w, number, rt_buf_bytes(&inner));
    rt_buf_fini(&inner);
}

// ClusterMessageId
static void positions_write(struct rt_writer *w, uint32_t number,
                            const struct replication_marker *marker) {
    for (size_t k = 0; k < marker->count; k++) {
        struct rt_buf inner = {0};
        struct rt_writer i = rt_writer_into(&inner);
        broker_field_write_bytes(&i, 1, marker->positions[k].cluster);
        position_write(&i, 2, marker->positions[k].position);
        if (marker->ledger_ms[k]) broker_field_write_number(&i, LEDGER_DATE, marker->ledger_ms[k]);
        broker_field_write_bytes(w, number, rt_buf_bytes(&inner));
        rt_buf_fini(&inner);
    }
}

void replication_marker_encode(const struct replication_marker *marker, struct rt_bytes to,
                               uint64_t now_ms, struct rt_buf *entry) {
    struct rt_buf payload = {0};
    struct rt_writer p = rt_writer_into(&payload);
    broker_field_write_bytes(&p, 1, marker->id);
    if (marker->type == REPLICATION_REQUEST) broker_field_write_bytes(&p, 2, marker->source);
    if (marker->type == REPLICATION_SNAPSHOT) position_write(&p, 2, marker->local);
    positions_write(&p, marker->type == REPLICATION_SNAPSHOT ? 3 : 2, marker);
    if (marker->has_asked) position_write(&p, ASKED, marker->asked);
    if (marker->is_reported) broker_field_write_bytes(&p, IS_REPORTED, RT_BYTES_LITERAL(""));
    broker_marker_entry_encode(marker->type, rt_buf_bytes(&payload), to, now_ms, entry);
    rt_buf_fini(&payload);
}

static rt_err position_read(struct rt_bytes bytes, struct proto_ml_position *position) {
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number == 1) position->ledger = (int64_t)item.value;
        if (item.number == 2) position->entry = (int64_t)item.value;
    }
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}

static rt_err positions_add(struct replication_marker *marker, struct rt_bytes bytes) {
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_pb_item item;
    if (marker->count == REPLICATION_POSITIONS_MAX) return RT_EPROTO;
    struct replication_position *at = &marker->positions[marker->count++];
    rt_err err = RT_OK;
    while (!err && proto_pb_next(&r, &item)) {
        if (item.number == 1) at->cluster = item.bytes;
        if (item.number == 2) err = position_read(item.bytes, &at->position);
        if (item.number == LEDGER_DATE && item.wire == PROTO_PB_VARINT)
            marker->ledger_ms[marker->count - 1] = item.value;
    }
    return err || rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}

rt_err replication_marker_decode(uint32_t type, struct rt_bytes payload,
                                 struct replication_marker *marker) {
    struct rt_reader r = rt_reader_over(payload);
    struct proto_pb_item item;
    rt_err err = RT_OK;
    *marker = (struct replication_marker){.type = (enum replication_marker_type)type};
    uint32_t list = type == REPLICATION_SNAPSHOT ? 3 : 2;
    while (!err && proto_pb_next(&r, &item)) {
        if (item.wire != PROTO_PB_LENGTH) return RT_EPROTO;
        if (item.number == 1) marker->id = item.bytes;
        if (item.number == IS_REPORTED) marker->is_reported = true;
        if (item.number == ASKED) marker->has_asked = true;
        if (item.number == 2 && type == REPLICATION_REQUEST)
            marker->source = item.bytes;
        else if (item.number == 2 && type == REPLICATION_SNAPSHOT)
            err = position_read(item.bytes, &marker->local);
        else if (item.number == ASKED)
            err = position_read(item.bytes, &marker->asked);
        else if (item.number == list)
            err = positions_add(marker, item.bytes);
    }
    return err || rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}
