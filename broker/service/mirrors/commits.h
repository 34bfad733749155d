// The way back: a position that another cluster has sent to a mirror becomes an offset of this
// cluster, and the coordinator of the group commits it.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_MIRRORS_COMMITS_H
#define GEMINGA_BROKER_SERVICE_MIRRORS_COMMITS_H

#include "broker/service/service.h"

// The mirror's family names the handler (broker/names/mirrors.h). The key of a call is
// "TENANT/NAMESPACE GROUP".

// The values are sent between brokers.
enum broker_mirror_act {
    BROKER_MIRROR_CHECKS,   // only compares
    BROKER_MIRROR_RENEWS,   // the offset must not expire
    BROKER_MIRROR_COMMITS,  // unless the group has members
    BROKER_MIRROR_REMOVES,  // likewise
    BROKER_MIRROR_RECALLS   // see broker_mirror_recall
};
// The first byte of an answer. Only a recall has more.
enum broker_mirror_verdict {
    BROKER_MIRROR_CHANGED,    // and stored; a move follows
    BROKER_MIRROR_UNCHANGED,  // there is nothing to do, or the group has members
    BROKER_MIRROR_ABSENT,     // the group has no offset that could be removed
    BROKER_MIRROR_OUTDATED,   // the mirror does not show the group's offset; a move follows
    BROKER_MIRROR_SEPARATE    // the group is older than `born_min_ms`
};

// The value of `shown` for a restored offset, which even a group with members accepts. Release 0.4
// reads it as no offset.
enum { BROKER_MIRROR_SHOWN_RESTORED = -2 };

struct broker_mirror_commit {
    enum broker_mirror_act act;
    int64_t shown;       // the offset that the mirror shows; -1: none
    int64_t offset;
    int64_t born_min_ms;  // a group from before this time is another one than is meant
    uint32_t partition;
    struct rt_bytes topic;  // as in struct coord_offset
};
// The result borrows the bytes.
bool broker_mirror_commit_decode(struct rt_bytes bytes, struct broker_mirror_commit *commit);

struct broker_remote_call;
// Asks the coordinator of a mirror's group to commit an offset, unless the group has one for the
// topic. The caller has set `done`. Returns false if the name is no group's, or its listener is
// off. `is_foreign` means that the name has the group's namespace (broker_mirror_may_be_foreign).
bool broker_mirror_offer(struct broker_service *service, struct broker_remote_call *call,
                         const struct broker_name *topic, const char *mirror, bool is_foreign,
                         int64_t offset);
// Like broker_mirror_offer, but asks for the group's last commit under the name of a deleted topic.
// If there is one, the verdict is followed by its be64 offset and be64 time. The offset is -1 if
// the commit is for a topic that exists.
bool broker_mirror_recall(struct broker_service *service, struct broker_remote_call *call,
                          const struct broker_name *topic, const char *mirror, bool is_foreign);

// A handler at the owner of a topic. A call has the name of a mirror. The reply is a be64: the
// offset at which a group without one continues, if a position from another cluster awaits its
// commit; else -1. The commit waits while the topic is not loaded, the group has members, or there
// is no listener. After -1 the caller asks the coordinator again, since the commit may just have
// been stored.
#define BROKER_MIRROR_AWAITED "mirror.awaited"

// Whether a mirror is from a backup, and its group has not committed since. The offset that it
// shows is then the answer to BROKER_MIRROR_AWAITED.
struct broker_subscription;
bool broker_mirror_is_restored(const struct broker_subscription *mirror);

void broker_mirror_commits_serve(struct broker_service *service);

#endif
