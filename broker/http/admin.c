// Opens and closes the HTTP server. Its routes come from the tables of all files.
#include "broker/http/call/http_server.h"
#include "broker/http/search/search_call.h"
#include "broker/service/identity/logins.h"
#include "broker/service/identity/role_account.h"

#include <string.h>

#include "broker/http/call/forward.h"
#include "broker/http/cluster/damage_watch.h"
#include "broker/http/cluster/judgement.h"
#include "broker/http/cluster/kafka.h"
#include "broker/http/cluster/reachability.h"
#include "broker/http/cluster/roster.h"
#include "broker/http/cluster/strain.h"
#include "broker/http/cluster/users.h"
#include "broker/http/metrics/telemetry.h"
#include "broker/http/namespaces/definitions.h"
#include "broker/http/namespaces/own_spaces.h"
#include "broker/http/namespaces/removed_routes.h"
#include "broker/http/deleted/deleted.h"
#include "broker/http/region/region.h"
#include "broker/http/stats/rate_history.h"
#include "runtime/http/http_origin.h"
#include "runtime/machine.h"

enum { BODY_SIZE_MAX = 4 << 20 };
// For this long after the port has opened, requests wait for the broker instead of getting 503.
#define START_TIMEOUT_NS (10 * RT_NS_PER_S)

static const struct admin_table *const tables[] = {&admin_custody,
                                                   &admin_restored_ledgers,
                                                   &admin_restored_topics,
                                                   &admin_salvage,
                                                   &admin_salvaged_topics,
                                                   &admin_deleted_topics,
                                                   &admin_region_status,
                                                   &admin_plain,
                                                   &admin_lookup,
                                                   &admin_clusters,
                                                   &admin_tenants,
                                                   &admin_own_spaces,
                                                   &admin_tenant_limits,
                                                   &admin_namespaces,
                                                   &admin_bundle_routes,
                                                   &admin_local,
                                                   &admin_policies,
                                                   &admin_permissions,
                                                   &admin_decisions,
                                                   &admin_brokers,
                                                   &admin_bookies,
                                                   &admin_resource_groups,
                                                   &admin_topics,
                                                   &admin_partitions,
                                                   &admin_inspecting,
                                                   &admin_subscriptions,
                                                   &admin_positions,
                                                   &admin_messages,
                                                   &admin_metrics,
                                                   &admin_topic_policies,
                                                   &admin_schemas,
                                                   &admin_topic_properties,
                                                   &admin_spaces,
                                                   &admin_heartbeat,
                                                   &admin_broker_stats,
                                                   &admin_backlog,
                                                   &admin_dead_letters,
                                                   &admin_publishing,
                                                   &admin_load_reports,
                                                   &admin_hash_positions,
                                                   &admin_bundle_split,
                                                   &admin_isolation,
                                                   &admin_compaction,
                                                   &admin_tracing,
                                                   &admin_halves,
                                                   &admin_offload,
                                                   &admin_offload_scan,
                                                   &admin_console,
                                                   &admin_console_files,
                                                   &admin_topic_summaries,
                                                   &admin_bookie_status,
                                                   &admin_metadata_servers,
                                                   &admin_websocket,
                                                   &admin_topic_transactions,
                                                   &admin_transactions,
                                                   &admin_workers,
                                                   &admin_packages,
                                                   &admin_package_uploads,
                                                   &admin_mqtt,
                                                   &admin_amqp,
                                                   &admin_message_search,
                                                   &admin_kafka,
                                                   &admin_rate_history,
                                                   &admin_damage,
                                                   &admin_removed_routes,
                                                   &admin_reachability,
                                                   &admin_judgement,
                                                   &admin_absent_brokers,
                                                   &admin_users,
                                                   &admin_backups,
                                                   &admin_definitions};
enum { TABLES = sizeof(tables) / sizeof(tables[0]) };

const struct admin_table *const *admin_tables(size_t *count) {
    *count = TABLES;
    return tables;
}

static const char *required_right_name(enum admin_need need) {
    if (need == ADMIN_SUPERUSER) return "superuser";
    if (need == ADMIN_MONITOR) return "monitor";
    if (need == ADMIN_KNOWN) return "authenticated";
    if (need == ADMIN_ANYBODY) return "anybody";
    return broker_action_name(admin_operation(need)->action);
}

void broker_admin_rights_print(struct rt_buf *out) {
    for (size_t i = 0; i < TABLES; i++) {
        for (size_t j = 0; j < tables[i]->count; j++) {
            const struct admin_route *route = &tables[i]->routes[j];
            rt_buf_print(out, "| `%s %s` | %s |\n", route->method, route->pattern,
                         required_right_name(route->need));
        }
    }
}

// CALLS

struct early_request {
    struct rt_list link;
    struct rt_http_request *request;
};

static bool is_starting(const struct broker_admin *admin) {
    return !admin->site && !admin->is_closing && !admin->hindrance &&
           rt_loop_clock(admin->loop) - admin->opened_ns < START_TIMEOUT_NS;
}

static void early_request_hold(struct broker_admin *admin, struct rt_http_request *request) {
    struct early_request *early = rt_arena_zero(rt_http_arena(request), 1, sizeof(*early));
    early->request = request;
    rt_list_push_back(&admin->early, &early->link);
    if (!rt_timer_is_armed(&admin->early_end)) rt_timer_after(&admin->early_end, START_TIMEOUT_NS);
}

static struct broker_admin *admin_of(const struct rt_http_request *request) {
    return rt_container_of(rt_http_owner(request), struct broker_admin, owner);
}

static const struct admin_route *route_of(const struct rt_http_request *request) {
    const struct broker_admin *admin = admin_of(request);
    return admin->sources[rt_http_matched(request) - admin->routes];
}

static bool has_route(const struct admin_table *table, const struct admin_route *route) {
    for (size_t i = 0; i < table->count; i++) {
        if (route == &table->routes[i]) return true;
    }
    return false;
}

static bool streams_body(const struct rt_http_request *request) {
    const struct admin_route *route = route_of(request);
    return has_route(&admin_workers, route) || has_route(&admin_package_uploads, route);
}

static bool authenticates_by_headers(struct rt_http_request *request) {
    const struct broker_admin *admin = admin_of(request);
    struct broker_login login = broker_login_of_http(request, false);
    struct broker_identity identity;
    login.allows_proxy = true;
    if (!admin->site || broker_login_try(admin->site->service->logins, &login,
                                         rt_http_arena(request), &identity, NULL))
        return false;
    struct rt_account *account = broker_role_account_get(admin->loop, identity.role);
    rt_http_set_account(request, account);
    rt_account_drop(account);
    return true;
}

static void call_begin(struct rt_http_request *request) {
    struct broker_admin *admin = admin_of(request);
    const struct admin_route *route = route_of(request);
    bool is_served = admin->site && !admin->is_closing;
    if (!is_served && route->need != ADMIN_ANYBODY) {
        if (is_starting(admin)) return early_request_hold(admin, request);
        const char *why = admin->is_closing ? "The broker is stopping" : "The broker is starting";
        if (admin->hindrance)
            why = rt_arena_print(rt_http_arena(request), ADMIN_HINDRANCE_FORMAT, admin->hindrance);
        rt_http_reply_reason(request, 503, why);
        return;
    }
    size_t size = route->call_size ? route->call_size : sizeof(struct admin_call);
    struct admin_call *call = rt_arena_zero(rt_http_arena(request), 1, size);
    call->admin = admin;
    call->site = admin->site;
    call->http = request;
    call->route = route;
    call->arena = rt_http_arena(request);
    admin_steps_init(call);
    rt_list_push_back(&admin->calls, &call->link);
    admin_access(call);
}

static void early_requests_resume(struct broker_admin *admin) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &admin->early);
    rt_timer_cancel(&admin->early_end);
    while (!rt_list_is_empty(&waiting))
        call_begin(
            rt_container_of(rt_list_pop_front(&waiting), struct early_request, link)->request);
}

static void on_early_requests_timeout(struct rt_timer *timer) {
    early_requests_resume(rt_container_of(timer, struct broker_admin, early_end));
}

// ROUTES

static void route_append(struct broker_admin *admin, const struct admin_route *route,
                         const char *pattern) {
    admin->sources[admin->route_count] = route;
    admin->routes[admin->route_count++] =
        (struct rt_http_route){route->method, pattern, call_begin, route->help};
}

// Adds the route also with a slash at the end.
static void route_add_with_slash_variant(struct broker_admin *admin,
                                         const struct admin_route *route, const char *pattern) {
    char last = pattern[strlen(pattern) - 1];
    route_append(admin, route, pattern);
    if (last != '/' && last != '*')
        route_append(admin, route, rt_arena_print(&admin->arena, "%s/", pattern));
}

static void legacy_routes_add(struct broker_admin *admin, const struct admin_route *route) {
    const char *old[2];
    size_t count = admin_old_paths(route->pattern, &admin->arena, old);
    for (size_t i = 0; i < count; i++) route_add_with_slash_variant(admin, route, old[i]);
}

// Adds legacy paths last, so that a route of the new API wins if both have the same path.
static void routes_fill(struct broker_admin *admin) {
    size_t count = 0;
    for (size_t i = 0; i < TABLES; i++) count += 6 * tables[i]->count;
    admin->routes = rt_alloc(count * sizeof(admin->routes[0]));
    admin->sources = rt_alloc(count * sizeof(admin->sources[0]));
    for (size_t i = 0; i < 2 * TABLES; i++) {
        const struct admin_table *table = tables[i % TABLES];
        for (size_t j = 0; j < table->count; j++) {
            const struct admin_route *route = &table->routes[j];
            if (i < TABLES)
                route_add_with_slash_variant(admin, route, route->pattern);
            else
                legacy_routes_add(admin, route);
        }
    }
}

// OPENING AND CLOSING

static void admin_free(struct broker_admin *admin) {
    rt_arena_fini(&admin->arena);
    rt_free(admin->deleted);
    rt_free(admin->routes);
    rt_free(admin->sources);
    rt_free(admin->host);
    rt_free(admin->version);
    rt_free(admin);
}

static rt_err port_open(struct broker_admin *admin, const struct broker_admin_options *given,
                        const struct broker_port_plan *plan, struct rt_why *why) {
    const struct broker_config *config = given->config;
    struct admin_port *port = &admin->ports[admin->port_count];
    struct rt_http_options options = {.owner = &admin->owner,
                                      .tls = plan->uses_tls ? given->tls : NULL,
                                      .body_size_max = BODY_SIZE_MAX,
                                      .streams_body = streams_body,
                                      .trusts_head = authenticates_by_headers,
                                      .label = plan->network};
    if (config) {
        options.proxies = (struct rt_http_proxies){
            config->web_reads_proxy_header, config->web_reads_forwarded_for,
            rt_arena_text(&admin->arena, rt_bytes_of(config->trusted_proxies))};
    }
    port->admin = admin;
    rt_err err = rt_http_server_open(admin->loop, plan->address, admin->routes, admin->route_count,
                                     &options, &port->http, why);
    if (!err) admin->port_count++;
    return err;
}

static const char *port_url(struct broker_admin *admin, const char *scheme, size_t index) {
    char url[RT_ADDRESS_SIZE];
    rt_address_print(url, sizeof(url), scheme, admin->host,
                     rt_http_server_port(admin->ports[index].http));
    return rt_arena_text(&admin->arena, rt_bytes_of(url));
}

static rt_err ports_open(struct broker_admin *admin, const struct broker_admin_options *options,
                         struct rt_why *why) {
    struct broker_port_plans plans;
    rt_err err = RT_OK;
    broker_ports_plan(options->config, true, options->listen, options->listen_tls, &admin->arena,
                      &plans);
    for (size_t i = 0; i < plans.count && !err; i++)
        err = port_open(admin, options, &plans.at[i], why);
    admin->url = options->listen && admin->port_count ? port_url(admin, "http", 0) : "";
    admin->url_tls =
        options->listen_tls && !err ? port_url(admin, "https", options->listen ? 1 : 0) : "";
    if (!admin_any_web_url(admin)[0]) return err;
    // As in Pulsar, the broker's id uses the HTTPS port only if there is no HTTP port.
    const struct rt_bytes host =
        rt_host_of_id(rt_bytes_of(strstr(admin_any_web_url(admin), "://") + 3));
    admin->id = rt_arena_print(&admin->arena, "%.*s:%u", (int)host.size, (const char *)host.data,
                               rt_http_server_port(admin->ports[0].http));
    return err;
}

rt_err broker_admin_open(struct rt_loop *loop, const struct broker_admin_options *options,
                         struct broker_admin **opened, struct rt_why *why) {
    struct broker_admin *admin = RT_NEW(struct broker_admin);
    admin->loop = loop;
    admin->owner.name = "admin";
    admin->opened_ns = rt_loop_clock(loop);
    admin->host = rt_strdup(options->host);
    admin->version = rt_strdup(options->version);
    admin->guest = options->guest;
    admin->stop = options->stop;
    admin->has_standby_key = options->config && options->config->standby.key_file[0];
    admin->guards_metrics =
        options->config && options->config->authenticates && options->config->guards_metrics;
    admin->is_loopback =
        rt_http_listens_on_loopback(options->listen ? options->listen : options->listen_tls);
    rt_list_init(&admin->calls);
    rt_list_init(&admin->early);
    rt_list_init(&admin->stalled_scrapes);
    rt_timer_init(&admin->early_end, loop, on_early_requests_timeout, "admin.early_end");
    routes_fill(admin);
    rt_err err = ports_open(admin, options, why);
    if (!err && options->config) err = admin_packages_open_now(admin, options->config, why);
    if (admin->port_count)
        *opened = admin;  // the caller has to close it, also after an error
    else
        admin_free(admin);
    return err;
}

uint16_t broker_admin_port(const struct broker_admin *admin) {
    return admin->url[0] ? rt_http_server_port(admin->ports[0].http) : 0;
}

static void telemetry_start(struct broker_admin *admin) {
    const struct telemetry_identity identity = {.cluster = admin->site->cluster,
                                                .version = admin->version,
                                                .host = admin->host,
                                                .id = admin_broker_id(admin)};
    struct telemetry_settings settings;
    if (telemetry_settings_read(rt_loop_machine(admin->loop), &identity, &settings))
        admin->telemetry = telemetry_open(admin->loop, admin->site, &settings);
}

static void on_telemetry_closed(struct rt_task *task) {
    struct broker_admin *admin = rt_container_of(task, struct broker_admin, telemetry_closed);
    admin->telemetry = NULL;
    admin_call_ended(admin);
}

static void on_damage_watch_closed(struct rt_task *task) {
    struct broker_admin *admin = rt_container_of(task, struct broker_admin, damage_closed);
    admin->damage = NULL;
    admin_call_ended(admin);
}

void broker_admin_set_pair(struct broker_admin *admin, struct broker_admin_guest *guest,
                           const char *hindrance) {
    const bool is_new = hindrance && !admin->hindrance;
    admin->pair = guest;
    admin->hindrance = hindrance;
    if (is_new) early_requests_resume(admin);
}

void broker_admin_attach(struct broker_admin *admin, const struct broker_admin_site *site) {
    admin->is_closing = false;
    admin->site = site;
    admin_workers_warn(site->config);
    admin_websockets_open(admin);
    telemetry_start(admin);
    if (site->topics) admin->damage = admin_damage_watch_open(site);
    if (site->topics) admin_strain_open(admin);
    if (site->owners) admin_roster_open(admin);
    early_requests_resume(admin);
}

static void closing_begin(struct broker_admin *admin) {
    admin->is_closing = true;
    admin_region_close(admin);
    admin_health_close(admin);
    admin_strain_close(admin);
    broker_admin_sign_off(admin);
    early_requests_resume(admin);
}

void broker_admin_detach(struct broker_admin *admin, struct rt_task *detached) {
    closing_begin(admin);
    rt_list_each_safe (node, &admin->calls) {
        struct admin_call *call = rt_container_of(node, struct admin_call, link);
        if (!call->login) continue;
        broker_login_check_abandon(call->login);
        call->login = NULL;
        admin_refuse(call, 503, "The broker is stopping");
    }
    admin->detached = detached;
    rt_list_each (node, &admin->calls) {
        struct admin_call *call = rt_container_of(node, struct admin_call, link);
        if (!call->is_on_other_loop) broker_steps_cancel(&call->steps);
        if (!call->is_on_other_loop && call->forward)
            broker_peer_request_cancel(&call->forward->peer);
        if (!call->is_on_other_loop && call->cancel) call->cancel(call);
    }
    admin_websockets_close(admin);
    rt_task_init(&admin->telemetry_closed, on_telemetry_closed, "admin.telemetry");
    if (admin->telemetry) telemetry_close(admin->telemetry, &admin->telemetry_closed);
    rt_task_init(&admin->damage_closed, on_damage_watch_closed, "admin.damage");
    if (admin->damage) admin_damage_watch_close(admin->damage, &admin->damage_closed);
    admin_call_ended(admin);
}

static void on_port_closed(struct rt_http_closing *closing) {
    struct broker_admin *admin = rt_container_of(closing, struct admin_port, closing)->admin;
    if (--admin->port_count) return;
    rt_defer(admin->loop, admin->closed);
    admin_free(admin);
}

void broker_admin_close(struct broker_admin *admin, struct rt_task *closed) {
    closing_begin(admin);
    admin->closed = closed;
    for (size_t i = 0; i < admin->port_count; i++) {
        admin->ports[i].closing.closed = on_port_closed;
        rt_http_server_close(admin->ports[i].http, &admin->ports[i].closing);
    }
}
