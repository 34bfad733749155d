// Requests for ledger metadata: how they start, end and are cancelled.
#include <assert.h>

#include "bookie/client/ledger_store_internal.h"

// OPENING AND CLOSING

struct ledger_store *ledger_store_open(struct rt_loop *loop, const char *root,
                                       struct meta_client *client) {
    struct ledger_store *store = RT_NEW(struct ledger_store);
    store->loop = loop;
    store->root = rt_strdup(root);
    meta_retry_queue_init(&store->retries, client);
    return store;
}

static void maybe_closed(struct ledger_store *store) {
    if (!store->closed || !rt_list_is_empty(&store->retries.running)) return;
    rt_defer(store->loop, store->closed);
    rt_free(store->root);
    rt_free(store);
}

static void request_free(struct ledger_request *request) {
    struct ledger_store *store = request->store;
    meta_retry_op_fini(&request->retry);
    ledger_store_walk_fini(&request->walk);
    rt_buf_fini(&request->bytes);
    rt_buf_fini(&request->path);
    rt_free(request);
    maybe_closed(store);
}

void ledger_store_set_client(struct ledger_store *store, struct meta_client *client) {
    meta_retry_queue_set_client(&store->retries, client);
}

bool ledger_store_is_reachable(const struct ledger_store *store) {
    return store->retries.client && meta_client_is_reachable(store->retries.client, NULL);
}

// OPERATIONS

static void op_end(struct rt_task *task) {
    struct ledger_store_op *op = rt_container_of(task, struct ledger_store_op, task);
    op->done(op, op->err);
}

static void op_end_later(struct ledger_request *request, rt_err err) {
    struct ledger_store_op *op = request->owner;
    request->owner = NULL;
    op->request = NULL;
    op->err = err;
    rt_task_init(&op->task, op_end, "ledger_store.end");
    rt_defer(request->store->loop, &op->task);
}

static struct ledger_request *request_of(struct meta_retry_op *retry) {
    return rt_container_of(retry, struct ledger_request, retry);
}

static void step_take(struct meta_retry_op *retry) {
    request_of(retry)->step(request_of(retry));
}

static void step_answered(struct meta_retry_op *retry, int32_t zk_err,
                          const struct proto_zk_reply *reply) {
    request_of(retry)->answered(request_of(retry), zk_err, reply);
}

static void step_ended(struct meta_retry_op *retry, rt_err err) {
    request_of(retry)->outlives = false;
    ledger_request_end(request_of(retry), err);
}

static const struct meta_retry_kind step_kind = {step_take, step_answered, step_ended};

struct ledger_request *ledger_request_new(struct ledger_store *store, struct ledger_store_op *op,
                                          ledger_store_done_fn *done, ledger_step_fn *first) {
    assert(rt_loop_is_current(store->loop) && !store->closed);
    struct ledger_request *request = RT_NEW(struct ledger_request);
    *op = (struct ledger_store_op){.ledger = -1, .request = request, .done = done};
    request->store = store;
    request->owner = op;
    request->first = first;
    meta_retry_op_init(&request->retry, &store->retries, &step_kind);
    return request;
}

void ledger_request_go(struct ledger_request *request, ledger_step_fn *step) {
    request->step = step;
    request->retry.is_uncertain = false;
    step(request);
}

// The callback runs in a later turn, because a step may end a request within the call that started
// it.
void ledger_request_end(struct ledger_request *request, rt_err err) {
    if (request->owner) {
        request->owner->ledger = request->ledger;
        request->owner->version = request->version;
        op_end_later(request, err);
    }
    if (!request->outlives) request_free(request);
}

void ledger_request_refused(struct ledger_request *request, int32_t zk_err) {
    ledger_request_end(request, meta_err_from_zk(zk_err));
}

// Without its operation, a request ends when its outstanding request to the metadata service is
// answered.
void ledger_store_cancel(struct ledger_store_op *op) {
    struct ledger_request *request = op->request;
    if (!request) return;
    op_end_later(request, RT_ECANCELED);
    request->retry.is_abandoned = true;
    if (request->retry.is_parked) request_free(request);
}

static void requests_cancel(struct ledger_store *store) {
    while (!rt_list_is_empty(&store->retries.parked)) {
        struct ledger_request *request =
            request_of(rt_container_of(store->retries.parked.next, struct meta_retry_op, link));
        if (request->owner) op_end_later(request, RT_ECANCELED);
        request_free(request);
    }
    rt_list_each (node, &store->retries.running) {
        struct ledger_request *request =
            request_of(rt_container_of(node, struct meta_retry_op, link));
        request->retry.is_abandoned = true;
        if (request->owner) op_end_later(request, RT_ECANCELED);
    }
}

void ledger_store_suspend(struct ledger_store *store, bool is_suspended) {
    store->is_suspended = is_suspended;
    if (!is_suspended) return;
    requests_cancel(store);
    store->ids = LEDGER_IDS_UNKNOWN;  // a promotion may move the counter
    store->high = 0;
}

bool ledger_store_is_suspended(const struct ledger_store *store) {
    return store->is_suspended;
}

void ledger_store_close(struct ledger_store *store, struct rt_task *closed) {
    assert(!store->closed && closed);
    requests_cancel(store);
    store->closed = closed;
    maybe_closed(store);
}

// STEPS

bool ledger_request_may_ask(struct ledger_request *request, ledger_answer_fn *answered) {
    request->answered = answered;
    return meta_retry_op_has_client(&request->retry);
}
