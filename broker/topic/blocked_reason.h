// The reasons why a subscription does not advance, for operators. They are derived from the state
// that the dispatcher itself uses, so they always agree with what it does.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_BLOCKED_REASON_H
#define GEMINGA_BROKER_TOPIC_BLOCKED_REASON_H

#include "broker/names/internal_clients.h"
#include "broker/topic/subscription.h"

// Code, name in JSON, and an explanation for readers of this file.
#define BROKER_BLOCKS(X)                                                                        \
    X(BROKER_GOES_ON, "none", "it advances")                                                    \
    X(BROKER_BLOCK_MOVED, "moving", "by a seek, or it is being removed")                        \
    X(BROKER_BLOCK_CAUGHT_UP, "caughtUp", "there is nothing to deliver")                        \
    X(BROKER_BLOCK_NO_CONSUMERS, "noConsumers", "count: entries")                               \
    X(BROKER_BLOCK_MIRROR, BROKER_MIRROR_GROUP_JSON, "its group has members; count: entries")   \
    X(BROKER_BLOCK_OTHER_MIRROR, BROKER_OTHER_MIRROR_JSON, "likewise, in the second family")    \
    X(BROKER_BLOCK_RATE, "rateLimit", "until_ms")                                               \
    X(BROKER_BLOCK_UNACKED, "subscriptionUnacked", "the limit; count: messages")                \
    X(BROKER_BLOCK_ACK_STATE, "ackStateFull", "dispatcherPauseOnAckStatePersistent")            \
    X(BROKER_BLOCK_INACTIVE, "inactive", "another consumer is active")                          \
    X(BROKER_BLOCK_TAKEOVER, "takeover", "the active consumer has changed just now")            \
    X(BROKER_BLOCK_NO_PERMITS, "noPermits", "the consumer asks for nothing")                    \
    X(BROKER_BLOCK_CONSUMER_UNACKED, "consumerUnacked", "its limit; count: messages")           \
    X(BROKER_BLOCK_TOO_LARGE, "entryTooLarge", "for the consumer's client")                     \
    X(BROKER_BLOCK_FULL, "connectionFull", "the consumer does not read")                        \
    X(BROKER_BLOCK_DRAINING, "keysDraining", "behind the consumer; count: entries it has")      \
    X(BROKER_BLOCK_NO_OWNER, "keysWithoutConsumer", "of sticky ranges; count: entries")         \
    X(BROKER_BLOCK_TOO_MANY_WAIT, "tooManyWaiting", "for owners of their keys; count: entries") \
    X(BROKER_BLOCK_DELAYED, "delayed", "count: entries whose time has not come; until_ms")      \
    X(BROKER_BLOCK_TRANSACTION, "openTransaction", "count: entries from its first message on")  \
    X(BROKER_BLOCK_OUTCOME, "unknownOutcome", "its marker is unreadable; detail: transaction")  \
    X(BROKER_BLOCK_MOVE_STUCK, "targetUnavailable", "count: entries for another topic; detail") \
    X(BROKER_BLOCK_UNMATCHED, "noMatchingConsumer", "no filter accepts them; count: entries")   \
    X(BROKER_BLOCK_MATCHED, "matchingConsumerBusy", "it has no permits; count: entries")        \
    X(BROKER_BLOCK_UNRANKED, "readingPriorities", "of stored entries, before any is chosen")    \
    X(BROKER_BLOCK_OUTRANKED, "lowPriority", "the oldest entry starves; detail: which one")     \
    X(BROKER_BLOCK_RETRY, "retryWaiting", "count: entries that have failed; until_ms")          \
    X(BROKER_BLOCK_RETRY_LOG, "retryLogUnavailable", "counts are being read or not stored")     \
    X(BROKER_BLOCK_RESERVED, "consumerReserved", "for an entry that it is to get alone")        \
    X(BROKER_BLOCK_CHUNKS, "incompleteChunks", "count: chunks of incomplete messages")          \
    X(BROKER_BLOCK_READING, "reading", "it waits for storage")                                  \
    X(BROKER_BLOCK_MEMORY, "memoryFull", "its tenant has no memory for data in flight")         \
    X(BROKER_BLOCK_LOST, "lostEntries", "no storage has the next entries")                      \
    X(BROKER_BLOCK_UNREADABLE, "unreadableEntry", "damaged in all copies")                      \
    X(BROKER_BLOCK_ABSENT, "storageUnavailable", "reads fail and are repeated")                 \
    X(BROKER_BLOCK_NOT_ACKED, "notAcknowledged", "all is delivered; count: messages")

enum broker_block {
#define BROKER_BLOCK_CODE(code, name, what) code,
    BROKER_BLOCKS(BROKER_BLOCK_CODE)
#undef BROKER_BLOCK_CODE
        BROKER_BLOCK_COUNT
};
const char *broker_block_name(enum broker_block block);
// Returns why the records after a mirror's position are waiting.
enum broker_block broker_mirror_block(const struct broker_subscription *mirror);

struct broker_blocked_reason {
    enum broker_block block;
    const struct broker_consumer *consumer;  // the consumer that it is about; NULL: none
    uint64_t count;
    uint64_t until_ms;   // wall clock: when it ends by itself; 0: not known
    const char *detail;  // in the words of a feature, valid during this turn; NULL: none
};

enum { BROKER_WHYS_MAX = 32 };

// Returns all current reasons, the most important first; at least one.
size_t broker_subscription_blocked_reason(const struct broker_subscription *subscription,
                                          struct broker_blocked_reason whys[BROKER_WHYS_MAX]);
// Returns why this consumer gets no entries, or BROKER_GOES_ON. Also used by the dispatcher.
enum broker_block broker_consumer_block(const struct broker_consumer *consumer);
// Appends a sentence for operators.
void broker_blocked_reason_print(const struct broker_blocked_reason *why, struct rt_buf *out);

// Returns the nanoseconds until rate limits permit a delivery; 0: now.
uint64_t broker_subscription_throttle_ns(const struct broker_subscription *subscription);
// Whether new entries are held back because the acknowledgement state is almost too large to store.
// Entries in its gaps are still delivered, since only they can make it smaller.
bool broker_subscription_has_full_acks(const struct broker_subscription *subscription);
// Key_Shared: with this many entries that wait for the consumer of their key, no new entries are
// read (keySharedLookAheadMsgInReplayThresholdPer...).
uint64_t broker_subscription_waiting_max(const struct broker_subscription *subscription);

#endif
