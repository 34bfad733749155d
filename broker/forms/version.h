// Which of two values of a key is the newer one, if clusters replicate to each other. Compaction,
// retained messages and global policies all use this comparison. Pure.
//
// Each entry of a replicated topic has the time of the topic's clock (broker/features/clock.h),
// which never falls, and is later than all times that have arrived. A copy also has the time of its
// original. So all clusters order the values alike, in whichever order they get them.
//
//   broker entry metadata  1003  varint  the topic's clock, in microseconds
//                          1005  varint  instead, while that clock is unknown: an estimate
//   metadata of a copy     1010  varint  the field 1003 or 1005 of its original
#ifndef GEMINGA_BROKER_FORMS_VERSION_H
#define GEMINGA_BROKER_FORMS_VERSION_H

#include "proto/pulsar/pulsar.h"

// A consumer with this property gets broker entry metadata even if the broker is set not to expose
// them.
#define BROKER_LABELS_PROPERTY "geminga.entryMetadata"

enum { BROKER_ORIGIN_BITS = 22 };

struct broker_version {
    uint64_t time_us;  // 0: its first broker gave it none
    uint32_t origin;   // a checksum of the name of its first cluster; not 0
    bool is_estimate;  // the time may be too early; known only in its first cluster
};

// `local` is the name of the cluster that stores the entry.
struct broker_version broker_version_of(const struct proto_pulsar_entry *entry,
                                        struct rt_bytes local);

// Returns whether the two versions are ordered by their times, and not by the order of the log.
static inline bool broker_versions_compete(struct broker_version a, struct broker_version b) {
    return a.time_us && b.time_us && a.origin != b.origin;
}

// Whether the value `later` replaces `held`, which precedes it in the log.
static inline bool broker_version_replaces(struct broker_version later,
                                           struct broker_version held) {
    if (later.is_estimate || !broker_versions_compete(later, held)) return true;
    return later.time_us != held.time_us ? later.time_us > held.time_us
                                         : later.origin > held.origin;
}

// The largest accepted number, low enough for later additions not to overflow. As a time it is the
// year 3111.
#define BROKER_ORIGINAL_NUMBER_MAX (UINT64_C(1) << 55)

// What a replicator has added to a copy. Numbers that are out of range count as absent.
struct broker_original {
    struct rt_bytes cluster;  // `data` NULL: the entry is no copy
    uint64_t time_us;         // 0: none
};
struct broker_original broker_original_read(struct rt_bytes metadata);

uint64_t broker_clock_label_read(const struct proto_pulsar_entry *entry);  // 0: it has none
void broker_clock_label_write(uint64_t time_us, bool is_estimate, struct rt_writer *fields);

#endif
