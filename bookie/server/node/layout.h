// Creates the metadata of a new cluster like BookKeeper's tools: the root with available/,
// available/readonly/, INSTANCEID and LAYOUT (docs/protocols/bookkeeper.md, 4.1).
//
// Loop: the client's.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_LAYOUT_H
#define GEMINGA_BOOKIE_SERVER_NODE_LAYOUT_H

#include "meta/client/client.h"

enum { BOOKIE_INSTANCE_SIZE = 37 };

// Owned by the caller, who sets root, client and done. The other members are private.
struct bookie_layout {
    struct meta_client *client;
    const char *root;  // "/ledgers"; borrowed until done
    // RT_EEXIST: the cluster exists already, and nothing was changed.
    void (*done)(struct bookie_layout *layout, rt_err err, const char *why);
    char instance[BOOKIE_INSTANCE_SIZE];  // the new instance id; valid if done with RT_OK
    struct meta_client_op op;
    unsigned made;  // number of nodes created when completing an unfinished cluster
    size_t parent;  // length of the part of `root` whose nodes exist
    struct rt_why why;
};
void bookie_layout_make(struct bookie_layout *layout, struct rt_machine *machine);

#endif
