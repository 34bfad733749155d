// The state of the HTTP server, for admin.c and http_server.c. Calls use the functions at the end
// of call.h instead.
#ifndef GEMINGA_BROKER_HTTP_CALL_HTTP_SERVER_H
#define GEMINGA_BROKER_HTTP_CALL_HTTP_SERVER_H

#include "broker/config/network.h"
#include "broker/http/call/call.h"

struct admin_port {
    struct broker_admin *admin;
    struct rt_http_server *http;
    struct rt_http_closing closing;
};

#define ADMIN_HINDRANCE_FORMAT "This cluster serves no clients (%s); see `geminga region status`"

struct broker_admin {
    struct rt_loop *loop;
    char *host, *version;
    const char *url, *url_tls;  // of webServicePort and webServicePortTls; "": none
    const char *id;             // "host:port", as in Pulsar without the brackets of an IPv6 address
    struct admin_port ports[BROKER_PORTS_MAX];
    unsigned port_count;           // number of open listeners
    struct rt_arena arena;         // memory of the patterns, and of the ports' texts
    struct rt_http_route *routes;  // routes[i] was made from sources[i]
    const struct admin_route **sources;
    size_t route_count;
    struct rt_http_owner owner;
    const struct broker_admin_site *site;  // NULL: no broker is attached
    struct broker_admin_guest *guest, *pair;
    const char *hindrance;                 // of broker_admin_set_pair
    struct rt_task *stop;                  // NULL: not possible, or posted already
    struct broker_websockets *websockets;  // NULL: not enabled, or closed
    struct rt_task websockets_closed;
    struct telemetry *telemetry;  // NULL: no metrics are exported
    struct rt_task telemetry_closed;
    struct admin_damage_watch *damage;  // NULL: no broker is attached
    struct rt_task damage_closed;
    struct admin_region *region;  // the last status of the region; NULL: none was asked for
    struct admin_health *health;  // the last judgement, for metrics; NULL: none was asked for
    struct admin_strain *strain;  // NULL: no broker is attached, or there are no metrics
    struct admin_roster *roster;  // NULL: this broker is not enlisted, or has signed off
    struct rt_list calls;
    struct rt_list early;            // requests that wait for the broker to be attached
    struct rt_timer early_end;       // ends their wait
    unsigned scrapes;                // clients that read /metrics now
    struct rt_list stalled_scrapes;  // scrapes with unread output, the longest stalled first
    uint64_t opened_ns;
    struct rt_task *detached, *closed;
    bool is_closing;
    bool has_standby_key;  // so `pair` is NULL only while the process starts or stops
    bool guards_metrics;   // /metrics needs a login
    bool is_loopback;  // the ports listen on a loopback address
    struct deleted_listing *deleted;  // the last list of deleted topics; NULL: none
};

// packages.c: prepares the folder of packages, if they are enabled. Blocks.
rt_err admin_packages_open_now(struct broker_admin *admin, const struct broker_config *config,
                               struct rt_why *why);
// workers.c: logs that no functions run, if the configuration expects an embedded worker.
void admin_workers_warn(const struct broker_config *config);

// websocket.c: the WebSocket service of the attached broker.
void admin_websockets_open(struct broker_admin *admin);
void admin_websockets_close(struct broker_admin *admin);  // then calls admin_call_ended

#endif
