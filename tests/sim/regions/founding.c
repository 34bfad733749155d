#include "tests/sim/regions/founding.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HELD_STEP = 17 };

static const char replay[] = "GEMINGA_SEED=%llu build/tests/sim/sim_replication";
static const char *const names[REGIONS_MAX] = {"east", "west", "north"};
static const char *const suffixes[REGIONS_MAX] = {".east", ".west", ".north"};
struct regions regions;

static void record_put(struct region *region, const char *path, const struct rt_buf *text) {
    char copy[1024] = {0};
    cr_assert_lt(text->size, sizeof(copy));
    memcpy(copy, text->data, text->size);
    cr_assert(region_record_write(region, path, copy), "%s", rt_sim_failure(regions.sim));
}

// ["east","west"]
static void names_print(struct rt_buf *out) {
    for (unsigned i = 0; i < regions.count; i++)
        rt_buf_print(out, "%s\"%s\"", i ? "," : "[", names[i]);
    rt_buf_print(out, "]");
}

// Each cluster knows the others, and public/default is replicated to all of them.
static void records_write(struct region *region) {
    struct rt_buf text = {0};
    char path[64], url[64];
    for (unsigned i = 0; i < regions.count; i++) {
        const struct region *other = &regions.items[i];
        if (other == region) continue;
        rt_buf_clear(&text);
        rt_buf_print(&text, "{\"serviceUrl\":\"http://%s:8080\",\"brokerServiceUrl\":\"%s\"}",
                     rt_sim_node_name(other->broker.sim_node), region_url(other, url));
        snprintf(path, sizeof(path), "/admin/clusters/%s", other->name);
        record_put(region, path, &text);
    }
    rt_buf_clear(&text);
    rt_buf_print(&text, "{\"adminRoles\":[],\"allowedClusters\":");
    names_print(&text);
    rt_buf_print(&text, "}");
    record_put(region, "/admin/policies/public", &text);
    rt_buf_clear(&text);
    rt_buf_print(&text,
                 "{\"bundles\":{\"boundaries\":[\"0x00000000\",\"0xffffffff\"],"
                 "\"numBundles\":1},\"geminga_shares\":true,\"replication_clusters\":");
    names_print(&text);
    rt_buf_print(&text, "}");
    record_put(region, "/admin/policies/public/default", &text);
    rt_buf_fini(&text);
}

static void region_build(unsigned index) {
    struct region *region = &regions.items[index];
    region->regions = &regions;
    region->index = index;
    region->name = names[index];
    region->base.suffix = suffixes[index];
    region->base.sim = regions.sim;
    region->base.options.disks_fail = true;
    world_service_init(&region->base);
    cr_assert(world_found(&region->base), "%s", rt_sim_failure(regions.sim));
    world_bookie_init(&region->base, 0);
    rt_sim_start(region->base.sim_nodes[0]);
    region_broker_init(region);
    region_operator_init(region);
    region_writer_init(region);
    region_auditor_init(region);
}

static void links_set(const struct rt_sim_link *link) {
    for (unsigned i = 0; i < regions.count; i++) {
        for (unsigned k = 0; k < regions.count; k++) {
            if (i != k)
                rt_sim_link_set(regions.sim, regions.items[i].broker.sim_node,
                                regions.items[k].broker.sim_node, link);
        }
    }
}

// Messages between two clusters take a while, and some connections are reset.
static void links_draw(void) {
    struct rt_random *random = rt_sim_random(regions.sim);
    const struct rt_sim_link link = {.latency_min_ns = RT_NS_PER_MS,
                                     .latency_max_ns =
                                         (2 + rt_random_below(random, 100)) * RT_NS_PER_MS,
                                     .bytes_per_s = rt_random_below(random, 3) ? 0 : 20000,
                                     .reset_per_million = (uint32_t)rt_random_below(random, 5000),
                                     .slow_per_million = (uint32_t)rt_random_below(random, 10000)};
    links_set(&link);
}

void regions_links_steady(void) {
    links_set(&(struct rt_sim_link){.latency_min_ns = 10 * RT_NS_PER_MS,
                                    .latency_max_ns = 12 * RT_NS_PER_MS});
}

void regions_build_of(uint64_t seed, unsigned planted_bugs, unsigned count) {
    memset(&regions, 0, sizeof(regions));
    regions.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .replay = replay, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    struct rt_random *random = rt_sim_random(regions.sim);
    regions.planted_bugs = planted_bugs;
    regions.count = rt_random_below(random, 4) ? 2 : 3;
    if (count) regions.count = count;
    regions.held_step = seed % 3 ? 0 : HELD_STEP;
    regions.is_calm = rt_random_below(random, 4) == 0;
    regions.no_batching = rt_random_below(random, 2) != 0;
    regions.messages = 20 + (unsigned)rt_random_below(random, MESSAGES_MAX - 20);
    for (unsigned i = 0; i < regions.count; i++) region_build(i);
    for (unsigned i = 0; i < regions.count; i++) records_write(&regions.items[i]);
    links_draw();
    for (unsigned i = 0; i < regions.count; i++) {
        rt_sim_crash(regions.items[i].operator.sim_node, RT_SIM_KILL);
        rt_sim_start(regions.items[i].broker.sim_node);
        rt_sim_start(regions.items[i].writer.sim_node);
    }
    traveller_init(&regions);
    rt_sim_start(regions.traveller.sim_node);
}

void region_cut_off(const struct region *region) {
    struct rt_sim_node *const side[] = {region->base.service.sim_node, region->base.sim_nodes[0],
                                        region->broker.sim_node, region->writer.sim_node};
    rt_sim_partition(regions.sim, side, sizeof(side) / sizeof(side[0]));
}
