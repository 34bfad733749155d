#include "broker/service/rpc/remote_wire.h"

#define CALL_MAGIC RT_BYTES_LITERAL("geminga.call")
#define ANSWER_MAGIC RT_BYTES_LITERAL("geminga.answer")

void broker_remote_call_encode(const struct broker_remote_call *call, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_bytes(&w, CALL_MAGIC);
    broker_sized_write(&w, rt_bytes_of(call->handler));
    broker_sized_write(&w, call->key);
    broker_sized_write(&w, call->bytes);
}

bool broker_remote_call_decode(struct rt_bytes bytes, struct rt_arena *arena,
                               struct broker_remote_call *call) {
    if (!rt_bytes_starts_with(bytes, CALL_MAGIC)) return false;
    struct rt_reader r = rt_reader_over(rt_bytes_skip(bytes, CALL_MAGIC.size));
    call->handler = rt_arena_text(arena, broker_sized_read(&r));
    call->key = broker_sized_read(&r);
    call->bytes = broker_sized_read(&r);
    return rt_reader_done(&r);
}

// A reason is sent by its name, because its number differs between releases.
void broker_remote_answer_encode(const struct broker_refusal *refusal, struct rt_bytes answer,
                                 struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_bytes(&w, ANSWER_MAGIC);
    broker_sized_write(&w, rt_bytes_of(refusal ? broker_reason_name(refusal->reason) : ""));
    broker_sized_write(&w, refusal ? rt_bytes_of(refusal->why) : answer);
}

static enum broker_reason reason_from_name(struct rt_bytes name) {
    for (enum broker_reason reason = 0; reason < BROKER_REASONS; reason++) {
        if (rt_bytes_equal(name, rt_bytes_of(broker_reason_name(reason)))) return reason;
    }
    return BROKER_REASON_OTHER;
}

bool broker_remote_answer_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                 struct broker_refusal *refusal, struct rt_bytes *answer) {
    struct rt_reader r = rt_reader_over(rt_bytes_skip(bytes, ANSWER_MAGIC.size));
    struct rt_bytes reason = broker_sized_read(&r);
    struct rt_bytes content = broker_sized_read(&r);
    if (!rt_bytes_starts_with(bytes, ANSWER_MAGIC) || !rt_reader_done(&r)) return false;
    if (reason.size)
        *refusal = (struct broker_refusal){reason_from_name(reason), rt_arena_text(arena, content)};
    else
        *answer = content;
    return true;
}
