// The reverse of mirroring: converts a position that another cluster has sent to a mirror into an
// offset of this cluster, and has the group's coordinator commit it.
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
    BROKER_MIRROR_RECALLS,  // see broker_mirror_request_last_commit
    BROKER_MIRROR_READS     // likewise, but the offset is that of any topic with the name
};
// The first byte of an answer. Only BROKER_MIRROR_RECALLS and BROKER_MIRROR_READS get more.
enum broker_mirror_verdict {
    BROKER_MIRROR_CHANGED,    // and stored; a move follows
    BROKER_MIRROR_UNCHANGED,  // there is nothing to do, or the group has members
    BROKER_MIRROR_ABSENT,     // the group has no offset that could be removed
    BROKER_MIRROR_OUTDATED,   // the mirror does not show the group's offset; a move follows
    BROKER_MIRROR_SEPARATE    // the group is older than `born_min_ms`
};

// The value of `shown` for a restored offset, which is committed even if the group has members.
// Geminga 0.4 reads it as no offset.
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
struct rt_arena;

// False if `mirror` names no group, or the group's listener is off.
bool broker_mirror_has_coordinator(const struct broker_service *service, const char *mirror);
// Whether `mirror` can be the name of a group outside of the topic's namespace. That group is asked
// first, and then the one of the topic's namespace with the whole name.
bool broker_mirror_may_name_other_namespace(const struct broker_name *topic, const char *mirror);
// Sets the handler, the key and the bytes of a call. `topic` gives the topic and the partition.
void broker_mirror_call_prepare(struct broker_remote_call *call, const struct broker_name *topic,
                                const char *mirror, bool is_foreign,
                                const struct broker_mirror_commit *commit, struct rt_arena *arena);

// Asks the coordinator of a mirror's group to commit an offset, unless the group has one for the
// topic. The caller has set `done`. Returns false if `mirror` names no group, or the group's
// listener is off. `is_foreign` means that `mirror` includes the group's namespace
// (broker_mirror_may_be_foreign).
bool broker_mirror_commit_if_absent(struct broker_service *service, struct broker_remote_call *call,
                                    const struct broker_name *topic, const char *mirror,
                                    bool is_foreign, int64_t offset);
// Like broker_mirror_commit_if_absent, but asks for the group's last commit for a deleted topic. If
// there is one, its be64 offset and be64 time follow the verdict. The offset is -1 if the commit
// belongs to an existing topic of that name.
bool broker_mirror_request_last_commit(struct broker_service *service,
                                       struct broker_remote_call *call,
                                       const struct broker_name *topic, const char *mirror,
                                       bool is_foreign);

// A handler at a topic's owner, asked when a group has no offset. The call carries a mirror's name.
// If a position from another cluster still awaits its commit, the reply is that offset as a be64;
// otherwise -1. Such a commit waits while the topic is not loaded, the group has members, or the
// listener is off. After -1 the caller asks the coordinator again, since the commit may just have
// been stored.
#define BROKER_MIRROR_AWAITED "mirror.awaited"

struct broker_subscription;

// Whether a mirror is from a backup, and its group has not committed since. The offset that it
// shows is then the answer to BROKER_MIRROR_AWAITED.
bool broker_mirror_is_restored(const struct broker_subscription *mirror);

void broker_mirror_commits_serve(struct broker_service *service);

#endif
