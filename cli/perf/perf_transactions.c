#include "cli/perf/perf_transactions.h"

#include "cli/shared/pulsar_run.h"
#include "runtime/list.h"

// SPARE: transactions that are begun in advance. Each one needs two writes to the coordinator's log
// before its first message can be sent, and a thousand are used in a second. Both limits are high
// enough that a disk which needs 100 ms for a write does not keep the producers from sending.
enum { SPARE = 256, ENDING_MAX = 1000 };

struct perf_txn {
    struct perf_txns *all;
    struct rt_list link;
    struct client_txn_beginning beginning;
    struct client_call ending;
    bool commits;
};

static void close_if_idle(struct perf_txns *self) {
    if (self->is_closing && !self->beginning && !self->ending) self->closed(self);
}

// ENDING

static void on_txn_ended(struct client_call *call, client_result result, const char *why) {
    struct perf_txn *txn = rt_container_of(call, struct perf_txn, ending);
    struct perf_txns *self = txn->all;
    self->committed += txn->commits && !result;
    rt_free(txn);
    self->ending--;
    if (result && !self->failed++)
        pulsar_complain("perf produce", "a transaction has failed: %s: %s",
                        client_result_name(result), why);
    if (self->is_closing) return close_if_idle(self);
    if (!self->was_refused) return;
    self->was_refused = false;
    self->ready(self);
}

static void txn_commit_or_abort(struct perf_txns *self, struct client_txn *txn, bool commits) {
    struct perf_txn *ending = RT_NEW(struct perf_txn);
    ending->all = self;
    ending->ending.done = on_txn_ended;
    ending->commits = commits;
    self->ending++;
    if (commits)
        client_txn_commit(txn, &ending->ending);
    else
        client_txn_abort(txn, &ending->ending);
}

// BEGINNING

static void on_txn_begun(struct client_txn_beginning *beginning, client_result result,
                         const char *why) {
    struct perf_txn *txn = rt_container_of(beginning, struct perf_txn, beginning);
    struct perf_txns *self = txn->all;
    self->beginning--;
    if (result) {
        rt_free(txn);
        if (!self->failed++)
            pulsar_complain("perf produce", "a transaction cannot begin: %s: %s",
                            client_result_name(result), why);
        if (self->is_closing) return close_if_idle(self);
        return self->broken(self);
    }
    if (self->is_closing) {
        txn_commit_or_abort(self, txn->beginning.txn, false);
        rt_free(txn);
        return;
    }
    rt_list_push_back(&self->spare, &txn->link);
    self->prepare(self, txn->beginning.txn);
    if (!self->was_refused) return;
    self->was_refused = false;
    self->ready(self);
}

static void spare_txns_begin(struct perf_txns *self) {
    unsigned count = self->beginning;
    rt_list_each (node, &self->spare) count++;
    for (; count < SPARE; count++) {
        struct perf_txn *txn = RT_NEW(struct perf_txn);
        txn->all = self;
        txn->beginning.done = on_txn_begun;
        self->beginning++;
        client_txn_begin(self->client, &txn->beginning);
    }
}

void perf_txns_open(struct perf_txns *self, struct client *client, uint64_t size) {
    self->client = client;
    self->size = size;
    rt_list_init(&self->spare);
    spare_txns_begin(self);
}

// USING

struct client_txn *perf_txns_take(struct perf_txns *self) {
    if (self->current) return self->current;
    self->was_refused = rt_list_is_empty(&self->spare) || self->ending >= ENDING_MAX;
    if (self->was_refused) return NULL;
    struct perf_txn *txn = rt_container_of(rt_list_pop_front(&self->spare), struct perf_txn, link);
    self->current = txn->beginning.txn;
    self->used = 0;
    rt_free(txn);
    spare_txns_begin(self);
    return self->current;
}

void perf_txns_sent(struct perf_txns *self) {
    if (++self->used < self->size) return;
    struct client_txn *txn = self->current;
    self->current = NULL;
    txn_commit_or_abort(self, txn, true);
}

void perf_txns_close(struct perf_txns *self) {
    struct client_txn *current = self->current;
    struct rt_list *node;
    self->is_closing = true;
    self->current = NULL;
    if (current) txn_commit_or_abort(self, current, true);
    while ((node = rt_list_pop_front(&self->spare))) {
        struct perf_txn *txn = rt_container_of(node, struct perf_txn, link);
        txn_commit_or_abort(self, txn->beginning.txn, false);
        rt_free(txn);
    }
    close_if_idle(self);
}
