// Opens the shards of a bookie, adds shards if it should have more, and closes them.
//
// ADDING SHARDS happens at a start, before any request is served. The existing shards first replay
// their journals and check for lost entries, so they know every ledger that this bookie is
// responsible for. Only higher ledger ids are given to the new shards. The new rule is durable in
// all directories before a new shard creates a file. If a crash leaves the rule in only some
// directories, the next start writes it to the others.
#include <assert.h>
#include <inttypes.h>

#include "bookie/server/node/node_internal.h"
#include "runtime/log.h"
#include "runtime/planted.h"

static struct bookie_node *node_of(struct bookie_shard_events *events) {
    return rt_container_of(events, struct bookie_node, shard_events);
}

unsigned bookie_shards_advised(const struct bookie_config *config, unsigned loop_count) {
    enum { ADVISED_MAX = 16 };
    if (loop_count <= 1) return 1;
    unsigned count = loop_count > config->ledger_dir_count ? loop_count : config->ledger_dir_count;
    return count < ADVISED_MAX ? count : ADVISED_MAX;
}

// Returns the number of shards to run. A bookie that has data in a single shard gets more only on
// an operator's request, because adding shards changes what earlier releases can open.
unsigned bookie_node_shards_wanted(const struct bookie_node *node) {
    unsigned stored = bookie_shard_count(&node->cookies.rule);
    unsigned wanted = (unsigned)node->options.config->values.shards;
    bool follows_machine = stored > 1 || bookie_cookies_are_empty(&node->cookies);
    if (!wanted && follows_machine) wanted = node->options.shards_advised;
    assert(wanted <= BOOKIE_SHARDS_MAX);
    return wanted > stored ? wanted : stored;
}

static void shard_count_log(const struct bookie_node *node) {
    unsigned given = (unsigned)node->options.config->values.shards;
    if (given && given < node->shards_wanted)
        rt_log_warn("bookie", "geminga.bookieShards cannot lower the number of shards shards=%u",
                    node->shards_wanted);
    if (!given && node->shards_wanted < node->options.shards_advised)
        rt_log_info(
            "bookie",
            "the data is in one shard, which uses one core; geminga.bookieShards=%u adds shards, "
            "after which releases before 0.3 cannot open it",
            node->options.shards_advised);
}

// OPENING

// Opens the shards of the rule that are not open yet.
static void missing_shards_open(struct bookie_node *node, bool are_added) {
    unsigned count = bookie_shard_count(&node->cookies.rule);
    struct bookie_shard_options options = {
        .bookie_loop = node->loop,
        .config = node->options.config,
        .rule = &node->cookies.rule,
        .count = node->shards_wanted,
        .bookie_id = node->id,
        .instance = node->cookies.own.instance,
        .is_first_start = !node->cookies.were_known,
        .is_added = are_added,
        .is_behind = node->is_behind && !are_added,
        .finds_last_ledger = count < node->shards_wanted || node->options.config->salvages,
        .planted_bugs = node->options.planted_bugs,
        .repairs = node->options.repairer ? &node->repairs : NULL,
        .damage = node->damage,
        .events = &node->shard_events};
    while (node->shard_count < count) {
        options.index = node->shard_count;
        unsigned loop = options.index * node->machine->loop_count / node->shards_wanted;
        node->shards[node->shard_count++] =
            bookie_shard_open(rt_machine_loop(node->machine, loop), &options);
    }
}

static bool shard_rule_store(struct bookie_node *node) {
    struct rt_why why = {{0}};
    rt_loop_may_block(node->loop);
    rt_err err = bookie_cookies_store_rule_now(node->machine, &node->cookies, &why);
    if (err) bookie_node_fail(node, err, why.text);
    for (unsigned i = 0; i < node->cookies.count && !err; i++) {
        if (node->cookies.dirs[i].is_damaged)
            rt_damage_report(node->damage, RT_DAMAGE_REPAIRED,
                             "the cookie in %s was restored from its copy",
                             node->cookies.dirs[i].path);
    }
    return !err;
}

static void shards_add(struct bookie_node *node) {
    int64_t from = node->last_ledger + 1;
    if (rt_planted(node->options.planted_bugs & (unsigned)BOOKIE_BUG_MOVED_LEDGERS)) from = 0;
    bookie_shard_rule_grow(&node->cookies.rule, from, node->shards_wanted);
    if (!shard_rule_store(node)) return;
    rt_log_info("bookie", "shards added shards=%u from_ledger=%" PRId64, node->shards_wanted, from);
    missing_shards_open(node, true);
}

static void on_shard_ready(struct bookie_shard_events *events, int64_t last_ledger) {
    struct bookie_node *node = node_of(events);
    if (last_ledger > node->last_ledger) node->last_ledger = last_ledger;
    if (++node->shards_ready < node->shard_count || node->closed || node->has_failed) return;
    if (node->shard_count < node->shards_wanted) {
        if (node->last_ledger < BOOKIE_SANITY_FIRST_ID && !bookie_node_is_full(node))
            return shards_add(node);
        rt_log_warn("bookie",
                    "no shards are added before the next start: a disk is full, or the "
                    "ledger of a sanity check is not deleted yet");
    }
    bookie_node_on_storage_opened(node);
}

static void on_shard_disk_space_changed(struct bookie_shard_events *events, bool is_starved) {
    struct bookie_node *node = node_of(events);
    if (is_starved)
        node->shards_starved++;
    else
        node->shards_starved--;
    bookie_node_on_starved(node);
}

static void on_shard_failed(struct bookie_shard_events *events, rt_err err, const char *what) {
    bookie_node_fail(node_of(events), err, what);
}

static void on_shard_data_lost(struct bookie_shard_events *events, const char *what) {
    struct bookie_node *node = node_of(events);
    if (node->options.lost) node->options.lost(node, what);
}

static void on_shard_closed(struct bookie_shard_events *events) {
    struct bookie_node *node = node_of(events);
    if (++node->shards_closed == node->shard_count) rt_defer(node->loop, &node->part_closed);
}

static struct meta_client *shard_meta_client(struct bookie_shard_events *events) {
    const struct bookie_node *node = node_of(events);
    return node->registrar ? bookie_registrar_client(node->registrar) : NULL;
}

void bookie_node_shards_open(struct bookie_node *node) {
    node->shard_events = (struct bookie_shard_events){.ready = on_shard_ready,
                                                      .starved = on_shard_disk_space_changed,
                                                      .failed = on_shard_failed,
                                                      .lost = on_shard_data_lost,
                                                      .closed = on_shard_closed,
                                                      .metadata = shard_meta_client};
    node->last_ledger = -1;
    shard_count_log(node);
    struct bookie_shard_rule *rule = &node->cookies.rule;
    if (bookie_cookies_are_empty(&node->cookies) && bookie_shard_count(rule) < node->shards_wanted)
        bookie_shard_rule_grow(rule, 0, node->shards_wanted);
    if (shard_rule_store(node)) missing_shards_open(node, false);
}

// CLOSING

static void shard_stop(struct bookie_visit *visit, struct bookie_shard *shard) {
    (void)visit;
    bookie_shard_stop(shard);
}

void bookie_node_shards_stop(struct bookie_node *node) {
    bookie_repair_queue_stop(&node->repairs);
    node->stop.at_shard = shard_stop;
    bookie_node_visit(node, &node->stop);
}

bool bookie_node_shards_close(struct bookie_node *node) {
    if (node->are_shards_closing) return false;
    node->are_shards_closing = true;
    for (unsigned i = 0; i < node->shard_count; i++) bookie_shard_close(node->shards[i]);
    return node->shard_count > 0;
}
