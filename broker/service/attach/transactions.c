#include "broker/service/attach/transactions.h"

#include <assert.h>

#include "broker/coordinators/transactions/coordinators.h"
#include "broker/features/queues/filters/filters.h"
#include "broker/features/transactions/pending_acks.h"
#include "broker/service/attach/consumer_state.h"
#include "broker/service/attach/request.h"

bool service_has_transactions(const struct broker_service *service) {
    return service->topics->coordinators || service->topics->spaces.settings.transacts;
}

// COORDINATORS

struct coordinator_request {
    struct open_request request;
    struct txn_request txn;
};

static const struct broker_refusal refusals[] = {
    [TXN_NOT_OWNER] = {BROKER_REASON_NOT_READY, "Another broker has this transaction coordinator"},
    [TXN_NO_COORDINATOR] = {BROKER_REASON_NO_COORDINATOR,
                            "The transaction coordinator is not ready here"},
    [TXN_UNKNOWN] = {BROKER_REASON_NO_TXN, "The transaction does not exist or has ended"},
    [TXN_WRONG_STATUS] = {BROKER_REASON_TXN_NOT_OPEN, "The transaction is not open any more"},
    [TXN_TIMEOUT_TOO_LONG] = {BROKER_REASON_NOT_ALLOWED,
                              "The time-out of the transaction is longer than "
                              "geminga.transactionMaxTimeoutSeconds"},
    [TXN_TOO_MANY_OPEN] = {BROKER_REASON_NOT_ALLOWED,
                           "The role has as many open transactions as "
                           "geminga.transactionMaxOpenPerRole allows"},
    [TXN_TOO_MANY_PARTICIPANTS] = {
        BROKER_REASON_NOT_ALLOWED,
        "Too many topics and subscriptions take part: see "
        "geminga.transactionMaxParticipants and geminga.transactionRoleBytes"}};

static struct service_txn_request *service_request_of(const struct txn_request *txn) {
    const struct coordinator_request *self = rt_container_of(txn, struct coordinator_request, txn);
    return rt_container_of(self->request.caller, struct service_txn_request, request);
}

static void on_coordinator_reply(struct txn_request *txn, enum txn_result result) {
    struct open_request *request = &rt_container_of(txn, struct coordinator_request, txn)->request;
    service_request_of(txn)->txn.least = txn->sequence;
    request->is_answered = result == TXN_TOO_LATE;
    request_finish(request,
                   result == TXN_DONE || result == TXN_TOO_LATE ? NULL : &refusals[result]);
}

static bool is_request_still_wanted(const struct txn_request *txn) {
    return service_request_of(txn)->is_wanted(service_request_of(txn));
}

void service_txn_submit(struct broker_service *service, const struct broker_principal *principal,
                        struct service_txn_request *request) {
    static const enum txn_request_kind kinds[] = {[SERVICE_TXN_CONNECT] = TXN_CONNECT,
                                                  [SERVICE_TXN_BEGIN] = TXN_BEGIN,
                                                  [SERVICE_TXN_JOIN] = TXN_JOIN,
                                                  [SERVICE_TXN_END] = TXN_END};
    struct coordinator_request *self = request_new(sizeof(*self), service, &request->request);
    struct txn_coordinators *coordinators = service->topics->coordinators;
    self->txn = (struct txn_request){.kind = kinds[request->action],
                                     .done = on_coordinator_reply,
                                     .is_wanted = is_request_still_wanted,
                                     .sequence = request->txn.least,
                                     .client = request->connection,
                                     .role = principal->role,
                                     .is_superuser = (principal->role || principal->is_broker) &&
                                                     broker_principal_is_superuser(principal),
                                     .timeout_ms = request->timeout_ms,
                                     .commits = request->commits,
                                     .partitions = request->topics,
                                     .subscriptions = request->subscriptions,
                                     .partition_count = request->topic_count,
                                     .subscription_count = request->subscription_count};
    if (coordinators)
        txn_coordinators_ask(coordinators, request->txn.most, &self->txn);
    else
        request_finish(&self->request, &refusals[TXN_NO_COORDINATOR]);
    request_mark_started(&self->request);
}

// ACKNOWLEDGEMENTS

struct ack_request {
    struct open_request request;
    struct broker_txn_ack ack;
    struct broker_entry_id *mapped;  // NULL: the subscription has no filters
    struct rt_arena arena;
};

static void ack_fini(struct open_request *request) {
    rt_arena_fini(&rt_container_of(request, struct ack_request, request)->arena);
}

static void on_acked(struct broker_txn_ack *ack, rt_err err) {
    const struct broker_refusal failure = {broker_reason_of(err),
                                           "The acknowledgement could not be stored"};
    const struct broker_refusal *refusal = err == RT_EREFUSED ? &ack->refusal : &failure;
    struct ack_request *self = rt_container_of(ack, struct ack_request, ack);
    struct broker_subscription *subscription =
        self->mapped && !err ? request_find_subscription(&self->request) : NULL;
    for (size_t i = 0; subscription && i < ack->count; i++)
        broker_filters_on_ack(subscription, self->mapped[i].position);
    request_finish(&self->request, err ? refusal : NULL);
}

// Maps the ids to their stored entries, since a filter may have cut batches. Returns false if one
// cannot be mapped; the transaction must not commit without that acknowledgement.
static bool ids_map_to_stored_entries(struct ack_request *self, struct broker_consumer *core) {
    struct broker_txn_ack *ack = &self->ack;
    if (ack->is_cumulative && broker_subscription_is_shared(core->subscription)) return false;
    request_hold_subscription(&self->request, core->subscription);
    self->request.fini = ack_fini;
    self->mapped = rt_arena_zero(&self->arena, ack->count + 1, sizeof(*self->mapped));
    for (size_t i = 0; i < ack->count; i++) {
        self->mapped[i] = ack->ids[i];
        if (broker_filters_map_ack(core, &self->mapped[i], true, &self->arena) !=
            BROKER_FILTERS_MAPPED)
            return false;
    }
    ack->ids = self->mapped;
    return true;
}

void service_consumer_ack_in_txn(struct service_consumer *consumer, struct broker_txn_id txn,
                                 bool is_cumulative, const struct broker_entry_id *ids,
                                 size_t count, struct service_request *request) {
    assert(service_consumer_is_ready(consumer));
    struct ack_request *self = request_new(sizeof(*self), consumer->attachment.service, request);
    self->ack = (struct broker_txn_ack){
        .id = txn, .is_cumulative = is_cumulative, .ids = ids, .count = count, .done = on_acked};
    consumer->core.times.acked = broker_stats_now_ms(consumer->attachment.service->topics);
    if (!consumer->core.subscription->is_filtered ||
        ids_map_to_stored_entries(self, &consumer->core))
        broker_txn_ack(consumer->core.subscription, &self->ack);
    else
        request_fail(&self->request, BROKER_REASON_TXN_CONFLICT,
                     "The message is of an earlier delivery of a filtered batch");
    request_mark_started(&self->request);
}

// ENDING ON A PARTICIPANT. After BROKER_REASON_NOT_READY the coordinator looks up the owner of the
// topic again.

struct end_request {
    struct open_request request;
    struct broker_wait wait;
    struct broker_txn_end end;
    bool is_of_subscription;
};

static const struct broker_refusal not_ready = {BROKER_REASON_NOT_READY,
                                                "The topic cannot end the transaction now"};

static void on_txn_ended(struct broker_txn_end *end, rt_err err) {
    request_finish(&rt_container_of(end, struct end_request, end)->request,
                   err ? &not_ready : NULL);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct end_request *self = rt_container_of(wait, struct end_request, wait);
    if (err) return request_finish(&self->request, err == RT_ENOTFOUND ? NULL : &not_ready);
    self->request.topic = wait->topic;
    broker_topic_hold(wait->topic);
    if (self->is_of_subscription)
        broker_txn_end_on_subscription(wait->topic, rt_buf_bytes(&self->request.subscription),
                                       &self->end);
    else
        broker_txn_end_on_topic(wait->topic, &self->end);
}

// Returns NULL if the client may end transactions. Other clients get the same refusal as for an
// unknown transaction, so they do not learn which ones exist.
static const struct broker_refusal *txn_end_refusal(const struct broker_service *service,
                                                    const struct broker_principal *principal) {
    static const struct broker_refusal off = {BROKER_REASON_NOT_ALLOWED,
                                              "Transactions are not enabled on this broker"};
    static const struct broker_refusal unknown = {BROKER_REASON_NO_TXN,
                                                  "The transaction was not found"};
    if (!service->topics->spaces.settings.transacts) return &off;
    return broker_principal_is_superuser(principal) ? NULL : &unknown;
}

rt_err service_txn_end(struct broker_service *service, const struct broker_principal *principal,
                       const struct service_txn_outcome *outcome, struct service_request *request) {
    const struct broker_refusal *refusal = txn_end_refusal(service, principal);
    struct broker_name name;
    struct rt_buf full = {0};
    broker_name_complete(outcome->topic, &full);
    if (broker_name_parse(rt_buf_bytes(&full), &name)) {
        rt_buf_fini(&full);
        return RT_EINVAL;
    }
    struct end_request *self = request_new(sizeof(*self), service, request);
    self->end = (struct broker_txn_end){.id = outcome->txn,
                                        .commits = outcome->commits,
                                        .low_watermark = outcome->low_watermark,
                                        .done = on_txn_ended};
    self->wait.done = on_topic_loaded;
    self->is_of_subscription = outcome->subscription != NULL;
    if (outcome->subscription) rt_buf_append(&self->request.subscription, *outcome->subscription);
    if (refusal)
        request_finish(&self->request, refusal);
    else
        broker_topic_get(service->topics, &name, &self->wait, false);
    rt_buf_fini(&full);
    request_mark_started(&self->request);
    return RT_OK;
}
