#include "broker/cluster/unit_table/loads.h"

#include "broker/cluster/placement/weights.h"
#include "broker/cluster/unit_table/topic_reader.h"
#include "broker/cluster/unit_table/topic_writer.h"
#include "broker/names/topic.h"
#include "runtime/machine.h"

// CONVERSIONS

static const char *const traffic[] = {"msgThroughputIn", "msgThroughputOut", "msgRateIn",
                                      "msgRateOut", BROKER_LOAD_PINNED_FIELD};
enum { TRAFFIC = sizeof(traffic) / sizeof(traffic[0]) };

static void members_copy(json_t *to, const json_t *from, const char *const *names, size_t count) {
    for (size_t i = 0; i < count; i++) {
        json_t *value = json_object_get(from, names[i]);
        if (value) json_object_set(to, names[i], value);
    }
}

json_t *broker_unit_load_of(const json_t *report, double smoothed, json_int_t now_ms) {
    struct broker_load_traffic sum;
    broker_load_traffic_read(report, &sum);
    json_t *load = json_pack("{s:O*, s:O*, s:f, s:f, s:f, s:I, s:I}", "bundleCount",
                             json_object_get(report, "numBundles"), "topics",
                             json_object_get(report, "numTopics"), "maxResourceUsage", smoothed,
                             "weightedMaxEMA", smoothed, "msgThroughputEMA",
                             broker_load_bytes(&sum), "updatedAt", now_ms, "reportedAt", now_ms);
    members_copy(load, report, broker_load_resources, BROKER_LOAD_RESOURCES);
    members_copy(load, report, traffic, TRAFFIC);
    return load;
}

json_t *broker_unit_top_bundles_of(const json_t *report) {
    json_t *list = json_array(), *stats;
    const char *name;
    json_object_foreach(json_object_get(report, "lastStats"), name, stats)
        json_array_append_new(list, json_pack("{s:s, s:O}", "bundleName", name, "stats", stats));
    return json_pack("{s:o}", "topBundlesLoadData", list);
}

json_t *broker_unit_report_of(const json_t *load, const json_t *top) {
    const json_t *list = json_object_get(top, "topBundlesLoadData");
    json_t *stats = json_object();
    json_t *report =
        json_pack("{s:O*, s:O*, s:o}", "numTopics", json_object_get(load, "topics"), "lastUpdate",
                  json_object_get(load, "updatedAt"), "lastStats", stats);
    members_copy(report, load, broker_load_resources, BROKER_LOAD_RESOURCES);
    members_copy(report, load, traffic, TRAFFIC);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        const char *name = json_string_value(json_object_get(item, "bundleName"));
        json_t *own = json_object_get(item, "stats");
        if (name && json_is_object(own)) json_object_set(stats, name, own);
    }
    return report;
}

// THE TOPICS

enum { LOAD, TOP, KINDS };

struct broker_unit_loads;
struct feed {
    struct broker_unit_loads *loads;
    struct topic_reader_owner owner;
    struct topic_reader *reader;
    struct topic_writer *writer;
    json_t *last;  // {id: newest message}
};

struct broker_unit_loads {
    struct rt_loop *loop;
    struct broker_unit_loads_owner *owner;
    struct feed feeds[KINDS];
    double smoothed;
    bool is_smoothed;
    unsigned closing;  // steps of closing that are done
    struct rt_task step, *closed;
};

static void on_reading_began(struct topic_reader_owner *owner) {
    (void)owner;
}

static void on_message(struct topic_reader_owner *owner, const char *key, struct rt_bytes value) {
    struct feed *feed = rt_container_of(owner, struct feed, owner);
    struct broker_unit_loads *loads = feed->loads;
    json_t *message = NULL;
    if (value.size && rt_json_parse(value, &message, NULL)) return;
    if (!message) {
        json_object_del(feed->last, key);
        return;
    }
    json_object_set_new(feed->last, key, message);
    json_t *load = json_object_get(loads->feeds[LOAD].last, key);
    if (!load) return;
    json_t *report = broker_unit_report_of(load, json_object_get(loads->feeds[TOP].last, key));
    loads->owner->taken(loads->owner, key, report);
    json_decref(report);
}

struct broker_unit_loads *broker_unit_loads_open(struct rt_loop *loop, struct client *client,
                                                 struct broker_unit_loads_owner *owner) {
    static const char *const topics[KINDS] = {BROKER_LOADS_TOPIC, BROKER_BUSIEST_TOPIC};
    struct broker_unit_loads *loads = RT_NEW(struct broker_unit_loads);
    loads->loop = loop;
    loads->owner = owner;
    for (unsigned i = 0; i < KINDS; i++) {
        struct feed *feed = &loads->feeds[i];
        feed->loads = loads;
        feed->last = json_object();
        feed->owner = (struct topic_reader_owner){on_reading_began, on_message, on_reading_began};
        feed->writer = topic_writer_open(loop, client, topics[i]);
        feed->reader = topic_reader_open(loop, client, topics[i], &feed->owner);
    }
    return loads;
}

static void message_write(struct feed *feed, const char *id, json_t *message) {
    struct rt_buf text = {0};
    rt_json_print(message, &text);
    topic_writer_send(feed->writer, id, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(message);
}

void broker_unit_loads_write(struct broker_unit_loads *loads, const char *id,
                             struct rt_bytes report, const struct broker_load_settings *settings) {
    const struct rt_machine *machine = rt_loop_machine(loads->loop);
    json_t *parsed = NULL;
    if (rt_json_parse(report, &parsed, NULL)) return;
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    double history = loads->is_smoothed ? settings->history : 0;
    broker_load_usage_read(parsed, usage);
    loads->smoothed =
        loads->smoothed * history + broker_load_usage_of(usage, settings) * (1 - history);
    loads->is_smoothed = true;
    message_write(&loads->feeds[LOAD], id,
                  broker_unit_load_of(parsed, loads->smoothed,
                                      (json_int_t)(rt_machine_wall_ns(machine) / RT_NS_PER_MS)));
    message_write(&loads->feeds[TOP], id, broker_unit_top_bundles_of(parsed));
    json_decref(parsed);
}

// Closes the readers and writers, one after the other.
static void close_next(struct rt_task *task) {
    struct broker_unit_loads *loads = rt_container_of(task, struct broker_unit_loads, step);
    unsigned step = loads->closing++;
    struct feed *feed = &loads->feeds[step / 2 % KINDS];
    rt_task_init(&loads->step, close_next, "broker.unit_loads");
    if (step < 2 * KINDS && step % 2 == 0) return topic_writer_close(feed->writer, &loads->step);
    if (step < 2 * KINDS) return topic_reader_close(feed->reader, &loads->step);
    for (unsigned i = 0; i < KINDS; i++) json_decref(loads->feeds[i].last);
    rt_defer(loads->loop, loads->closed);
    rt_free(loads);
}

void broker_unit_loads_close(struct broker_unit_loads *loads, struct rt_task *closed) {
    loads->closed = closed;
    close_next(&loads->step);
}
