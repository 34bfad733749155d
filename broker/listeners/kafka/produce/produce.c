// Produce, on the connection's loop. One request at a time finds its topics, checks its batches and
// posts them to their partitions' loops, one packet per loop. After that, requests run
// concurrently.
#include <assert.h>

#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/fetch/targets.h"
#include "broker/listeners/kafka/produce/batch_check.h"
#include "broker/listeners/kafka/produce/handlers.h"
#include "broker/listeners/kafka/produce/outcomes.h"
#include "broker/listeners/kafka/produce/routes.h"
#include "broker/listeners/kafka/quotas/limits.h"
#include "runtime/machine.h"

enum {
    FIRST_VERSION = 3,  // earlier ones have the message formats 0 and 1
    FIRST_ZSTD_VERSION = 7,
    FIRST_ADDING_VERSION = 12,  // adds its partitions to the transaction
    BAD_RECORDS_MAX = 100000,   // that a response names
    GROWTH_MAX = 16 << 20,      // of the batches of a request, by the codecs of their topics
};

struct shipment {
    struct kafka_packet packet;
    struct production *production;
    struct rt_task task;
};

struct production {
    struct kafka_targets targets;
    struct kafka_request *request;
    const struct proto_kafka_produce_request *body;
    struct proto_kafka_produce_response *response;
    struct kafka_routes *routes;
    struct rt_list link;      // in the `requests` of the routes
    size_t topic, partition;  // the batch that is checked next
    struct kafka_batch_check check;
    struct shipment **shipments;  // by loop; NULL: it gets no batch
    unsigned shipments_away;
    bool is_id_undecided;  // the permission for the transactional id
    size_t bad_records, growth;
    uint64_t throttled_until_ns;
};

static struct production *production_of(const struct kafka_request *request) {
    return rt_container_of(request->state, struct production, targets);
}

static bool request_adds_txn_partitions(const struct production *self) {
    return self->request->header.api_version >= FIRST_ADDING_VERSION &&
           self->body->transactional_id.data;
}

// THE RESPONSE

static void response_prepare(struct production *self, enum proto_kafka_error error) {
    struct rt_arena *arena = &self->request->arena;
    size_t count = self->response->responses_count = self->body->topic_data_count;
    self->response->responses = PROTO_KAFKA_NEW(arena, produce_response_topic, count);
    for (size_t i = 0; i < count; i++) {
        const struct proto_kafka_produce_request_topic *asked = &self->body->topic_data[i];
        struct proto_kafka_produce_response_topic *topic = &self->response->responses[i];
        topic->name = rt_arena_copy(arena, asked->name);
        topic->partition_responses_count = asked->partition_data_count;
        topic->partition_responses =
            PROTO_KAFKA_NEW(arena, produce_response_partition, asked->partition_data_count);
        for (size_t k = 0; k < asked->partition_data_count; k++) {
            topic->partition_responses[k].index = asked->partition_data[k].index;
            topic->partition_responses[k].error_code = (int16_t)error;
            topic->partition_responses[k].base_offset = -1;
        }
    }
}

static int16_t first_error(const struct proto_kafka_produce_response *response) {
    for (size_t i = 0; i < response->responses_count; i++) {
        const struct proto_kafka_produce_response_topic *topic = &response->responses[i];
        for (size_t k = 0; k < topic->partition_responses_count; k++) {
            int16_t error = topic->partition_responses[k].error_code;
            if (error) return error;
        }
    }
    return PROTO_KAFKA_NONE;
}

// With acks=0 only a closed connection makes the client look for the partition's leader again.
static void produce_request_end(struct production *self) {
    struct kafka_request *request = self->request;
    uint64_t now_ns = rt_loop_now(request->server->loop);
    if (self->throttled_until_ns > now_ns) {
        uint64_t wait_ns = self->throttled_until_ns - now_ns, wait_ms = wait_ns / RT_NS_PER_MS + 1;
        self->response->throttle_time_ms = wait_ms < INT32_MAX ? (int32_t)wait_ms : INT32_MAX;
        kafka_conn_throttle(request->conn, wait_ns);
    }
    if (self->body->acks) return kafka_request_answer(request);
    int16_t error = first_error(self->response);
    if (!error) return kafka_request_end_silently(request);
    kafka_request_disconnect(request,
                             rt_arena_print(&request->arena, "a batch with acks=0 has failed: %s",
                                            proto_kafka_error_name(error)));
}

// SHIPMENTS

static void on_packet_returned(struct rt_task *task) {
    const struct shipment *shipment = rt_container_of(task, struct shipment, task);
    struct production *self = shipment->production;
    if (shipment->packet.throttled_until_ns > self->throttled_until_ns)
        self->throttled_until_ns = shipment->packet.throttled_until_ns;
    if (!--self->shipments_away) produce_request_end(self);
}

static void packet_post(struct shipment *shipment, struct rt_loop *loop,
                        void (*run)(struct rt_task *task)) {
    rt_task_init(&shipment->task, run, "kafka.produce");
    if (rt_loop_is_current(loop)) return run(&shipment->task);
    rt_post(loop, &shipment->task);
}

// This and the next function run on the loop of the partitions.
static void on_packet_written(struct kafka_packet *packet) {
    struct shipment *shipment = rt_container_of(packet, struct shipment, packet);
    packet_post(shipment, shipment->production->request->server->loop, on_packet_returned);
}

static void on_packet_arrived(struct rt_task *task) {
    kafka_packet_write(&rt_container_of(task, struct shipment, task)->packet);
}

static struct kafka_packet *packet_ensure(struct production *self, unsigned loop) {
    struct rt_arena *arena = &self->request->arena;
    const struct broker_role_lists *lists = &self->request->conn->principal.lists;
    if (self->shipments[loop]) return &self->shipments[loop]->packet;
    struct shipment *shipment = self->shipments[loop] = rt_arena_alloc(arena, sizeof(*shipment));
    *shipment = (struct shipment){
        .packet = {.transactional_id = rt_arena_copy(arena, self->body->transactional_id),
                   .adds_partitions = request_adds_txn_partitions(self),
                   .role_lists = *lists,  // a new login waits until this request has ended
                   .done = on_packet_written},
        .production = self};
    rt_list_init(&shipment->packet.batches);
    self->shipments_away++;
    return &shipment->packet;
}

static void target_topics_find(struct kafka_request *request);

static void packets_send(struct production *self) {
    const struct kafka_server *server = self->request->server;
    struct rt_list *requests = &self->routes->requests;
    assert(requests->next == &self->link);
    rt_list_remove(&self->link);
    if (!rt_list_is_empty(requests))
        kafka_request_yield(rt_container_of(requests->next, struct production, link)->request,
                            target_topics_find);
    if (!self->shipments_away) return produce_request_end(self);
    kafka_request_release_frame(self->request);
    for (unsigned i = 0; i < server->service->count; i++) {
        if (self->shipments[i])
            packet_post(self->shipments[i], server->all[i].loop, on_packet_arrived);
    }
}

// CHECKING THE BATCHES

static struct broker_batch_rules rules_of(const struct kafka_request *request,
                                          const struct broker_log_configs *configs) {
    size_t size_max = broker_service_entry_size_max(request->server->service);
    int64_t wanted_max = configs->message_bytes_max >= 0
                             ? configs->message_bytes_max
                             : request->server->settings->message_bytes_max;
    if ((size_t)wanted_max < size_max) size_max = wanted_max ? (size_t)wanted_max : 1;
    uint64_t now_ns = rt_machine_wall_ns(rt_loop_machine(request->server->loop));
    return (struct broker_batch_rules){.size_max = size_max,
                                       .requires_keys = configs->compacts,
                                       .refuses_zstd =
                                           request->header.api_version < FIRST_ZSTD_VERSION,
                                       .sets_append_time = configs->stamps_append_time,
                                       .limits_timestamps = true,
                                       .now_ms = (int64_t)(now_ns / RT_NS_PER_MS),
                                       .before_max_ms = configs->timestamp_before_max_ms,
                                       .after_max_ms = configs->timestamp_after_max_ms};
}

// Reports all bad records or none, since clients tell the application that unreported records were
// good.
static void bad_records_report(struct production *self, const struct broker_batch_verdict *verdict,
                               struct proto_kafka_produce_response_partition *answer) {
    size_t count = verdict->record_count;
    if (!count || count > BAD_RECORDS_MAX - self->bad_records) return;
    self->bad_records += count;
    answer->record_errors_count = count;
    answer->record_errors =
        PROTO_KAFKA_NEW(&self->request->arena, produce_response_record_error, count);
    for (size_t i = 0; i < count; i++) {
        answer->record_errors[i].batch_index = verdict->records[i].index;
        answer->record_errors[i].batch_index_error_message =
            rt_bytes_of(verdict->records[i].message);
    }
}

static struct kafka_outcome check_outcome(struct production *self, struct kafka_batch *batch) {
    const struct kafka_server *server = self->request->server;
    const struct broker_batch_verdict verdict = self->check.verdict;
    batch->head = self->check.head;
    bad_records_report(self, &verdict, batch->answer);
    if (verdict.error || !(batch->head.attributes & PROTO_KAFKA_BATCH_TRANSACTIONAL))
        return (struct kafka_outcome){(enum proto_kafka_error)verdict.error, verdict.message};
    if (!self->body->transactional_id.data)
        return (struct kafka_outcome){PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                                      "A transactional batch needs a transactional id"};
    if (self->is_id_undecided) return kafka_outcome_of_txn(KAFKA_TXN_UNDECIDED);
    if (!server->transaction_machines)
        return (struct kafka_outcome){PROTO_KAFKA_INVALID_TXN_STATE, "Transactions are off"};
    return (struct kafka_outcome){0};
}

static struct broker_sequenced sequence_info_of(const struct proto_kafka_batch *head,
                                                bool is_sequel) {
    return (struct broker_sequenced){
        .producer_id = head->producer_id,
        .epoch = head->producer_epoch,
        .is_sequel = is_sequel,
        .has_txn = head->attributes & PROTO_KAFKA_BATCH_TRANSACTIONAL,
        .range = {head->base_sequence, (uint32_t)head->count, -1, head->max_timestamp}};
}

static struct rt_bytes next_batch(const struct production *self) {
    return self->body->topic_data[self->topic].partition_data[self->partition].records.bytes;
}

static void batch_hold_record_bytes(struct production *self, struct kafka_batch *batch) {
    const struct kafka_request *request = self->request;
    if (!self->check.is_recompressed) {
        batch->frame = rt_slice_hold(request->frame);
        return;
    }
    size_t size = PROTO_KAFKA_BATCH_HEAD_SIZE + batch->head.records.size;
    if (size > self->check.sent.size) self->growth += size - self->check.sent.size;
    batch->frame = rt_slice_copy(rt_loop_slabs(request->server->loop), NULL, batch->head.records);
    batch->head.records = rt_slice_bytes(batch->frame);
}

// Puts the next batch into its packet, or sets its result. If `error` is 0, the batch's check has
// ended.
static void batch_route(struct production *self, int16_t error) {
    const struct kafka_topic *topic = &self->targets.lookup.topics[self->topic];
    struct rt_bytes sent = next_batch(self);
    struct kafka_batch *batch = rt_arena_zero(&self->request->arena, 1, sizeof(*batch));
    batch->answer = &self->response->responses[self->topic].partition_responses[self->partition++];
    struct kafka_outcome outcome = {.error = error};
    if (!error)
        outcome = check_outcome(self, batch);
    else if (proto_kafka_batch_decode(&sent, &batch->head))
        batch->head.count = 0;
    bool has_route = batch->head.count > 0 && topic->name.full.size &&
                     error != PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED &&
                     error != PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    struct kafka_route *route =
        has_route ? kafka_route_get(self->routes, topic, batch->answer->index) : NULL;
    if (!outcome.error && !route) outcome = kafka_outcome_of_reason(BROKER_REASON_NOT_READY);
    batch->sequenced =
        sequence_info_of(&batch->head, route && kafka_route_track_sequence(route, &batch->head));
    kafka_outcome_answer(outcome, batch->answer);
    if (!outcome.error) {
        unsigned loop;
        batch->writer = kafka_route_writer(self->routes, route, topic, &loop);
        batch->packet = packet_ensure(self, loop);
        batch->packet->count++;
        if (self->body->acks < 0) batch->acks_min = (size_t)topic->configs.replicas_in_sync;
        batch_hold_record_bytes(self, batch);
        rt_list_push_back(&batch->packet->batches, &batch->link);
    }
    kafka_batch_check_end(&self->check);
}

static void batches_route(struct kafka_request *request);

static void on_batch_checked(struct kafka_request *request) {
    batch_route(production_of(request), 0);
    batches_route(request);
}

// Returns false if the request goes on in a later turn.
static bool next_batch_check(struct production *self) {
    const struct kafka_topic *topic = &self->targets.lookup.topics[self->topic];
    int32_t index = self->body->topic_data[self->topic].partition_data[self->partition].index;
    int16_t error = kafka_targets_resolve_partition(&self->targets, self->topic, index, NULL);
    self->check.sent = next_batch(self);
    self->check.codec = topic->compression;
    self->check.growth_max = GROWTH_MAX - self->growth;
    if (!error && !kafka_batch_check_start(&self->check)) return false;
    batch_route(self, error);
    return true;
}

// Reads the clock only if the last batch may have been compressed or decompressed.
static bool should_yield(struct production *self, size_t taken) {
    struct kafka_conn *conn = self->request->conn;
    if (!taken || taken == KAFKA_ITEMS_PER_STEP) return taken;
    if (!(self->check.head.attributes & PROTO_KAFKA_BATCH_COMPRESSION) && self->check.codec < 0)
        return false;
    return rt_account_should_yield(broker_principal_account(&conn->principal), conn->server->loop);
}

static void batches_route(struct kafka_request *request) {
    struct production *self = production_of(request);
    const struct kafka_server *server = request->server;
    size_t taken = 0;
    for (; self->topic < self->targets.count; self->topic++, self->partition = 0) {
        self->check.rules = rules_of(request, &self->targets.lookup.topics[self->topic].configs);
        if (server->is_stopping)
            self->targets.errors[self->topic] = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
        while (self->partition < self->body->topic_data[self->topic].partition_data_count) {
            if (should_yield(self, taken++)) return kafka_request_yield(request, batches_route);
            if (!next_batch_check(self)) return;
        }
    }
    broker_form_scratch_trim(server->states[KAFKA_PRODUCE]);
    packets_send(self);
}

// Charges the routing time to the account itself: after a lookup the request runs outside its
// connection's turn, so nothing else counts that time.
static void batches_route_as_account_work(struct kafka_request *request) {
    struct rt_account *account = broker_principal_account(&request->conn->principal);
    struct rt_loop *loop = request->server->loop;
    if (!rt_account_work_begin(account, loop)) return kafka_request_yield(request, batches_route);
    batches_route(request);
    rt_account_work_end(account, loop);
}

// THE REQUEST

static void on_txn_id_access_checked(struct kafka_request *request,
                                     const enum kafka_verdict *verdict) {
    struct production *self = production_of(request);
    self->is_id_undecided = *verdict == KAFKA_UNDECIDED;
    for (size_t i = 0; *verdict == KAFKA_DENIED && i < self->targets.count; i++)
        self->targets.errors[i] = PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    batches_route_as_account_work(request);
}

// The topics may be of another namespace than the transactional id.
static void on_target_topics_found(struct kafka_targets *targets) {
    struct production *self = rt_container_of(targets, struct production, targets);
    const struct rt_bytes id = self->body->transactional_id;
    if (!id.data) return batches_route_as_account_work(self->request);
    kafka_request_check_one(self->request,
                            kafka_txn_access(self->request->conn, id, BROKER_OP_WRITE),
                            on_txn_id_access_checked);
}

static void target_topics_find(struct kafka_request *request) {
    struct production *self = production_of(request);
    size_t count = self->body->topic_data_count;
    kafka_targets_init(&self->targets, self->request, count);
    for (size_t i = 0; i < count; i++) {
        const struct proto_kafka_produce_request_topic *topic = &self->body->topic_data[i];
        self->targets.keys[i].name = topic->name;
        for (size_t k = 0; k < topic->partition_data_count; k++)
            kafka_targets_expect_partition(&self->targets, i, topic->partition_data[k].index);
    }
    kafka_targets_find_cached_first(&self->targets, broker_topic_access(NULL, BROKER_OP_WRITE),
                                    on_target_topics_found);
}

static enum proto_kafka_error request_error(const struct production *self) {
    if (self->request->header.api_version < FIRST_VERSION) return PROTO_KAFKA_UNSUPPORTED_VERSION;
    if (self->body->acks < -1 || self->body->acks > 1) return PROTO_KAFKA_INVALID_REQUIRED_ACKS;
    return PROTO_KAFKA_NONE;
}

void kafka_produce_handle(struct kafka_request *request) {
    struct production *self = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = request;
    self->body = request->body;
    self->response = request->response;
    self->check.request = request;
    self->check.done = on_batch_checked;
    uint64_t wait_ns = kafka_quota_charge(request, KAFKA_QUOTA_PRODUCE, request->frame.size);
    if (wait_ns) self->throttled_until_ns = rt_loop_now(request->server->loop) + wait_ns;
    enum proto_kafka_error error = request_error(self);
    response_prepare(self, error);
    if (error) return produce_request_end(self);
    self->shipments =
        rt_arena_zero(&request->arena, request->server->service->count, sizeof(*self->shipments));
    self->routes = kafka_routes_of(request->conn);
    request->state = &self->targets;
    rt_list_push_back(&self->routes->requests, &self->link);
    if (self->routes->requests.next == &self->link) target_topics_find(request);
}
