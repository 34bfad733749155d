// The requests of producers. Each checks its permissions, becomes a job at the machine of its
// transactional id, and answers with that job's result.
#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/core/txn_check.h"
#include "broker/listeners/kafka/groups/calls.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "broker/listeners/kafka/transactions/coordinator.h"
#include "broker/listeners/kafka/transactions/handlers.h"
#include "broker/listeners/kafka/transactions/jobs.h"
#include "broker/service/unique_ids.h"

// The first versions whose clients know PRODUCER_FENCED.
enum { FENCED_SINCE = 2, INIT_FENCED_SINCE = 4 };
enum { END_RENEWS_SINCE = 5 };  // version 2 of the protocol

struct exchange;
struct exchange_kind {
    void (*permitted)(struct exchange *self);  // the client may use the transactional id
    void (*respond)(struct exchange *self, int16_t error);
    int16_t fenced_since;
};

struct exchange {
    struct kafka_request *request;
    const struct exchange_kind *kind;
    struct rt_bytes name;  // the transactional id
    struct broker_access access;
    struct kafka_txn_job job;
    struct broker_machine_call call;
    int16_t error;  // the job's results
    struct kafka_txn_producer producer;

    struct broker_unique_id unused_id;  // InitProducerId, EndTxn
    struct rt_bytes group;              // AddOffsetsToTxn
    struct kafka_lookup lookup;         // AddPartitionsToTxn
    const enum kafka_verdict *topic_verdicts;
};

// THE WAY OF A REQUEST

static void txn_request_answer(struct exchange *self, int16_t error) {
    if (error == PROTO_KAFKA_PRODUCER_FENCED &&
        self->request->header.api_version < self->kind->fenced_since)
        error = PROTO_KAFKA_INVALID_PRODUCER_EPOCH;
    self->kind->respond(self, error);
    kafka_request_answer(self->request);
}

static void on_job_done(void *context, int16_t error, const struct kafka_txn_record *record) {
    struct exchange *self = context;
    self->error = error;
    self->producer = record->producer;
    broker_machine_answer(&self->call, NULL);
}

static void job_start_on_coordinator(struct broker_machine_call *call,
                                     struct broker_machine *machine, void *ids) {
    (void)machine;
    kafka_txn_job_start(ids, call->key, &rt_container_of(call, struct exchange, call)->job);
}

static void on_coordinator_call_done(struct broker_machine_call *call,
                                     const struct broker_refusal *refusal,
                                     const struct broker_location *owner) {
    struct exchange *self = rt_container_of(call, struct exchange, call);
    txn_request_answer(self, refusal ? kafka_coordinator_error(refusal, owner) : self->error);
}

static void job_submit(struct exchange *self) {
    struct kafka_request *request = self->request;
    self->job.role = request->conn->principal.role;
    self->job.is_limited = !broker_principal_is_superuser(&request->conn->principal);
    self->job.done = on_job_done;
    self->job.context = self;
    self->call = (struct broker_machine_call){
        .key = kafka_txn_key(request->conn->space, self->name, &request->arena),
        .run = job_start_on_coordinator,
        .done = on_coordinator_call_done};
    broker_machine_call_start(request->server->transaction_machines, &self->call);
}

static void on_txn_id_access_checked(struct kafka_request *request,
                                     const enum kafka_verdict *verdict) {
    struct exchange *self = request->state;
    int16_t error = kafka_txn_access_error(
        *verdict, self->name.data ? PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
                                  : PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED);
    if (error) return txn_request_answer(self, error);
    if (self->name.data && !kafka_txn_name_is_valid(self->name))
        return txn_request_answer(self, PROTO_KAFKA_INVALID_REQUEST);
    self->kind->permitted(self);
}

// A producer without a transactional id needs IdempotentWrite, or Write on any topic.
static struct broker_access producer_access(const struct kafka_conn *conn, struct rt_bytes name) {
    if (name.data) return kafka_txn_access(conn, name, BROKER_OP_WRITE);
    struct broker_access access = broker_topic_access(NULL, BROKER_OP_WRITE);
    access.space = rt_bytes_of(conn->space);
    access.accepts_any_topic = true;
    access.query.or_cluster = BROKER_OP_IDEMPOTENT_WRITE;
    return access;
}

static void txn_request_start(struct kafka_request *request, const struct exchange_kind *kind,
                              struct rt_bytes name, const struct kafka_txn_input *input) {
    struct exchange *self = request->state = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct exchange){.request = request,
                              .kind = kind,
                              .name = name,
                              .access = producer_access(request->conn, name),
                              .job.input = *input};
    kafka_request_check_access(request, &self->access, 1, on_txn_id_access_checked);
}

// INIT PRODUCER ID

static void init_response_fill(struct exchange *self, int16_t error) {
    struct proto_kafka_init_producer_id_response *response = self->request->response;
    response->error_code = error;
    response->producer_id = error ? -1 : self->producer.id;
    response->producer_epoch = error ? -1 : self->producer.epoch;
}

static void on_producer_id_allocated(struct broker_unique_id *taken, int64_t id) {
    struct exchange *self = rt_container_of(taken, struct exchange, unused_id);
    self->producer.id = self->job.input.unused_id = id;
    if (id < 0) return txn_request_answer(self, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    if (!self->name.data) return txn_request_answer(self, 0);
    job_submit(self);
}

static void producer_id_allocate(struct exchange *self) {
    struct kafka_transactions *module = self->request->server->states[KAFKA_TRANSACTIONS];
    self->unused_id.done = on_producer_id_allocated;
    broker_unique_id_allocate(module->producer_ids, &self->unused_id);
}

static int16_t init_check(const struct exchange *self) {
    const struct kafka_server *server = self->request->server;
    const struct kafka_txn_input *input = &self->job.input;
    if ((input->producer.id == -1) != (input->producer.epoch == -1))
        return PROTO_KAFKA_INVALID_REQUEST;
    if (!self->name.data) return 0;
    if (!server->transaction_machines) return PROTO_KAFKA_UNSUPPORTED_VERSION;
    bool is_valid =
        input->timeout_ms > 0 && input->timeout_ms <= server->settings->transaction_timeout_max_ms;
    return is_valid ? 0 : PROTO_KAFKA_INVALID_TRANSACTION_TIMEOUT;
}

static void on_init_permitted(struct exchange *self) {
    int16_t error = init_check(self);
    if (error) return txn_request_answer(self, error);
    producer_id_allocate(self);
}

void kafka_init_producer_id_handle(struct kafka_request *request) {
    static const struct exchange_kind kind = {on_init_permitted, init_response_fill,
                                              INIT_FENCED_SINCE};
    const struct proto_kafka_init_producer_id_request *body = request->body;
    const struct kafka_txn_input input = {.verb = KAFKA_VERB_INIT,
                                          .producer = {body->producer_id, body->producer_epoch},
                                          .timeout_ms = body->transaction_timeout_ms};
    txn_request_start(request, &kind, body->transactional_id, &input);
}

// ADD PARTITIONS TO TXN. If one partition cannot be added, none is.

static int16_t partition_error(const struct exchange *self, size_t index, int32_t partition) {
    if (!self->lookup.topics) return 0;
    const struct kafka_topic *topic = &self->lookup.topics[index];
    int16_t error =
        kafka_txn_access_error(self->topic_verdicts[index], PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    if (error) return error;
    if (topic->presence == KAFKA_TOPIC_UNDECIDED) return PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    bool exists = topic->presence == KAFKA_TOPIC_EXISTS && (uint32_t)partition < topic->partitions;
    return exists ? 0 : PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static void add_partitions_response_fill(struct exchange *self, int16_t error) {
    const struct proto_kafka_add_partitions_to_txn_request *body = self->request->body;
    struct proto_kafka_add_partitions_to_txn_response *response = self->request->response;
    struct rt_arena *arena = &self->request->arena;
    response->results_by_topic_count = body->topics_count;
    response->results_by_topic =
        PROTO_KAFKA_NEW(arena, add_partitions_to_txn_response_topic, body->topics_count);
    for (size_t i = 0; i < body->topics_count; i++) {
        const struct proto_kafka_add_partitions_to_txn_request_topic *topic = &body->topics[i];
        struct proto_kafka_add_partitions_to_txn_response_partition *results = PROTO_KAFKA_NEW(
            arena, add_partitions_to_txn_response_partition, topic->partitions_count);
        for (size_t k = 0; k < topic->partitions_count; k++) {
            int16_t own = partition_error(self, i, topic->partitions[k]);
            results[k].partition_index = topic->partitions[k];
            results[k].partition_error_code = own ? own : error;
        }
        response->results_by_topic[i].name = topic->name;
        response->results_by_topic[i].results_by_partition = results;
        response->results_by_topic[i].results_by_partition_count = topic->partitions_count;
    }
}

static void on_topics_found(struct kafka_lookup *lookup) {
    struct exchange *self = rt_container_of(lookup, struct exchange, lookup);
    const struct proto_kafka_add_partitions_to_txn_request *body = self->request->body;
    struct kafka_txn_members *members = &self->job.input.members;
    for (size_t i = 0; i < body->topics_count; i++) {
        for (size_t k = 0; k < body->topics[i].partitions_count; k++) {
            int32_t partition = body->topics[i].partitions[k];
            int16_t error = partition_error(self, i, partition);
            if (error == PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS)
                return txn_request_answer(self, error);
            if (error) return txn_request_answer(self, PROTO_KAFKA_OPERATION_NOT_ATTEMPTED);
            members->items[members->count++] =
                kafka_topic_partition_name(&lookup->topics[i], (uint32_t)partition, lookup->arena)
                    .full;
        }
    }
    kafka_txn_members_sort(members);
    job_submit(self);
}

static void on_topic_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    const struct proto_kafka_add_partitions_to_txn_request *body = request->body;
    struct exchange *self = request->state;
    struct kafka_topic_key *keys =
        rt_arena_zero(&request->arena, body->topics_count, sizeof(*keys));
    for (size_t i = 0; i < body->topics_count; i++) {
        keys[i].name = verdicts[i] == KAFKA_PERMITTED ? body->topics[i].name : RT_BYTES_LITERAL("");
        for (size_t k = 0; k < body->topics[i].partitions_count; k++) {
            uint32_t needed = (uint32_t)body->topics[i].partitions[k] + 1;
            if (needed > keys[i].partitions_min) keys[i].partitions_min = needed;
        }
    }
    self->topic_verdicts = verdicts;
    self->lookup = (struct kafka_lookup){.space = request->conn->space,
                                         .keys = keys,
                                         .count = body->topics_count,
                                         .arena = &request->arena,
                                         .done = on_topics_found};
    kafka_lookup_start(request->server, &self->lookup);
}

static void on_add_partitions_permitted(struct exchange *self) {
    struct kafka_request *request = self->request;
    const struct proto_kafka_add_partitions_to_txn_request *body = request->body;
    struct rt_arena *arena = &request->arena;
    size_t count = 0;
    for (size_t i = 0; i < body->topics_count; i++) count += body->topics[i].partitions_count;
    if (!count) return txn_request_answer(self, 0);
    if (count > KAFKA_TXN_MEMBERS_MAX || body->topics_count > KAFKA_TXN_MEMBERS_MAX)
        return txn_request_answer(self, PROTO_KAFKA_POLICY_VIOLATION);
    self->job.input.members.items = rt_arena_zero(arena, count, sizeof(struct rt_bytes));
    struct broker_access *accesses = rt_arena_zero(arena, body->topics_count, sizeof(*accesses));
    struct broker_name *names = rt_arena_zero(arena, body->topics_count, sizeof(*names));
    for (size_t i = 0; i < body->topics_count; i++) {
        accesses[i] = self->access;  // the lookup refuses an illegal name
        if (kafka_topic_name_resolve(request->conn->space, body->topics[i].name, arena, &names[i]))
            accesses[i] = broker_topic_access(&names[i], BROKER_OP_WRITE);
    }
    kafka_request_check_access(request, accesses, body->topics_count, on_topic_access_checked);
}

void kafka_add_partitions_to_txn_handle(struct kafka_request *request) {
    static const struct exchange_kind kind = {on_add_partitions_permitted,
                                              add_partitions_response_fill, FENCED_SINCE};
    const struct proto_kafka_add_partitions_to_txn_request *body = request->body;
    const struct kafka_txn_input input = {.verb = KAFKA_VERB_ADD,
                                          .producer = {body->producer_id, body->producer_epoch}};
    txn_request_start(request, &kind, body->transactional_id, &input);
}

// ADD OFFSETS TO TXN

static void add_offsets_response_fill(struct exchange *self, int16_t error) {
    struct proto_kafka_add_offsets_to_txn_response *response = self->request->response;
    response->error_code = error;
}

static void on_group_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdict) {
    int16_t error = kafka_txn_access_error(*verdict, PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED);
    if (error) return txn_request_answer(request->state, error);
    job_submit(request->state);
}

// Refuses an invalid group name, since such a group could never confirm the end of the transaction.
static void on_add_offsets_permitted(struct exchange *self) {
    struct kafka_request *request = self->request;
    const struct proto_kafka_add_offsets_to_txn_request *body = request->body;
    if (!kafka_group_name_is_valid(body->group_id))
        return txn_request_answer(self, PROTO_KAFKA_INVALID_GROUP_ID);
    self->group = kafka_txn_group_member(body->group_id, &request->arena);
    self->job.input.members = (struct kafka_txn_members){&self->group, 1};
    self->access = kafka_group_access(request->conn, body->group_id, BROKER_OP_READ);
    kafka_request_check_access(request, &self->access, 1, on_group_access_checked);
}

void kafka_add_offsets_to_txn_handle(struct kafka_request *request) {
    static const struct exchange_kind kind = {on_add_offsets_permitted, add_offsets_response_fill,
                                              FENCED_SINCE};
    const struct proto_kafka_add_offsets_to_txn_request *body = request->body;
    const struct kafka_txn_input input = {.verb = KAFKA_VERB_ADD,
                                          .producer = {body->producer_id, body->producer_epoch}};
    txn_request_start(request, &kind, body->transactional_id, &input);
}

// END TXN

static void end_txn_response_fill(struct exchange *self, int16_t error) {
    struct proto_kafka_end_txn_response *response = self->request->response;
    response->error_code = error;
    if (error) return;
    response->producer_id = self->producer.id;
    response->producer_epoch = self->producer.epoch;
}

static void on_end_txn_permitted(struct exchange *self) {
    const struct kafka_txn_input *input = &self->job.input;
    if (input->renews && kafka_txn_epoch_is_last(input->producer.epoch))
        return producer_id_allocate(self);
    job_submit(self);
}

void kafka_end_txn_handle(struct kafka_request *request) {
    static const struct exchange_kind kind = {on_end_txn_permitted, end_txn_response_fill,
                                              FENCED_SINCE};
    const struct proto_kafka_end_txn_request *body = request->body;
    const struct kafka_txn_input input = {.verb = KAFKA_VERB_END,
                                          .producer = {body->producer_id, body->producer_epoch},
                                          .commits = body->committed,
                                          .renews =
                                              request->header.api_version >= END_RENEWS_SINCE};
    txn_request_start(request, &kind, body->transactional_id, &input);
}
