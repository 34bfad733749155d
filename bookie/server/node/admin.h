// Handlers of the admin HTTP endpoints. The table of routes is in admin.c. Private to
// bookie/server/node.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_ADMIN_H
#define GEMINGA_BOOKIE_SERVER_NODE_ADMIN_H

#include "bookie/server/node/admin_json.h"
#include "bookie/server/node/node_internal.h"
#include "runtime/json/write.h"

// admin_reply.c
struct bookie_node *bookie_admin_node(const struct rt_http_request *request);
// Replies with the value, in BookKeeper's layout, and releases it.
void bookie_admin_reply(struct rt_http_request *request, json_t *json);
// Replies with a JSON string.
void bookie_admin_reply_string(struct rt_http_request *request, const char *text);
// The port has no authentication. Therefore only requests from this computer may change anything,
// unless the configuration allows it to all. If this returns false, the request was answered with
// 403.
bool bookie_admin_may_change(struct rt_http_request *request);

// A request that visits the shards. It is the first member of a struct of `size` bytes in the
// arena of the request, which is zero otherwise. The caller starts the visit, whose `done` replies.
struct bookie_admin_visit {
    struct bookie_visit visit;
    struct rt_http_request *request;
};
void *bookie_admin_visit_new(struct rt_http_request *request, size_t size,
                             void (*at_shard)(struct bookie_visit *visit,
                                              struct bookie_shard *shard),
                             void (*done)(struct bookie_visit *visit));

// admin.c: whether the bookie serves clients
bool bookie_admin_is_running(const struct bookie_node *node);
// admin_read_only.c
void bookie_admin_get_read_only(struct rt_http_request *request);
void bookie_admin_put_read_only(struct rt_http_request *request);
// admin_cluster.c: reads the metadata service
void bookie_admin_list_bookies(struct rt_http_request *request);
void bookie_admin_cluster_info(struct rt_http_request *request);
// Returns the id of the auditor from the record of the election; empty: none is elected.
struct rt_bytes bookie_admin_auditor(struct rt_bytes record, int32_t votes);
// admin_recovery.c: reads and writes the metadata service
void bookie_admin_recovery_status(struct rt_http_request *request);
void bookie_admin_recovery_enable(struct rt_http_request *request);
void bookie_admin_lost_delay(struct rt_http_request *request);
void bookie_admin_lost_delay_set(struct rt_http_request *request);
void bookie_admin_who_is_auditor(struct rt_http_request *request);
void bookie_admin_trigger_audit(struct rt_http_request *request);
// admin_marks.c: reads the metadata service
void bookie_admin_list_marks(struct rt_http_request *request);
// admin_ledgers.c: reads the metadata service
void bookie_admin_list_ledgers(struct rt_http_request *request);
void bookie_admin_ledger_metadata(struct rt_http_request *request);
void bookie_admin_delete_ledger(struct rt_http_request *request);
// admin_files.c
void bookie_admin_list_files(struct rt_http_request *request);
// admin_sanity.c
void bookie_admin_sanity(struct rt_http_request *request);
// admin_upkeep.c
void bookie_admin_gc(struct rt_http_request *request);
void bookie_admin_force_gc(struct rt_http_request *request);
void bookie_admin_gc_details(struct rt_http_request *request);
void bookie_admin_suspended(struct rt_http_request *request);
void bookie_admin_suspend(struct rt_http_request *request);
void bookie_admin_resume(struct rt_http_request *request);
void bookie_admin_accept_loss(struct rt_http_request *request);

// REQUESTS TO THE METADATA SERVICE use the session of the bookie's registration and end with it, so
// none outlives the node. Their operations are in the arena of the HTTP request.

// Returns the client. NULL: there is no session, and the request was answered with 503.
struct meta_client *bookie_admin_metadata(struct rt_http_request *request);
// Returns true if the operation failed and the HTTP request was answered. NONODE does not count as
// a failure.
bool bookie_admin_is_refused(struct rt_http_request *request, const struct meta_client_op *op,
                             rt_err err);
struct rt_bytes bookie_admin_path(struct rt_http_request *request, const char *below);

#endif
