// A bookie of `geminga standalone`: creates the cluster's metadata if needed, then opens the
// bookie. Private to cli/servers/standalone.
#ifndef GEMINGA_CLI_SERVERS_STANDALONE_BOOKIE_H
#define GEMINGA_CLI_SERVERS_STANDALONE_BOOKIE_H

#include "bookie/repair/repairer.h"
#include "bookie/server/node/layout.h"
#include "bookie/server/node/node.h"

struct standalone_bookie {
    struct rt_machine *machine;
    struct rt_loop *loop;
    const char *version;
    struct bookie_config config;
    char *meta;  // "host:port"
    struct meta_client *client;
    struct meta_client_owner client_owner;
    struct bookie_layout layout;
    bool is_making, has_no_port;
    struct bookie_node *node;
    struct ledger_repairer repairer;
    struct rt_http_owner owner;
    uint64_t lost_ranges;  // that the start has printed
    struct meta_client_op id_op;
    bool has_drawn;        // an id that a ledger on the bookie may have
    struct rt_buf labels;  // labels of its metrics
    struct rt_task client_closed, node_closed;
    struct rt_task *closed;
    void (*serving)(struct standalone_bookie *bookie);
    void (*failed)(struct standalone_bookie *bookie, rt_err err, const char *what);
};

struct standalone_bookie_options {
    const char *data_dir, *bind_address, *host;  // host: address that clients use
    const struct bookie_values *values;          // keys of bookkeeper.conf; copied
    uint16_t port;
    unsigned number;  // starts at 1; determines its id and directories
    bool is_alone, salvages, has_no_port;
    const char *meta;  // address of the metadata service, "host:port"
    const char *version;
    void (*serving)(struct standalone_bookie *bookie);
    void (*failed)(struct standalone_bookie *bookie, rt_err err, const char *what);
};

// Checks the keys of bookkeeper.conf as standalone_bookie_start uses them. Blocks; any thread.
rt_err standalone_bookie_check_now(const struct bookie_values *values, struct rt_why *why);
// Called on the loop, like all other functions.
void standalone_bookie_start(struct standalone_bookie *bookie, struct rt_machine *machine,
                             const struct standalone_bookie_options *options);
uint16_t standalone_bookie_port(const struct standalone_bookie *bookie);  // 0: not open
// May also be called for a bookie that was never started (zero-initialised). Posts `closed` at the
// end.
void standalone_bookie_close(struct standalone_bookie *bookie, struct rt_loop *loop,
                             struct rt_task *closed);

// Frees the first bookie's reserved disk space if the disk is full. The metadata server starts
// before the bookie, and needs space too. Blocks.
void standalone_bookie_release_reserve_now(struct rt_machine *machine,
                                           const struct bookie_values *values,
                                           const char *data_dir);

#endif
