// A producer that reconnects sends only the chunks that have no receipt. After a recovery the
// earlier ones may be lost. The rest of such a message is refused, since its receipt would confirm
// a message that no consumer can get. Topics with offsets use the same search for a first chunk.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_RECOVERY_CHUNK_CHECK_H
#define GEMINGA_BROKER_FEATURES_RECOVERY_CHUNK_CHECK_H

#include "broker/topic/topic.h"

struct chunk_check;

struct chunk_check *chunk_check_new(struct broker_topic *topic);
// Decides about a client's chunk. The publish waits while the log is searched for the previous
// chunk.
enum broker_publish_decision chunk_check_publish(struct chunk_check *self,
                                                 struct broker_publish *publish);

struct chunk_check_first {
    uint64_t ordinal;  // 0: the search has not found it
    int64_t offset;    // -1: it has no stamp
    bool has_end;      // a last chunk of its message follows it
};
// For a later chunk, finds the latest first chunk of its message, which may have been trimmed
// since. Returns false if the publish has to wait for the search. One chunk_check serves either
// this or chunk_check_publish().
bool chunk_check_find_first(struct chunk_check *self, const struct broker_publish *publish,
                            struct chunk_check_first *first);
// Called when a first chunk is published. What was found for its message no longer holds.
void chunk_check_forget_message(struct chunk_check *self, const struct broker_publish *publish);
// Makes the topic offer its waiting publishes again soon. Returns BROKER_PUBLISH_WAIT.
enum broker_publish_decision chunk_check_postpone(struct chunk_check *self);

void chunk_check_free(struct chunk_check *self);

#endif
