#include "broker/features/compaction/compaction.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "broker/features/compaction/cleanup_policy.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/trimming.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { NUMBERS_MAX = 64 };

static const struct rt_bytes ledger_number = {(const uint8_t *)BROKER_COMPACTION_NUMBER,
                                              sizeof(BROKER_COMPACTION_NUMBER) - 1};

static void retry_fire(struct rt_timer *timer);

static struct broker_compaction *compaction_ensure(struct broker_topic *topic) {
    struct broker_compaction *self = broker_compaction_of(topic);
    if (self) return self;
    self = RT_NEW(struct broker_compaction);
    broker_feature_add(topic, &self->feature, &broker_feature_compaction);
    self->named = -1;
    rt_list_init(&self->queued);
    rt_timer_init(&self->cleanup_check, topic->loop, broker_compaction_check_policy,
                  "broker.cleanup");
    rt_timer_init(&self->retry, topic->loop, retry_fire, "broker.compacted_ledger");
    return self;
}

static bool is_compaction_enabled(const struct broker_topic *topic) {
    return topic->name.is_persistent &&
           (topic->settings.compaction_bytes || broker_name_is_system(&topic->name));
}

static void run_begin_if_ready(struct broker_compaction *self);

// THE COMPACTED LEDGER. Loading the topic waits for the first attempt to open it. After that,
// subscriptions with readCompacted wait until it is open.

static void compacted_ledger_set(struct broker_compaction *self,
                                 struct broker_compacted *compacted) {
    if (self->compacted) broker_compacted_drop(self->compacted);
    self->compacted = compacted;
}

static void on_compacted_ledger_opened(struct broker_compacted_open *open, rt_err err) {
    struct broker_compaction *self = rt_container_of(open, struct broker_compaction, open);
    struct broker_topic *topic = self->feature.topic;
    self->is_opening = false;
    // Keeps retrying: the log has no copy of these messages, so only the operator may give them up.
    if (err == RT_ENOTFOUND && self->replaces_log && broker_cleanup_is_on(topic) &&
        !topic->topics->skips_lost)
        err = RT_EUNREACHABLE;
    if (err == RT_EREFUSED) {
        rt_log_error("broker",
                     "the cursor __compaction names a ledger that is not of this topic, which is "
                     "left alone topic=%s ledger=%" PRId64,
                     topic->full, self->named);
        self->named = -1;
    } else if (err) {
        rt_log_error("broker",
                     "the compacted ledger cannot be opened topic=%s ledger=%" PRId64
                     " err=%s consequence=%s",
                     topic->full, self->named, rt_err_name(err),
                     err == RT_ENOTFOUND ? "readers get only what the log still has"
                                         : "readers of compacted messages wait");
        if (err == RT_ENOTFOUND) self->named = -1;
        if (err != RT_ENOTFOUND && topic->state != BROKER_TOPIC_CLOSING)
            rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    } else if (open->compacted->id == self->named) {
        compacted_ledger_set(self, open->compacted);
    } else {
        broker_compacted_drop(open->compacted);  // the cursor was deleted meanwhile
    }
    if (topic->state == BROKER_TOPIC_READY) broker_topic_wake(topic);
    run_begin_if_ready(self);
    broker_topic_drop(topic);
}

static void on_ownership_checked(struct broker_ownership_check *check, rt_err err) {
    struct broker_compaction *self = rt_container_of(check, struct broker_compaction, check);
    struct broker_topic *topic = self->feature.topic;
    if (err) return on_compacted_ledger_opened(&self->open, err);
    broker_compacted_open(&topic->topics->storage->context, managed_ledger_spans(topic->log),
                          topic->account, &self->open, check->ledger, on_compacted_ledger_opened);
}

static void current_ledger_open(struct broker_compaction *self) {
    struct broker_topic *topic = self->feature.topic;
    self->is_opening = true;
    broker_topic_hold(topic);
    self->check = (struct broker_ownership_check){.topic = topic,
                                                  .ledger = self->named,
                                                  .accepts_unnamed = true,
                                                  .done = on_ownership_checked};
    broker_ownership_check(&self->check);
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_compaction *self = rt_container_of(timer, struct broker_compaction, retry);
    if (self->named >= 0 && !self->compacted && !self->is_opening) current_ledger_open(self);
}

// FORMER LEDGERS are deleted if the topic's property lists them and the cursor does not name them.
// Then the property is removed. After a crash the topic's next owner continues this.

struct deletion {
    struct ledger_op op;
    struct broker_compaction *self;
    struct broker_ownership_check check;
};

static void on_ledger_list_cleaned(struct managed_op *op, rt_err err) {
    struct broker_compaction *self = rt_container_of(op, struct broker_compaction, cleaning);
    struct broker_topic *topic = self->feature.topic;
    (void)err;  // another broker owns the topic, and does the same
    self->is_cleaning = false;
    run_begin_if_ready(self);
    broker_topic_drop(topic);
}

static void deletions_end(struct broker_compaction *self) {
    struct broker_topic *topic = self->feature.topic;
    if (self->has_leftovers || !self->is_cleaning || topic->state != BROKER_TOPIC_READY) {
        self->is_cleaning = false;
        return run_begin_if_ready(self);
    }
    broker_topic_hold(topic);
    managed_ledger_set_property(topic->log, &self->cleaning, rt_bytes_of(BROKER_COMPACTION_LEDGERS),
                                (struct rt_bytes){0}, on_ledger_list_cleaned);
}

static void on_former_ledger_deleted(struct ledger_op *op, rt_err err) {
    struct deletion *deletion = rt_container_of(op, struct deletion, op);
    struct broker_compaction *self = deletion->self;
    struct broker_topic *topic = self->feature.topic;
    if (err && err != RT_ENOTFOUND) {
        self->has_leftovers = true;
        rt_log_warn("broker",
                    "a former compacted ledger could not be deleted, the next compaction "
                    "tries again topic=%s ledger=%" PRId64 " err=%s",
                    topic->full, deletion->check.ledger, rt_err_name(err));
    }
    rt_free(deletion);
    if (--self->deletions == 0) deletions_end(self);
    broker_topic_drop(topic);
}

// Another topic's ledger is not deleted, but only removed from the list.
static void on_former_ledger_checked(struct broker_ownership_check *check, rt_err err) {
    struct deletion *deletion = rt_container_of(check, struct deletion, check);
    if (err) return on_former_ledger_deleted(&deletion->op, err == RT_EREFUSED ? RT_OK : err);
    ledger_delete(check->topic->topics->storage->context.ledgers, &deletion->op, check->ledger,
                  on_former_ledger_deleted);
}

static void ledger_discard(struct broker_compaction *self, int64_t id) {
    struct broker_topic *topic = self->feature.topic;
    if (id < 0) return;
    struct deletion *deletion = RT_NEW(struct deletion);
    deletion->self = self;
    deletion->check = (struct broker_ownership_check){
        .topic = topic, .ledger = id, .accepts_unnamed = true, .done = on_former_ledger_checked};
    self->deletions++;
    broker_topic_hold(topic);
    broker_ownership_check(&deletion->check);
}

static void leftover_ledgers_delete(struct broker_compaction *self) {
    struct rt_bytes ids = broker_compaction_ledgers(self->feature.topic);
    int64_t id = -1;
    if (!ids.size || self->is_cleaning) return;
    self->is_cleaning = true;
    self->has_leftovers = false;
    self->deletions++;  // until all have begun
    for (size_t i = 0; i <= ids.size; i++) {
        bool is_digit = i < ids.size && ids.data[i] >= '0' && ids.data[i] <= '9';
        if (is_digit && id < INT64_MAX / 20) id = 10 * (id < 0 ? 0 : id) + (ids.data[i] - '0');
        if (is_digit) continue;
        if (id != self->named) ledger_discard(self, id);
        id = -1;
    }
    if (--self->deletions == 0) deletions_end(self);
}

// A RUN

void broker_compaction_run_end(struct broker_compaction *self, rt_err err, const char *why) {
    struct broker_topic *topic = self->feature.topic;
    struct broker_compaction_stats *stats = &self->stats;
    uint64_t now_ms = broker_stats_now_ms(topic->topics);
    if (self->run)
        stats->duration_ms = (rt_loop_now(topic->loop) - self->run->began_ns) / RT_NS_PER_MS;
    stats->status = err ? BROKER_COMPACTION_ERROR : BROKER_COMPACTION_SUCCESS;
    stats->failures += err != RT_OK;
    stats->successes += err == RT_OK;
    *(err ? &stats->failed_ms : &stats->succeeded_ms) = now_ms;
    (void)snprintf(stats->error, sizeof(stats->error), "%s", err ? why : "");
    if (err && err != RT_ECANCELED)
        rt_log_warn("broker", "compaction failed topic=%s err=%s why=%s", topic->full,
                    rt_err_name(err), why);
    if (self->run && self->run->stream.former) broker_compacted_drop(self->run->stream.former);
    rt_free(self->run);
    self->run = NULL;
    self->is_external = self->is_scheduled = false;
    struct broker_ending *adoption = self->adoption;
    self->adoption = NULL;
    if (adoption) adoption->done(adoption, err);
    if (topic->state == BROKER_TOPIC_READY) {
        leftover_ledgers_delete(self);
        broker_topic_wake(topic);
        if (self->replaces_log && !err) broker_topic_trim(topic);
    }
    broker_compaction_unqueue(self);
    broker_topic_drop(topic);
}

static void on_cursor_stored(struct managed_op *op, rt_err err) {
    struct broker_compaction *self = rt_container_of(op, struct broker_compaction, op);
    const struct broker_compaction_run *run = self->run;
    self->is_storing = false;
    if (self->is_deleted) ledger_discard(self, run->output.id);
    if (err) return broker_compaction_run_end(self, err, "The cursor could not be stored");
    // After a client's compaction, deletes the former ledger directly, since the topic's property
    // does not list it.
    if (self->is_external && self->named != run->output.id) ledger_discard(self, self->named);
    if (self->cursor) self->named = run->output.id;
    self->kept = run->stream.end;
    self->has_needed_tombstone = run->cleanup.has_needed_tombstone;
    if (self->settled[0].arrived <= self->kept) self->settled[0] = self->settled[1];
    if (run->is_cleanup && self->cursor) self->summary = run->cleanup.summary;
    self->stats.removed = run->removed;
    self->stats.removed_total += run->removed;
    rt_log_info("broker",
                "compacted topic=%s ledger=%" PRId64 " entries=%" PRIu64 " bytes=%" PRIu64
                " keys=%" PRIu64 " removed=%" PRIu64 " passes=%u",
                self->feature.topic->full, run->output.id, run->output.entries, run->output.bytes,
                run->keys, run->removed, run->passes);
    broker_compaction_run_end(self, RT_OK, "");
}

static void cursor_properties_set(struct managed_cursor *cursor,
                                  const struct broker_compaction_run *run) {
    struct proto_ml_number numbers[NUMBERS_MAX + BROKER_CLEANUP_NUMBERS];
    struct broker_cleanup_summary former;
    size_t count, kept = 0;
    const struct proto_ml_number *old = managed_cursor_position_properties(cursor, &count);
    for (size_t i = 0; i < count && kept < NUMBERS_MAX - 1; i++) {
        if (!rt_bytes_equal(old[i].name, ledger_number) &&
            !broker_cleanup_number_read(&old[i], &former))
            numbers[kept++] = old[i];
    }
    numbers[kept++] = (struct proto_ml_number){ledger_number, run->output.id};
    if (run->is_cleanup) {
        broker_cleanup_numbers_write(&run->cleanup.summary, &numbers[kept]);
        kept += BROKER_CLEANUP_NUMBERS;
    }
    managed_cursor_set_position_properties(cursor, numbers, kept);
}

// Consumers get the new ledger from now on. The former one is deleted once the cursor names the new
// one on disk.
static void on_new_ledger_opened(struct broker_compacted_open *open, rt_err err) {
    struct broker_compaction *self = rt_container_of(open, struct broker_compaction, open);
    self->is_opening = false;
    if (!err && !self->cursor) {
        broker_compacted_drop(open->compacted);
        if (self->is_deleted) ledger_discard(self, self->run->output.id);
        err = RT_ECANCELED;
    }
    if (err) return broker_compaction_run_end(self, err, "The new ledger could not be opened");
    compacted_ledger_set(self, open->compacted);
    struct managed_cursor *cursor = self->cursor->cursor;
    self->is_storing = true;
    self->replaces_log = self->run->is_cleanup;
    cursor_properties_set(cursor, self->run);
    managed_cursor_pin_numbers(cursor);
    (void)broker_subscription_pass(self->cursor, self->run->stream.end);  // may be unchanged
    managed_cursor_flush(cursor, &self->op, on_cursor_stored);
    broker_topic_wake(self->feature.topic);
}

static void stats_add(struct broker_compaction_stats *stats,
                      const struct broker_compaction_run *run, uint64_t took_ns) {
    double seconds = (double)(took_ns + 1) / (double)RT_NS_PER_S;
    stats->read_rate = (double)run->read_bytes / seconds;
    stats->written_rate = (double)run->output.bytes / seconds;
    for (unsigned i = 0; i < BROKER_WRITE_TIMES; i++) stats->latency[i] += run->output.latency[i];
    stats->latency_us += run->output.latency_us;
}

void broker_compaction_adopt_output(struct broker_compaction *self) {
    struct broker_topic *topic = self->feature.topic;
    self->is_opening = true;
    broker_compacted_open(&topic->topics->storage->context, managed_ledger_spans(topic->log),
                          topic->account, &self->open, self->run->output.id, on_new_ledger_opened);
}

static void on_run_done(struct broker_compaction_run *run, rt_err err) {
    struct broker_topic *topic = run->stream.topic;
    struct broker_compaction *self = broker_compaction_of(topic);
    stats_add(&self->stats, run, rt_loop_now(topic->loop) - run->began_ns);
    if (err || run->output.id < 0) return broker_compaction_run_end(self, err, rt_err_text(err));
    broker_compaction_adopt_output(self);
}

// Like broker_cleanup_plan, by Pulsar's rules.
static rt_err run_plan(const struct broker_compaction *self, struct broker_compaction_run *run) {
    struct broker_topic *topic = self->feature.topic;
    uint64_t last = broker_topic_last_readable(topic);
    uint64_t done = broker_subscription_acks(self->cursor)->done;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    // Without a compacted ledger, starts at the log's beginning, which may still have keys of a
    // deleted one.
    if (!self->compacted) done = broker_ledger_list_first(spans);
    if (self->compacted && self->compacted->count) {  // an operator may have moved the cursor back
        uint64_t compacted = broker_ordinal_upto(spans, self->compacted->last);
        if (compacted > done) done = compacted;
    }
    uint64_t before_gap = managed_ledger_last_before_gap(topic->log);
    if (before_gap > done && before_gap <= broker_topic_slowest_durable(topic)) done = before_gap;
    run->stream.first = done + 1;
    run->stream.end = last;
    run->keeps_keyless = topic->settings.compacts_keyless;
    run->is_by_event_time = topic->settings.compacts_by_event_time;
    return done < last ? RT_OK : RT_ENOTFOUND;
}

// Handles a gap in the log, where thinning has dropped a ledger. A run must not read across it,
// because that ledger may have had a newer value or a tombstone for an earlier key. So the cursor
// skips the entries before the gap. A run begins after them once all subscriptions have passed
// them, or with cleanup.policy once they are trimmed.
static void run_end_at_log_gap(struct broker_compaction *self) {
    uint64_t last_before = managed_ledger_last_before_gap(self->feature.topic->log);
    (void)broker_subscription_pass(self->cursor, last_before);  // may be unchanged
    broker_compaction_run_end(self, RT_EBUSY,
                              "Ledgers behind an old message were deleted, so its ledger may have "
                              "replaced values. Acknowledge or skip that message first");
}

static void run_begin(struct broker_compaction *self) {
    struct broker_topic *topic = self->feature.topic;
    bool is_cleanup = broker_cleanup_is_on(topic);
    if (self->named >= 0 && !self->compacted)
        return broker_compaction_run_end(self, RT_EUNREACHABLE,
                                         "The former compacted ledger cannot be read");
    if (!is_cleanup && (self->replaces_log || self->is_scheduled))
        return broker_compaction_run_end(self, RT_ECANCELED,
                                         "The topic's cleanup.policy does not permit compaction");
    struct broker_compaction_run *run = RT_NEW(struct broker_compaction_run);
    rt_err err = is_cleanup ? broker_cleanup_plan(self, run) : run_plan(self, run);
    if (err) {
        rt_free(run);
        return broker_compaction_run_end(self, err == RT_ENOTFOUND ? RT_OK : err,
                                         "The offsets of the topic are not known yet");
    }
    if (managed_ledger_has_gap_from(topic->log, run->stream.first)) {
        rt_free(run);
        return run_end_at_log_gap(self);
    }
    self->run = run;
    run->stream.topic = topic;
    run->stream.cursor = self->cursor;
    if (self->compacted) run->stream.former = broker_compacted_hold(self->compacted);
    run->key_bytes_max = broker_compaction_key_bytes(topic->topics);
    run->has_partners = replication_has_peers(topic);
    memcpy(run->settled, self->settled, sizeof(run->settled));
    run->done = on_run_done;
    broker_compaction_run_begin(run);
}

static void on_cursor_created(struct broker_wait *wait, rt_err err) {
    struct broker_compaction *self = rt_container_of(wait, struct broker_compaction, wait);
    self->is_creating = false;
    if (err && self->is_due) {
        self->is_due = false;
        return broker_compaction_run_end(self, err, "The cursor __compaction could not be created");
    }
    run_begin_if_ready(self);
}

static void cursor_create(struct broker_compaction *self) {
    struct broker_topic *topic = self->feature.topic;
    if (self->cursor || self->is_creating || topic->state != BROKER_TOPIC_READY) return;
    self->is_creating = true;
    self->wait.done = on_cursor_created;
    broker_topic_subscribe(topic, rt_bytes_of(BROKER_COMPACTION_CURSOR),
                           broker_ledger_list_first(managed_ledger_spans(topic->log)), &self->wait);
}

static void on_replication_settled(struct broker_topic *topic,
                                   const struct replication_settled *settled) {
    struct broker_compaction *self = broker_compaction_of(topic);
    self->settling = NULL;
    if (settled) self->settled[1] = *settled;
    run_begin_if_ready(self);
}

// Begins the run that is due, when the cursor exists and nothing else is under way.
static void run_begin_if_ready(struct broker_compaction *self) {
    if (!self->is_due || self->is_creating || self->is_opening || self->is_cleaning ||
        self->settling)
        return;
    bool is_ready = self->feature.topic->state == BROKER_TOPIC_READY;
    if (is_ready && !self->cursor) return cursor_create(self);
    if (is_ready && !self->has_asked) {
        self->has_asked = true;
        self->settling = replication_settling_start(self->feature.topic, on_replication_settled);
        if (self->settling) return;
    }
    self->is_due = self->has_asked = false;
    if (!is_ready)
        return broker_compaction_run_end(self, RT_ECANCELED, "The topic is being closed");
    run_begin(self);
}

void broker_compaction_begin_turn(struct broker_compaction *self) {
    broker_topic_hold(self->feature.topic);
    self->is_due = true;
    run_begin_if_ready(self);
}

rt_err broker_compaction_start(struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY) return RT_EAGAIN;
    struct broker_compaction *self = compaction_ensure(topic);
    if (self->stats.status == BROKER_COMPACTION_RUNNING) return RT_EBUSY;
    self->stats.status = BROKER_COMPACTION_RUNNING;
    broker_compaction_queue(self);
    return RT_OK;
}

bool broker_compaction_is_due(const struct broker_topic *topic) {
    const struct broker_compaction *self = broker_compaction_of(topic);
    if (!is_compaction_enabled(topic) || topic->state != BROKER_TOPIC_READY) return false;
    if (self && self->stats.status == BROKER_COMPACTION_RUNNING) return false;
    if (broker_cleanup_is_on(topic) || (self && self->replaces_log)) return false;
    uint64_t bytes = self && self->cursor ? broker_stats_backlog_bytes(self->cursor)
                                          : managed_ledger_bytes_behind(topic->log, 0);
    return bytes > topic->settings.compaction_bytes;
}

// THE TOPIC'S LIFE

static void on_subscription_open(struct broker_subscription *subscription) {
    size_t count;
    if (!subscription->is_system) return;
    struct broker_compaction *self = compaction_ensure(subscription->topic);
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(subscription->cursor, &count);
    self->cursor = subscription;
    self->kept = broker_subscription_acks(subscription)->done;
    self->is_deleted = false;
    self->named = -1;
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(numbers[i].name, ledger_number)) self->named = numbers[i].value;
        self->replaces_log |= broker_cleanup_number_read(&numbers[i], &self->summary);
    }
    broker_compaction_follow_policy(self);
    if (self->named < 0) return;
    // After a crash of Geminga 0.4 or of Apache's broker, the cursor's record may name an outdated
    // ledger.
    managed_cursor_pin_numbers(subscription->cursor);
    current_ledger_open(self);
}

static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    struct broker_compaction *self = broker_compaction_of(subscription->topic);
    if (!self || self->cursor != subscription) return;
    deletes &= !subscription->topic->keeping;  // the compacted ledger may have the only copy
    self->cursor = NULL;
    self->is_deleted = deletes;
    if (self->run && !self->is_external) broker_compaction_run_cancel(self->run);
    if (!deletes) return;
    self->replaces_log = false;
    self->summary = (struct broker_cleanup_summary){0};
    compacted_ledger_set(self, NULL);
    ledger_discard(self, self->named);
    self->named = -1;
}

const char *broker_compaction_refusal_reason(const struct broker_subscription *subscription) {
    if (!subscription->is_system || !broker_compaction_replaces_log(subscription->topic))
        return NULL;
    return "The subscription __compaction has the only copy of compacted messages. Truncate the "
           "topic to delete them";
}

static bool reject_consumer(const struct broker_subscription *subscription,
                            const struct broker_consumer *consumer,
                            enum broker_subscription_type type, struct broker_refusal *refusal) {
    const char *why = broker_compaction_refusal_reason(subscription);
    (void)consumer;
    (void)type;
    if (why) *refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, why};
    return why != NULL;
}

// With a threshold the cursor exists from the beginning, so that nothing is trimmed from the log
// that no compaction has seen.
static void on_settings_change(struct broker_topic *topic) {
    struct broker_compaction *self = broker_compaction_of(topic);
    bool is_cleanup = broker_cleanup_is_on(topic);
    if (!self && !is_compaction_enabled(topic) && !is_cleanup &&
        !broker_compaction_ledgers(topic).size)
        return;
    if (!self) self = compaction_ensure(topic);
    if (is_compaction_enabled(topic)) cursor_create(self);
    if (self->run && self->run->is_cleanup &&
        !broker_cleanup_is_current(topic, &self->run->cleanup))
        broker_compaction_run_cancel(self->run);
    broker_compaction_follow_policy(self);
    if (!self->run && !self->is_due) leftover_ledgers_delete(self);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct broker_compaction *self = rt_container_of(feature, struct broker_compaction, feature);
    (void)deletes;
    rt_timer_cancel(&self->retry);
    broker_compaction_unqueue(self);
    if (self->settling) replication_settling_cancel(self->settling);
    if (self->run && !self->is_external) broker_compaction_run_cancel(self->run);
}

static void destroy(struct broker_feature *feature) {
    struct broker_compaction *self = rt_container_of(feature, struct broker_compaction, feature);
    assert(!self->run);
    rt_timer_cancel(&self->cleanup_check);
    rt_timer_cancel(&self->retry);
    compacted_ledger_set(self, NULL);
    rt_free(self);
}

// Keeps the entries that a run reads until the run ends, even those before the cursor. Until the
// moved cursor is stored, also keeps those after its former position, which the topic's next owner
// would need. If a topic with a threshold has no cursor because its creation failed, nothing is
// trimmed: the policies in __change_events have no other cursor.
static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct broker_compaction *self = rt_container_of(feature, struct broker_compaction, feature);
    if (!self->cursor && is_compaction_enabled(feature->topic)) {
        cursor_create(self);
        return false;
    }
    if (self->run && !self->is_external && self->run->stream.first <= *consumed)
        *consumed = self->run->stream.first - 1;
    if (self->is_storing && self->kept < *consumed) *consumed = self->kept;
    return true;
}

// `summary` and `kept` are those of the stored cursor.
static uint64_t last_discardable_entry(const struct broker_feature *feature) {
    const struct broker_compaction *self =
        rt_container_of(feature, const struct broker_compaction, feature);
    return self->compacted && self->summary.made_ms ? self->kept : 0;
}

const struct broker_feature_kind broker_feature_compaction = {
    .name = "compaction",
    .on_loop_start = broker_compaction_monitor_start,
    .on_loop_stop = broker_compaction_monitor_stop,
    .on_subscription_open = on_subscription_open,
    .before_subscription_close = before_subscription_close,
    .reject_consumer = reject_consumer,
    .on_settings_change = on_settings_change,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .limit_trim = limit_trim,
    .last_discardable_entry = last_discardable_entry,
    .is_dispatch_paused = broker_compaction_is_dispatch_paused,
    .override_read = broker_compaction_try_read};
