// Reads payloads in rounds. A round takes the loads that have gathered during the one before, sorts
// the missing messages by their place, and reads each run of nearby entries once.
#include <assert.h>
#include <stdlib.h>

#include "broker/listeners/mqtt/log/internal.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    ROUND_BYTES = 2 << 20,
    READS_MAX = 16,  // at the same time
    RUN_ENTRIES = 16,
    RUN_GAP_ENTRIES = 2
};

struct mqtt_loading {
    struct rt_list link;
    struct mqtt_log *log;
    struct mqtt_payload_load *load;  // NULL: it was cancelled during its round
    void (*done)(struct mqtt_payload_load *load);
    bool is_in_round;
    size_t count;
    struct mqtt_payload *payloads[];
};

// A payload to read. It has its own copy of the extent, since a pass may move the payload
// meanwhile.
struct want {
    struct mqtt_payload *payload;
    struct mqtt_extent extent;
};

struct run {
    struct mqtt_log *log;
    const struct want *wants;
    size_t count;
    uint64_t first, last;  // entries
};

// A round of reads. The cached payloads of its loads are pinned.
struct mqtt_round {
    struct rt_list loadings;
    struct want *wants;
    size_t count, asked;
    struct run runs[READS_MAX];
    unsigned reads;
};

static struct mqtt_loading *pending_load_of(struct rt_list *node) {
    return rt_container_of(node, struct mqtt_loading, link);
}

static void pending_load_free(struct mqtt_loading *self) {
    if (self->load) self->load->loading = NULL;
    rt_list_remove(&self->link);
    for (size_t i = 0; i < self->count; i++)
        mqtt_payload_drop(&self->log->shard, self->payloads[i]);
    rt_free(self);
}

// THE END OF A ROUND

static void pending_load_finish(struct mqtt_loading *self) {
    struct mqtt_loads *loads = &self->log->loads;
    struct mqtt_payload_load *load = self->load;
    bool is_whole = true;
    for (size_t i = 0; i < self->count; i++) {
        mqtt_cache_unpin(self->log->shard.shards->cache, self->payloads[i]);
        is_whole &= self->payloads[i]->cached != NULL;
    }
    if (load && !is_whole) {
        self->is_in_round = false;
        rt_list_push_back(&loads->failed, &self->link);
        if (!rt_timer_is_armed(&loads->retry)) rt_timer_retry(&loads->retry, RT_RETRY_SHORT);
        return;
    }
    if (load) {
        load->loading = NULL;
        self->load = NULL;
        self->done(load);
    }
    pending_load_free(self);
}

static void read_round_free(struct mqtt_loads *self) {
    rt_free(self->round->wants);
    rt_free(self->round);
    self->round = NULL;
}

static void read_round_end(struct mqtt_log *log) {
    struct mqtt_loads *self = &log->loads;
    for (struct rt_list *node; (node = rt_list_pop_front(&self->round->loadings));)
        pending_load_finish(pending_load_of(node));
    read_round_free(self);
    if (!rt_list_is_empty(&self->waiting)) rt_flush_later(log->shard.loop, &self->begin);
}

// RUNS

// Returns false if the run does not have a valid message there.
static bool message_add_to_cache(const struct run *run, const struct rt_bytes *entries,
                                 struct mqtt_payload *payload, struct mqtt_extent extent) {
    struct mqtt_payload_cache *cache = run->log->shard.shards->cache;
    struct mqtt_message message;
    if (extent.entry < run->first || mqtt_extent_last_entry(extent) > run->last) return false;
    if (payload->cached) return true;
    uint8_t *bytes = mqtt_cache_add(cache, payload);
    if (!mqtt_extent_copy(extent, entries + (extent.entry - run->first), bytes) ||
        !mqtt_message_decode(RT_BYTES(bytes, extent.size), &message))
        mqtt_cache_remove(cache, payload);
    return payload->cached != NULL;
}

// Devices tend to return together, so the other messages of these entries are cached too.
static void neighbour_messages_cache(const struct run *run, const struct rt_bytes *entries,
                                     bool forward) {
    const struct rt_list *end = &run->log->payloads.by_place, *node = &run->wants->payload->link;
    while ((node = forward ? node->next : node->prev) != end) {
        struct mqtt_payload *payload = mqtt_payload_at(node);
        if (!message_add_to_cache(run, entries, payload, mqtt_payload_extent(payload))) return;
    }
}

static void range_read_start(struct mqtt_log *log, struct run *run);

static void on_range_read(void *context, const struct rt_bytes *entries, size_t count, rt_err err) {
    struct run *run = context;
    struct mqtt_log *log = run->log;
    for (size_t i = 0; count && i < run->count; i++) {
        const struct want *want = &run->wants[i];
        if (!message_add_to_cache(run, entries, want->payload, want->extent)) err = RT_ECORRUPT;
        mqtt_cache_pin(want->payload);
    }
    if (!err) {
        neighbour_messages_cache(run, entries, true);
        neighbour_messages_cache(run, entries, false);
    } else if (rt_log_allows(&log->shard.shards->service->log_limit, "mqtt")) {
        rt_log_warn("mqtt", "stored messages could not be read shard=%u entry=%llu err=%s",
                    log->shard.index, (unsigned long long)run->first, rt_err_name(err));
    }
    mqtt_log_count(log, err ? MQTT_STATISTIC_LOG_FAILED_READS : MQTT_STATISTIC_LOG_READS, 1);
    range_read_start(log, run);
    if (!--log->loads.round->reads) read_round_end(log);
}

static void range_read_start(struct mqtt_log *log, struct run *run) {
    struct mqtt_round *round = log->loads.round;
    if (round->asked == round->count) return;
    *run = (struct run){.log = log, .wants = &round->wants[round->asked]};
    run->first = run->last = run->wants->extent.entry;
    for (; round->asked < round->count; round->asked++, run->count++) {
        const struct mqtt_extent extent = round->wants[round->asked].extent;
        uint64_t last = mqtt_extent_last_entry(extent);
        if (extent.entry > run->last + RUN_GAP_ENTRIES || extent.entry >= run->first + RUN_ENTRIES)
            break;
        if (last > run->last) run->last = last;
    }
    round->reads++;
    broker_own_log_read(log->machine, run->first, run->last - run->first + 1, on_range_read, run);
}

// THE BEGINNING OF A ROUND

static int wanted_payload_compare(const void *left, const void *right) {
    const struct want *a = left, *b = right;
    return (a->extent.entry > b->extent.entry) - (a->extent.entry < b->extent.entry);
}

// Moves waiting loads into the round, up to `bytes_max`. Returns the number of their payloads.
static size_t waiting_loads_move_to_round(struct mqtt_loads *self, size_t bytes_max) {
    size_t count = 0, bytes = 0;
    while (bytes < bytes_max && !rt_list_is_empty(&self->waiting)) {
        struct mqtt_loading *loading = pending_load_of(rt_list_pop_front(&self->waiting));
        loading->is_in_round = true;
        rt_list_push_back(&self->round->loadings, &loading->link);
        for (size_t i = 0; i < loading->count; i++) bytes += loading->payloads[i]->size;
        count += loading->count;
    }
    return count;
}

// Leaves a message for a later round if it is neither cached nor stored yet.
static void wanted_payloads_add(struct mqtt_round *round, const struct mqtt_loading *loading) {
    uint64_t stored = broker_own_log_last(loading->log->machine);
    for (size_t i = 0; i < loading->count; i++) {
        const struct want want = {loading->payloads[i], mqtt_payload_extent(loading->payloads[i])};
        mqtt_cache_pin(want.payload);
        if (!want.payload->cached && mqtt_extent_last_entry(want.extent) <= stored)
            round->wants[round->count++] = want;
    }
}

static void read_round_begin(struct rt_flush *flush) {
    struct mqtt_log *log = rt_container_of(flush, struct mqtt_log, loads.begin);
    struct mqtt_loads *self = &log->loads;
    if (self->round || rt_list_is_empty(&self->waiting)) return;
    struct mqtt_round *round = self->round = RT_NEW(struct mqtt_round);
    rt_list_init(&round->loadings);
    size_t count =
        waiting_loads_move_to_round(self, mqtt_buffer_size(log->shard.loop, ROUND_BYTES));
    round->wants = rt_alloc_zero(count + 1, sizeof(*round->wants));
    rt_list_each (node, &round->loadings) wanted_payloads_add(round, pending_load_of(node));
    qsort(round->wants, round->count, sizeof(*round->wants), wanted_payload_compare);
    for (size_t i = 0; i < READS_MAX; i++) range_read_start(log, &round->runs[i]);
    if (!round->reads) read_round_end(log);
}

static void on_retry_timer(struct rt_timer *timer) {
    struct mqtt_loads *self = rt_container_of(timer, struct mqtt_loads, retry);
    rt_list_splice(&self->waiting, &self->failed);
    rt_flush_later(timer->loop, &self->begin);
}

// LOADS

void mqtt_payloads_load(struct mqtt_shard *shard, struct mqtt_payload_load *load,
                        struct mqtt_payload *const *payloads, size_t count,
                        void (*done)(struct mqtt_payload_load *load)) {
    struct mqtt_log *log = mqtt_log_of(shard);
    struct mqtt_loading *self = rt_alloc(sizeof(*self) + count * sizeof(struct mqtt_payload *));
    assert(shard->is_serving && !load->loading);
    *self = (struct mqtt_loading){.log = log, .load = load, .done = done, .count = count};
    for (size_t i = 0; i < count; i++) self->payloads[i] = mqtt_payload_hold(payloads[i]);
    load->loading = self;
    rt_list_push_back(&log->loads.waiting, &self->link);
    rt_flush_later(shard->loop, &log->loads.begin);
}

void mqtt_payload_load_cancel(struct mqtt_payload_load *load) {
    struct mqtt_loading *self = load->loading;
    if (!self) return;
    load->loading = NULL;
    self->load = NULL;
    if (!self->is_in_round) pending_load_free(self);
}

void mqtt_loads_init(struct mqtt_log *log) {
    struct mqtt_loads *self = &log->loads;
    rt_list_init(&self->waiting);
    rt_list_init(&self->failed);
    rt_flush_init(&self->begin, read_round_begin, "mqtt.loads");
    rt_timer_init(&self->retry, log->shard.loop, on_retry_timer, "mqtt.loads_retry");
}

void mqtt_loads_fini(struct mqtt_log *log) {
    struct mqtt_loads *self = &log->loads;
    rt_list_splice(&self->waiting, &self->failed);
    if (self->round) {
        rt_list_splice(&self->waiting, &self->round->loadings);
        read_round_free(self);
    }
    rt_list_each_safe (node, &self->waiting) pending_load_free(pending_load_of(node));
    rt_flush_forget(log->shard.loop, &self->begin);
    rt_timer_cancel(&self->retry);
}
