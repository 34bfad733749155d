// The state of publishing. A message waits at its publisher for the rules, at the outlet of its
// data topic for the number of partitions, and at the line of its partition for the writer. Private
// to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_PUBLISHING_STATE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_PUBLISHING_STATE_H

#include "broker/listeners/mqtt/feed/access.h"
#include "broker/listeners/mqtt/feed/catch_up.h"
#include "broker/listeners/mqtt/feed/partitions.h"
#include "broker/listeners/mqtt/feed/topics.h"
#include "broker/listeners/mqtt/publishing/publishing.h"
#include "broker/listeners/mqtt/rules/conversion.h"
#include "broker/service/handles/writer.h"
#include "broker/service/topic_exchange.h"
#include "runtime/hash.h"

// These record types are stored, so they must not change. README.md describes the bodies.
enum mqtt_publishing_record {
    MQTT_PUBLISHING_EPOCH = 1,
    MQTT_PUBLISHING_INTENT = 2,
    MQTT_PUBLISHING_BINDING = 3,
    MQTT_PUBLISHING_END = 4
};

enum { MQTT_EPOCH_SHIFT = 40 };  // a sequence id is the epoch and a counter of this many bits

// The approximate memory of an outlet, and of a line with its writer.
enum { MQTT_OUTLET_BYTES = 1 << 10, MQTT_LINE_BYTES = 3 << 10 };

#define MQTT_MAPPING_BIT (UINT64_C(1) << 63)  // in the record of an epoch: it is a mapping

struct mqtt_publishing {
    struct mqtt_shard *shard;
    struct mqtt_publisher *by_space;
    uint64_t epoch;
    uint64_t epoch_mark;  // of the epoch and the mappings, which each message waits for
    struct mqtt_used_mapping *mappings;  // by key
    uint64_t next_sequence;              // 0: this life of the shard has no epoch yet
    struct mqtt_intent *intents;  // by number; bound ones are in the order of their sequence ids
    uint64_t last_intent;
    uint64_t secret;          // of the tables whose keys devices choose
    struct rt_list gated;     // lines whose next message waits for the log
    struct rt_list unproven;  // messages whose receipt counts when their mark is stored
    struct broker_topic_exchange *exchange;  // NULL: the shard runs outside a broker
    struct mqtt_route route;
    struct mqtt_conversion conversion;
};

// Tracks one value that maps MQTT names to partitions: the digest of a publisher's rules, or an
// outlet's number of partitions.
struct mqtt_mapping {
    struct mqtt_publisher *publisher;
    uint32_t key;
    const struct mqtt_used_mapping *used;  // NULL: not looked up yet
    struct mqtt_catch_up catch_up;
    struct rt_timer timeout;   // armed while messages wait for a change
    bool may_change;           // and no message has passed since
};

struct mqtt_publisher {
    UT_hash_handle hh;
    struct mqtt_publishing *publishing;
    struct mqtt_shard *shard;
    struct mqtt_feed *feed;
    struct rt_buf space, producer_name;
    struct rt_list unrouted;
    struct rt_list forwarded;  // stored messages whose results wait for queues of AMQP
    struct mqtt_mapping mapping;
    size_t routed_count;          // of messages with a `topic`
    bool awaits_results;          // a mapping does, so each result requests `step`
    struct mqtt_outlet *outlets;  // by topic
    struct mqtt_sender *senders;  // by client id
    struct rt_flush step;
    struct rt_timer sweep;
    struct mqtt_usage messages;  // without a result
    struct mqtt_usage writers;   // state
    size_t bytes_max;            // of `messages`
    size_t stalled_bytes;  // of `messages`: they wait for a queue that has failed to store them
    bool was_full;
    void (*has_room)(void *context);
    void *context;
    mqtt_intent_refused_fn *refused;
    void *refused_context;
};

struct mqtt_outlet {
    UT_hash_handle hh;
    struct mqtt_publisher *publisher;
    struct mqtt_partitions partitions;
    struct mqtt_mapping mapping;
    struct rt_list waiting;
    struct mqtt_line *lines;  // by partition
    struct rt_flush step;
    bool was_used;  // since the last sweep
};

struct mqtt_line {
    UT_hash_handle hh;
    struct mqtt_outlet *outlet;
    struct mqtt_publishing *publishing;
    int32_t partition;  // -1: the topic has none
    // The line's messages, oldest first: those given to the writer, those with a sequence id, and
    // those without one.
    struct rt_list sent, numbered, waiting;
    unsigned sent_count;  // of messages whose result the writer owes
    struct rt_list gated_link;
    struct broker_writer *writer;
    struct broker_writer_owner owner;
    bool is_open;
    enum broker_handle_status failure;  // of the writer, which the next step closes
    unsigned failures;
    struct rt_buf hindrance;  // the reason of the last failure, until the next receipt
    struct rt_flush step;
    struct rt_timer pause;
};

struct mqtt_outgoing {
    struct rt_list link;
    struct mqtt_publisher *publisher;
    struct mqtt_publish *publish;   // NULL: no result is needed
    struct mqtt_intent *intent;     // NULL: it is plain
    struct mqtt_feed_topic *topic;  // in use; NULL: no feed has to read the message
    struct mqtt_line *line;
    struct broker_write write;
    struct broker_exchange_call forwarding;
    uint64_t sequence;
    uint64_t taken_ns;  // when this owner of the shard got the message
    uint64_t mark;      // of the log, which has to be stored before the next step
    uint32_t hash;      // of the ordering key
    bool is_resent;
    bool awaits_queues;  // it is in `forwarded`
    bool is_stalled;     // it counts in `stalled_bytes`
    size_t size;
    uint8_t message[];  // encoded
};

struct mqtt_intent {
    UT_hash_handle hh;
    uint64_t number;
    struct mqtt_outgoing *outgoing;
    struct mqtt_sender *sender;
    struct rt_list link;     // among the sender's intents
    struct rt_list waiters;  // struct mqtt_publish: they wait for this intent and all before it
    struct rt_buf topic;     // where `outgoing` has its sequence id; empty: it is not bound
    int32_t partition;
    uint16_t packet_id;  // of the PUBLISH; 0: it is a will
};

static inline struct mqtt_outgoing *mqtt_outgoing_first(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct mqtt_outgoing, link);
}

// mapping.c

void mqtt_mappings_apply(struct mqtt_publishing *self, uint64_t number);
void mqtt_mappings_write_images(const struct mqtt_publishing *self);  // before that of the epoch
void mqtt_mappings_free(struct mqtt_publishing *self);
// `topic` is empty for the rules.
void mqtt_mapping_init(struct mqtt_mapping *mapping, struct mqtt_publisher *publisher,
                       struct rt_bytes topic);
void mqtt_mapping_fini(struct mqtt_mapping *mapping);
// Whether `value` is the one in use. If not, messages wait, and the caller calls
// mqtt_mapping_change in each step of the publisher.
bool mqtt_mapping_is_in_use(struct mqtt_mapping *mapping, uint32_t value);
// `is_drained`: all messages that have passed the mapping have their results.
void mqtt_mapping_change(struct mqtt_mapping *mapping, bool is_drained);

// forwarding.c
// Does nothing unless a queue may be bound for the message. `done` gets its `forwarding`.
void mqtt_forwarding_start(struct mqtt_outgoing *outgoing, bool is_copy,
                           void (*done)(struct broker_exchange_call *call));
// Whether a new message has to be refused, because too many wait for one of its queues.
bool mqtt_forwarding_is_congested(struct mqtt_publisher *publisher,
                                  const struct mqtt_message *message);
void mqtt_forwarding_abandon(struct mqtt_outgoing *outgoing);

// outgoing.c
// The caller writes the encoded message of this size.
struct mqtt_outgoing *mqtt_outgoing_new(struct mqtt_publisher *publisher, size_t size);
struct mqtt_message mqtt_outgoing_message(const struct mqtt_outgoing *outgoing);
// Makes the feed keep reading the topic until the message has its result.
void mqtt_outgoing_use_topic(struct mqtt_outgoing *outgoing, struct rt_bytes topic);
// Called in the order of the receipts, before the message is finished.
void mqtt_outgoing_forward(struct mqtt_outgoing *outgoing, bool is_copy);
void mqtt_outgoing_finish(struct mqtt_outgoing *outgoing, uint8_t code);
void mqtt_outgoing_free(struct mqtt_outgoing *outgoing);
void mqtt_outgoings_finish(struct rt_list *list, uint8_t code);
void mqtt_outgoings_free(struct rt_list *list);
void mqtt_intent_attach(struct mqtt_outgoing *outgoing, uint64_t number);
struct mqtt_intent *mqtt_intent_find(const struct mqtt_publishing *publishing, uint64_t number);
void mqtt_binding_write(struct rt_writer *w, const struct mqtt_outgoing *outgoing,
                        struct rt_bytes topic, int32_t partition);

// line.c
struct mqtt_line *mqtt_line_ensure(struct mqtt_outlet *outlet, int32_t partition);
void mqtt_line_free(struct mqtt_line *line);
bool mqtt_line_is_idle(const struct mqtt_line *line);
void mqtt_line_step_later(struct mqtt_line *line);

// publisher.c
// Returns NULL for an invalid name.
struct mqtt_outlet *mqtt_outlet_ensure(struct mqtt_publisher *publisher, struct rt_bytes topic);
void mqtt_publisher_free(struct mqtt_publisher *publisher);

#endif
