// Tries new options for the offload store and for backups (broker/config/stores.h) on one broker
// before they are stored: validates them, reads their files, and writes, reads and deletes an
// object at each place.
//
// The broker that got the request goes FIRST, and leaves a witness object at each place. Each OTHER
// broker must find it there, or the place is not shared. The first broker deletes it LAST.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_BACKUP_TRIAL_H
#define GEMINGA_BROKER_BACKUP_TRIAL_H

#include "broker/config/config.h"

enum store_trial_part { STORE_TRIAL_FIRST, STORE_TRIAL_OTHER, STORE_TRIAL_LAST };

struct store_trial {
    // Set by the caller, and borrowed until done.
    struct rt_loop *loop;
    const struct broker_config *files;
    const json_t *values;  // all dynamic options of the stores, as they are to be
    unsigned kinds;        // of the options that change
    enum store_trial_part part;
    uint64_t witness;  // the same in all parts
    bool is_of_copy;   // the stores may be the original's, so only values and files are checked
    // Only for STORE_TRIAL_FIRST: the cluster's newest backup at the place must have the new key.
    const char *instance;  // NULL: it has none
    unsigned used;         // kinds of the places whose folder must have the mark of a store
    void (*done)(struct store_trial *trial, rt_err err);
    // ---- A fingerprint. It is equal on two brokers if they have the same backup key, and each
    // place is set on both or on neither.
    uint32_t print;
    unsigned witnessed;  // kinds of the places that may have the witness
    struct rt_why why;
    struct store_trial_state *state;  // private
};

void store_trial_start(struct store_trial *trial);
// The trial ends soon. Harmless if it is not under way.
void store_trial_cancel(struct store_trial *trial);

#endif
