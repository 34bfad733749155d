// Retained messages. The placement of a message's topic selects its shard. That shard takes the
// message from its feed and keeps a copy in its log. A subscription on any shard scans the messages
// in pages.
//
// Loop: the shard's, while it serves. `space` is a namespace, "tenant/namespace".
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_RETAINED_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_RETAINED_H

#include "broker/listeners/mqtt/core/message.h"
#include "broker/listeners/mqtt/log/shard.h"

extern const struct mqtt_part_kind mqtt_retained_part;

// SCANS. A scan is a cursor: opaque bytes that a session stores, and that outlast a replay.

// Appends the first cursor of a scan. Called in the callback that stores the subscription: the scan
// leaves out messages that the feed passes later, since the subscription gets them anyway.
void mqtt_retained_scan_begin(struct mqtt_shard *shard, struct rt_bytes space,
                              struct rt_bytes filter, struct rt_buf *cursor);

struct mqtt_retained_page {
    const struct mqtt_message *messages;  // none has expired; a page may be empty
    size_t count;
    struct rt_bytes cursor;  // for the next page; empty: the scan has ended
};

// Embedded by the caller, who sets the members before `fetching`. Their bytes are copied.
struct mqtt_retained_fetch {
    struct rt_bytes space, filter, cursor;
    uint32_t count_max;  // at least 1. A page also ends at about 256 KiB.
    // Runs once, in a later callback. Shards that do not answer are asked until they do. The caller
    // queues the messages within this call, so that no old value follows a newer one.
    void (*done)(struct mqtt_retained_fetch *fetch, const struct mqtt_retained_page *page);

    struct mqtt_fetching *fetching;  // NULL: it is not under way
};
void mqtt_retained_fetch_start(struct mqtt_shard *shard, struct mqtt_retained_fetch *fetch);
// Harmless if it is not under way. The caller's `close` cancels its fetches.
void mqtt_retained_fetch_cancel(struct mqtt_retained_fetch *fetch);

// CAPACITY. The shard of a topic limits the memory of retained messages, and the shard of a device
// asks it before the message is stored.

// Returns true if the message may be stored without asking its shard, and deducts it from the
// allowance.
bool mqtt_retained_use_allowance(struct mqtt_shard *shard, struct rt_bytes space,
                                 const struct mqtt_message *message);
// Asks the topic's shard for capacity. `done` runs once, in a later callback, and the request is
// gone then. A refusal is counted and logged. A shard that does not reply is asked until it does.
struct mqtt_room_request *mqtt_retained_query_capacity(struct mqtt_shard *shard,
                                                       struct rt_bytes space, struct rt_bytes topic,
                                                       void (*done)(void *context, bool has_room),
                                                       void *context);
// The caller's `close` must cancel its requests.
void mqtt_capacity_query_cancel(struct mqtt_room_request *query);

// FOR OPERATORS, about the messages of this shard

struct mqtt_retained_view {
    struct rt_bytes topic;  // valid until the calling callback returns
    uint64_t published_ms;
    uint32_t size;  // of the stored message
    uint8_t qos;
};
// Fills `views` with messages that match a valid filter, or all without one, and returns their
// number. `cursor` is empty at first, and again after the last message. A call may find none before
// the end.
size_t mqtt_retained_list(struct mqtt_shard *shard, struct rt_bytes space, struct rt_bytes filter,
                          struct rt_buf *cursor, struct mqtt_retained_view *views,
                          size_t count_max);
// Reads a message from the log. `done` answers the request, and gets NULL if there is none. While
// another read is under way, the request gets a temporary refusal instead.
typedef void mqtt_retained_read_fn(struct broker_remote_request *request,
                                   const struct mqtt_message *message);
void mqtt_retained_read(struct mqtt_shard *shard, struct rt_bytes space, struct rt_bytes topic,
                        struct broker_remote_request *request, mqtt_retained_read_fn *done);
// Adds a record, or returns false if there is no such message.
bool mqtt_retained_delete(struct mqtt_shard *shard, struct rt_bytes space, struct rt_bytes topic);
uint64_t mqtt_retained_count(const struct mqtt_shard *shard, struct rt_bytes space);

// FOR READERS OF A LOG without a shard

struct mqtt_retained_change {
    struct rt_bytes space, topic;  // without a topic, all values of the namespace are removed
    uint64_t payload;              // the number of the new value; 0: there is none
};
// Borrows from the body of a record or image. Fails with RT_ECORRUPT.
rt_err mqtt_retained_change_read(uint8_t type, struct rt_bytes body,
                                 struct mqtt_retained_change *change);

#endif
