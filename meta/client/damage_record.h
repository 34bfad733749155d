// The damage record: the reports of all servers (runtime/damage/damage.h) that no operator has
// acknowledged yet. It lies below the root of the ledgers, which bookies, auto-recovery and brokers
// all know. Only Geminga reads it.
//
// A sender merges the damage log of its server into the record, with compare-and-set. Merging twice
// changes nothing, so after any failure it simply begins again.
//
// Loop: that of the log and the client.
#ifndef GEMINGA_META_CLIENT_DAMAGE_RECORD_H
#define GEMINGA_META_CLIENT_DAMAGE_RECORD_H

#include "meta/client/client.h"
#include "runtime/damage/damage_log.h"

#define META_DAMAGE_PARENT "/underreplication"
#define META_DAMAGE_PATH META_DAMAGE_PARENT "/damage"

struct meta_damage_sender {
    // Set by the owner. Returns the session through which `root` is reached, or NULL for now.
    struct meta_client *(*client)(struct meta_damage_sender *sender);

    struct rt_damage_log *log;  // private from here; NULL: stopped
    const char *root;
    struct rt_damage_follower follower;
    struct meta_client_op op;
    struct rt_timer again;
    uint64_t sent_version, sending_version;  // of the log
    bool is_busy;
};

// `log` and `root` are borrowed until the stop.
void meta_damage_sender_start(struct meta_damage_sender *sender, struct rt_loop *loop,
                              struct rt_damage_log *log, const char *root);
// The struct stays in use until the client has closed. Harmless if the sender has not started.
void meta_damage_sender_stop(struct meta_damage_sender *sender);

#endif
