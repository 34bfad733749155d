// Stores the messages of a shard's devices in data topics. Messages for one partition keep the
// order of the calls, whether they are plain or intents. Results of different partitions, and
// refusals, may overtake each other.
//
// Storage trouble, a moving topic and a backlog quota only delay a result. The caller has checked
// the permission.
//
// Loop: the shard's. No callback runs before the call that caused it has returned, nor after the
// shard has begun to close.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_PUBLISHING_PUBLISHING_H
#define GEMINGA_BROKER_LISTENERS_MQTT_PUBLISHING_PUBLISHING_H

#include "broker/listeners/mqtt/core/message.h"
#include "runtime/list.h"

extern const struct mqtt_part_kind mqtt_part_publishing;

struct mqtt_shard;
struct mqtt_publisher;  // of one namespace for one shard; it lives as long as the shard

// Returns the publisher of `space`, a valid "tenant/namespace". May also be called during a replay.
struct mqtt_publisher *mqtt_publisher_ensure(struct mqtt_shard *shard, struct rt_bytes space);

struct mqtt_publish;
// If `code` is 0, a quorum of bookies has the message. Otherwise it is a reason code for PUBACK,
// and sending the message again would not help.
typedef void mqtt_published_fn(struct mqtt_publish *publish, uint8_t code);
struct mqtt_publish {  // private; zeroed or used before
    mqtt_published_fn *done;
    struct mqtt_outgoing *outgoing;
    struct rt_list link;
    uint8_t code;
};

// For QoS 0 and 1. The message is copied. Returns 0, or the code of a refusal that is known at
// once; `done` is not called then. `publish` may be NULL if no result is needed.
uint8_t mqtt_publish_start(struct mqtt_publisher *publisher, const struct mqtt_message *message,
                           struct mqtt_publish *publish, mqtt_published_fn *done);
// Like mqtt_publish_start, for QoS 2 and wills. Adds an intent to the shard's log within the call.
// Once that record is stored, this or a later owner of the shard stores the message, exactly once.
uint8_t mqtt_publish_once(struct mqtt_publisher *publisher, const struct mqtt_message *message,
                          uint16_t packet_id, struct mqtt_publish *publish,
                          mqtt_published_fn *done);
// `refused` is called for each intent that is refused later, also for a replayed one, before any
// `done`. Records that it adds are stored together with the end of the intent.
typedef void mqtt_intent_refused_fn(void *context, struct rt_bytes client, uint16_t packet_id);
void mqtt_publisher_set_refusal_callback(struct mqtt_publisher *publisher,
                                         mqtt_intent_refused_fn *refused, void *context);
// Waits until the intents whose message has this `client` have ended, also replayed ones. Later
// intents do not count. `done` gets the code of a refused one, or 0. Returns false if there are
// none; `done` is not called then.
bool mqtt_publish_await_intents(struct mqtt_publisher *publisher, struct rt_bytes client,
                                struct mqtt_publish *publish, mqtt_published_fn *done);
// `done` is not called, and the struct may be freed. The message is stored nevertheless. Harmless
// if nothing is under way.
void mqtt_publish_abandon(struct mqtt_publish *publish);

// PRESSURE. A full publisher still takes messages, and the caller stops taking them from devices.

// Whether too many bytes wait for storage, or the shard's feed is a second behind.
bool mqtt_publisher_is_full(struct mqtt_publisher *publisher);
// Whether far more bytes wait. Wills can cause this, since the end of a connection cannot wait.
bool mqtt_publisher_is_overfull(const struct mqtt_publisher *publisher);
// `has_room` is called when a publisher that was found full is no longer so.
void mqtt_publisher_set_capacity_callback(struct mqtt_publisher *publisher,
                                          void (*has_room)(void *context), void *context);

// FOR OPERATORS

// Visits each partition that does not take the messages that wait for it. An empty `space` stands
// for all namespaces.
typedef void mqtt_blocked_fn(void *context, const char *partition, struct rt_bytes why);
void mqtt_publishing_visit_blocked(const struct mqtt_shard *shard, struct rt_bytes space,
                                   mqtt_blocked_fn *visit, void *context);

#endif
