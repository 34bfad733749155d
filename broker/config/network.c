#include "broker/config/network.h"

#include <string.h>

#include "broker/config/listener_entry.h"
#include "runtime/ip.h"

struct bind {
    struct listener_entry entry;
    struct rt_address address;
    bool is_web, uses_tls;
};

static bool has_scheme(const struct listener_entry *entry, const char *scheme) {
    return rt_bytes_equal(entry->scheme, rt_bytes_of(scheme));
}

// Fills in the rest of `bind` from its entry. Returns false if the entry is invalid.
static bool bind_address_parse(struct bind *bind) {
    const struct listener_entry *entry = &bind->entry;
    struct rt_buf url = {0};
    rt_buf_print(&url, "%.*s", (int)entry->url.size, (const char *)entry->url.data);
    bool is_valid = listener_entry_is_valid(entry) &&
                    !rt_address_parse((const char *)url.data, &bind->address, NULL);
    rt_buf_fini(&url);
    bind->is_web = has_scheme(entry, "http") || has_scheme(entry, "https");
    bind->uses_tls = has_scheme(entry, "pulsar+ssl") || has_scheme(entry, "https");
    return is_valid;
}

// Returns whether two addresses name the same socket. Port 0 never does, since it picks another
// free port each time.
static bool is_same_socket(const struct rt_address *a, const struct rt_address *b) {
    return a->port && a->port == b->port &&
           (strcmp(a->host, b->host) == 0 ||
            (rt_host_is_wildcard(a->host) && rt_host_is_wildcard(b->host)));
}

// THE PORTS

static bool plan_has_socket(const struct broker_port_plan *plan, const struct bind *bind) {
    struct rt_address address;
    return plan->uses_tls == bind->uses_tls && !rt_address_parse(plan->address, &address, NULL) &&
           is_same_socket(&address, &bind->address);
}

static void plan_add(struct broker_port_plans *plans, const struct bind *bind,
                     struct rt_arena *arena) {
    const char *network = rt_arena_text(arena, bind->entry.name);
    char address[RT_ADDRESS_SIZE];
    for (size_t i = 0; i < plans->count; i++) {
        if (!plan_has_socket(&plans->at[i], bind)) continue;
        plans->at[i].network = network;
        return;
    }
    rt_address_print(address, sizeof(address), bind->uses_tls ? "tls+tcp" : "tcp",
                     bind->address.host, bind->address.port);
    plans->at[plans->count++] = (struct broker_port_plan){
        rt_arena_text(arena, rt_bytes_of(address)), network, bind->uses_tls};
}

void broker_ports_plan(const struct broker_config *config, bool is_web, const char *listen,
                       const char *listen_tls, struct rt_arena *arena,
                       struct broker_port_plans *plans) {
    const char *const own[] = {listen, listen_tls};
    struct rt_bytes rest = rt_bytes_of(config && config->binds ? config->binds : "");
    struct bind bind;
    plans->count = 0;
    for (size_t i = 0; i < 2; i++) {
        if (!own[i]) continue;
        plans->at[plans->count++] =
            (struct broker_port_plan){rt_arena_text(arena, rt_bytes_of(own[i])), "", i == 1};
    }
    while (plans->count < BROKER_PORTS_MAX && listener_entry_next(&rest, &bind.entry)) {
        if (bind_address_parse(&bind) && bind.is_web == is_web) plan_add(plans, &bind, arena);
    }
}

// CHECKS

static rt_err bind_error(const struct bind *bind, const char *what, struct rt_why *why) {
    return listener_entry_fault("bindAddresses", &bind->entry, what, why);
}

static bool is_duplicate_bind_address(const struct broker_config *config, const struct bind *bind) {
    struct rt_bytes rest = rt_bytes_of(config->binds);
    struct bind other;
    while (listener_entry_next(&rest, &other.entry) &&
           other.entry.url.data != bind->entry.url.data) {
        if (bind_address_parse(&other) && is_same_socket(&other.address, &bind->address))
            return true;
    }
    return false;
}

static rt_err bind_check(const struct broker_config *config, struct bind *bind,
                         struct rt_why *why) {
    const struct broker_listeners listeners = broker_config_listeners(config);
    struct rt_tls tls;
    if (!bind_address_parse(bind)) return bind_error(bind, "is not name:pulsar://host:port", why);
    if (!broker_listeners_have(&listeners, bind->entry.name))
        return bind_error(bind, "names a listener that is not in advertisedListeners", why);
    if (is_duplicate_bind_address(config, bind))
        return bind_error(bind, "has the address of another entry", why);
    if (!bind->uses_tls) return RT_OK;
    if (bind->is_web)
        broker_config_web_tls(config, &tls);
    else
        broker_config_tls(config, &tls);
    if (!tls.cert_file || !tls.cert_file[0])
        return bind_error(bind, "needs a certificate: set tlsCertificateFilePath", why);
    return rt_tls_server_check_now(&tls, "bindAddresses", why);
}

rt_err broker_trusted_proxies_check(const struct broker_config *config, struct rt_why *why) {
    const char *reader = config->reads_proxy_header        ? "haProxyProtocolEnabled"
                         : config->web_reads_proxy_header  ? "webServiceHaProxyProtocolEnabled"
                         : config->web_reads_forwarded_for ? "webServiceTrustXForwardedFor"
                                                           : NULL;
    if (reader && !config->trusted_proxies[0])
        return rt_why_set(why, RT_EINVAL,
                          "%s needs geminga.trustedProxyNetworks: list the load balancers and "
                          "proxies that may name their clients, such as 10.0.0.5,10.0.1.0/24",
                          reader);
    rt_err err = rt_networks_check(config->trusted_proxies, why);
    return err ? rt_why_prefix(why, err, "geminga.trustedProxyNetworks") : RT_OK;
}

rt_err broker_network_check_now(const struct broker_config *config, struct rt_why *why) {
    struct rt_bytes rest = rt_bytes_of(config->binds);
    struct bind bind;
    rt_err err = broker_trusted_proxies_check(config, why);
    for (unsigned count = 1; !err && listener_entry_next(&rest, &bind.entry); count++) {
        err = count > BROKER_BINDS_MAX
                  ? rt_why_set(why, RT_EINVAL, "bindAddresses: at most %d entries are possible",
                               BROKER_BINDS_MAX)
                  : bind_check(config, &bind, why);
    }
    return err;
}
