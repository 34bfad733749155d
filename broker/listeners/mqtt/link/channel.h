// What the files of the gateway's end of a link share.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_CHANNEL_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_CHANNEL_H

#include "broker/listeners/mqtt/link/front_end.h"
#include "broker/listeners/mqtt/link/uplink.h"
#include "runtime/hash.h"

// The channels to one shard. A trunk outlives the links that carry their events.
struct mqtt_trunk {
    struct mqtt_uplink uplink;
    struct mqtt_front_end *end;
    uint32_t shard;
    struct mqtt_channel *channels;  // uthash by number, in the order of their CONNECT
    size_t kept_bytes;              // of all channels
};

struct mqtt_front_end {
    struct mqtt_uplinks uplinks;
    const struct mqtt_channel_events *events;
    uint32_t shard_count;  // 0: not known yet, and all channels wait in the first trunk
    struct mqtt_trunk *trunks[MQTT_LINK_SHARDS_MAX];  // NULL: not used yet
    uint64_t last_number;
    size_t channel_count;
    size_t trunk_bytes_max;
    struct rt_list connects;  // without an answer, oldest first
    struct rt_timer connect_timer, drain_timer;
    struct rt_task *drained;
};

struct mqtt_channel {
    UT_hash_handle hh;
    uint64_t number;
    struct mqtt_front_end *end;
    struct mqtt_trunk *trunk;
    void *owner;                        // NULL: the connection has ended
    struct mqtt_kept_connect *connect;  // NULL: it was answered or given up
    struct mqtt_channel_memory *memory;
    struct mqtt_stamp stamp;
    // Set once the current link has carried the answer to CONNECT or a claim. It then accepts
    // requests.
    bool is_attached;
    bool was_claimed, is_full, is_blocked;
    bool needs_checks;  // only a shard that checks permissions may get its events

    uint32_t kept_count;  // requests.c; without the acknowledgements of flights
    size_t kept_bytes;
    uint64_t last_request;
    struct rt_list kept;

    struct mqtt_channel_flight **flights;  // flights.c
    uint32_t bucket_count, flight_count, unfinished;

    size_t used_credit;  // deliveries.c
    struct rt_list held;

    struct mqtt_device_facts device;
    uint8_t texts[];  // of `device`
};

// FLIGHTS: the deliveries with QoS 1 and 2 that the device has got

enum mqtt_flight_verdict {
    MQTT_FLIGHT_IS_NEW,
    MQTT_FLIGHT_IS_REPEATED,
    MQTT_FLIGHT_MUST_WAIT,  // until the device has finished another delivery
};
enum mqtt_flight_verdict mqtt_flights_classify(const struct mqtt_channel *channel,
                                               const struct mqtt_delivery *delivery);
void mqtt_flights_add(struct mqtt_channel *channel, const struct mqtt_delivery *delivery);
// Returns false if the device has got this PUBREL already.
bool mqtt_flights_release(struct mqtt_channel *channel, uint16_t packet_id, uint64_t tag);
// Sets the `tag` of an acknowledgement. Its `number` must be set.
void mqtt_flights_acknowledge(struct mqtt_channel *channel, struct mqtt_request *request);
// Called when the acknowledgement with this number is stored.
void mqtt_flights_confirm(struct mqtt_channel *channel, uint16_t packet_id, uint64_t number);
void mqtt_flights_clear(struct mqtt_channel *channel);

// REQUESTS

void mqtt_requests_add(struct mqtt_channel *channel, const struct mqtt_request *request);
// Called when the channel has been attached to a link. Sends all kept requests.
void mqtt_requests_send(struct mqtt_channel *channel);
// Returns false if the confirmation does not fit the requests.
bool mqtt_requests_confirm(struct mqtt_channel *channel, uint64_t number, struct rt_bytes codes);
void mqtt_requests_clear(struct mqtt_channel *channel);

// DELIVERIES

void mqtt_deliveries_offer(struct mqtt_channel *channel, const struct mqtt_delivery *delivery);
// Passes on the deliveries that were held back and need not wait any more.
void mqtt_deliveries_resume(struct mqtt_channel *channel);
void mqtt_deliveries_clear(struct mqtt_channel *channel);

#endif
