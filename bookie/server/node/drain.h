// Follows the record of drains in the metadata (proto/bookkeeper/underreplication.h). While it
// names this bookie, the bookie is read-only, also after a restart, so that auto-recovery can move
// its replicas to other bookies.
//
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_DRAIN_H
#define GEMINGA_BOOKIE_SERVER_NODE_DRAIN_H

#include "meta/client/client.h"

struct bookie_drain {
    bool is_known;                                // the record has been read in this session
    bool is_drained;                              // it names this bookie
    void (*changed)(struct bookie_drain *drain);  // set by the owner; also called when known

    struct meta_client *client;  // private, as are all below
    const char *root, *bookie_id;
    struct meta_client_op op;
    struct meta_client_watch watch;
    bool is_busy, starts_again;
};

// Watches the drain record until the client's session ends. The struct must exist until the client
// is closed. The strings are borrowed.
void bookie_drain_follow(struct bookie_drain *drain, struct meta_client *client, const char *root,
                         const char *bookie_id);

#endif
