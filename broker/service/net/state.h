// A listener's ports and loops. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_NET_STATE_H
#define GEMINGA_BROKER_SERVICE_NET_STATE_H

#include "broker/service/net/net.h"

struct broker_net_port {
    struct rt_listener socket;
    struct broker_net *net;
};

// Other loops only read it, apart from their own member of `loops`.
struct broker_net {
    struct broker_net_options options;
    struct rt_conn_events events;
    struct rt_listener_events port_events;
    struct rt_tls tls;
    const struct broker_endpoint *endpoints;
    struct broker_net_port *ports;  // by endpoint
    size_t open_count;
    struct rt_buf urls;

    // The drain or close that is under way.
    bool is_graceful;
    size_t awaited;  // ports and loops
    struct rt_task *done;

    struct broker_net_loop loops[];
};

static inline struct broker_net_conn *broker_net_conn_of(struct rt_list *link) {
    return rt_container_of(link, struct broker_net_conn, link);
}

// conn.c
void broker_net_conns_init(struct broker_net *net);
void broker_net_conn_mark_ending(struct broker_net_conn *conn);

// stop.c
void broker_net_on_port_closed(struct rt_listener *socket);

#endif
