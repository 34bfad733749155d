#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/read/reading.h"
#include "broker/listeners/rocketmq/topics/locators.h"
#include "broker/names/kafka.h"
#include "broker/records/partitions.h"
#include "broker/service/offsets/keys.h"
#include "broker/service/resolve.h"

enum {
    QUERIES_MAX = 16,            // under way on one connection
    ANSWER_BYTES_MAX = 4 << 20,  // no further message is added
    CANDIDATES_MAX = 8
};

struct query {
    struct rocketmq_request *request;
    struct rocketmq_finding finding;
    const struct proto_rocketmq_message *messages[BROKER_KEY_HITS_MAX];
    size_t count, bytes, checked;
    size_t next;  // hit or candidate

    struct broker_key_query keys;
    size_t count_max;

    struct broker_list_query list;
    struct rocketmq_lookup candidates[CANDIDATES_MAX];
    size_t candidate_count;
    const struct rocketmq_topic *holder;
};

static struct query *query_new(struct rocketmq_request *request) {
    struct query *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = self->finding.request = request;
    rocketmq_request_charge(request, 0);
    return self;
}

// Returns false after refusing the request.
static bool search_begin(struct query *self) {
    size_t *count = &self->request->conn->query_count;
    if (*count < QUERIES_MAX) return ++*count;
    rocketmq_fail_for_now(self->request, "The connection has too many queries under way");
    return false;
}

static void search_end(struct query *self) {
    self->request->conn->query_count--;
}

static void search_fail(struct query *self, enum broker_reason reason, const char *why) {
    search_end(self);
    rocketmq_fail(self->request, &(struct broker_refusal){reason, why});
}

static void messages_answer(struct rocketmq_request *request) {
    struct query *self = request->state;
    struct broker_access access;
    struct rt_buf body = {0};
    while (self->checked < self->count) {
        if (rocketmq_origin_needs_check(request, self->messages[self->checked++], &access))
            return rocketmq_request_permit_hiding_name(request, access, messages_answer);
    }
    if (rt_conn_is_full(&request->conn->net.stream))
        return rocketmq_fail_for_now(request, "The client has not read its earlier answers");
    for (size_t i = 0; i < self->count; i++)
        proto_rocketmq_message_encode(self->messages[i], &body);
    rocketmq_answer(request, PROTO_ROCKETMQ_OK, rt_buf_bytes(&body));
    rt_buf_fini(&body);
}

// BY KEY

static void hits_answer(struct query *self) {
    struct rocketmq_request *request = self->request;
    if (!self->count && self->keys.is_partial)
        return search_fail(self, BROKER_REASON_NOT_READY,
                           "Not all messages could be searched in time. Narrow the range of time, "
                           "or switch the topic's key index on");
    search_end(self);
    rocketmq_answer_number(request, "indexLastUpdateTimestamp",
                           (int64_t)rocketmq_wall_ms(request->server));
    rocketmq_answer_number(request, "indexLastUpdatePhyoffset", 0);
    if (self->count) return messages_answer(request);
    rocketmq_answer_remark(request, PROTO_ROCKETMQ_NOT_FOUND,
                           RT_BYTES_LITERAL("No message of that time has this key"),
                           RT_BYTES(NULL, 0));
}

static void next_key_hit_read(struct broker_key_query *keys) {
    struct query *self = rt_container_of(keys, struct query, keys);
    if (self->next == keys->count || self->count == self->count_max ||
        self->bytes >= ANSWER_BYTES_MAX || self->request->conn->is_closed)
        return hits_answer(self);
    const struct broker_key_hit *hit = &keys->hits[self->next++];
    self->finding.locator =
        rocketmq_locator(self->finding.topic->given, hit->partition, hit->offset);
    self->finding.has_offset = true;
    self->finding.offset = hit->offset;
    rocketmq_finding_start(&self->finding);
}

static void on_hit_read(struct rocketmq_finding *finding, const struct broker_refusal *refusal,
                        const struct proto_rocketmq_message *message) {
    struct query *self = rt_container_of(finding, struct query, finding);
    if (refusal) return search_fail(self, refusal->reason, refusal->why);
    if (message) {
        self->messages[self->count++] = message;
        self->bytes += message->body.size + message->properties.size;
    }
    next_key_hit_read(&self->keys);
}

static void on_key_query_topic_found(struct rocketmq_request *request,
                                     const struct rocketmq_topic *topic) {
    struct query *self = request->state;
    if (!search_begin(self)) return;
    self->finding.topic = topic;
    self->finding.done = on_hit_read;
    self->keys.topic = &topic->name;
    self->keys.partitions = topic->is_partitioned ? topic->partitions : 0;
    self->keys.done = next_key_hit_read;
    broker_key_query_start(request->server->service, &self->keys);
}

void rocketmq_on_query_by_key(struct rocketmq_request *request) {
    struct query *self = query_new(request);
    const int64_t since_ms = rocketmq_number(request, "beginTimestamp", 0);
    int64_t count_max, until_ms;
    if (!rocketmq_need_number(request, "maxNum", 1, INT32_MAX, &count_max) ||
        !rocketmq_need_number(request, "endTimestamp", 0, INT64_MAX, &until_ms))
        return;
    self->count_max = (size_t)count_max;
    self->keys.key = rocketmq_field(request, "key");
    self->keys.since_ms = since_ms > 0 ? (uint64_t)since_ms : 0;
    self->keys.until_ms = (uint64_t)until_ms;
    if (!self->keys.key.size)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "The field key is missing");
    if (rt_bytes_equal(rocketmq_field(request, "_UNIQUE_KEY_QUERY"), RT_BYTES_LITERAL("true")) ||
        rt_bytes_equal(rocketmq_field(request, "indexType"), RT_BYTES_LITERAL("U")))
        self->keys.property = RT_BYTES_LITERAL("UNIQ_KEY");
    rocketmq_request_find_topic(request, rocketmq_field(request, "topic"), BROKER_OP_READ,
                                on_key_query_topic_found);
}

// BY ID. The topics that fit the locator are searched in turn. The permission is checked on the
// topic that has the message.

static void candidates_search(struct query *self) {
    struct rocketmq_request *request = self->request;
    if (self->next < self->candidate_count)
        return rocketmq_lookup_start(request->server, &self->candidates[self->next++]);
    search_end(self);
    if (!self->count)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "No message has this id");
    rocketmq_request_permit_hiding_name(
        request,
        rocketmq_topic_access(request, &self->holder->name, RT_BYTES(NULL, 0), BROKER_OP_READ),
        messages_answer);
}

static void on_candidate_read(struct rocketmq_finding *finding,
                              const struct broker_refusal *refusal,
                              const struct proto_rocketmq_message *message) {
    struct query *self = rt_container_of(finding, struct query, finding);
    if (refusal) return search_fail(self, refusal->reason, refusal->why);
    if (message && self->count)
        return search_fail(self, BROKER_REASON_NOT_ALLOWED,
                           "Several topics have a message with this id. Ask by its UNIQ_KEY");
    if (message) {
        self->messages[self->count++] = message;
        self->holder = finding->topic;
    }
    candidates_search(self);
}

static void candidate_read(struct query *self, const struct rocketmq_topic *topic) {
    self->finding.topic = topic;
    self->finding.done = on_candidate_read;
    rocketmq_finding_start(&self->finding);
}

static void on_candidate_topic_found(struct rocketmq_lookup *lookup) {
    struct query *self = lookup->request->state;
    if (lookup->topic.presence == ROCKETMQ_TOPIC_UNDECIDED)
        return search_fail(self, BROKER_REASON_NOT_READY, lookup->topic.why);
    if (lookup->topic.presence != ROCKETMQ_TOPIC_EXISTS) return candidates_search(self);
    candidate_read(self, &lookup->topic);
}

// Returns false if there are too many.
static bool candidate_add(struct query *self, struct rt_bytes full, struct rt_arena *scratch) {
    struct rocketmq_request *request = self->request;
    struct broker_name name;
    if (broker_name_parse(full, &name)) return true;
    const uint32_t queue = name.partition < 0 ? 0 : (uint32_t)name.partition;
    const struct rt_bytes given = broker_kafka_name_of(broker_name_base_local(&name), scratch);
    if (!rocketmq_locator_fits(self->finding.locator, given, queue)) return true;
    if (self->candidate_count == CANDIDATES_MAX) return false;
    struct rocketmq_lookup *lookup = &self->candidates[self->candidate_count++];
    *lookup = rocketmq_lookup_of(request, rt_arena_copy(&request->arena, given),
                                 on_candidate_topic_found);
    lookup->partitions_min = queue + 1;
    return true;
}

static void on_topics_listed(struct broker_list_query *list, rt_err err) {
    struct query *self = rt_container_of(list, struct query, list);
    struct rt_arena scratch = {0};
    bool is_whole = true;
    if (err) return search_fail(self, BROKER_REASON_NO_METADATA, list->why);
    for (size_t i = 0; i < list->snapshot->names.count && is_whole; i++)
        is_whole = candidate_add(self, list->snapshot->names.items[i], &scratch);
    rt_arena_fini(&scratch);
    broker_resolve_list_end(list);
    if (is_whole) return candidates_search(self);
    search_fail(self, BROKER_REASON_NOT_ALLOWED, "Too many topics fit this id");
}

static void topics_list(struct rocketmq_request *request) {
    struct query *self = request->state;
    if (!search_begin(self)) return;
    self->list =
        (struct broker_list_query){.kinds = BROKER_LIST_PERSISTENT, .done = on_topics_listed};
    broker_resolve_list(request->server->service, rt_bytes_of(request->conn->space), &self->list);
}

static void namespace_search(struct rocketmq_request *request) {
    rocketmq_cluster_authorize(request, BROKER_OP_DESCRIBE, topics_list);
}

// The id may be that of a retry, which the user knows under the name of its first topic.
static void on_named_topic_found(struct rocketmq_request *request,
                                 const struct rocketmq_topic *topic) {
    struct query *self = request->state;
    if (rocketmq_queue_of_locator(topic, self->finding.locator) < 0)
        return namespace_search(request);
    if (search_begin(self)) candidate_read(self, topic);
}

void rocketmq_on_query_by_id(struct rocketmq_request *request) {
    struct query *self = query_new(request);
    const struct rt_bytes topic = rocketmq_field(request, "topic");
    if (!rocketmq_need_number(request, "offset", 0, INT64_MAX, &self->finding.locator)) return;
    if (!topic.size) return namespace_search(request);
    rocketmq_request_find_topic(request, topic, BROKER_OP_READ, on_named_topic_found);
}
