// A tap offers its shard the messages of one partition.
#include "broker/listeners/mqtt/feed/state.h"
#include "broker/listeners/mqtt/rules/conversion.h"
#include "runtime/backoff.h"
#include "runtime/digest/siphash.h"

enum {
    ITEMS_PER_STEP = 4096,
    UNTIMED_WORK = 256,
    BYTES_PER_WORK = 64,
    // Each shard may copy a message, so a large one waits for memory. The wait is limited, since
    // the message's own page may be what uses up the memory.
    LARGE_BYTES = 64 << 10,
    // Polled because free memory in one share depends on all other shares, so no release can signal
    // it. After MEMORY_WAITS_MAX polls the message goes on regardless.
    MEMORY_POLL_MS = 10,
    MEMORY_WAITS_MAX = 100,
    BEHIND_MS = 1000,
    MISSES_MAX = 6,         // a former owner of the partition also finds a position behind its end
    CHUNKS_TIMEOUT_S = 300  // for the rest of a message whose producer may have died
};

static bool is_after(struct mqtt_position a, struct mqtt_position b) {
    return mqtt_position_compare(a, b) > 0;
}

static uint64_t now_ns(const struct mqtt_tap *tap) {
    return rt_loop_now(tap->feed->shard->loop);
}

// OFFERING

// Every shard sees each message, so only shard 0 counts the skipped ones.
static void skipped_counter_increment(const struct mqtt_tap *tap) {
    const struct mqtt_shard *shard = tap->feed->shard;
    if (shard->index == 0) mqtt_count(shard->shards->server, MQTT_STATISTIC_SKIPPED, 1);
}

static void message_offer_to_receivers(struct mqtt_tap *tap, const struct mqtt_item *item,
                                       const struct mqtt_message *message) {
    struct mqtt_feed *feed = tap->feed;
    struct mqtt_offer offer = {.message = message,
                               .space = feed->space,
                               .source = tap->source,
                               .position = tap->position,
                               .version = item->version,
                               .work = &feed->work,
                               .is_catching_up = !is_after(tap->position, tap->inherited)};
    feed->work += message->payload.size / BYTES_PER_WORK;
    const size_t first = message->retain ? MQTT_FEED_RETAINED : MQTT_FEED_SESSIONS;
    for (size_t i = first; i < MQTT_FEED_RECEIVERS; i++) {
        offer.cache = &feed->caches[i];
        if (feed->feeds->receivers[i]) feed->feeds->receivers[i](feed->shard, &offer);
    }
}

// Adds a chunk to its message. After a replay, chunks that were seen before (`is_new` is false) are
// read again, since their message may not have ended yet.
static void chunk_add_to_message(struct mqtt_tap *tap, const struct mqtt_item *item, bool is_new) {
    const struct mqtt_shard *shard = tap->feed->shard;
    const struct broker_message_id id = {
        .ledger = item->position.ledger, .entry = item->position.entry, .batch_index = -1};
    if (!tap->chunks) {
        tap->chunks = broker_entry_decoder_new(rt_loop_slabs(shard->loop),
                                               mqtt_expanded_bytes_max(shard->shards));
        tap->chunks_since_ns = now_ns(tap);
    }
    rt_err err = broker_entry_decode(tap->chunks, item->chunk, &id);
    const struct broker_message *whole = err ? NULL : broker_entry_next_message(tap->chunks, &err);
    struct mqtt_conversion conversion = {0};
    struct mqtt_message message;
    if (!is_new || (!whole && !err)) return;
    if (whole && mqtt_message_from_broker(&conversion, tap->feed->watch.rules,
                                          rt_buf_bytes(&tap->name), whole, &message))
        message_offer_to_receivers(tap, item, &message);
    else
        skipped_counter_increment(tap);
    mqtt_conversion_fini(&conversion);
}

static void item_process(struct mqtt_tap *tap, const struct mqtt_item *item) {
    bool is_new = is_after(item->position, tap->position);
    if (is_new) tap->position = item->position;
    if (item->kind == MQTT_ITEM_MESSAGE && is_new)
        return message_offer_to_receivers(tap, item, &item->message);
    if (item->kind == MQTT_ITEM_SKIPPED && is_new) return skipped_counter_increment(tap);
    if (item->kind == MQTT_ITEM_CHUNK && is_after(item->position, tap->reader.after))
        chunk_add_to_message(tap, item, is_new);
}

static bool is_stalled(const struct mqtt_feed *feed) {
    return feed->is_blocked || (feed->feeds->is_paused && feed->is_pausable) ||
           mqtt_shard_is_backlogged(feed->shard);
}

void mqtt_feeds_wake_stalled(struct mqtt_feeds *feeds) {
    rt_list_each_safe (node, &feeds->stalled) {
        struct mqtt_tap *tap = rt_container_of(node, struct mqtt_tap, stalled_link);
        if (is_stalled(tap->feed)) continue;
        rt_list_remove(node);
        mqtt_tap_step_later(tap);
    }
}

// Puts the tap into the stalled list. A tap that made no progress goes to the front, so that a busy
// tap cannot starve it.
static void tap_enqueue_as_stalled(struct mqtt_tap *tap, bool has_taken) {
    struct rt_list *stalled = &tap->feed->feeds->stalled;
    rt_list_remove(&tap->stalled_link);
    (has_taken ? rt_list_push_back : rt_list_push_front)(stalled, &tap->stalled_link);
}

static bool item_awaits_memory(struct mqtt_tap *tap, const struct mqtt_item *item) {
    const struct mqtt_feed *feed = tap->feed;
    if (item->kind != MQTT_ITEM_MESSAGE || item->message.payload.size < LARGE_BYTES) return false;
    if (!rt_budget_is_tight(rt_flight_budget(feed->shard->loop, feed->account)) ||
        ++tap->memory_waits > MEMORY_WAITS_MAX) {
        tap->memory_waits = 0;
        return false;
    }
    rt_timer_after(&tap->pause, MEMORY_POLL_MS * RT_NS_PER_MS);
    return true;
}

static bool must_yield(struct mqtt_feed *feed) {
    if (++feed->work < UNTIMED_WORK) return false;
    feed->work = 0;
    return rt_account_should_yield(feed->account, feed->shard->loop);
}

static void on_account_turn(struct rt_account_wait *turn);

static void account_turn_await(struct mqtt_tap *tap) {
    rt_account_await_turn(tap->feed->account, tap->feed->shard->loop, &tap->turn, on_account_turn);
}

// Returns whether the page is finished. Otherwise the tap goes on later.
static bool items_process(struct mqtt_tap *tap, const struct mqtt_page *page) {
    for (size_t taken = 0; tap->next_item < page->count; taken++) {
        if (is_stalled(tap->feed)) {
            tap_enqueue_as_stalled(tap, taken > 0);
            return false;
        }
        if (taken && (taken == ITEMS_PER_STEP || must_yield(tap->feed))) {
            account_turn_await(tap);
            return false;
        }
        if (item_awaits_memory(tap, &page->items[tap->next_item])) return false;
        item_process(tap, &page->items[tap->next_item++]);
    }
    return true;
}

// THE END OF A PAGE

static void chunks_drop(struct mqtt_tap *tap) {
    broker_entry_decoder_free(tap->chunks);
    tap->chunks = NULL;
}

// Gives up on an incomplete chunked message only at the partition's end: elsewhere its rest may
// still follow.
static void resume_position_advance(struct mqtt_tap *tap, bool is_at_end) {
    struct broker_message_id first;
    if (!tap->chunks || !broker_entry_decoder_oldest_chunk(tap->chunks, &first)) {
        tap->floor = mqtt_position_of_whole_entries(tap->reader.after);
        return chunks_drop(tap);
    }
    const struct mqtt_position floor = {first.ledger, first.entry - 1, UINT32_MAX};
    if (is_after(floor, tap->floor)) tap->chunks_since_ns = now_ns(tap);
    tap->floor = floor;
    if (!is_at_end || now_ns(tap) - tap->chunks_since_ns < CHUNKS_TIMEOUT_S * RT_NS_PER_S) return;
    broker_entry_decoder_drop_oldest(tap->chunks);
    skipped_counter_increment(tap);
}

// An unreadable partition does not count as lagging, since throttling the devices would not help.
static void lag_update(struct mqtt_tap *tap, bool is_at_end) {
    if (is_at_end || !tap->behind_since_ns) tap->behind_since_ns = is_at_end ? 0 : now_ns(tap);
    bool is_behind = !is_at_end && !tap->failures && tap->topic->is_written &&
                     now_ns(tap) - tap->behind_since_ns > BEHIND_MS * RT_NS_PER_MS;
    if (is_behind == tap->is_behind) return;
    tap->is_behind = is_behind;
    tap->feed->behind_count += is_behind ? 1 : -1U;
    mqtt_feed_notify(tap->feed);
}

static void reading_stop(struct mqtt_tap *tap) {
    broker_fetch_abandon(&tap->goal.probe);
    mqtt_page_reader_close(&tap->reader);
    tap->goal = (struct mqtt_tap_goal){.reached_end = {-1, -1, 0}};
    tap->next_item = 0;
    chunks_drop(tap);
    lag_update(tap, true);
}

// Pauses reading and reports to the hold. That shows whether the partition still exists, and tells
// a new owner of it the position.
static void reading_fail(struct mqtt_tap *tap, const char *why) {
    rt_timer_backoff(&tap->pause, RT_RETRY_FAST, ++tap->failures);
    mqtt_tap_record_failure(tap, why, tap->failures);
    if (!tap->is_dormant) mqtt_tap_schedule_report(tap);
    lag_update(tap, false);
}

static void page_fail(struct mqtt_tap *tap, const struct mqtt_page *page) {
    reading_fail(tap, page->failure);
    tap->misses = page->is_out_of_range ? tap->misses + 1 : 0;
    if (tap->misses < MISSES_MAX) return mqtt_page_release(&tap->reader);
    rt_log_warn("mqtt",
                "a data topic ends before the stored position, as after a restore; it is read from "
                "its hold on shard=%u topic=%s",
                tap->feed->shard->index, (const char *)tap->name.data);
    tap->has_position = false;
    tap->inherited = (struct mqtt_position){-1, -1, 0};
    reading_stop(tap);
}

// GOALS. A tap's goal is its partition's end, read after the topic's round began.

static void barrier_goal_mark_reached(struct mqtt_tap *tap) {
    tap->goal.is_set = false;
    tap->goal.reached_end = tap->goal.end;
    tap->round = tap->goal.round;
    mqtt_topic_step_later(tap->topic);
}

static void barrier_goal_check(struct mqtt_tap *tap) {
    const struct mqtt_tap_goal *goal = &tap->goal;
    if (goal->is_set &&
        (!is_after(goal->end, tap->position) || !is_after(goal->end, goal->reached_end)))
        barrier_goal_mark_reached(tap);
}

static void on_partition_end_probed(struct broker_fetch *probe,
                                    const struct broker_refusal *refusal) {
    struct mqtt_tap *tap = rt_container_of(probe, struct mqtt_tap, goal.probe);
    tap->goal.is_probing = false;
    if (refusal) return reading_fail(tap, refusal->why);
    const struct mqtt_position end = mqtt_position_behind(probe->fetched.last);
    broker_fetched_fini(&probe->fetched);
    if (probe->range.reads_uncommitted) {
        tap->goal.stored_end = end;
        tap->goal.stored_round = tap->goal.round;
        return mqtt_tap_step_later(tap);
    }
    tap->goal.end = end;
    tap->goal.serial = mqtt_page_next_serial(&tap->reader);
    tap->goal.is_set = true;
    if (tap->lacks_inherited) {
        tap->inherited = tap->goal.end;
        tap->lacks_inherited = false;
        mqtt_feed_notify(tap->feed);
    }
    barrier_goal_check(tap);
    mqtt_tap_step_later(tap);
}

static void end_probe_start(struct mqtt_tap *tap) {
    const struct mqtt_feed_topic *topic = tap->topic;
    struct mqtt_tap_goal *goal = &tap->goal;
    bool is_wanted = tap->round < topic->round || tap->lacks_inherited;
    if (!is_wanted || goal->is_probing || goal->is_set ||
        tap->report.version < topic->round_version)
        return;
    goal->is_probing = true;
    goal->round = topic->round;
    goal->probe = (struct broker_fetch){.topic = rt_buf_bytes(&tap->name),
                                        .range = {.start = BROKER_FETCH_LATEST, .bytes_max = 1},
                                        .user = mqtt_broker_user(),
                                        .place = mqtt_page_reader_place(&tap->reader),
                                        .done = on_partition_end_probed};
    goal->probe.range.reads_uncommitted =
        goal->stored_round < topic->round && !rt_list_is_empty(&tap->feed->feeds->catch_ups);
    broker_fetch_start(tap->feed->shard->shards->service, &goal->probe);
}

// STEPS

// A page at the partition's end also counts as reaching the goal. The goal itself may be
// unreachable, such as the start of an empty ledger.
static void page_finish(struct mqtt_tap *tap, const struct mqtt_page *page) {
    bool is_throttled = !page->is_at_end && !is_after(page->last, tap->reader.after);
    if (is_after(page->last, tap->position)) tap->position = page->last;
    tap->reader.after = page->last;
    tap->next_item = tap->failures = tap->misses = 0;
    if (!tap->report.failures) rt_buf_fini(&tap->failure);
    resume_position_advance(tap, page->is_at_end);
    lag_update(tap, page->is_at_end);
    if (tap->goal.is_set && page->is_at_end && page->serial >= tap->goal.serial)
        barrier_goal_mark_reached(tap);
    mqtt_page_release(&tap->reader);
    if (is_throttled) rt_timer_retry(&tap->pause, RT_RETRY_FAST);
}

// After a failure the fetch does not wait, so that its success is known at once.
static const struct mqtt_page *page_fetch(struct mqtt_tap *tap) {
    if (rt_timer_is_armed(&tap->pause) || tap->lacks_inherited) return NULL;
    return mqtt_page_get(&tap->reader, tap->feed->watch.rules,
                         tap->goal.is_set || tap->behind_since_ns);
}

static void page_process(struct mqtt_tap *tap, const struct mqtt_page *page) {
    const struct mqtt_position position = tap->position, floor = tap->floor;
    bool is_finished = items_process(tap, page);
    if (is_finished) page_finish(tap, page);
    if (is_after(tap->position, position) || is_after(tap->floor, floor)) mqtt_tap_mark_moved(tap);
    barrier_goal_check(tap);
    if (is_finished && (page_fetch(tap) || tap->round < tap->topic->round))
        mqtt_tap_step_later(tap);
}

static void tap_advance(struct rt_flush *flush) {
    struct mqtt_tap *tap = rt_container_of(flush, struct mqtt_tap, step);
    struct mqtt_feed *feed = tap->feed;
    if (!tap->report.version || !tap->has_position) return reading_stop(tap);
    if (rt_timer_is_armed(&tap->pause)) return;
    if (!tap->reader.source) {
        tap->reader = (struct mqtt_page_reader){.after = tap->floor, .wake = &tap->step};
        mqtt_page_reader_open(&tap->reader, feed->shard->shards, feed->space,
                              rt_buf_bytes(&tap->name));
    }
    end_probe_start(tap);
    if (rt_account_is_waiting(&tap->turn)) return;
    if (!rt_account_work_begin(feed->account, feed->shard->loop)) return account_turn_await(tap);
    const struct mqtt_page *page = page_fetch(tap);
    if (page) (page->failure ? page_fail : page_process)(tap, page);
    rt_account_work_end(feed->account, feed->shard->loop);
}

static void on_account_turn(struct rt_account_wait *turn) {
    tap_advance(&rt_container_of(turn, struct mqtt_tap, turn)->step);
}

static void on_pause_end(struct rt_timer *timer) {
    mqtt_tap_step_later(rt_container_of(timer, struct mqtt_tap, pause));
}

struct mqtt_tap *mqtt_tap_ensure(struct mqtt_feed_topic *topic, int32_t partition) {
    struct mqtt_feed *feed = topic->feed;
    struct mqtt_tap *tap = NULL;
    HASH_FIND(hh, topic->taps, &partition, sizeof(partition), tap);
    if (tap) return tap;
    tap = RT_NEW(struct mqtt_tap);
    tap->feed = feed;
    tap->topic = topic;
    tap->partition = partition;
    tap->is_dormant = true;
    tap->position = tap->inherited = tap->goal.reached_end = (struct mqtt_position){-1, -1, 0};
    tap->lacks_inherited = !feed->shard->is_serving;
    mqtt_partition_name(&topic->partitions, partition, &tap->name);
    tap->source = rt_siphash(0, 0, rt_buf_bytes(&tap->name));
    rt_list_init(&tap->moved_link);
    rt_list_init(&tap->stalled_link);
    rt_flush_init(&tap->step, tap_advance, "mqtt.feed");
    rt_timer_init(&tap->pause, feed->shard->loop, on_pause_end, "mqtt.feed_pause");
    mqtt_tap_report_init(tap);
    HASH_ADD(hh, topic->taps, partition, sizeof(partition), tap);
    HASH_ADD(sourced, feed->by_source, source, sizeof(tap->source), tap);
    return tap;
}

void mqtt_tap_free(struct mqtt_tap *tap) {
    reading_stop(tap);
    mqtt_tap_report_fini(tap);
    rt_flush_forget(tap->feed->shard->loop, &tap->step);
    rt_timer_cancel(&tap->pause);
    rt_account_wait_cancel(&tap->turn);
    rt_list_remove(&tap->moved_link);
    rt_list_remove(&tap->stalled_link);
    HASH_DELETE(hh, tap->topic->taps, tap);
    HASH_DELETE(sourced, tap->feed->by_source, tap);
    rt_buf_fini(&tap->failure);
    rt_buf_fini(&tap->name);
    rt_free(tap);
}
