// Answers queries for the topics of a namespace, in rounds.
#include <assert.h>

#include "broker/service/resolve/snapshot.h"
#include "runtime/hash.h"

struct broker_list_round {  // exists while it has queries or reads
    UT_hash_handle hh;
    struct broker_service *service;
    struct rt_buf key;  // the kinds, then the namespace
    // `waiting`: queries of the next round. `current`: those of this round before their `done`.
    // `answered`: those after it.
    struct rt_list waiting, current, answered;
    struct broker_topic_snapshot *snapshot;  // NULL: between two rounds
    struct meta_record_op op;
    struct broker_deadline deadline;
    struct rt_timer begin;
    bool is_reading, is_answering, has_expired;
};

static struct rt_bytes namespace_of(const struct broker_list_round *round) {
    return rt_bytes_skip(rt_buf_bytes(&round->key), 1);
}

// Ends the round after its last query, and begins the next one or frees it.
static void round_advance(struct broker_list_round *round) {
    struct broker_service *service = round->service;
    if (round->is_answering || !rt_list_is_empty(&round->current) ||
        !rt_list_is_empty(&round->answered))
        return;
    if (round->is_reading) return meta_record_cancel(&round->op);
    broker_topic_snapshot_unref(round->snapshot);
    round->snapshot = NULL;
    if (!rt_list_is_empty(&round->waiting)) return rt_timer_after(&round->begin, 0);
    rt_timer_cancel(&round->begin);
    HASH_DEL(service->list_rounds, round);
    rt_buf_fini(&round->key);
    rt_free(round);
    broker_service_unref(service);
}

static void queries_reply(struct broker_list_round *round, rt_err err, const char *why) {
    round->is_answering = true;
    while (!rt_list_is_empty(&round->current)) {
        struct broker_list_query *query =
            rt_container_of(rt_list_pop_front(&round->current), struct broker_list_query, link);
        query->why = why;
        query->snapshot = err ? NULL : round->snapshot;
        if (err)
            query->round = NULL;
        else
            rt_list_push_back(&round->answered, &query->link);
        query->done(query, err);
    }
    round->is_answering = false;
    round_advance(round);
}

static void round_succeed(struct broker_list_round *round, const struct rt_bytes *nodes,
                          size_t count) {
    snapshot_set_persistent(round->snapshot, nodes, count);
    if (round->key.data[0] & BROKER_LIST_NON_PERSISTENT)
        snapshot_add_non_persistent(round->snapshot, round->service->topics);
    queries_reply(round, RT_OK, NULL);
}

static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct broker_list_round *round = rt_container_of(op, struct broker_list_round, op);
    round->is_reading = false;
    broker_deadline_stop(&round->deadline);
    if (!err || err == RT_ENOTFOUND)
        return round_succeed(round, op->names, err ? 0 : op->name_count);
    if (round->has_expired) return queries_reply(round, RT_EUNREACHABLE, broker_no_metadata);
    queries_reply(round, err, "Failed to list the topics of the namespace");
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct broker_list_round *round = rt_container_of(deadline, struct broker_list_round, deadline);
    (void)err;  // the deadline has no limit
    round->has_expired = true;
    meta_record_cancel(&round->op);
}

static void round_begin(struct rt_timer *timer) {
    struct broker_list_round *round = rt_container_of(timer, struct broker_list_round, begin);
    assert(!round->snapshot);
    rt_list_splice(&round->current, &round->waiting);
    round->snapshot = snapshot_of_namespace(namespace_of(round));
    round->has_expired = false;
    if (!(round->key.data[0] & BROKER_LIST_PERSISTENT) || !namespace_of(round).size)
        return round_succeed(round, NULL, 0);
    round->is_reading = true;
    broker_deadline_start(&round->deadline, round->service, 0, on_deadline);
    snapshot_nodes_read(round->snapshot, round->service, &round->op, NULL, on_topics_listed);
}

// An invalid namespace has no topics, like the one with an empty name.
static struct broker_list_round *round_get_or_add(struct broker_service *service,
                                                  struct rt_bytes space, uint8_t kinds) {
    struct broker_list_round *round = NULL;
    struct rt_buf key = {0};
    rt_buf_append(&key, RT_BYTES(&kinds, 1));
    if (broker_namespace_is_valid(space)) rt_buf_append(&key, space);
    HASH_FIND(hh, service->list_rounds, key.data, key.size, round);
    if (round) {
        rt_buf_fini(&key);
        return round;
    }
    round = RT_NEW(struct broker_list_round);
    round->service = service;
    round->key = key;
    rt_list_init(&round->waiting);
    rt_list_init(&round->current);
    rt_list_init(&round->answered);
    rt_timer_init(&round->begin, service->loop, round_begin, "broker.topics");
    rt_timer_after(&round->begin, 0);
    HASH_ADD_KEYPTR(hh, service->list_rounds, key.data, key.size, round);
    broker_service_ref(service);
    return round;
}

void broker_resolve_list(struct broker_service *service, struct rt_bytes space,
                         struct broker_list_query *query) {
    assert(!query->round);
    query->round = round_get_or_add(service, space, (uint8_t)query->kinds);
    rt_list_push_back(&query->round->waiting, &query->link);
}

void broker_resolve_list_end(struct broker_list_query *query) {
    struct broker_list_round *round = query->round;
    if (!round) return;
    query->round = NULL;
    query->snapshot = NULL;
    rt_list_remove(&query->link);
    round_advance(round);
}
