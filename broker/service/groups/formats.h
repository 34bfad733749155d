// The records of groups in the coordinators' log. Pure.
//
// A key is "SNAMESPACE GROUP NAME": S is the letter of a section, and GROUP and NAME are encoded as
// in a URL's query. Values of the coordinator begin with a version byte. Integers are big-endian; a
// text is a varint with its length, and its bytes.
//
//   SECTION      NAME                           VALUE
//   offsets      be32 partition, topic          topic id, be64 offset, be32 leader epoch,
//                                               be64 time, be64 order, text metadata
//   pending      2 be64 transaction, the same   the same, be64 producer id, be16 epoch,
//                                               text transactional id
//   unmirrored   as of offsets                  that of the deleted offset, without metadata;
//                                               offset -1: other clusters keep theirs
//   configs      of the config                  its text, without a version byte
//                "retention_time_ms"            that of OffsetCommit, likewise
//                "geminga.probes"               for each partition that is probed: text topic, be32
//                                               partition, be32 id and host of the client, evidence
//   emptiness    none                           be64 time at which the last member went
//   a kind's     the kind's                     the kind's
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_FORMATS_H
#define GEMINGA_BROKER_SERVICE_GROUPS_FORMATS_H

#include "broker/service/groups/group.h"
#include "broker/types/messaging.h"
#include "broker/types/sized_field.h"

#define COORD_PROBES_CONFIG "geminga.probes"  // clients do not see it, and it ends with its group

struct coord_record_key {
    struct rt_bytes space, group;
    enum coord_section section;
    struct rt_bytes name;
};
// `group_key` is "NAMESPACE GROUP", with the group as it is. The results borrow from it.
bool coord_group_key_split(struct rt_bytes group_key, struct rt_bytes *space,
                           struct rt_bytes *group);
void coord_record_key_encode(const struct coord_record_key *key, struct rt_buf *out);
// The results borrow from `scratch`, where `space` and `group` form the group's key.
bool coord_record_key_decode(struct rt_bytes bytes, struct rt_buf *scratch,
                             struct coord_record_key *key);

struct coord_offset {
    struct rt_bytes topic;  // "t" in the group's namespace, else "tenant/namespace/t"
    int32_t partition;
    struct coord_topic_id topic_id;
    int64_t offset;
    int32_t leader_epoch;
    uint64_t committed_ms;  // since 1970
    uint64_t order;         // among the commits of the group
    struct rt_bytes metadata;

    // Set only for a pending offset.
    struct broker_txn_id txn;
    int64_t producer_id;
    int16_t producer_epoch;
    struct rt_bytes transactional_id;
};
void coord_offset_name_encode(const struct coord_offset *offset, enum coord_section section,
                              struct rt_buf *out);
void coord_offset_value_encode(const struct coord_offset *offset, enum coord_section section,
                               struct rt_buf *out);
// Sets only the partition and the topic, from a name of the section of offsets.
void coord_offset_name_decode(struct rt_bytes name, struct coord_offset *offset);
// The offset borrows from the name and the value.
bool coord_offset_decode(enum coord_section section, struct rt_bytes name, struct rt_bytes value,
                         struct coord_offset *offset);

void coord_empty_since_encode(uint64_t since_ms, struct rt_buf *out);
bool coord_empty_since_decode(struct rt_bytes value, uint64_t *since_ms);

#endif
