#include "broker/topic/bundle_loading.h"

#include <string.h>

#include "broker/topic/topic.h"
#include "broker/types/topic_loop.h"
#include "runtime/backoff.h"

// GATHER_MS: a starting broker gets many bundles of a namespace within a moment. After this time it
// lists the topics of the namespace once for all of them.
enum { AT_ONCE = 8, PACE_MS = 10, GATHER_MS = 1000 };

// Bundles of a namespace whose topics are being listed or loaded.
struct bundle_load {
    struct rt_list link;
    struct broker_topics *topics;
    struct rt_buf space;   // "tenant/namespace"
    struct rt_buf ranges;  // struct broker_range
    unsigned shard, shard_count;
    struct meta_record_op op;
    struct rt_arena arena;  // of the names
    size_t next;
    unsigned opening;
    uint64_t after_ns;  // do not start before
    bool is_listing, is_listed, has_failed;
};

struct opening {
    struct broker_wait wait;
    struct bundle_load *load;
};

static void load_free(struct bundle_load *load) {
    rt_list_remove(&load->link);
    rt_arena_fini(&load->arena);
    rt_buf_fini(&load->space);
    rt_buf_fini(&load->ranges);
    struct broker_topics *topics = load->topics;
    rt_free(load);
    broker_topics_drop(topics);
}

static void loads_schedule(struct broker_topics *topics) {
    struct rt_timer *timer = &topics->bundle_loads.timer;
    if (topics->is_closing || rt_list_is_empty(&topics->bundle_loads.items)) return;
    rt_timer_after(timer, PACE_MS * RT_NS_PER_MS);
}

// Called when all topics of the bundles have been tried. Retries later if one has failed.
static void load_end(struct bundle_load *load) {
    struct broker_topics *topics = load->topics;
    if (!load->has_failed || topics->is_closing) return load_free(load);
    rt_arena_clear(&load->arena);
    load->next = 0;
    load->is_listed = load->has_failed = false;
    load->after_ns = rt_loop_now(topics->loop) + rt_retry_ns(topics->loop, RT_RETRY_RARE, 1);
}

// LISTING

static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct bundle_load *load = rt_container_of(op, struct bundle_load, op);
    struct broker_topics *topics = load->topics;
    load->is_listing = false;
    load->is_listed = true;
    if (err) op->name_count = 0;  // RT_ENOTFOUND: the namespace has no topic yet
    load->has_failed = err && err != RT_ENOTFOUND;
    if (!op->name_count) load_end(load);
    loads_schedule(topics);
}

static void topics_list(struct bundle_load *load) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "/managed-ledgers/%.*s/persistent", (int)load->space.size,
                 (const char *)load->space.data);
    load->is_listing = true;
    meta_record_list(load->topics->storage->context.records, &load->op, rt_buf_bytes(&path),
                     &load->arena, NULL, on_topics_listed);
    rt_buf_fini(&path);
}

// LOADING

static void on_topic_opened(struct broker_wait *wait, rt_err err) {
    struct opening *opening = rt_container_of(wait, struct opening, wait);
    struct bundle_load *load = opening->load;
    struct broker_topics *topics = load->topics;
    rt_free(opening);
    topics->bundle_loads.opening--;
    load->opening--;
    // Not failures: RT_ELOCKED (another broker has the bundle by now) and RT_ENOTFOUND (the topic
    // was deleted).
    load->has_failed |= err && err != RT_ELOCKED && err != RT_ENOTFOUND;
    if (!load->opening && load->next == load->op.name_count) load_end(load);
    loads_schedule(topics);
}

static bool is_in_loaded_ranges(const struct bundle_load *load, struct rt_bytes full) {
    for (size_t at = 0; at < load->ranges.size; at += sizeof(struct broker_range)) {
        struct broker_range range;
        memcpy(&range, load->ranges.data + at, sizeof(range));
        if (broker_range_has(&range, full)) return true;
    }
    return false;
}

// Logs of Pulsar's transaction coordinators are listed among the topics, but are not topics.
static bool should_load_topic(const struct bundle_load *load, const struct broker_name *name) {
    static const char pending[] = "__transaction_pending_ack";
    size_t size = sizeof(pending) - 1;
    struct rt_bytes local = name->local;
    bool is_log =
        rt_bytes_starts_with(local, RT_BYTES_LITERAL("__transaction_log_")) ||
        (local.size >= size &&
         rt_bytes_equal(RT_BYTES(local.data + local.size - size, size), rt_bytes_of(pending)));
    return !is_log && broker_topic_shard(name, load->shard_count) == load->shard &&
           is_in_loaded_ranges(load, name->full);
}

static void open_next(struct bundle_load *load) {
    struct broker_topics *topics = load->topics;
    struct rt_buf full = {0};
    struct broker_name name;
    rt_buf_print(&full, "persistent://%.*s/", (int)load->space.size,
                 (const char *)load->space.data);
    rt_err err = broker_name_decode(load->op.names[load->next++], &full);
    if (!err) err = broker_name_parse(rt_buf_bytes(&full), &name);
    if (!err && should_load_topic(load, &name) && !broker_topic_find(topics, name.full)) {
        struct opening *opening = RT_NEW(struct opening);
        *opening =
            (struct opening){.load = load, .wait = {.done = on_topic_opened, .only_held = true}};
        load->opening++;
        topics->bundle_loads.opening++;
        broker_topic_get(topics, &name, &opening->wait, false);
    }
    rt_buf_fini(&full);
}

// Goes on with the next names. Names of other bundles and loops are skipped quickly, but only some
// of them in each turn, so that the loop is not blocked.
static void topics_open_next(struct bundle_load *load) {
    enum { NAMES_AT_ONCE = 1000 };
    struct broker_topics *topics = load->topics;
    for (unsigned i = 0; i < NAMES_AT_ONCE && load->next < load->op.name_count &&
                         load->opening < AT_ONCE && topics->bundle_loads.opening < AT_ONCE;
         i++)
        open_next(load);
    if (!load->opening && load->next == load->op.name_count) load_end(load);
}

// Continues all loads that are not waiting for a result. When a listing or the loading of a topic
// ends, the timer is started again.
static void loads_fire(struct rt_timer *timer) {
    struct broker_topics *topics = rt_container_of(timer, struct broker_topics, bundle_loads.timer);
    uint64_t now_ns = rt_loop_now(topics->loop), next_ns = UINT64_MAX;
    bool has_clients = topics->loading_count > topics->bundle_loads.opening;
    rt_list_each_safe (node, &topics->bundle_loads.items) {
        struct bundle_load *load = rt_container_of(node, struct bundle_load, link);
        if (load->after_ns > now_ns) {
            if (load->after_ns < next_ns) next_ns = load->after_ns;
        } else if (has_clients || (load->is_listed && !load->is_listing)) {
            next_ns = now_ns + PACE_MS * RT_NS_PER_MS;
            if (!has_clients) topics_open_next(load);
        } else if (!load->is_listing) {
            topics_list(load);
        }
    }
    if (next_ns != UINT64_MAX && !rt_list_is_empty(&topics->bundle_loads.items))
        rt_timer_at(timer, next_ns);
}

// START AND END

void broker_bundle_load(struct broker_topics *topics, struct rt_bytes space,
                        const struct broker_range *range, unsigned shard, unsigned shard_count) {
    struct bundle_load *load = NULL;
    if (topics->is_closing) return;
    rt_list_each (node, &topics->bundle_loads.items) {
        struct bundle_load *other = rt_container_of(node, struct bundle_load, link);
        bool is_early = !other->is_listing && !other->is_listed;
        if (is_early && rt_bytes_equal(rt_buf_bytes(&other->space), space)) load = other;
    }
    if (!load) {
        load = RT_NEW(struct bundle_load);
        *load = (struct bundle_load){.topics = topics, .shard = shard, .shard_count = shard_count};
        rt_buf_append(&load->space, space);
        rt_list_push_back(&topics->bundle_loads.items, &load->link);
        broker_topics_hold(topics);
    }
    rt_buf_append(&load->ranges, RT_BYTES((const uint8_t *)range, sizeof(*range)));
    load->after_ns = rt_loop_now(topics->loop) + GATHER_MS * RT_NS_PER_MS;
    loads_schedule(topics);
}

void broker_bundle_loads_init(struct broker_topics *topics) {
    rt_list_init(&topics->bundle_loads.items);
    rt_timer_init(&topics->bundle_loads.timer, topics->loop, loads_fire, "broker.bundle_loads");
}

void broker_bundle_loads_close(struct broker_topics *topics) {
    rt_timer_cancel(&topics->bundle_loads.timer);
    rt_list_each_safe (node, &topics->bundle_loads.items) {
        struct bundle_load *load = rt_container_of(node, struct bundle_load, link);
        load->next = load->op.name_count = 0;
        if (load->is_listing)
            meta_record_cancel(&load->op);
        else if (!load->opening)
            load_free(load);
    }
}
