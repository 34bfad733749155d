// Properties of messages that several features read or write.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MESSAGE_PROPERTIES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MESSAGE_PROPERTIES_H

// TIME TO LIVE
#define QUEUE_TTL "queue.ttl"
#define QUEUE_EXPIRES_AT "queue.expiresAt"
#define QUEUE_JMS_EXPIRATION "JMSExpiration"
// Written by the broker into the outer metadata of an unsplit batch. It has a name of its own
// because some clients copy the first message's properties into that metadata.
#define QUEUE_BATCH_EXPIRES_AT "queue.batchExpiresAt"

// DEAD LETTERS. The first three are those of Pulsar's clients.
#define QUEUE_LETTER_TOPIC "REAL_TOPIC"  // full name; of a partition: that of the partition
#define QUEUE_LETTER_SUBSCRIPTION "REAL_SUBSCRIPTION"
#define QUEUE_LETTER_ORIGIN "ORIGIN_MESSAGE_ID"  // "ledger:entry:partition"
#define QUEUE_LETTER_REASON "queue.reason"
#define QUEUE_LETTER_ATTEMPTS "queue.attempts"  // absent if there were none
// Set if the letter's source topic holds messages of other topics, which another cluster may not
// know as origins.
#define QUEUE_LETTER_INDIRECT "geminga.indirect"
#define QUEUE_ONLY_FOR "queue.onlyFor"          // of a letter that was sent back: its subscription

#endif
