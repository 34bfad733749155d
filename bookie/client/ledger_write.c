// Sends entries to bookies: carries out the actions of the writer's state machine (writer.h).
#include <assert.h>
#include <string.h>

#include "bookie/client/ledger_internal.h"

struct outgoing;

struct outgoing_request {
    struct bookies_op op;
    struct outgoing *outgoing;
    unsigned slot;
    uint32_t generation;
    bool is_repeated;
};

struct outgoing {
    struct ledger_write write;
    struct ledger *ledger;
    struct ledger_add *add;  // NULL: written again by a recovery
    bool is_reported, has_crc32c;
    uint32_t crc32c;  // of the payload
    struct rt_slice payload;
    size_t head_size;
    uint8_t head[PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX];
    unsigned own_used;
    // One for each bookie of the write quorum. Requests to successors are allocated.
    struct outgoing_request own[];
};

// Slow replicas may answer after the add has completed. The payload is kept until then.
static void outgoing_free_if_idle(struct outgoing *outgoing) {
    if (!outgoing->is_reported || !ledger_write_is_idle(&outgoing->write)) return;
    rt_slice_drop(&outgoing->payload);
    rt_free(outgoing);
}

// SENDING

static struct outgoing_request *request_take(struct outgoing *outgoing) {
    bool has_own = outgoing->own_used < outgoing->ledger->shape.write_quorum;
    return has_own ? &outgoing->own[outgoing->own_used++] : RT_NEW(struct outgoing_request);
}

static void request_give(struct outgoing *outgoing, struct outgoing_request *request) {
    for (unsigned i = 0; i < outgoing->own_used; i++) {
        if (request == &outgoing->own[i]) return;
    }
    rt_free(request);
}

static void request_send(struct outgoing_request *request);

// The reads of a recovery have replaced dead connections, but not those for bulk requests.
static bool is_worth_repeating(const struct outgoing_request *request) {
    const struct ledger *ledger = request->outgoing->ledger;
    return ledger->recovers && bookies_op_was_cut_off(&request->op) && !request->is_repeated &&
           !ledger->writer->err &&
           request->generation == ledger->writer->slots[request->slot].generation;
}

static void answer_take(struct outgoing_request *request, enum bookies_result result) {
    struct outgoing *outgoing = request->outgoing;
    struct ledger *ledger = outgoing->ledger;
    if (result && is_worth_repeating(request)) {
        request->is_repeated = true;
        return request_send(request);
    }
    if (result == BOOKIES_CLOSED) ledger_writer_stop(ledger->writer, RT_ECLOSED);
    ledger_writer_answered(ledger->writer, &outgoing->write, request->slot, request->generation,
                           ledger_err_of(result));
    request_give(outgoing, request);
    outgoing_free_if_idle(outgoing);
    ledger_writer_pump(ledger);
    ledger_drop(ledger);
}

struct held_answer {
    struct outgoing_request *request;
    enum bookies_result result;
};

static void answered(struct bookies_op *op, enum bookies_result result,
                     const struct bookies_answer *answer) {
    const struct held_answer held = {rt_container_of(op, struct outgoing_request, op), result};
    struct ledger_client *client = held.request->outgoing->ledger->client;
    (void)answer;  // an answer to an add has no content
    if (!client->is_paused) return answer_take(held.request, result);
    rt_buf_append(&client->held, RT_BYTES(&held, sizeof(held)));
}

void ledger_answers_release(struct ledger_client *client) {
    struct rt_buf held = client->held;
    const struct held_answer *answers = (const void *)held.data;
    client->held = (struct rt_buf){0};
    for (size_t i = 0; i < held.size / sizeof(*answers); i++)
        answer_take(answers[i].request, answers[i].result);
    rt_buf_fini(&held);
}

static void request_send(struct outgoing_request *request) {
    const struct outgoing *outgoing = request->outgoing;
    const struct ledger *ledger = outgoing->ledger;
    unsigned flags = ledger->recovers ? PROTO_BK_RECOVERY | PROTO_BK_HIGH_PRIORITY : 0;
    // A bookie may remember a fence of an earlier ledger with the id of the copy.
    if (ledger->copy_token) flags |= PROTO_BK_RECOVERY;
    const struct bookies_request add = {.kind = PROTO_BK_ADD,
                                        .flags = flags,
                                        .ledger = ledger->id,
                                        .entry = outgoing->write.entry,
                                        .key = ledger->keys.master,
                                        .head = RT_BYTES(outgoing->head, outgoing->head_size),
                                        .parts = &outgoing->payload,
                                        .part_count = 1,
                                        .is_bulk = ledger->writer->confirmed.last_entry + 1 <
                                                   ledger->bulk_end};
    bookies_send(ledger->client->options.bookies, &request->op,
                 rt_bytes_of(ledger->ensemble[request->slot]), &add, answered);
}

static void send_one(struct ledger *ledger, const struct ledger_send *send) {
    struct outgoing *outgoing = rt_container_of(send->write, struct outgoing, write);
    struct outgoing_request *request = request_take(outgoing);
    request->outgoing = outgoing;
    request->slot = send->slot;
    request->generation = send->generation;
    request->is_repeated = false;
    ledger_hold(ledger);
    request_send(request);
}

static void send_all(struct ledger *ledger) {
    struct ledger_send send;
    while (ledger_writer_next_send(ledger->writer, &send)) send_one(ledger, &send);
}

// THE WRITER'S MAIN FUNCTION

static void add_complete(struct outgoing *outgoing) {
    struct ledger_add *add = outgoing->add;
    rt_err err = outgoing->write.err;
    if (add && !err) {
        outgoing->ledger->client->has_completed = true;
        ledger_growth_note(outgoing->ledger);
    }
    outgoing->is_reported = true;
    outgoing_free_if_idle(outgoing);
    if (add) add->done(add, err);
}

static void ensemble_written(struct ledger_update *update, rt_err err) {
    struct ledger *ledger = update->ledger;
    ledger_change_finish(ledger, err);
    ledger_writer_pump(ledger);
}

// Carries out actions until there are none left. A callback may append or close; the loop handles
// that too.
void ledger_writer_pump(struct ledger *ledger) {
    struct ledger_write *write;
    struct ledger_change change;
    if (ledger->is_pumping) return;
    ledger->is_pumping = true;
    ledger_hold(ledger);
    for (;;) {
        send_all(ledger);
        if (ledger_writer_next_change(ledger->writer, &change)) {
            ledger_change_start(ledger, &change, ensemble_written);
        } else if ((write = ledger_writer_next_done(ledger->writer))) {
            add_complete(rt_container_of(write, struct outgoing, write));
        } else {
            break;
        }
    }
    ledger->is_pumping = false;
    if (ledger->pumped) ledger->pumped(ledger);
    ledger_drop(ledger);
}

static void pump_run(struct rt_task *task) {
    struct ledger *ledger = rt_container_of(task, struct ledger, pump);
    ledger->pump_is_due = false;
    ledger_writer_pump(ledger);
    ledger_drop(ledger);
}

void ledger_pump_later(struct ledger *ledger) {
    if (ledger->pump_is_due) return;
    ledger->pump_is_due = true;
    ledger_hold(ledger);
    rt_defer(ledger->client->loop, &ledger->pump);
}

// ledger_append sends at once. Completions and ensemble changes wait until it has returned.
static void pump_if_wanted(struct ledger *ledger) {
    const struct ledger_writer *writer = ledger->writer;
    if (!rt_list_is_empty(&writer->done) || writer->wanted) ledger_pump_later(ledger);
}

// ADDING

static uint64_t now_ms(const struct ledger *ledger) {
    return rt_loop_now(ledger->client->loop) / RT_NS_PER_MS;
}

static void header_make(struct outgoing *outgoing) {
    struct ledger *ledger = outgoing->ledger;
    const struct rt_bytes payload = rt_slice_bytes(outgoing->payload);
    const struct proto_entry entry = {.ledger = ledger->id,
                                      .entry = outgoing->write.entry,
                                      .lac = ledger->writer->confirmed.last_entry,
                                      .length = outgoing->write.length};
    if (outgoing->has_crc32c && ledger->keys.digest == PROTO_DIGEST_CRC32C)
        outgoing->head_size = proto_entry_head_encode_with_crc(&entry, payload.size,
                                                               outgoing->crc32c, outgoing->head);
    else
        outgoing->head_size =
            proto_entry_head_encode(&ledger->keys, &entry, &payload, 1, outgoing->head);
}

static struct outgoing *outgoing_new(struct ledger *ledger, struct rt_slice payload) {
    size_t own_size = ledger->shape.write_quorum * sizeof(struct outgoing_request);
    struct outgoing *outgoing = rt_alloc_zero(1, sizeof(*outgoing) + own_size);
    outgoing->ledger = ledger;
    outgoing->payload = rt_slice_hold(payload);
    return outgoing;
}

static rt_err outgoing_start(struct outgoing *outgoing, rt_err err) {
    if (err) {
        rt_slice_drop(&outgoing->payload);
        rt_free(outgoing);
        return err;
    }
    // Later entries follow it on the bulk connection, since bookies store ordered ones faster.
    if (outgoing->payload.size >= BOOKIES_BULK_BYTES) {
        outgoing->ledger->bulk_end = outgoing->write.entry + 1;
        ledger_entry_size_note(outgoing->ledger, outgoing->payload.size);
    }
    header_make(outgoing);
    send_all(outgoing->ledger);
    pump_if_wanted(outgoing->ledger);
    return RT_OK;
}

// Unanswered bytes are limited for each bookie, over all ledgers together. A bookie over the limit
// counts as failed. If fewer than an ack quorum have room, the add is refused.
static bool are_bookies_full(const struct ledger *ledger, int64_t entry, size_t size) {
    uint64_t set = ledger_write_set(&ledger->shape, entry);
    unsigned full = 0;
    for (; set; set &= set - 1) {
        full += bookies_is_full(ledger->client->options.bookies,
                                rt_bytes_of(ledger->ensemble[ledger_slot_lowest(set)]), size);
    }
    return full > ledger->shape.write_quorum - ledger->shape.ack_quorum;
}

static rt_err may_append(const struct ledger *ledger, int64_t entry, size_t size) {
    if (!ledger->writer || ledger->recovers || ledger->closing) return RT_ECLOSED;
    if (ledger->writer->err) return ledger->writer->err;
    if (size > bookies_payload_max(ledger->client->options.bookies)) return RT_ETOOBIG;
    return are_bookies_full(ledger, entry, size) ? RT_EBUSY : RT_OK;
}

static rt_err append(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                     const uint32_t *crc32c, ledger_add_done_fn *done) {
    struct ledger_writer *writer = ledger->writer;
    rt_err err = may_append(ledger, writer ? writer->next_entry : 0, payload.size);
    if (err) return err;
    struct outgoing *outgoing = outgoing_new(ledger, payload);
    outgoing->add = add;
    outgoing->has_crc32c = crc32c;
    if (crc32c) outgoing->crc32c = *crc32c;
    add->done = done;
    add->entry = writer->next_entry;
    return outgoing_start(
        outgoing, ledger_writer_add(writer, &outgoing->write, payload.size, now_ms(ledger)));
}

rt_err ledger_append(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                     ledger_add_done_fn *done) {
    return append(ledger, add, payload, NULL, done);
}

rt_err ledger_append_summed(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                            uint32_t crc32c, ledger_add_done_fn *done) {
    return append(ledger, add, payload, &crc32c, done);
}

rt_err ledger_write_again(struct ledger *ledger, struct rt_slice payload, int64_t length) {
    struct outgoing *outgoing = outgoing_new(ledger, payload);
    return outgoing_start(outgoing, ledger_writer_add_again(ledger->writer, &outgoing->write,
                                                            payload.size, length, now_ms(ledger)));
}

void ledger_writer_start(struct ledger *ledger, const struct ledger_writer_options *options) {
    const struct proto_ledger_metadata *metadata = ledger->metadata;
    const struct rt_bytes *bookies = metadata->segments[metadata->segment_count - 1].bookies;
    assert(!ledger->writer && options->shape.ensemble_size == metadata->ensemble_size);
    struct ledger_slot *slots = rt_alloc(metadata->ensemble_size * sizeof(*slots));
    ledger->writer = RT_NEW(struct ledger_writer);
    ledger_writer_init(ledger->writer, options, slots);
    ledger->ensemble = rt_alloc(metadata->ensemble_size * sizeof(char *));
    rt_task_init(&ledger->pump, pump_run, "ledger pump");
    for (uint32_t i = 0; i < metadata->ensemble_size; i++) {
        ledger->ensemble[i] = rt_alloc(bookies[i].size + 1);
        memcpy(ledger->ensemble[i], bookies[i].data, bookies[i].size);
        ledger->ensemble[i][bookies[i].size] = 0;
    }
}
