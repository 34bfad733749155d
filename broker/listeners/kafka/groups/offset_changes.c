// OffsetCommit, TxnOffsetCommit and OffsetDelete. Each request becomes a list of partitions. Their
// topics are checked on the connection's loop, and the coordinator gets those without an error.
#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/txn_check.h"
#include "broker/listeners/kafka/groups/handlers.h"
#include "broker/listeners/kafka/groups/topic_checks.h"
#include "broker/service/groups/changes.h"
#include "broker/service/groups/upkeep.h"
#include "proto/kafka/offsets.h"
#include "runtime/utf8.h"

enum {
    GROUP_NOT_FOUND_SINCE = 9,
    TXN_ADDS_GROUP_SINCE = 5,
    COMMIT_BYTES_MAX = BROKER_MACHINE_PENDING_BYTES_MAX / 2
};

struct item {
    int32_t partition, leader_epoch;
    int64_t offset;
    struct rt_bytes metadata;
    int16_t *error;  // in the response
    const struct kafka_topic_check *check;
    struct item *next;
};

struct change {
    struct kafka_request *request;
    const struct kafka_group_api *api;
    struct rt_bytes group;
    struct kafka_member_claim claim;
    struct kafka_txn_check txn;
    int16_t txn_error;     // for the partitions whose topics have no error
    int64_t retention_ms;  // of OffsetCommit before version 5
    struct kafka_topic_check *checks;
    size_t check_count;
    struct item *items, **items_end;
};

// THE LIST OF PARTITIONS

static struct change *change_new(struct kafka_request *request, const struct kafka_group_api *api,
                                 struct rt_bytes group, size_t topics) {
    struct change *change = request->state = rt_arena_alloc(&request->arena, sizeof(*change));
    *change = (struct change){
        .request = request,
        .api = api,
        .group = group,
        .checks = rt_arena_zero(&request->arena, topics + 1, sizeof(*change->checks)),
        .items_end = &change->items};
    return change;
}

static void change_add_topic(struct change *change, struct rt_bytes name) {
    change->checks[change->check_count++] = (struct kafka_topic_check){
        .key.name = name, .group = change->group, .operation = BROKER_OP_READ};
}

// Adds a partition of the last topic.
static void change_add_partition(struct change *change, struct item given) {
    struct kafka_topic_check *check = &change->checks[change->check_count - 1];
    struct item *item = *change->items_end = rt_arena_alloc(&change->request->arena, sizeof(*item));
    *item = given;
    item->check = check;
    change->items_end = &item->next;
    if (item->partition >= (int64_t)check->key.partitions_min)
        check->key.partitions_min = (uint32_t)item->partition + 1;
}

// Kafka's limit counts characters. A byte that is not UTF-8 counts as one.
static bool text_exceeds_char_count(struct rt_bytes text, size_t characters) {
    for (; characters && text.size > characters; characters--) {
        size_t size = rt_utf8_decode(text, NULL);
        text = rt_bytes_skip(text, size ? size : 1);
    }
    return text.size > characters;
}

static int16_t partition_item_error(const struct item *item,
                                    const struct kafka_settings *settings) {
    if (item->check->error) return item->check->error;
    if ((uint32_t)item->partition >= item->check->topic->partitions)
        return PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return text_exceeds_char_count(item->metadata, (size_t)settings->offset_metadata_max)
               ? PROTO_KAFKA_OFFSET_METADATA_TOO_LARGE
               : 0;
}

static void change_refuse(struct change *change, int16_t error) {
    change->api->fail(change->request, 0, error);
    kafka_request_answer(change->request);
}

// A coordinator error fails the whole request: some clients look for one only if all partitions
// have failed.
static void on_topics_checked(struct kafka_request *request) {
    struct change *change = request->state;
    for (struct item *item = change->items; item; item = item->next) {
        *item->error = partition_item_error(item, request->server->settings);
        if (*item->error == PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS)
            return change_refuse(change, *item->error);
    }
    if (change->txn_error) return change_refuse(change, change->txn_error);
    kafka_group_request_run(request, &change->group, 1, change->api);
}

static void change_start(struct change *change) {
    kafka_topics_check(change->request, change->checks, change->check_count, on_topics_checked);
}

static struct coord_offset offset_of(const struct coord_group *group, const struct item *item) {
    return (struct coord_offset){.topic =
                                     coord_offset_topic_name(group->space, item->check->key.name),
                                 .partition = item->partition,
                                 .topic_id = kafka_topic_id_stored(item->check->topic),
                                 .offset = item->offset,
                                 .leader_epoch = item->leader_epoch,
                                 .metadata = item->metadata};
}

static void changes_store_and_end_call(struct coord_changes *changes,
                                       struct kafka_group_call *call) {
    rt_err err = coord_changes_store(changes, &call->write);
    if (err) kafka_group_call_fail(call, kafka_append_error(err));
}

// COMMITS

static int16_t committer_check(struct coord_group *group, const struct kafka_member_claim *claim) {
    if (group->kind)
        return group->kind->has_offsets ? kafka_kind_calls(group->kind)->check_member(group, claim)
                                        : PROTO_KAFKA_GROUP_ID_NOT_FOUND;
    if (claim->epoch < 0) return 0;
    if (coord_group_exists(group)) return PROTO_KAFKA_UNKNOWN_MEMBER_ID;
    return claim->api_version >= GROUP_NOT_FOUND_SINCE ? PROTO_KAFKA_GROUP_ID_NOT_FOUND
                                                       : PROTO_KAFKA_ILLEGAL_GENERATION;
}

// Even in a namespace without free memory, existing offsets can be updated. A transaction may do
// so, too, while the group has fewer pending offsets than committed ones.
static bool commit_fits_in_memory(struct coord_group *group, const struct change *change) {
    bool replaces = change->claim.use == KAFKA_OFFSETS_COMMIT ||
                    HASH_COUNT(group->records[COORD_SECTION_PENDING]) <
                        HASH_COUNT(group->records[COORD_SECTION_OFFSETS]);
    size_t total = 0, growth = 0;
    for (const struct item *item = change->items; item; item = item->next) {
        if (*item->error) continue;
        struct coord_offset offset = offset_of(group, item), former;
        size_t bytes = COORD_OFFSET_BYTES + group->key.size + offset.topic.size +
                       offset.metadata.size + change->txn.transactional_id.size;
        total += bytes;
        if (!replaces || !coord_group_offset(group, &offset, &former))
            growth += bytes;
        else if (offset.metadata.size > former.metadata.size)
            growth += offset.metadata.size - former.metadata.size;
    }
    return total <= COMMIT_BYTES_MAX && (!growth || coord_group_has_memory(group, growth));
}

// The end of a transaction compares pending with committed offsets, so it must see all earlier
// commits. Without transactions, commits need not wait for each other.
static void offsets_commit(struct kafka_group_call *call) {
    const struct change *change = call->request->state;
    struct coord_group *group = call->group;
    bool is_pending = change->claim.use == KAFKA_OFFSETS_TXN_COMMIT;
    int16_t error = committer_check(group, &change->claim);
    if (!error && !commit_fits_in_memory(group, change))
        error = PROTO_KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    if (error) return kafka_group_call_fail(call, error);
    bool is_exclusive =
        is_pending || group->records[COORD_SECTION_PENDING] || !coord_group_exists(group);
    struct coord_changes *changes = coord_changes_begin(
        group, is_exclusive ? COORD_CHANGES_EXCLUSIVE : COORD_CHANGES_OVERLAPPING);
    uint64_t now_ms = coord_wall_ms(group->groups),
             order = coord_group_next_commit_order(group, now_ms);
    int64_t retention_ms = change->retention_ms;
    for (const struct item *item = change->items; item; item = item->next) {
        if (*item->error) continue;
        struct coord_offset offset = offset_of(group, item);
        coord_retention_extend(changes, group, retention_ms);
        retention_ms = 0;  // once is enough
        offset.committed_ms = now_ms;
        offset.order = order;
        offset.txn = change->txn.txn;
        offset.producer_id = change->txn.producer_id;
        offset.producer_epoch = change->txn.epoch;
        offset.transactional_id = change->txn.transactional_id;
        coord_changes_put_offset(
            changes, is_pending ? COORD_SECTION_PENDING : COORD_SECTION_OFFSETS, &offset);
        coord_changes_flush_if_large(changes);
    }
    changes_store_and_end_call(changes, call);
}

static void commit_fail(struct kafka_request *request, size_t index, int16_t error) {
    const struct change *change = request->state;
    (void)index;
    for (const struct item *item = change->items; item; item = item->next) {
        if (!*item->error || error == PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED) *item->error = error;
    }
}

static const struct kafka_group_api commit_api = {.operation = BROKER_OP_READ,
                                                  .run = offsets_commit,
                                                  .fail = commit_fail,
                                                  .takes_empty_name = true};

#define COMMIT_ITEM(given, answer)                                 \
    ((struct item){.partition = (given).partition_index,           \
                   .leader_epoch = (given).committed_leader_epoch, \
                   .offset = (given).committed_offset,             \
                   .metadata = (given).committed_metadata,         \
                   .error = &(answer).error_code})

void kafka_offset_commit_handle(struct kafka_request *request) {
    const struct proto_kafka_offset_commit_request *body = request->body;
    struct proto_kafka_offset_commit_response *response = request->response;
    struct change *change = change_new(request, &commit_api, body->group_id, body->topics_count);
    change->claim = (struct kafka_member_claim){KAFKA_OFFSETS_COMMIT, request->header.api_version,
                                                body->member_id, body->group_instance_id,
                                                body->generation_id_or_member_epoch};
    change->retention_ms = body->retention_time_ms;
    response->topics =
        PROTO_KAFKA_NEW(&request->arena, offset_commit_response_topic, body->topics_count);
    response->topics_count = body->topics_count;
    for (size_t i = 0; i < body->topics_count; i++) {
        const struct proto_kafka_offset_commit_request_topic *given = &body->topics[i];
        struct proto_kafka_offset_commit_response_topic *topic = &response->topics[i];
        topic->name = given->name;
        topic->partitions_count = given->partitions_count;
        topic->partitions = PROTO_KAFKA_NEW(&request->arena, offset_commit_response_partition,
                                            given->partitions_count);
        change_add_topic(change, given->name);
        for (size_t j = 0; j < given->partitions_count; j++) {
            topic->partitions[j].partition_index = given->partitions[j].partition_index;
            change_add_partition(change, COMMIT_ITEM(given->partitions[j], topic->partitions[j]));
        }
    }
    change_start(change);
}

// COMMITS OF TRANSACTIONS

static void on_txn_checked(struct kafka_txn_check *check, enum kafka_txn_verdict verdict) {
    static const int16_t errors[] = {[KAFKA_TXN_UNDECIDED] = PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE,
                                     [KAFKA_TXN_NOT_ADDED] = PROTO_KAFKA_INVALID_TXN_STATE,
                                     [KAFKA_TXN_FENCED] = PROTO_KAFKA_INVALID_PRODUCER_EPOCH,
                                     [KAFKA_TXN_UNKNOWN_PRODUCER] =
                                         PROTO_KAFKA_INVALID_PRODUCER_ID_MAPPING,
                                     [KAFKA_TXN_OVER_LIMIT] = PROTO_KAFKA_POLICY_VIOLATION};
    struct change *change = rt_container_of(check, struct change, txn);
    if (verdict != KAFKA_TXN_OPEN) change->txn_error = errors[verdict];
    change_start(change);
}

static void on_producer_access_checked(struct kafka_request *request,
                                       const enum kafka_verdict *verdicts) {
    const struct proto_kafka_txn_offset_commit_request *body = request->body;
    struct change *change = request->state;
    const struct broker_principal *principal = &request->conn->principal;
    bool adds = request->header.api_version >= TXN_ADDS_GROUP_SINCE;
    if (verdicts[0] == KAFKA_DENIED)
        return change_refuse(change, PROTO_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    if (verdicts[1] == KAFKA_DENIED)
        return change_refuse(change, PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED);
    if (verdicts[0] == KAFKA_UNDECIDED || verdicts[1] == KAFKA_UNDECIDED)
        return change_refuse(change, PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE);
    if (adds && !kafka_group_name_is_valid(body->group_id))
        return change_refuse(change, PROTO_KAFKA_INVALID_GROUP_ID);
    change->txn =
        (struct kafka_txn_check){.space = request->conn->space,
                                 .transactional_id = body->transactional_id,
                                 .producer_id = body->producer_id,
                                 .epoch = body->producer_epoch,
                                 .group = body->group_id,
                                 .adds = adds,
                                 .role = rt_bytes_of(principal->role ? principal->role : ""),
                                 .is_limited = !broker_principal_is_superuser(principal),
                                 .done = on_txn_checked};
    kafka_txn_check_start(request->server->service, &change->txn);
}

void kafka_txn_offset_commit_handle(struct kafka_request *request) {
    const struct proto_kafka_txn_offset_commit_request *body = request->body;
    struct proto_kafka_txn_offset_commit_response *response = request->response;
    struct change *change = change_new(request, &commit_api, body->group_id, body->topics_count);
    change->claim = (struct kafka_member_claim){
        KAFKA_OFFSETS_TXN_COMMIT, request->header.api_version, body->member_id,
        body->group_instance_id, body->generation_id_or_member_epoch};
    response->topics =
        PROTO_KAFKA_NEW(&request->arena, txn_offset_commit_response_topic, body->topics_count);
    response->topics_count = body->topics_count;
    for (size_t i = 0; i < body->topics_count; i++) {
        const struct proto_kafka_txn_offset_commit_request_topic *given = &body->topics[i];
        struct proto_kafka_txn_offset_commit_response_topic *topic = &response->topics[i];
        topic->name = given->name;
        topic->partitions_count = given->partitions_count;
        topic->partitions = PROTO_KAFKA_NEW(&request->arena, txn_offset_commit_response_partition,
                                            given->partitions_count);
        change_add_topic(change, given->name);
        for (size_t j = 0; j < given->partitions_count; j++) {
            topic->partitions[j].partition_index = given->partitions[j].partition_index;
            change_add_partition(change, COMMIT_ITEM(given->partitions[j], topic->partitions[j]));
        }
    }
    struct broker_access *accesses = rt_arena_zero(&request->arena, 2, sizeof(*accesses));
    accesses[0] = kafka_txn_access(request->conn, body->transactional_id, BROKER_OP_WRITE);
    accesses[1] = kafka_group_access(request->conn, body->group_id, BROKER_OP_READ);
    kafka_request_check_access(request, accesses, 2, on_producer_access_checked);
}

// DELETIONS

static int16_t deletion_check(const struct coord_group *group) {
    if (!coord_group_exists(group) || (group->kind && !group->kind->has_offsets))
        return PROTO_KAFKA_GROUP_ID_NOT_FOUND;
    if (!group->kind) return 0;
    const struct coord_group_summary summary = group->kind->summarize(group);
    return summary.has_members &&
                   !rt_bytes_equal(summary.protocol_type, RT_BYTES_LITERAL("consumer"))
               ? PROTO_KAFKA_NON_EMPTY_GROUP
               : 0;
}

static void offsets_delete(struct kafka_group_call *call) {
    const struct change *change = call->request->state;
    struct coord_group *group = call->group;
    int16_t error = deletion_check(group);
    if (error) return kafka_group_call_fail(call, error);
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    const struct kafka_topic_check *topic = NULL;
    bool is_read = false;
    for (const struct item *item = change->items; item; item = item->next) {
        if (*item->error) continue;
        struct coord_offset offset = offset_of(group, item), stored;
        if (item->check != topic) is_read = coord_group_reads_topic(group, offset.topic);
        topic = item->check;
        if (is_read)
            *item->error = PROTO_KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
        else if (coord_group_offset(group, &offset, &stored))
            coord_changes_remove_offset(changes, &stored, COORD_REMOVAL_TRAVELS);
    }
    changes_store_and_end_call(changes, call);
}

static void deletion_fail(struct kafka_request *request, size_t index, int16_t error) {
    struct proto_kafka_offset_delete_response *response = request->response;
    (void)index;
    response->error_code = error;
    response->topics_count = 0;
}

static void deletion_finish(struct kafka_request *request) {
    const struct proto_kafka_offset_delete_response *response = request->response;
    const struct change *change = request->state;
    const struct item *item = change->items;
    while (item && *item->error) item = item->next;
    if (item && response->error_code != PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED)
        kafka_change_audit(request, "group", change->group, NULL, response->error_code);
    kafka_request_answer(request);
}

void kafka_offset_delete_handle(struct kafka_request *request) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_DELETE,
                                               .run = offsets_delete,
                                               .fail = deletion_fail,
                                               .finish = deletion_finish};
    const struct proto_kafka_offset_delete_request *body = request->body;
    struct proto_kafka_offset_delete_response *response = request->response;
    struct change *change = change_new(request, &api, body->group_id, body->topics_count);
    response->topics =
        PROTO_KAFKA_NEW(&request->arena, offset_delete_response_topic, body->topics_count);
    response->topics_count = body->topics_count;
    for (size_t i = 0; i < body->topics_count; i++) {
        const struct proto_kafka_offset_delete_request_topic *given = &body->topics[i];
        struct proto_kafka_offset_delete_response_topic *topic = &response->topics[i];
        topic->name = given->name;
        topic->partitions_count = given->partitions_count;
        topic->partitions = PROTO_KAFKA_NEW(&request->arena, offset_delete_response_partition,
                                            given->partitions_count);
        change_add_topic(change, given->name);
        for (size_t j = 0; j < given->partitions_count; j++) {
            int32_t partition = topic->partitions[j].partition_index =
                given->partitions[j].partition_index;
            change_add_partition(change, (struct item){.partition = partition,
                                                       .error = &topic->partitions[j].error_code});
        }
    }
    change_start(change);
}
