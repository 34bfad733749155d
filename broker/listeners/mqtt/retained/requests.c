#include "broker/listeners/mqtt/retained/requests.h"

#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/names.h"

static void message_cut_point_write(struct rt_writer *w, struct mqtt_retained_cut cut) {
    rt_write_varint(w, cut.tag);
    if (cut.tag) rt_write_varint(w, cut.size);
}

static struct mqtt_retained_cut message_cut_point_read(struct rt_reader *r) {
    struct mqtt_retained_cut cut = {.tag = rt_read_varint(r)};
    if (cut.tag) cut.size = rt_read_varint(r);
    return cut;
}

void mqtt_retained_query_write(struct rt_writer *w, const struct mqtt_retained_request *query) {
    broker_sized_write(w, query->filter);
    broker_sized_write(w, query->from);
    broker_sized_write(w, query->subscribed);
    broker_sized_write(w, query->awaited);
    rt_write_varint(w, query->count_max);
    message_cut_point_write(w, query->cut);
}

struct mqtt_retained_request mqtt_retained_query_read(struct rt_reader *r) {
    struct mqtt_retained_request query = {.filter = broker_sized_read(r)};
    query.from = broker_sized_read(r);
    query.subscribed = broker_sized_read(r);
    query.awaited = broker_sized_read(r);
    query.count_max = rt_read_varint(r);
    query.cut = message_cut_point_read(r);
    if (!query.count_max || !proto_mqtt_filter_is_valid(query.filter)) rt_reader_fail(r);
    return query;
}

void mqtt_retained_reply_write(struct rt_writer *w, const struct mqtt_retained_reply *reply) {
    broker_sized_write(w, reply->next);
    rt_write_u8(w, reply->continues);
    message_cut_point_write(w, reply->cut);
    rt_write_varint(w, reply->size);
}

struct mqtt_retained_reply mqtt_retained_reply_read(struct rt_reader *r) {
    struct mqtt_retained_reply reply = {.next = broker_sized_read(r)};
    reply.continues = rt_read_u8(r);
    reply.cut = message_cut_point_read(r);
    reply.size = rt_read_varint(r);
    if (reply.size > rt_reader_left(r) || (reply.cut.tag && !reply.next.size)) rt_reader_fail(r);
    return reply;
}
