// A writer publishes messages to a topic by its name, partitioned or not (handle.h).
//
// Each accepted message completes exactly once, in the order of its partition. It succeeds only
// after a quorum of bookies has stored it. When the topic is unloaded or moves, messages without a
// result are sent again in order; deduplication, if the topic has it, drops the copies.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_WRITER_H
#define GEMINGA_BROKER_SERVICE_HANDLES_WRITER_H

#include "broker/service/handles/handle.h"
#include "client/producer.h"

struct broker_writer;

// Embedded in the caller's state. No callback runs after broker_writer_close(), and each of them
// may call it.
struct broker_writer_owner {
    // Called once. After a failure the writer must still be closed.
    void (*opened)(struct broker_writer_owner *owner, const struct broker_handle_result *result);
    // Called when the writer has capacity again after BROKER_HANDLE_FULL. May be NULL.
    void (*has_room)(struct broker_writer_owner *owner);
    // Called at most once: the writer was open, and its topic or one of the partitions takes no
    // more messages from it. It must still be closed. May be NULL.
    void (*ended)(struct broker_writer_owner *owner, const struct broker_handle_result *result);
    // Direct writers only: the topic is above a publish rate, and the owner should pause for this
    // time. Other writers hold their messages back themselves. May be NULL.
    void (*throttled)(struct broker_writer_owner *owner, uint64_t wait_ns);
    // Called when an attempt has failed, and the writer retries. Never for a direct writer. May be
    // NULL.
    void (*interrupted)(struct broker_writer_owner *owner, const char *why);
};

enum broker_key_hash { BROKER_KEY_HASH_JAVA, BROKER_KEY_HASH_MURMUR3 };

// Zero fields select the default in brackets. Everything is copied.
struct broker_writer_options {
    const char *topic;  // "t" stands for persistent://public/default/t
    const char *name;   // deduplication counts by this producer name; NULL: the broker makes one
    enum broker_access_mode access;
    enum rt_codec compression;
    enum broker_key_hash hashing;  // chooses the partition of a message with a key
    bool uses_one_partition;       // for messages without a key [all in turn]
    bool batches;                  // [each message is an entry]
    uint32_t batch_messages_max;   // [1000]
    uint64_t batch_delay_us;       // [1000]
    bool chunks;                   // splits messages that are larger than the broker accepts
    uint32_t pending_max;          // [1000] messages without a result, for each partition
    size_t pending_bytes_max;      // [64 MiB] for each partition
    uint64_t timeout_ms;           // [30000] of a publish; RT_NO_TIMEOUT: none
    int64_t first_sequence_id;     // [one more than the last one that the topic has stored]
    bool has_first_sequence_id;
    const struct proto_pulsar_schema *schema;  // checked and stored by the broker; NULL: bytes
    bool adopts_schema;                        // instead, it uses the topic's latest schema
    const struct proto_pulsar_property *properties;  // shown in statistics
    size_t properties_count;
    // Results include the message index even if another broker owns the topic, provided that it
    // runs this release.
    bool needs_index;
    // An alternative to `needs_index` for an existing topic, which then gets offsets as for Kafka's
    // clients. A result's index is the message's offset. Results have no index if a broker of
    // Apache Pulsar owns the topic.
    bool needs_offsets;
    // Promises that `topic` is a partition or is not partitioned, as needs_offsets also does. The
    // writer of a loaded topic then opens even while the metadata service is unreachable.
    bool has_no_partitions;
    bool expects_topic;  // with has_no_partitions: a missing topic is not created
    bool ends_at_quota;  // a backlog quota with producer_request_hold ends it [it waits]
    // A writer for one request. `topic` is an existing topic or partition of this broker. The
    // writer makes one attempt, never resends a message, and publishes only with
    // broker_writer_publish_entry(). Pending messages are not limited. Of the other options only
    // name, properties and timeout_ms apply; timeout_ms limits the time in which no result arrives.
    bool is_direct;
};

struct broker_writer *broker_writer_open(struct broker_service *service,
                                         const struct broker_handle_user *user,
                                         const struct broker_writer_options *options,
                                         struct broker_writer_owner *owner);
// Messages without a result complete with BROKER_HANDLE_CLOSED, during this call. `closed` is
// posted when the writer is freed; it may be NULL unless the writer is direct.
void broker_writer_close(struct broker_writer *writer, struct rt_task *closed);

// Valid during the callback.
struct broker_write_result {
    struct broker_handle_result result;
    // The publish has failed, but the message may be stored nevertheless, now or later.
    bool may_be_stored;
    // Deduplication has found the message stored before. It has no position then.
    bool is_duplicate;
    struct broker_message_id id;
    uint64_t index;  // set with has_index, if the brokers number messages; see needs_index
    bool has_index;
};

// A publish. Owned by the caller, borrowed until `done` runs.
struct broker_write;
typedef void broker_write_done_fn(struct broker_write *write,
                                  const struct broker_write_result *result);
struct broker_write {
    broker_write_done_fn *done;  // private, like the member below
    struct client_send send;
};

// The message is borrowed for the call. With BROKER_HANDLE_OK it is accepted, and `done` will run.
// With any other status it is not accepted, and `done` will not run.
enum broker_handle_status broker_writer_publish(struct broker_writer *writer,
                                                const struct broker_message *message,
                                                struct broker_write *write,
                                                broker_write_done_fn *done);
// Like broker_writer_publish, for messages that become one entry. If there are several, they have
// no deliver_at_ms, replicate_to or sequence id. The result describes the first.
enum broker_handle_status broker_writer_publish_batch(struct broker_writer *writer,
                                                      const struct broker_message *messages,
                                                      size_t count, struct broker_write *write,
                                                      broker_write_done_fn *done);
// Like broker_writer_publish, for a direct writer and an entry of broker_entry_encode(), which is
// kept by reference.
enum broker_handle_status broker_writer_publish_entry(struct broker_writer *writer,
                                                      struct rt_slice entry,
                                                      struct broker_write *write,
                                                      broker_write_done_fn *done);

// The partition that a writer with BROKER_KEY_HASH_JAVA chooses is this number modulo their count.
uint32_t broker_key_hash_java(struct rt_bytes key);

// Known once the writer is open.
int64_t broker_writer_last_sequence(const struct broker_writer *writer);  // stored; -1: none

#endif
