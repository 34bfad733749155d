// The offsets of a topic in its record. Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_RECORD_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_RECORD_H

#include "broker/features/offsets/state.h"

// For a shadow topic these two look at the record of its source.
bool broker_offsets_are_recorded(const struct broker_topic *topic);
// Sets `has_origin`, unless the record cannot be used.
void broker_offsets_record_read(struct broker_offsets *self);

// Whether the ledger of the last known entry takes no more entries.
bool broker_offsets_end_is_closed(const struct broker_offsets *self);

// Writes the segments as they are when the record's turn has come. Success also proves that no
// other broker had opened the topic when the save began. It holds the topic.
struct broker_offsets_save {
    int64_t deleted_below;  // a lower value than the stored one changes nothing
    bool releases_all;      // the current ledger is about to be trimmed, too
    void (*done)(struct broker_offsets_save *save, rt_err err);

    struct broker_offsets *offsets;  // set by the start
    struct managed_op op;            // private from here
    struct broker_offset_frontier frontier;
    uint64_t ordinal;
};
void broker_offsets_save_start(struct broker_offsets *self, struct broker_offsets_save *save);

// Returns the text of a ledger's segments.
struct rt_bytes broker_offsets_row_text(const struct proto_ml_ledger *row);
// Writes the segments into the newest page that lacks them, if all its entries are counted by now.
// Returns false, and does not call `done`, if there is no such page.
bool broker_offsets_page_save(struct broker_offsets *self, void (*done)(void *offsets, rt_err err));

#endif
