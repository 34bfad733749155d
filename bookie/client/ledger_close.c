// Closing a ledger by its writer.
#include <assert.h>

#include "bookie/client/ledger_internal.h"

// A writer may close a ledger that is being recovered: this end includes every entry that it has
// acknowledged, and the recovery adopts it.
static rt_err close_apply(struct ledger_update *update) {
    const struct ledger_end *end = &update->ledger->writer->confirmed;
    struct proto_ledger_metadata *next = &update->next;
    if (next->state == PROTO_LEDGER_CLOSED) {
        bool is_ours = next->last_entry == end->last_entry && next->length == end->length;
        return is_ours ? RT_EEXIST : RT_ELOCKED;
    }
    if (ledger_copy_token(next) != update->ledger->copy_token) return RT_ELOCKED;
    if (update->ledger->copy_token) ledger_copy_token_set(next, 0, &update->arena);
    next->state = PROTO_LEDGER_CLOSED;
    next->last_entry = end->last_entry;
    next->length = end->length;
    return RT_OK;
}

static void close_done(struct ledger_update *update, rt_err err) {
    struct ledger *ledger = update->ledger;
    struct ledger_op *op = ledger->closing;
    ledger->closing = NULL;
    ledger->closing_update = NULL;
    ledger->pumped = NULL;
    rt_free(update);
    ledger_operation_finish(ledger->client->loop, op, err);
}

static void close_if_ready(struct ledger *ledger) {
    struct ledger_writer *writer = ledger->writer;
    if (ledger->closing_update) return;
    if (!rt_list_is_empty(&writer->pending) || writer->is_changing) return;
    ledger_writer_stop(writer, RT_ECLOSED);
    ledger->closing_update = RT_NEW(struct ledger_update);
    ledger->closing_update->apply = close_apply;
    ledger->closing_update->done = close_done;
    ledger_update_start(ledger->closing_update, ledger);
}

void ledger_close(struct ledger *ledger, struct ledger_op *op, ledger_op_done_fn *done) {
    assert(ledger->writer && !ledger->closing);
    op->done = done;
    if (ledger->metadata->state == PROTO_LEDGER_CLOSED) {
        ledger_operation_finish(ledger->client->loop, op, RT_OK);
        return;
    }
    ledger->closing = op;
    ledger->pumped = close_if_ready;
    close_if_ready(ledger);
}
