#include "broker/listeners/kafka/fetch/log_ends.h"

#include "broker/listeners/kafka/fetch/targets.h"
#include "broker/listeners/kafka/topics/leader_epochs.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/fetch.h"

enum {
    LOOKUPS_MAX = 128,       // under way for one request
    REQUEST_MAX_MS = 20000,  // partitions that are not begun by then are to be asked for again
    OFFSET_NOT_AVAILABLE_SINCE = 5
};

// Timestamps with a meaning of their own.
enum {
    LATEST = -1,
    EARLIEST = -2,
    LARGEST_TIMESTAMP = -3,
    EARLIEST_LOCAL = -4,
    LATEST_TIERED = -5
};

// One partition of a request, and its fields in the response.
struct errand {
    struct errands *all;
    size_t topic;
    int32_t partition, leader_epoch;
    struct broker_name name;
    struct broker_offset_lookup lookup;
    bool is_internal;
    int16_t *error;
    int64_t *offset;     // NULL: the answer is known to be "none"
    int64_t *timestamp;  // NULL: the response has none
};

struct errands {
    struct kafka_targets targets;
    struct kafka_epoch_check epochs;
    struct errand *items;
    size_t count, begun, under_way;
    uint64_t deadline_ns;
    int16_t not_known;  // the error while the offsets are being counted
};

static void lookups_continue(struct kafka_epoch_check *epochs);

static void offset_lookup_end(struct errand *errand, int16_t error,
                              const struct broker_offset_answer *answer) {
    *errand->error = error;
    if (!error) *errand->offset = answer->offset;
    if (!error && errand->timestamp) *errand->timestamp = answer->timestamp;
    errand->all->under_way--;
    lookups_continue(&errand->all->epochs);
}

struct internal_errand {
    struct kafka_offsets_read read;
    struct errand *errand;
};

static void on_internal_offset_found(struct kafka_offsets_read *read, int16_t error) {
    offset_lookup_end(rt_container_of(read, struct internal_errand, read)->errand, error,
                      &read->answer);
}

static void internal_topic_query(struct errand *errand) {
    const struct kafka_targets *targets = &errand->all->targets;
    const struct kafka_offsets_topic *topic = &targets->request->server->offsets_topic;
    struct internal_errand *self = rt_arena_alloc(&targets->request->arena, sizeof(*self));
    *self = (struct internal_errand){
        {.space = broker_name_namespace(&targets->lookup.topics[errand->topic].name),
         .partition = (uint32_t)errand->partition,
         .query = errand->lookup.query,
         .done = on_internal_offset_found},
        errand};
    topic->read(topic->machines, &self->read);
}

static void on_offset_found(struct broker_offset_lookup *lookup,
                            enum broker_offset_outcome outcome) {
    struct errand *errand = rt_container_of(lookup, struct errand, lookup);
    bool is_pending = outcome == BROKER_OFFSETS_NOT_KNOWN || outcome == BROKER_OFFSETS_UNREADABLE;
    int16_t error = kafka_offsets_error(outcome);
    if (is_pending) error = errand->all->not_known;
    offset_lookup_end(errand, error, &lookup->answer);
}

static int16_t offset_lookup_begin(struct errand *errand) {
    struct errands *all = errand->all;
    const struct kafka_request *request = all->targets.request;
    if (*errand->error || !errand->offset) return *errand->error;
    if (errand->lookup.query.subject == BROKER_OFFSET_DELETE_BELOW &&
        !all->targets.lookup.topics[errand->topic].configs.deletes)
        return PROTO_KAFKA_POLICY_VIOLATION;
    if (request->conn->is_closed || rt_loop_now(request->server->loop) > all->deadline_ns)
        return all->not_known;
    all->under_way++;
    errand->lookup.done = on_offset_found;
    errand->lookup.only_looks = !request->conn->endpoint;  // for the admin API (core/stand_in.h)
    if (errand->is_internal)
        internal_topic_query(errand);
    else
        broker_offset_lookup_start(request->server->service, &errand->name, &errand->lookup);
    return PROTO_KAFKA_NONE;
}

static void record_deletions_audit(const struct errands *all) {
    struct kafka_request *request = all->targets.request;
    for (const struct errand *errand = all->items; errand < all->items + all->count; errand++) {
        const struct broker_offset_request *query = &errand->lookup.query;
        if (query->subject == BROKER_OFFSET_DELETE_BELOW && errand->lookup.done)
            kafka_change_audit(
                request, "topic", errand->name.full,
                rt_arena_print(&request->arena, "below offset %lld", (long long)query->value),
                *errand->error);
    }
}

static void lookups_continue(struct kafka_epoch_check *epochs) {
    struct errands *all = rt_container_of(epochs, struct errands, epochs);
    while (all->begun < all->count && all->under_way < LOOKUPS_MAX) {
        struct errand *errand = &all->items[all->begun++];
        *errand->error = offset_lookup_begin(errand);
    }
    if (all->under_way) return;
    record_deletions_audit(all);
    kafka_request_answer(epochs->request);
}

static void on_target_topics_found(struct kafka_targets *targets) {
    struct errands *all = rt_container_of(targets, struct errands, targets);
    kafka_epoch_check_init(&all->epochs, targets->request, all->count);
    for (struct errand *errand = all->items; errand < all->items + all->count; errand++) {
        int16_t error = kafka_targets_resolve_partition(targets, errand->topic, errand->partition,
                                                        &errand->name);
        if (error == KAFKA_TARGET_IS_INTERNAL)
            errand->is_internal = true;
        else if (error)
            *errand->error = error;
        else
            kafka_epoch_check_add(&all->epochs, &errand->name, errand->leader_epoch, errand->error);
    }
    kafka_epoch_check_start(&all->epochs, lookups_continue);
}

static struct errands *lookups_new(struct kafka_request *request, size_t topics,
                                   size_t partitions) {
    struct errands *all = rt_arena_zero(&request->arena, 1, sizeof(*all));
    kafka_targets_init(&all->targets, request, topics);
    all->items = rt_arena_zero(&request->arena, partitions + 1, sizeof(*all->items));
    all->deadline_ns = rt_loop_now(request->server->loop) + REQUEST_MAX_MS * RT_NS_PER_MS;
    all->not_known = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    return all;
}

static struct errand *lookup_add(struct errands *all, size_t topic, int32_t partition) {
    struct errand *errand = &all->items[all->count++];
    *errand =
        (struct errand){.all = all, .topic = topic, .partition = partition, .leader_epoch = -1};
    kafka_targets_expect_partition(&all->targets, topic, partition);
    return errand;
}

// LIST OFFSETS

static void offset_query_choose(struct errand *errand, int64_t timestamp, int16_t version) {
    static const int16_t since[] = {
        [-LARGEST_TIMESTAMP] = 7, [-EARLIEST_LOCAL] = 8, [-LATEST_TIERED] = 9};
    struct broker_offset_request *query = &errand->lookup.query;
    const bool asks_lag =
        !errand->all->targets.request->conn->endpoint && timestamp < KAFKA_LAG_FROM / 2;
    query->value = asks_lag ? timestamp - KAFKA_LAG_FROM : timestamp;
    if (asks_lag)
        query->subject = BROKER_OFFSET_LAG;
    else if (timestamp >= 0)
        query->subject = BROKER_OFFSET_AT_TIME;
    else if (timestamp < LATEST_TIERED || version < since[-timestamp])
        *errand->error = PROTO_KAFKA_UNSUPPORTED_VERSION;
    else if (timestamp == LATEST)
        query->subject = BROKER_OFFSET_END;
    else if (timestamp == LARGEST_TIMESTAMP)
        query->subject = BROKER_OFFSET_AT_LARGEST_TIME;
    else if (timestamp == EARLIEST)
        query->subject = BROKER_OFFSET_START;
    else if (timestamp == EARLIEST_LOCAL)
        query->subject = BROKER_OFFSET_LOCAL_START;
    else
        query->subject = BROKER_OFFSET_LAST_TIERED;
}

static void list_offsets_add_topic(struct errands *all, size_t index,
                                   struct proto_kafka_list_offsets_response_topic *out) {
    struct kafka_request *request = all->targets.request;
    const struct proto_kafka_list_offsets_request *body = request->body;
    const struct proto_kafka_list_offsets_request_topic *topic = &body->topics[index];
    out->name = all->targets.keys[index].name = topic->name;
    out->partitions_count = topic->partitions_count;
    out->partitions =
        PROTO_KAFKA_NEW(&request->arena, list_offsets_response_partition, topic->partitions_count);
    for (size_t i = 0; i < topic->partitions_count; i++) {
        struct errand *errand = lookup_add(all, index, topic->partitions[i].partition_index);
        out->partitions[i].partition_index = errand->partition;
        errand->error = &out->partitions[i].error_code;
        errand->offset = &out->partitions[i].offset;
        errand->leader_epoch = topic->partitions[i].current_leader_epoch;
        errand->timestamp = &out->partitions[i].timestamp;
        errand->lookup.query.reads_uncommitted = !body->isolation_level;
        offset_query_choose(errand, topic->partitions[i].timestamp, request->header.api_version);
    }
}

void kafka_list_offsets_handle(struct kafka_request *request) {
    const struct proto_kafka_list_offsets_request *body = request->body;
    struct proto_kafka_list_offsets_response *response = request->response;
    size_t partitions = 0;
    for (size_t i = 0; i < body->topics_count; i++) partitions += body->topics[i].partitions_count;
    struct errands *all = lookups_new(request, body->topics_count, partitions);
    if (request->header.api_version >= OFFSET_NOT_AVAILABLE_SINCE)
        all->not_known = PROTO_KAFKA_OFFSET_NOT_AVAILABLE;
    response->topics_count = body->topics_count;
    response->topics =
        PROTO_KAFKA_NEW(&request->arena, list_offsets_response_topic, body->topics_count);
    for (size_t i = 0; i < body->topics_count; i++)
        list_offsets_add_topic(all, i, &response->topics[i]);
    kafka_targets_find(&all->targets, broker_topic_access(NULL, BROKER_OP_DESCRIBE),
                       on_target_topics_found);
}

// OFFSET FOR LEADER EPOCH. A new owner never truncates a log, so each epoch lasts to the log's end.
// The answer is a confirmed end, since a client would read a former owner's stale end as a
// truncation.

static void leader_epoch_lookups_add_topic(
    struct errands *all, size_t index,
    struct proto_kafka_offset_for_leader_epoch_response_topic *out) {
    struct kafka_request *request = all->targets.request;
    const struct proto_kafka_offset_for_leader_epoch_request *body = request->body;
    const struct proto_kafka_offset_for_leader_epoch_request_topic *topic = &body->topics[index];
    out->topic = all->targets.keys[index].name = topic->topic;
    out->partitions_count = topic->partitions_count;
    out->partitions = PROTO_KAFKA_NEW(&request->arena, offset_for_leader_epoch_response_partition,
                                      topic->partitions_count);
    for (size_t i = 0; i < topic->partitions_count; i++) {
        struct errand *errand = lookup_add(all, index, topic->partitions[i].partition);
        out->partitions[i].partition = errand->partition;
        errand->error = &out->partitions[i].error_code;
        errand->leader_epoch = topic->partitions[i].current_leader_epoch;
        if (topic->partitions[i].leader_epoch < 0) continue;
        out->partitions[i].leader_epoch = topic->partitions[i].leader_epoch;
        errand->offset = &out->partitions[i].end_offset;
        errand->lookup.query = (struct broker_offset_request){
            .subject = BROKER_OFFSET_CONFIRMED_END, .reads_uncommitted = true};
    }
}

void kafka_offset_for_leader_epoch_handle(struct kafka_request *request) {
    const struct proto_kafka_offset_for_leader_epoch_request *body = request->body;
    struct proto_kafka_offset_for_leader_epoch_response *response = request->response;
    size_t partitions = 0;
    for (size_t i = 0; i < body->topics_count; i++) partitions += body->topics[i].partitions_count;
    struct errands *all = lookups_new(request, body->topics_count, partitions);
    response->topics_count = body->topics_count;
    response->topics = PROTO_KAFKA_NEW(&request->arena, offset_for_leader_epoch_response_topic,
                                       body->topics_count);
    for (size_t i = 0; i < body->topics_count; i++)
        leader_epoch_lookups_add_topic(all, i, &response->topics[i]);
    struct broker_access access = broker_topic_access(NULL, BROKER_OP_DESCRIBE);
    access.query.or_cluster = BROKER_OP_CLUSTER_ACTION;
    kafka_targets_find(&all->targets, access, on_target_topics_found);
}

// DELETE RECORDS

static void delete_records_add_topic(struct errands *all, size_t index,
                                     struct proto_kafka_delete_records_response_topic *out) {
    struct kafka_request *request = all->targets.request;
    const struct proto_kafka_delete_records_request *body = request->body;
    const struct proto_kafka_delete_records_request_topic *topic = &body->topics[index];
    out->name = all->targets.keys[index].name = topic->name;
    out->partitions_count = topic->partitions_count;
    out->partitions = PROTO_KAFKA_NEW(&request->arena, delete_records_response_partition,
                                      topic->partitions_count);
    for (size_t i = 0; i < topic->partitions_count; i++) {
        struct errand *errand = lookup_add(all, index, topic->partitions[i].partition_index);
        out->partitions[i].partition_index = errand->partition;
        out->partitions[i].low_watermark = -1;
        errand->error = &out->partitions[i].error_code;
        errand->offset = &out->partitions[i].low_watermark;
        errand->lookup.query = (struct broker_offset_request){.subject = BROKER_OFFSET_DELETE_BELOW,
                                                              .value = topic->partitions[i].offset,
                                                              .reads_uncommitted = true};
    }
}

void kafka_delete_records_handle(struct kafka_request *request) {
    const struct proto_kafka_delete_records_request *body = request->body;
    struct proto_kafka_delete_records_response *response = request->response;
    size_t partitions = 0;
    for (size_t i = 0; i < body->topics_count; i++) partitions += body->topics[i].partitions_count;
    struct errands *all = lookups_new(request, body->topics_count, partitions);
    response->topics_count = body->topics_count;
    response->topics =
        PROTO_KAFKA_NEW(&request->arena, delete_records_response_topic, body->topics_count);
    for (size_t i = 0; i < body->topics_count; i++)
        delete_records_add_topic(all, i, &response->topics[i]);
    kafka_targets_find(&all->targets, broker_topic_access(NULL, BROKER_OP_DELETE),
                       on_target_topics_found);
}
