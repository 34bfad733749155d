// Broker entry metadata (brokerEntryMetadataInterceptors), which the broker stores in front of an
// entry in Pulsar's format. It has the broker's time, and the index of the entry's last message,
// counted from 0 over the life of the topic. Clients get it only if they ask for it and the broker
// is configured to expose it.
//
// After a restart the index continues from the last entry that has one, or from the topic's
// property "index" if that is higher. So the property is written before the last entry is trimmed,
// and when the topic is first loaded with indexes off. It is also written for each new ledger,
// because Pulsar's brokers expect that.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_ENTRY_METADATA_H
#define GEMINGA_BROKER_FEATURES_ENTRY_METADATA_H

#include "broker/features/features.h"
#include "broker/storage/log/readers/scan.h"

enum { BROKER_INDEX_SIZE = 24 };  // of an index as text

struct broker_entry_metadata {
    struct broker_feature feature;
    int64_t index;  // of the last message; -1: none
    int64_t saved;  // the value in the topic's property; `saving` is being written
    int64_t saving;
    int64_t ledger;   // the ledger of the last entry
    int64_t damaged;  // entries at the end of the log that could not be read when it was loaded
    // The property has the index of the last message that got one before indexes were switched off.
    bool is_final;
    bool needs_times;  // whatever the broker's setting: its clients search by the time of storing
    struct proto_ml_property finals[2];
    // `trims` means that the topic is trimmed once the property is written.
    bool is_saving, trims;
    struct managed_lookup lookup;
    struct managed_op op;
    char text[BROKER_INDEX_SIZE];
    char final[BROKER_INDEX_SIZE];  // as `text`, for metadata_saves
};

#endif
