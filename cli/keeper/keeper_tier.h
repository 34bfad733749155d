// One tier (bookies or metadata servers) as the keeper sees it: its Kubernetes objects, and its
// servers' metadata.
#ifndef GEMINGA_CLI_KEEPER_KEEPER_TIER_H
#define GEMINGA_CLI_KEEPER_KEEPER_TIER_H

#include "cli/keeper/keeper_api.h"
#include "cli/keeper/keeper_ledgers.h"
#include "k8s/keeper/objects.h"

enum { KEEPER_PATH_SIZE = 2048, KEEPER_NODE_SIZE = 256 };

struct keeper_options {
    char *api_server, *account_dir, *namespace;
    char *bookies, *metadata;  // names of the StatefulSets; "": the keeper leaves the tier alone
    char *metadata_uri;        // metadataServiceUri of the bookies
    char *metadata_admin;      // host:port for HTTP of the metadata servers
    char *metadata_address;    // server line of a metadata server, with POD instead of its name
    char *metadata_token;      // file with the token of geminga.adminTokenFile
    char *metadata_secret;     // the secret that this file comes from; "": the token exists
    char *broker_pods;         // label selector; "": brokers get no racks
    char *broker_domain;       // a broker's host is POD.DOMAIN
    bool sets_racks;
    uint64_t interval_ms;
    // Limits for scaling the bookies by disk usage; `bookies_most` 0: off.
    int64_t bookies_least, bookies_most, disk_high_percent, disk_low_percent, bookie_http_port;
    uint64_t disk_delay_s;
};

struct keeper_view {
    const struct keeper_options *options;
    struct keeper_api *api;
    struct keeper_ledgers *ledgers;  // of the bookies
    const char *set_name;
    bool has_bookies;
    bool is_read;  // in the last round
    // The metadata servers may still need to be started by the keeper, so it must not block on
    // them.
    bool awaits_metadata;

    struct keeper_set set;
    struct keeper_tier tier;
    json_t *pods, *claims, *sizes;
    struct rt_arena arena;
    const char *bookies[KEEPER_SERVERS_MAX];  // ids of those with a cookie, in the arena
    struct keeper_drain drain;                // of the bookie that leaves
    uint64_t disks_since_ns;  // another number of bookies is needed since; 0: it is not
    uint32_t racks_written, broker_racks_written;  // checksums of the placements written last
};

// Reads everything anew. After an error the tier must not be changed now.
rt_err keeper_view_read(struct keeper_view *view, struct rt_why *why);
// Writes the zones of nodes as the racks of new and moved bookies and brokers.
rt_err keeper_racks_write(struct keeper_view *view, struct rt_why *why);

// Enlarges volumes as the StatefulSet's annotation asks.
rt_err keeper_volumes_grow(struct keeper_view *view, struct rt_why *why);

// Adds (PUT) or removes (DELETE) one metadata server. Returns RT_EAGAIN if the call has to be
// repeated; `why` then names the step under way.
rt_err keeper_member_change(struct keeper_view *view, int server, bool joins, struct rt_why *why);

// Patches the StatefulSet. An empty `value` removes the annotation; a NULL `annotation` changes
// none. `replicas` 0 keeps the number of pods.
rt_err keeper_set_patch(struct keeper_view *view, const char *annotation, const char *value,
                        int replicas, struct rt_why *why);
// Makes the keeper an owner of spec.replicas. The number then stays if Helm leaves the field out.
rt_err keeper_replicas_take_ownership(struct keeper_view *view, struct rt_why *why);
// Takes charge of the number of pods, which the chart may leave out. It needs only the StatefulSet.
rt_err keeper_replica_count_adopt(struct keeper_view *view, struct rt_why *why);
// Makes the token for the metadata servers if its secret has none.
rt_err keeper_token_generate(struct keeper_api *api, const struct keeper_options *options,
                             struct rt_why *why);

// Sets an annotation of the StatefulSet.
rt_err keeper_number_annotation_patch(struct keeper_view *view, const char *annotation, int number,
                                      struct rt_why *why);

// Replaces the wanted number of bookies by the one derived from disk usage, if there are limits for
// it.
void keeper_disks_apply(struct keeper_view *view);
// Changes the wanted number of bookies according to disk usage. Call it when the tier has all its
// wanted servers.
rt_err keeper_disks_follow(struct keeper_view *view, struct rt_why *why);

enum keeper_progress {
    KEEPER_IDLE,     // the tier is as wanted, or cannot be read now
    KEEPER_WAITING,  // for something that takes a while
    KEEPER_ACTIVE    // something was changed: the next step can follow at once
};
// Does the next step towards the wanted number of servers.
enum keeper_progress keeper_act(struct keeper_view *view);

#endif
