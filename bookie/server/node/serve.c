// Lets clients in when the storage is open: listens, and registers the bookie in the metadata
// service.
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/node_internal.h"
#include "proto/bookkeeper/bookkeeper_local.h"
#include "proto/bookkeeper/features.h"
#include "runtime/address.h"
#include "runtime/tls/tls_expiry.h"

void bookie_node_address(char address[BOOKIE_NODE_ADDRESS_SIZE], const char *host, int64_t port) {
    rt_address_print(address, BOOKIE_NODE_ADDRESS_SIZE, "tcp", host, (unsigned)port);
}

// THE PORT OF CLIENTS

static void disk_space_report(struct bookie_server_events *events, uint64_t *total_bytes,
                              uint64_t *free_bytes) {
    const struct bookie_node *node = rt_container_of(events, struct bookie_node, server_events);
    struct rt_disk_space space = node->spaces[rt_loop_index(rt_loop_current())];
    *total_bytes = space.total_bytes;
    *free_bytes = space.free_bytes;
}

// Listens on an in-process address for clients in this process. If that fails, for example because
// the host name is too long, they connect over TCP.
static void in_process_listen(struct bookie_node *node) {
    struct rt_why why = {{0}};
    char address[BOOKIE_NODE_ADDRESS_SIZE];
    char local[sizeof(PROTO_BK_LOCAL_ADDRESS) + BOOKIE_NODE_ADDRESS_SIZE];
    bookie_node_address(address, node->host, bookie_server_port(node->server));
    if (!proto_bk_local_address(address, local, sizeof(local))) return;
    rt_err err = bookie_server_listen_locally(node->server, local, &why);
    if (err)
        rt_log_info("bookie",
                    "cannot listen for clients in this process, they connect over TCP err=%s: %s",
                    rt_err_name(err), why.text);
}

static rt_err server_open(struct bookie_node *node, struct rt_why *why) {
    const struct bookie_config *config = node->options.config;
    const struct bookie_values *values = &config->values;
    char address[BOOKIE_NODE_ADDRESS_SIZE];
    struct rt_tls_context *tls = NULL;
    rt_err err = config->has_tls ? rt_tls_context_open(&config->tls, true, &tls, why) : RT_OK;
    if (err) return rt_why_prefix(why, err, "TLS (tlsKeyStore, tlsTrustStore)");
    bookie_node_address(address, values->listening_interface, values->port);
    node->server_events.space = disk_space_report;
    const struct bookie_server_options options = {.listen = address,
                                                  .frame_size_max = (size_t)values->frame_size_max,
                                                  .events = &node->server_events,
                                                  .tls = tls,
                                                  .requires_tls = values->requires_tls,
                                                  .authorized_roles = config->authorized_roles};
    struct bookie_backend *backends[BOOKIE_SHARDS_MAX];
    for (unsigned i = 0; i < node->shard_count; i++) backends[i] = &node->shards[i]->backend;
    node->server = bookie_server_new(node->loop, &options, &node->cookies.rule, backends);
    if (!node->options.has_no_port) err = bookie_server_listen(node->server, why);
    if (err) return rt_why_prefix(why, err, "bookiePort");
    in_process_listen(node);
    return RT_OK;
}

// REGISTRATION

static void on_registered(struct bookie_registrar_events *events, bool read_only) {
    struct bookie_node *node = rt_container_of(events, struct bookie_node, registrar_events);
    (void)read_only;
    bookie_node_reply_to_mode_changes(node);
    if (node->served) return;
    node->served = true;
    if (node->is_in_doubt) bookie_node_apply_read_only(node);  // publishes the disk space
    // Recreates a released disk reserve now. A reserve that does not exist yet is left to the next
    // disk check, to reduce load while a cluster starts.
    if (!bookie_node_is_full(node) && bookie_disk_reserve_is_released(node->reserve))
        bookie_disk_reserve_fill(node->reserve);
    if (node->options.serving) node->options.serving(node);
}

static void on_registration_lost(struct bookie_registrar_events *events) {
    (void)events;  // clients keep their connections, and the registrar registers again
}

static void on_drain_changed(struct bookie_registrar_events *events, bool is_drained) {
    struct bookie_node *node = rt_container_of(events, struct bookie_node, registrar_events);
    node->is_drained = is_drained;
    bookie_node_apply_read_only(node);
}

static void on_registration_failed(struct bookie_registrar_events *events, rt_err err,
                                   const char *what) {
    bookie_node_fail(rt_container_of(events, struct bookie_node, registrar_events), err, what);
}

// The data of the registration: clients connect to the endpoint with protocol bookie-rpc.
static void registration_info_encode(const struct bookie_node *node, struct rt_buf *out) {
    const struct rt_bytes tls = RT_BYTES_LITERAL("tls");
    const struct proto_bookie_endpoint endpoints[] = {
        {.id = RT_BYTES_LITERAL("bookie"),
         .extensions = &tls,
         .extension_count = node->options.config->has_tls,
         .host = rt_bytes_of(node->host),
         .protocol = RT_BYTES_LITERAL("bookie-rpc"),
         .port = bookie_server_port(node->server)},
        {.id = RT_BYTES_LITERAL("httpserver"),
         .host = rt_bytes_of(node->host),
         .protocol = RT_BYTES_LITERAL("http"),
         .port = node->http ? rt_http_server_port(node->http) : 0}};
    char frame_size[sizeof("-9223372036854775808")];
    snprintf(frame_size, sizeof(frame_size), "%lld",
             (long long)node->options.config->values.frame_size_max);
    struct proto_ledger_custom properties[6] = {
        {.key = RT_BYTES_LITERAL(PROTO_BOOKIE_FRAME_SIZE), .value = rt_bytes_of(frame_size)},
        {.key = RT_BYTES_LITERAL(PROTO_BOOKIE_LISTS_ENTRIES)}};
    size_t count = 2;
    if (node->is_in_doubt) properties[count++].key = RT_BYTES_LITERAL(PROTO_BOOKIE_IN_DOUBT);
    if (node->options.open_ports)
        properties[count++] =
            (struct proto_ledger_custom){.key = RT_BYTES_LITERAL(PROTO_BOOKIE_OPEN_PORTS),
                                         .value = rt_bytes_of(node->options.open_ports)};
    if (node->certificate_end[0])
        properties[count++] =
            (struct proto_ledger_custom){.key = RT_BYTES_LITERAL(PROTO_BOOKIE_CERTIFICATE_END),
                                         .value = rt_bytes_of(node->certificate_end)};
    if (node->scarcity.text)
        properties[count++] =
            (struct proto_ledger_custom){.key = RT_BYTES_LITERAL(PROTO_BOOKIE_SHORT_OF),
                                         .value = rt_bytes_of(node->scarcity.text)};
    const struct proto_bookie_info info = {.properties = properties,
                                           .property_count = count,
                                           .endpoints = endpoints,
                                           .endpoint_count =
                                               node->options.config->values.http_enabled ? 2 : 1};
    proto_bookie_info_encode(&info, out);
}

static void registration_info_publish(struct bookie_node *node) {
    struct rt_buf info = {0};
    registration_info_encode(node, &info);
    bookie_registrar_set_info(node->registrar, rt_buf_bytes(&info));
    rt_buf_fini(&info);
}

// Reads the earliest expiry of the TLS certificates. Returns whether it has changed.
static bool certificate_expiry_update(struct bookie_node *node) {
    struct rt_buf end = {0};
    rt_tls_first_end_print(&end);
    const char *text = end.size ? (const char *)end.data : "";
    bool is_new = strncmp(node->certificate_end, text, sizeof(node->certificate_end) - 1) != 0;
    snprintf(node->certificate_end, sizeof(node->certificate_end), "%s", text);
    rt_buf_fini(&end);
    return is_new;
}

void bookie_node_registration_refresh(struct bookie_node *node) {
    if (!node->served || node->closed || node->has_failed) return;
    const bool has_changed =
        node->options.has_own_process &&
        rt_scarcity_update(&node->scarcity, node->machine->metrics, rt_loop_now(node->loop));
    if (certificate_expiry_update(node) || has_changed) registration_info_publish(node);
}

static rt_err registration_start(struct bookie_node *node, struct rt_why *why) {
    const struct bookie_config *config = node->options.config;
    struct rt_buf info = {0};
    certificate_expiry_update(node);
    registration_info_encode(node, &info);
    node->registrar_events = (struct bookie_registrar_events){.registered = on_registered,
                                                              .lost = on_registration_lost,
                                                              .drained = on_drain_changed,
                                                              .failed = on_registration_failed};
    const struct bookie_registrar_options options = {.servers = config->servers,
                                                     .security = config->security,
                                                     .root = config->root,
                                                     .bookie_id = node->id,
                                                     .session_timeout_ms =
                                                         config->values.zk_timeout_ms,
                                                     .info = rt_buf_bytes(&info),
                                                     .directory = config->journal_dirs[0],
                                                     .read_only = bookie_node_is_read_only(node),
                                                     .events = &node->registrar_events};
    rt_err err = bookie_registrar_open(node->machine, node->loop, &options, &node->registrar, why);
    rt_buf_fini(&info);
    return err;
}

static struct meta_client *damage_sender_meta_client(struct meta_damage_sender *sender) {
    struct bookie_node *node = rt_container_of(sender, struct bookie_node, damage_sender);
    return bookie_registrar_client(node->registrar);
}

// DOUBT: a possible loss of data, found only at start-up. The registration shows it until no shard
// is in doubt.

// Polled because the doubt is a flag in the store of each shard, on other loops.
enum { DOUBT_POLL_MS = 250 };

static void shard_in_doubt_flag_read(struct bookie_visit *visit, struct bookie_shard *shard) {
    if (shard->store && (bookie_store_flags(shard->store) & (unsigned)BOOKIE_STORE_IN_DOUBT))
        visit->node->has_seen_doubt = true;
}

static void on_in_doubt_flags_read(struct bookie_visit *visit) {
    struct bookie_node *node = visit->node;
    if (node->closed || node->has_failed) return;
    if (node->has_seen_doubt || !node->served)
        return rt_timer_after(&node->doubt_timer, DOUBT_POLL_MS * RT_NS_PER_MS);
    node->is_in_doubt = false;
    registration_info_publish(node);
}

static void in_doubt_poll_fire(struct rt_timer *timer) {
    struct bookie_node *node = rt_container_of(timer, struct bookie_node, doubt_timer);
    node->has_seen_doubt = false;
    node->doubt_visit =
        (struct bookie_visit){.at_shard = shard_in_doubt_flag_read, .done = on_in_doubt_flags_read};
    bookie_node_visit(node, &node->doubt_visit);
}

static void in_doubt_poll_start(struct bookie_node *node) {
    node->is_in_doubt = true;
    rt_timer_init(&node->doubt_timer, node->loop, in_doubt_poll_fire, "bookie.doubt");
    rt_timer_after(&node->doubt_timer, DOUBT_POLL_MS * RT_NS_PER_MS);
}

// STARTING

static void upkeep_open(struct bookie_visit *visit, struct bookie_shard *shard) {
    shard_in_doubt_flag_read(visit, shard);
    bookie_shard_upkeep_open(shard);
}

// Starts serving. All shards know by now whether the bookie is read-only.
static void on_upkeep_opened(struct bookie_visit *visit) {
    struct bookie_node *node = visit->node;
    struct rt_why why = {{0}};
    if (node->closed || node->has_failed) return;
    if (node->has_seen_doubt) in_doubt_poll_start(node);
    rt_err err = server_open(node, &why);
    if (!err) err = registration_start(node, &why);
    if (err) return bookie_node_fail(node, err, why.text);
    node->phase = BOOKIE_RUNNING;
    bookie_epoch_start(node);
    node->damage_sender.client = damage_sender_meta_client;
    meta_damage_sender_start(&node->damage_sender, node->loop, node->damage,
                             node->options.config->root);
    node->metrics =
        bookie_metrics_new(node, node->options.metric_labels ? node->options.metric_labels : "");
    bookie_node_apply_read_only(node);
}

// Does nothing. A visit that has an `at_loop` function ends only after all earlier visits.
static void loop_visit_noop(struct bookie_visit *visit, struct rt_loop *loop) {
    (void)visit, (void)loop;
}

void bookie_node_on_storage_opened(struct bookie_node *node) {
    bookie_node_apply_read_only(node);
    node->upkeep_start = (struct bookie_visit){
        .at_shard = upkeep_open, .at_loop = loop_visit_noop, .done = on_upkeep_opened};
    bookie_node_visit(node, &node->upkeep_start);
}
