// The functions of the HTTP server that calls use. This file calls no route.
#include "broker/http/call/http_server.h"

#include <string.h>

#include "broker/service/manage/management.h"
#include "runtime/machine.h"

void admin_call_ended(struct broker_admin *admin) {
    if (!admin->detached || !rt_list_is_empty(&admin->calls) || admin->websockets ||
        admin->telemetry || admin->damage || admin->region || admin->health || admin->roster)
        return;
    admin->site = NULL;
    rt_defer(admin->loop, admin->detached);
    admin->detached = NULL;
}

const struct broker_peer_client *admin_peers(const struct broker_admin *admin) {
    return &admin->site->service->management->peers;
}

const char *admin_version(const struct broker_admin *admin) {
    return admin->version;
}

const char *admin_web_url(const struct broker_admin *admin) {
    return admin->url;
}

const char *admin_web_tls_url(const struct broker_admin *admin) {
    return admin->url_tls;
}

const char *admin_any_web_url(const struct broker_admin *admin) {
    return admin->url[0] ? admin->url : admin->url_tls;
}

const char *admin_broker_id(const struct broker_admin *admin) {
    return admin->id;
}

struct broker_admin_guest *admin_guest(const struct broker_admin *admin) {
    return admin->guest;
}

bool admin_stop(struct broker_admin *admin) {
    struct rt_task *stop = admin->stop;
    admin->stop = NULL;
    if (stop) rt_defer(admin->loop, stop);
    return stop != NULL;
}

uint64_t admin_uptime_ms(const struct broker_admin *admin) {
    return (rt_loop_clock(admin->loop) - admin->opened_ns) / RT_NS_PER_MS;
}

bool admin_is_closing(const struct broker_admin *admin) {
    return admin->is_closing;
}
