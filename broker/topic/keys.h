// Selects the consumer for each entry of a Key_Shared subscription. See
// docs/protocols/pulsar-broker.md, 7.5, and docs/protocols/pulsar-wire-behaviour.md, 22. Pure. A
// member is a consumer.
//
// The hash of its key assigns each entry to a slot, and each slot has at most one owner. With
// AUTO_SPLIT each member has a hundred points on a hash ring and owns the slots up to them. With
// STICKY each member names the ranges that it owns. With `has_halves`
// (subscriptionKeySharedUseConsistentHashing=false) a new member takes the lower half of the
// largest range. That is even for few members, but when one leaves, a single neighbour gets its
// range.
//
// Order of a key: if a slot moves to another owner while the old one has unacknowledged entries of
// it, the slot drains. Its entries are held back until the old owner has acknowledged them all or
// has left. Other slots are not affected. Entries that cannot be sent wait in their slot, and the
// lowest ordinal is sent first. So the order of a key is kept when consumers join or leave and when
// entries are redelivered.
//
// An entry with several keys belongs to no single slot. For it all slots are merged into one, which
// keeps the order of all entries, and so of each key. Callers go on naming each entry's own slot.
//
// `is_loose` (allowOutOfOrderDelivery): slots never drain, and are never merged.
//
// The cost of a join or leave depends on the points of that member and the slots that move, not on
// the number of members.
#ifndef GEMINGA_BROKER_TOPIC_KEYS_H
#define GEMINGA_BROKER_TOPIC_KEYS_H

#include "broker/topic/ordinal_queue.h"
#include "broker/topic/slot_index.h"
#include "broker/types/messaging.h"
#include "runtime/bytes.h"
#include "runtime/err.h"
#include "runtime/list.h"

enum { BROKER_SLOTS = BROKER_PLACES_END };

// A range of slots that a member owns, up to place.number. It begins at `first` if sticky,
// otherwise after the previous share.
struct broker_share {
    struct broker_slot_item place;  // if several have the same number, the oldest owns the slots
    uint32_t first;
    struct broker_member *member;
};

struct broker_member {              // embedded in a consumer; private
    struct broker_slot_item place;  // number: the hash of its name
    struct broker_share *shares;
    size_t share_count;
    struct rt_list ready;  // slots with waiting entries that may be sent to this member now
    struct rt_list owed;   // in that list of the keys
    struct rt_bytes name;
    uint64_t twin;     // distinguishes members with the same name
    uint64_t drained;  // number of slots that it had until they were drained
};

// A slot with unacknowledged or waiting entries.
struct broker_slot {
    struct broker_slot_item place;
    struct broker_member *holder;         // has its unacknowledged entries; NULL: none or several
    uint64_t sent;                        // number of unacknowledged entries at the holder
    struct broker_ordinal_queue waiting;  // entries that cannot be sent yet
    struct rt_list link;                  // in the owner's `ready`
    uint64_t paused_from;                 // this entry and later ones are not sent; 0: none
    bool awaits_answers;                  // no entry is sent until `sent` is 0
};

struct broker_keys {
    bool is_sticky, is_loose;
    bool has_halves;  // set before the first member joins
    struct broker_slot_index members, shares, slots;
    struct rt_list owed;
    uint64_t waiting;  // number of waiting entries
    uint32_t merged;   // the slot that stands for all; 0: the slots are separate
    // Of mixed_keys.c. The slots stay merged up to this ordinal. Behind it, dispatch has been
    // waiting since this time (0: it is not), with this mark-delete position.
    uint64_t merged_last, separating_ns, separating_mark;
};

void broker_keys_init(struct broker_keys *keys, bool is_sticky, bool is_loose);
void broker_keys_fini(struct broker_keys *keys);  // forgets all members and slots

// The slot of an entry, from the hash of its key (broker_entry_hash).
uint32_t broker_keys_slot(const struct broker_keys *keys, uint32_t hash);

// Borrows the name. `ranges` is for sticky members: RT_EINVAL: there are none, or they are wrong;
// RT_EEXIST: another member owns some of these slots.
rt_err broker_keys_join(struct broker_keys *keys, struct broker_member *member,
                        struct rt_bytes name, const struct broker_slot_range *ranges, size_t count);
// Returns a member that owns some of these sticky ranges, or NULL.
struct broker_member *broker_keys_rival(const struct broker_keys *keys,
                                        const struct broker_slot_range *ranges, size_t count);
// All unacknowledged entries of the member were returned before.
void broker_keys_leave(struct broker_keys *keys, struct broker_member *member);

// Returns the member that may get the entry now, if it has permits. NULL: the entry has to wait.
struct broker_member *broker_keys_recipient(const struct broker_keys *keys, uint32_t slot_number,
                                            uint64_t ordinal);
// The entry was sent to the member that broker_keys_recipient returned.
void broker_keys_sent(struct broker_keys *keys, uint32_t number, uint64_t ordinal);
// An entry was acknowledged or returned. For a returned entry, call broker_keys_wait next.
void broker_keys_returned(struct broker_keys *keys, uint32_t slot);
void broker_keys_wait(struct broker_keys *keys, uint32_t number, uint64_t ordinal);
// Entries up to this one were acknowledged, and no longer wait.
void broker_keys_skip(struct broker_keys *keys, uint64_t ordinal);
// Whether the entry is the next one of its slot that waits.
bool broker_keys_is_next(const struct broker_keys *keys, uint32_t slot, uint64_t ordinal);

// Merges all slots, unless they are merged. The owner of slot `number` gets them, unless a member
// has entries already. If several have, the merged slot drains first.
void broker_keys_merge(struct broker_keys *keys, uint32_t number);
// Returns false, and the slots stay merged, while there are unacknowledged or waiting entries.
bool broker_keys_separate(struct broker_keys *keys);

// For features that keep an entry back, and with it the later ones of its key. Not with `is_loose`.
// A slot remembers only its lowest pause, and only while it has entries, so the caller pauses it
// whenever that entry is about to be dispatched.
void broker_keys_pause(struct broker_keys *keys, uint32_t number, uint64_t from);
void broker_keys_resume(struct broker_keys *keys, uint32_t number, uint64_t from);
// To be called directly before broker_keys_sent, or after it: that entry is the last one of the
// slot until all are acknowledged or returned.
void broker_keys_await_answers(struct broker_keys *keys, uint32_t number);

// The list of members that may have waiting entries to get. A member enters it when one of its
// slots becomes ready. The caller removes one that takes nothing now, and adds it when that may
// have changed.
struct broker_member *broker_keys_owed_first(const struct broker_keys *keys);  // NULL: none
void broker_keys_owed_add(struct broker_keys *keys, struct broker_member *member);
void broker_keys_owed_remove(struct broker_member *member);

// Returns the ordinal of a waiting entry that may be sent to this member, or 0.
uint64_t broker_keys_next(const struct broker_member *member);
// Removes the entry that broker_keys_next returns, because it was acknowledged meanwhile.
void broker_keys_next_drop(struct broker_keys *keys, struct broker_member *member);

struct broker_member *broker_keys_owner(const struct broker_keys *keys, uint32_t slot);
bool broker_keys_is_draining(const struct broker_keys *keys, const struct broker_slot *slot);

// MurmurHash3, 32 bits, with the highest bit cleared, as in Pulsar's clients and brokers.
uint32_t broker_key_hash(struct rt_bytes key);

#endif
