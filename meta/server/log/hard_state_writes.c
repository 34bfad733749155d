// Writes the hard state on request, and about a second after appends. The second kind records how
// far the log is durable, which lets recovery distinguish a corrupt last record from a torn one.
#include "meta/server/log/log_internal.h"

#define CLAIM_DELAY_NS RT_NS_PER_S

static void hard_state_slot_fill(struct meta_log *log, uint64_t segment,
                                 struct raft_position durable) {
    struct meta_log_hard *hard = &log->hard;
    hard->slot.sequence++;
    hard->slot.cluster = log->cluster;
    hard->slot.node = log->node;
    hard->slot.term = hard->wanted.term;
    hard->slot.vote = hard->wanted.vote;
    hard->slot.commit = hard->wanted.commit;
    hard->slot.segment = segment;
    hard->slot.durable = durable;
}

struct raft_position meta_log_claim(const struct meta_log *log) {
    return raft_position_covers(log->durable, log->claimed) ? log->durable : log->claimed;
}

static bool claim_is_stored(const struct meta_log *log) {
    return raft_position_equal(meta_log_claim(log), log->hard.slot.durable) &&
           log->hard.slot.segment == log->written->header.id.number;
}

bool meta_log_hard_is_settled(const struct meta_log *log) {
    const struct meta_log_hard *hard = &log->hard;
    if (hard->is_writing) return false;
    return log->failed || (!hard->is_wanted && claim_is_stored(log));
}

static void on_hard_state_written(struct rt_file_op *op, rt_err err) {
    struct meta_log_hard *hard = rt_container_of(op, struct meta_log_hard, op);
    struct meta_log *log = rt_container_of(hard, struct meta_log, hard);
    hard->is_writing = false;
    if (err) {
        meta_log_fail(log, err, "writing the hard state");
        meta_log_close_if_idle(log);
        return;
    }
    hard->stored = hard->slot;
    bool is_news = hard->version_writing > hard->version_written;
    hard->version_written = hard->version_writing;
    meta_log_claim_file_write(
        log, (struct raft_needs){.hard_state = is_news ? hard->version_written : 0});
    if (hard->is_wanted) meta_log_hard_write(log);
    meta_log_close_if_idle(log);
}

void meta_log_hard_write(struct meta_log *log) {
    struct meta_log_hard *hard = &log->hard;
    if (hard->is_writing || log->failed) return;
    hard_state_slot_fill(log, log->written->header.id.number, meta_log_claim(log));
    meta_hard_slot_encode(&hard->slot, hard->bytes);
    hard->part = RT_BYTES(hard->bytes, META_HARD_SLOT_SIZE);
    hard->version_writing = hard->wanted.version;
    hard->is_wanted = false;
    hard->is_writing = true;
    rt_file_write(&hard->op, hard->file, meta_hard_slot_offset(&hard->slot), &hard->part, 1,
                  log->sync, on_hard_state_written);
}

rt_err meta_log_hard_write_now(struct meta_log *log, uint64_t segment,
                               struct raft_position durable) {
    hard_state_slot_fill(log, segment, durable);
    rt_err err = meta_hard_state_write_now(log->hard.file, &log->hard.slot, log->sync);
    if (!err) log->hard.stored = log->hard.slot;
    return err;
}

void meta_log_write_hard_state(struct meta_log *log, const struct raft_hard_state *hard_state) {
    if (log->failed || log->is_closing) return;
    log->hard.wanted = *hard_state;
    log->hard.is_wanted = true;
    meta_log_hard_write(log);
}

void meta_log_note_commit(struct meta_log *log, uint64_t index) {
    if (index > log->hard.wanted.commit) log->hard.wanted.commit = index;
}

void meta_log_claim_fire(struct rt_timer *timer) {
    struct meta_log *log = rt_container_of(timer, struct meta_log, claim_timer);
    if (!claim_is_stored(log)) meta_log_hard_write(log);
}

void meta_log_claim_later(struct meta_log *log) {
    if (!rt_timer_is_armed(&log->claim_timer)) rt_timer_after(&log->claim_timer, CLAIM_DELAY_NS);
}
