// A complete bookie: assembles metadata client, disks, shards (shard.h), server and HTTP from a
// configuration.
//
// START (docs/protocols/bookkeeper.md, 5.3):
// 1. Lock the directories and compare their cookies with the metadata service.
// 2. In each shard: open store and journals, replay the journals, and flush the replayed entries.
// 3. Open the port, then register the bookie.
//
// If acknowledged entries may be lost, because the bookie crashed without journaling its adds, has
// new disks or has found damage (salvage.h), it checks before step 3 which ledgers are affected
// (integrity/loss_check.h).
//
// STOP: unregister, refuse new requests, answer those in progress, flush, close.
//
// Loop: the first one of the machine. The shards are spread over all loops.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_NODE_H
#define GEMINGA_BOOKIE_SERVER_NODE_NODE_H

#include "bookie/server/node/bk_config.h"
#include "runtime/http/http.h"

struct bookie_node;

struct bookie_node_options {
    const struct bookie_config *config;  // borrowed during the life of the node
    const char *version;
    const char *host;        // host name or address for clients, if the configuration has none
    bool has_no_port;        // only clients in this process connect, to `host` and port 0
    const char *open_ports;  // names the ports that need no login; borrowed; NULL: none
    bool has_own_process;    // so its registration tells what the process is short of
    // Copies lost entries back from other bookies (bookie/repair); borrowed during the life of the
    // node. NULL: lost and damaged entries are not restored.
    struct bookie_repairer *repairer;
    const char *metric_labels;  // labels for metrics if the process has several bookies; NULL: none
    // The number of shards if the configuration has none; see bookie_shards_advised(). 0: one.
    unsigned shards_advised;
    unsigned planted_bugs;  // tests only: BOOKIE_BUG_...
    // The bookie cannot continue: the owner has to close it and exit with this message. Called
    // once, on the loop.
    void (*failed)(struct bookie_node *node, rt_err err, const char *what);
    void (*serving)(struct bookie_node *node);  // called after the first registration; may be NULL
    // The start has found that entries without another replica are lost. `what` names them and
    // their topic. May be NULL.
    void (*lost)(struct bookie_node *node, const char *what);
    struct rt_http_owner *owner;  // returned by bookie_node_owner(), for callbacks
};

// Faults that tests inject to prove that they would detect such bugs.
enum {
    BOOKIE_BUG_NO_SYNC = 1 << 0,        // acknowledges adds before the sync
    BOOKIE_BUG_EARLY_FENCE = 1 << 1,    // answers a fence before its record is durable
    BOOKIE_BUG_EARLY_RELEASE = 1 << 2,  // releases the journal before the index is durable
    BOOKIE_BUG_SHORT_REPLAY = 1 << 3,   // skips the last record of a journal at start-up
    BOOKIE_BUG_NO_DOUBT = 1 << 4,  // skips the check for lost entries after a crash without journal
    BOOKIE_BUG_MOVED_LEDGERS = 1 << 5,  // gives known ledgers to added shards
    BOOKIE_BUG_NO_DIRECT_SYNC = 1 << 6  // acknowledges direct writes before the sync
};

// One shard for each loop that a bookie may keep busy, and for each ledger directory if it has
// several loops.
unsigned bookie_shards_advised(const struct bookie_config *config, unsigned loop_count);

// Reads the directories and cookies, which blocks. The rest of the start happens on the loop.
rt_err bookie_node_open_now(struct rt_machine *machine, const struct bookie_node_options *options,
                            struct bookie_node **node, struct rt_why *why);
struct rt_http_owner *bookie_node_owner(const struct bookie_node *node);
const char *bookie_node_id(const struct bookie_node *node);
// With config->salvages, once the bookie serves: the highest id of its ledgers, or -1. INT64_MAX on
// a full disk.
int64_t bookie_node_last_ledger(const struct bookie_node *node);
uint16_t bookie_node_port(const struct bookie_node *node);       // 0: not open yet
uint16_t bookie_node_http_port(const struct bookie_node *node);  // 0: no HTTP server
// Answers a request that another HTTP server of the process has received, like the bookie's own
// HTTP port. Only for routes that reply before the bookie has closed. Not allowed after
// bookie_node_close().
void bookie_node_answer(struct bookie_node *node, struct rt_http_request *request);
void bookie_node_close(struct bookie_node *node, struct rt_task *closed);

#endif
