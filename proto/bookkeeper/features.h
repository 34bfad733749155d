// Properties in the registration of a bookie (struct proto_bookie_info) that announce what it can
// do. Apache's bookies have none of them, and its clients ignore them.
#ifndef GEMINGA_PROTO_BOOKKEEPER_FEATURES_H
#define GEMINGA_PROTO_BOOKKEEPER_FEATURES_H

#include "proto/bookkeeper/ledger_metadata.h"

// The bookie answers PROTO_BK_LIST_ENTRIES. Apache's default ledger storage does not.
#define PROTO_BOOKIE_LISTS_ENTRIES "geminga.listsEntries"
// The bookie may have lost entries, and has not yet copied them from other replicas. It removes the
// property when it has.
#define PROTO_BOOKIE_IN_DOUBT "geminga.inDoubt"
// Names the bookie's ports that need no login, as text for people. Missing: there are none.
#define PROTO_BOOKIE_OPEN_PORTS "geminga.openPorts"
// The earliest expiry of the bookie's certificates, as "TIME FILE". Missing: it has none.
#define PROTO_BOOKIE_CERTIFICATE_END "geminga.certificateEnd"
// What the bookie's process is short of, as in runtime/metrics/scarcity.h. Missing: nothing.
#define PROTO_BOOKIE_SHORT_OF "geminga.shortOf"
// The bookie's nettyMaxFrameSizeBytes, in decimal.
#define PROTO_BOOKIE_FRAME_SIZE "geminga.maxFrameSize"

static inline bool proto_bookie_info_has(const struct proto_bookie_info *info, const char *key) {
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, rt_bytes_of(key))) return true;
    }
    return false;
}

// Returns 0 unless the bookie announces a valid size.
static inline size_t proto_bookie_info_frame_size(const struct proto_bookie_info *info) {
    enum { DIGITS_MAX = 9 };
    size_t size = 0;
    for (size_t i = 0; i < info->property_count && !size; i++) {
        const struct rt_bytes value = info->properties[i].value;
        if (!rt_bytes_equal(info->properties[i].key, RT_BYTES_LITERAL(PROTO_BOOKIE_FRAME_SIZE)))
            continue;
        for (size_t at = 0; at < value.size; at++) {
            if (at == DIGITS_MAX || value.data[at] < '0' || value.data[at] > '9') return 0;
            size = 10 * size + (size_t)(value.data[at] - '0');
        }
    }
    return size;
}

#endif
