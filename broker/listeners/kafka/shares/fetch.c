// The steps are: the permission for the group, the session, the topics, the group's terms, the
// permissions for the topics, acknowledgements, records. This file has them in reverse order.
#include "broker/listeners/kafka/shares/fetch.h"

#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/listeners/kafka/assigned/topic_access.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/quotas/limits.h"
#include "broker/listeners/kafka/shares/acknowledgements.h"
#include "broker/listeners/kafka/shares/acquisition.h"

enum { MEMBER_ID_MAX = 1024, MODE_RECORD_LIMIT = 1 };

static bool is_fetch(const struct kafka_request *request) {
    return request->header.api_key == proto_kafka_share_fetch_api.key;
}

static bool wants_records(const struct kafka_share_exchange *self) {
    return self->body.max_records > 0 && self->body.max_bytes > 0 && !self->body.is_renew_ack &&
           self->step.partitions.items_count;
}

static bool has_acks(const struct kafka_share_part *part) {
    return part->asked && part->asked->acknowledgement_batches_count;
}

// THE ANSWER

static void partitions_list(const struct kafka_share_exchange *self,
                            struct proto_kafka_share_fetch_response *response) {
    struct rt_arena *arena = &self->request->arena;
    struct proto_kafka_share_fetch_response_partition *next =
        rt_arena_zero(arena, self->part_count, sizeof(*next));
    const struct kafka_share_part *previous = NULL;
    response->responses = rt_arena_zero(arena, self->lookup.count, sizeof(*response->responses));
    for (size_t i = 0; i < self->part_count; i++) {
        const struct kafka_share_part *part = &self->parts[i];
        if (!part->asked && !part->out.error_code && !part->out.acquired_records_count) continue;
        if (!previous || previous->topic_index != part->topic_index)
            response->responses[response->responses_count++] =
                (struct proto_kafka_share_fetch_response_topic){part->id.topic, .partitions = next};
        response->responses[response->responses_count - 1].partitions_count++;
        *next++ = part->out;
        previous = part;
    }
}

static void acknowledge_response_fill(struct kafka_request *request,
                                      const struct proto_kafka_share_fetch_response *from) {
    struct proto_kafka_share_acknowledge_response *to = request->response;
    to->error_code = from->error_code;
    to->acquisition_lock_timeout_ms = from->acquisition_lock_timeout_ms;
    to->responses_count = from->responses_count;
    to->responses = rt_arena_zero(&request->arena, to->responses_count, sizeof(*to->responses));
    for (size_t t = 0; t < from->responses_count; t++) {
        const struct proto_kafka_share_fetch_response_topic *topic = &from->responses[t];
        struct proto_kafka_share_acknowledge_response_partition *partitions = PROTO_KAFKA_NEW(
            &request->arena, share_acknowledge_response_partition, topic->partitions_count);
        for (size_t i = 0; i < topic->partitions_count; i++) {
            partitions[i].partition_index = topic->partitions[i].partition_index;
            partitions[i].error_code = topic->partitions[i].acknowledge_error_code;
            partitions[i].error_message = topic->partitions[i].acknowledge_error_message;
        }
        to->responses[t] = (struct proto_kafka_share_acknowledge_response_topic){
            topic->topic_id, partitions, topic->partitions_count};
    }
}

static void response_send(struct kafka_request *request,
                          const struct proto_kafka_share_fetch_response *response) {
    if (is_fetch(request))
        memcpy(request->response, response, sizeof(*response));
    else
        acknowledge_response_fill(request, response);
    kafka_request_answer(request);
}

static void share_request_refuse(struct kafka_request *request, int16_t error) {
    response_send(request, &(struct proto_kafka_share_fetch_response){.error_code = error});
}

static void share_request_answer(struct kafka_share_exchange *self) {
    struct proto_kafka_share_fetch_response response = {.acquisition_lock_timeout_ms =
                                                            (int32_t)self->order.terms.duration_ms};
    if (self->step.epoch == KAFKA_SHARE_EPOCH_CLOSES)
        broker_leases_release(self->request->server->service, self->step.subscription,
                              self->step.holder);
    partitions_list(self, &response);
    size_t bytes = 0;
    for (size_t i = 0; i < self->part_count; i++)
        bytes += self->parts[i].out.records.bytes.size + self->parts[i].out.records.outside_size;
    if (bytes) kafka_quota_charge_fetch(self->request, bytes, &response.throttle_time_ms);
    response_send(self->request, &response);
}

// ACKNOWLEDGEMENTS

static void pending_acks_count_down(struct kafka_share_exchange *self) {
    if (--self->settling) return;
    if (wants_records(self)) return kafka_share_acquire(self, share_request_answer);
    share_request_answer(self);
}

static void on_acks_applied(struct broker_lease_call *call, const struct broker_refusal *refusal,
                            const struct broker_lease_result *result) {
    struct kafka_share_part *part = rt_container_of(call, struct kafka_share_part, call);
    if (!result) {
        part->out.acknowledge_error_code = kafka_share_error(refusal);
        part->out.acknowledge_error_message =
            rt_arena_copy(&part->exchange->request->arena, rt_bytes_of(refusal->why));
    }
    pending_acks_count_down(part->exchange);
}

static int16_t partition_acknowledge(struct kafka_share_part *part) {
    struct kafka_share_exchange *self = part->exchange;
    struct rt_buf settlements = {0};
    int16_t renew_error = self->terms->renews ? 0 : PROTO_KAFKA_INVALID_RECORD_STATE;
    if (!self->body.is_renew_ack) renew_error = PROTO_KAFKA_INVALID_REQUEST;
    int16_t error = kafka_share_acks_read(part->asked, renew_error, &settlements);
    if (!error) {
        struct broker_lease_order order = self->order;
        order.act = BROKER_LEASE_SETTLE;
        order.settlements = (const void *)settlements.data;
        order.settlement_count = settlements.size / sizeof(*order.settlements);
        part->call.done = on_acks_applied;
        self->settling++;
        broker_lease_call_start(self->request->server->service, &part->name, &order, &part->call);
    }
    rt_buf_fini(&settlements);
    return error;
}

// TOPICS AND TERMS

static int16_t partition_resolve(struct kafka_share_part *part, enum kafka_verdict verdict) {
    const struct kafka_share_exchange *self = part->exchange;
    const struct kafka_topic *topic = &self->lookup.topics[part->topic_index];
    if (verdict == KAFKA_DENIED) return PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (verdict == KAFKA_UNDECIDED || topic->presence == KAFKA_TOPIC_UNDECIDED || !self->terms)
        return PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (topic->presence != KAFKA_TOPIC_EXISTS) return PROTO_KAFKA_UNKNOWN_TOPIC_ID;
    if ((uint32_t)part->id.index >= topic->partitions)
        return PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (!kafka_name_set_has(self->terms->topics, kafka_topic_name(topic, &self->request->arena)))
        return PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    part->name = kafka_topic_partition_name(topic, (uint32_t)part->id.index, &self->request->arena);
    return 0;
}

static void on_topics_checked(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct kafka_share_exchange *self = request->state;
    self->settling = 1;
    for (size_t i = 0; i < self->part_count; i++) {
        struct kafka_share_part *part = &self->parts[i];
        int16_t error = partition_resolve(part, verdicts[part->topic_index]);
        if (part->is_fetched) part->out.error_code = error;
        if (has_acks(part))
            part->out.acknowledge_error_code = error ? error : partition_acknowledge(part);
    }
    pending_acks_count_down(self);
}

static struct broker_lease_start lease_start_of(const struct kafka_server *server,
                                                int64_t setting) {
    if (setting < 0)
        return (struct broker_lease_start){.value =
                                               setting == KAFKA_SHARE_START_LATEST ? INT64_MAX : 0};
    int64_t now_ms = (int64_t)(rt_machine_wall_ns(rt_loop_machine(server->loop)) / RT_NS_PER_MS);
    return (struct broker_lease_start){.is_time = true, .value = now_ms - setting};
}

static void on_group_terms_found(struct kafka_request *request,
                                 const struct kafka_share_terms *terms) {
    struct kafka_share_exchange *self = request->state;
    const struct proto_kafka_share_fetch_request *body = &self->body;
    int32_t bytes_max = (int32_t)(kafka_request_bytes_max(request->server->loop) / 4);
    size_t quota_max = kafka_quota_fetch_bytes_max(request);
    if ((size_t)bytes_max > quota_max) bytes_max = (int32_t)quota_max;
    self->terms = terms;
    self->terms_end_ns =
        kafka_share_conn_of(request->conn)->terms_ns + KAFKA_SHARE_CONFIGS_LIFE_MS * RT_NS_PER_MS;
    if (terms)
        self->order = (struct broker_lease_order){
            .subscription = self->step.subscription,
            .holder = self->step.holder,
            .born_ms = terms->born_ms,
            .terms = {.duration_ms = (uint32_t)terms->lock_ms,
                      .deliveries_max = (uint32_t)terms->deliveries_max,
                      .leases_max = (uint32_t)terms->locks_max,
                      .reads_uncommitted = !terms->reads_committed},
            .start = lease_start_of(request->server, terms->start),
            .appetite = {.messages = body->max_records,
                         .bytes = body->max_bytes < bytes_max ? body->max_bytes : bytes_max,
                         .is_exact = body->share_acquire_mode == MODE_RECORD_LIMIT}};
    kafka_group_topics_check(request, body->group_id, self->query.topics, KAFKA_TOPICS_READ,
                             on_topics_checked);
}

static void on_topics_found(struct kafka_lookup *lookup) {
    struct kafka_share_exchange *self =
        rt_container_of(lookup, struct kafka_share_exchange, lookup);
    struct rt_bytes *names = rt_arena_zero(lookup->arena, lookup->count, sizeof(*names));
    for (size_t i = 0; i < lookup->count; i++)
        names[i] = kafka_topic_name(&lookup->topics[i], lookup->arena);
    self->query =
        (struct kafka_share_terms_query){.request = self->request,
                                         .group = self->body.group_id,
                                         .topics = {names, lookup->count},
                                         .is_fresh = self->step.epoch == KAFKA_SHARE_EPOCH_OPENS,
                                         .done = on_group_terms_found};
    kafka_share_terms_find(&self->query);
}

static void topics_look_up(struct kafka_share_exchange *self) {
    struct kafka_request *request = self->request;
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, self->part_count, sizeof(*keys));
    size_t count = 0;
    for (size_t i = 0; i < self->part_count; i++) {
        struct kafka_share_part *part = &self->parts[i];
        if (!i || !kafka_partitions_have_same_topic(&part[-1].id, &part->id))
            keys[count++].id = part->id.topic;
        part->topic_index = count - 1;
        keys[count - 1].partitions_min = (uint32_t)part->id.index + 1;
    }
    self->lookup = (struct kafka_lookup){.space = request->conn->space,
                                         .keys = keys,
                                         .count = count,
                                         .arena = &request->arena,
                                         .done = on_topics_found};
    kafka_lookup_start(request->server, &self->lookup);
}

// THE SESSION

static void partitions_build(struct kafka_share_exchange *self) {
    struct rt_arena *arena = &self->request->arena;
    struct kafka_partition_set fetched =
        wants_records(self) ? self->step.partitions : (struct kafka_partition_set){0};
    struct kafka_partition_set all = kafka_partition_set_union(self->asked, fetched, arena);
    self->part_count = all.items_count;
    self->parts = rt_arena_zero(arena, all.items_count, sizeof(*self->parts));
    for (size_t i = 0; i < all.items_count; i++)
        self->parts[i] = (struct kafka_share_part){
            .exchange = self,
            .id = all.items[i],
            .is_fetched = kafka_partition_set_has(fetched, &all.items[i]),
            .out = {.partition_index = all.items[i].index, .current_leader = {-1, -1}}};
    for (size_t t = 0; t < self->body.topics_count; t++) {
        const struct proto_kafka_share_topic *topic = &self->body.topics[t];
        for (size_t i = 0; i < topic->partitions_count; i++) {
            const struct kafka_partition_id id = {topic->topic_id,
                                                  topic->partitions[i].partition_index};
            struct kafka_share_part *part =
                &self->parts[kafka_partition_set_find(all, &id) - all.items];
            if (!has_acks(part)) part->asked = &topic->partitions[i];
        }
    }
}

static void on_session_updated(struct kafka_request *request) {
    struct kafka_share_exchange *self = request->state;
    if (self->step.error) return share_request_refuse(request, self->step.error);
    partitions_build(self);
    topics_look_up(self);
}

// After SHARE_SESSION_NOT_FOUND a client tries again with a new session.
static void on_group_checked(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct kafka_share_exchange *self = request->state;
    const struct proto_kafka_share_fetch_request *body = &self->body;
    if (verdicts[0] == KAFKA_DENIED)
        return share_request_refuse(request, PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED);
    if (verdicts[0] == KAFKA_UNDECIDED)
        return share_request_refuse(request, PROTO_KAFKA_SHARE_SESSION_NOT_FOUND);
    self->step = (struct kafka_share_step){
        .request = request,
        .subscription = kafka_share_subscription(body->group_id, &request->arena),
        .member = body->member_id,
        .epoch = body->share_session_epoch,
        .forgotten = kafka_partition_set_from_topics(
            body->forgotten_topics_data, body->forgotten_topics_data_count, &request->arena),
        .done = on_session_updated};
    if (is_fetch(request)) self->step.added = self->asked;
    kafka_share_session_update(&self->step);
}

// THE REQUEST

// Returns false if there are too many partitions, or acknowledgements that cannot be taken: in the
// first request of a session, or twice for a partition.
static bool partitions_read(struct kafka_share_exchange *self) {
    const struct proto_kafka_share_fetch_request *body = &self->body;
    size_t total = 0;
    for (size_t t = 0; t < body->topics_count; t++) total += body->topics[t].partitions_count;
    if (total > KAFKA_SHARE_PARTITIONS_MAX) return false;
    struct kafka_partition_set acked = kafka_partition_set_new(total, &self->request->arena);
    self->asked = kafka_partition_set_new(total, &self->request->arena);
    for (size_t t = 0; t < body->topics_count; t++) {
        const struct proto_kafka_share_topic *topic = &body->topics[t];
        for (size_t i = 0; i < topic->partitions_count; i++) {
            const struct kafka_partition_id id = {topic->topic_id,
                                                  topic->partitions[i].partition_index};
            self->asked.items[self->asked.items_count++] = id;
            if (topic->partitions[i].acknowledgement_batches_count)
                acked.items[acked.items_count++] = id;
        }
    }
    size_t ack_count = acked.items_count;
    kafka_partition_set_sort(&acked);
    kafka_partition_set_sort(&self->asked);
    return ack_count ==
           (body->share_session_epoch == KAFKA_SHARE_EPOCH_OPENS ? 0 : acked.items_count);
}

static void share_request_start(struct kafka_request *request,
                                const struct proto_kafka_share_fetch_request *body) {
    struct kafka_share_exchange *self = request->state =
        rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = request;
    self->body = *body;
    if (!body->group_id.size || !kafka_group_name_is_valid(body->group_id) ||
        !body->member_id.size || body->member_id.size > MEMBER_ID_MAX || !partitions_read(self))
        return share_request_refuse(request, PROTO_KAFKA_INVALID_REQUEST);
    kafka_request_check_one(request,
                            kafka_group_access(request->conn, body->group_id, BROKER_OP_READ),
                            on_group_checked);
}

void kafka_share_fetch_handle(struct kafka_request *request) {
    share_request_start(request, request->body);
}

void kafka_share_acknowledge_handle(struct kafka_request *request) {
    const struct proto_kafka_share_acknowledge_request *body = request->body;
    if (body->share_session_epoch == KAFKA_SHARE_EPOCH_OPENS)
        return share_request_refuse(request, PROTO_KAFKA_INVALID_SHARE_SESSION_EPOCH);
    const struct proto_kafka_share_fetch_request fetch = {.group_id = body->group_id,
                                                          .member_id = body->member_id,
                                                          .share_session_epoch =
                                                              body->share_session_epoch,
                                                          .is_renew_ack = body->is_renew_ack,
                                                          .topics = body->topics,
                                                          .topics_count = body->topics_count};
    share_request_start(request, &fetch);
}
