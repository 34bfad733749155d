// Runs a broker (node.h) while the role of its cluster lets it serve (broker/standby/pair.h).
// Without geminga.standbyKeyFile that is always.
//
// Loop: the machine's first.
#ifndef GEMINGA_BROKER_NODE_SUPERVISOR_H
#define GEMINGA_BROKER_NODE_SUPERVISOR_H

#include "broker/node/node.h"
#include "broker/standby/pair.h"

struct broker_supervisor {
    // The caller sets the callbacks and zeroes the rest. `ready` is called when the broker has
    // begun to serve, or when its role is known to keep it from serving; then `node` is NULL, and
    // `hindrance` is as in standby_pair_block_reason. It is called again whenever one of the two
    // changes.
    void (*ready)(struct broker_supervisor *supervisor, const char *hindrance);
    // After this callback the caller has to close the supervisor.
    void (*failed)(struct broker_supervisor *supervisor, rt_err err, const char *what);
    unsigned planted_bugs;  // tests only: STANDBY_BUG_...
    // ----
    struct broker_node *node;   // NULL: none; it may be starting or closing
    struct standby_pair *pair;  // NULL: there is no geminga.standbyKeyFile

    struct rt_machine *machine;  // private from here
    struct broker_node_options options;
    struct rt_arena arena;
    struct broker_node_owner node_owner;
    struct standby_pair_owner pair_owner;
    struct broker_admin_guest guest;
    const char *hindrance;
    struct rt_task step, *closed;
    bool is_node_closing, has_failed;
};

// Copies the texts of the options, and ignores their callbacks and their owner. `admin` is needed.
// Reads files, which blocks. After an error there is nothing to close.
rt_err broker_supervisor_open(struct broker_supervisor *self, struct rt_machine *machine,
                              const struct broker_node_options *options, struct rt_why *why);
void broker_supervisor_close(struct broker_supervisor *self, struct rt_task *closed);

#endif
