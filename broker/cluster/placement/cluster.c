#include "broker/cluster/placement/cluster.h"

#include <string.h>

#include "broker/cluster/placement/restarts.h"
#include "broker/cluster/placement/weights.h"
#include "broker/cluster/placement/work.h"

// A bundle's pending assignment (promise) expires after this time, because the broker may have
// refused the bundle.
#define PROMISE_NS (UINT64_C(30) * 1000000000)

const char *const broker_load_resources[BROKER_LOAD_RESOURCES] = {"cpu", "memory", "directMemory",
                                                                  "bandwidthIn", "bandwidthOut"};

// AMOUNTS

double broker_load_messages(const struct broker_load_traffic *traffic) {
    return traffic->messages_in + traffic->messages_out;
}

double broker_load_bytes(const struct broker_load_traffic *traffic) {
    return traffic->bytes_in + traffic->bytes_out;
}

static void mean_update(double *mean, double samples, double value) {
    *mean = ((samples - 1) * *mean + value) / samples;
}

void broker_load_mean_add(struct broker_load_mean *mean, unsigned samples_max,
                          const struct broker_load_traffic *traffic) {
    if (mean->samples < samples_max) mean->samples++;
    mean_update(&mean->traffic.messages_in, mean->samples, traffic->messages_in);
    mean_update(&mean->traffic.messages_out, mean->samples, traffic->messages_out);
    mean_update(&mean->traffic.bytes_in, mean->samples, traffic->bytes_in);
    mean_update(&mean->traffic.bytes_out, mean->samples, traffic->bytes_out);
}

double broker_load_bundle_rate(const struct broker_load_bundle *bundle) {
    enum { UNKNOWN_RATE = 100 };
    return bundle->usual.samples ? broker_load_messages(&bundle->usual.traffic) : UNKNOWN_RATE;
}

double broker_load_usage_of(const struct broker_load_usage *usage,
                            const struct broker_load_settings *settings) {
    double most = 0;
    for (unsigned i = 0; i < BROKER_LOAD_RESOURCES; i++) {
        bool is_known = usage[i].limit > 0;
        double share = is_known ? usage[i].used / usage[i].limit * settings->weights[i] : 0;
        if (share > most) most = share;
    }
    return most;
}

double broker_load_usage(const struct broker_load_member *member,
                         const struct broker_load_settings *settings) {
    return broker_load_usage_of(member->usage, settings);
}

// BROKERS AND BUNDLES

struct broker_load_member *broker_load_member_find(const struct broker_load_cluster *cluster,
                                                   const char *id) {
    struct broker_load_member *member = NULL;
    HASH_FIND_STR(cluster->members, id, member);
    return member;
}

static struct broker_load_member *member_ensure(struct broker_load_cluster *cluster,
                                                const char *id) {
    struct broker_load_member *member = broker_load_member_find(cluster, id);
    if (member) return member;
    member = rt_alloc_zero(1, sizeof(*member) + strlen(id) + 1);
    memcpy(member->id, id, strlen(id));
    HASH_ADD_STR(cluster->members, id, member);
    broker_load_restarts_restore(cluster, member);
    return member;
}

void broker_load_cluster_join(struct broker_load_cluster *cluster, const char *id) {
    (void)member_ensure(cluster, id);
}

static struct broker_load_bundle *bundle_find(const struct broker_load_cluster *cluster,
                                              const char *name) {
    struct broker_load_bundle *bundle = NULL;
    HASH_FIND_STR(cluster->bundles, name, bundle);
    return bundle;
}

void broker_load_space_set_group(struct broker_load_space *space, const char *group) {
    rt_free(space->group);
    space->group = group && *group ? rt_strdup(group) : NULL;
    space->is_group_read = true;
}

static struct broker_load_space *namespace_ensure(struct broker_load_cluster *cluster,
                                                  const char *name, size_t size) {
    struct broker_load_space *space = NULL;
    HASH_FIND(hh, cluster->spaces, name, size, space);
    if (space) return space;
    space = rt_alloc_zero(1, sizeof(*space) + size + 1);
    memcpy(space->name, name, size);
    rt_list_init(&space->bundles);
    HASH_ADD(hh, cluster->spaces, name[0], size, space);
    return space;
}

static void bundle_unlink_from_namespace(struct broker_load_cluster *cluster,
                                         struct broker_load_bundle *bundle) {
    struct broker_load_space *space = bundle->space;
    rt_list_remove(&bundle->sibling);
    if (!rt_list_is_empty(&space->bundles)) return;
    HASH_DEL(cluster->spaces, space);
    rt_free(space->group);
    rt_free(space);
}

struct broker_load_bundle *broker_load_bundle_get(struct broker_load_cluster *cluster,
                                                  const char *name) {
    struct broker_load_bundle *bundle = bundle_find(cluster, name);
    const char *range = strrchr(name, '/');
    if (bundle) return bundle;
    bundle = rt_alloc_zero(1, sizeof(*bundle) + strlen(name) + 1);
    memcpy(bundle->name, name, strlen(name));
    bundle->namespace_size = range ? (size_t)(range - name) : strlen(name);
    bundle->space = namespace_ensure(cluster, name, bundle->namespace_size);
    rt_list_push_back(&bundle->space->bundles, &bundle->sibling);
    HASH_ADD_STR(cluster->bundles, name, bundle);
    return bundle;
}

static void bundle_free(struct broker_load_cluster *cluster, struct broker_load_bundle *bundle) {
    bundle_unlink_from_namespace(cluster, bundle);
    HASH_DEL(cluster->bundles, bundle);
    rt_free(bundle);
}

static void bundle_set_broker(struct broker_load_bundle *bundle, struct broker_load_member *at,
                              uint64_t now_ns) {
    if (bundle->at != at && bundle->is_reported) bundle->arrived_ns = now_ns;
    bundle->at = at;
}

void broker_load_bundle_promise(struct broker_load_bundle *bundle, struct broker_load_member *to,
                                uint64_t now_ns) {
    bundle_set_broker(bundle, to, now_ns);
    bundle->is_promised = true;
    bundle->promised_ns = now_ns;
}

void broker_load_bundle_unassign(struct broker_load_bundle *bundle, uint64_t now_ns) {
    bundle->at = NULL;
    bundle->is_promised = false;
    bundle->free_since_ns = now_ns;
}

void broker_load_cluster_leave(struct broker_load_cluster *cluster, const char *id,
                               uint64_t now_ns) {
    struct broker_load_member *member = broker_load_member_find(cluster, id);
    struct broker_load_bundle *bundle, *next;
    if (!member) return;
    HASH_ITER (hh, cluster->bundles, bundle, next) {
        if (bundle->at == member) broker_load_bundle_unassign(bundle, now_ns);
        if (bundle->holder != member) continue;
        bundle->holder = NULL;
        bundle->moved_ns = 0;
    }
    broker_load_restarts_record(cluster, member, now_ns);
    HASH_DEL(cluster->members, member);
    rt_free(member);
}

void broker_load_cluster_forget_unowned(struct broker_load_cluster *cluster, uint64_t before_ns) {
    struct broker_load_bundle *bundle, *next;
    HASH_ITER (hh, cluster->bundles, bundle, next) {
        if (!bundle->at && bundle->free_since_ns < before_ns) bundle_free(cluster, bundle);
    }
}

void broker_load_cluster_fini(struct broker_load_cluster *cluster) {
    struct broker_load_member *member, *next_member;
    struct broker_load_bundle *bundle, *next_bundle;
    HASH_ITER (hh, cluster->bundles, bundle, next_bundle) bundle_free(cluster, bundle);
    HASH_ITER (hh, cluster->members, member, next_member) {
        HASH_DEL(cluster->members, member);
        rt_free(member);
    }
    broker_load_restarts_fini(cluster);
}

// READING REPORTS

static double number_of(const json_t *object, const char *name) {
    double value = json_number_value(json_object_get(object, name));
    return value > 0 ? value : 0;  // also false for NaN
}

void broker_load_traffic_read(const json_t *object, struct broker_load_traffic *traffic) {
    *traffic = (struct broker_load_traffic){
        number_of(object, "msgRateIn"), number_of(object, "msgRateOut"),
        number_of(object, "msgThroughputIn"), number_of(object, "msgThroughputOut")};
}

// Called when a broker reports a bundle, which may have been promised to another broker after the
// report was written.
static void bundle_record_reported(struct broker_load_bundle *bundle, struct broker_load_member *at,
                                   uint64_t now_ns) {
    bool is_elsewhere = bundle->is_promised && bundle->at != at;
    bundle->seen_by = at;
    if (is_elsewhere && now_ns - bundle->promised_ns < PROMISE_NS) return;
    // Records the move even if another broker made it as the leader, so that the bundle is not
    // moved again too soon.
    if (bundle->at != at && (bundle->at || bundle->was_given_up)) {
        bundle->moved_ns = now_ns;
        bundle->holder = at;
    }
    if (bundle->is_promised && bundle->at == at && bundle->holder == at) at->retries = 0;
    bundle_set_broker(bundle, at, now_ns);
    bundle->was_given_up = bundle->is_promised = bundle->is_expected = false;
}

static void bundle_sample(struct broker_load_bundle *bundle) {
    broker_load_mean_add(&bundle->recent, BROKER_LOAD_SHORT, &bundle->stats.traffic);
    broker_load_mean_add(&bundle->usual, BROKER_LOAD_LONG, &bundle->stats.traffic);
}

void broker_load_cluster_sample(struct broker_load_cluster *cluster) {
    for (struct broker_load_bundle *bundle = cluster->bundles; bundle; bundle = bundle->hh.next) {
        if (bundle->at && bundle->is_reported) bundle_sample(bundle);
    }
}

// Reads a bundle's work and its cuts, up to the first cut that is out of order.
static void work_and_cuts_read(const json_t *object, struct broker_load_stats *stats) {
    const json_t *cuts = json_object_get(object, BROKER_LOAD_CUTS_FIELD);
    json_int_t last_at = 0, last_below = 0;
    stats->work = json_object_get(object, BROKER_LOAD_WORK_FIELD)
                      ? number_of(object, BROKER_LOAD_WORK_FIELD)
                      : broker_load_work(broker_load_messages(&stats->traffic),
                                         broker_load_bytes(&stats->traffic));
    for (stats->cut_count = 0; stats->cut_count < BROKER_LOAD_CUTS; stats->cut_count++) {
        const json_t *cut = json_array_get(cuts, stats->cut_count);
        json_int_t at = json_integer_value(json_array_get(cut, 0));
        json_int_t below = json_integer_value(json_array_get(cut, 1));
        if (at <= last_at || at >= UINT32_MAX || below < last_below || below > 1000) return;
        stats->cuts[stats->cut_count] = (struct broker_load_cut){(uint32_t)at, (float)below / 1000};
        last_at = at;
        last_below = below;
    }
}

static void stats_apply(struct broker_load_cluster *cluster, struct broker_load_member *member,
                        const json_t *all, uint64_t now_ns) {
    const char *name;
    const json_t *stats;
    json_object_foreach((json_t *)all, name, stats) {
        struct broker_load_bundle *bundle = bundle_find(cluster, name);
        if (!bundle || bundle->at != member || bundle->is_promised) continue;
        broker_load_traffic_read(stats, &bundle->stats.traffic);
        bundle->stats.topics = (uint64_t)number_of(stats, "topics");
        bundle->stats.producers = (uint64_t)number_of(stats, "producerCount");
        bundle->stats.consumers = (uint64_t)number_of(stats, "consumerCount");
        work_and_cuts_read(stats, &bundle->stats);
        broker_load_bundle_weigh(bundle, now_ns);
        bundle->is_reported = true;
        if (!bundle->usual.samples) bundle_sample(bundle);
    }
}

void broker_load_usage_read(const json_t *report,
                            struct broker_load_usage usage[BROKER_LOAD_RESOURCES]) {
    for (unsigned i = 0; i < BROKER_LOAD_RESOURCES; i++) {
        const json_t *own = json_object_get(report, broker_load_resources[i]);
        usage[i] = (struct broker_load_usage){number_of(own, "usage"), number_of(own, "limit")};
    }
}

void broker_load_cluster_apply_report(struct broker_load_cluster *cluster, const char *id,
                                      const json_t *report, uint64_t now_ns) {
    struct broker_load_member *member = member_ensure(cluster, id);
    const json_t *names = json_object_get(report, "bundles");
    struct broker_load_bundle *bundle, *next;
    broker_load_usage_read(report, member->usage);
    broker_load_traffic_read(report, &member->traffic);
    member->topics = (uint64_t)number_of(report, "numTopics");
    member->reported_ms = (uint64_t)number_of(report, "lastUpdate");
    if (member->reported_ms && !member->started_ns) member->started_ns = now_ns;
    broker_load_restarts_tick(cluster, now_ns);
    broker_load_weight_set(&member->pinned, number_of(report, BROKER_LOAD_PINNED_FIELD));
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (name) bundle_record_reported(broker_load_bundle_get(cluster, name), member, now_ns);
    }
    // The remaining bundles of this broker are not in the report: it has given them up.
    HASH_ITER (hh, cluster->bundles, bundle, next) {
        bool is_kept = bundle->is_promised && now_ns - bundle->promised_ns < PROMISE_NS;
        bool is_seen = bundle->seen_by == member;
        bundle->seen_by = NULL;
        if (bundle->at != member || is_kept || is_seen) continue;
        broker_load_bundle_unassign(bundle, now_ns);
        bundle->was_given_up = true;
    }
    stats_apply(cluster, member, json_object_get(report, "lastStats"), now_ns);
}

// WRITING REPORTS

void broker_load_totals_add(struct broker_load_totals *totals,
                            const struct broker_load_stats *stats) {
    totals->messages += broker_load_messages(&stats->traffic);
    totals->bytes += broker_load_bytes(&stats->traffic);
    totals->bundles++;
    totals->topics += (double)stats->topics;
    totals->work += stats->work;
}

static bool has_changed(double before, double now, double part) {
    double change = now > before ? now - before : before - now;
    return change > part * before;
}

bool broker_load_report_is_due(const struct broker_load_settings *settings,
                               const struct broker_load_totals *last,
                               const struct broker_load_totals *now) {
    enum { LITTLE_WORK = 20 };  // is added, so that single messages cause no report
    double part = settings->report_change, usage = now->usage - last->usage;
    return now->at_ns - last->at_ns > settings->report_ns_max || usage > part || usage < -part ||
           has_changed(last->messages, now->messages, part) ||
           has_changed(last->bytes, now->bytes, part) ||
           has_changed(last->bundles, now->bundles, part) ||
           has_changed(last->topics, now->topics, part) ||
           has_changed(last->work + LITTLE_WORK, now->work + LITTLE_WORK, part);
}

static void traffic_add(json_t *object, const struct broker_load_traffic *traffic) {
    json_object_set_new(object, "msgRateIn", json_real(traffic->messages_in));
    json_object_set_new(object, "msgThroughputIn", json_real(traffic->bytes_in));
    json_object_set_new(object, "msgRateOut", json_real(traffic->messages_out));
    json_object_set_new(object, "msgThroughputOut", json_real(traffic->bytes_out));
}

static void work_and_cuts_write(json_t *object, const struct broker_load_stats *stats) {
    json_object_set_new(object, BROKER_LOAD_WORK_FIELD, json_real(stats->work));
    if (!stats->cut_count) return;
    json_t *cuts = json_array();
    for (unsigned i = 0; i < stats->cut_count; i++)
        json_array_append_new(cuts, json_pack("[I, i]", (json_int_t)stats->cuts[i].at,
                                              (int)(stats->cuts[i].below * 1000)));
    json_object_set_new(object, BROKER_LOAD_CUTS_FIELD, cuts);
}

static json_t *stats_json(const struct broker_load_stats *stats) {
    json_t *object = json_object();
    traffic_add(object, &stats->traffic);
    json_object_set_new(object, "consumerCount", json_integer((json_int_t)stats->consumers));
    json_object_set_new(object, "producerCount", json_integer((json_int_t)stats->producers));
    json_object_set_new(object, "topics", json_integer((json_int_t)stats->topics));
    json_object_set_new(object, "cacheSize", json_integer(0));
    work_and_cuts_write(object, stats);
    return object;
}

static void stats_sum(struct broker_load_stats *sum, const struct broker_load_stats *stats) {
    sum->traffic.messages_in += stats->traffic.messages_in;
    sum->traffic.messages_out += stats->traffic.messages_out;
    sum->traffic.bytes_in += stats->traffic.bytes_in;
    sum->traffic.bytes_out += stats->traffic.bytes_out;
    sum->topics += stats->topics;
    sum->producers += stats->producers;
    sum->consumers += stats->consumers;
}

void broker_load_report_add(json_t *report, const struct broker_load_usage *usage,
                            const char *const *names, const struct broker_load_stats *stats,
                            size_t count) {
    struct broker_load_stats sum = {0};
    json_t *all = json_object();
    for (unsigned i = 0; i < BROKER_LOAD_RESOURCES; i++)
        json_object_set_new(
            report, broker_load_resources[i],
            json_pack("{s:f, s:f}", "usage", usage[i].used, "limit", usage[i].limit));
    for (size_t i = 0; i < count; i++) {
        json_object_set_new(all, names[i], stats_json(&stats[i]));
        stats_sum(&sum, &stats[i]);
    }
    json_object_set_new(report, "lastStats", all);
    traffic_add(report, &sum.traffic);
    json_object_set_new(report, "numTopics", json_integer((json_int_t)sum.topics));
    json_object_set_new(report, "numConsumers", json_integer((json_int_t)sum.consumers));
    json_object_set_new(report, "numProducers", json_integer((json_int_t)sum.producers));
}
