// Sets of entry ids in the form of a list of entries: a buffer of ascending struct
// proto_bk_entry_group. The entries of a replica usually need a few groups, however many they are.
#ifndef GEMINGA_PROTO_BOOKKEEPER_ENTRY_GROUPS_H
#define GEMINGA_PROTO_BOOKKEEPER_ENTRY_GROUPS_H

#include "proto/bookkeeper/bookkeeper.h"

// Zero-initialised except for `groups`.
struct proto_bk_grouper {
    struct rt_buf *groups;
    int64_t first;  // of the consecutive ids that are in no group yet
    int32_t size;
};
// Ids must not descend. A repeated id is ignored.
void proto_bk_grouper_add(struct proto_bk_grouper *grouper, int64_t entry);
void proto_bk_grouper_finish(struct proto_bk_grouper *grouper);

void proto_bk_entry_groups_encode(const struct rt_buf *groups, struct rt_buf *out);
// The lowest id from `entry` on, and the highest id. -1: there is none.
int64_t proto_bk_entry_groups_next(const struct rt_buf *groups, int64_t entry);
int64_t proto_bk_entry_groups_last(const struct rt_buf *groups);

#endif
