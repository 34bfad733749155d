// Shards as state machines of the broker: opening, starting and closing their parts, and calls.
#include <assert.h>

#include "broker/listeners/mqtt/log/internal.h"

#define HANDLER "mqtt.part"

enum {
    SHARD_COUNT = 16,
    CACHE_BYTES_MAX = 32 << 20,
    PASS_BYTES_MIN = 1 << 20,
    // The key of a call is the placement and then the part.
    KEY_BYTES = sizeof(uint32_t) + 1
};

// CALLS

struct answer {
    struct mqtt_waiter waiter;
    struct rt_list link;
    struct broker_remote_request *request;
    struct rt_buf bytes;
};

static void answer_free(struct answer *answer) {
    rt_list_remove(&answer->link);
    rt_buf_fini(&answer->bytes);
    rt_free(answer);
}

static void answer_send(struct mqtt_waiter *waiter) {
    struct answer *answer = rt_container_of(waiter, struct answer, waiter);
    broker_remote_answer(answer->request, NULL, rt_buf_bytes(&answer->bytes));
    answer_free(answer);
}

void mqtt_shard_answer(struct mqtt_shard *shard, struct broker_remote_request *request,
                       struct rt_bytes answer) {
    if (mqtt_shard_current_batch(shard) == mqtt_shard_stored_batch(shard))
        return broker_remote_answer(request, NULL, answer);
    struct answer *self = RT_NEW(struct answer);
    self->request = request;
    rt_buf_append(&self->bytes, answer);
    rt_list_push_back(&mqtt_log_of(shard)->answers, &self->link);
    mqtt_shard_wait_stored(shard, &self->waiter, answer_send);
}

static void call_serve(struct broker_remote_request *request) {
    static const struct broker_refusal unknown = {BROKER_REASON_NOT_ALLOWED,
                                                  "No part of the shard takes this call"};
    struct mqtt_shard *shard = request->state;
    unsigned part = request->key.size == KEY_BYTES ? request->key.data[KEY_BYTES - 1] : 0;
    const struct mqtt_part_kind *kind = mqtt_log_kind(mqtt_log_of(shard), part);
    if (!kind->serve) return broker_remote_answer(request, &unknown, RT_BYTES(NULL, 0));
    kind->serve(shard->parts[part], request);
}

void mqtt_shard_call(struct mqtt_shards *shards, uint32_t placement, enum mqtt_part part,
                     struct broker_remote_call *call) {
    uint8_t key[KEY_BYTES];
    struct rt_writer w = rt_writer_over(key, sizeof(key));
    rt_write_be32(&w, placement);
    rt_write_u8(&w, (uint8_t)part);
    call->handler = HANDLER;
    call->key = RT_BYTES(key, sizeof(key));
    broker_remote_call_start(shards->service, call);
    call->key = RT_BYTES(NULL, 0);
}

// ONE SHARD

void mqtt_shard_count_message(struct mqtt_shard *shard, size_t bytes) {
    broker_own_log_count_message(mqtt_log_of(shard)->machine, bytes);
}

struct mqtt_log_stats mqtt_shard_stats(const struct mqtt_shard *shard) {
    const struct mqtt_log *log = mqtt_log_of(shard);
    const struct mqtt_batches *batches = &log->batches;
    return (struct mqtt_log_stats){
        .log_bytes = broker_own_log_extent(log->machine, 0).bytes,
        .image_bytes = log->passes.image_bytes,
        .pending_bytes = batches->pending_bytes + batches->messages.size + batches->records.size,
        .payloads = log->payloads.count,
        .payload_bytes = log->payloads.bytes,
        .passes = log->passes.count,
        .copied_bytes = log->passes.copied_bytes,
        .replayed_bytes = log->replay.bytes};
}

static void *shard_open(struct broker_machine *machine, void *context) {
    struct mqtt_log *log = RT_NEW(struct mqtt_log);
    struct mqtt_shard *shard = &log->shard;
    *shard = (struct mqtt_shard){.shards = context,
                                 .loop = broker_machine_loop(machine),
                                 .index = broker_machine_partition(machine),
                                 .count = broker_machine_partitions(machine)};
    shard->opened_ns = rt_loop_now(shard->loop);
    shard->shards->open_count++;
    log->machine = machine;
    rt_list_init(&shard->link);
    rt_list_init(&log->answers);
    mqtt_batches_init(log);
    mqtt_payloads_init(log);
    mqtt_loads_init(log);
    mqtt_passes_init(log);
    for (unsigned part = 0; part < MQTT_PART_COUNT; part++) {
        const struct mqtt_part_kind *kind = mqtt_log_kind(log, part);
        if (kind->open) shard->parts[part] = kind->open(shard);
    }
    return shard;
}

static void shard_replay(void *state) {
    mqtt_replay_start(mqtt_log_of(state));
}

static void shard_start(void *state) {
    struct mqtt_shard *shard = state;
    struct mqtt_log *log = mqtt_log_of(shard);
    shard->is_serving = true;
    rt_list_push_back(&shard->shards->serving, &shard->link);
    mqtt_log_count(log, MQTT_STATISTIC_SHARDS, 1);
    mqtt_passes_start(log);
    for (unsigned part = 0; part < MQTT_PART_COUNT; part++) {
        const struct mqtt_part_kind *kind = mqtt_log_kind(log, part);
        if (kind->start) kind->start(shard->parts[part]);
    }
}

static void on_entry_stored(void *state, uint64_t entry) {
    struct mqtt_log *log = mqtt_log_of(state);
    mqtt_batches_on_entry_stored(log, entry);
    if (log->shard.is_serving) mqtt_passes_on_entry_stored(log);
}

static void shards_finish_closing(struct mqtt_shards *shards) {
    if (!shards->closed || shards->open_count) return;
    mqtt_cache_free(shards->cache);
    rt_defer(shards->service->loop, shards->closed);
}

static void shard_close(void *state) {
    struct mqtt_shard *shard = state;
    struct mqtt_shards *shards = shard->shards;
    struct mqtt_log *log = mqtt_log_of(shard);
    if (shard->is_serving) mqtt_log_count(log, MQTT_STATISTIC_SHARDS, -1);
    mqtt_log_count(log, MQTT_STATISTIC_LOG_BYTES, -(int64_t)log->reported_bytes);
    shard->is_serving = false;
    rt_list_remove(&shard->link);
    mqtt_passes_cancel(log);
    mqtt_loads_fini(log);
    mqtt_batches_fini(log);
    rt_list_each_safe (node, &log->answers) answer_free(rt_container_of(node, struct answer, link));
    for (unsigned part = MQTT_PART_COUNT; part--;) {
        const struct mqtt_part_kind *kind = mqtt_log_kind(log, part);
        if (kind->close) kind->close(shard->parts[part]);
        shard->parts[part] = NULL;
    }
    assert(!log->batches.flush.queued);
    mqtt_payloads_fini(log);
    rt_buf_fini(&log->replay.records);
    rt_free(log);
    shards->open_count--;
    shards_finish_closing(shards);
}

// THE SHARDS OF A LOOP

uint32_t mqtt_shards_count(const struct mqtt_shards *shards) {
    return broker_machines_count(shards->machines);
}

void mqtt_shards_open(struct mqtt_shards *shards) {
    static const struct broker_own_log_kind own_log = {shard_replay, on_entry_stored};
    if (!shards->shard_count) shards->shard_count = SHARD_COUNT;
    if (!shards->cache_bytes_max) shards->cache_bytes_max = CACHE_BYTES_MAX;
    if (!shards->pass_bytes_min) shards->pass_bytes_min = PASS_BYTES_MIN;
    rt_list_init(&shards->serving);
    shards->cache = mqtt_cache_new(shards->service->loop, shards->cache_bytes_max);
    const struct broker_machine_kind kind = {.topic = MQTT_SHARDS_TOPIC,
                                             .partitions = shards->shard_count,
                                             .own_log = &own_log,
                                             .open = shard_open,
                                             .start = shard_start,
                                             .close = shard_close};
    shards->machines = broker_machines_open(shards->service, &kind, shards);
    const struct broker_remote_handler handler = {
        .name = HANDLER, .machines = shards->machines, .run = call_serve};
    broker_remote_handler_add(shards->service, &handler);
}

void mqtt_shards_close(struct mqtt_shards *shards, struct rt_task *closed) {
    shards->closed = closed;
    shards_finish_closing(shards);
}
