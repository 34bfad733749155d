// A producer of a topic on this loop.
//
//   service_producer_attach -> [loaded] -> [queued] -> ready -> [closed]
//                                       \-> refused, or closed with SERVICE_CLOSED_MIGRATED
//
// The caller ends each producer with service_producer_detach, in any state, also after `refused`
// and `closed`, and also from within an event. From then on only `published` and `released` follow.
// No event but `throttled` runs before the call that caused it has returned.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_PRODUCER_H
#define GEMINGA_BROKER_SERVICE_ATTACH_PRODUCER_H

#include "broker/features/idempotence/sequenced.h"
#include "broker/service/attach/attach.h"
#include "runtime/slab.h"

struct service_producer;

enum { SERVICE_ENTRY_HEADROOM = 64 };

// Says whether an entry comes from a client, or is a message or marker from another cluster's
// replicator.
enum service_origin { SERVICE_FROM_CLIENT, SERVICE_FROM_REPLICATOR, SERVICE_REPLICATED_MARKER };

// The result of a publish. Valid during the event.
struct service_receipt {
    // RT_OK means that a quorum of bookies has the entry. RT_EREFUSED means that this entry alone
    // was not stored, and `refusal` says why. After any other error it may be stored or not; the
    // producer is closed, and the client has to resend all entries without a receipt.
    rt_err err;
    struct broker_refusal refusal;
    // -1:-1 if the entry is a duplicate, and 0:0 on a non-persistent topic.
    struct proto_ml_position position;
    // The index of the entry's last message over the life of the topic. -1: the topic has no
    // indexes (brokerEntryMetadataInterceptors), or the entry was not stored.
    int64_t index;
    int64_t offset;     // of its first message; -1 likewise (broker/features/offsets)
    uint64_t began_ns;  // the loop's time at the publish
    // With `names_sources`: the origin, and for SERVICE_FROM_REPLICATOR the position there.
    enum service_origin origin;
    struct proto_ml_position source;
    void *note;  // the memory that service_producer_publish has returned
};

// The events marked "optional" may be NULL.
struct service_producer_events {
    void (*ready)(void *context);  // it may publish; see service_producer_info
    void (*refused)(void *context, const struct broker_refusal *refusal);
    void (*closed)(void *context, const struct service_closure *closure);
    // Once for each accepted publish, in their order, also after `closed` and the detach.
    void (*published)(void *context, const struct service_receipt *receipt);
    // Called when a publish rate limit is exceeded: the client should not be read for `wait_ns`. It
    // may also come right before `ready`.
    void (*throttled)(void *context, uint64_t wait_ns);
    // The last event, in a later turn than the detach. The producer's memory is gone.
    void (*released)(void *context);
    // Optional. Called once when loading the topic has succeeded, has failed or will not begin,
    // unless the producer was detached before.
    void (*loaded)(void *context);
    // Optional. Called when the producer waits for exclusive access; `ready` or `refused` follows.
    void (*queued)(void *context);
    // Optional. A new producer conflicts with this one. The caller finds out whether the client is
    // alive, then calls service_producer_confirm_alive or detaches. NULL: it counts as alive.
    void (*probed)(void *context);
};

struct service_producer_options {
    struct service_attachment attachment;
    const struct service_producer_events *events;
    size_t note_size;  // bytes that the caller keeps with each publish
    enum broker_access_mode access;
    uint64_t topic_epoch;  // that it had before, with exclusive access
    bool has_topic_epoch;
    struct rt_bytes initial_subscription;  // is created at the oldest entry; empty: none
    bool is_encrypted;                     // the client promises to encrypt its messages
    bool is_unnumbered;  // its messages have no common sequence ids, and are not deduplicated
    bool skips_schema;   // the caller has checked the schema, so the topic demands none
    bool names_sources;  // if it is a replicator, each entry must name its position at the source
    // When the topic moves to a given broker, `closed` waits up to two seconds until that broker
    // has it, and names it (broker/topic/departures.h).
    bool awaits_new_owner;
    // The caller makes the entries with broker/forms/produced.h and SERVICE_ENTRY_HEADROOM, so they
    // are not checked again. The topic gets offsets.
    bool is_kafka;
    // The topic is a partition. It is created if its index is within its partitioned topic's count.
    bool completes_partitions;
};

// Never fails: a refusal comes as an event.
struct service_producer *service_producer_attach(struct broker_service *service,
                                                 const struct service_producer_options *options);
void service_producer_detach(struct service_producer *producer);
void service_producer_confirm_alive(struct service_producer *producer);

// False before `ready`, and as soon as the broker has removed the producer, which may be before
// `closed`.
bool service_producer_is_ready(const struct service_producer *producer);

// Valid from `queued` or `ready` on, for as long as the producer exists.
struct service_producer_info {
    struct rt_bytes name;
    struct rt_bytes schema_version;  // for the metadata of its messages; empty: it has no schema
    int64_t last_sequence;           // the highest sequence id stored for this name, or -1
    uint64_t topic_epoch;
    bool has_topic_epoch;
    int32_t partition;  // -1: the topic is no partition
    // The producer is a replicator of a superuser or of a role in geminga.replicatorRoles. Only
    // such a producer may send Geminga's own markers, which move groups and delete records.
    bool is_trusted_replicator;
};
struct service_producer_info service_producer_info(const struct service_producer *producer);
// Returns the first offset of its topic; -1: that is not known, or the producer is not ready.
int64_t service_producer_start_offset(const struct service_producer *producer);
// Whether the producer is ready, and no subscription, replicator or retention keeps its messages.
bool service_producer_topic_retains_nothing(const struct service_producer *producer);
// Whether the transaction has messages on the topic of this ready producer, and takes more.
bool service_producer_is_in_txn(const struct service_producer *producer,
                                const struct broker_txn_id *txn);

// PUBLISHING

struct service_publish {
    // One entry in Pulsar's format. The service takes its own reference.
    struct rt_slice entry;
    const struct broker_txn_id *txn;  // is added to the entry if that names none; NULL: none
    // For the replicator of a shadow topic: where the source topic has stored the entry.
    const struct proto_ml_position *shadowed;
    // With `is_kafka`: the numbers of an idempotent producer's batch, or NULL. Borrowed until
    // `published`, when they have the verdict.
    struct broker_sequenced *sequenced;
};
// On success `published` follows, and *note points to `note_size` zeroed bytes that it gets back.
// Otherwise no event follows. Fails with RT_ECLOSED if the producer is not ready, RT_EPROTO if the
// entry cannot be decoded, and RT_EREFUSED with the reason in `refusal`; earlier publishes may
// still be under way. The caller, not the service, limits the publishes under way.
rt_err service_producer_publish(struct service_producer *producer,
                                const struct service_publish *publish, void **note,
                                struct broker_refusal *refusal);
// The memory that each publish under way holds beside its entry.
size_t service_producer_publish_bytes(const struct service_producer *producer);

#endif
