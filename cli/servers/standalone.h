// All servers in one process: data directory, a metadata server (a cluster of one), bookies, a
// broker, and the HTTP port.
//
// All state is reachable from struct standalone, which is created with a machine. It belongs to the
// machine's first loop.
#ifndef GEMINGA_CLI_SERVERS_STANDALONE_H
#define GEMINGA_CLI_SERVERS_STANDALONE_H

#include "broker/http/call/admin.h"
#include "broker/node/supervisor.h"
#include "cli/servers/standalone_bookie.h"
#include "meta/server/node/node.h"
#include "runtime/file.h"
#include "runtime/host.h"

struct standalone;

struct standalone_options {
    const char *data_dir;  // the first three are borrowed while the node lives
    const char *bind_address;
    const char *advertised_address;             // "": same as bind_address
    const char *meta_address, *bookie_address;  // to listen on; borrowed too; "": loopback
    int64_t http_port, meta_port, bookie_port, broker_port;  // 0: a free port; -1: none
    unsigned bookies;                                        // at least 1
    bool salvages;  // `serving` is called when the bookies have started; no broker is
    // From broker.conf; cluster and metadata are set by standalone.c.
    struct broker_config *broker;
    const struct bookie_values *bookie;  // from bookkeeper.conf; borrowed like `broker`
    const char *version;
    // Called once, on the loop, when clients are served.
    void (*serving)(struct standalone *node);
    // A fatal error: the owner must close the node. Called on the loop.
    void (*failed)(struct standalone *node, rt_err err, const char *what);
};

enum { STANDALONE_ADDRESS_SIZE = 320, STANDALONE_BOOKIES_MAX = 64 };

struct standalone_place {
    struct standalone_bookie bookie;
    struct standalone *node;
};

struct standalone {
    struct rt_machine *machine;
    struct rt_loop *loop;
    const char *version;
    struct broker_config *config;  // the broker's; borrowed
    const struct bookie_values *bookie_values;
    struct rt_dir_lock *lock;
    struct broker_admin *admin;
    struct rt_tls tls;                // for HTTPS
    struct broker_admin_guest guest;  // serves the HTTP API of the first bookie
    struct rt_http_owner meta_owner;
    struct meta_zoo_config meta_config;
    struct meta_node *meta;
    struct rt_budget meta_budget;
    struct standalone_place *places;  // one for each bookie
    unsigned place_count, started;    // bookies are started one after the other
    struct broker_supervisor broker;
    bool has_broker;
    const char *hindrance;  // for `serving`: why the broker serves no clients; NULL: it does
    struct rt_task meta_closed, bookie_closed, broker_closed, admin_closed;
    void (*serving)(struct standalone *node);
    void (*failed)(struct standalone *node, rt_err err, const char *what);
    void (*closed)(struct standalone *node);
    const char *data_dir, *bind_address, *advertised_address;  // borrowed from the options
    char bookie_bind_address[RT_HOST_TEXT_SIZE];
    int64_t bookie_port, broker_port;
    bool salvages;
    char home[64];  // for the broker's configuration
    uint64_t opened_ns;
    char http_url[STANDALONE_ADDRESS_SIZE];  // URL for clients on this computer
    // host:port for clients on this computer; the next two likewise. "none": the port is closed.
    char meta_address[STANDALONE_ADDRESS_SIZE];
    char bookie_address[STANDALONE_ADDRESS_SIZE];
    char broker_address[STANDALONE_ADDRESS_SIZE];
};

// Blocks; called before the loops run. `why` says what failed and what to do. `version` is
// borrowed. After a failure the process has to end without closing the machine, since parts of the
// node may be open.
rt_err standalone_open_now(struct standalone *node, struct rt_machine *machine,
                           const struct standalone_options *options, struct rt_why *why);
// Makes the checks of a start that need no port and no data.
rt_err standalone_rehearse_now(struct rt_machine *machine, const struct standalone_options *options,
                               struct rt_why *why);
// Returns the listen address of the metadata server or the bookies. `given` is the value of their
// own key.
const char *standalone_inner_address(const char *given, const char *bind_address);
uint64_t standalone_uptime_ns(const struct standalone *node);

// Called on the loop. `closed` runs there when everything is closed and the data directory is
// unlocked.
void standalone_close(struct standalone *node, void (*closed)(struct standalone *node));

#endif
