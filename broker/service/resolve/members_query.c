// The brokers that have a listener, and their numbers. One record has the numbers:
//
//   {"next": 2, "brokers": {"a:8080": 0, "b:8080": 1}}
//
// Any broker adds the registered brokers that are missing there, by compare-and-set. A number is
// then remembered for as long as its broker stays registered. The search runs on the first loop.
#include <stdlib.h>

#include "broker/service/survey.h"
#include "broker/topic/topic.h"
#include "runtime/backoff.h"

#define NUMBERS_PATH RT_BYTES_LITERAL("/counters/broker-numbers")

// Beyond NUMBERS_MAX, the record forgets the oldest brokers that are not registered.
enum { NUMBERS_MAX = 2048, LIMIT_MS = 3000 };

struct members_search {
    struct broker_members_query *query;
    struct broker_service *caller, *first;
    struct rt_task task;
    struct rt_timer limit, retry;
    struct meta_record_op op;
    struct rt_arena arena;
    struct broker_cluster_member *members;
    size_t count;
    bool is_late;
};

// Returns NULL if the broker is stopping.
static struct broker_peers *peers_of(const struct members_search *search) {
    if (search->first->is_closing || broker_service_is_stopping(search->first)) return NULL;
    return broker_owners_peers(search->first->topics->owners);
}

// Returns NULL if the broker is no member.
static const char *url_of(const struct members_search *search, const struct broker_peer *peer) {
    const json_t *protocols = json_object_get(peer->record, "protocols");
    if (!peer->is_listed || peer->is_former) return NULL;
    return json_string_value(json_object_get(protocols, search->query->listener));
}

// ANSWERING

static void on_back_on_caller_loop(struct rt_task *task) {
    struct members_search *search = rt_container_of(task, struct members_search, task);
    struct broker_service *caller = search->caller;
    search->query->done(search->query, search->members, search->count);
    rt_arena_fini(&search->arena);
    rt_free(search);
    broker_service_unref(caller);
}

static void search_return(struct members_search *search) {
    rt_task_init(&search->task, on_back_on_caller_loop, "broker.members_known");
    rt_post(search->caller->loop, &search->task);
}

static int member_compare(const void *a, const void *b) {
    const struct broker_cluster_member *x = a, *y = b;
    return x->number - y->number;
}

// Returns false if a member is left out because its number is not known.
static bool members_gather(struct members_search *search, const struct broker_peers *peers) {
    bool has_all = true;
    search->members =
        rt_arena_zero(&search->arena, HASH_COUNT(peers->items) + 1, sizeof(*search->members));
    for (const struct broker_peer *peer = peers->items; peer; peer = peer->hh.next) {
        const char *url = url_of(search, peer);
        has_all &= !url || peer->has_number;
        if (!url || !peer->has_number) continue;
        search->members[search->count++] = (struct broker_cluster_member){
            peer->number, rt_arena_optional_text(&search->arena, url), broker_peer_is_self(peer)};
    }
    qsort(search->members, search->count, sizeof(*search->members), member_compare);
    return has_all;
}

// THE RECORD

static void search_advance(struct members_search *search);

static bool is_valid_broker_number(const json_t *value) {
    return json_is_integer(value) && json_integer_value(value) >= 0 &&
           json_integer_value(value) < INT32_MAX;
}

static void departed_brokers_forget(json_t *brokers, const struct broker_peers *peers) {
    const char *id;
    json_t *number;
    void *next;
    json_object_foreach_safe(brokers, next, id, number) {
        if (json_object_size(brokers) > NUMBERS_MAX && !broker_peers_find(peers, id))
            json_object_del(brokers, id);
    }
}

// Gives members the numbers that the record has, and adds numbers for the others, who learn them
// once they are stored. Returns whether any were added.
static bool broker_numbers_load_and_assign(const struct members_search *search,
                                           struct broker_peers *peers, json_t *record) {
    json_t *brokers = json_object_get(record, "brokers"),
           *counter = json_object_get(record, "next");
    json_int_t first = json_integer_value(counter), next = first;
    for (struct broker_peer *peer = peers->items; peer; peer = peer->hh.next) {
        const json_t *stored = json_object_get(brokers, peer->id);
        peer->has_number = is_valid_broker_number(stored);
        peer->number = (int32_t)json_integer_value(stored);
        if (!peer->has_number && url_of(search, peer))
            json_object_set_new(brokers, peer->id, json_integer(next++));
    }
    json_integer_set(counter, next);
    departed_brokers_forget(brokers, peers);
    return next > first;
}

static void on_numbers_record_stored(struct meta_record_op *op, rt_err err) {
    struct members_search *search = rt_container_of(op, struct members_search, op);
    bool has_failed = err && err != RT_EEXIST && err != RT_EAGAIN;
    if (has_failed && err != RT_ECANCELED && rt_log_allows(&search->first->log_limit, "broker"))
        rt_log_warn("broker", "could not get the numbers of the brokers path=%s err=%s",
                    (const char *)NUMBERS_PATH.data, rt_err_name(err));
    search->is_late |= has_failed;
    search_advance(search);
}

static void record_store(struct members_search *search, const json_t *record, bool is_new) {
    struct meta_records *records = broker_service_records(search->first);
    struct meta_record_op *op = &search->op;
    struct rt_buf text = {0};
    rt_json_print(record, &text);
    if (is_new)
        meta_record_create(records, op, NUMBERS_PATH, rt_buf_bytes(&text),
                           on_numbers_record_stored);
    else
        meta_record_write(records, op, NUMBERS_PATH, rt_buf_bytes(&text), op->version,
                          on_numbers_record_stored);
    rt_buf_fini(&text);
}

static void on_numbers_record_read(struct meta_record_op *op, rt_err err) {
    struct members_search *search = rt_container_of(op, struct members_search, op);
    struct broker_peers *peers = peers_of(search);
    bool is_new = err == RT_ENOTFOUND;
    json_t *record = NULL;
    if (!peers || search->is_late) return search_advance(search);
    if (err && !is_new) return on_numbers_record_stored(op, err);
    struct rt_bytes text = is_new ? RT_BYTES_LITERAL("{\"next\":0,\"brokers\":{}}") : op->data;
    if (rt_json_parse(text, &record, NULL) ||
        !is_valid_broker_number(json_object_get(record, "next")) ||
        !json_is_object(json_object_get(record, "brokers")))
        on_numbers_record_stored(op, RT_ECORRUPT);
    else if (broker_numbers_load_and_assign(search, peers, record))
        record_store(search, record, is_new);
    else
        search_advance(search);
    json_decref(record);
}

// THE SEARCH

static void search_advance(struct members_search *search) {
    const struct broker_peers *peers = peers_of(search);
    rt_arena_clear(&search->arena);
    search->count = 0;
    bool has_all = peers && members_gather(search, peers), waits = peers && !search->is_late;
    if (waits && !has_all)
        return meta_record_follow(broker_service_records(search->first), &search->op, NUMBERS_PATH,
                                  &search->arena, NULL, on_numbers_record_read);
    // Retries, since a broker listens a moment before it is registered.
    if (waits && !search->count) return rt_timer_retry(&search->retry, RT_RETRY_FAST);
    rt_timer_cancel(&search->limit);
    broker_service_unref(search->first);
    search_return(search);
}

static void on_retry(struct rt_timer *timer) {
    search_advance(rt_container_of(timer, struct members_search, retry));
}

static void timeout_fire(struct rt_timer *timer) {
    struct members_search *search = rt_container_of(timer, struct members_search, limit);
    search->is_late = true;
    meta_record_cancel(&search->op);
}

static void search_begin(struct rt_task *task) {
    struct members_search *search = rt_container_of(task, struct members_search, task);
    if (!peers_of(search)) return search_return(search);
    broker_service_ref(search->first);
    rt_timer_init(&search->retry, search->first->loop, on_retry, "broker.members");
    rt_timer_init(&search->limit, search->first->loop, timeout_fire, "broker.members");
    rt_timer_after(&search->limit, LIMIT_MS * RT_NS_PER_MS);
    search_advance(search);
}

void broker_survey_members(struct broker_service *service, struct broker_members_query *query) {
    struct members_search *search = RT_NEW(struct members_search);
    search->query = query;
    search->caller = service;
    search->first = service->all[0];
    broker_service_ref(service);
    rt_task_init(&search->task, search_begin, "broker.members");
    rt_post(search->first->loop, &search->task);
}
