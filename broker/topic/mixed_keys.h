// Keeps the order per key on Key_Shared when a batch has several keys, as clients' batches do by
// default.
//
// A topic with such a subscription splits these batches before it stores them
// (broker/features/queues/split). Batches stored earlier, and encrypted ones, stay whole. They
// cannot be divided among consumers either, since a message id does not say which part it
// acknowledges. So the subscription merges its slots (keys.h), and one consumer gets all entries in
// order. After the last such batch, dispatch waits for that consumer's acknowledgements and
// separates the slots.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_MIXED_KEYS_H
#define GEMINGA_BROKER_TOPIC_MIXED_KEYS_H

#include "broker/forms/entry_facts.h"
#include "broker/topic/messages.h"
#include "broker/topic/feature.h"
#include "broker/topic/subscription.h"

// The first member of the batch-splitting feature's state; the topic points to it. It tells
// dispatch which entries it may route by the key in their own metadata, without examining their
// messages.
struct broker_trusted_keys {
    struct broker_feature feature;
    bool are_all;  // the user vouches for the producers; changes only while there is no consumer
    // Ordinals of entries that were checked as they were stored. Only in memory, since another
    // owner of the topic may check nothing.
    uint64_t first, end;
};

enum broker_batch_keys {
    BROKER_KEYS_ONE,  // or none: messages without a key do not count
    BROKER_KEYS_SEVERAL,
    BROKER_KEYS_HIDDEN  // the messages cannot be read
};

// Sets the key in `facts` to the first key among the messages; it may borrow from `scratch`. An
// entry in another form counts as one key, since all such entries have the same ordering key.
// Defined in messages.c.
enum broker_batch_keys broker_batch_keys(struct broker_entry_facts *facts,
                                         struct broker_entry_messages *scratch);

// Call this before an entry is dispatched. Merges or separates the slots, and updates `facts` as
// broker_batch_keys does. Returns false if dispatch has to stop at the entry.
bool broker_mixed_keys_admit(struct broker_subscription *subscription,
                             const struct managed_entry *entry, struct broker_entry_facts *facts,
                             struct broker_entry_messages *scratch);
// Like broker_mixed_keys_admit, for an unsplit batch of a non-persistent topic. No acknowledgement
// tells when the slots could be separated, so they stay merged. Sticky ranges are left as they are.
void broker_mixed_keys_merge_if_encrypted(struct broker_subscription *subscription,
                                          const struct broker_entry_facts *facts);
// Whether broker_mixed_keys_admit has stopped dispatch at an entry, and it still has to wait.
bool broker_mixed_keys_must_wait(struct broker_subscription *subscription);

#endif
