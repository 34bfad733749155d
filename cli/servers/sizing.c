#include "cli/servers/sizing.h"

#include <inttypes.h>

#include "bookie/server/node/bk_config.h"
#include "broker/node/listener_table.h"
#include "cli/servers/standalone_options.h"
#include "meta/server/node/zoo_config.h"
#include "proto/bookkeeper/bookkeeper.h"
#include "runtime/cgroup.h"
#include "runtime/config/config_memory.h"
#include "runtime/host.h"
#include "runtime/machine.h"

// The write cache doubles for a moment when the load changes between small and large entries.
static const struct rt_memory_key bookie_keys[] = {
    {"dbStorage_writeCacheMaxSizeMb", .times = 2},
    {"dbStorage_readAheadCacheMaxSizeMb", .times = 1},
    {"journalMaxMemorySizeMb", .times = 1},
    {"geminga.indexCacheMB", .times = 1},
    {"nettyMaxFrameSizeBytes", .times = 0},
    {0}};
static const struct rt_memory_key meta_keys[] = {
    {"geminga.cacheBytes", .times = 1}, {"geminga.nodeBytes", .times = 1}, {0}};

static struct rt_memory_plan memory_plan_new(void) {
    struct rt_host host;
    rt_host_look(&host);
    return (struct rt_memory_plan){.limit_bytes = rt_host_memory_usable(&host)};
}

// Returns the extra memory for state in a process that has no caches of a bookie or a metadata
// server.
static uint64_t spare_bytes(uint64_t limit_bytes) {
    return rt_memory_share(limit_bytes, 128 << 20);
}

void cli_size_state_budget(struct rt_machine *machine, const struct broker_config *config,
                           bool has_storage) {
    if (config->state_bytes)
        machine->state_budget.limit_bytes = (size_t)config->state_bytes;
    else if (!has_storage)
        machine->state_budget.limit_bytes += spare_bytes(memory_plan_new().limit_bytes);
}

// Adds memory to the plan for an entry size above the default. An entry is held several times: as
// it is received, as an entry, in the caches, and while it is written or converted.
static void large_entry_memory_add(struct rt_memory_plan *plan, const char *key, uint64_t size) {
    enum { COPIES = 8 };
    const uint64_t usual = rt_memory_share(plan->limit_bytes, PROTO_BK_FRAME_LIMIT);
    if (size <= usual || size <= PROTO_BK_FRAME_MAX) return;
    plan->bytes += COPIES * (size - usual);
    rt_buf_print(&plan->given, "%s%s=%" PRIu64, plan->given.size ? ", " : "", key, size);
}

// Most of the broker's keys limit a part of the machine's two memory pools (runtime/account.h). The
// plan counts the pools, and not those keys.
static void broker_memory_fit(struct broker_config *config, const struct rt_config_source *source,
                              uint64_t flight, uint64_t spare, struct rt_memory_plan *plan) {
    const uint64_t state = config->state_bytes ? (uint64_t)config->state_bytes
                                               : rt_memory_for_state(plan->limit_bytes) + spare;
    const struct rt_memory_key keys[] = {
        {"geminga.stateBytes", .times = 1},
        {"geminga.compactionKeyBytes", .pool_bytes = state},
        {"geminga.roleMemoryBytes", .pool_bytes = state},
        {"geminga.maxEntrySize", .times = 0},
        {"geminga.kafkaMaxRequestBytes", .pool_bytes = flight},
        {"geminga.kafkaGroupBytesPerNamespace", .pool_bytes = state},
        {"geminga.mqttBufferBytes", .pool_bytes = flight},
        {"geminga.mqttCacheBytes", .times = 1},
        {"geminga.mqttSharedGroupBytes", .pool_bytes = flight},
        {"geminga.amqpBufferBytes", .pool_bytes = flight},
        {"geminga.amqpMemoryQueuesBytes", .pool_bytes = state},
        {"geminga.amqpMaxTransactionBytes", .pool_bytes = state},
        {"geminga.nngMaxPendingBytes", .pool_bytes = flight},
        {0}};
    struct rt_option_table table;
    broker_node_keys_open(&table);
    rt_config_fit_memory(&table, config, source, keys, plan);
    broker_node_keys_close(&table);
    if (config->message_size_max > config->entry_size_max)
        large_entry_memory_add(plan, "maxMessageSize", config->message_size_max);
    else
        large_entry_memory_add(plan, "geminga.maxEntrySize", config->entry_size_max);
    // Adds the minimum for state, and the memory for input before logins.
    if (!config->state_bytes)
        plan->bytes += rt_memory_share(plan->limit_bytes, RT_HOST_BUDGET_BYTES);
    plan->bytes += flight / 8;
}

static void server_memory_fit(const struct rt_option_table *table, void *config,
                              const struct rt_config_source *source,
                              const struct rt_memory_key *keys, struct rt_config_report *report) {
    struct rt_memory_plan plan = memory_plan_new();
    plan.bytes = rt_memory_share(plan.limit_bytes, RT_HOST_BUDGET_BYTES);
    rt_config_fit_memory(table, config, source, keys, &plan);
    if (report) rt_memory_plan_finish(&plan, report);
}

// Raises a bookie's frame size limit so that a message of this size fits, unless the limit was set.
static void frame_size_raise(struct bookie_values *values, uint64_t message_size) {
    const uint64_t usual = rt_memory_share(memory_plan_new().limit_bytes, PROTO_BK_FRAME_LIMIT);
    const uint64_t least = message_size + message_size / 64;
    if ((uint64_t)values->frame_size_max == usual && usual < least)
        values->frame_size_max = (int64_t)least;
}

void cli_size_bookie(struct bookie_values *values, const struct rt_config_source *source,
                     struct rt_config_report *report) {
    server_memory_fit(&bookie_options, values, source, bookie_keys, report);
    frame_size_raise(values, PROTO_BK_FRAME_MAX);
}

void cli_size_broker(struct broker_config *config, const struct rt_config_source *source,
                     struct rt_config_report *report) {
    struct rt_memory_plan plan = memory_plan_new();
    plan.bytes = rt_memory_share(plan.limit_bytes, RT_HOST_BUDGET_BYTES);
    broker_memory_fit(config, source, plan.bytes, spare_bytes(plan.limit_bytes), &plan);
    rt_memory_plan_finish(&plan, report);
}

void cli_size_meta(struct meta_zoo_values *values, const struct rt_config_source *source,
                   struct rt_config_report *report) {
    server_memory_fit(&meta_zoo_options, values, source, meta_keys, report);
}

void cli_size_standalone(struct standalone_config *config, struct broker_config *broker,
                         struct bookie_values *bookie, const struct rt_config_source *source,
                         struct rt_config_report *report) {
    const unsigned bookies = (unsigned)config->bookies;
    const uint64_t cache_bytes = 32 << 20;
    const struct rt_memory_key own[] = {{"memory", .times = 1}, {0}};
    const struct rt_memory_key of_bookies[] = {
        {"dbStorage_writeCacheMaxSizeMb", cache_bytes, .times = 2 * bookies},
        {"dbStorage_readAheadCacheMaxSizeMb", cache_bytes, .times = bookies},
        {"journalMaxMemorySizeMb", .times = bookies},
        {"geminga.indexCacheMB", .times = bookies},
        {"nettyMaxFrameSizeBytes", .times = 0},
        {0}};
    // Leaves out the flags, which belong to the standalone's own table.
    const struct rt_config_source shared = {.file = source->file,
                                            .environment = source->environment};
    struct rt_memory_plan plan = memory_plan_new();
    rt_config_fit_memory(&standalone_options, config, source, own, &plan);
    broker_memory_fit(broker, &shared, config->memory_bytes, 0, &plan);
    rt_config_fit_memory(&bookie_options, bookie, &shared, of_bookies, &plan);
    frame_size_raise(bookie, broker->message_size_max > broker->entry_size_max
                                 ? broker->message_size_max
                                 : broker->entry_size_max);
    rt_memory_plan_finish(&plan, report);
}
