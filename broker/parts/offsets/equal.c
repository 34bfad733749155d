// Equal offsets in both clusters of a standby namespace. This feature is asked just before the one
// that stamps entries, and moves the next offset forward, never back. See README.md.
#include "broker/parts/offsets/equal.h"

#include <inttypes.h>

#include "broker/forms/version.h"
#include "broker/gaps.h"
#include "broker/parts/clock.h"
#include "broker/parts/offsets/end_marker.h"
#include "broker/parts/offsets/leap.h"
#include "broker/parts/offsets/state.h"
#include "broker/parts/replication/settling.h"
#include "broker/storage/backup/restored.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/marker_entry.h"
#include "broker/topic/standby_record.h"
#include "proto/decimal.h"
#include "runtime/log.h"

#define END_ON_ITS_WAY "the end of its offsets is on its way"

// More than the copies that are on their way, once there is no backlog.
enum { REQUEST_LEAP = 1 << 20 };

struct equal_offsets {
    struct broker_part part;
    uint64_t epoch;  // BROKER_LEAP_KEY, as it is to be stored
    bool is_saving, is_saved;
    const struct broker_publish *leaper;  // has leaped, and is being stored; NULL: none
    struct managed_op save;
    char text[24];

    struct broker_gap_source gap;  // is listed while copies get other offsets
    int64_t requested;             // the end that the other cluster was asked to leap to
    struct rt_timer timer;
    struct broker_producer producer;  // of the request; the topic does not know it
    struct broker_publish request;
    bool is_requesting;
    uint64_t request_ordinal;  // of the last request that was stored
    uint64_t told_epoch;       // in which a request has told the end behind a floor; 0: none
};

static struct equal_offsets *equal_of(const struct broker_part *part) {
    return rt_container_of(part, struct equal_offsets, part);
}

// Returns the first offset that a copy had in its cluster; -1: it names none.
static int64_t original_offset(const struct broker_publish *publish) {
    const struct broker_entry_facts *facts = publish->facts;
    if (!facts->is_replicated) return -1;
    if (broker_entry_is_end_marker(facts)) return broker_end_marker_read(facts) - 1;
    return facts->is_marker ? -1 : broker_clock_original(publish).offset;
}

// AFTER A PROMOTION the first new message leaps over the offsets that the lost cluster may
// have given out. The epoch is stored after that message, so a crash cannot omit the leap. It
// is due also if standby mode has been turned off meanwhile.

static void on_saved(struct managed_op *op, rt_err err) {
    struct equal_offsets *self = rt_container_of(op, struct equal_offsets, save);
    self->is_saving = false;
    if (err) self->is_saved = false;  // the next entry tries again
    broker_topic_drop(self->part.topic);
}

static void epoch_take(struct equal_offsets *self, uint64_t epoch) {
    if (self->epoch >= epoch) return;
    self->epoch = epoch;
    self->is_saved = false;
}

static void epoch_save(struct equal_offsets *self) {
    struct broker_topic *topic = self->part.topic;
    if (self->is_saved || self->is_saving || self->leaper || topic->state != BROKER_TOPIC_READY)
        return;
    self->is_saving = self->is_saved = true;
    snprintf(self->text, sizeof(self->text), "%" PRIu64, self->epoch);
    broker_topic_hold(topic);
    managed_ledger_set_property(topic->log, &self->save, RT_BYTES_LITERAL(BROKER_LEAP_KEY),
                                rt_bytes_of(self->text), on_saved);
}

static void promotion_leap(struct equal_offsets *self, struct broker_offsets *offsets,
                           const struct broker_publish *publish) {
    const int64_t end = broker_leap_end(self->part.topic, self->epoch, offsets->next);
    if (end != offsets->next) self->leaper = publish;
    offsets->next = end;
    epoch_take(self, broker_leap_epoch(self->part.topic));
}

// A STANDBY THAT IS AHEAD gives copies offsets of its own, and asks the active cluster to leap.

static void on_requested(struct broker_publish *publish, rt_err err) {
    struct equal_offsets *self = rt_container_of(publish, struct equal_offsets, request);
    self->is_requesting = self->producer.is_stopped = false;
    if (err) {
        self->requested = 0;
        self->told_epoch = 0;
    } else {
        self->request_ordinal = publish->add.ordinal;
    }
    broker_topic_drop(self->part.topic);
}

static void request_write(struct equal_offsets *self, int64_t end) {
    struct broker_topic *topic = self->part.topic;
    struct broker_entry_facts facts;
    if (self->is_requesting || topic->state != BROKER_TOPIC_READY) return;
    self->is_requesting = true;
    self->requested = end;
    struct rt_slice entry =
        broker_end_marker_make(rt_loop_slabs(topic->loop), self->requested, NULL,
                               broker_stats_now_ms(topic->topics), &facts);
    broker_topic_hold(topic);
    broker_producer_publish(&self->producer, &self->request, &facts, entry, on_requested);
    rt_slice_drop(&entry);
}

static void timer_fire(struct rt_timer *timer) {
    struct equal_offsets *self = rt_container_of(timer, struct equal_offsets, timer);
    request_write(self, broker_offsets_of(self->part.topic)->next + REQUEST_LEAP);
}

static void on_throttled(struct broker_producer *producer, uint64_t wait_ns) {
    (void)producer;
    (void)wait_ns;
}

static void gap_tell(struct broker_gap_source *source, struct broker_gap_report *report) {
    const struct broker_topic *topic =
        rt_container_of(source, struct equal_offsets, gap)->part.topic;
    if (topic->settings.standby != BROKER_STANDBY_FOLLOWS) return;
    report->add(report, &(struct broker_gap){.kind = BROKER_GAP_CONFLICT,
                                             .space = broker_name_namespace(&topic->name),
                                             .subject = rt_bytes_of(topic->full),
                                             .count = 1});
}

static void difference_note(struct equal_offsets *self, int64_t there, int64_t here) {
    struct broker_topic *topic = self->part.topic;
    if (here >= self->requested) rt_timer_after(&self->timer, 0);
    if (!rt_list_is_empty(&self->gap.link)) return;
    rt_list_push_back(&topic->topics->gap_sources, &self->gap.link);
    rt_log_warn("broker",
                "offsets differ from those of the active cluster until it has left a gap topic=%s "
                "there=%" PRId64 " here=%" PRId64,
                topic->full, there, here);
}

static void difference_end(struct equal_offsets *self, int64_t offset) {
    if (rt_list_is_empty(&self->gap.link)) return;
    rt_list_remove(&self->gap.link);
    rt_log_info("broker", "offsets are equal in both clusters topic=%s from=%" PRId64,
                self->part.topic->full, offset);
}

// BEFORE A SWITCH the standby is told the end. A time to live, a quota or an operator may have
// moved the replicator's cursor over the last messages, whose offsets must not be used again.
// The end marker includes a leap that no message has made yet.

static const char *equal_drains(struct broker_part *part) {
    struct equal_offsets *self = equal_of(part);
    const struct broker_offsets *offsets = broker_offsets_of(part->topic);
    if (part->topic->settings.standby != BROKER_STANDBY_DRAINS || !offsets || !offsets->is_known ||
        managed_ledger_is_terminated(part->topic->log))
        return NULL;
    const int64_t end = broker_leap_end(self->part.topic, self->epoch, offsets->next);
    if (self->requested != end) request_write(self, end);
    return self->is_requesting ? END_ON_ITS_WAY : NULL;
}

// PUBLISHING

static enum broker_turn equal_publish(struct broker_part *part, struct broker_publish *publish,
                                      struct rt_bytes entry) {
    const struct broker_entry_facts *facts = publish->facts;
    int64_t offset = part->topic->settings.standby ? original_offset(publish) : -1;
    (void)entry;
    if (offset < 0) return BROKER_TURN_GOES_ON;
    if (!broker_offsets_require(part->topic)) return BROKER_TURN_WAITS;
    // The active cluster leaps for its standby.
    if (part->topic->settings.standby == BROKER_STANDBY_FOLLOWS)
        epoch_take(equal_of(part), broker_leap_epoch(part->topic));
    bool is_passed = facts->is_marker && offset < broker_offsets_of(part->topic)->next;
    return is_passed ? BROKER_TURN_DUPLICATE : BROKER_TURN_GOES_ON;
}

static void equal_labels(struct broker_part *part, struct broker_publish *publish,
                         struct rt_writer *fields) {
    struct equal_offsets *self = equal_of(part);
    struct broker_offsets *offsets = broker_offsets_of(part->topic);
    const struct broker_entry_facts *facts = publish->facts;
    (void)fields;
    if (!offsets || !offsets->is_known) return;
    const bool keeps_offset = facts->is_replicated && part->topic->settings.standby;
    const int64_t offset = keeps_offset ? original_offset(publish) : -1;
    if (!keeps_offset && !facts->is_marker) promotion_leap(self, offsets, publish);
    if (offset < 0) return;
    if (offset < offsets->next) return difference_note(self, offset, offsets->next);
    offsets->next = offset;
    difference_end(self, offset);
    // The standby gets its end marker back and takes the epoch with it, so it has to see the leap.
    if (facts->is_marker && part->topic->settings.standby == BROKER_STANDBY_ACTIVE)
        promotion_leap(self, offsets, publish);
}

static void equal_stored(struct broker_part *part, struct broker_publish *publish, rt_err err) {
    struct equal_offsets *self = equal_of(part);
    if (self->leaper == publish && err) self->epoch = 0;  // the next message leaps
    if (self->leaper == publish) self->leaper = NULL;
    if (!err) epoch_save(self);
}

// THE TOPIC'S LIFE

static struct equal_offsets *equal_add(struct broker_topic *topic) {
    static const struct broker_producer_events events = {.throttled = on_throttled};
    struct equal_offsets *self = RT_NEW(struct equal_offsets);
    struct rt_bytes stored = managed_ledger_property(topic->log, BROKER_LEAP_KEY);
    broker_part_add(topic, &self->part, &broker_part_equal_offsets);
    int64_t epoch = 0;
    if (proto_decimal_read(stored, &epoch) && epoch >= 0) self->epoch = (uint64_t)epoch;
    self->is_saved = true;
    self->gap.tell = gap_tell;
    self->producer = (struct broker_producer){.events = &events,
                                              .name = RT_BYTES_LITERAL(BROKER_MARKER_PRODUCER),
                                              .is_unnumbered = true,
                                              .topic = topic,
                                              .state = BROKER_PRODUCER_IN};
    rt_list_init(&self->producer.link);
    rt_list_init(&self->producer.publishes);
    rt_list_init(&self->gap.link);
    rt_timer_init(&self->timer, topic->loop, timer_fire, "broker.equal_offsets");
    return self;
}

static struct equal_offsets *equal_require(struct broker_topic *topic) {
    struct broker_part *part = broker_part_of(topic, &broker_part_equal_offsets);
    return part ? equal_of(part) : equal_add(topic);
}

static bool is_exempt(const struct broker_topic *topic) {
    return broker_standby_exempts(&topic->name) || broker_topic_is_internal(&topic->name);
}

static bool may_leap(const struct broker_topic *topic) {
    return broker_leap_epoch(topic) && !is_exempt(topic);
}

static void equal_configure(struct broker_topic *topic) {
    if (!topic->log || managed_ledger_is_shadow(topic->log) ||
        (!topic->settings.standby && !may_leap(topic)))
        return;
    struct equal_offsets *self = equal_require(topic);
    if (topic->settings.standby == BROKER_STANDBY_ACTIVE) self->requested = 0;
    if (topic->settings.standby == BROKER_STANDBY_FOLLOWS && broker_leap_floor_is_ahead(topic) &&
        !broker_leap_drops_floor(topic))
        self->is_saved = false;  // the stored epoch, although 0, drops the floor after a switch
    epoch_save(self);
}

static void equal_end(struct broker_part *part) {
    struct equal_offsets *self = equal_of(part);
    rt_timer_cancel(&self->timer);
    rt_list_remove(&self->gap.link);
    broker_producer_fini(&self->producer);
    rt_free(self);
}

const struct broker_part_kind broker_part_equal_offsets = {
    .name = "equal_offsets",
    .configure = equal_configure,
    .end = equal_end,
    .drains = equal_drains,
    .publish = equal_publish,
    .labels = equal_labels,
    .stored = equal_stored,
};

// WHEN THE MODE BEGINS after a restore, no promotion or switch has passed the lost offsets.

// Returns NULL unless the topic has offsets and a floor, and can store a marker.
static const struct broker_offsets *offsets_with_floor(const struct broker_topic *topic) {
    const struct broker_offsets *offsets = broker_offsets_of(topic);
    if (!offsets || !offsets->is_known || !offsets->floor || is_exempt(topic) ||
        managed_ledger_is_shadow(topic->log) || managed_ledger_is_terminated(topic->log))
        return NULL;
    return offsets;
}

const char *broker_offsets_pass_floor(struct broker_topic *topic) {
    const struct broker_offsets *offsets = offsets_with_floor(topic);
    if (!offsets || !broker_leap_owes_floor(topic, offsets)) return NULL;
    request_write(equal_require(topic), 0);
    return "its offsets have not yet passed those that a restore has lost";
}

const char *broker_offsets_tell_floor(struct broker_topic *topic) {
    const struct broker_offsets *offsets = offsets_with_floor(topic);
    const struct broker_standby *record = broker_topic_standby(topic);
    if (!offsets || !broker_leap_mode_is_on(topic) || offsets->next < offsets->floor) return NULL;
    struct equal_offsets *self = equal_require(topic);
    if (!self->is_requesting && self->told_epoch != record->epoch) {
        self->told_epoch = record->epoch;
        // With the marker a standby takes the epoch, so it has to include a leap that is due.
        request_write(self, topic->settings.standby == BROKER_STANDBY_ACTIVE
                                ? broker_leap_end(topic, self->epoch, offsets->next)
                                : offsets->next);
    }
    return self->is_requesting || replication_last_sent(topic) < self->request_ordinal
               ? END_ON_ITS_WAY
               : NULL;
}
