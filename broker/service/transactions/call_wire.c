#include "broker/service/transactions/call_wire.h"

#include "broker/service/rpc/remote_wire.h"

void service_txn_order_encode(const struct service_txn_order *order, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, (uint8_t)order->step);
    rt_write_varint(&w, order->txn.most);
    rt_write_varint(&w, order->txn.least);
    broker_sized_write(&w, rt_bytes_of(order->role ? order->role : ""));
    rt_write_u8(&w, order->is_limited);
    rt_write_varint(&w, order->timeout_ms);
    rt_write_u8(&w, order->commits);
    rt_write_signed_varint(&w, order->low_watermark);
    broker_sized_write(&w, order->participant.topic);
    broker_sized_write(&w, order->participant.subscription);
    rt_write_varint(&w, order->topic_count);
    for (size_t i = 0; i < order->topic_count; i++) broker_sized_write(&w, order->topics[i]);
}

bool service_txn_order_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct service_txn_order *order) {
    struct rt_reader r = rt_reader_over(bytes);
    uint8_t step = rt_read_u8(&r);
    if (step > SERVICE_STEP_END_ON_SUBSCRIPTION) return false;
    order->step = (enum service_txn_step)step;
    order->txn.most = rt_read_varint(&r);
    order->txn.least = rt_read_varint(&r);
    struct rt_bytes role = broker_sized_read(&r);
    order->role = role.size ? rt_arena_text(arena, role) : NULL;
    order->is_limited = rt_read_u8(&r) != 0;
    order->timeout_ms = rt_read_varint(&r);
    order->commits = rt_read_u8(&r) != 0;
    order->low_watermark = rt_read_signed_varint(&r);
    order->participant.topic = broker_sized_read(&r);
    order->participant.subscription = broker_sized_read(&r);
    order->topic_count = rt_read_varint(&r);
    // Bounds the count by the remaining input, since each encoded name is longer than a struct
    // rt_bytes.
    if (order->topic_count > rt_reader_left(&r) / sizeof(struct rt_bytes)) return false;
    struct rt_bytes *topics = rt_arena_zero(arena, order->topic_count + 1, sizeof(*topics));
    for (size_t i = 0; i < order->topic_count; i++) topics[i] = broker_sized_read(&r);
    order->topics = topics;
    return rt_reader_done(&r);
}
