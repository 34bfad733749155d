// Creates, moves and removes a mirror (broker/topic/mirror.h), on whichever broker has its topic.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_MIRRORS_MIRRORS_H
#define GEMINGA_BROKER_SERVICE_MIRRORS_MIRRORS_H

#include "broker/names/mirrors.h"
#include "broker/service/rpc/remote.h"

struct broker_mirror_move {
    struct rt_bytes topic;  // the full name of a partition, or of a topic that has none
    struct rt_bytes subscription;
    int64_t offset;   // of the next message that the group reads; negative: the mirror is removed
    int64_t born_ms;  // when the group got its first offset; less if release 0.3 stored that
    bool is_idle;     // the group has no members
    bool is_deleted;  // a client has asked for the removal, so other clusters follow
};

bool broker_mirrors_are_served(const struct broker_service *service);
// Called once on every loop of the broker.
void broker_mirrors_serve(struct broker_service *service);
// The caller sets `done` of the call, and retries after a refusal. A move that can never be made,
// as when the topic is missing or an ordinary subscription has the name, succeeds without effect. A
// crash of the topic's broker may undo the last minute's moves, but never a creation or removal.
void broker_mirror_move_start(struct broker_service *service, const struct broker_mirror_move *move,
                              struct broker_remote_call *call);

#endif
