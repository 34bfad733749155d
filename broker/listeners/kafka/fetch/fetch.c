#include "broker/listeners/kafka/fetch/fetch.h"

#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/fetch/internal_topic.h"
#include "broker/listeners/kafka/fetch/response.h"
#include "broker/listeners/kafka/fetch/targets.h"
#include "broker/listeners/kafka/quotas/limits.h"
#include "broker/listeners/kafka/topics/leader_epochs.h"

static struct kafka_session *session_of(const struct kafka_request *request) {
    return request->conn->states[KAFKA_FETCH];
}

static struct kafka_session_partition *unbound_partition_of(struct rt_list *node) {
    return rt_container_of(node, struct kafka_session_partition, unbound_link);
}

// WAITING FOR RECORDS

static void on_copy_memory_wait_ended(struct broker_copy_wait *room, bool has_room) {
    struct kafka_session *session = rt_container_of(room, struct kafka_session, room);
    struct kafka_request *request = session->request;
    has_room &= !request->conn->is_closed;
    kafka_fetch_response_fill(request, session, kafka_fetch_is_full(request->body),
                              has_room ? kafka_fetch_converted_max(request->conn) : 0);
    kafka_request_answer(request);
}

static void on_poll_round_done(struct broker_poll_round *round) {
    struct kafka_session *session = rt_container_of(round, struct kafka_session, round);
    struct kafka_conn *conn = session->conn;
    struct broker_copy_wait *room = &session->room;
    broker_principal_release(&conn->principal, round->bytes_min);
    if (!kafka_conn_lacks_memory(conn)) return on_copy_memory_wait_ended(room, true);
    *room = (struct broker_copy_wait){.account = broker_principal_account(&conn->principal),
                                      .bytes = kafka_fetch_bytes_to_copy(session),
                                      .done = on_copy_memory_wait_ended};
    if (broker_copy_has_memory(rt_flight_budget(conn->server->loop, room->account), room->bytes))
        return on_copy_memory_wait_ended(room, true);
    broker_copy_wait_start(room, conn->server->loop);
}

static void fetch_cut_wait_short(struct kafka_request *request) {
    broker_poll_hurry(session_of(request)->poll);
}

static size_t fetch_bytes_clamp(int32_t asked) {
    if (asked < 0) return 0;
    return asked < BROKER_POLL_BYTES_MAX ? (size_t)asked : BROKER_POLL_BYTES_MAX;
}

static bool fetch_may_wait(const struct kafka_request *request,
                           const struct kafka_session *session) {
    const struct proto_kafka_fetch_request *body = request->body;
    return body->max_wait_ms > 0 && body->min_bytes > 0 && !rt_list_is_empty(&session->fetched) &&
           rt_list_is_empty(&session->unbound) && !session->has_revoked &&
           !request->conn->is_closed && !request->server->is_stopping;
}

// The client's role is charged for the records that the round may hold while it waits for more.
static void poll_round_start(struct kafka_request *request) {
    const struct proto_kafka_fetch_request *body = request->body;
    struct kafka_session *session = session_of(request);
    struct broker_principal *principal = &request->conn->principal;
    struct broker_poll_round *round = &session->round;
    *round = (struct broker_poll_round){
        .bytes_min = fetch_bytes_clamp(body->min_bytes),
        .bytes_max = fetch_bytes_clamp(body->max_bytes),
        .wait_ms = fetch_may_wait(request, session) ? (uint64_t)body->max_wait_ms : 0,
        .done = on_poll_round_done};
    if (round->wait_ms > session->wait_max_ms) round->wait_ms = session->wait_max_ms;
    // Reads no more than a response may convert, since the rest would have to be read again.
    size_t converted_max = session->converts ? kafka_fetch_converted_max(request->conn) : SIZE_MAX;
    if (round->bytes_max > converted_max) round->bytes_max = converted_max;
    size_t quota_max = kafka_quota_fetch_bytes_max(request);
    if (round->bytes_max > quota_max) round->bytes_max = quota_max;
    if (round->bytes_min > quota_max) round->bytes_min = quota_max;
    // A minimum of 1 becomes 0, so that a gap in the offsets, which has no bytes, also triggers a
    // response.
    if (round->bytes_min <= 1 ||
        !broker_principal_admits(principal, round->bytes_min, request->conn->software))
        round->bytes_min = 0;
    session->request = request;
    request->hurry = fetch_cut_wait_short;
    kafka_request_charge_memory(request);
    broker_poll_start(session->poll, round);
    broker_principal_charge(principal, round->bytes_min);
}

// PARTITIONS THAT ARE NEW, OR HAD AN ERROR

struct binding {
    struct kafka_targets targets;
    struct kafka_session_topic **topics;
    struct kafka_epoch_check epochs;
    struct broker_name *names;  // of the unbound partitions, in their order
};

static void on_leader_epochs_checked(struct kafka_epoch_check *epochs) {
    const struct binding *binding = rt_container_of(epochs, struct binding, epochs);
    const struct broker_name *name = binding->names;
    rt_list_each_safe (node, &session_of(epochs->request)->unbound) {
        if (!unbound_partition_of(node)->error)
            kafka_session_partition_bind(unbound_partition_of(node), name);
        name++;
    }
    kafka_internal_partitions_read(epochs->request, session_of(epochs->request), poll_round_start);
}

static void on_target_topics_found(struct kafka_targets *targets) {
    struct binding *binding = rt_container_of(targets, struct binding, targets);
    struct broker_name *name = binding->names;
    rt_list_each (node, &session_of(targets->request)->unbound) {
        struct kafka_session_partition *partition = unbound_partition_of(node);
        partition->error = kafka_targets_resolve_partition(targets, partition->topic->target - 1,
                                                           (int32_t)partition->key.index, name);
        partition->is_internal = partition->error == KAFKA_TARGET_IS_INTERNAL;
        if (partition->is_internal)
            partition->error = PROTO_KAFKA_NONE;
        else if (!partition->error)
            kafka_epoch_check_add(&binding->epochs, name, partition->leader_epoch,
                                  &partition->error);
        name++;
    }
    for (size_t i = 0; i < targets->count; i++) {
        binding->topics[i]->target = 0;
        if (!targets->errors[i])
            kafka_session_topic_watch_grant(binding->topics[i], &targets->lookup.topics[i].name);
    }
    kafka_epoch_check_start(&binding->epochs, on_leader_epochs_checked);
}

static void unbound_partitions_resolve(struct kafka_request *request,
                                       struct kafka_session *session) {
    struct binding *binding = rt_arena_zero(&request->arena, 1, sizeof(*binding));
    size_t count = 0, partitions = 0;
    rt_list_each (node, &session->unbound) {
        struct kafka_session_topic *topic = unbound_partition_of(node)->topic;
        if (!topic->target) topic->target = ++count;
        partitions++;
    }
    kafka_epoch_check_init(&binding->epochs, request, partitions);
    binding->names = rt_arena_zero(&request->arena, partitions, sizeof(*binding->names));
    kafka_targets_init(&binding->targets, request, count);
    binding->topics = rt_arena_zero(&request->arena, count, sizeof(*binding->topics));
    rt_list_each (node, &session->unbound) {
        struct kafka_session_topic *topic = unbound_partition_of(node)->topic;
        size_t index = topic->target - 1;
        binding->topics[index] = topic;
        binding->targets.keys[index].name = topic->name;
        kafka_targets_expect_partition(&binding->targets, index,
                                       (int32_t)unbound_partition_of(node)->key.index);
    }
    kafka_targets_find(&binding->targets, broker_topic_access(NULL, BROKER_OP_READ),
                       on_target_topics_found);
}

void kafka_fetch_handle(struct kafka_request *request) {
    struct proto_kafka_fetch_response *response = request->response;
    response->error_code = kafka_session_check(request);
    if (response->error_code) return kafka_request_answer(request);
    struct kafka_session *session = kafka_session_update(request);
    if (!session)
        return kafka_request_disconnect(
            request, "a Fetch names too many partitions, or a topic whose name is too long");
    response->session_id = session->id;
    if (rt_list_is_empty(&session->unbound))
        return kafka_internal_partitions_read(request, session, poll_round_start);
    unbound_partitions_resolve(request, session);
}
