#include "broker/http/cluster/strain.h"

#include "broker/features/queues/shared/stats.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/http/call/fields.h"
#include "broker/http/call/http_server.h"
#include "broker/http/cluster/protection.h"
#include "broker/storage/log/managed_stats.h"
#include "runtime/machine.h"
#include "runtime/mem.h"
#include "runtime/metrics/metrics.h"
#include "runtime/metrics/scarcity.h"

enum { SAMPLE_S = 5, QUOTA_NEAR = 90 };  // the last in percent

// A signal is active while its counter rises, or while its gauge is above 0 or nearly at `limit`.
static const struct signal {
    const char *name, *metric, *limit;
    bool is_counter;
} signals[] = {
    {"memoryFull", "geminga_memory_budget_used_bytes", "geminga_memory_budget_limit_bytes", false},
    {"amqpBlocked", "geminga_amqp_blocked_connections", NULL, false},
    {"amqpRefused", "geminga_amqp_messages_refused_total", NULL, true},
    {"amqpDeadLetters", "geminga_amqp_dead_letter_failures_total", NULL, true},
    {"mqttUnstored", "geminga_mqtt_messages_unstored_total", NULL, true},
    {"mqttDroppedFull", "geminga_mqtt_dropped_full_total", NULL, true},
    {"mqttDroppedLarge", "geminga_mqtt_dropped_too_large_total", NULL, true},
};
enum { SIGNALS = sizeof(signals) / sizeof(signals[0]) };

struct course {
    int64_t value;       // at the last sample
    uint64_t samples;    // the latest ones in a row at which the signal was active
    uint64_t active_ns;  // the last such sample; 0: there was none
};

struct admin_strain {
    struct rt_loop *loop;
    struct rt_metrics *metrics;
    struct rt_timer timer;
    struct course courses[SIGNALS];
};

static int64_t percent_of(int64_t used, int64_t limit) {
    return limit > 0 ? (int64_t)(100 * (double)used / (double)limit) : 0;
}

static void signal_sample(struct admin_strain *self, const struct signal *signal,
                          struct course *course) {
    int64_t value = rt_metrics_sum(self->metrics, signal->metric);
    if (signal->limit) value = percent_of(value, rt_metrics_sum(self->metrics, signal->limit));
    const bool is_active = signal->is_counter ? value > course->value
                           : signal->limit    ? value >= RT_MEMORY_FULL_PERCENT
                                              : value > 0;
    course->value = value;
    course->samples = is_active ? course->samples + 1 : 0;
    if (is_active) course->active_ns = rt_loop_now(self->loop);
}

static void on_sample_due(struct rt_timer *timer) {
    struct admin_strain *self = rt_container_of(timer, struct admin_strain, timer);
    for (size_t i = 0; i < SIGNALS; i++) signal_sample(self, &signals[i], &self->courses[i]);
    rt_timer_after(timer, SAMPLE_S * RT_NS_PER_S);
}

void admin_strain_open(struct broker_admin *admin) {
    struct rt_metrics *metrics = rt_loop_machine(admin->loop)->metrics;
    if (!metrics) return;
    struct admin_strain *self = admin->strain = RT_NEW(struct admin_strain);
    self->loop = admin->loop;
    self->metrics = metrics;
    rt_timer_init(&self->timer, self->loop, on_sample_due, "admin.strain");
    rt_timer_after(&self->timer, SAMPLE_S * RT_NS_PER_S);
}

void admin_strain_close(struct broker_admin *admin) {
    if (!admin->strain) return;
    rt_timer_cancel(&admin->strain->timer);
    rt_free(admin->strain);
    admin->strain = NULL;
}

// Counts file descriptors only here, when a view is requested, because on old kernels that takes
// time for each of them.
void admin_strain_describe(const struct broker_admin *admin, json_t *view) {
    const struct admin_strain *self = admin->strain;
    if (!self) return;
    const int64_t files = percent_of(rt_metrics_sum(self->metrics, "process_open_fds"),
                                     rt_metrics_sum(self->metrics, "process_max_fds"));
    if (files >= RT_FILES_FULL_PERCENT)
        json_object_set_new(view, "filesFull", json_pack("{s:I}", "count", (json_int_t)files));
    for (size_t i = 0; i < SIGNALS; i++) {
        const struct course *course = &self->courses[i];
        if (!course->active_ns) continue;
        json_t *member = json_object();
        field_int(member, "count", course->value > 0 ? (uint64_t)course->value : 0);
        field_int(member, "seconds", course->samples ? (course->samples - 1) * SAMPLE_S : 0);
        field_int(member, "secondsAgo",
                  (rt_loop_now(self->loop) - course->active_ns) / RT_NS_PER_S);
        json_object_set_new(view, signals[i].name, member);
    }
}

// TOPICS

// Returns whether the topic's backlog is near its quota but has not reached it. A topic that
// refuses producers has a finding of its own.
static bool is_near_quota(const struct broker_topic *topic) {
    const int64_t quota = topic->settings.quota_bytes;
    if (quota <= 0 || topic->settings.ignores_quotas || broker_topic_is_system(topic)) return false;
    const uint64_t bytes =
        managed_ledger_bytes_behind(topic->log, broker_topic_slowest_durable(topic));
    return percent_of((int64_t)bytes, quota) >= QUOTA_NEAR && !broker_backlog_limit_reached(topic);
}

void admin_strain_add_topic(json_t *view, const struct broker_topic *topic) {
    struct broker_feature_stats stats;
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return;
    if (is_near_quota(topic)) admin_view_count_topic(view, "nearQuota", topic);
    if (!broker_feature_stats_collect(topic, NULL, &stats)) return;
    if (stats.values[BROKER_STAT_HALF_PARKED]) admin_view_count_topic(view, "parkedHalves", topic);
    if (stats.values[BROKER_STAT_HALF_STUCK]) admin_view_count_topic(view, "stuckHalves", topic);
    if (stats.values[BROKER_STAT_SCHEDULED_STUCK])
        admin_view_count_topic(view, "stuckDelays", topic);
}
