// Producers publish messages to one topic, in order. Every message completes or fails exactly once.
//
// On a partitioned topic, messages with a key go to the partition given by the hash of the key.
// Messages without a key go to one partition until its batch is sent, then to the next one, or all
// to one partition that is chosen at random (CLIENT_ROUTE_SINGLE).
#ifndef GEMINGA_CLIENT_PRODUCER_H
#define GEMINGA_CLIENT_PRODUCER_H

#include "client/client.h"

struct client_producer;
struct client_txn;

// Embedded in the caller's state.
struct client_producer_owner {
    // Called once. After a failure the producer must still be closed.
    void (*opened)(struct client_producer_owner *owner, client_result result, const char *why);
    // The producer is connected again, perhaps to another broker. Called for each partition. May be
    // NULL.
    void (*reopened)(struct client_producer_owner *owner);
    // There is room again after a send was refused with CLIENT_QUEUE_FULL. May be NULL.
    void (*has_room)(struct client_producer_owner *owner);
    // The producer was open, and the topic or one of its partitions takes no more messages from it.
    // Called for each partition. May be NULL.
    void (*ended)(struct client_producer_owner *owner, client_result result, const char *why);
    // The connection was lost, an attempt to connect has failed, or the broker has refused an entry
    // of client_producer_send_entry(). The producer tries again unless it is closed, which this
    // call may do. May be NULL.
    void (*interrupted)(struct client_producer_owner *owner, const char *why);
};

enum client_hashing { CLIENT_HASH_JAVA, CLIENT_HASH_MURMUR3 };
enum client_routing { CLIENT_ROUTE_ROUND_ROBIN, CLIENT_ROUTE_SINGLE };

// Zero fields select the default in brackets. Strings are copied.
struct client_producer_options {
    const char *topic;
    const char *name;                      // NULL: assigned by the broker
    enum proto_pulsar_access_mode access;  // [shared]
    enum proto_pulsar_compression compression;
    enum client_hashing hashing;  // of message keys, for choosing the partition
    enum client_routing routing;  // of messages without a key [round robin]
    bool no_batching;
    bool batch_by_key;            // each batch has messages of one key, as Key_Shared needs
    uint32_t batch_messages_max;  // [1000]
    size_t batch_bytes_max;       // [128 KiB]
    uint64_t batch_delay_us;      // [1000]
    bool chunking;                // split messages larger than the broker accepts
    size_t chunk_size_max;        // [maximum message size of the broker]
    uint32_t pending_max;         // [1000] unacknowledged messages for each partition
    size_t pending_bytes_max;     // [64 MiB]
    uint64_t send_timeout_ms;     // [30000] RT_NO_TIMEOUT: none
    int64_t first_sequence_id;    // default: one more than the last one stored by the broker
    bool has_first_sequence_id;
    // Schema of the messages, checked and stored by the broker; NULL: bytes.
    const struct proto_pulsar_schema *schema;
    bool
        adopts_schema;  // instead, it connects with the latest schema of the topic, if there is one
    const struct proto_pulsar_property *properties;  // shown in the broker's statistics
    size_t properties_count;
    // A subscription that the broker creates at the topic's oldest message, unless it exists.
    const char *initial_subscription;
    bool expects_topic;      // the request for the topic's partitions does not create it
    bool has_no_partitions;  // the caller knows that, so there is no such request
    bool ends_at_quota;      // a backlog quota with producer_request_hold ends it [it waits]
};

// Returns the producer at once. It can send after `opened`.
struct client_producer *client_producer_open(struct client *client,
                                             const struct client_producer_options *options,
                                             struct client_producer_owner *owner);
// Messages without a receipt fail with CLIENT_CLOSED; flush first to avoid that.
void client_producer_close(struct client_producer *producer, struct rt_task *closed);

// A message to send. Borrowed for the call.
struct client_payload {
    struct rt_bytes data, key, ordering_key;
    const struct proto_pulsar_property *properties;
    size_t properties_count;
    // Clusters that get the message, instead of those in the topic's policies. Such a message is
    // not batched.
    const struct rt_bytes *replicate_to;
    size_t replicate_to_count;
    struct client_txn *txn;  // transaction that the message belongs to (transaction.h); NULL: none
    uint64_t event_time_ms;  // 0: none
    uint64_t deliver_at_ms;  // 0: at once; otherwise the message is not batched
    uint64_t sequence_id;    // used if has_sequence_id; must not decrease
    bool has_sequence_id, has_key, has_ordering_key, is_null;
    bool key_is_base64;  // the key is base64 of bytes
    bool is_single;      // the message is not batched
    bool has_partition;  // it goes to `partition`, whatever its key; CLIENT_INVALID: there is none
    uint32_t partition;
};

struct client_send;
typedef void client_sent_fn(struct client_send *send, client_result result,
                            const struct client_id *id);
// A message being sent. Owned by the caller, borrowed until `done` runs, which gets the id of the
// stored message. If deduplication dropped the message as a duplicate, its ledger is -1.
struct client_send {
    client_sent_fn *done;
    // These are set when `done` runs.
    const char *why;  // the broker's words for a refusal, valid during the call; NULL: none
    // The index of the stored message; -1: none. A local broker reports it, and other brokers of
    // Geminga do so to a producer with the property geminga.receiptIndex.
    int64_t index;
    bool may_be_stored;   // it has failed, but a broker got it and has not refused it
    struct rt_list link;  // private
};

// CLIENT_OK: accepted, `done` will run. Any other result: not accepted, `done` will not run.
client_result client_producer_send(struct client_producer *producer,
                                   const struct client_payload *payload, struct client_send *send,
                                   client_sent_fn *done);
// An entry of another topic. Borrowed for the call; the payload is kept by reference.
struct client_entry {
    struct rt_slice bytes;  // as read from the ledger
    int64_t ledger, entry;  // its position in the source topic; -1: it is not stored there
    uint64_t ledger_ms;     // when that ledger was created; 0: not known
    // Positions in the source topic, by which the destination sees what it has lost.
    bool has_history;
    int64_t confirmed_ledger, confirmed_entry;  // the last message that it has confirmed
    int64_t gone_ledger, gone_entry;            // up to here the source has nothing for it any more
    struct rt_bytes replicated_from;            // cluster of the source topic
    struct rt_bytes schema_version;  // in the destination; empty: the one that the entry has
    // Of the entry in the source topic (broker/forms/version.h); 0: it has none.
    uint64_t time_us;
    bool is_shadow;  // the destination is a shadow topic, which needs the position
    // The entry is for this cluster and is sent as it is, to `partition` (0 if the topic has none).
    // The members above do not apply, and any client and producer name will do.
    bool is_final;
    uint32_t partition;
};
// Sends an entry to another cluster without opening its payload, which may be compressed, encrypted
// or a batch. Besides the fields above the metadata stay those of the original producer.
// CLIENT_INVALID: the entry is damaged, the topic is partitioned, or the producer has sent
// messages.
//
// The client needs the option is_replicator, and the producer a name that begins with pulsar.repl.
// After a failure the entries behind it may have been stored. Entries may be stored twice if the
// destination has no deduplication.
client_result client_producer_send_entry(struct client_producer *producer,
                                         const struct client_entry *entry, struct client_send *send,
                                         client_sent_fn *done);
// Registers a schema for the topic, and so for all its partitions. `done` gets its version there,
// valid during the call. It also runs if the connection is lost, perhaps after the producer was
// closed.
struct client_schema_call {
    void (*done)(struct client_schema_call *call, client_result result, const char *why,
                 struct rt_bytes version);
};
void client_producer_add_schema(struct client_producer *producer,
                                const struct proto_pulsar_schema *schema,
                                struct client_schema_call *call);
// Sends open batches. Completes when all messages sent before have completed.
void client_producer_flush(struct client_producer *producer, struct client_call *call);

// 0: not a partitioned topic.
uint32_t client_producer_partitions(const struct client_producer *producer);
const char *client_producer_name(const struct client_producer *producer);  // set when it is open
int64_t client_producer_last_sequence(const struct client_producer *producer);
// Whether the topic, or a partition, had neither a subscription nor a retention when the producer
// connected. Only Geminga reports it, to a producer with the property geminga.reportUnretained.
bool client_producer_is_unretained(const struct client_producer *producer);
// What the broker that has admitted the producer of a replicator understands; see
// PROTO_PULSAR_REPLICATION_LEVEL.
uint32_t client_producer_replication_level(const struct client_producer *producer);

#endif
