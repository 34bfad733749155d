// The marks of a topic that is restored into a running cluster.
#ifndef GEMINGA_BROKER_NAMES_RESTORED_TOPICS_H
#define GEMINGA_BROKER_NAMES_RESTORED_TOPICS_H

#include "proto/pulsar/managed_ledger.h"

// A property that the topic's record has until the restore ends. A log with it can be opened only
// for deletion.
#define BROKER_CLAIM_MARK "geminga.claimedByRestore"
// The prefix of that property's value while a deleted topic is being restored. The topic's id
// follows.
#define BROKER_CLAIM_OF_DELETED "deleted "
// A property of the restored topic and its partitions: "BACKUP INSTANCE TOPIC" of their source.
#define BROKER_RESTORED_MARK "geminga.fromBackup"
// A numeric property that a restored mirror's cursor has until its group commits.
#define BROKER_RESTORED_MIRROR "geminga.mirrorIsRestored"
// The last 8 of the 16 bytes of a restored topic's id. Coordinators know only the id, so it carries
// this mark.
#define BROKER_RESTORED_ID_END "restored"
enum { BROKER_RESTORED_ID_AT = 8, BROKER_RESTORED_ID_SIZE = 8 };

// Whether the record only claims the topic's name for a restore. It may have further properties,
// from the jump of offsets after a cluster's restore or promotion. A record with ledgers is no
// claim: Geminga 0.4 has opened it, and may have stored messages.
static inline bool broker_record_is_claim(const struct proto_ml_info *info) {
    for (size_t i = 0; !info->ledger_count && i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, RT_BYTES_LITERAL(BROKER_CLAIM_MARK)))
            return true;
    }
    return false;
}

#endif
