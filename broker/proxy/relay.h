// A relay copies bytes between a client and a broker, without parsing them. A side is not read
// while the output of the other side is full. When one side ends, the other gets the bytes that are
// queued for it, and is then closed.
#ifndef GEMINGA_BROKER_PROXY_RELAY_H
#define GEMINGA_BROKER_PROXY_RELAY_H

#include "broker/proxy/link.h"

struct proxy_traffic {
    uint64_t at_ns, reads, bytes;
};

struct proxy_relay {
    struct proxy_link link;
    struct rt_list node;  // in the shard's tunnels
    struct rt_splice to_broker, to_client;
    struct rt_timer timer;
    // The client's input in total, and at two earlier times that are a minute apart.
    struct proxy_traffic total, recent, earlier;
    bool is_running, is_broker_paused, is_ending;
};

// Called when the link has connected.
void proxy_relay_start(struct proxy_relay *relay);
void proxy_relay_from_client(struct proxy_relay *relay, const struct rt_frame *piece);
void proxy_relay_from_broker(struct proxy_relay *relay, const struct rt_frame *piece);
void proxy_relay_on_client_drained(struct proxy_relay *relay);
void proxy_relay_on_broker_drained(struct proxy_relay *relay);
void proxy_relay_on_client_closed(struct proxy_relay *relay);
void proxy_relay_on_broker_closed(struct proxy_relay *relay);
// Stops reading the client, and closes once the broker has had time to answer what it has got.
void proxy_relay_stop(struct proxy_relay *relay);
// Returns the entry for /proxy-stats/connections.
json_t *proxy_relay_stats(const struct proxy_relay *relay);

#endif
