// The registered bookies, their addresses, and which of them are read-only: a view of
// <root>/available and <root>/available/readonly that watches keep up to date.
//
// While the metadata service cannot be reached, the last view stays valid: a bookie is not dropped
// just because its registration cannot be checked. An address comes from the bookie's registration
// (BookieServiceInfo, endpoint "bookie-rpc"), or from its id if the registration is empty.
//
// Loop: the client's.
#ifndef GEMINGA_BOOKIE_CLIENT_REGISTRY_H
#define GEMINGA_BOOKIE_CLIENT_REGISTRY_H

#include "meta/client/client.h"

struct bookie_registry;

enum { BOOKIE_ADDRESS_SIZE = 300 };

struct bookie_registration {
    struct rt_bytes id;
    // "host:port"; empty: the registration has no usable address
    char address[BOOKIE_ADDRESS_SIZE];
    size_t frame_size_max;  // its nettyMaxFrameSizeBytes; 0: not announced
    bool read_only;
    bool lists_entries;  // it answers PROTO_BK_LIST_ENTRIES (proto/bookkeeper/features.h)
};

// Called after each change of the view, also when it becomes ready. Caller-owned.
struct bookie_registry_listener {
    void (*changed)(struct bookie_registry_listener *listener, struct bookie_registry *registry);
    struct rt_list link;  // private
};

// `root` is "/ledgers" and copied. client may be NULL at first.
struct bookie_registry *bookie_registry_open(struct rt_loop *loop, const char *root,
                                             struct meta_client *client);
// Call it with NULL before the client is closed (for example after the session has expired), then
// with the new client.
void bookie_registry_set_client(struct bookie_registry *registry, struct meta_client *client);
// `closed` is posted when the reads under way have ended: when the metadata service answers or its
// client is closed.
void bookie_registry_close(struct bookie_registry *registry, struct rt_task *closed);

// The view has been read once
bool bookie_registry_is_ready(const struct bookie_registry *registry);
void bookie_registry_listen(struct bookie_registry *registry,
                            struct bookie_registry_listener *listener);
void bookie_registry_unlisten(struct bookie_registry_listener *listener);

// Ordered by id; valid until the next turn. A bookie that is registered both as writable and as
// read-only counts as read-only.
size_t bookie_registry_count(const struct bookie_registry *registry);
const struct bookie_registration *bookie_registry_at(const struct bookie_registry *registry,
                                                     size_t index);
// NULL: not registered.
const struct bookie_registration *bookie_registry_find(const struct bookie_registry *registry,
                                                       struct rt_bytes id);
// The largest frame with a new entry that every writable bookie takes, so that each can replace any
// other. `assumed` counts for bookies that announce no limit.
size_t bookie_registry_frame_size_max(const struct bookie_registry *registry, size_t assumed);

#endif
