#include "broker/listeners/rocketmq/pull/places.h"

#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/read/reading.h"

enum {
    IDLE_MS = 30000,
    PLACE_BYTES = 4096,  // with its scan and reader
    FILTER_BYTES_PER_LETTER = 64,
    CONN_READ_BYTES = 16 << 20,
    READ_BYTES_MIN = 32 << 10,
    READ_BYTES_MAX = 512 << 10,
    KEY_BYTES_MAX =
        ROCKETMQ_TOPIC_ID_BYTES + 5 + PROTO_ROCKETMQ_TOPIC_BYTES_MAX + ROCKETMQ_GROUP_BYTES_MAX
};

struct rocketmq_filter {
    struct filter_expression *expression;
    size_t users;
    struct rt_charge charge;
    UT_hash_handle hh;
    bool is_sql;
    uint8_t text[];
};

struct places {
    struct rocketmq_place *kept;         // uthash
    struct rocketmq_filter *filters[2];  // uthash by text; of tags, and of SQL
    size_t count;                        // of places: kept, or lent to a pull
};

static struct places *places_of(struct rocketmq_conn *conn) {
    if (!conn->states[ROCKETMQ_PULL]) conn->states[ROCKETMQ_PULL] = RT_NEW(struct places);
    return conn->states[ROCKETMQ_PULL];
}

static bool charge_try(struct rocketmq_request *request, struct rt_charge *charge, size_t bytes) {
    struct rt_account *account = broker_principal_account(&request->conn->principal);
    if (rt_charge_try_set(charge, rt_state_budget(request->server->loop, account), bytes))
        return true;
    rocketmq_fail_for_now(request, "The tenant has no memory for a further queue or filter");
    return false;
}

// FILTERS

static void filter_release(struct rocketmq_place *place) {
    struct rocketmq_filter *filter = place->shared;
    place->shared = NULL;
    place->filter = NULL;
    if (!filter || --filter->users) return;
    HASH_DEL(places_of(place->conn)->filters[filter->is_sql], filter);
    broker_scan_filter_free(filter->expression);
    rt_charge_end(&filter->charge);
    rt_free(filter);
}

static struct rocketmq_filter *filter_new(struct rocketmq_request *request, bool is_sql,
                                          struct rt_bytes text) {
    struct rt_charge charge = {0};
    if (!charge_try(request, &charge, text.size * FILTER_BYTES_PER_LETTER)) return NULL;
    struct filter_expression *expression = rocketmq_need_filter(request, is_sql, text);
    if (!expression) {
        rt_charge_end(&charge);
        return NULL;
    }
    struct rocketmq_filter *filter = rt_alloc_zero(1, sizeof(*filter) + text.size);
    filter->expression = expression;
    filter->charge = charge;
    filter->is_sql = is_sql;
    memcpy(filter->text, text.data, text.size);
    HASH_ADD(hh, places_of(request->conn)->filters[is_sql], text, text.size, filter);
    return filter;
}

static bool filter_set(struct rocketmq_place *place, struct rocketmq_request *request, bool is_sql,
                       struct rt_bytes text) {
    struct rocketmq_filter *filter = place->shared;
    if (filter && filter->is_sql == is_sql &&
        rt_bytes_equal(text, RT_BYTES(filter->text, filter->hh.keylen)))
        return true;
    filter_release(place);
    if (!text.size || (!is_sql && rt_bytes_equal(text, RT_BYTES_LITERAL("*")))) return true;
    HASH_FIND(hh, places_of(place->conn)->filters[is_sql], text.data, text.size, filter);
    if (!filter && !(filter = filter_new(request, is_sql, text))) return false;
    filter->users++;
    place->shared = filter;
    place->filter = filter->expression;
    return true;
}

// PLACES

void rocketmq_place_free(struct rocketmq_place *place) {
    if (!place) return;
    filter_release(place);
    broker_scan_close(place->scan);
    rt_charge_end(&place->charge);
    places_of(place->conn)->count--;
    rt_free(place);
}

static struct rocketmq_place *place_remove_from_cache(struct rocketmq_place *place) {
    HASH_DEL(places_of(place->conn)->kept, place);
    rt_timer_cancel(&place->idle);
    return place;
}

static void on_place_idle_timeout(struct rt_timer *timer) {
    rocketmq_place_free(
        place_remove_from_cache(rt_container_of(timer, struct rocketmq_place, idle)));
}

static struct rocketmq_place *place_new(struct rocketmq_request *request, struct rt_bytes key,
                                        const struct rocketmq_topic *topic, uint32_t queue) {
    struct rt_charge charge = {0};
    if (!charge_try(request, &charge, PLACE_BYTES)) return NULL;
    struct rocketmq_place *place = rt_alloc_zero(1, sizeof(*place) + key.size);
    const struct broker_name name = rocketmq_queue_name(topic, queue, &request->arena);
    place->scan = broker_scan_open(request->server->service, &name);
    place->conn = request->conn;
    place->charge = charge;
    place->key_size = key.size;
    memcpy(place->key, key.data, key.size);
    rt_timer_init(&place->idle, request->server->loop, on_place_idle_timeout, "rocketmq.place");
    places_of(request->conn)->count++;
    return place;
}

struct rocketmq_place *rocketmq_place_acquire(struct rocketmq_request *request,
                                              struct rt_bytes group,
                                              const struct rocketmq_topic *topic, uint32_t queue,
                                              const struct rocketmq_subscription *subscription) {
    struct rocketmq_place *place;
    uint8_t key[KEY_BYTES_MAX];
    struct rt_writer w = rt_writer_over(key, sizeof(key));
    rt_write_bytes(&w, RT_BYTES(topic->id, sizeof(topic->id)));
    rt_write_be32(&w, queue);
    rt_write_bytes(&w, topic->given);
    rt_write_u8(&w, '/');
    rt_write_bytes(&w, group);
    HASH_FIND(hh, places_of(request->conn)->kept, key, w.written, place);
    place = place ? place_remove_from_cache(place)
                  : place_new(request, RT_BYTES(key, w.written), topic, queue);
    if (!place || filter_set(place, request, subscription->is_sql, subscription->expression))
        return place;
    rocketmq_place_free(place);
    return NULL;
}

void rocketmq_place_cache(struct rocketmq_place *place) {
    struct places *places = places_of(place->conn);
    struct rocketmq_place *other;
    HASH_FIND(hh, places->kept, place->key, place->key_size, other);
    if (other) rocketmq_place_free(place_remove_from_cache(other));
    HASH_ADD(hh, places->kept, key, place->key_size, place);
    broker_scan_idle(place->scan);
    rt_timer_after(&place->idle, IDLE_MS * RT_NS_PER_MS);
}

size_t rocketmq_place_read_bytes(const struct rocketmq_place *place) {
    const size_t share = CONN_READ_BYTES / places_of(place->conn)->count;
    return share < READ_BYTES_MIN   ? READ_BYTES_MIN
           : share > READ_BYTES_MAX ? READ_BYTES_MAX
                                    : share;
}

void rocketmq_places_forget(struct rocketmq_conn *conn) {
    struct places *places = conn->states[ROCKETMQ_PULL];
    while (places && places->kept) rocketmq_place_free(place_remove_from_cache(places->kept));
    rt_free(places);
}
