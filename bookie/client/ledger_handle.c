// Ledger handles and their reference counts. The other files of the ledger client build on this
// one.
#include <assert.h>

#include "bookie/client/ledger_internal.h"

// ERRORS

static const rt_err errors[BOOKIES_RESULT_COUNT] = {[BOOKIES_NO_LEDGER] = RT_ENOTFOUND,
                                                    [BOOKIES_NO_ENTRY] = RT_ENOTFOUND,
                                                    [BOOKIES_UNAUTHORIZED] = RT_EACCESS,
                                                    [BOOKIES_FENCED] = RT_ELOCKED,
                                                    [BOOKIES_READ_ONLY] = RT_EREADONLY,
                                                    [BOOKIES_TOO_MANY_REQUESTS] = RT_EBUSY,
                                                    [BOOKIES_UNKNOWN_LEDGER_STATE] = RT_EFAILED,
                                                    [BOOKIES_FAILED] = RT_EIO,
                                                    [BOOKIES_UNREACHABLE] = RT_EUNREACHABLE,
                                                    [BOOKIES_TIMED_OUT] = RT_ETIMEDOUT,
                                                    [BOOKIES_FULL] = RT_EBUSY,
                                                    [BOOKIES_TOO_BIG] = RT_ETOOBIG,
                                                    [BOOKIES_UNSUPPORTED] = RT_EUNSUPPORTED,
                                                    [BOOKIES_CANCELED] = RT_ECANCELED,
                                                    [BOOKIES_CLOSED] = RT_ECLOSED};

rt_err ledger_err_of(enum bookies_result result) {
    return errors[result];
}

// CLIENTS

void ledger_client_hold(struct ledger_client *client) {
    client->holds++;
}

void ledger_client_drop(struct ledger_client *client) {
    if (--client->holds) return;
    rt_post(client->loop, client->closed);
    rt_free(client);
}

// HANDLES

struct ledger *ledger_new(struct ledger_client *client, int64_t id) {
    struct ledger *ledger = RT_NEW(struct ledger);
    ledger->client = client;
    ledger->id = id;
    ledger->holds = 1;
    ledger->seen.last_entry = ledger->lac_sent = -1;
    ledger_client_hold(client);
    rt_list_init(&ledger->grown);
    rt_list_push_back(&client->ledgers, &ledger->link);
    return ledger;
}

void ledger_hold(struct ledger *ledger) {
    ledger->holds++;
}

// Frees the writer's state. No replacement bookies need freeing: an ensemble change holds a
// reference to the ledger, so none is in progress.
static void writer_free(struct ledger *ledger) {
    for (unsigned i = 0; i < ledger->writer->options.shape.ensemble_size; i++)
        rt_free(ledger->ensemble[i]);
    if (ledger->changes) rt_arena_fini(&ledger->changes->tail_arena);
    rt_free(ledger->changes);
    rt_free(ledger->ensemble);
    rt_free(ledger->writer->slots);
    rt_free(ledger->writer);
}

void ledger_drop(struct ledger *ledger) {
    if (--ledger->holds) return;
    struct ledger_client *client = ledger->client;
    if (ledger->writer) writer_free(ledger);
    rt_arena_fini(&ledger->arena);
    rt_arena_fini(&ledger->moved_arena);
    rt_free(ledger);
    ledger_client_drop(client);
}

void ledger_free(struct ledger *ledger) {
    assert(!ledger->closing && !ledger->recovery);
    assert(!ledger->writer || rt_list_is_empty(&ledger->writer->pending));
    if (ledger->writer) ledger_writer_stop(ledger->writer, RT_ECANCELED);
    if (rt_list_is_linked(&ledger->grown) && ledger->metadata->state != PROTO_LEDGER_CLOSED)
        ledger->client->has_dropped_grown = true;
    rt_list_remove(&ledger->grown);
    rt_list_remove(&ledger->link);
    ledger_drop(ledger);
}

int64_t ledger_id(const struct ledger *ledger) {
    return ledger->id;
}

const struct proto_ledger_metadata *ledger_metadata(const struct ledger *ledger) {
    return ledger->metadata;
}

int64_t ledger_last_confirmed(const struct ledger *ledger) {
    if (ledger->metadata->state == PROTO_LEDGER_CLOSED) return ledger->metadata->last_entry;
    return ledger->writer ? ledger->writer->confirmed.last_entry : ledger->seen.last_entry;
}

int64_t ledger_length(const struct ledger *ledger) {
    if (ledger->metadata->state == PROTO_LEDGER_CLOSED) return ledger->metadata->length;
    return ledger->writer ? ledger->writer->confirmed.length : 0;
}

// OPERATIONS

static void operation_callback_run(struct rt_task *task) {
    struct ledger_op *op = rt_container_of(task, struct ledger_op, finish);
    op->done(op, op->err);
}

void ledger_operation_finish(struct rt_loop *loop, struct ledger_op *op, rt_err err) {
    op->err = err;
    rt_task_init(&op->finish, operation_callback_run, "ledger operation done");
    rt_defer(loop, &op->finish);
}
