// A copy in memory of some subtrees of another metadata service, which may be distant or away. It
// is mounted into the records of the local service (records_mount.h), and answers for these paths.
//
// - Reads are answered from the copy. A read waits only for a change that was announced before it
//   began, so it sees all changes that were made through this mirror.
// - While the service is away, reads give what was known last. Changes, and reads of a record that
//   was announced and never seen, fail with RT_ETIMEDOUT after at most 5 s. Such a change may still
//   be made. Reads wait until the first copy is complete or the service answers them.
// - Watches outlast the sessions with the service, and fire for what has changed meanwhile.
//
// Loop: the one given.
#ifndef GEMINGA_META_CLIENT_MIRROR_H
#define GEMINGA_META_CLIENT_MIRROR_H

#include "meta/client/records_mount.h"

struct meta_mirror;

// All members but `client` are static.
struct meta_mirror_options {
    struct meta_client_options client;  // as for meta_session_chain_open
    const char *name;                   // for log lines and metrics
    const char *top;                    // a path above all roots, which is watched
    const char *const *roots;           // of the subtrees; ends with NULL
    // Whether a path is in one of the subtrees and is mirrored.
    bool (*has)(struct rt_bytes path);
};

// Fails with RT_EINVAL if the list of servers is malformed.
rt_err meta_mirror_open(struct rt_loop *loop, const struct meta_mirror_options *options,
                        struct meta_mirror **mirror, struct rt_why *why);
struct meta_records_mount *meta_mirror_mount(struct meta_mirror *mirror);
// Operations complete with RT_ECANCELED, and watches are called a last time. Then `closed` is
// deferred, and the mirror is freed.
void meta_mirror_close(struct meta_mirror *mirror, struct rt_task *closed);

#endif
