#include "broker/features/offload/offload.h"

#include <inttypes.h>
#include <string.h>

#include "broker/catalog/topic_policies/in_force.h"
#include "broker/features/offload/pressure.h"
#include "broker/features/offload/rules.h"
#include "broker/features/offsets/offsets.h"
#include "broker/storage/log/intent.h"
#include "broker/storage/log/loading_reads.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/offload/credentials.h"
#include "broker/storage/offload/custody.h"
#include "broker/storage/offload/custody_walk.h"
#include "broker/storage/offload/identities.h"
#include "broker/storage/offload/routes.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static struct broker_offload *offload_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct broker_offload, feature);
}

static int64_t now_ms(const struct broker_topic *topic) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(topic->loop)) / RT_NS_PER_MS);
}

// Whether bookies are filling up, and the topic may release ledgers to help them. The settings must
// be known.
static bool is_under_disk_pressure(const struct broker_offload *self) {
    const struct broker_topic *topic = self->feature.topic;
    return broker_pressure_is_high(topic->topics) &&
           broker_offload_release_plan(topic, self->settings, &(struct managed_release){0});
}

// RUNS

enum cause { CAUSE_THRESHOLD, CAUSE_OPERATOR, CAUSE_PRESSURE, CAUSE_LEFTOVERS };

struct topic_run {
    struct offload_run run;
    struct broker_offload *self;
    enum cause cause;
};

static void run_start_if_due(struct broker_offload *self);

static void failure_record(struct broker_offload *self, const struct offload_run *run, rt_err err) {
    struct broker_topic *topic = self->feature.topic;
    self->failure_ms = now_ms(topic);
    rt_free(self->failure);
    self->failure = rt_strdup(run->why.text[0] ? run->why.text : rt_err_text(err));
    if (!self->failures)
        rt_log_warn("offload",
                    "ledgers stay on the bookies until the next attempts succeed, which are not "
                    "logged before topic=%s ledger=%" PRId64 " err=%s: %s",
                    topic->full, run->failed_ledger, rt_err_name(err), run->why.text);
    self->next_ns = rt_loop_now(topic->loop) + rt_backoff_max_ns(RT_RETRY_RARE, ++self->failures);
}

static void success_record(struct broker_offload *self, const struct offload_run *run) {
    if (self->failures)
        rt_log_info("offload", "ledgers are offloaded again topic=%s", self->feature.topic->full);
    self->failures = 0;
    self->next_ns = 0;
    if (run->offloaded) self->success_ms = now_ms(self->feature.topic);
}

// RT_EBUSY does not count as a failure, since it ends soon after the start of the cluster.
static void cleanup_result_record(struct broker_offload *self, rt_err err) {
    self->is_clean = !err;
    if (err == RT_EBUSY) return;
    self->cleaning_failures = err ? self->cleaning_failures + 1 : 0;
    self->cleaning_ns =
        rt_loop_now(self->feature.topic->loop) +
        rt_retry_ns(self->feature.topic->loop, RT_RETRY_RARE, self->cleaning_failures);
}

static void request_result_record(struct broker_offload *self, const struct offload_run *run,
                                  rt_err err) {
    self->asked = err ? BROKER_OFFLOAD_ERROR : BROKER_OFFLOAD_SUCCESS;
    self->first_not = self->wanted;
    if (!err) return;
    self->error = rt_strdup(run->why.text[0] ? run->why.text : rt_err_text(err));
    if (run->failed_ledger >= 0)
        self->first_not = (struct proto_ml_position){run->failed_ledger, 0};
}

static void run_start(struct broker_offload *self, enum cause cause);

static void on_run_done(struct offload_run *run, rt_err err) {
    struct topic_run *own = rt_container_of(run, struct topic_run, run);
    struct broker_offload *self = own->self;
    struct broker_topic *topic = self->feature.topic;
    self->run = NULL;
    self->spare_attempt = run->spare_attempt;
    if (run->last_ledger >= 0) self->last_ledger = run->last_ledger;
    if (own->cause == CAUSE_OPERATOR) request_result_record(self, run, err);
    if (run->cleans) {
        cleanup_result_record(self, err);
    } else if (err) {
        self->is_clean = false;
        if (err != RT_ECANCELED) failure_record(self, run, err);
    } else {
        success_record(self, run);
    }
    if (run->offloaded) broker_offsets_on_offload(topic);
    rt_free(own);
    if (topic->state == BROKER_TOPIC_READY && self->starts_asked)
        run_start(self, CAUSE_OPERATOR);
    else
        run_start_if_due(self);
    broker_topic_drop(topic);
}

static void run_start(struct broker_offload *self, enum cause cause) {
    struct broker_topic *topic = self->feature.topic;
    struct topic_run *own = RT_NEW(struct topic_run);
    own->self = self;
    own->cause = cause;
    own->run = (struct offload_run){.context = &topic->topics->storage->context,
                                    .log = topic->log,
                                    .settings = self->settings,
                                    .password = topic->topics->options.recipe.password,
                                    .before = cause == CAUSE_PRESSURE ? INT64_MAX : -1,
                                    .cleans = cause == CAUSE_LEFTOVERS,
                                    .spare_attempt = self->spare_attempt,
                                    .done = on_run_done};
    self->run = own;
    self->checks_again = false;
    if (cause == CAUSE_OPERATOR) {
        own->run.before = self->wanted.ledger;
        self->starts_asked = false;
    }
    broker_topic_hold(topic);
    offload_run_start(&own->run);
    if (broker_offload_is_forbidden(topic)) offload_run_cancel(&own->run);
}

static bool may_offload(const struct broker_offload *self) {
    const struct broker_topic *topic = self->feature.topic;
    return topic->state == BROKER_TOPIC_READY && self->settings && *self->settings->driver &&
           !managed_ledger_is_shadow(topic->log) && !broker_topic_is_system(topic) &&
           !offload_custody_is_denied(topic->topics->storage->context.offload) &&
           !broker_offload_is_forbidden(topic);
}

// Starts a run if the thresholds select a ledger. Under pressure they select all closed ledgers,
// and the pause after failures does not grow.
static void run_start_if_due(struct broker_offload *self) {
    struct broker_topic *topic = self->feature.topic;
    static const struct offload_settings all = {.threshold_size = 0};
    if (self->run || !may_offload(self)) return;
    const bool is_early = is_under_disk_pressure(self);
    uint64_t next_ns = self->next_ns;
    if (is_early && next_ns)
        next_ns -=
            rt_backoff_max_ns(RT_RETRY_RARE, self->failures) - rt_backoff_max_ns(RT_RETRY_RARE, 1);
    if (rt_loop_now(topic->loop) >= next_ns &&
        offload_is_due(&topic->topics->storage->context, topic->log,
                       is_early ? &all : self->settings))
        run_start(self, is_early ? CAUSE_PRESSURE : CAUSE_THRESHOLD);
}

const char *broker_offload_failure(const struct broker_topic *topic) {
    struct broker_offload *self = broker_offload_of(topic);
    if (!self || !self->failures || !may_offload(self)) return NULL;
    const bool waits = self->run || is_under_disk_pressure(self) ||
                       offload_is_due(&topic->topics->storage->context, topic->log, self->settings);
    return waits ? self->failure : NULL;
}

// Deletes what interrupted attempts have left. There may be no further attempt after a crash, for
// example if an operator began the last one.
static void leftovers_clean_if_due(struct broker_offload *self) {
    const uint64_t now_ns = rt_loop_now(self->feature.topic->loop);
    if (self->run || self->is_clean || now_ns < self->next_ns || now_ns < self->cleaning_ns) return;
    if (may_offload(self) && offload_has_leftovers(self->feature.topic->log))
        run_start(self, CAUSE_LEFTOVERS);
}

static struct broker_offload *offload_ensure(struct broker_topic *topic);
static void settings_apply_cached(struct broker_offload *self);

rt_err broker_offload_start(struct broker_topic *topic, struct proto_ml_position until) {
    if (broker_topic_is_system(topic) || managed_ledger_is_shadow(topic->log))
        return RT_EUNSUPPORTED;
    if (broker_offload_is_forbidden(topic)) return RT_EACCESS;
    struct broker_offload *self = offload_ensure(topic);
    if (!self->settings) settings_apply_cached(self);
    if (!self->settings) return RT_EAGAIN;
    if (self->asked == BROKER_OFFLOAD_RUNNING) return RT_EBUSY;
    if (!*self->settings->driver) return RT_EUNSUPPORTED;
    rt_free(self->error);
    self->error = NULL;
    self->wanted = until;
    self->asked = BROKER_OFFLOAD_RUNNING;
    self->starts_asked = true;
    if (!self->run) run_start(self, CAUSE_OPERATOR);
    return RT_OK;
}

// DELETING LEDGERS FROM THE BOOKIES

struct topic_release {
    struct managed_release release;
    struct managed_op save;
    struct broker_offload *self;
};

static void bookie_copies_release_if_due(struct broker_offload *self);

// An error was logged, and the next round tries again. One release takes only some ledgers.
static void on_bookie_copies_released(struct managed_release *release, rt_err err) {
    struct topic_release *own = rt_container_of(release, struct topic_release, release);
    struct broker_offload *self = own->self;
    struct broker_topic *topic = self->feature.topic;
    bool is_full = release->released == sizeof(release->readable) / sizeof(release->readable[0]);
    self->release = NULL;
    rt_free(own);
    if (!err && is_full && topic->state == BROKER_TOPIC_READY) bookie_copies_release_if_due(self);
    broker_topic_drop(topic);
}

static bool has_offloaded_copy_on_bookies(const struct broker_topic *topic) {
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (info->ledgers[i].offload.complete && !info->ledgers[i].offload.bookkeeper_deleted)
            return true;
    }
    return false;
}

// Lowers `known` to the last entry in the feature's stored snapshot. The feature may take a newer
// snapshot, which helps next time. Returns false while the snapshot is not known.
static bool feature_limit_trim(struct broker_topic *topic, const struct broker_feature_kind *kind,
                               uint64_t *known) {
    struct broker_feature *feature = broker_feature_of(topic, kind);
    return !feature || kind->limit_trim(feature, known);
}

// Ledgers that the stored deduplication and idempotence snapshots do not cover stay on the bookies,
// because the topic's next owner replays them while producers wait.
static void bookie_copies_release(struct managed_op *op, rt_err err) {
    struct topic_release *own = rt_container_of(op, struct topic_release, save);
    struct broker_topic *topic = own->self->feature.topic;
    uint64_t known = broker_ledger_list_last(managed_ledger_spans(topic->log));
    if (topic->state != BROKER_TOPIC_READY ||
        !feature_limit_trim(topic, &broker_feature_dedup, &known) ||
        !feature_limit_trim(topic, &broker_feature_idempotence, &known) ||
        !broker_offload_release_plan(topic, own->self->settings, &own->release))
        return on_bookie_copies_released(&own->release, err);
    if (broker_pressure_is_high(topic->topics)) own->release.due_upto = UINT64_MAX;
    own->release.kept_from = known + 1;
    managed_ledger_release(topic->log, &own->release, on_bookie_copies_released);
}

static void bookie_copies_release_if_due(struct broker_offload *self) {
    struct broker_topic *topic = self->feature.topic;
    struct broker_feature *dedup = broker_feature_of(topic, &broker_feature_dedup);
    if (self->release || !self->settings || !has_offloaded_copy_on_bookies(topic) ||
        !broker_offload_release_plan(topic, self->settings, &(struct managed_release){0}))
        return;
    self->release = RT_NEW(struct topic_release);
    self->release->self = self;
    broker_topic_hold(topic);
    if (!dedup ||
        !dedup->kind->save_before_truncate(dedup, &self->release->save, bookie_copies_release))
        bookie_copies_release(&self->release->save, RT_OK);
}

static void settings_renew(struct broker_offload *self);

static void on_periodic_check(struct broker_feature *feature) {
    struct broker_offload *self = offload_of(feature);
    struct broker_topic *topic = feature->topic;
    // Nothing tells a shadow topic that the policies of its source have changed.
    if (managed_ledger_is_shadow(topic->log)) return settings_renew(self);
    run_start_if_due(self);
    leftovers_clean_if_due(self);
    bookie_copies_release_if_due(self);
}

// BOOKIES THAT FILL UP. A rollover does not help while the offload store is failing.

static void disk_pressure_relieve(struct broker_topic *topic) {
    const struct broker_pressure *pressure = broker_pressure_of(topic->topics);
    struct broker_offload *self = broker_offload_of(topic);
    if (!pressure->is_high) {
        if (self && self->run && self->run->cause == CAUSE_PRESSURE)
            offload_run_stop(&self->run->run);
        return;
    }
    if (managed_ledger_is_shadow(topic->log) || broker_topic_is_system(topic)) return;
    bool is_large = broker_offload_is_worth_a_rollover(topic, pressure->disk_bytes);
    if (!self && !is_large) return;
    self = offload_ensure(topic);
    if (!self->settings) return settings_renew(self);
    if (is_large && !self->failures && may_offload(self) && is_under_disk_pressure(self))
        managed_ledger_roll(topic->log);
    run_start_if_due(self);
    bookie_copies_release_if_due(self);
}

static void on_loop_start(struct broker_topics *topics) {
    broker_pressure_start(topics, disk_pressure_relieve);
}

static bool record_has_offload_driver(struct rt_bytes record) {
    static const char member[] = "managedLedgerOffloadDriver";
    return record.size && memmem(record.data, record.size, member, strlen(member));
}

// The settings of a topic are not read before it has a closed ledger.
static void disk_pressure_watch_if_needed(const struct broker_topic *topic) {
    const struct broker_pressure *pressure = broker_pressure_of(topic->topics);
    struct rt_bytes space = broker_name_namespace(&topic->name);
    if (!pressure || pressure->is_watching) return;
    if (record_has_offload_driver(broker_namespace_record(&topic->topics->spaces, space)) ||
        (topic->overrides && record_has_offload_driver(rt_buf_bytes(topic->overrides))))
        broker_pressure_watch(topic->topics);
}

// PLACES

static void folder_custody_update(struct broker_offload *self) {
    struct broker_topic *topic = self->feature.topic;
    if (self->identified == self->settings) return;
    self->identified = self->settings;
    struct rt_arena arena = {0};
    const struct proto_ml_info places = managed_ledger_places(topic->log, &arena);
    offload_custody_follow_rows(topic->topics->storage->context.offload, self->settings, &places);
    if (offload_folder_is_inherited(self->settings, &places))
        offload_folder_adopt(topic->topics->storage->context.offload, self->settings, true);
    rt_arena_fini(&arena);
}

// SETTINGS of the topic, its namespace and the broker. A shadow topic has those of its source.

static void settings_read(struct broker_offload *self);

// Returns the name of the topic whose ledgers these are. It borrows from the topic or from `full`.
static struct broker_name ledger_owner_topic_name(const struct broker_topic *topic,
                                                  struct rt_buf *full) {
    struct broker_name name;
    if (!managed_ledger_is_shadow(topic->log)) return topic->name;
    broker_name_complete(managed_ledger_property(topic->log, BROKER_SHADOW_SOURCE), full);
    return broker_name_parse(rt_buf_bytes(full), &name) ? topic->name : name;
}

static json_t *overrides_parse(const struct broker_offload *self) {
    const struct broker_topic *topic = self->feature.topic;
    json_t *record = NULL;
    if (managed_ledger_is_shadow(topic->log)) return json_incref(self->source_policies);
    // An invalid record was logged already, when the topic's policies were read.
    if (topic->overrides && rt_json_parse(rt_buf_bytes(topic->overrides), &record, NULL))
        return NULL;
    return record;
}

static void intent_policy_set(const struct broker_topic *topic, const json_t *policy) {
    struct rt_buf text = {0};
    if (offload_policy_has_credentials(policy)) rt_json_print(policy, &text);
    managed_intent_policy_set(topic->log, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void settings_apply(struct broker_offload *self, struct rt_bytes space_record) {
    struct broker_topic *topic = self->feature.topic;
    struct rt_buf full = {0};
    json_t *own = overrides_parse(self), *record = NULL;
    if (rt_json_parse(space_record, &record, NULL)) record = NULL;
    json_t *policy = broker_offload_policy_complete(topic, json_object_get(own, "offloadPolicies"));
    const struct offload_layers layers = {
        .topic = policy, .space = record, .tenant = ledger_owner_topic_name(topic, &full).tenant};
    self->settings = offload_settings_of(topic->topics->storage->context.offload, &layers);
    // During the topic's load, reads prefer the bookies, since producers wait for them.
    managed_ledger_set_offload(topic->log, self->settings,
                               self->settings->prefers_bookies ||
                                   topic->state == BROKER_TOPIC_LOADING);
    intent_policy_set(topic, policy);
    folder_custody_update(self);
    rt_buf_fini(&full);
    json_decref(policy);
    json_decref(own);
    json_decref(record);
}

// Uses the namespace's cached policies if an operator starts an offload before the first rollover,
// which is when the settings are normally read.
static void settings_apply_cached(struct broker_offload *self) {
    const struct broker_topic *topic = self->feature.topic;
    struct rt_bytes space = broker_name_namespace(&topic->name);
    struct rt_bytes record = broker_namespace_record(&topic->topics->spaces, space);
    if (record.size) settings_apply(self, record);
}

static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct broker_offload *self = rt_container_of(wait, struct broker_offload, space);
    struct broker_topic *topic = self->feature.topic;
    bool reads_again = self->reads_again;
    self->is_reading = self->reads_again = false;
    if (!err && topic->log) settings_apply(self, rt_buf_bytes(&space->record));
    if (topic->log) managed_ledger_pause_tiered(topic->log, false);
    if (reads_again) settings_read(self);
    if (self->checks_again) run_start_if_due(self);
    broker_topic_drop(topic);
}

static void settings_read(struct broker_offload *self) {
    struct broker_topic *topic = self->feature.topic;
    struct rt_buf full = {0};
    self->reads_again = self->is_reading;
    if (self->is_reading) return;
    const struct broker_name name = ledger_owner_topic_name(topic, &full);
    self->is_reading = true;
    self->space.done = on_namespace_read;
    broker_topic_hold(topic);
    broker_namespace_get(&topic->topics->spaces, name.tenant, name.space, &self->space);
    rt_buf_fini(&full);
}

// Does not hold the topic, because __change_events may open only after the topic has closed.
struct source_reading {
    struct topic_policies_ask ask;
    struct broker_offload *self;  // NULL: the topic was closed
};

static void on_source_policies_read(struct topic_policies_ask *ask, rt_err err) {
    struct source_reading *reading = rt_container_of(ask, struct source_reading, ask);
    struct broker_offload *self = reading->self;
    json_t *record = NULL;
    if (!err && ask->record.size) err = rt_json_parse(rt_buf_bytes(&ask->record), &record, NULL);
    rt_buf_fini(&ask->record);
    rt_free(reading);
    if (self) self->source_reading = NULL;
    if (!self || err || self->feature.topic->state == BROKER_TOPIC_CLOSING)
        return json_decref(record);
    json_decref(self->source_policies);
    self->source_policies = record;
    settings_read(self);
}

static void settings_renew(struct broker_offload *self) {
    struct broker_topic *topic = self->feature.topic;
    struct rt_buf full = {0};
    settings_read(self);
    if (!managed_ledger_is_shadow(topic->log) || !topic->topics->policies || self->source_reading)
        return;
    const struct broker_name source = ledger_owner_topic_name(topic, &full);
    self->source_reading = RT_NEW(struct source_reading);
    *self->source_reading =
        (struct source_reading){.ask = {.done = on_source_policies_read}, .self = self};
    topic_policies_get_in_force(topic->topics->policies, topic->loop, &source,
                                &self->source_reading->ask);
    rt_buf_fini(&full);
}

// LIFE OF A TOPIC

struct broker_offload *broker_offload_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_offload);
    return feature ? offload_of(feature) : NULL;
}

static struct broker_offload *offload_ensure(struct broker_topic *topic) {
    struct broker_offload *self = broker_offload_of(topic);
    if (self) return self;
    self = RT_NEW(struct broker_offload);
    self->first_not = (struct proto_ml_position){-1, -1};
    broker_feature_add(topic, &self->feature, &broker_feature_offload);
    return self;
}

// Loading waits for the settings if the topic has offloaded ledgers, because these may be read
// next.
static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    bool is_needed =
        managed_ledger_is_shadow(topic->log) || managed_ledger_directory(topic->log)->count;
    (void)has_cursor;
    for (size_t i = 0; i < info->ledger_count; i++) is_needed |= info->ledgers[i].has_offload;
    if (!is_needed) return;
    managed_ledger_pause_tiered(topic->log, true);
    settings_renew(offload_ensure(topic));
}

// A topic that was loaded again or terminated has closed its last ledger without creating another.
static bool has_closed_ledger(const struct broker_topic *topic) {
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    return info->ledger_count > 1 || (info->ledger_count && info->ledgers[0].closed_ms);
}

static void on_settings_change(struct broker_topic *topic) {
    bool is_needed = topic->name.is_persistent && has_closed_ledger(topic);
    struct broker_offload *self = is_needed ? offload_ensure(topic) : broker_offload_of(topic);
    if (topic->name.is_persistent) disk_pressure_watch_if_needed(topic);
    if (self && self->run && broker_offload_is_forbidden(topic))
        offload_run_cancel(&self->run->run);
    if (self) settings_renew(self);
}

static void on_ledger_rollover(struct broker_topic *topic) {
    struct broker_offload *self = offload_ensure(topic);
    self->checks_again = true;
    if (self->settings)
        run_start_if_due(self);
    else
        settings_read(self);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct broker_offload *self = offload_of(feature);
    (void)deletes;
    if (self->run) offload_run_cancel(&self->run->run);
    if (self->release) managed_ledger_release_stop(&self->release->release);
    managed_ledger_leave_tiered(feature->topic->log);
}

static void destroy(struct broker_feature *feature) {
    struct broker_offload *self = offload_of(feature);
    if (self->source_reading) self->source_reading->self = NULL;
    json_decref(self->source_policies);
    rt_free(self->failure);
    rt_free(self->error);
    rt_free(self);
}

const struct broker_feature_kind broker_feature_offload = {
    .name = "offload",
    .on_loop_start = on_loop_start,
    .on_loop_stop = broker_pressure_stop,
    .on_topic_load = on_topic_load,
    .on_settings_change = on_settings_change,
    .on_ledger_rollover = on_ledger_rollover,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
};
