#include "broker/http/stats/replication_stats.h"

#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/features/replication/replication.h"
#include "broker/topic/blocked_reason.h"

// Returns the source cluster of a replicator, whose name is pulsar.repl.<source>--><this cluster>
// or, for old ones, pulsar.repl.<source>.
static struct rt_bytes source_cluster_of(const struct broker_producer *producer) {
    static const char prefix[] = REPLICATION_CURSOR_PREFIX, arrow[] = "-->";
    struct rt_bytes name = producer->name;
    if (!producer->is_replicator || !rt_bytes_starts_with(name, rt_bytes_of(prefix)))
        return RT_BYTES(NULL, 0);
    name = rt_bytes_skip(name, strlen(prefix));
    const uint8_t *end = name.size ? memmem(name.data, name.size, arrow, strlen(arrow)) : NULL;
    return end ? RT_BYTES(name.data, (size_t)(end - name.data)) : name;
}

const struct broker_producer *replication_inbound(const struct broker_topic *topic,
                                                  const char *cluster) {
    rt_list_each (node, &topic->producers) {
        const struct broker_producer *producer =
            rt_container_of(node, struct broker_producer, link);
        if (rt_bytes_equal(source_cluster_of(producer), rt_bytes_of(cluster))) return producer;
    }
    return NULL;
}

static void inbound_stats_add(json_t *out, const struct broker_producer *producer,
                              struct rt_arena *arena, uint64_t now_ns) {
    const struct broker_traffic *in = broker_passed(producer ? producer->in : NULL);
    field_real(out, "msgRateIn", broker_traffic_rate(in, &in->messages, now_ns));
    field_real(out, "msgThroughputIn", broker_traffic_rate(in, &in->bytes, now_ns));
    field_int(out, "msgInCount", in->messages.count);
    field_int(out, "bytesInCount", in->bytes.count);
    if (!producer) return;
    field_text(out, "inboundConnection", rt_bytes_of(producer->party.address));
    field_text(out, "inboundConnectedSince", rt_bytes_of(field_time(arena, producer->began_ms)));
}

static void outbound_stats_add(json_t *out, const struct broker_subscription *cursor,
                               struct rt_arena *arena, uint64_t now_ns) {
    const struct broker_traffic *traffic = broker_passed(cursor ? cursor->out : NULL);
    struct broker_replication_view view = {.trouble = ""};
    if (cursor) (void)broker_replication_view(cursor, &view);
    field_real(out, "msgRateOut", broker_traffic_rate(traffic, &traffic->messages, now_ns));
    field_real(out, "msgThroughputOut", broker_traffic_rate(traffic, &traffic->bytes, now_ns));
    field_int(out, "msgOutCount", traffic->messages.count);
    field_int(out, "bytesOutCount", traffic->bytes.count);
    field_real(out, "msgRateExpired", broker_traffic_rate(traffic, &traffic->expired, now_ns));
    field_int(out, "msgExpiredCount", traffic->expired.count);
    field_int(out, "replicationBacklog", cursor ? broker_subscription_backlog(cursor) : 0);
    if (cursor && !cursor->topic->name.is_persistent) field_int(out, "msgDropCount", view.dropped);
    field_int(out, "replicationDelayInSeconds", view.delay_s);
    field_bool(out, "connected", view.is_connected);
    if (view.connected_ms)
        field_text(out, "outboundConnectedSince",
                   rt_bytes_of(field_time(arena, view.connected_ms)));
    // Not in Pulsar: why nothing is sent.
    if (*view.trouble) field_text(out, "heldUpBy", rt_bytes_of(view.trouble));
}

json_t *replication_stats_json(const struct broker_topic *topic, struct rt_arena *arena) {
    uint64_t now_ns = rt_loop_now(topic->loop);
    json_t *all = json_object();
    const struct broker_subscription *cursor = topic->cursors;
    for (; cursor; cursor = cursor->hh.next) {
        const char *cluster = broker_replication_cluster(cursor);
        if (!cluster) continue;
        json_t *out = json_object();
        inbound_stats_add(out, replication_inbound(topic, cluster), arena, now_ns);
        outbound_stats_add(out, cursor, arena, now_ns);
        json_object_set_new(all, cluster, out);
    }
    rt_list_each (node, &topic->producers) {  // clusters that only send to this one
        const struct broker_producer *producer =
            rt_container_of(node, struct broker_producer, link);
        struct rt_bytes source = source_cluster_of(producer);
        const char *cluster = rt_arena_text(arena, source);
        if (!source.size || json_object_get(all, cluster)) continue;
        json_t *out = json_object();
        inbound_stats_add(out, producer, arena, now_ns);
        outbound_stats_add(out, NULL, arena, now_ns);
        json_object_set_new(all, cluster, out);
    }
    return all;
}

static json_t *reason_json(const char *name, const char *text, uint64_t count) {
    json_t *out = json_object();
    field_text(out, "reason", rt_bytes_of(name));
    field_text(out, "text", rt_bytes_of(text));
    if (count) field_int(out, "count", count);
    return json_pack("[o]", out);
}

json_t *replication_blocked_json(const struct broker_subscription *cursor) {
    struct broker_replication_view view;
    if (!broker_replication_view(cursor, &view)) return NULL;
    uint64_t backlog = broker_subscription_backlog(cursor), held_from = cursor->topic->held_from;
    if (*view.trouble) return reason_json("replicationHeldUp", view.trouble, backlog);
    if (!backlog)
        return reason_json(broker_block_name(BROKER_BLOCK_CAUGHT_UP),
                           "the other cluster has all messages", 0);
    if (held_from && broker_subscription_acks(cursor)->done + 1 >= held_from)
        return reason_json(broker_block_name(BROKER_BLOCK_TRANSACTION),
                           "the next message belongs to a transaction that is open", backlog);
    return reason_json(broker_block_name(BROKER_GOES_ON), "messages are being sent", backlog);
}
