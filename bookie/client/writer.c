#include "bookie/client/writer.h"

#include "runtime/planted.h"
#include <assert.h>
#include <string.h>

void ledger_writer_init(struct ledger_writer *writer, const struct ledger_writer_options *options,
                        struct ledger_slot *slots) {
    assert(options->slot_bytes_max > options->bytes_max);
    memset(writer, 0, sizeof(*writer));
    memset(slots, 0, options->shape.ensemble_size * sizeof(*slots));
    writer->options = *options;
    writer->slots = slots;
    rt_list_init(&writer->pending);
    rt_list_init(&writer->sends);
    rt_list_init(&writer->done);
    writer->acked = (struct ledger_end){options->last_entry, options->length};
    writer->confirmed = writer->acked;
    writer->next_entry = options->last_entry + 1;
    writer->next_length = options->length;
}

bool ledger_write_is_idle(const struct ledger_write *write) {
    return write->is_done && !write->requests && !write->to_send;
}

static bool plants(const struct ledger_writer *writer, enum ledger_writer_bug bug) {
    return rt_planted(writer->options.planted_bugs & bug);
}

// COMPLETION

static void complete(struct ledger_writer *writer, struct ledger_write *write, rt_err err) {
    rt_list_remove(&write->link);
    rt_list_push_back(&writer->done, &write->link);
    writer->pending_bytes -= write->size;
    write->is_done = true;
    write->err = err;
}

// True if a completed add is confirmed at once. In a recovery, closing the ledger confirms it.
static bool moves_lac(const struct ledger_writer *writer) {
    return !writer->options.recovers || plants(writer, LEDGER_BUG_RECOVERY_CONFIRMS);
}

static bool is_complete(const struct ledger_writer *writer, const struct ledger_write *write) {
    unsigned needed = writer->options.shape.ack_quorum;
    if (plants(writer, LEDGER_BUG_ACK_EARLY)) needed--;
    return ledger_slot_count(write->acked) >= needed;
}

// Completes finished adds from the head of the queue, so that adds complete in order.
static void complete_ready(struct ledger_writer *writer) {
    if (writer->is_changing && !plants(writer, LEDGER_BUG_LAC_MOVES)) return;
    while (!rt_list_is_empty(&writer->pending)) {
        struct ledger_write *write =
            rt_container_of(writer->pending.next, struct ledger_write, link);
        if (!is_complete(writer, write)) return;
        assert(write->entry == writer->acked.last_entry + 1);
        writer->acked.last_entry = write->entry;
        // Entries that a recovery writes again bring their own lengths.
        if (write->length > writer->acked.length) writer->acked.length = write->length;
        if (moves_lac(writer)) writer->confirmed = writer->acked;
        complete(writer, write, RT_OK);
    }
}

void ledger_writer_stop(struct ledger_writer *writer, rt_err err) {
    if (writer->err) return;
    writer->err = err;
    writer->wanted = writer->late = writer->kept = 0;
    while (!rt_list_is_empty(&writer->pending)) {
        struct ledger_write *write =
            rt_container_of(writer->pending.next, struct ledger_write, link);
        rt_list_remove(&write->send_link);
        write->to_send = 0;
        complete(writer, write, err);
    }
}

// FAILED BOOKIES

static void want_change(struct ledger_writer *writer, uint64_t slots) {
    writer->wanted |= slots & ~writer->changing;
    writer->kept &= ~slots;
}

static bool can_complete(const struct ledger_writer *writer, const struct ledger_write *write) {
    const struct ledger_shape *shape = &writer->options.shape;
    return ledger_slot_count(write->failed) <= shape->write_quorum - shape->ack_quorum;
}

static void slot_failed(struct ledger_writer *writer, struct ledger_write *write, unsigned slot,
                        rt_err err) {
    uint64_t bit = ledger_slot_bit(slot);
    write->failed |= bit;
    bool is_tolerated =
        (writer->kept & bit) || (writer->options.delays_changes && err != RT_EREADONLY);
    if (write->is_done) {
        // An idle ledger needs no new bookie, so the slot is replaced with the next add.
        if (!is_tolerated) writer->late |= bit;
    } else if (!is_tolerated) {
        want_change(writer, bit);
    } else if (!can_complete(writer, write)) {
        want_change(writer, write->failed);
    }
}

void ledger_writer_answered(struct ledger_writer *writer, struct ledger_write *write, unsigned slot,
                            uint32_t generation, rt_err err) {
    assert(write->requests > 0);
    write->requests--;
    // Answer of a bookie that has been replaced.
    if (generation != writer->slots[slot].generation) return;
    writer->slots[slot].bytes -= write->size;
    if (writer->err) return;
    if (err == RT_ELOCKED || err == RT_EACCESS) {
        ledger_writer_stop(writer, err);
    } else if (err) {
        slot_failed(writer, write, slot, err);
    } else {
        write->acked |= ledger_slot_bit(slot);
        writer->kept &= ~ledger_slot_bit(slot);
        complete_ready(writer);
    }
}

// ADDS

static void queue_sends(struct ledger_writer *writer, struct ledger_write *write, uint64_t slots) {
    if (slots && !write->to_send) rt_list_push_back(&writer->sends, &write->send_link);
    write->to_send |= slots;
}

// Sends an entry to its write set, except for bookies that are about to be replaced, because their
// successors will get it. A bookie that is too far behind is treated as failed.
static void send_to_all(struct ledger_writer *writer, struct ledger_write *write) {
    uint64_t absent = writer->wanted | writer->changing;
    uint64_t set = ledger_write_set(&writer->options.shape, write->entry);
    uint64_t slots = set & ~absent;
    write->failed |= set & absent;
    for (uint64_t rest = slots; rest; rest &= rest - 1) {
        unsigned slot = ledger_slot_lowest(rest);
        // A replica that is one large entry behind the others is not slow yet.
        size_t max = writer->options.slot_bytes_max;
        if (write->size > writer->options.bytes_max) max += 2 * write->size;
        if (writer->slots[slot].bytes + write->size <= max || !writer->slots[slot].bytes) continue;
        slots &= ~ledger_slot_bit(slot);
        slot_failed(writer, write, slot, RT_ETIMEDOUT);
    }
    queue_sends(writer, write, slots);
}

rt_err ledger_writer_add_again(struct ledger_writer *writer, struct ledger_write *write,
                               size_t size, int64_t length, uint64_t now_ms) {
    if (writer->err) return writer->err;
    if (writer->pending_bytes && writer->pending_bytes + size > writer->options.bytes_max)
        return RT_EBUSY;
    memset(write, 0, sizeof(*write));
    rt_list_init(&write->send_link);
    rt_list_push_back(&writer->pending, &write->link);
    write->entry = writer->next_entry++;
    write->size = size;
    write->length = writer->next_length = length;
    write->since_ms = now_ms;
    writer->pending_bytes += size;
    if (writer->late) {
        uint64_t late = writer->late;
        writer->late = 0;
        want_change(writer, late);
    }
    send_to_all(writer, write);
    return RT_OK;
}

rt_err ledger_writer_add(struct ledger_writer *writer, struct ledger_write *write, size_t size,
                         uint64_t now_ms) {
    return ledger_writer_add_again(writer, write, size, writer->next_length + (int64_t)size,
                                   now_ms);
}

// ENSEMBLE CHANGES

static void send_again(struct ledger_writer *writer, uint64_t replaced) {
    if (plants(writer, LEDGER_BUG_FORGET_IN_FLIGHT)) return;
    rt_list_each (link, &writer->pending) {
        struct ledger_write *write = rt_container_of(link, struct ledger_write, link);
        uint64_t slots = ledger_write_set(&writer->options.shape, write->entry) & replaced;
        write->acked &= ~slots;
        write->failed &= ~slots;
        queue_sends(writer, write, slots);
    }
}

void ledger_writer_changed(struct ledger_writer *writer, uint64_t replaced) {
    assert(writer->is_changing && !(replaced & ~writer->changing));
    uint64_t kept = writer->changing & ~replaced;
    writer->is_changing = false;
    writer->changing = 0;
    if (writer->err) return;
    for (uint64_t rest = replaced; rest; rest &= rest - 1) {
        struct ledger_slot *slot = &writer->slots[ledger_slot_lowest(rest)];
        slot->generation++;
        slot->bytes = 0;
    }
    writer->late &= ~replaced;
    writer->kept |= kept;
    send_again(writer, replaced);
    if (kept) {
        rt_list_each (link, &writer->pending) {
            if (can_complete(writer, rt_container_of(link, struct ledger_write, link))) continue;
            ledger_writer_stop(writer, RT_EUNREACHABLE);
            return;
        }
    }
    complete_ready(writer);
}

void ledger_writer_retry_changes(struct ledger_writer *writer) {
    if (!writer->err && writer->kept) want_change(writer, writer->kept);
}

void ledger_writer_replace(struct ledger_writer *writer, uint64_t slots) {
    assert(!writer->err);
    want_change(writer, slots);
}

// TIME-OUTS

void ledger_writer_tick(struct ledger_writer *writer, uint64_t now_ms) {
    if (!writer->options.quorum_timeout_ms || rt_list_is_empty(&writer->pending)) return;
    const struct ledger_write *oldest =
        rt_container_of(writer->pending.next, struct ledger_write, link);
    if (now_ms - oldest->since_ms >= writer->options.quorum_timeout_ms)
        ledger_writer_stop(writer, RT_ETIMEDOUT);
}

// ACTIONS

bool ledger_writer_next_send(struct ledger_writer *writer, struct ledger_send *send) {
    if (rt_list_is_empty(&writer->sends)) return false;
    struct ledger_write *write =
        rt_container_of(writer->sends.next, struct ledger_write, send_link);
    unsigned slot = ledger_slot_lowest(write->to_send);
    write->to_send &= write->to_send - 1;
    if (!write->to_send) rt_list_remove(&write->send_link);
    write->requests++;
    writer->slots[slot].bytes += write->size;
    *send = (struct ledger_send){write, slot, writer->slots[slot].generation};
    return true;
}

struct ledger_write *ledger_writer_next_done(struct ledger_writer *writer) {
    struct rt_list *link = rt_list_pop_front(&writer->done);
    return link ? rt_container_of(link, struct ledger_write, link) : NULL;
}

bool ledger_writer_next_change(struct ledger_writer *writer, struct ledger_change *change) {
    if (writer->is_changing || !writer->wanted) return false;
    writer->is_changing = true;
    writer->changing = writer->wanted;
    writer->wanted = 0;
    *change = (struct ledger_change){writer->acked.last_entry + 1, writer->changing};
    return true;
}
