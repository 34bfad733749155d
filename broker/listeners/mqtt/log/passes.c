// A pass keeps replays short and the log small:
//
//   1. It begins a new ledger, if the current one is worth deleting.
//   2. It copies the oldest payloads to the end, if the ledgers that they keep are mostly garbage.
//   3. It writes the images of all payloads, and then those of each part. A replay begins here.
//   4. Once these are stored, it deletes the ledgers that such a replay cannot need.
//
// Copying every payload once frees more bytes than it writes, so its cost follows the traffic.
#include "broker/listeners/mqtt/log/internal.h"
#include "runtime/tick.h"

enum {
    CHECK_MS = 2000,
    // A pass may write to the metadata service. The next one waits this long, unless the log grows
    // by HASTE times `pass_bytes_min`.
    INTERVAL_MIN_MS = 10000,
    HASTE = 16,
    // Only a pass measures the size of the state. After this time, a pass begins if the log has
    // grown by 1/REVIEW_SHARE of the last measured size: many sessions can end and write no more
    // than that.
    REVIEW_MS = 60000,
    REVIEW_SHARE = 8,
    LEDGER_SHARE = 8,  // a ledger is not replaced before it has this share of the log
    // Each ledger costs `pass_bytes_min` / LEDGER_COST_SHARE bytes, since each restart leaves a
    // small ledger behind.
    LEDGER_COST_SHARE = 4,
    STEP_SHARE = 8,  // of `pass_bytes_min`
    COPY_STEP_COUNT = 1024,
    COPY_TIMEOUT_MS = 10000
};

static uint64_t larger(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static uint64_t checkpoint_min_bytes_of(const struct mqtt_log *log) {
    return log->shard.shards->pass_bytes_min;
}

// WHEN A PASS IS DUE

// Whether the log from this entry on is more than twice as large as it has to be.
static bool log_is_over_twice_needed_size(const struct mqtt_log *log, uint64_t entry) {
    const struct broker_own_log_extent kept = broker_own_log_extent(log->machine, entry);
    uint64_t needed =
        log->payloads.bytes + 2 * log->passes.image_bytes + checkpoint_min_bytes_of(log);
    return kept.bytes + kept.ledgers * checkpoint_min_bytes_of(log) / LEDGER_COST_SHARE >
           2 * needed;
}

static uint64_t log_growth_limit(const struct mqtt_log *log, uint64_t units) {
    return larger(2 * log->passes.image_bytes, units * checkpoint_min_bytes_of(log));
}

static bool would_free_a_ledger(const struct mqtt_log *log) {
    return broker_own_log_extent(log->machine, log->passes.kept_entry).ledgers >
           broker_own_log_extent(log->machine, mqtt_payloads_first_entry(log)).ledgers;
}

void mqtt_shard_request_checkpoint(struct mqtt_shard *shard) {
    mqtt_log_of(shard)->passes.is_wanted = true;
}

static bool checkpoint_is_due(const struct mqtt_log *log) {
    const struct mqtt_passes *self = &log->passes;
    uint64_t since_ms = (rt_loop_now(log->shard.loop) - self->ended_ns) / RT_NS_PER_MS;
    uint64_t grown = log->batches.grown_bytes;
    if (since_ms < INTERVAL_MIN_MS) return false;
    if (self->is_wanted || grown >= log_growth_limit(log, 1) ||
        log_is_over_twice_needed_size(log, self->kept_entry))
        return true;
    if (since_ms < REVIEW_MS) return false;
    if (would_free_a_ledger(log)) return true;
    return self->image_bytes >= checkpoint_min_bytes_of(log) &&
           (grown >= self->image_bytes / REVIEW_SHARE ||
            log->payloads.count < self->payload_count / 2);
}

// IMAGES

static void on_checkpoint_stored(struct mqtt_waiter *waiter) {
    struct mqtt_log *log = rt_container_of(waiter, struct mqtt_log, passes.waiter);
    struct mqtt_passes *self = &log->passes;
    self->phase = MQTT_PASS_NONE;
    self->count++;
    self->ended_ns = rt_loop_now(log->shard.loop);
    self->image_bytes = log->batches.image_bytes;
    self->kept_entry = self->first_needed_entry;
    log->batches.grown_bytes -= self->grown_before + self->image_bytes;
    mqtt_log_count(log, MQTT_STATISTIC_CHECKPOINTS, 1);
    broker_own_log_trim(log->machine, self->kept_entry);
    rt_timer_after(&self->timer, CHECK_MS * RT_NS_PER_MS);
}

// Skips payloads added during the pass: they are last in the list, and already have records.
static bool payload_images_write(struct mqtt_log *log, bool is_first_step) {
    struct mqtt_payloads *payloads = &log->payloads;
    struct mqtt_passes *self = &log->passes;
    if (is_first_step) {
        self->is_wanted = false;
        self->first_entry = log->batches.next_entry;
        self->first_needed_entry = mqtt_payloads_first_entry(log);
        self->last_number = payloads->last_number;
        self->payload_count = payloads->count;
        self->grown_before = log->batches.grown_bytes;
        payloads->walk = payloads->by_place.next;
        mqtt_batch_add_epoch_record(log);
    }
    for (; payloads->walk != &payloads->by_place; payloads->walk = payloads->walk->next) {
        const struct mqtt_payload *payload = mqtt_payload_at(payloads->walk);
        if (payload->number > self->last_number) break;
        if (mqtt_shard_checkpoint_step_is_full(&log->shard)) return false;
        mqtt_payload_write_record(log, payload, true);
    }
    payloads->walk = NULL;
    return true;
}

// Returns whether the part has written its last image.
static bool part_images_write(struct mqtt_log *log) {
    struct mqtt_passes *self = &log->passes;
    const struct mqtt_part_kind *kind = mqtt_log_kind(log, self->part);
    const uint64_t part = self->part;
    bool is_first = !self->has_part_begun;
    self->has_part_begun = true;
    if (is_first) mqtt_batch_add_log_layer_record(log, MQTT_LOG_PART_BEGINS, false, &part, 1);
    if (part == MQTT_PART_LOG) return payload_images_write(log, is_first);
    return !kind->write_images || kind->write_images(log->shard.parts[part], is_first);
}

// Each step waits until the previous one is stored, so a pass leaves most of the log's capacity to
// other records.
static void checkpoint_images_continue(struct mqtt_waiter *waiter) {
    struct mqtt_log *log = rt_container_of(waiter, struct mqtt_log, passes.waiter);
    struct mqtt_passes *self = &log->passes;
    log->batches.step_end = log->batches.image_bytes + checkpoint_min_bytes_of(log) / STEP_SHARE;
    for (; self->part < MQTT_PART_COUNT; self->part++, self->has_part_begun = false) {
        if (mqtt_shard_checkpoint_step_is_full(&log->shard) || !part_images_write(log))
            return mqtt_shard_wait_stored(&log->shard, waiter, checkpoint_images_continue);
    }
    mqtt_batch_add_log_layer_record(log, MQTT_LOG_PASS_ENDS, false, NULL, 0);
    log->batches.next_checkpoint = self->first_entry;
    self->phase = MQTT_PASS_STORING;
    mqtt_shard_wait_stored(&log->shard, waiter, on_checkpoint_stored);
}

static void checkpoint_images_begin(struct mqtt_log *log) {
    struct mqtt_passes *self = &log->passes;
    mqtt_passes_cancel(log);
    self->phase = MQTT_PASS_IMAGES;
    self->part = MQTT_PART_LOG;
    log->batches.image_bytes = 0;
    mqtt_shard_wait_stored(&log->shard, &self->waiter, checkpoint_images_continue);
}

// COPYING

static size_t oldest_payloads_collect(const struct mqtt_log *log,
                                      struct mqtt_payload *oldest[COPY_STEP_COUNT]) {
    size_t count = 0, bytes = 0;
    rt_list_each (node, &log->payloads.by_place) {
        struct mqtt_payload *payload = mqtt_payload_at(node);
        if (payload->entry >= log->passes.copy_end) break;
        oldest[count++] = payload;
        bytes += payload->size;
        if (count == COPY_STEP_COUNT || bytes >= checkpoint_min_bytes_of(log)) break;
    }
    return count;
}

static void oldest_payloads_copy_continue(struct mqtt_waiter *waiter);

// The load holds its payloads, so they are still the oldest.
static void on_oldest_payloads_loaded(struct mqtt_payload_load *load) {
    struct mqtt_log *log = rt_container_of(load, struct mqtt_log, passes.load);
    struct mqtt_payload *oldest[COPY_STEP_COUNT];
    size_t count = oldest_payloads_collect(log, oldest), bytes = 0;
    for (size_t i = 0; i < count; i++) {
        mqtt_payload_move(log, oldest[i]);
        bytes += oldest[i]->size;
    }
    log->passes.copied_bytes += bytes;
    mqtt_log_count(log, MQTT_STATISTIC_LOG_COPIED_BYTES, (int64_t)bytes);
    mqtt_shard_wait_stored(&log->shard, &log->passes.waiter, oldest_payloads_copy_continue);
}

static void oldest_payloads_copy_continue(struct mqtt_waiter *waiter) {
    struct mqtt_log *log = rt_container_of(waiter, struct mqtt_log, passes.waiter);
    struct mqtt_passes *self = &log->passes;
    struct mqtt_payload *oldest[COPY_STEP_COUNT];
    size_t count = oldest_payloads_collect(log, oldest);
    if (!count || !log_is_over_twice_needed_size(log, oldest[0]->entry))
        return checkpoint_images_begin(log);
    // The log still has only one ledger, since it could not be replaced, so a copy would free
    // nothing.
    if (broker_own_log_extent(log->machine, oldest[0]->entry).ledgers == 1)
        return checkpoint_images_begin(log);
    // Limits the copying per pass: until the pass ends, a replay would have to read the copies.
    self->has_more_to_copy = self->copied_bytes >= self->copy_limit;
    if (self->has_more_to_copy) return checkpoint_images_begin(log);
    rt_timer_after(&self->timer, COPY_TIMEOUT_MS * RT_NS_PER_MS);
    mqtt_payloads_load(&log->shard, &self->load, oldest, count, on_oldest_payloads_loaded);
}

// BEGINNING

static void checkpoint_pass_begin(struct mqtt_log *log) {
    struct mqtt_passes *self = &log->passes;
    uint64_t all = broker_own_log_extent(log->machine, mqtt_payloads_first_entry(log)).bytes;
    uint64_t current = broker_own_log_extent(log->machine, log->batches.next_entry).bytes;
    if (current >= larger(checkpoint_min_bytes_of(log), all / LEDGER_SHARE))
        broker_own_log_roll(log->machine);
    self->phase = MQTT_PASS_COPYING;
    self->has_more_to_copy = false;
    self->copy_end = log->batches.next_entry;
    self->copy_limit = self->copied_bytes + log_growth_limit(log, HASTE);
    rt_timer_cancel(&self->timer);
    mqtt_shard_open_batch(&log->shard);  // this entry waits for the new ledger
    mqtt_shard_wait_stored(&log->shard, &self->waiter, oldest_payloads_copy_continue);
}

static void log_size_statistic_update(struct mqtt_log *log) {
    uint64_t bytes = broker_own_log_extent(log->machine, 0).bytes;
    mqtt_log_count(log, MQTT_STATISTIC_LOG_BYTES, (int64_t)bytes - (int64_t)log->reported_bytes);
    log->reported_bytes = bytes;
}

static void on_checkpoint_timer(struct rt_timer *timer) {
    struct mqtt_log *log = rt_container_of(timer, struct mqtt_log, passes.timer);
    // A payload that cannot be read must not prevent checkpoints.
    if (log->passes.phase == MQTT_PASS_COPYING) return checkpoint_images_begin(log);
    rt_timer_at_tick(timer, CHECK_MS * RT_NS_PER_MS);
    broker_own_log_trim(log->machine, log->passes.kept_entry);
    log_size_statistic_update(log);
    if (checkpoint_is_due(log)) checkpoint_pass_begin(log);
}

void mqtt_passes_on_entry_stored(struct mqtt_log *log) {
    const struct mqtt_passes *self = &log->passes;
    if (self->phase != MQTT_PASS_NONE) return;
    if (!self->has_more_to_copy && log->batches.grown_bytes < log_growth_limit(log, HASTE)) return;
    log_size_statistic_update(log);
    checkpoint_pass_begin(log);
}

void mqtt_passes_start(struct mqtt_log *log) {
    log->passes.ended_ns = rt_loop_now(log->shard.loop);
    rt_timer_after(&log->passes.timer, CHECK_MS * RT_NS_PER_MS);
    log_size_statistic_update(log);
}

void mqtt_passes_init(struct mqtt_log *log) {
    rt_timer_init(&log->passes.timer, log->shard.loop, on_checkpoint_timer, "mqtt.pass");
}

void mqtt_passes_cancel(struct mqtt_log *log) {
    rt_timer_cancel(&log->passes.timer);
    mqtt_waiter_cancel(&log->passes.waiter);
    mqtt_payload_load_cancel(&log->passes.load);
}
