// A tap reports its stored position to its partition's hold (broker/service/holds): at the start,
// after a failure, and one second after the position has moved. If the next shard has not reported
// to the hold, the tap sends it a reminder. So each shard ends up following every partition that
// any shard follows.
#include "broker/listeners/mqtt/feed/state.h"
#include "broker/service/rpc/remote_wire.h"
#include "runtime/backoff.h"

enum { REPORT_GAP_MS = 1000, QUIET_FAILURES = 12 };

static void report_timer_start_if_idle(struct mqtt_tap *tap) {
    if (!rt_timer_is_armed(&tap->report.timer))
        rt_timer_after(&tap->report.timer, REPORT_GAP_MS * RT_NS_PER_MS);
}

void mqtt_tap_schedule_report(struct mqtt_tap *tap) {
    tap->is_dormant = false;
    if (tap->report.failures && rt_timer_is_armed(&tap->report.timer)) return;
    rt_timer_backoff(&tap->report.timer, RT_RETRY_FAST, tap->report.failures);
}

void mqtt_tap_mark_moved(struct mqtt_tap *tap) {
    if (!rt_list_is_linked(&tap->moved_link))
        rt_list_push_back(&tap->feed->feeds->moved, &tap->moved_link);
    report_timer_start_if_idle(tap);
}

// Logs only after QUIET_FAILURES failures, since a topic that moves fails a few attempts.
void mqtt_tap_record_failure(struct mqtt_tap *tap, const char *why, unsigned failures) {
    rt_buf_clear(&tap->failure);
    rt_buf_append(&tap->failure, RT_BYTES(why, strlen(why) + 1));
    if (failures == QUIET_FAILURES &&
        rt_log_allows(&tap->feed->shard->shards->service->log_limit, "mqtt"))
        rt_log_warn("mqtt", "a data topic cannot be read shard=%u topic=%s why=%s",
                    tap->feed->shard->index, (const char *)tap->name.data, why);
}

// REMINDERS. Their replies are ignored: the next report shows whether one has had an effect.

static void on_next_shard_reminded(struct broker_remote_call *call,
                                   const struct broker_refusal *refusal, struct rt_bytes answer) {
    (void)call;
    (void)refusal;
    (void)answer;
}

static void next_shard_remind(struct mqtt_tap *tap) {
    const struct mqtt_shard *shard = tap->feed->shard;
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    if (tap->report.reminder.route) return;
    broker_sized_write(&w, tap->feed->space);
    broker_sized_write(&w, tap->topic->partitions.name.full);
    rt_write_signed_varint(&w, tap->partition);
    rt_write_u8(&w, tap->topic->is_leaving);
    tap->report.reminder =
        (struct broker_remote_call){.bytes = rt_buf_bytes(&bytes), .done = on_next_shard_reminded};
    mqtt_shard_call(shard->shards, (shard->index + 1) % shard->count, MQTT_PART_FEED,
                    &tap->report.reminder);
    rt_buf_fini(&bytes);
}

// ANSWERS

// Whether any partition of the topic still lacks a position. If so, the topic must not be recorded:
// a replay would treat that partition as new, and offer its history.
static bool topic_lacks_positions(const struct mqtt_feed_topic *topic) {
    for (const struct mqtt_tap *tap = topic->taps; tap; tap = tap->hh.next) {
        if (!tap->is_dormant && !tap->has_position && !tap->report.starts_at_position) return true;
    }
    return topic->is_read && !topic->was_resolved;
}

static void position_record(struct mqtt_tap *tap) {
    mqtt_tap_schedule_report(tap);
    mqtt_tap_mark_moved(tap);
}

// Records the tap's first position in the log. The tap starts to read, and counts as held, only
// with the next report, which waits for that record. So the shard's next owner knows of the hold,
// and which messages this owner may have offered.
static void first_position_record(struct mqtt_tap *tap, const struct broker_hold_answer *answer) {
    struct mqtt_feed_topic *topic = tap->topic;
    tap->is_held = false;
    tap->report.version = 0;
    tap->report.ticket = answer->ticket;
    tap->report.starts_at_position = true;
    if (!tap->has_position) tap->position = tap->floor = mqtt_position_behind(answer->position);
    tap->has_position = true;
    if (topic->number) return position_record(tap);
    if (topic_lacks_positions(topic)) return report_timer_start_if_idle(tap);
    mqtt_topic_record_addition(topic);
    for (struct mqtt_tap *other = topic->taps; other; other = other->hh.next) {
        if (other->has_position) position_record(other);
    }
}

static void on_hold_confirmed(struct mqtt_tap *tap, const struct broker_hold_answer *answer) {
    struct mqtt_tap_report *report = &tap->report;
    if (!report->version || tap->is_held == report->is_leaving) mqtt_feed_notify(tap->feed);
    tap->is_held = !report->is_leaving;
    report->version = report->sent_version;
    report->failures = 0;
    report->starts_at_position = true;
    if (!tap->failures) rt_buf_fini(&tap->failure);
    if (answer->is_next_silent) next_shard_remind(tap);
    if (answer->is_next_silent || report->is_leaving) report_timer_start_if_idle(tap);
}

static void on_hold_missing(struct mqtt_tap *tap) {
    struct mqtt_tap_report *report = &tap->report;
    tap->is_held = false;
    report->version = 0;
    report->failures++;
    // A rule may have named the topic again while the report was under way.
    report->is_urgent |= report->is_leaving && !tap->topic->is_leaving;
    tap->is_dormant = true;
    if (tap->topic->is_read) mqtt_partitions_refresh(&tap->topic->partitions);
    rt_timer_cancel(&report->timer);
    mqtt_topic_step_later(tap->topic);
    mqtt_feed_notify(tap->feed);
}

static void on_report_answered(struct broker_remote_call *call,
                               const struct broker_refusal *refusal, struct rt_bytes bytes) {
    struct mqtt_tap *tap = rt_container_of(call, struct mqtt_tap, report.call);
    struct mqtt_tap_report *report = &tap->report;
    struct broker_hold_answer answer;
    report->is_busy = false;
    if (refusal || !broker_hold_answer_decode(bytes, &answer)) {
        rt_timer_backoff(&report->timer, RT_RETRY_FAST, ++report->failures);
        return mqtt_tap_record_failure(tap, refusal ? refusal->why : "The answer is not understood",
                                       report->failures);
    }
    if (answer.ticket || (answer.exists && (!tap->has_position || !tap->topic->number)))
        first_position_record(tap, &answer);
    else if (answer.exists)
        on_hold_confirmed(tap, &answer);
    else
        on_hold_missing(tap);
    if (report->is_urgent) mqtt_tap_schedule_report(tap);
    mqtt_tap_step_later(tap);
}

// SENDING

static void on_position_stored(struct mqtt_waiter *waiter) {
    struct mqtt_tap *tap = rt_container_of(waiter, struct mqtt_tap, report.waiter);
    enum broker_machine_place place =
        tap->report.failures ? BROKER_MACHINE_ANYWHERE : tap->report.call.found;
    tap->report.call = (struct broker_remote_call){.handler = BROKER_HOLDS_HANDLER,
                                                   .topic = rt_buf_bytes(&tap->name),
                                                   .bytes = rt_buf_bytes(&tap->report.bytes),
                                                   .place = place,
                                                   .done = on_report_answered};
    broker_remote_call_start(tap->feed->shard->shards->service, &tap->report.call);
    rt_buf_fini(&tap->report.bytes);
}

static void report_encode(struct mqtt_tap *tap) {
    const struct mqtt_feed *feed = tap->feed;
    struct rt_arena arena = {0};
    struct broker_hold_report report = {.name = rt_buf_bytes(&feed->hold_name),
                                        .holder = feed->shard->index,
                                        .holders = feed->shard->count,
                                        .position = {-1, -1},
                                        .starts_at_position = tap->report.starts_at_position,
                                        .is_leaving = tap->report.is_leaving,
                                        .delays_end = mqtt_shard_awaits_former_owner(feed->shard),
                                        .ticket = tap->topic->number ? tap->report.ticket : 0};
    if (tap->has_position)
        report.position = (struct proto_ml_position){tap->floor.ledger, tap->floor.entry};
    if (feed->list_dependents) feed->list_dependents(feed->dependents_context, &arena, &report);
    broker_hold_report_encode(&report, &tap->report.bytes);
    rt_arena_fini(&arena);
}

// Each report first waits for a write to the log, which a former owner of the shard cannot
// complete. Otherwise a former owner could end a hold that its successor needs, or create a hold at
// a position that its successor has passed and forgotten.
static void report_begin(struct rt_timer *timer) {
    struct mqtt_tap *tap = rt_container_of(timer, struct mqtt_tap, report.timer);
    struct mqtt_tap_report *report = &tap->report;
    report->is_urgent = report->is_busy;
    if (report->is_busy || tap->is_dormant) return;
    if (!tap->feed->watch.rules) return report_timer_start_if_idle(tap);
    report->is_busy = true;
    report->is_leaving = !tap->topic->is_read && !tap->topic->uses;
    report->sent_version = tap->feed->dependents_version;
    tap->is_held &= !report->is_leaving;
    report_encode(tap);
    mqtt_feeds_record_positions(tap->feed->feeds);
    mqtt_shard_open_batch(tap->feed->shard);
    mqtt_shard_wait_stored(tap->feed->shard, &report->waiter, on_position_stored);
}

// The history of a topic that a new rule names is not sent to devices, but all messages of a
// partition that appears later are sent.
void mqtt_tap_report_init(struct mqtt_tap *tap) {
    tap->report.starts_at_position = tap->topic->was_resolved || tap->topic->partitions.was_missing;
    rt_timer_init(&tap->report.timer, tap->feed->shard->loop, report_begin, "mqtt.feed_report");
}

void mqtt_tap_report_fini(struct mqtt_tap *tap) {
    rt_timer_cancel(&tap->report.timer);
    mqtt_waiter_cancel(&tap->report.waiter);
    broker_remote_call_abandon(&tap->report.call);
    broker_remote_call_abandon(&tap->report.reminder);
    rt_buf_fini(&tap->report.bytes);
}
