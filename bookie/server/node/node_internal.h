// Internals shared by the files of bookie/server/node, and private to them.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_NODE_INTERNAL_H
#define GEMINGA_BOOKIE_SERVER_NODE_NODE_INTERNAL_H

#include "bookie/server/node/cookie_check.h"
#include "bookie/server/node/disk_reserve.h"
#include "bookie/server/node/disks.h"
#include "bookie/server/node/epoch.h"
#include "bookie/server/node/metrics.h"
#include "bookie/server/node/node.h"
#include "bookie/server/node/registrar.h"
#include "bookie/server/node/shard_visit.h"
#include "meta/client/damage_record.h"
#include "runtime/http/http_gate.h"
#include "runtime/metrics/scarcity.h"

enum bookie_phase { BOOKIE_CHECKING_COOKIES, BOOKIE_OPENING, BOOKIE_RUNNING, BOOKIE_CLOSING };

struct bookie_node {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct bookie_node_options options;
    enum bookie_phase phase;
    char *id, *host;

    struct rt_dir_lock *locks[BOOKIE_COOKIE_DIRS_MAX];
    unsigned lock_count;
    struct bookie_cookies cookies;
    struct bookie_cookie_check *cookie_check;
    struct bookie_cookie_check_events cookie_check_events;
    struct bookie_epoch epoch;
    bool is_behind;  // the epoch on the disk was lower than that in the metadata
    struct bookie_shard *shards[BOOKIE_SHARDS_MAX];
    struct bookie_shard_events shard_events;
    unsigned shards_wanted;  // the number of shards after this start
    unsigned shard_count, shards_ready, shards_starved, shards_closed;
    int64_t last_ledger;  // the highest id that the ready shards have reported
    struct bookie_repair_queue repairs;
    struct bookie_visit upkeep_start, stop;
    unsigned visits;  // under way
    bool awaits_visits, are_shards_closing;
    struct rt_disk_space *spaces;  // by loop: a copy for the connections of that loop
    struct bookie_server *server;
    struct bookie_server_events server_events;
    struct bookie_disks *disks;
    struct bookie_disks_events disks_events;
    struct bookie_disk_reserve *reserve;
    struct bookie_disk_reserve_events reserve_events;
    struct bookie_registrar *registrar;
    struct bookie_registrar_events registrar_events;
    struct rt_damage_log *damage;
    struct meta_damage_sender damage_sender;
    struct bookie_metrics *metrics;
    struct rt_http_server *http, *metrics_tls;
    struct rt_http_owner http_owner;
    struct rt_http_gate http_gate;
    struct rt_http_closing http_closing;

    char certificate_end[256];  // as it is registered
    struct rt_scarcity scarcity;  // likewise

    bool is_in_doubt;     // of any shard; `doubt_timer` and `doubt_visit` look for its end
    bool has_seen_doubt;  // belongs to the visit that looks
    struct rt_timer doubt_timer;
    struct bookie_visit doubt_visit;

    bool served, has_failed;
    bool forced_read_only;        // by the configuration or an operator
    bool is_drained;              // an operator moves the replicas to other bookies
    struct rt_list mode_changes;  // HTTP requests that wait for the registration to change
    struct rt_task start;
    struct rt_task *closed;
    struct rt_task part_closed;
};

// read_only.c
void bookie_node_disks_init(struct bookie_node *node);  // sets the events of disks and reserve
// Must be called when shards_starved has changed: a disk has no space left,
// or has space again.
void bookie_node_on_starved(struct bookie_node *node);
// Whether disks, reserve, configuration or an operator make the bookie read-only.
bool bookie_node_is_read_only(const struct bookie_node *node);
void bookie_node_force_read_only(struct bookie_node *node, bool read_only);
// Tells shards, reserve and registration whether the bookie is read-only now.
void bookie_node_apply_read_only(struct bookie_node *node);
// Whether a disk is above its threshold, or has no space left.
bool bookie_node_is_full(const struct bookie_node *node);
void bookie_node_fail(struct bookie_node *node, rt_err err, const char *what);

// identity.c: sets `id` and `host` from the configuration.
rt_err bookie_node_identify(struct bookie_node *node, struct rt_why *why);
// Called after the cookies of the directories were read. May replace `id` with the one in the
// cookies.
void bookie_node_keep_cookie_id(struct bookie_node *node);

// shards.c
unsigned bookie_node_shards_wanted(const struct bookie_node *node);  // once the cookies were read
void bookie_node_shards_open(
    struct bookie_node *node);  // ends with bookie_node_on_storage_opened()
void bookie_node_shards_stop(struct bookie_node *node);  // ends their background work
// Runs part_closed when they have closed. Returns false if there is nothing to close.
bool bookie_node_shards_close(struct bookie_node *node);

// serve.c: starts the background work, listens, and registers.
void bookie_node_on_storage_opened(struct bookie_node *node);
enum { BOOKIE_NODE_ADDRESS_SIZE = 320 };
// Registers the end of a new certificate, and what the process is short of.
void bookie_node_registration_refresh(struct bookie_node *node);
void bookie_node_address(char address[BOOKIE_NODE_ADDRESS_SIZE], const char *host, int64_t port);

// admin_read_only.c: must be called when the registration has changed, and when closing begins.
void bookie_node_reply_to_mode_changes(struct bookie_node *node);

// admin.c
extern const struct rt_http_route bookie_admin_routes[];
extern const size_t bookie_admin_route_count;

#endif
