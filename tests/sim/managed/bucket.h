// Tiered storage in memory: a row for the table of sources, and an offloader that copies ledgers
// from the bookies of storage.h into it, as Pulsar's does (docs/protocols/pulsar-broker.md, 13).
#ifndef GEMINGA_TESTS_SIM_MANAGED_BUCKET_H
#define GEMINGA_TESTS_SIM_MANAGED_BUCKET_H

#include "tests/sim/managed/user.h"

enum { BUCKET_LEDGERS = 64 };

struct bucket {
    struct bucket_object {
        int64_t ledger, uuid;
        struct rt_buf *entries;
        size_t count;
        bool exists;
    } objects[BUCKET_LEDGERS];
    unsigned count;
    unsigned opened, erased;  // calls
    unsigned erase_failures;  // so many of the next deletions fail
    rt_err refusal;           // of opening objects and reading them; RT_OK: none
    bool hangs;               // openings end only when they are canceled
};

extern const struct managed_source_kind bucket_source;

// There is one bucket at a time. Adds its row to the sources of the user's managed ledgers.
void bucket_init(struct bucket *bucket, struct user *user);
void bucket_fini(struct bucket *bucket);
// Offloads the first ledger of the topic that is not in tiered storage yet.
rt_err bucket_offload(struct bucket *bucket, struct user *user);

#endif
