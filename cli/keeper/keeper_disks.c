// Scales the number of bookies by their disk usage, if limits for it are configured.
#include <stdio.h>

#include "cli/keeper/keeper_tier.h"
#include "k8s/keeper/disks.h"
#include "runtime/address.h"
#include "runtime/log.h"

static struct keeper_disk_rule disk_rule_of(const struct keeper_options *options) {
    return (struct keeper_disk_rule){.least = (int)options->bookies_least,
                                     .most = (int)options->bookies_most,
                                     .high = (double)options->disk_high_percent / 100,
                                     .low = (double)options->disk_low_percent / 100};
}

void keeper_disks_apply(struct keeper_view *view) {
    const struct keeper_disk_rule rule = disk_rule_of(view->options);
    struct keeper_tier *tier = &view->tier;
    if (!view->has_bookies || !rule.most || !tier->wanted) return;
    int by_disk = view->set.by_disk;
    tier->wanted = by_disk == KEEPER_NONE ? keeper_disks_first(&rule, tier->wanted, tier->replicas)
                                          : keeper_disks_limit(&rule, by_disk);
}

static rt_err disk_read(struct keeper_view *view, int bookie, struct keeper_disk *disk,
                        struct rt_why *why) {
    char host[RT_HOST_SIZE], server[RT_ADDRESS_SIZE];
    const char *id = view->bookies[bookie];
    json_t *answer = NULL;
    int status;
    if (!id) return rt_why_set(why, RT_ENOTFOUND, "%s-%d has no cookie", view->set_name, bookie);
    struct rt_bytes name = rt_host_of_id(rt_bytes_of(id));
    snprintf(host, sizeof(host), "%.*s", (int)name.size, (const char *)name.data);
    rt_address_print(server, sizeof(server), NULL, host, (unsigned)view->options->bookie_http_port);
    rt_err err = keeper_metadata_call(view->api, server, "", "GET", "/api/v1/bookie/info", &status,
                                      &answer, why);
    disk->total = json_number_value(json_object_get(answer, "totalSpace"));
    disk->used = disk->total - json_number_value(json_object_get(answer, "freeSpace"));
    json_decref(answer);
    return err;
}

// Whether a change of the number of bookies has been needed for disk_delay_s. A brief need, such as
// during a compaction, changes nothing.
static bool is_scaling_need_sustained(struct keeper_view *view, bool is_needed) {
    uint64_t now = rt_loop_clock(rt_machine_loop(view->api->machine, 0));
    if (!is_needed) view->disks_since_ns = 0;
    if (is_needed && !view->disks_since_ns) view->disks_since_ns = now;
    return is_needed && now - view->disks_since_ns >= view->options->disk_delay_s * RT_NS_PER_S;
}

rt_err keeper_disks_follow(struct keeper_view *view, struct rt_why *why) {
    const struct keeper_disk_rule rule = disk_rule_of(view->options);
    struct keeper_disk disks[KEEPER_SERVERS_MAX];
    int count = view->tier.replicas;
    if (!view->has_bookies || !rule.most || !view->tier.wanted) return RT_OK;
    if (count > KEEPER_SERVERS_MAX) return rt_why_set(why, RT_ETOOBIG, "there are %d pods", count);
    for (int i = 0; i < count; i++) {
        rt_err err = disk_read(view, i, &disks[i], why);
        if (err) return err;
    }
    int needed = keeper_disks_need(&rule, disks, count);
    if (!is_scaling_need_sustained(view, needed != count)) return RT_OK;
    rt_log_info("keeper", "%s: the use of disks asks for another number of bookies from=%d to=%d",
                view->set_name, count, needed);
    view->disks_since_ns = 0;
    return keeper_number_annotation_patch(view, KEEPER_BY_DISK, needed, why);
}
