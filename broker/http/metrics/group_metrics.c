#include "broker/http/metrics/group_metrics.h"

#include <inttypes.h>
#include <string.h>

#include "runtime/metrics/metrics.h"

struct admin_group_counts {
    UT_hash_handle hh;
    struct broker_group_side sides[BROKER_FLOWS];
    char name[];
};

void admin_groups_count(const struct broker_topics *topics, struct admin_group_counts **counts) {
    for (const struct broker_group *at = NULL; (at = broker_group_next(topics, at));) {
        size_t size = strlen(at->name);
        struct admin_group_counts *group = NULL;
        HASH_FIND(hh, *counts, at->name, size, group);
        if (!group) {
            group = rt_alloc_zero(1, sizeof(*group) + size + 1);
            memcpy(group->name, at->name, size);
            HASH_ADD_KEYPTR(hh, *counts, group->name, size, group);
        }
        for (unsigned flow = 0; flow < BROKER_FLOWS; flow++) {
            group->sides[flow].used.messages += at->sides[flow].used.messages;
            group->sides[flow].used.bytes += at->sides[flow].used.bytes;
            group->sides[flow].limit = at->sides[flow].limit;
        }
    }
}

// Each broker limits only its own traffic, so its quota equals the group's limit. 0 or less: no
// limit.
static const struct row {
    const char *name, *help;
    bool is_counter, is_bytes;
} rows[] = {
    {"messages_used", "Messages published to or delivered from the group's topics here", true,
     false},
    {"bytes_used", "Bytes published to or delivered from the group's topics here", true, true},
    {"calculated_messages_quota", "Messages a second that this broker allows the group", false,
     false},
    {"calculated_bytes_quota", "Bytes a second that this broker allows the group", false, true},
};

static int64_t usage_or_limit_of(const struct row *row, const struct broker_group_side *side) {
    int64_t limit = row->is_bytes ? side->limit.bytes : side->limit.messages;
    uint64_t used = row->is_bytes ? side->used.bytes : side->used.messages;
    return row->is_counter ? (int64_t)used : limit;
}

static void row_print(const struct row *row, const struct admin_group_counts *counts,
                      const char *cluster, struct rt_buf *out) {
    static const char *const flows[] = {"Publish", "Dispatch"};
    rt_buf_print(out, "# HELP pulsar_resource_group_%s %s\n# TYPE pulsar_resource_group_%s %s\n",
                 row->name, row->help, row->name, row->is_counter ? "counter" : "gauge");
    for (const struct admin_group_counts *group = counts; group; group = group->hh.next) {
        for (unsigned flow = 0; flow < BROKER_FLOWS; flow++) {
            struct rt_buf labels = {0};
            rt_metric_label(&labels, "cluster", rt_bytes_of(cluster));
            rt_metric_label(&labels, "ResourceGroup", rt_bytes_of(group->name));
            rt_metric_label(&labels, "MonitoringClass", rt_bytes_of(flows[flow]));
            rt_buf_print(out, "pulsar_resource_group_%s{%s} %" PRId64 "\n", row->name,
                         (const char *)labels.data, usage_or_limit_of(row, &group->sides[flow]));
            rt_buf_fini(&labels);
        }
    }
}

void admin_groups_print(struct admin_group_counts **counts, const char *cluster,
                        struct rt_buf *out) {
    struct admin_group_counts *group, *next;
    for (size_t i = 0; out && *counts && i < sizeof(rows) / sizeof(rows[0]); i++)
        row_print(&rows[i], *counts, cluster, out);
    HASH_ITER (hh, *counts, group, next) {
        HASH_DEL(*counts, group);
        rt_free(group);
    }
}
