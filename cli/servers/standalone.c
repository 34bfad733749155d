#include "cli/servers/standalone.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/node/start_checks.h"
#include "broker/storage/offload/custody.h"
#include "cli/servers/serving.h"
#include "cli/servers/sizing.h"
#include "meta/client/servers.h"
#include "meta/server/replica/identity.h"
#include "runtime/address.h"
#include "runtime/file_stamp.h"
#include "runtime/log.h"
#include "runtime/mem.h"

static void url_print(char url[STANDALONE_ADDRESS_SIZE], const char *scheme, const char *host,
                      uint16_t port) {
    rt_address_print(url, STANDALONE_ADDRESS_SIZE, scheme, host, port);
}

static const char *reachable_host(const char *bind_address) {
    if (!rt_host_is_wildcard(bind_address)) return bind_address;
    return strchr(bind_address, ':') ? "::1" : "127.0.0.1";
}

const char *standalone_inner_address(const char *given, const char *bind_address) {
    if (given[0]) return given;
    return rt_host_is_loopback(bind_address) ? bind_address : "127.0.0.1";
}

// The host name or address that Pulsar clients use.
static const char *client_host(const struct standalone *node) {
    bool is_given = node->advertised_address && node->advertised_address[0];
    return is_given ? node->advertised_address : reachable_host(node->bind_address);
}

static const char *directory_advice(rt_err err) {
    switch ((int)err) {
    case RT_ELOCKED: return "stop that process, or choose another --data-dir";
    case RT_ENOSPACE: return "make room, or choose another --data-dir";
    case RT_EACCESS: return "change its owner or mode, or choose another --data-dir";
    default: return "choose another --data-dir";
    }
}

static const char *address_advice(rt_err err) {
    switch ((int)err) {
    case RT_EADDRINUSE: return "stop what listens there, or choose another --http-port";
    case RT_EACCESS: return "choose an --http-port over 1023";
    case RT_EADDRESS: return "choose a --bind-address of this computer";
    case RT_ENOFILES: return "raise the limit of open files (ulimit -n)";
    default: return "choose another --bind-address or --http-port";
    }
}

static rt_err error_with_advice(struct rt_why *why, rt_err err, const char *where,
                                const char *advice) {
    struct rt_why what = *why;
    return rt_why_set(why, err, "%s: %.300s; %s", where, what.text, advice);
}

static rt_err data_dir_create_and_lock(struct standalone *node, const char *path,
                                       struct rt_why *why) {
    rt_err err = rt_dir_create_now(node->machine, path, why);
    if (!err) err = rt_dir_lock_now(node->machine, path, &node->lock, why);
    return err ? error_with_advice(why, err, "data directory", directory_advice(err)) : RT_OK;
}

static void on_bookie_http_request(struct broker_admin_guest *guest,
                                   struct rt_http_request *request) {
    const struct standalone *node = rt_container_of(guest, struct standalone, guest);
    if (node->closed || !node->places[0].bookie.node)
        return rt_http_reply_reason(request, 503, "the bookie is not running");
    bookie_node_answer(node->places[0].bookie.node, request);
}

static rt_err http_open(struct standalone *node, const struct standalone_options *options,
                        struct rt_why *why) {
    char address[STANDALONE_ADDRESS_SIZE];
    url_print(address, "tcp", options->bind_address, (uint16_t)options->http_port);
    const struct broker_config *config = node->config;
    char secure[STANDALONE_ADDRESS_SIZE];
    url_print(secure, "tls+tcp", options->bind_address, (uint16_t)config->web_port_tls);
    broker_config_web_tls(config, &node->tls);
    node->guest.answer = on_bookie_http_request;
    const struct broker_admin_options admin = {.listen = options->http_port < 0 ? NULL : address,
                                               .host = client_host(node),
                                               .version = options->version,
                                               .listen_tls =
                                                   config->web_port_tls < 0 ? NULL : secure,
                                               .tls = &node->tls,
                                               .guest = &node->guest,
                                               .config = config};
    rt_err err = broker_admin_open(node->loop, &admin, &node->admin, why);
    if (err && (node->admin || options->http_port < 0))  // the HTTP port is not the cause
        return error_with_advice(why, err, "HTTPS", "check webServicePortTls and the certificate");
    if (err) return error_with_advice(why, err, "HTTP", address_advice(err));
    if (options->http_port < 0)
        snprintf(node->http_url, sizeof(node->http_url), "%s", admin_any_web_url(node->admin));
    else
        url_print(node->http_url, "http", reachable_host(options->bind_address),
                  broker_admin_port(node->admin));
    return RT_OK;
}

// METADATA SERVER: a cluster of one, configured like ZooKeeper's standalone mode.

static struct standalone *standalone_of(const struct meta_node *meta) {
    return rt_container_of(meta_node_owner(meta), struct standalone, meta_owner);
}

// BROKER: its quorums are limited to the number of bookies.

static void on_broker_ready(struct broker_supervisor *supervisor, const char *hindrance) {
    struct standalone *node = rt_container_of(supervisor, struct standalone, broker);
    const struct broker_node *broker = supervisor->node;
    node->hindrance = hindrance;
    if (hindrance) return node->serving(node);
    if (node->broker_port < 0)
        snprintf(node->broker_address, sizeof(node->broker_address), "%s",
                 strstr(broker_node_addresses(broker)->url_tls, "://") + 3);
    else
        url_print(node->broker_address, NULL, reachable_host(node->bind_address),
                  broker_node_port(broker));
    node->serving(node);
}

static void on_broker_failed(struct broker_supervisor *supervisor, rt_err err, const char *what) {
    struct standalone *node = rt_container_of(supervisor, struct standalone, broker);
    node->failed(node, err, what);
}

static void text_set(char **text, const char *value) {
    rt_free(*text);
    *text = rt_strdup(value);
}

static int64_t at_most(int64_t value, int64_t max) {
    return value < max ? value : max;
}

static void broker_config_fill(struct broker_config *config, unsigned bookies) {
    if (!config->cluster[0]) text_set(&config->cluster, "standalone");
    config->ensemble = at_most(config->ensemble, bookies);
    config->write_quorum = at_most(config->write_quorum, bookies);
    config->ack_quorum = at_most(config->ack_quorum, bookies);
}

static const char *meta_server(const struct standalone *node) {
    return node->meta_config.values.client_port < 0 ? META_IN_PROCESS_SERVER : node->meta_address;
}

static void broker_open(struct standalone *node) {
    char listen[STANDALONE_ADDRESS_SIZE];
    struct rt_why why = {{0}};
    text_set(&node->config->metadata, meta_server(node));
    char secure[STANDALONE_ADDRESS_SIZE];
    url_print(listen, "tcp", node->bind_address, (uint16_t)node->broker_port);
    url_print(secure, "tls+tcp", node->bind_address, (uint16_t)node->config->port_tls);
    const struct broker_node_options options = {.listen = node->broker_port < 0 ? NULL : listen,
                                                .listen_tls =
                                                    node->config->port_tls < 0 ? NULL : secure,
                                                .host = client_host(node),
                                                .version = node->version,
                                                .config = node->config,
                                                .is_alone = true,
                                                .founds = true,
                                                .admin = node->admin};
    node->broker = (struct broker_supervisor){.ready = on_broker_ready, .failed = on_broker_failed};
    rt_err err = broker_supervisor_open(&node->broker, node->machine, &options, &why);
    node->has_broker = !err;
    if (err) node->failed(node, err, why.text);
}

// BOOKIES start one after the other, because the first one creates the cluster's metadata.

static void bookie_start(struct standalone *node);

static void on_bookie_serving(struct standalone_bookie *bookie) {
    struct standalone *node = rt_container_of(bookie, struct standalone_place, bookie)->node;
    if (bookie == &node->places[0].bookie && node->bookie_port >= 0)
        url_print(node->bookie_address, NULL, reachable_host(node->bookie_bind_address),
                  standalone_bookie_port(bookie));
    if (node->closed) return;
    if (node->started < node->place_count)
        bookie_start(node);
    else if (node->salvages)
        node->serving(node);
    else
        broker_open(node);
}

static void on_bookie_failed(struct standalone_bookie *bookie, rt_err err, const char *what) {
    struct standalone *node = rt_container_of(bookie, struct standalone_place, bookie)->node;
    node->failed(node, err, what);
}

static void bookie_start(struct standalone *node) {
    unsigned place = node->started++;
    uint16_t port = node->bookie_port > 0 ? (uint16_t)(node->bookie_port + place) : 0;
    // Bookies without ports get distinct loopback hosts. Connections to port 0 stay within the
    // process.
    char host[RT_HOST_TEXT_SIZE];
    if (node->bookie_port < 0)
        snprintf(host, sizeof(host), "127.0.0.%u", place + 1);
    else
        snprintf(host, sizeof(host), "%s", reachable_host(node->bookie_bind_address));
    const struct standalone_bookie_options options = {.data_dir = node->data_dir,
                                                      .bind_address = node->bookie_bind_address,
                                                      .host = host,
                                                      .has_no_port = node->bookie_port < 0,
                                                      .values = node->bookie_values,
                                                      .port = port,
                                                      .number = place + 1,
                                                      .meta = meta_server(node),
                                                      .version = node->version,
                                                      .is_alone = node->place_count == 1,
                                                      .salvages = node->salvages,
                                                      .serving = on_bookie_serving,
                                                      .failed = on_bookie_failed};
    node->places[place].node = node;
    standalone_bookie_start(&node->places[place].bookie, node->machine, &options);
}

static void on_meta_serving(struct meta_node *meta) {
    struct standalone *node = standalone_of(meta);
    if (!node->closed) bookie_start(node);
}

static void on_meta_failed(struct meta_node *meta, rt_err err, const char *what) {
    struct standalone *node = standalone_of(meta);
    node->failed(node, err, what);
}

static void meta_config_fill(struct standalone *node, const struct standalone_options *options) {
    struct meta_zoo_values *values = &node->meta_config.values;
    struct rt_buf directory = {0};
    rt_config_defaults(&meta_zoo_options, values);
    cli_size_meta(values, NULL, NULL);
    rt_buf_print(&directory, "%s/meta%c", options->data_dir, 0);
    text_set(&values->data_dir, (const char *)directory.data);
    rt_buf_fini(&directory);
    text_set(&values->client_address,
             standalone_inner_address(options->meta_address, options->bind_address));
    text_set(&values->words, "*");
    values->client_port = options->meta_port;
    values->tick_ms = 2000;
    values->connections_per_host_max = 0;
    node->meta_config.node_id = 1;
}

// Creates the file that permits a salvage. The metadata server removes it once started.
static rt_err meta_salvage_allow(const struct standalone *node, struct rt_why *why) {
    const char *directory = node->meta_config.values.data_dir;
    struct rt_buf path = {0};
    struct rt_file *file;
    rt_buf_print(&path, "%s/" META_SALVAGE_NAME "%c", directory, 0);
    rt_err err = rt_file_open_now(node->machine, (const char *)path.data,
                                  RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING, &file, why);
    if (!err) rt_file_close_now(file);
    rt_buf_fini(&path);
    return err;
}

// Metadata connections get their own memory budget, since tenants may fill the machine's budget
// indefinitely and all of them need metadata. It holds more than the server's waiting requests.
static rt_err meta_open(struct standalone *node, const struct standalone_options *options,
                        struct rt_why *why) {
    const struct meta_node_options meta = {.config = &node->meta_config,
                                           .version = options->version,
                                           .no_admin = true,
                                           .listen = META_IN_PROCESS_ADDRESS,
                                           .budget = &node->meta_budget,
                                           .failed = on_meta_failed,
                                           .serving = on_meta_serving,
                                           .owner = &node->meta_owner};
    rt_budget_init(&node->meta_budget, "metadata", node->machine->budget.limit_bytes / 2);
    meta_config_fill(node, options);
    rt_err err = node->salvages ? meta_salvage_allow(node, why) : RT_OK;
    if (err) return rt_why_prefix(why, err, "there is no data to salvage");
    err = meta_node_open_now(node->machine, &meta, &node->meta, why);
    if (err) {
        const char *advice = err == RT_EADDRINUSE
                                 ? "stop what listens there, or choose another --meta-port"
                             : err == RT_ENOSPACE ? "make room on its disk"
                             : err == RT_ECORRUPT ? "restore a backup, or see --salvage"
                                                  : "choose another --data-dir or --meta-port";
        return error_with_advice(why, err, "meta", advice);
    }
    if (options->meta_port >= 0)
        url_print(node->meta_address, NULL, reachable_host(node->meta_config.values.client_address),
                  meta_node_client_port(node->meta));
    return RT_OK;
}

static rt_err config_check_and_complete(const struct standalone_options *options,
                                        char bookie_address[RT_HOST_TEXT_SIZE],
                                        struct rt_why *why) {
    const struct cli_port ports[] = {{"brokerServicePort", options->broker_port},
                                     {"webServicePort", options->http_port},
                                     {"brokerServicePortTls", options->broker->port_tls},
                                     {"webServicePortTls", options->broker->web_port_tls},
                                     {"bookiePort", options->bookie_port},
                                     {"metaPort", options->meta_port}};
    const char *given = standalone_inner_address(options->bookie_address, options->bind_address);
    snprintf(bookie_address, RT_HOST_TEXT_SIZE, "%s", given);
    if (options->bookie_address[0] && !rt_host_is_wildcard(given) &&
        rt_host_listen_address(given, bookie_address, why))
        return rt_why_prefix(why, RT_EADDRESS, "listeningInterface");
    // The broker calls itself in-process: its advertised address may be unreachable or need a
    // certificate.
    if (options->broker->authenticates || options->broker_port < 0)
        options->broker->process.own_address = "inproc://broker.own";
    if (options->bookie_port + options->bookies - 1 > UINT16_MAX)
        return rt_why_set(why, RT_EADDRESS,
                          "no port is left for the last bookie; choose a lower --bookie-port");
    if (options->broker->zookeeper.is_secure || options->broker->metadata_file[0])
        return rt_why_set(why, RT_EINVAL,
                          "the metadata server of a standalone has no TLS: remove "
                          "zookeeper.client.secure and metadataStoreConfigPath");
    broker_config_fill(options->broker, options->bookies);
    rt_err err = cli_ports_check(ports, sizeof(ports) / sizeof(ports[0]), why);
    return err ? err : standalone_bookie_check_now(options->bookie, why);
}

rt_err standalone_rehearse_now(struct rt_machine *machine, const struct standalone_options *options,
                               struct rt_why *why) {
    struct broker_auth *auth = NULL;
    char bookie_address[RT_HOST_TEXT_SIZE];
    rt_err err = config_check_and_complete(options, bookie_address, why);
    if (!err) err = broker_start_check_now(machine, options->broker, &auth, why);
    if (!err) broker_auth_close(auth);
    return err;
}

static void data_dir_identity_set(struct standalone *node, struct rt_machine *machine,
                                  const char *path) {
    const uint64_t identity = rt_file_identity_now(machine, path);
    const uint64_t mount = rt_file_mount_now(machine, path);
    if (!identity) return;
    const int size = snprintf(node->home, sizeof(node->home), "directory-%016" PRIx64, identity);
    if (mount)
        snprintf(node->home + size, sizeof(node->home) - (size_t)size,
                 OFFLOAD_HOME_MOUNT "%016" PRIx64, mount);
}

rt_err standalone_open_now(struct standalone *node, struct rt_machine *machine,
                           const struct standalone_options *options, struct rt_why *why) {
    *node = (struct standalone){.machine = machine,
                                .version = options->version,
                                .config = options->broker,
                                .bookie_values = options->bookie,
                                .data_dir = options->data_dir,
                                .bind_address = options->bind_address,
                                .advertised_address = options->advertised_address,
                                .salvages = options->salvages,
                                .bookie_port = options->bookie_port,
                                .broker_port = options->broker_port,
                                .serving = options->serving,
                                .failed = options->failed,
                                .meta_address = "none",
                                .bookie_address = "none"};
    rt_err err = config_check_and_complete(options, node->bookie_bind_address, why);
    if (err) return err;
    node->place_count = options->bookies;
    node->loop = rt_machine_loop(machine, 0);
    node->meta_owner.name = "standalone";
    node->opened_ns = rt_loop_clock(node->loop);
    err = data_dir_create_and_lock(node, options->data_dir, why);
    if (err) return err;
    data_dir_identity_set(node, machine, options->data_dir);
    options->broker->process.home = node->home;
    standalone_bookie_release_reserve_now(machine, options->bookie, options->data_dir);
    err = http_open(node, options, why);
    if (!err) err = meta_open(node, options, why);
    if (err)
        rt_dir_unlock(node->lock);
    else
        node->places = rt_alloc_zero(node->place_count, sizeof(*node->places));
    return err;
}

uint64_t standalone_uptime_ns(const struct standalone *node) {
    return rt_loop_clock(node->loop) - node->opened_ns;
}

static void on_admin_closed(struct rt_task *task) {
    struct standalone *node = rt_container_of(task, struct standalone, admin_closed);
    rt_config_fini(&meta_zoo_options, &node->meta_config.values);
    rt_dir_unlock(node->lock);
    rt_free(node->places);
    node->closed(node);
}

static void on_meta_closed(struct rt_task *task) {
    struct standalone *node = rt_container_of(task, struct standalone, meta_closed);
    broker_admin_close(node->admin, &node->admin_closed);
}

// Closes the bookies one after the other, then the metadata server.
static void on_bookie_closed(struct rt_task *task) {
    struct standalone *node = rt_container_of(task, struct standalone, bookie_closed);
    if (node->started == 0) return meta_node_close(node->meta, &node->meta_closed);
    struct standalone_place *place = &node->places[--node->started];
    standalone_bookie_close(&place->bookie, node->loop, &node->bookie_closed);
}

static void on_broker_closed(struct rt_task *task) {
    struct standalone *node = rt_container_of(task, struct standalone, broker_closed);
    node->has_broker = false;
    on_bookie_closed(&node->bookie_closed);
}

void standalone_close(struct standalone *node, void (*closed)(struct standalone *node)) {
    assert(!node->closed);
    node->closed = closed;
    rt_task_init(&node->admin_closed, on_admin_closed, "standalone.admin_closed");
    rt_task_init(&node->meta_closed, on_meta_closed, "standalone.meta_closed");
    rt_task_init(&node->bookie_closed, on_bookie_closed, "standalone.bookie_closed");
    rt_task_init(&node->broker_closed, on_broker_closed, "standalone.broker_closed");
    if (node->has_broker)
        broker_supervisor_close(&node->broker, &node->broker_closed);
    else
        rt_defer(node->loop, &node->broker_closed);
}
