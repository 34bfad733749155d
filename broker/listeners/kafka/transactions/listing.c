// DescribeTransactions and ListTransactions. Both see only the namespace of the connection.
#include <stdlib.h>

#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/core/txn_check.h"
#include "broker/listeners/kafka/groups/calls.h"
#include "broker/listeners/kafka/transactions/handlers.h"
#include "broker/listeners/kafka/transactions/ids.h"
#include "broker/names/kafka.h"
#include "broker/records/partitions.h"
#include "runtime/sort.h"

// Kafka's states. The first ones are those of enum kafka_txn_status, and the last two never occur.
enum { PREPARE_COMMIT = KAFKA_STATUS_ABORTED + 1, STATES = PREPARE_COMMIT + 3 };
static const char *const state_names[STATES] = {
    "Empty",         "Ongoing",       "PrepareAbort", "CompleteCommit",
    "CompleteAbort", "PrepareCommit", "Dead",         "PrepareEpochFence"};

static unsigned state_of(const struct kafka_txn_id *id) {
    return id->state.is_committing ? PREPARE_COMMIT : (unsigned)id->state.record.status;
}

static uint64_t namespace_deleted_ms(const struct kafka_txn_ids *ids,
                                     const struct kafka_txn_space *space) {
    return broker_space_deleted_ms(ids->server->service, space->name);
}

// DESCRIBING, one id after the other

struct describing {
    struct kafka_request *request;
    struct proto_kafka_describe_transactions_response_state *item, *end;
    struct broker_machine_call call;
};

// Returns the name by which a client of `space` knows the topic of a partition.
static struct rt_bytes topic_name_of(const struct broker_name *name, const char *space,
                                     struct rt_arena *arena) {
    struct rt_bytes own = broker_name_namespace(name);
    const uint8_t *start = rt_bytes_equal(own, rt_bytes_of(space)) ? name->local.data : own.data;
    const uint8_t *end = name->local.data + broker_name_base_local(name).size;
    return broker_kafka_name_of(RT_BYTES(start, (size_t)(end - start)), arena);
}

static void partitions_describe(const struct kafka_txn_id *id, struct rt_arena *arena,
                                struct proto_kafka_describe_transactions_response_state *item) {
    const struct kafka_txn_members members = id->state.record.members;
    int32_t *numbers = rt_arena_zero(arena, members.count + 1, sizeof(*numbers));
    struct proto_kafka_topic_partitions *topic = NULL;
    item->topics = PROTO_KAFKA_NEW(arena, topic_partitions, members.count);
    for (size_t i = 0; i < members.count; i++) {
        struct broker_name name;
        if (broker_name_parse(members.items[i], &name)) continue;  // a group
        struct rt_bytes known_as = topic_name_of(&name, id->space->name, arena);
        if (!topic || !rt_bytes_equal(topic->topic, known_as)) {
            topic = &item->topics[item->topics_count++];
            topic->topic = rt_arena_copy(arena, known_as);
            topic->partitions = &numbers[i];
        }
        topic->partitions[topic->partitions_count++] = name.partition < 0 ? 0 : name.partition;
    }
}

static void id_describe(struct broker_machine_call *call, struct broker_machine *machine,
                        void *ids) {
    struct describing *self = rt_container_of(call, struct describing, call);
    struct proto_kafka_describe_transactions_response_state *item = self->item;
    const struct kafka_txn_id *id = kafka_txn_id_find(ids, call->key);
    (void)machine;
    if (id && id->state.exists &&
        !kafka_txn_id_is_former(id, namespace_deleted_ms(ids, id->space))) {
        const struct kafka_txn_record *record = &id->state.record;
        item->transaction_state = rt_bytes_of(state_names[state_of(id)]);
        item->transaction_timeout_ms = record->timeout_ms;
        item->transaction_start_time_ms = record->began_ms ? (int64_t)record->began_ms : -1;
        item->producer_id = record->producer.id;
        item->producer_epoch = record->producer.epoch;
        partitions_describe(id, &self->request->arena, item);
    } else {
        item->error_code = PROTO_KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
    }
    broker_machine_answer(call, NULL);
}

static int16_t item_error(const struct describing *self) {
    if (self->item->error_code) return self->item->error_code;
    if (!kafka_txn_name_is_valid(self->item->transactional_id)) return PROTO_KAFKA_INVALID_REQUEST;
    if (self->request->conn->is_closed) return PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE;
    return kafka_request_grow_memory(self->request, 0);
}

static void on_topic_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdict) {
    const struct proto_kafka_describe_transactions_response *response = request->response;
    for (size_t i = 0; i < response->transaction_states_count; i++) {
        struct proto_kafka_describe_transactions_response_state *item =
            &response->transaction_states[i];
        size_t kept = 0;
        for (size_t k = 0; k < item->topics_count; k++, verdict++) {
            if (*verdict == KAFKA_PERMITTED) item->topics[kept++] = item->topics[k];
            if (*verdict == KAFKA_UNDECIDED) item->error_code = kafka_txn_access_error(*verdict, 0);
        }
        item->topics_count = kept;
    }
    kafka_request_answer(request);
}

// Leaves out the topics that the client may not describe.
static void topics_filter(struct kafka_request *request) {
    const struct proto_kafka_describe_transactions_response *response = request->response;
    const struct proto_kafka_describe_transactions_response_state *items =
        response->transaction_states;
    size_t count = 0, at = 0;
    for (size_t i = 0; i < response->transaction_states_count; i++) count += items[i].topics_count;
    struct broker_access *accesses = rt_arena_zero(&request->arena, count + 1, sizeof(*accesses));
    struct broker_name *names = rt_arena_zero(&request->arena, count + 1, sizeof(*names));
    for (size_t i = 0; i < response->transaction_states_count; i++) {
        for (size_t k = 0; k < items[i].topics_count; k++, at++) {
            bool is_legal = kafka_topic_name_resolve(request->conn->space, items[i].topics[k].topic,
                                                     &request->arena, &names[at]);
            accesses[at] = is_legal ? broker_topic_access(&names[at], BROKER_OP_DESCRIBE)
                                    : kafka_cluster_access(request->conn, BROKER_OP_DESCRIBE);
            accesses[at].is_quiet = true;
        }
    }
    kafka_request_check_access(request, accesses, count, on_topic_access_checked);
}

static void describing_continue(struct describing *self) {
    struct kafka_request *request = self->request;
    while (self->item < self->end && (self->item->error_code = item_error(self))) self->item++;
    if (self->item == self->end) return topics_filter(request);
    self->call.key =
        kafka_txn_key(request->conn->space, self->item->transactional_id, &request->arena);
    broker_machine_call_start(request->server->transaction_machines, &self->call);
}

static void on_txn_described(struct broker_machine_call *call, const struct broker_refusal *refusal,
                             const struct broker_location *owner) {
    struct describing *self = rt_container_of(call, struct describing, call);
    if (refusal) self->item->error_code = kafka_coordinator_error(refusal, owner);
    self->item++;
    describing_continue(self);
}

static void on_describe_access_checked(struct kafka_request *request,
                                       const enum kafka_verdict *verdict) {
    struct describing *self = request->state;
    for (size_t i = 0; self->item + i < self->end; i++)
        self->item[i].error_code =
            kafka_txn_access_error(verdict[i], PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    describing_continue(self);
}

void kafka_describe_transactions_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_transactions_request *body = request->body;
    struct proto_kafka_describe_transactions_response *response = request->response;
    size_t count = response->transaction_states_count = body->transactional_ids_count;
    struct proto_kafka_describe_transactions_response_state *items =
        PROTO_KAFKA_NEW(&request->arena, describe_transactions_response_state, count);
    struct describing *self = request->state = rt_arena_alloc(&request->arena, sizeof(*self));
    response->transaction_states = items;
    struct broker_access *accesses = rt_arena_zero(&request->arena, count + 1, sizeof(*accesses));
    for (size_t i = 0; i < count; i++) {
        items[i].transactional_id = body->transactional_ids[i];
        accesses[i] =
            kafka_txn_access(request->conn, items[i].transactional_id, BROKER_OP_DESCRIBE);
    }
    *self = (struct describing){.request = request,
                                .item = items,
                                .end = items + count,
                                .call = {.run = id_describe, .done = on_txn_described}};
    kafka_request_check_access(request, accesses, count, on_describe_access_checked);
}

// LISTING

struct listing {
    bool states[STATES];    // that the filter names
    int64_t *producer_ids;  // of the filter, ascending as unsigned numbers
    struct rt_buf items;
};

static bool is_listed(const struct kafka_request *request, const struct kafka_txn_id *id,
                      uint64_t now_ms) {
    const struct proto_kafka_list_transactions_request *body = request->body;
    const struct listing *self = request->state;
    const struct kafka_txn_record *record = &id->state.record;
    if (!id->state.exists || (body->state_filters_count && !self->states[state_of(id)]))
        return false;
    if (body->duration_filter >= 0 && (int64_t)(now_ms - record->began_ms) <= body->duration_filter)
        return false;
    return !body->producer_id_filters_count ||
           bsearch(&record->producer.id, self->producer_ids, body->producer_id_filters_count,
                   sizeof(int64_t), rt_order_u64);
}

static void ids_list(struct kafka_request *request, void *ids) {
    struct listing *self = request->state;
    const struct kafka_txn_space *space =
        kafka_txn_space_find(ids, rt_bytes_of(request->conn->space));
    uint64_t now_ms = kafka_txn_now_ms(ids);
    if (!space || kafka_request_grow_memory(request, space->charge.bytes)) return;
    uint64_t end_ms = namespace_deleted_ms(ids, space);
    for (const struct kafka_txn_id *id = space->ids; id; id = id->hh.next) {
        if (!is_listed(request, id, now_ms) || kafka_txn_id_is_former(id, end_ms)) continue;
        const struct proto_kafka_list_transactions_response_state item = {
            .transactional_id = rt_arena_copy(&request->arena, kafka_txn_id_name(id)),
            .producer_id = id->state.record.producer.id,
            .transaction_state = rt_bytes_of(state_names[state_of(id)])};
        rt_buf_append(&self->items, RT_BYTES(&item, sizeof(item)));
    }
}

// Clients repeat this request only after COORDINATOR_LOAD_IN_PROGRESS.
static void listing_answer(struct kafka_request *request, bool is_complete, size_t count) {
    struct proto_kafka_list_transactions_response *response = request->response;
    response->error_code = is_complete ? 0 : PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    response->transaction_states_count = count;
    kafka_request_answer(request);
}

static void on_list_access_checked(struct kafka_request *request,
                                   const enum kafka_verdict *verdicts) {
    const struct proto_kafka_list_transactions_response *response = request->response;
    size_t kept = 0;
    for (size_t i = 0; i < response->transaction_states_count; i++) {
        if (verdicts[i] == KAFKA_UNDECIDED) return listing_answer(request, false, 0);
        if (verdicts[i] == KAFKA_PERMITTED)
            response->transaction_states[kept++] = response->transaction_states[i];
    }
    listing_answer(request, true, kept);
}

static void on_transactions_listed(struct kafka_request *request, int16_t error) {
    struct proto_kafka_list_transactions_response *response = request->response;
    struct listing *self = request->state;
    size_t count = self->items.size / sizeof(*response->transaction_states);
    response->transaction_states_count = count;
    response->transaction_states =
        PROTO_KAFKA_NEW(&request->arena, list_transactions_response_state, count);
    if (count) memcpy(response->transaction_states, self->items.data, self->items.size);
    rt_buf_fini(&self->items);
    if (error) return listing_answer(request, false, 0);
    struct broker_access *accesses = rt_arena_zero(&request->arena, count + 1, sizeof(*accesses));
    for (size_t i = 0; i < count; i++) {
        accesses[i] = kafka_txn_access(
            request->conn, response->transaction_states[i].transactional_id, BROKER_OP_DESCRIBE);
        accesses[i].is_quiet = true;
    }
    kafka_request_check_access(request, accesses, count, on_list_access_checked);
}

static void state_filters_read(struct kafka_request *request, struct listing *self) {
    const struct proto_kafka_list_transactions_request *body = request->body;
    struct proto_kafka_list_transactions_response *response = request->response;
    response->unknown_state_filters =
        rt_arena_zero(&request->arena, body->state_filters_count + 1, sizeof(struct rt_bytes));
    for (size_t i = 0; i < body->state_filters_count; i++) {
        const struct rt_bytes name = body->state_filters[i];
        unsigned state = 0;
        while (state < STATES && !rt_bytes_equal(name, rt_bytes_of(state_names[state]))) state++;
        if (state < STATES)
            self->states[state] = true;
        else
            response->unknown_state_filters[response->unknown_state_filters_count++] = name;
    }
}

void kafka_list_transactions_handle(struct kafka_request *request) {
    const struct proto_kafka_list_transactions_request *body = request->body;
    struct listing *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    size_t count = body->producer_id_filters_count;
    self->producer_ids = rt_arena_zero(&request->arena, count + 1, sizeof(int64_t));
    for (size_t i = 0; i < count; i++) self->producer_ids[i] = body->producer_id_filters[i];
    qsort(self->producer_ids, count, sizeof(int64_t), rt_order_u64);
    state_filters_read(request, self);
    kafka_machines_visit(request, request->server->transaction_machines, ids_list,
                         on_transactions_listed);
}
