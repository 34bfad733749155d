// Transaction coordinators over HTTP: docs/protocols/pulsar-transactions.md, 9.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/coordinators/transactions/assignment.h"
#include "broker/coordinators/transactions/coordinators.h"
#include "broker/http/call/fields.h"
#include "broker/http/call/forward.h"
#include "broker/http/call/redirect.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/http/transactions/transaction_positions.h"
#include "broker/records/partitions.h"

struct txn_call {
    struct admin_call call;
    struct admin_search search;
    struct txn_assigned assigned;  // partition of the coordinator `id`
    uint64_t id, least;
    admin_handler *run;  // on the loop of the coordinator
    // For all coordinators, one after the other.
    admin_handler *elsewhere;
    uint64_t count;
    struct admin_forward forward;
    struct txn_positions positions;
    // For another role's transaction: the topics whose permission check is still to do.
    struct broker_name *topics;
    size_t topic_count;
};

static struct txn_call *txn_call_of(struct admin_call *call) {
    return rt_container_of(call, struct txn_call, call);
}

static uint64_t number_of(const char *text) {
    return text ? strtoull(text, NULL, 10) : 0;
}

static bool is_enabled(struct admin_call *call) {
    if (call->site->topics->coordinators) return true;
    admin_refuse(call, 503,
                 "This Broker is not configured with transactionCoordinatorEnabled=true.");
    return false;
}

// ONE COORDINATOR. Its broker answers; others redirect to it.

static void on_coordinator_is_local(struct admin_call *call) {
    struct txn_call *self = txn_call_of(call);
    admin_visit(call, broker_coordinator_shard(self->id, call->site->shard_count), self->run);
}

static void coordinator_search(struct admin_call *call, uint64_t id, admin_handler *elsewhere) {
    struct txn_call *self = txn_call_of(call);
    self->id = id;
    txn_assigned_topic(id, &self->assigned);
    self->search = (struct admin_search){
        .ask = {.only_looks = true}, .here = on_coordinator_is_local, .elsewhere = elsewhere};
    broker_ask_set_topic(&self->search.ask, &self->assigned.name);
    admin_search(call, &self->search);
}

// `name` is the parameter of the path or the query that has the coordinator's id.
static void coordinator_run(struct admin_call *call, const char *name, admin_handler *run) {
    const char *id = rt_http_param(call->http, name);
    txn_call_of(call)->run = run;
    if (admin_is_number(call, name) && is_enabled(call))
        coordinator_search(call, number_of(id ? id : admin_query(call, name)), NULL);
}

// Returns NULL if the coordinator is not loaded.
static const struct txn_coordinator *coordinator_of(struct admin_call *call) {
    const struct txn_seat *seat =
        txn_coordinators_find(call->site->topics->coordinators, txn_call_of(call)->id);
    bool is_ready = seat && seat->is_open && seat->coordinator.state == TXN_COORDINATOR_READY;
    return is_ready ? &seat->coordinator : NULL;
}

static void refuse_missing(struct admin_call *call) {
    admin_refuse(call, 404, "Transaction coordinator %llu is not loaded",
                 (unsigned long long)txn_call_of(call)->id);
}

static json_t *stats_json(const struct txn_coordinator *coordinator) {
    json_t *out = json_object();
    field_text(out, "state", RT_BYTES_LITERAL("Ready"));
    json_object_set_new(out, "leastSigBits", json_integer((json_int_t)coordinator->table.next - 1));
    json_object_set_new(out, "lowWaterMark",
                        json_integer(txn_table_low_watermark(&coordinator->table)));
    field_int(out, "ongoingTxnSize", HASH_COUNT(coordinator->table.items));
    field_int(out, "recoverStartTime", coordinator->recovery_began_ms);
    field_int(out, "recoverEndTime", coordinator->recovery_ended_ms);
    return out;
}

static void reply_stats(struct admin_call *call) {
    const struct txn_coordinator *coordinator = coordinator_of(call);
    if (!coordinator) return refuse_missing(call);
    admin_reply_json(call, stats_json(coordinator));
}

// TRANSACTIONS

// Returns whether the client may see the whole transaction: only its owner and superusers may,
// because transactions name roles and topics of any tenant.
static bool may_see(const struct admin_call *call, const char *owner) {
    return admin_is_superuser(call) || (owner && call->role && strcmp(owner, call->role) == 0);
}

// Adds which topic or subscription has not confirmed the end of the transaction.
static void awaited_participant_add(json_t *out, const struct txn *txn) {
    const struct txn_participant *participant;
    const char *trouble = txn_coordinator_last_error(txn, &participant);
    if (!trouble) return;
    json_t *waits = json_object();
    field_text(waits, "topic", rt_bytes_of(participant->topic));
    if (participant->subscription)
        field_text(waits, "subscription", rt_bytes_of(participant->subscription));
    field_text(waits, "reason", rt_bytes_of(trouble));
    json_object_set_new(out, "waitsFor", waits);
}

static json_t *txn_json(uint64_t most, const struct txn *txn) {
    static const char *const statuses[] = {"OPEN", "COMMITTING", "COMMITTED", "ABORTING",
                                           "ABORTED"};
    json_t *out = json_object(), *produced = json_object(), *acked = json_object();
    char id[64];
    snprintf(id, sizeof(id), "(%llu,%llu)", (unsigned long long)most,
             (unsigned long long)txn->sequence);
    field_text(out, "txnId", rt_bytes_of(id));
    field_text(out, "status", rt_bytes_of(statuses[txn->status]));
    field_int(out, "openTimestamp", txn->start_ms);
    field_int(out, "timeoutAt", txn->timeout_ms);  // Pulsar has the duration here
    if (txn->owner) field_text(out, "owner", rt_bytes_of(txn->owner));
    const struct txn_participant *participant = txn->participants;
    for (; participant; participant = participant->hh.next) {
        if (!participant->subscription) {
            json_object_set_new(produced, participant->topic, json_object());
            continue;
        }
        json_t *subscriptions = json_object_get(acked, participant->topic);
        if (!subscriptions) {
            subscriptions = json_object();
            json_object_set_new(acked, participant->topic, subscriptions);
        }
        json_object_set_new(subscriptions, participant->subscription, json_object());
    }
    json_object_set_new(out, "producedPartitions", produced);
    json_object_set_new(out, "ackedPartitions", acked);
    awaited_participant_add(out, txn);
    return out;
}

static void on_positions_collected(struct txn_positions *positions) {
    admin_reply_json(positions->call, json_incref(positions->transaction));
}

static void positions_add(struct admin_call *call) {
    struct txn_call *self = txn_call_of(call);
    self->positions = (struct txn_positions){
        .done = on_positions_collected, .call = call, .transaction = self->call.result};
    txn_positions_add(&self->positions, self->id, self->least);
}

static void metadata_refuse(struct admin_call *call) {
    admin_refuse(call, 404, "Transaction does not exist or has ended");
}

static void next_topic_permission_check(struct admin_call *call, rt_err err) {
    struct txn_call *self = txn_call_of(call);
    if (err == RT_EACCESS || err == RT_ENOTFOUND) return metadata_refuse(call);
    if (err) return admin_refuse_err(call, err, NULL);
    if (!self->topic_count) return positions_add(call);
    const struct broker_name *topic = &self->topics[--self->topic_count];
    const struct broker_access_request request = {.action = BROKER_LOOKUP, .topic = topic};
    admin_permit(call, topic->tenant, topic->space, &request, next_topic_permission_check);
}

// Returns false if a name is invalid.
static bool topics_add(struct txn_call *self, json_t *participants) {
    for (void *at = json_object_iter(participants); at;
         at = json_object_iter_next(participants, at)) {
        struct rt_buf full = {0};
        broker_name_complete(rt_bytes_of(json_object_iter_key(at)), &full);
        struct rt_bytes name = rt_arena_copy(self->call.arena, rt_buf_bytes(&full));
        rt_buf_fini(&full);
        if (broker_name_parse(name, &self->topics[self->topic_count++])) return false;
    }
    return true;
}

// Shows another role's transaction only if the client may look up all its topics, and hides the
// owner.
static void non_owner_access_check(struct admin_call *call) {
    struct txn_call *self = txn_call_of(call);
    json_t *produced = json_object_get(self->call.result, "producedPartitions");
    json_t *acked = json_object_get(self->call.result, "ackedPartitions");
    size_t count = json_object_size(produced) + json_object_size(acked);
    json_object_del(self->call.result, "owner");
    self->topics = rt_arena_zero(call->arena, count + 1, sizeof(*self->topics));
    if (!topics_add(self, produced) || !topics_add(self, acked)) return metadata_refuse(call);
    next_topic_permission_check(call, RT_OK);
}

static void reply_metadata(struct admin_call *call) {
    struct txn_call *self = txn_call_of(call);
    const struct txn_coordinator *coordinator = coordinator_of(call);
    if (!coordinator) return refuse_missing(call);
    const struct txn *txn = txn_table_find(&coordinator->table, self->least);
    if (!txn) return metadata_refuse(call);
    self->call.result = txn_json(self->id, txn);
    admin_visit(call, 0, may_see(call, txn->owner) ? positions_add : non_owner_access_check);
}

static void transaction_run(struct admin_call *call, admin_handler *run) {
    if (!admin_is_number(call, "least")) return;
    txn_call_of(call)->least = number_of(admin_param(call, "least"));
    coordinator_run(call, "most", run);
}

static void get_metadata(struct admin_call *call) {
    transaction_run(call, reply_metadata);
}

static void slow_txns_add(struct admin_call *call, const struct txn_coordinator *coordinator,
                          json_t *out) {
    const struct rt_loop *loop = call->site->topics->loop;
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS;
    uint64_t least_ms = number_of(admin_param(call, "milliseconds"));
    const struct txn *txn = coordinator->table.items;
    for (; txn; txn = txn->hh.next) {
        if (now_ms < txn->start_ms + least_ms || !may_see(call, txn->owner)) continue;
        json_t *item = txn_json(coordinator->id, txn);
        json_object_set_new(out, json_string_value(json_object_get(item, "txnId")), item);
    }
}

static void slow_txns_reply(struct admin_call *call) {
    const struct txn_coordinator *coordinator = coordinator_of(call);
    if (!coordinator) return refuse_missing(call);
    json_t *out = json_object();
    slow_txns_add(call, coordinator, out);
    admin_reply_json(call, out);
}

// ABORTING ends when all topics and subscriptions have confirmed it. That may take for ever, so
// there is a timeout: a stopping broker waits for this call.

enum { ABORT_MS = 10000 };

struct aborting {
    struct txn_request request;
    struct admin_call *call;  // NULL: it was answered
    struct rt_timer limit;
};

static void on_timeout(struct rt_timer *timer) {
    struct aborting *self = rt_container_of(timer, struct aborting, limit);
    struct admin_call *call = self->call;
    self->call = NULL;
    admin_refuse(call, 504,
                 "The transaction is being aborted, but some topic or subscription has not "
                 "confirmed it yet");
}

static void on_aborted(struct txn_request *request, enum txn_result result) {
    struct aborting *self = rt_container_of(request, struct aborting, request);
    struct admin_call *call = self->call;
    rt_timer_cancel(&self->limit);
    rt_free(self);
    if (!call) return;
    if (result == TXN_DONE) return admin_reply_empty(call);
    if (result == TXN_WRONG_STATUS)
        return admin_refuse(call, 409, "The transaction is being committed");
    if (result == TXN_UNKNOWN)
        return admin_refuse(call, 404, "Transaction does not exist or has ended");
    refuse_missing(call);
}

static void abort_on_this_broker(struct admin_call *call) {
    const struct txn_call *self = txn_call_of(call);
    struct aborting *aborting = RT_NEW(struct aborting);
    aborting->call = call;
    aborting->request = (struct txn_request){
        .kind = TXN_END, .done = on_aborted, .sequence = self->least, .is_superuser = true};
    rt_timer_init(&aborting->limit, call->site->topics->loop, on_timeout, "admin.abort");
    rt_timer_after(&aborting->limit, ABORT_MS * RT_NS_PER_MS);
    txn_coordinators_ask(call->site->topics->coordinators, self->id, &aborting->request);
}

static void post_abort(struct admin_call *call) {
    transaction_run(call, abort_on_this_broker);
}

static void reply_internals(struct admin_call *call) {
    const struct txn_coordinator *coordinator = coordinator_of(call);
    if (!coordinator) return refuse_missing(call);
    json_t *out = json_object();
    json_object_set_new(out, "transactionLogStats",
                        topic_log_json(coordinator->log.ledger, call->arena));
    admin_reply_json(call, out);
}

static void get_internals(struct admin_call *call) {
    coordinator_run(call, "id", reply_internals);
}

// ALL COORDINATORS, also those of other brokers

static void next_coordinator_visit(struct admin_call *call);

// Merges only the transactions that the client may see, since the other broker has answered with
// this broker's rights.
static void slow_txns_merge(struct txn_call *self, json_t *answer) {
    const char *id;
    json_t *item;
    json_object_foreach(answer, id, item) {
        if (may_see(&self->call, json_string_value(json_object_get(item, "owner"))))
            json_object_set(self->call.result, id, item);
    }
}

static void on_forwarded(struct admin_forward *forward) {
    struct txn_call *self = txn_call_of(forward->call);
    json_t *answer = NULL;
    if (!admin_forward_is_ok(forward) && forward->peer.status != 404)
        return admin_forward_refuse(forward);
    if (admin_forward_is_ok(forward) && !rt_json_parse(forward->peer.body, &answer, NULL)) {
        char id[24];
        snprintf(id, sizeof(id), "%llu", (unsigned long long)self->id);
        if (json_object_get(answer, "state"))
            json_object_set(self->call.result, id, answer);
        else
            slow_txns_merge(self, answer);
    }
    json_decref(answer);
    next_coordinator_visit(&self->call);
}

static void remote_coordinator_query(struct admin_call *call) {
    struct txn_call *self = txn_call_of(call);
    const char *path = rt_arena_print(call->arena, "%s?coordinatorId=%llu",
                                      rt_http_path(call->http), (unsigned long long)self->id);
    self->forward = (struct admin_forward){.done = on_forwarded, .is_for_client = true};
    admin_forward(call, &self->forward, admin_forward_url(call, &self->search.ask.urls), "GET",
                  path);
}

static void next_coordinator_visit(struct admin_call *call) {
    struct txn_call *self = txn_call_of(call);
    if (++self->id < self->count) return coordinator_search(call, self->id, self->elsewhere);
    admin_reply_json(call, json_incref(call->result));
}

static void coordinator_stats_collect(struct admin_call *call) {
    const struct txn_coordinator *coordinator = coordinator_of(call);
    char id[24];
    snprintf(id, sizeof(id), "%llu", (unsigned long long)txn_call_of(call)->id);
    if (coordinator) json_object_set_new(call->result, id, stats_json(coordinator));
    admin_visit(call, 0, next_coordinator_visit);
}

static void coordinator_slow_txns_collect(struct admin_call *call) {
    const struct txn_coordinator *coordinator = coordinator_of(call);
    if (coordinator) slow_txns_add(call, coordinator, call->result);
    admin_visit(call, 0, next_coordinator_visit);
}

static void on_coordinator_count_read(struct admin_call *call, rt_err err) {
    struct txn_call *self = txn_call_of(call);
    if (err) return admin_refuse_err(call, err, "There are no transaction coordinators");
    self->count = broker_partitions_read(call->steps.record.data).count;
    self->id = UINT64_MAX;  // next_coordinator_visit begins with 0
    next_coordinator_visit(call);
}

static void coordinators_visit(struct admin_call *call, json_t *result, admin_handler *run,
                               admin_handler *elsewhere) {
    struct txn_call *self = txn_call_of(call);
    self->run = run;
    self->elsewhere = elsewhere;
    call->result = result;
    if (admin_path_set(call, TXN_ASSIGNMENT_PATH)) admin_read(call, on_coordinator_count_read);
}

static void get_stats(struct admin_call *call) {
    if (admin_query(call, "coordinatorId"))
        return coordinator_run(call, "coordinatorId", reply_stats);
    if (is_enabled(call))
        coordinators_visit(call, json_object(), coordinator_stats_collect,
                           remote_coordinator_query);
}

static void get_slow_txns(struct admin_call *call) {
    if (!admin_is_number(call, "milliseconds")) return;
    if (admin_query(call, "coordinatorId"))
        return coordinator_run(call, "coordinatorId", slow_txns_reply);
    if (is_enabled(call))
        coordinators_visit(call, json_object(), coordinator_slow_txns_collect,
                           remote_coordinator_query);
}

// THE LIST

static void owner_add(struct admin_call *call, const char *url) {
    struct txn_call *self = txn_call_of(call);
    json_t *item = json_object();
    field_int(item, "id", self->id);
    field_text(item, "brokerServiceUrl", rt_bytes_of(url));
    json_array_append_new(self->call.result, item);
}

static void local_owner_add(struct admin_call *call) {
    owner_add(call,
              call->site->service_url[0] ? call->site->service_url : call->site->service_tls_url);
    admin_visit(call, 0, next_coordinator_visit);
}

static void remote_owner_add(struct admin_call *call) {
    owner_add(call, txn_call_of(call)->search.ask.urls.service);
    next_coordinator_visit(call);
}

static void get_coordinators(struct admin_call *call) {
    if (is_enabled(call)) coordinators_visit(call, json_array(), local_owner_add, remote_owner_add);
}

// Raises the number of coordinators. It cannot be lowered, because existing transactions name their
// coordinator.
static bool coordinator_count_set(struct admin_call *call, json_t *record) {
    json_int_t count = json_integer_value(call->body);
    if (count > json_integer_value(json_object_get(record, "partitions")) && count <= INT16_MAX)
        return json_object_set_new(record, "partitions", json_integer(count)) == 0;
    admin_refuse(call, 406, "Number of transaction coordinators should be more than %lld",
                 (long long)json_integer_value(json_object_get(record, "partitions")));
    return false;
}

static void post_coordinator_count(struct admin_call *call) {
    if (!is_enabled(call) || !admin_body_parse(call)) return;
    if (!json_is_integer(call->body)) return admin_refuse(call, 400, "The body is not a number");
    if (admin_path_set(call, TXN_ASSIGNMENT_PATH))
        admin_update(call, coordinator_count_set, admin_finish);
}

#define T "/admin/v3/transactions/"
#define SIZE .call_size = sizeof(struct txn_call)
static const struct admin_route routes[] = {
    {"GET", T "coordinators", ADMIN_KNOWN, get_coordinators, SIZE,
     .help = "List the transaction coordinators and their brokers"},
    {"GET", T "coordinatorStats", ADMIN_KNOWN, get_stats, SIZE,
     .help = "Get the statistics of one or all transaction coordinators"},
    {"GET", T "coordinatorInternalStats/:id", ADMIN_KNOWN, get_internals, SIZE,
     .help = "Get the ledgers of a transaction coordinator's log"},
    {"GET", T "transactionMetadata/:most/:least", ADMIN_KNOWN, get_metadata, SIZE,
     .help = "Get a transaction, and which topic or subscription keeps it from ending"},
    {"GET", T "slowTransactions/:milliseconds", ADMIN_KNOWN, get_slow_txns, SIZE,
     .help = "List the transactions that have been open for longer than a time"},
    {"POST", T "abortTransaction/:most/:least", ADMIN_SUPERUSER, post_abort, SIZE,
     .help = "Abort a transaction"},
    {"POST", T "transactionCoordinator/replicas", ADMIN_SUPERUSER, post_coordinator_count, SIZE,
     .help = "Increase the number of transaction coordinators"},
};
const struct admin_table admin_transactions = ADMIN_TABLE(routes);
