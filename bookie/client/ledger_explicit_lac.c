// Explicit LACs: a writer tells its bookies the LAC without an add.
#include "bookie/client/ledger_internal.h"

struct broadcast_request {
    struct bookies_op op;
    struct broadcast *broadcast;
};

// One request to several bookies, of which `needed` have to succeed.
struct broadcast {
    struct ledger *ledger;
    struct ledger_op *op;   // NULL: has been completed
    unsigned needed, unanswered;
    rt_err err;
    struct broadcast_request requests[LEDGER_ENSEMBLE_MAX];
};

static void broadcast_finish(struct broadcast *broadcast, rt_err err) {
    struct ledger *ledger = broadcast->ledger;
    struct ledger_op *op = broadcast->op;
    if (!op) return;
    broadcast->op = NULL;
    op->last_confirmed = ledger_last_confirmed(ledger);
    ledger_operation_finish(ledger->client->loop, op, err);
}

static void on_broadcast_answer(struct bookies_op *op, enum bookies_result result,
                                const struct bookies_answer *answer) {
    struct broadcast *broadcast = rt_container_of(op, struct broadcast_request, op)->broadcast;
    struct ledger *ledger = broadcast->ledger;
    (void)answer;  // it has no content
    broadcast->unanswered--;
    if (result) {
        broadcast->err = ledger_err_of(result);
    } else if (--broadcast->needed == 0) {
        broadcast_finish(broadcast, RT_OK);
    }
    if (broadcast->unanswered) return;
    broadcast_finish(broadcast, broadcast->err);
    rt_free(broadcast);
    ledger_drop(ledger);
}

static void broadcast_send(struct broadcast *broadcast, uint64_t slots,
                           const struct bookies_request *request) {
    struct ledger *ledger = broadcast->ledger;
    broadcast->unanswered = ledger_slot_count(slots);
    ledger_hold(ledger);
    for (; slots; slots &= slots - 1) {
        unsigned slot = ledger_slot_lowest(slots);
        broadcast->requests[slot].broadcast = broadcast;
        bookies_send(ledger->client->options.bookies, &broadcast->requests[slot].op,
                     rt_bytes_of(ledger->ensemble[slot]), request, on_broadcast_answer);
    }
}

static struct broadcast *broadcast_new(struct ledger *ledger, struct ledger_op *op,
                                       ledger_op_done_fn *done) {
    struct broadcast *broadcast = RT_NEW(struct broadcast);
    broadcast->ledger = ledger;
    broadcast->op = op;
    op->done = done;
    return broadcast;
}

void ledger_write_lac(struct ledger *ledger, struct ledger_op *op, ledger_op_done_fn *done) {
    int64_t lac = ledger->writer->confirmed.last_entry;
    struct rt_buf record = {0};
    if (lac < 0) {
        op->done = done;
        op->last_confirmed = lac;
        ledger_operation_finish(ledger->client->loop, op, RT_OK);
        return;
    }
    struct broadcast *broadcast = broadcast_new(ledger, op, done);
    proto_explicit_lac_make(&ledger->keys, ledger->id, lac, &record);
    const struct bookies_request write = {.kind = PROTO_BK_WRITE_LAC,
                                          .ledger = ledger->id,
                                          .key = ledger->keys.master,
                                          .lac = lac,
                                          .head = rt_buf_bytes(&record)};
    broadcast->needed = ledger->shape.ack_quorum;
    broadcast_send(broadcast, ledger_write_set(&ledger->shape, lac), &write);
    rt_buf_fini(&record);
}

// IDLE WRITERS: each add carries the LAC, so only an idle writer has to send an explicit LAC.

static void on_lac_sent(struct ledger_op *op, rt_err err) {
    (void)err;  // a failure is harmless: the next add or the close tells the LAC too
    rt_free(op);
}

static void lac_send_if_idle(struct ledger *ledger) {
    const struct ledger_writer *writer = ledger->writer;
    if (!writer || ledger->recovers || ledger->closing || writer->err) return;
    bool is_idle = writer->next_entry == ledger->next_before;
    ledger->next_before = writer->next_entry;
    if (!is_idle || writer->confirmed.last_entry <= ledger->lac_sent) return;
    ledger->lac_sent = writer->confirmed.last_entry;
    ledger_write_lac(ledger, RT_NEW(struct ledger_op), on_lac_sent);
}

static void idle_lacs_send_fire(struct rt_timer *timer) {
    struct ledger_client *client = rt_container_of(timer, struct ledger_client, lac_due);
    rt_list_each (link, &client->ledgers)
        lac_send_if_idle(rt_container_of(link, struct ledger, link));
    rt_timer_after(timer, client->options.explicit_lac_ms * RT_NS_PER_MS);
}

void ledger_explicit_lac_init(struct ledger_client *client) {
    rt_timer_init(&client->lac_due, client->loop, idle_lacs_send_fire, "ledger lacs");
    if (client->options.explicit_lac_ms)
        rt_timer_after(&client->lac_due, client->options.explicit_lac_ms * RT_NS_PER_MS);
}
