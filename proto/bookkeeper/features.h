// Properties in the registration of a bookie (struct proto_bookie_info) that announce what it can
// do. Their values are empty. Apache's bookies have none of them, and its clients ignore them.
#ifndef GEMINGA_PROTO_BOOKKEEPER_FEATURES_H
#define GEMINGA_PROTO_BOOKKEEPER_FEATURES_H

#include "proto/bookkeeper/ledger_metadata.h"

// The bookie answers PROTO_BK_LIST_ENTRIES. Apache's default ledger storage does not.
#define PROTO_BOOKIE_LISTS_ENTRIES "geminga.listsEntries"
// The bookie may have lost entries, and has not yet copied them from other replicas. It removes the
// property when it has.
#define PROTO_BOOKIE_IN_DOUBT "geminga.inDoubt"

static inline bool proto_bookie_info_has(const struct proto_bookie_info *info, const char *key) {
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, rt_bytes_of(key))) return true;
    }
    return false;
}

#endif
