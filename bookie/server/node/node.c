#include "bookie/server/node/node.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/node_internal.h"
#include "runtime/http/metrics_http.h"
#include "runtime/log.h"

// HTTP

static rt_err gate_open(struct bookie_node *node, const char *address,
                        const struct rt_http_route *routes, size_t count, struct rt_why *why) {
    const struct bookie_values *values = &node->options.config->values;
    node->http_gate = (struct rt_http_gate){
        .routes = routes,
        .route_count = count,
        .owner = &node->http_owner,
        .sites = {.own_name = values->advertised_address, .allowed = values->http_allowed_origins}};
    return rt_http_gate_open(&node->http_gate, node->loop, address, &node->http, why);
}

// Opens the metrics port of BookKeeper's Prometheus provider. If another process uses the port,
// this is only logged, because earlier versions did not open it.
static void metrics_open(struct bookie_node *node) {
    static const struct rt_http_route routes[] = {
        {"GET", "/metrics", rt_metrics_reply, "metrics in the Prometheus text format"}};
    const struct bookie_values *values = &node->options.config->values;
    struct rt_why why = {{0}};
    char address[BOOKIE_NODE_ADDRESS_SIZE];
    bool is_wanted = values->statistics && values->stats_http &&
                     strstr(values->stats_provider, "PrometheusMetricsProvider");
    if (!is_wanted) return;
    bookie_node_address(address, values->stats_address, values->stats_port);
    if (gate_open(node, address, routes, 1, &why))
        rt_log_error("bookie",
                     "cannot open the port for /metrics (prometheusStatsHttpPort) reason=\"%s\"",
                     why.text);
}

// As in BookKeeper, the bookie does not start if its HTTP port is in use.
static rt_err http_open(struct bookie_node *node, struct rt_why *why) {
    const struct bookie_values *values = &node->options.config->values;
    char address[BOOKIE_NODE_ADDRESS_SIZE];
    rt_err err =
        rt_metrics_port_open_now(&values->metrics_tls, node->loop, &node->metrics_tls, why);
    if (err) return err;
    if (!values->http_enabled) {
        metrics_open(node);
        return RT_OK;
    }
    bookie_node_address(address, values->http_address, values->http_port);
    err = gate_open(node, address, bookie_admin_routes, bookie_admin_route_count, why);
    return err ? rt_why_prefix(why, err, "httpServerPort") : RT_OK;
}

// STARTING

static void cookie_checked(struct bookie_cookie_check_events *events, rt_err err, const char *why) {
    struct bookie_node *node = rt_container_of(events, struct bookie_node, cookie_check_events);
    node->cookie_check = NULL;
    if (node->closed) {
        rt_defer(node->loop, &node->part_closed);
        return;
    }
    if (err) return bookie_node_fail(node, err, why);
    node->phase = BOOKIE_OPENING;
    rt_loop_may_block(node->loop);
    node->is_behind = bookie_epoch_open_now(node, events->epoch);
    bookie_node_shards_open(node);
}

static void start_run(struct rt_task *task) {
    struct bookie_node *node = rt_container_of(task, struct bookie_node, start);
    struct rt_why why = {{0}};
    if (node->closed) return;
    rt_err err =
        bookie_cookie_check_start(node->machine, node->loop, node->options.config, &node->cookies,
                                  &node->cookie_check_events, &node->cookie_check, &why);
    if (err) bookie_node_fail(node, err, why.text);
}

// OPENING

static rt_err directories_lock(struct bookie_node *node, struct rt_why *why) {
    const struct bookie_config *config = node->options.config;
    rt_err err = bookie_cookies_open_now(node->machine, config, node->id, &node->cookies, why);
    if (!err) bookie_node_keep_cookie_id(node);
    for (unsigned i = 0; i < node->cookies.count && !err; i++) {
        const char *path = node->cookies.dirs[i].path;
        err = rt_dir_lock_now(node->machine, path, &node->locks[node->lock_count], why);
        if (!err) node->lock_count++;
        if (err) err = rt_why_prefix(why, err, "%s", path);
    }
    return err;
}

static void damage_log_open(struct bookie_node *node) {
    char name[RT_DAMAGE_SERVER_SIZE];
    snprintf(name, sizeof(name), "bookie %s", node->id);
    node->damage = rt_damage_log_open_now(node->machine, node->loop, name,
                                          node->options.config->journal_dirs[0]);
}

static void parts_free(struct bookie_node *node) {
    for (unsigned i = 0; i < node->shard_count; i++) bookie_shard_free(node->shards[i]);
    bookie_metrics_free(node->metrics);
    rt_free(node->spaces);
    while (node->lock_count) rt_dir_unlock(node->locks[--node->lock_count]);
    bookie_cookies_fini(&node->cookies);
    rt_free(node->id);
    rt_free(node->host);
    rt_free(node);
}

static void part_closed(struct rt_task *task);

rt_err bookie_node_open_now(struct rt_machine *machine, const struct bookie_node_options *options,
                            struct bookie_node **node, struct rt_why *why) {
    struct bookie_node *self = RT_NEW(struct bookie_node);
    self->machine = machine;
    self->loop = rt_machine_loop(machine, 0);
    self->options = *options;
    self->http_owner.name = "bookie";
    rt_list_init(&self->mode_changes);
    self->forced_read_only = options->config->values.force_read_only;
    self->cookie_check_events.done = cookie_checked;
    self->spaces = rt_alloc_zero(machine->loop_count, sizeof(*self->spaces));
    bookie_repair_queue_init(&self->repairs, self->loop, options->repairer);
    bookie_node_disks_init(self);
    rt_task_init(&self->part_closed, part_closed, "bookie.close");
    rt_err err = bookie_node_identify(self, why);
    if (!err) err = directories_lock(self, why);
    if (!err) damage_log_open(self);
    self->shards_wanted = bookie_node_shards_wanted(self);
    self->reserve = bookie_disk_reserve_new(machine, self->loop, options->config,
                                            self->shards_wanted, &self->reserve_events);
    if (!err) bookie_disk_reserve_release_if_full_now(self->reserve);
    if (!err)
        err = bookie_disks_open_now(machine, self->loop, options->config, &self->disks_events,
                                    &self->disks, why);
    if (!err) err = http_open(self, why);
    *node = err ? NULL : self;
    if (err) return err;  // the process ends and releases what was opened
    rt_task_init(&self->start, start_run, "bookie.start");
    rt_post(self->loop, &self->start);
    return RT_OK;
}

// PROPERTIES

struct rt_http_owner *bookie_node_owner(const struct bookie_node *node) {
    return node->options.owner;
}

const char *bookie_node_id(const struct bookie_node *node) {
    return node->id;
}

int64_t bookie_node_last_ledger(const struct bookie_node *node) {
    return node->last_ledger;
}

uint16_t bookie_node_port(const struct bookie_node *node) {
    return node->server ? bookie_server_port(node->server) : 0;
}

uint16_t bookie_node_http_port(const struct bookie_node *node) {
    return node->http ? rt_http_server_port(node->http) : 0;
}

// CLOSING: closes one part after the other. part_closed() runs after each and closes the next.

static void http_closed(struct rt_http_closing *closing) {
    struct bookie_node *node = rt_container_of(closing, struct bookie_node, http_closing);
    rt_defer(node->loop, &node->part_closed);
}

#define TAKE(field) \
    node->field;    \
    node->field = NULL

static bool front_close(struct bookie_node *node) {
    if (node->registrar) {
        struct bookie_registrar *registrar = TAKE(registrar);
        bookie_registrar_close(registrar, &node->part_closed);
    } else if (node->server) {
        struct bookie_server *server = TAKE(server);
        bookie_server_close(server, &node->part_closed);
    } else if (node->http) {
        struct rt_http_server *http = TAKE(http);
        node->http_closing.closed = http_closed;
        rt_http_server_close(http, &node->http_closing);
    } else if (node->metrics_tls) {
        struct rt_http_server *http = TAKE(metrics_tls);
        node->http_closing.closed = http_closed;
        rt_http_server_close(http, &node->http_closing);
    } else if (node->disks) {
        struct bookie_disks *disks = TAKE(disks);
        bookie_disks_close(disks, &node->part_closed);
    } else if (node->reserve) {
        struct bookie_disk_reserve *reserve = TAKE(reserve);
        bookie_disk_reserve_close(reserve, &node->part_closed);
    } else {
        return false;
    }
    return true;
}

static void part_closed(struct rt_task *task) {
    struct bookie_node *node = rt_container_of(task, struct bookie_node, part_closed);
    node->awaits_visits = node->visits > 0;
    if (node->awaits_visits) return;  // the last one runs this task again
    if (bookie_epoch_close(node) || front_close(node) || bookie_node_shards_close(node)) return;
    if (node->damage) {
        struct rt_damage_log *damage = TAKE(damage);
        return rt_damage_log_close(damage, task);
    }
    rt_defer(node->loop, node->closed);
    parts_free(node);
}

void bookie_node_close(struct bookie_node *node, struct rt_task *closed) {
    assert(!node->closed);
    node->closed = closed;
    node->phase = BOOKIE_CLOSING;
    bookie_node_reply_to_mode_changes(node);
    if (node->metrics) bookie_metrics_stop(node->metrics);
    if (node->is_in_doubt) rt_timer_cancel(&node->doubt_timer);
    meta_damage_sender_stop(&node->damage_sender);
    bookie_node_shards_stop(node);
    if (node->cookie_check)
        bookie_cookie_check_stop(node->cookie_check);
    else
        rt_defer(node->loop, &node->part_closed);
}
