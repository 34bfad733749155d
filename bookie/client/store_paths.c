// The cluster's LAYOUT, the paths of ledgers, and creating nodes with their parents.
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "bookie/client/ledger_store_internal.h"
#include "runtime/log.h"

struct rt_bytes ledger_store_path(const struct ledger_store *store, struct rt_buf *buf,
                                  int64_t ledger) {
    char path[PROTO_LEDGER_PATH_SIZE];
    rt_buf_clear(buf);
    assert(ledger >= 0 && store->manager != LEDGER_MANAGER_UNKNOWN);
    if (store->manager == LEDGER_MANAGER_FLAT) {
        rt_buf_print(buf, "%s/L%010" PRId64, store->root, ledger);
        return rt_buf_bytes(buf);
    }
    bool is_long = store->manager == LEDGER_MANAGER_LONG || proto_ledger_id_is_long(ledger);
    proto_ledger_path_in(ledger, is_long, path);
    rt_buf_print(buf, "%s%s", store->root, path);
    return rt_buf_bytes(buf);
}

// THE LAYOUT

static const struct {
    const char *factory;
    enum ledger_manager manager;
} managers[] = {
    {"org.apache.bookkeeper.meta.HierarchicalLedgerManagerFactory", LEDGER_MANAGER_HIERARCHICAL},
    {"org.apache.bookkeeper.meta.LongHierarchicalLedgerManagerFactory", LEDGER_MANAGER_LONG},
    {"org.apache.bookkeeper.meta.LegacyHierarchicalLedgerManagerFactory", LEDGER_MANAGER_LEGACY},
    {"org.apache.bookkeeper.meta.FlatLedgerManagerFactory", LEDGER_MANAGER_FLAT},
    // Pulsar's own driver ("metadata-store:") uses the paths of the hierarchical manager.
    {"org.apache.pulsar.metadata.bookkeeper.PulsarLedgerManagerFactory",
     LEDGER_MANAGER_HIERARCHICAL}};

static enum ledger_manager manager_of(struct rt_bytes layout) {
    struct rt_bytes factory;
    int version;
    if (proto_layout_decode(layout, &factory, &version)) return LEDGER_MANAGER_UNKNOWN;
    for (size_t i = 0; i < sizeof(managers) / sizeof(managers[0]); i++) {
        if (rt_bytes_equal(factory, rt_bytes_of(managers[i].factory))) return managers[i].manager;
    }
    return LEDGER_MANAGER_UNKNOWN;
}

static struct rt_bytes layout_path(const struct ledger_store *store, struct rt_buf *buf) {
    rt_buf_print(buf, "%s/LAYOUT", store->root);
    return rt_buf_bytes(buf);
}

void ledger_request_no_cluster(struct ledger_request *request) {
    rt_log_warn("ledgers", "the metadata has no cluster yet: run 'geminga init' root=%s",
                request->store->root);
    ledger_request_end(request, RT_EUNREACHABLE);
}

static void layout_made(struct ledger_request *request, int32_t zk_err,
                        const struct proto_zk_reply *reply) {
    (void)reply;
    if (zk_err == PROTO_ZK_ERR_NONODE) return ledger_request_no_cluster(request);
    if (zk_err && zk_err != PROTO_ZK_ERR_NODEEXISTS) return ledger_request_refused(request, zk_err);
    if (!zk_err)
        rt_log_info("ledgers", "wrote the missing layout of the cluster path=%s/LAYOUT",
                    request->store->root);
    ledger_request_begin(request);
}

// 'pulsar initialize-cluster-metadata' writes no LAYOUT. As in BookKeeper, a cluster without one
// uses the hierarchical layout, and the first client creates the node. The root is never created
// here, because without it there is no cluster.
static void layout_step(struct ledger_request *request) {
    struct rt_buf path = {0}, text = {0};
    if (!ledger_request_may_ask(request, layout_made)) return;
    proto_layout_encode(&text);
    meta_client_create(request->retry.client, &request->retry.op,
                       layout_path(request->store, &path), rt_buf_bytes(&text), 0, NULL,
                       meta_retry_op_replied);
    rt_buf_fini(&path);
    rt_buf_fini(&text);
}

static void layout_answered(struct ledger_request *request, int32_t zk_err,
                            const struct proto_zk_reply *reply) {
    struct ledger_store *store = request->store;
    if (zk_err == PROTO_ZK_ERR_NONODE) return ledger_request_go(request, layout_step);
    if (zk_err) return ledger_request_refused(request, zk_err);
    store->manager = manager_of(reply->body.data);
    if (store->manager == LEDGER_MANAGER_UNKNOWN) {
        rt_log_error("ledgers", "this layout of ledger metadata is not supported path=%s/LAYOUT",
                     store->root);
        return ledger_request_end(request, RT_EUNSUPPORTED);
    }
    ledger_request_go(request, request->first);
}

void ledger_request_begin(struct ledger_request *request) {
    struct ledger_store *store = request->store;
    if (store->is_suspended) return ledger_request_end(request, RT_ECANCELED);
    if (store->manager != LEDGER_MANAGER_UNKNOWN) return ledger_request_go(request, request->first);
    // Runs again when the answer was lost or a client is available.
    request->step = ledger_request_begin;
    if (!ledger_request_may_ask(request, layout_answered)) return;
    struct rt_buf path = {0};
    meta_client_get(store->retries.client, &request->retry.op, layout_path(store, &path), NULL,
                    meta_retry_op_replied);
    rt_buf_fini(&path);
}

// CREATING NODES. The parents nearly always exist. If not, the missing ones are created, beginning
// below the nearest ancestor that exists.

static void make_step(struct ledger_request *request);
static void parent_step(struct ledger_request *request);

static size_t parent_of(struct rt_bytes path) {
    size_t size = path.size;
    while (size > 0 && path.data[size - 1] != '/') size--;
    return size > 0 ? size - 1 : 0;
}

static void parent_answered(struct ledger_request *request, int32_t zk_err,
                            const struct proto_zk_reply *reply) {
    (void)reply;
    if (zk_err == PROTO_ZK_ERR_NONODE) {
        request->parent_size = parent_of(RT_BYTES(request->path.data, request->parent_size));
        if (request->parent_size <= strlen(request->store->root))
            return ledger_request_no_cluster(request);
        return ledger_request_go(request, parent_step);
    }
    if (zk_err && zk_err != PROTO_ZK_ERR_NODEEXISTS) return ledger_request_refused(request, zk_err);
    size_t parent_size = parent_of(rt_buf_bytes(&request->path));
    if (request->parent_size == parent_size) return ledger_request_go(request, make_step);
    do request->parent_size++;
    while (request->path.data[request->parent_size] != '/');
    ledger_request_go(request, parent_step);
}

static void parent_step(struct ledger_request *request) {
    if (!ledger_request_may_ask(request, parent_answered)) return;
    meta_client_create(request->retry.client, &request->retry.op,
                       RT_BYTES(request->path.data, request->parent_size), (struct rt_bytes){0}, 0,
                       NULL, meta_retry_op_replied);
}

static void make_answered(struct ledger_request *request, int32_t zk_err,
                          const struct proto_zk_reply *reply) {
    if (zk_err != PROTO_ZK_ERR_NONODE) return request->made(request, zk_err, reply);
    request->parent_size = parent_of(rt_buf_bytes(&request->path));
    ledger_request_go(request, parent_step);
}

static void make_step(struct ledger_request *request) {
    if (!ledger_request_may_ask(request, make_answered)) return;
    meta_client_create(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                       request->data, request->mode, NULL, meta_retry_op_replied);
}

void ledger_request_make(struct ledger_request *request, struct rt_bytes data, int32_t mode,
                         ledger_answer_fn *made) {
    request->data = data;
    request->mode = mode;
    request->made = made;
    ledger_request_go(request, make_step);
}
