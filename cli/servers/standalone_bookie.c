#include "cli/servers/standalone_bookie.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "bookie/server/node/disk_reserve.h"
#include "runtime/metrics/metrics.h"

// Smaller defaults than in bookkeeper.conf, so that a standalone fits on a laptop. The session
// timeout is short, because after a crash the bookie must wait until its previous session has
// expired.
enum { SEGMENT_MB = 16, RESERVE_BYTES = 16 << 20, SESSION_MS = 4000 };

static void text_set(char **text, const char *value) {
    rt_free(*text);
    *text = rt_strdup(value);
}

// The directory of the first bookie has no number, for compatibility with versions that had only
// one bookie.
static void directory_set(char **text, const struct standalone_bookie_options *options,
                          const char *name) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "%s/bookie", options->data_dir);
    if (options->number > 1) rt_buf_print(&path, "-%u", options->number);
    rt_buf_print(&path, "/%s%c", name, 0);
    text_set(text, (const char *)path.data);
    rt_buf_fini(&path);
}

static void disk_defaults_reduce(struct bookie_values *values) {
    struct bookie_values standard = {0};
    rt_config_defaults(&bookie_options, &standard);
    if (values->journal_segment_mb == standard.journal_segment_mb)
        values->journal_segment_mb = SEGMENT_MB;
    if (values->reserve_bytes == standard.reserve_bytes) values->reserve_bytes = RESERVE_BYTES;
    rt_config_fini(&bookie_options, &standard);
}

// The bookie's id is a name and not an address, because the port may change between starts.
static rt_err config_fill(struct standalone_bookie *bookie,
                          const struct standalone_bookie_options *options, struct rt_why *why) {
    struct bookie_values *values = &bookie->config.values;
    rt_config_defaults(&bookie_options, values);
    rt_config_copy(&bookie_options, values, options->values);
    disk_defaults_reduce(values);
    values->port = options->port;
    bookie->has_no_port = options->has_no_port;
    char id[32] = "standalone";
    if (options->number > 1) {
        snprintf(id, sizeof(id), "standalone-%u", options->number);
        rt_metric_label(&bookie->labels, "bookie", rt_bytes_of(id));
    }
    text_set(&values->bookie_id, id);
    text_set(&values->advertised_address, options->host);
    text_set(&values->listening_interface, options->bind_address);
    values->allow_loopback = true;
    bookie->config.may_move = true;
    bookie->config.refuses_loss = options->is_alone;
    bookie->config.salvages = options->salvages;
    values->zk_timeout_ms = SESSION_MS;
    text_set(&values->metadata_uri, "");
    text_set(&values->zk_root, "/ledgers");
    text_set(&values->zk_servers, options->meta);
    directory_set(&values->journal_dirs, options, "journal");
    directory_set(&values->ledger_dirs, options, "ledgers");
    text_set(&values->index_dirs, "");
    values->http_enabled = false;  // the HTTP port of the standalone serves the first bookie
    return bookie_config_finish(&bookie->config, why);
}

// The options of the first bookie, before the addresses are known.
static struct standalone_bookie_options first_bookie_early_options(
    const struct bookie_values *values, const char *data_dir) {
    return (struct standalone_bookie_options){.data_dir = data_dir,
                                              .bind_address = "127.0.0.1",
                                              .host = "127.0.0.1",
                                              .values = values,
                                              .number = 1,
                                              .meta = "127.0.0.1:2181"};
}

void standalone_bookie_release_reserve_now(struct rt_machine *machine,
                                           const struct bookie_values *values,
                                           const char *data_dir) {
    const struct standalone_bookie_options options = first_bookie_early_options(values, data_dir);
    struct standalone_bookie *bookie = RT_NEW(struct standalone_bookie);
    struct rt_why why = {{0}};
    if (!config_fill(bookie, &options, &why))
        bookie_disk_reserve_release_now(machine, &bookie->config);
    bookie_config_fini(&bookie->config);
    rt_free(bookie);
}

rt_err standalone_bookie_check_now(const struct bookie_values *values, struct rt_why *why) {
    const struct standalone_bookie_options options = first_bookie_early_options(values, "data");
    struct standalone_bookie *bookie = RT_NEW(struct standalone_bookie);
    rt_err err = config_fill(bookie, &options, why);
    if (!err) err = bookie_config_server_check_now(&bookie->config, why);
    bookie_config_fini(&bookie->config);
    rt_free(bookie);
    return err;
}

static rt_err client_open(struct standalone_bookie *bookie, struct rt_why *why) {
    const struct meta_client_options client = {.servers = bookie->meta,
                                               .security = bookie->config.security,
                                               .session_timeout_ms = SESSION_MS,
                                               .owner = &bookie->client_owner};
    return meta_client_open(bookie->loop, &client, &bookie->client, why);
}

// SALVAGE. Metadata that has lost its last changes would reuse ids of ledgers that the bookie still
// has. So ledger ids are allocated, as a client would, until they exceed all of the bookie's.

static void id_allocate(struct standalone_bookie *bookie);

static void on_id_parent_created(struct meta_client_op *op, rt_err err,
                                 const struct proto_zk_reply *reply) {
    struct standalone_bookie *bookie = rt_container_of(op, struct standalone_bookie, id_op);
    (void)reply;
    if (bookie->closed) return;
    if (err) return bookie->failed(bookie, err, "/ledgers/idgen cannot be created");
    id_allocate(bookie);
}

static void on_id_allocated(struct meta_client_op *op, rt_err err,
                            const struct proto_zk_reply *reply) {
    enum { DIGITS = 10 };
    struct standalone_bookie *bookie = rt_container_of(op, struct standalone_bookie, id_op);
    int64_t id = 0;
    if (bookie->closed) return;
    if (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE)
        return meta_client_create(bookie->client, op, RT_BYTES_LITERAL("/ledgers/idgen"),
                                  (struct rt_bytes){0}, 0, NULL, on_id_parent_created);
    if (err) return bookie->failed(bookie, err, "no ledger id can be drawn");
    struct rt_bytes path = reply->body.path;
    for (size_t i = path.size - DIGITS; i < path.size; i++) id = 10 * id + (path.data[i] - '0');
    if (id > bookie_node_last_ledger(bookie->node)) return bookie->serving(bookie);
    if (bookie->has_drawn) return id_allocate(bookie);
    bookie->has_drawn = true;
    bookie->lost_ranges++;
    printf("ledgers are lost with their metadata first_ledger=%" PRId64 " last_ledger=%" PRId64
           "\n",
           id, bookie_node_last_ledger(bookie->node));
    id_allocate(bookie);
}

static void id_allocate(struct standalone_bookie *bookie) {
    meta_client_create(bookie->client, &bookie->id_op, RT_BYTES_LITERAL("/ledgers/idgen/ID-"),
                       (struct rt_bytes){0}, PROTO_ZK_MODE_EPHEMERAL_SEQUENTIAL, NULL,
                       on_id_allocated);
}

// THE BOOKIE

static void on_node_serving(struct bookie_node *node) {
    struct standalone_bookie *bookie =
        rt_container_of(bookie_node_owner(node), struct standalone_bookie, owner);
    struct rt_why why = {{0}};
    // Ids from INT32_MAX on do not come from the counter that a salvage advances.
    if (!bookie->config.salvages || bookie_node_last_ledger(node) >= INT32_MAX)
        return bookie->serving(bookie);
    rt_err err = client_open(bookie, &why);
    if (err) return bookie->failed(bookie, err, why.text);
    id_allocate(bookie);
}

static void on_node_failed(struct bookie_node *node, rt_err err, const char *what) {
    struct standalone_bookie *bookie =
        rt_container_of(bookie_node_owner(node), struct standalone_bookie, owner);
    bookie->failed(bookie, err, what);
}

static void on_data_lost(struct bookie_node *node, const char *what) {
    rt_container_of(bookie_node_owner(node), struct standalone_bookie, owner)->lost_ranges++;
    printf("%s\n", what);
}

static void node_open(struct standalone_bookie *bookie) {
    rt_loop_may_block(bookie->loop);  // opens the index, which blocks; there are no clients yet
    struct rt_why why = {{0}};
    const struct ledger_repairer_options repairer = {.servers = bookie->config.servers,
                                                     .root = bookie->config.root,
                                                     .security = bookie->config.security,
                                                     .bookie_tls =
                                                         bookie_config_client_tls(&bookie->config),
                                                     .session_timeout_ms = SESSION_MS};
    unsigned shards = bookie_shards_advised(&bookie->config, (unsigned)bookie->config.values.loops);
    const struct bookie_node_options options = {.config = &bookie->config,
                                                .repairer = &bookie->repairer.base,
                                                .version = bookie->version,
                                                .shards_advised = shards,
                                                .metric_labels = (const char *)bookie->labels.data,
                                                .host = bookie->config.values.advertised_address,
                                                .has_no_port = bookie->has_no_port,
                                                .failed = on_node_failed,
                                                .serving = on_node_serving,
                                                .lost =
                                                    bookie->config.salvages ? on_data_lost : NULL,
                                                .owner = &bookie->owner};
    ledger_repairer_init(&bookie->repairer, bookie->loop, &repairer);
    rt_err err = bookie_node_open_now(bookie->machine, &options, &bookie->node, &why);
    if (err) bookie->failed(bookie, err, why.text);
}

static void close_complete(struct standalone_bookie *bookie) {
    rt_free(bookie->meta);
    rt_buf_fini(&bookie->labels);
    bookie_config_fini(&bookie->config);
    rt_defer(bookie->loop, bookie->closed);
}

static void on_client_closed(struct rt_task *task) {
    struct standalone_bookie *bookie =
        rt_container_of(task, struct standalone_bookie, client_closed);
    bookie->client = NULL;
    if (bookie->closed)
        close_complete(bookie);
    else
        node_open(bookie);
}

static void client_close(struct standalone_bookie *bookie) {
    rt_task_init(&bookie->client_closed, on_client_closed, "standalone.bookie_made");
    meta_client_close(bookie->client, &bookie->client_closed);
}

// RT_EEXIST means that the cluster was created by an earlier start.
static void on_layout_created(struct bookie_layout *layout, rt_err err, const char *why) {
    struct standalone_bookie *bookie = rt_container_of(layout, struct standalone_bookie, layout);
    bookie->is_making = false;
    if (bookie->closed) return;  // standalone_bookie_close is already closing the client
    if (err && err != RT_EEXIST) {
        bookie->failed(bookie, err, why);
        return;
    }
    client_close(bookie);
}

void standalone_bookie_start(struct standalone_bookie *bookie, struct rt_machine *machine,
                             const struct standalone_bookie_options *options) {
    struct rt_why why = {{0}};
    *bookie = (struct standalone_bookie){.machine = machine,
                                         .loop = rt_machine_loop(machine, 0),
                                         .version = options->version,
                                         .meta = rt_strdup(options->meta),
                                         .owner.name = "standalone",
                                         .client_owner.name = "standalone",
                                         .serving = options->serving,
                                         .failed = options->failed};
    rt_err err = config_fill(bookie, options, &why);
    if (!err) err = client_open(bookie, &why);
    if (err) {
        bookie->failed(bookie, err, why.text);
        return;
    }
    bookie->is_making = true;
    bookie->layout = (struct bookie_layout){
        .client = bookie->client, .root = bookie->config.root, .done = on_layout_created};
    bookie_layout_make(&bookie->layout, machine);
}

uint16_t standalone_bookie_port(const struct standalone_bookie *bookie) {
    return bookie->node ? bookie_node_port(bookie->node) : 0;
}

static void on_repairer_closed(struct rt_task *task) {
    struct standalone_bookie *bookie = rt_container_of(task, struct standalone_bookie, node_closed);
    if (bookie->client)  // that of a salvage
        client_close(bookie);
    else
        close_complete(bookie);
}

// The metadata server is still running, so closing the repairer does not wait forever.
static void on_node_closed(struct rt_task *task) {
    struct standalone_bookie *bookie = rt_container_of(task, struct standalone_bookie, node_closed);
    bookie->node = NULL;
    rt_task_init(&bookie->node_closed, on_repairer_closed, "standalone.repairer_closed");
    ledger_repairer_close(&bookie->repairer, &bookie->node_closed);
}

void standalone_bookie_close(struct standalone_bookie *bookie, struct rt_loop *loop,
                             struct rt_task *closed) {
    bookie->loop = loop;
    bookie->closed = closed;
    if (bookie->node) {
        rt_task_init(&bookie->node_closed, on_node_closed, "standalone.bookie_closed");
        bookie_node_close(bookie->node, &bookie->node_closed);
    } else if (bookie->client) {
        // If the client is already being closed, on_client_closed continues when it sees `closed`.
        if (bookie->is_making) client_close(bookie);
    } else {
        close_complete(bookie);
    }
}
