#include "tests/unit/broker_placement/cluster.h"

#include "broker/cluster/placement/placement.h"
#include "broker/cluster/placement/work.h"

struct broker_load_cluster cluster;
const struct broker_load_rules anywhere;
void report(const char *id, double cpu, const struct load *loads) {
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES] = {[BROKER_LOAD_CPU] = {cpu * 400, 400}};
    const char *names[256];
    struct broker_load_stats stats[256];
    json_t *record = json_object(), *bundles = json_array();
    size_t count = 0;
    for (; loads[count].name; count++) {
        const struct load *load = &loads[count];
        names[count] = load->name;
        stats[count] = (struct broker_load_stats){
            .traffic = {.messages_in = load->messages, .bytes_in = load->megabytes * (1 << 20)},
            .topics = load->topics,
            .work = broker_load_work(load->messages, load->megabytes * (1 << 20))};
        json_array_append_new(bundles, json_string(load->name));
    }
    json_object_set_new(record, "bundles", bundles);
    json_object_set_new(record, "lastUpdate", json_integer(1));
    broker_load_report_add(record, usage, names, stats, count);
    broker_load_cluster_apply_report(&cluster, id, record, 1);
    json_decref(record);
}

const char *where(const char *bundle) {
    const struct broker_load_bundle *found = broker_load_bundle_get(&cluster, bundle);
    return found->at ? found->at->id : "";
}
