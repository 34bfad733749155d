#include "client/transaction.h"
#include "client/blocking/blocking.h"

struct geminga_transaction {
    geminga_client *client;
    struct client_txn *txn;
};

struct beginning {
    struct blocking_call call;
    geminga_transaction *transaction;
    struct client_txn_beginning begin;
};

static void on_txn_begun(struct client_txn_beginning *begin, client_result result,
                         const char *why) {
    struct beginning *beginning = rt_container_of(begin, struct beginning, begin);
    beginning->transaction->txn = begin->txn;
    blocking_end(&beginning->call, result, why);
}

static void begin_on_loop(struct rt_task *task) {
    struct blocking_call *call = rt_container_of(task, struct blocking_call, task);
    struct beginning *beginning = rt_container_of(call, struct beginning, call);
    client_txn_begin(beginning->transaction->client->client, &beginning->begin);
}

geminga_transaction *geminga_transaction_begin(geminga_client *client, uint32_t timeout_ms,
                                               geminga_error *error) {
    geminga_transaction *transaction = RT_NEW(geminga_transaction);
    struct beginning beginning = {.transaction = transaction,
                                  .begin = {.done = on_txn_begun, .timeout_ms = timeout_ms}};
    transaction->client = client;
    blocking_wait(client, &beginning.call, begin_on_loop);
    if (!blocking_answer(&beginning.call, error)) return transaction;
    rt_free(transaction);
    return NULL;
}

int geminga_transaction_queue(geminga_transaction *transaction, geminga_producer *producer,
                              const geminga_payload *payload, geminga_error *error) {
    return blocking_queue(producer, payload, transaction->txn, error);
}

void geminga_transaction_ack(geminga_transaction *transaction, geminga_consumer *consumer,
                             const geminga_message *message) {
    blocking_ack(consumer, message, transaction->txn);
}

// ENDING

struct ending {
    struct blocking_call call;
    geminga_transaction *transaction;
    struct client_call end;
    bool commits;
};

static void on_txn_ended(struct client_call *end, client_result result, const char *why) {
    blocking_end(&rt_container_of(end, struct ending, end)->call, result, why);
}

static void end_on_loop(struct rt_task *task) {
    struct blocking_call *call = rt_container_of(task, struct blocking_call, task);
    struct ending *ending = rt_container_of(call, struct ending, call);
    ending->end.done = on_txn_ended;
    if (ending->commits)
        client_txn_commit(ending->transaction->txn, &ending->end);
    else
        client_txn_abort(ending->transaction->txn, &ending->end);
}

static int commit_or_abort_now(geminga_transaction *transaction, bool commits,
                               geminga_error *error) {
    struct ending ending = {.transaction = transaction, .commits = commits};
    blocking_wait(transaction->client, &ending.call, end_on_loop);
    rt_free(transaction);
    return blocking_answer(&ending.call, error);
}

int geminga_transaction_commit(geminga_transaction *transaction, geminga_error *error) {
    return commit_or_abort_now(transaction, true, error);
}

int geminga_transaction_abort(geminga_transaction *transaction, geminga_error *error) {
    return commit_or_abort_now(transaction, false, error);
}
