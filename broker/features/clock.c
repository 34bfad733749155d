#include "broker/features/clock.h"

#include "broker/forms/version.h"
#include "broker/features/features.h"
#include "broker/storage/log/absence.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/entry.h"
#include "runtime/log.h"
#include "runtime/machine.h"
#include "runtime/backoff.h"

enum {
    PASSED_MAX = 16  // markers without a time and lost entries, which the search passes
};

enum state { STATE_UNSET, STATE_READING, STATE_RUNNING };

struct clock {
    struct broker_feature feature;
    enum state state;
    uint64_t time_us, at_ns;  // it had this time at this time of the loop
    uint64_t label_us;        // of the last entry
    uint64_t last_copy;
    struct broker_original original;  // of the entry that is being published
    bool trims_when_set;
    struct search *search;  // NULL: none is under way
};

struct search {
    struct managed_lookup lookup;
    struct clock *clock;
    struct rt_timer retry;
    uint64_t ordinal;
    unsigned passed;
    bool has_failed;
};

static struct clock *clock_of(const struct broker_feature *feature) {
    return rt_container_of(feature, struct clock, feature);
}

static uint64_t wall_us(const struct clock *self) {
    return rt_machine_wall_ns(rt_loop_machine(self->feature.topic->loop)) / RT_NS_PER_US;
}

// Advances the clock to at least `least_us`, and returns its time. Reads the loop's real clock:
// using the turn's start time would push this clock ahead by the time spent in the turn.
static uint64_t clock_advance_to_at_least(struct clock *self, uint64_t least_us) {
    uint64_t passed_us = (rt_loop_clock(self->feature.topic->loop) - self->at_ns) / RT_NS_PER_US;
    self->at_ns += passed_us * RT_NS_PER_US;
    self->time_us += passed_us;
    if (self->time_us < least_us) self->time_us = least_us;
    return self->time_us;
}

// THE LAST ENTRY. The search holds the topic, also between two attempts.

static void on_entry_read(struct managed_lookup *lookup, const struct managed_answer *answer);

static void clock_recovery_end(struct clock *self, uint64_t time_us) {
    struct broker_topic *topic = self->feature.topic;
    rt_free(self->search);
    self->search = NULL;
    (void)clock_advance_to_at_least(self, time_us + 1);
    if (self->label_us < time_us) self->label_us = time_us;
    if (topic->state != BROKER_TOPIC_CLOSING) self->state = STATE_RUNNING;
    broker_topic_resume(topic);
    if (self->trims_when_set && topic->state == BROKER_TOPIC_READY) broker_topic_trim(topic);
    broker_topic_drop(topic);
}

static void entry_read(struct rt_timer *retry) {
    struct search *search = rt_container_of(retry, struct search, retry);
    struct broker_topic *topic = search->clock->feature.topic;
    if (topic->state == BROKER_TOPIC_CLOSING ||
        search->ordinal <= broker_ledger_list_first(managed_ledger_spans(topic->log)))
        return clock_recovery_end(search->clock, 0);
    managed_lookup_start(&search->lookup, topic->log, search->ordinal, on_entry_read);
}

static void read_retry(struct search *search, rt_err cause) {
    struct broker_topic *topic = search->clock->feature.topic;
    if (!search->has_failed)
        rt_log_warn("broker",
                    "publishing waits until the last entry of a replicated topic can be read "
                    "topic=%s: %s; if it cannot come back, set autoSkipNonRecoverableData=true, or "
                    "delete all messages of the topic with 'geminga admin topics truncate'",
                    topic->full, managed_absence_text(cause));
    search->has_failed = true;
    rt_timer_retry(&search->retry, RT_RETRY_NORMAL);
    broker_topic_resume(topic);  // releases the entries of producers that have left
}

static void on_entry_read(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct search *search = rt_container_of(lookup, struct search, lookup);
    struct broker_entry_facts facts;
    if (answer->outcome == MANAGED_FAILED &&
        search->clock->feature.topic->state != BROKER_TOPIC_CLOSING)
        return read_retry(search, answer->withheld ? answer->withheld : answer->err);
    bool is_read =
        answer->entry && !broker_entry_facts(rt_slice_bytes(answer->entry->payload), &facts);
    uint64_t time_us = is_read ? broker_clock_label_read(&facts.parts) : 0;
    // The search stops at the first readable message, so a log without any times takes one read.
    bool goes_on = !time_us && (!is_read || facts.is_marker) && ++search->passed < PASSED_MAX;
    if (!goes_on) return clock_recovery_end(search->clock, time_us);
    search->ordinal--;
    entry_read(&search->retry);
}

static void clock_recover(struct clock *self) {
    struct broker_topic *topic = self->feature.topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    if (topic->state == BROKER_TOPIC_CLOSING) return;
    self->state = STATE_RUNNING;
    if (broker_ledger_list_last(spans) == broker_ledger_list_first(spans)) return;
    self->state = STATE_READING;
    self->search = RT_NEW(struct search);
    *self->search = (struct search){.clock = self, .ordinal = broker_ledger_list_last(spans)};
    rt_timer_init(&self->search->retry, topic->loop, entry_read, "broker.clock_read");
    broker_topic_hold(topic);
    entry_read(&self->search->retry);
}

// PUBLISHING

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct clock *self = clock_of(feature);
    (void)entry;
    if (self->state == STATE_UNSET) clock_recover(self);
    self->original = publish->facts->is_replicated
                         ? broker_original_read(publish->facts->parts.metadata)
                         : (struct broker_original){0};
    bool waits = self->state == STATE_READING && feature->topic->state != BROKER_TOPIC_CLOSING &&
                 publish->producer->state == BROKER_PRODUCER_IN;
    return waits ? BROKER_PUBLISH_WAIT : BROKER_PUBLISH_CONTINUE;
}

static void before_append(struct broker_feature *feature, struct broker_publish *publish,
                          struct broker_append *append) {
    struct clock *self = clock_of(feature);
    if (publish->facts->is_replicated)
        (void)clock_advance_to_at_least(self, self->original.time_us + 1);
    bool is_estimate = self->state != STATE_RUNNING;
    if (is_estimate && publish->facts->is_marker) return;  // the next search passes it
    self->label_us = clock_advance_to_at_least(self, wall_us(self));
    broker_clock_label_write(self->label_us, is_estimate, &append->metadata);
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    if (!err && publish->producer->is_replicator)
        clock_of(feature)->last_copy = publish->add.ordinal;
}

uint64_t broker_clock_last_replicated_ordinal(const struct broker_topic *topic) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_clock);
    return feature ? clock_of(feature)->last_copy
                   : broker_ledger_list_last(managed_ledger_spans(topic->log));
}

// THE TOPIC'S LIFE

static void clock_feature_add(struct broker_topic *topic) {
    if (!topic->log || managed_ledger_is_shadow(topic->log) ||
        broker_feature_of(topic, &broker_feature_clock))
        return;
    struct clock *self = RT_NEW(struct clock);
    self->last_copy = broker_clock_last_replicated_ordinal(topic);
    self->at_ns = rt_loop_clock(topic->loop);
    broker_feature_add(topic, &self->feature, &broker_feature_clock);
}

static void on_settings_change(struct broker_topic *topic) {
    if (topic->settings.replicates) clock_feature_add(topic);
}

// Adds the clock when a replicator connects, since a topic may receive replicated entries without
// sending any.
static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    if (producer->is_replicator) clock_feature_add(topic);
}

// Keeps the last entry from being trimmed until the wall clock has passed its time.
static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct clock *self = clock_of(feature);
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(feature->topic->log));
    if (!last || *consumed < last) return true;
    if (self->state == STATE_UNSET) clock_recover(self);
    self->trims_when_set = self->state != STATE_RUNNING;
    if (self->trims_when_set || self->label_us > wall_us(self)) *consumed = last - 1;
    return true;
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct clock *self = clock_of(feature);
    (void)deletes;
    if (self->search && rt_timer_is_armed(&self->search->retry))
        rt_timer_after(&self->search->retry, 0);
}

static void destroy(struct broker_feature *feature) {
    rt_free(clock_of(feature));
}

const struct broker_feature_kind broker_feature_clock = {
    .name = "clock",
    .on_settings_change = on_settings_change,
    .before_producer_add = before_producer_add,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .limit_trim = limit_trim,
    .check_publish = check_publish,
    .before_append = before_append,
    .on_append_done = on_append_done,
};
