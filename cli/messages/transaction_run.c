#include "cli/messages/transaction_run.h"

#include "cli/shared/pulsar_run.h"

static void commit_or_abort_send(struct pulsar_txn *self) {
    if (self->commits)
        client_txn_commit(self->txn, &self->ending);
    else
        client_txn_abort(self->txn, &self->ending);
}

static void on_txn_begun(struct client_txn_beginning *beginning, client_result result,
                         const char *why) {
    struct pulsar_txn *self = rt_container_of(beginning, struct pulsar_txn, beginning);
    self->is_beginning = false;
    self->txn = result ? NULL : beginning->txn;
    if (result)
        pulsar_complain(self->command, "the transaction cannot begin: %s: %s",
                        client_result_name(result), why);
    if (!self->is_over) return self->begun(self, !result);
    if (result) return self->ended(self, false);
    commit_or_abort_send(self);
}

static void on_txn_ended(struct client_call *call, client_result result, const char *why) {
    struct pulsar_txn *self = rt_container_of(call, struct pulsar_txn, ending);
    if (result)
        pulsar_complain(self->command, "the transaction was not %s: %s: %s",
                        self->commits ? "committed" : "aborted", client_result_name(result), why);
    self->ended(self, !result);
}

void pulsar_txn_begin(struct pulsar_txn *self, struct client *client, uint64_t timeout_ms) {
    self->beginning.done = on_txn_begun;
    self->beginning.timeout_ms = timeout_ms;
    self->ending.done = on_txn_ended;
    self->is_beginning = true;
    client_txn_begin(client, &self->beginning);
}

void pulsar_txn_end(struct pulsar_txn *self, bool commits) {
    self->is_over = true;
    self->commits = commits && !self->is_beginning;
    if (!self->is_beginning) commit_or_abort_send(self);
}
