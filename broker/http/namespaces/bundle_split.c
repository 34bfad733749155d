// Splits a bundle, at boundaries that one of Pulsar's algorithms chooses.
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/bundle_list.h"
#include "broker/http/call/redirect.h"

enum algorithm { RANGE_EQUALLY, TOPIC_COUNT_EQUALLY, SPECIFIED_POSITIONS, ALGORITHMS };
static const char *const algorithm_names[ALGORITHMS] = {
    [RANGE_EQUALLY] = "range_equally_divide",
    [TOPIC_COUNT_EQUALLY] = "topic_count_equally_divide",
    [SPECIFIED_POSITIONS] = "specified_positions_divide"};

struct split_call {
    struct admin_call call;
    enum algorithm algorithm;
    struct broker_range range;
    size_t *counts;    // number of loaded topics in each bundle, for LARGEST and HOT
    uint32_t *hashes;  // of the topics in the bundle
    size_t hash_count;
    uint32_t *boundaries;  // where the bundle is split
    size_t boundary_count;
    struct admin_search search;  // for the owner
    struct broker_split split;
    struct broker_release release;
};
static struct split_call *split_of(struct admin_call *call) {
    return rt_container_of(call, struct split_call, call);
}

// CHANGING THE RECORD. The split applies to the record's current bundles, which another split may
// have changed. If it has none, the bundles read earlier are used.

static bool bundles_change(struct admin_call *call, json_t *record) {
    const struct split_call *own = split_of(call);
    const json_t *present = json_object_get(record, "bundles");
    json_t *bundles = broker_bundles_normalize(json_is_object(present) ? present : call->body,
                                               call->site->config->bundles_default);
    const char *fault = NULL;
    if (!bundles)
        fault = "The record of the namespace has invalid bundle boundaries";
    else if (!admin_has_bundle(bundles, &own->range))
        fault = "Invalid bundle range";
    for (size_t i = 0; !fault && i < own->boundary_count; i++) {
        if (!broker_bundles_split(bundles, own->boundaries[i]))
            fault = "The bundle is too small to be split";
    }
    if (!fault) return json_object_set_new(record, "bundles", bundles) == 0;
    admin_refuse(call, bundles ? 412 : 500, "%s", fault);
    json_decref(bundles);
    return false;
}

// Returns whether to unload the bundle. With the extensible load manager the parameter is ignored,
// as in Pulsar.
static bool unloads_after_split(struct admin_call *call) {
    return admin_query_is_true(call, "unload", false) &&
           !broker_owners_can_transfer(call->site->owners);
}

static void on_bundle_released(struct broker_release *release) {
    admin_reply_empty(&rt_container_of(release, struct split_call, release)->call);
}

static void on_boundaries_stored(struct admin_call *call, rt_err err) {
    struct split_call *own = split_of(call);
    if (err || !unloads_after_split(call)) return admin_finish(call, err);
    own->release.done = on_bundle_released;
    broker_owners_release(call->site->owners, rt_bytes_of(admin_namespace(call)), &own->range,
                          &own->release);
}

static void boundaries_store(struct admin_call *call) {
    if (admin_path_set(call, "/admin/local-policies/%s/%s", admin_param(call, "tenant"),
                       admin_param(call, "namespace")))
        admin_update_or_create(call, bundles_change, on_boundaries_stored);
}

static void on_bundle_split(struct broker_split *split, rt_err err) {
    struct split_call *own = rt_container_of(split, struct split_call, split);
    if (err == RT_EBUSY)
        admin_refuse(&own->call, 503, "The bundle is being moved or split: try again");
    else if (err == RT_ENOTFOUND || err == RT_EINVAL)
        admin_refuse(&own->call, 412, "Invalid bundle range");
    else
        admin_finish(&own->call, err);
}

static void split_on_this_broker(struct admin_call *call) {
    struct split_call *own = split_of(call);
    if (unloads_after_split(call)) return boundaries_store(call);
    own->split = (struct broker_split){
        .done = on_bundle_split, .boundaries = own->boundaries, .count = own->boundary_count};
    if (!broker_owners_split(call->site->owners, rt_bytes_of(admin_namespace(call)), &own->range,
                             &own->split))
        boundaries_store(call);
}

// As in Pulsar, the call succeeds without a change if there is no boundary. The split runs on the
// bundle's owner if the extensible load manager is used, or the bundle is to be unloaded.
static void split_start(struct admin_call *call) {
    struct split_call *own = split_of(call);
    if (!own->boundary_count) return admin_reply_empty(call);
    if (!broker_owners_can_transfer(call->site->owners) && !unloads_after_split(call))
        return boundaries_store(call);
    own->search = (struct admin_search){.ask = {.space = rt_bytes_of(admin_namespace(call)),
                                                .hash = own->range.low,
                                                .only_looks = true},
                                        .here = split_on_this_broker};
    admin_search(call, &own->search);
}

// CHOOSING THE BOUNDARIES

static int hash_compare(const void *a, const void *b) {
    const uint32_t *x = a, *y = b;
    return *x < *y ? -1 : *x > *y;
}

// A bundle with fewer than two topics is not split, unless it may have transaction coordinators,
// which do not count as topics. Positions outside the bundle are ignored.
static void boundaries_choose(struct admin_call *call) {
    struct split_call *own = split_of(call);
    size_t count = own->hash_count, kept = 0;
    bool is_system =
        rt_bytes_equal(rt_bytes_of(admin_namespace(call)), RT_BYTES_LITERAL(BROKER_LEADER_SPACE));
    if (count < 2 && !is_system) own->boundary_count = 0;
    if (count >= 2 && own->algorithm == TOPIC_COUNT_EQUALLY) {
        qsort(own->hashes, count, sizeof(own->hashes[0]), hash_compare);
        uint32_t before = own->hashes[count / 2 - 1], behind = own->hashes[count / 2];
        own->boundaries = rt_arena_zero(call->arena, 1, sizeof(own->boundaries[0]));
        own->boundaries[0] = before + (behind - before) / 2;
        own->boundary_count = 1;
    }
    for (size_t i = 0; i < own->boundary_count; i++) {
        uint32_t at = own->boundaries[i];
        bool is_new = !kept || own->boundaries[kept - 1] != at;
        if (is_new && at > own->range.low && at < own->range.high) own->boundaries[kept++] = at;
    }
    own->boundary_count = kept;
    split_start(call);
}

static void topic_hash_add_if_in_range(struct split_call *own, struct rt_bytes full) {
    if (broker_range_has(&own->range, full))
        own->hashes[own->hash_count++] = broker_bundle_hash(full);
}

static bool is_in_namespace(struct admin_call *call, const struct broker_topic *topic) {
    return rt_bytes_equal(topic->name.tenant, rt_bytes_of(admin_param(call, "tenant"))) &&
           rt_bytes_equal(topic->name.space, rt_bytes_of(admin_param(call, "namespace")));
}

// Hashes the namespace's topics. Runs on the loop of its non-persistent topics, since no metadata
// record lists them.
static void topics_hash(struct admin_call *call) {
    struct split_call *own = split_of(call);
    const struct broker_topic *topic = call->site->topics->items;
    struct rt_buf full = {0};
    own->hashes = rt_arena_zero(call->arena, call->steps.record.name_count + HASH_COUNT(topic) + 1,
                                sizeof(own->hashes[0]));
    for (size_t i = 0; i < call->steps.record.name_count; i++) {
        rt_buf_clear(&full);
        rt_buf_print(&full, "persistent://%s/%s/", admin_param(call, "tenant"),
                     admin_param(call, "namespace"));
        if (!broker_name_decode(call->steps.record.names[i], &full))
            topic_hash_add_if_in_range(own, rt_buf_bytes(&full));
    }
    for (; topic; topic = topic->hh.next) {
        if (!topic->name.is_persistent && is_in_namespace(call, topic))
            topic_hash_add_if_in_range(own, topic->name.full);
    }
    rt_buf_fini(&full);
    admin_visit(call, 0, boundaries_choose);
}

static void on_topics_listed(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (err) call->steps.record.name_count = 0;
    unsigned shard =
        admin_shard_of_namespace(call, admin_param(call, "tenant"), admin_param(call, "namespace"));
    admin_visit(call, shard, topics_hash);
}

static void range_split(struct admin_call *call, struct broker_range range) {
    struct split_call *own = split_of(call);
    own->range = range;
    if (own->algorithm == RANGE_EQUALLY) {
        own->boundaries = rt_arena_zero(call->arena, 1, sizeof(own->boundaries[0]));
        own->boundaries[0] = range.low + (range.high - range.low) / 2;
        own->boundary_count = 1;
        return split_start(call);
    }
    if (admin_path_set(call, "/managed-ledgers/%s/%s/persistent", admin_param(call, "tenant"),
                       admin_param(call, "namespace")))
        admin_list(call, on_topics_listed);
}

// CHOOSING THE BUNDLE. LARGEST and HOT stand for the one with the most loaded topics.

// Finds the last bundle that begins at or before the hash.
static size_t bundle_index(const json_t *bundles, uint32_t hash) {
    struct broker_range range = {0, 0};
    size_t low = 0, high = broker_bundles_count(bundles);
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (broker_bundle_at(bundles, middle, &range) && range.low <= hash)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static void topics_count_per_bundle(struct admin_call *call) {
    const struct broker_topic *topic = call->site->topics->items;
    for (; topic; topic = topic->hh.next) {
        if (is_in_namespace(call, topic))
            split_of(call)
                ->counts[bundle_index(call->body, broker_bundle_hash(topic->name.full))]++;
    }
}

static void largest_bundle_split(struct admin_call *call) {
    const size_t *counts = split_of(call)->counts;
    struct broker_range range = {0, 0};
    size_t largest = 0;
    for (size_t i = 0; i < broker_bundles_count(call->body); i++) {
        if (counts[i] > counts[largest]) largest = i;
    }
    if (!broker_bundle_at(call->body, largest, &range))
        return admin_refuse(call, 412, "Invalid bundle range");
    range_split(call, range);
}

static void on_bundles_read(struct admin_call *call, rt_err err) {
    const char *name = admin_param(call, "bundle");
    struct broker_range range;
    if (err) return admin_finish_namespace(call, err);
    if (strcmp(name, "LARGEST") == 0 || strcmp(name, "HOT") == 0) {
        split_of(call)->counts =
            rt_arena_zero(call->arena, broker_bundles_count(call->body), sizeof(size_t));
        return admin_visit_all(call, topics_count_per_bundle, largest_bundle_split);
    }
    if (admin_bundle_parse(call, &range)) range_split(call, range);
}

// THE REQUEST

// Returns false after refusing the call.
static bool algorithm_read(struct admin_call *call) {
    struct split_call *own = split_of(call);
    const char *name = admin_query(call, "splitAlgorithmName");
    if (!name || !*name) return true;
    while (own->algorithm < ALGORITHMS && strcmp(name, algorithm_names[own->algorithm]) != 0)
        own->algorithm++;
    if (own->algorithm < ALGORITHMS) return true;
    admin_refuse(call, 412,
                 "Unsupported namespace bundle split algorithm, supported algorithms are "
                 "[range_equally_divide, topic_count_equally_divide, specified_positions_divide]");
    return false;
}

// Reads the positions in the body, ascending. Returns false after refusing the call.
static bool positions_read(struct admin_call *call) {
    struct split_call *own = split_of(call);
    if (own->algorithm != SPECIFIED_POSITIONS) return true;
    if (!admin_body_parse(call)) return false;
    size_t count = json_array_size(call->body);
    own->boundaries = rt_arena_zero(call->arena, count + 1, sizeof(own->boundaries[0]));
    for (size_t i = 0; i < count; i++) {
        const json_t *position = json_array_get(call->body, i);
        if (!json_is_integer(position)) {
            admin_refuse(call, 400, "splitBoundaries must be whole numbers");
            return false;
        }
        json_int_t at = json_integer_value(position);
        if (at > 0 && at < UINT32_MAX) own->boundaries[own->boundary_count++] = (uint32_t)at;
    }
    qsort(own->boundaries, own->boundary_count, sizeof(own->boundaries[0]), hash_compare);
    if (count) return true;
    admin_refuse(call, 412,
                 "With specified_positions_divide split algorithm, splitBoundaries must not be "
                 "empty");
    return false;
}

static void put_split(struct admin_call *call) {
    if (algorithm_read(call) && positions_read(call)) admin_bundles_read(call, on_bundles_read);
}

static const struct admin_route routes[] = {
    {"PUT", "/admin/v2/namespaces/:tenant/:namespace/:bundle/split", ADMIN_SUPERUSER, put_split,
     sizeof(struct split_call), "Split a bundle"},
};
const struct admin_table admin_bundle_split = ADMIN_TABLE(routes);
