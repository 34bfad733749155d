// Batches without the messages that newer ones have replaced, and the entries of a compacted
// ledger. See docs/protocols/pulsar-broker.md, 9. Pure.
//
// A batch is compacted message by message. Removed messages leave a placeholder, so that the
// remaining ones keep their index in the batch, and with it their message id. Encrypted batches,
// and batches that cannot be decoded, are kept whole, because their keys are unknown.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_MESSAGES_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_MESSAGES_H

#include "broker/topic/messages.h"
#include "proto/pulsar/managed_ledger.h"

// Encodes the batch with only the messages for which `kept` is true: at least one, but not all.
// Fails with RT_EPROTO if its metadata are incomplete, so that no client can read them.
rt_err broker_entry_messages_write(struct broker_entry_messages *self, const bool *kept,
                                   struct rt_buf *out);
// For another topic, where messages get new ids: encodes the batch without placeholders, which some
// clients deliver as empty messages, and without its first `skipped` messages. Appends nothing if
// it has neither, or cannot be rewritten. Returns false if no message is left.
bool broker_entry_pack(struct rt_bytes entry, uint32_t skipped, struct rt_buf *out);

enum { BROKER_REMAINING_WORDS = 64 };
// Sets the bits of the messages that a compacted batch still has, and returns the number of words.
// Returns 0 if the batch is whole, or has too many messages.
size_t broker_remaining_messages(struct rt_bytes metadata, uint64_t words[BROKER_REMAINING_WORDS]);

// AN ENTRY OF A COMPACTED LEDGER: size of the id, 4 bytes; MessageIdData; size of the message, 4;
// the message as it is delivered to clients. `partition` is -1 if the topic has no partitions.
void broker_compacted_encode(struct proto_ml_position position, int32_t partition,
                             struct rt_bytes message, struct rt_buf *out);
// RT_ECORRUPT.
rt_err broker_compacted_decode(struct rt_bytes bytes, struct proto_ml_position *position,
                               struct rt_bytes *message);

#endif
