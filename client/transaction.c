#include "client/transaction_parts.h"

#include <stdio.h>
#include <string.h>

#include "client/coordinator_request.h"

enum { TIMEOUT_MS = 60000 };

// A topic or subscription that takes part in the transaction.
struct part {
    UT_hash_handle hh;
    struct client_txn *txn;
    struct client_coordinator_request request;
    struct rt_list waiting;  // struct client_txn_wait
    bool is_known;           // to the coordinator
    const char *topic, *subscription;
    char key[];
};

struct client_txn {
    struct client *client;
    uint64_t most, least, timeout_ms;
    struct part *parts;  // uthash by key
    unsigned pending;    // messages and acknowledgements under way
    unsigned joining;    // parts that the coordinator does not know yet
    client_result failure;
    struct client_coordinator_request request;  // to begin, then to end
    struct client_txn_beginning *beginning;
    struct client_call *ending;
    bool commits, is_ending;
    unsigned ends;  // number of END_TXN commands that were sent
};

// BEGINNING

static void txn_free(struct client_txn *txn) {
    struct part *part, *next;
    HASH_ITER (hh, txn->parts, part, next) {
        HASH_DEL(txn->parts, part);
        rt_free(part);
    }
    txn->client->user_count--;
    rt_free(txn);
}

static void new_txn_fill(struct client_coordinator_request *request, uint64_t id,
                         struct proto_pulsar_command *command) {
    const struct client_txn *txn = rt_container_of(request, const struct client_txn, request);
    *command = (struct proto_pulsar_command){.type = PROTO_PULSAR_NEW_TXN,
                                             .new_txn = {.request_id = id,
                                                         .txn_ttl_millis = txn->timeout_ms,
                                                         .has_txn_ttl_millis = true,
                                                         .tc_id = request->coordinator,
                                                         .has_tc_id = true}};
}

static void on_new_txn_response(struct client_coordinator_request *request, client_result result,
                                const char *why, const struct proto_pulsar_command *answer) {
    struct client_txn *txn = rt_container_of(request, struct client_txn, request);
    struct client_txn_beginning *beginning = txn->beginning;
    if (!result && answer->type != PROTO_PULSAR_NEW_TXN_RESPONSE) result = CLIENT_PROTOCOL;
    if (result) {
        txn_free(txn);
        return beginning->done(beginning, result, why);
    }
    txn->most = answer->txn_response.txnid_most_bits;
    txn->least = answer->txn_response.txnid_least_bits;
    beginning->txn = txn;
    beginning->done(beginning, CLIENT_OK, "");
}

void client_txn_begin(struct client *client, struct client_txn_beginning *beginning) {
    struct client_txn *txn = RT_NEW(struct client_txn);
    txn->client = client;
    txn->timeout_ms = beginning->timeout_ms ? beginning->timeout_ms : TIMEOUT_MS;
    txn->beginning = beginning;
    client->user_count++;
    txn->request.fill = new_txn_fill;
    txn->request.done = on_new_txn_response;
    client_coordinator_choose(client, &txn->request);
}

// ENDING

static void end_txn_fill(struct client_coordinator_request *request, uint64_t id,
                         struct proto_pulsar_command *command) {
    struct client_txn *txn = rt_container_of(request, struct client_txn, request);
    txn->ends++;
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_END_TXN,
        .end_txn = {.request_id = id,
                    .txnid_least_bits = txn->least,
                    .txnid_most_bits = txn->most,
                    .txn_action = txn->commits ? PROTO_PULSAR_TXN_COMMIT : PROTO_PULSAR_TXN_ABORT,
                    .has_txnid_least_bits = true,
                    .has_txnid_most_bits = true,
                    .has_txn_action = true}};
}

static void on_end_txn_response(struct client_coordinator_request *request, client_result result,
                                const char *why, const struct proto_pulsar_command *answer) {
    struct client_txn *txn = rt_container_of(request, struct client_txn, request);
    struct client_call *call = txn->ending;
    client_result failure = txn->failure;
    // An earlier attempt may have begun the commit. A coordinator that has moved since no longer
    // knows how the transaction ended.
    bool is_forgotten =
        result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TRANSACTION_NOT_FOUND && txn->ends > 1;
    bool is_unknown = txn->commits && result && (!answer || is_forgotten);
    txn_free(txn);
    if (is_unknown && result != CLIENT_TIMED_OUT) result = CLIENT_DISCONNECTED;
    if (is_forgotten)
        why = "the answer was lost, and the coordinator has forgotten the transaction";
    if (failure)
        call->done(call, failure, "a message or acknowledgement of the transaction has failed");
    else
        call->done(call, result, why);
}

static void end_if_ready(struct client_txn *txn) {
    if (!txn->ending || txn->is_ending || txn->pending || txn->joining) return;
    txn->is_ending = true;
    if (txn->failure) txn->commits = false;
    txn->request.fill = end_txn_fill;
    txn->request.done = on_end_txn_response;
    client_coordinator_ask(txn->client, txn->most, &txn->request);
}

void client_txn_commit(struct client_txn *txn, struct client_call *call) {
    txn->ending = call;
    txn->commits = true;
    end_if_ready(txn);
}

void client_txn_abort(struct client_txn *txn, struct client_call *call) {
    txn->ending = call;
    txn->failure = CLIENT_OK;  // does not matter any more
    end_if_ready(txn);
}

void client_txn_hold(struct client_txn *txn) {
    txn->pending++;
}

void client_txn_complete_one(struct client_txn *txn, client_result result) {
    txn->pending--;
    if (result && !txn->failure && (!txn->ending || txn->commits)) txn->failure = result;
    end_if_ready(txn);
}

// TOPICS AND SUBSCRIPTIONS

static void add_to_txn_fill(struct client_coordinator_request *request, uint64_t id,
                            struct proto_pulsar_command *command) {
    struct part *part = rt_container_of(request, struct part, request);
    const struct client_txn *txn = part->txn;
    if (!part->subscription) {
        request->topic = rt_bytes_of(part->topic);
        *command =
            (struct proto_pulsar_command){.type = PROTO_PULSAR_ADD_PARTITION_TO_TXN,
                                          .add_partition_to_txn = {.request_id = id,
                                                                   .txnid_least_bits = txn->least,
                                                                   .txnid_most_bits = txn->most,
                                                                   .partitions = &request->topic,
                                                                   .partitions_count = 1,
                                                                   .has_txnid_least_bits = true,
                                                                   .has_txnid_most_bits = true}};
        return;
    }
    request->subscription.topic = rt_bytes_of(part->topic);
    request->subscription.subscription = rt_bytes_of(part->subscription);
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN,
        .add_subscription_to_txn = {.request_id = id,
                                    .txnid_least_bits = txn->least,
                                    .txnid_most_bits = txn->most,
                                    .subscription = &request->subscription,
                                    .subscription_count = 1,
                                    .has_txnid_least_bits = true,
                                    .has_txnid_most_bits = true}};
}

static void on_add_to_txn_response(struct client_coordinator_request *request, client_result result,
                                   const char *why, const struct proto_pulsar_command *answer) {
    struct part *part = rt_container_of(request, struct part, request);
    struct client_txn *txn = part->txn;
    struct rt_list waiting, *node;
    (void)why;
    (void)answer;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &part->waiting);
    part->is_known = !result;
    if (result) {  // the next message tries again
        HASH_DEL(txn->parts, part);
        rt_free(part);
    }
    while ((node = rt_list_pop_front(&waiting))) {
        struct client_txn_wait *wait = rt_container_of(node, struct client_txn_wait, link);
        wait->joined(wait, result);
    }
    txn->joining--;
    end_if_ready(txn);
}

bool client_txn_join(struct client_txn *txn, const char *topic, const char *subscription,
                     struct client_txn_wait *wait) {
    size_t topic_size = strlen(topic) + 1;
    size_t size = topic_size + (subscription ? strlen(subscription) + 1 : 0);
    struct part *part = rt_alloc_zero(1, sizeof(*part) + size), *known = NULL;
    memcpy(part->key, topic, topic_size);
    if (subscription) memcpy(part->key + topic_size, subscription, size - topic_size);
    HASH_FIND(hh, txn->parts, part->key, size, known);
    if (wait) rt_list_init(&wait->link);
    if (known) {
        rt_free(part);
        if (wait && !known->is_known) rt_list_push_back(&known->waiting, &wait->link);
        return known->is_known;
    }
    part->txn = txn;
    part->topic = part->key;
    part->subscription = subscription ? part->key + topic_size : NULL;
    part->request.fill = add_to_txn_fill;
    part->request.done = on_add_to_txn_response;
    rt_list_init(&part->waiting);
    if (wait) rt_list_push_back(&part->waiting, &wait->link);
    HASH_ADD_KEYPTR(hh, txn->parts, part->key, size, part);
    txn->joining++;
    client_coordinator_ask(txn->client, txn->most, &part->request);
    return false;
}

uint64_t client_txn_id_most_bits(const struct client_txn *txn) {
    return txn->most;
}

uint64_t client_txn_id_least_bits(const struct client_txn *txn) {
    return txn->least;
}
