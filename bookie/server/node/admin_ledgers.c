// Endpoints for ledgers in the metadata service: the list of all ledgers, the metadata of one, and
// deletion.
//
// The list is sent while the tree is being read, so that memory does not depend on its length.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/server/integrity/ledger_tree.h"
#include "bookie/server/node/admin.h"

enum { PAGE_LEDGERS = 100, CHUNK_BYTES = 32 << 10 };

// METADATA AS TEXT: always in format version 2, which is text. Only requests from this computer get
// the ledger's password, which allows writing to it, and its custom metadata, which name the
// tenant, topic and subscription.

static rt_err metadata_text(const struct rt_http_request *request, struct rt_bytes data,
                            struct rt_buf *out, struct rt_why *why) {
    struct proto_ledger_metadata metadata;
    struct rt_arena arena = {0};
    rt_err err = proto_ledger_metadata_decode(data, &arena, &metadata, why);
    metadata.version = 2;
    if (!rt_http_is_local(request)) {
        metadata.password = (struct rt_bytes){0};
        metadata.custom_count = 0;
    }
    if (!err) proto_ledger_metadata_encode(&metadata, out);
    rt_arena_fini(&arena);
    return err;
}

// THE LIST

struct listing {
    struct rt_http_request *request;
    struct meta_client_op op;
    struct rt_http_drain drain;
    struct bookie_ledger_walk walk;
    char path[BOOKIE_LEDGER_PATH_SIZE];  // node that is being read
    int64_t ledger;                      // ledger of that node
    bool with_metadata, has_begun, has_member;
    uint64_t seen, first, end;  // position in the list, and the range of the requested page
    struct rt_buf out;
};

static void listing_fini(struct listing *listing) {
    bookie_ledger_walk_fini(&listing->walk);
    rt_buf_fini(&listing->out);
}

// After the response has begun, an error can only be reported by closing the connection.
static void listing_fail(struct listing *listing, const struct meta_client_op *op, rt_err err) {
    struct rt_http_request *request = listing->request;
    bool has_begun = listing->has_begun;
    listing_fini(listing);
    if (has_begun)
        rt_http_reply_abort(request);
    else if (op)
        (void)bookie_admin_is_refused(request, op, err);
    else
        rt_http_reply_reason(request, 503, "there is no connection to the metadata service");
}

static void listing_end(struct listing *listing) {
    struct rt_http_request *request = listing->request;
    rt_buf_print(&listing->out, listing->has_member ? "\n}" : " }");
    (void)rt_http_reply_chunk(request, rt_buf_bytes(&listing->out));
    listing_fini(listing);
    rt_http_reply_end(request);
}

static void ledger_add(struct listing *listing, int64_t ledger, struct rt_bytes text) {
    rt_buf_print(&listing->out, "%s\n  \"%" PRId64 "\" : ", listing->has_member ? "," : "", ledger);
    listing->has_member = true;
    if (text.data)
        rt_json_print_string(text, &listing->out);
    else
        rt_buf_print(&listing->out, "null");
}

// Returns false if the client reads slowly; on_drained() continues the list.
static bool chunk_send(struct listing *listing) {
    if (listing->out.size < CHUNK_BYTES) return true;
    bool has_room = rt_http_reply_chunk(listing->request, rt_buf_bytes(&listing->out));
    rt_buf_clear(&listing->out);
    return has_room;
}

static void listing_go(struct listing *listing);

static void on_drained(struct rt_http_drain *drain) {
    listing_go(rt_container_of(drain, struct listing, drain));
}

static void metadata_got(struct meta_client_op *op, rt_err err,
                         const struct proto_zk_reply *reply) {
    struct listing *listing = rt_container_of(op, struct listing, op);
    struct rt_buf text = {0};
    bool is_absent = err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE;
    if (err && !is_absent) return listing_fail(listing, op, err);
    // A ledger that was deleted meanwhile is left out. Metadata that cannot be decoded is shown as
    // null.
    if (!err) {
        RT_IGNORE(metadata_text(listing->request, reply->body.data, &text, NULL));
        ledger_add(listing, listing->ledger, rt_buf_bytes(&text));
    }
    rt_buf_fini(&text);
    if (chunk_send(listing)) listing_go(listing);
}

static void names_got(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct listing *listing = rt_container_of(op, struct listing, op);
    bool is_absent = err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE;
    if (err && !is_absent) return listing_fail(listing, op, err);
    if (!listing->has_begun) {
        listing->has_begun = true;
        rt_http_on_drained(listing->request, &listing->drain);
        rt_http_reply_begin(listing->request, 200, "application/json");
        rt_buf_print(&listing->out, "{");
    }
    if (!err)
        bookie_ledger_walk_enter(&listing->walk, listing->path, reply->body.names.items,
                                 reply->body.names.count);
    listing_go(listing);
}

static void ask(struct listing *listing, bool for_names) {
    struct bookie_node *node = bookie_admin_node(listing->request);
    struct meta_client *client = node->registrar ? bookie_registrar_client(node->registrar) : NULL;
    char whole[1024];
    if (!client) return listing_fail(listing, NULL, RT_OK);
    snprintf(whole, sizeof(whole), "%.900s%s", node->options.config->root, listing->path);
    if (for_names)
        meta_client_children(client, &listing->op, rt_bytes_of(whole), NULL, names_got);
    else
        meta_client_get(client, &listing->op, rt_bytes_of(whole), NULL, metadata_got);
}

// Returns true if the next ledger can be handled at once.
static bool ledger_take(struct listing *listing) {
    uint64_t place = listing->seen++;
    if (place < listing->first || place >= listing->end) return true;
    if (listing->with_metadata) {
        ask(listing, false);
        return false;
    }
    ledger_add(listing, listing->ledger, (struct rt_bytes){0});
    return chunk_send(listing);
}

static void listing_go(struct listing *listing) {
    while (listing->seen < listing->end && !rt_http_peer_is_gone(listing->request)) {
        switch (bookie_ledger_walk_next(&listing->walk, listing->path, &listing->ledger)) {
        case BOOKIE_LEDGER_WALK_OVER: return listing_end(listing);
        case BOOKIE_LEDGER_WALK_NAMES: return ask(listing, true);
        case BOOKIE_LEDGER_WALK_LEDGER:
            if (!ledger_take(listing)) return;
            break;
        }
    }
    listing_end(listing);
}

// As in BookKeeper, `page` counts from 1 and only works with print_metadata.
void bookie_admin_list_ledgers(struct rt_http_request *request) {
    const char *metadata = rt_http_query(request, "print_metadata");
    const char *page = rt_http_query(request, "page");
    struct listing *listing = rt_arena_zero(rt_http_arena(request), 1, sizeof(*listing));
    listing->request = request;
    listing->drain.drained = on_drained;
    listing->with_metadata = metadata && strcmp(metadata, "true") == 0;
    listing->end = UINT64_MAX;
    if (page && listing->with_metadata) {
        char *rest;
        unsigned long number = strtoul(page, &rest, 10);
        if (*rest || page[0] < '1' || page[0] > '9' || number > UINT32_MAX)
            return rt_http_reply_reason(request, 400, "page must be a number from 1 on");
        listing->first = (number - 1) * PAGE_LEDGERS;
        listing->end = listing->first + PAGE_LEDGERS;
    }
    ask(listing, true);
}

// ONE LEDGER

struct ledger_call {
    struct rt_http_request *request;
    struct meta_client_op op;
    int64_t ledger;
    bool is_long;  // some ledger managers use the long path for all ids
    meta_client_done_fn *done;
};

static void ledger_call_send(struct ledger_call *ledger_call) {
    char name[PROTO_LEDGER_PATH_SIZE];
    struct meta_client *client = bookie_admin_metadata(ledger_call->request);
    if (!client) return;
    if (ledger_call->is_long)
        proto_ledger_path_in(ledger_call->ledger, true, name);
    else
        proto_ledger_path(ledger_call->ledger, name);
    struct rt_bytes path = bookie_admin_path(ledger_call->request, name);
    if (strcmp(rt_http_method(ledger_call->request), "DELETE") == 0)
        meta_client_delete(client, &ledger_call->op, path, -1, ledger_call->done);
    else
        meta_client_get(client, &ledger_call->op, path, NULL, ledger_call->done);
}

// Returns true if the request was answered, or is repeated with the ledger's long path.
static bool ledger_call_failed(struct ledger_call *ledger_call, rt_err err) {
    if (bookie_admin_is_refused(ledger_call->request, &ledger_call->op, err)) return true;
    if (!err) return false;
    if (ledger_call->is_long) {
        const char *reason = rt_arena_print(rt_http_arena(ledger_call->request),
                                            "there is no ledger %" PRId64, ledger_call->ledger);
        rt_http_reply_reason(ledger_call->request, 404, reason);
        return true;
    }
    ledger_call->is_long = true;
    ledger_call_send(ledger_call);
    return true;
}

static void ledger_call_start(struct rt_http_request *request, meta_client_done_fn *done) {
    const char *text = rt_http_query(request, "ledger_id");
    char *rest = NULL;
    if (!text) return rt_http_reply_reason(request, 404, "the parameter ledger_id=ID is missing");
    struct ledger_call *ledger_call =
        rt_arena_zero(rt_http_arena(request), 1, sizeof(*ledger_call));
    unsigned long long ledger = strtoull(text, &rest, 10);
    if (text[0] < '0' || text[0] > '9' || *rest || ledger > INT64_MAX || strlen(text) > 19)
        return rt_http_reply_reason(request, 400, "ledger_id must be a number from 0 on");
    ledger_call->request = request;
    ledger_call->ledger = (int64_t)ledger;
    ledger_call->done = done;
    ledger_call_send(ledger_call);
}

static void ledger_metadata_read(struct meta_client_op *op, rt_err err,
                                 const struct proto_zk_reply *reply) {
    struct ledger_call *ledger_call = rt_container_of(op, struct ledger_call, op);
    struct rt_why why = {{0}};
    struct rt_buf text = {0};
    char id[24];
    if (ledger_call_failed(ledger_call, err)) return;
    if (metadata_text(ledger_call->request, reply->body.data, &text, &why)) {
        rt_http_reply_reason(ledger_call->request, 500, why.text);
    } else {
        snprintf(id, sizeof(id), "%" PRId64, ledger_call->ledger);
        json_t *json = json_object();
        rt_json_set_text(json, id, rt_buf_bytes(&text));
        bookie_admin_reply(ledger_call->request, json);
    }
    rt_buf_fini(&text);
}

void bookie_admin_ledger_metadata(struct rt_http_request *request) {
    ledger_call_start(request, ledger_metadata_read);
}

// Bookies delete the entries at their next garbage collection.
static void ledger_deleted(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct ledger_call *ledger_call = rt_container_of(op, struct ledger_call, op);
    (void)reply;
    if (ledger_call_failed(ledger_call, err)) return;
    bookie_admin_reply_string(ledger_call->request,
                              rt_arena_print(rt_http_arena(ledger_call->request),
                                             "Deleted ledger: %" PRId64, ledger_call->ledger));
}

void bookie_admin_delete_ledger(struct rt_http_request *request) {
    if (bookie_admin_may_change(request)) ledger_call_start(request, ledger_deleted);
}
