// LIST_UNDER_REPLICATED_LEDGER: the ledgers that auto-recovery has marked because copies are
// missing. Their marks are the leaves of a tree in the metadata service
// (proto/bookkeeper/underreplication.h), which is read one node at a time.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/integrity/ledger_tree.h"
#include "bookie/server/node/admin.h"
#include "proto/bookkeeper/underreplication.h"

#define MARKS_PATH "/underreplication/ledgers"

// Allocated in the request's arena, like the nodes that are still to be read.
struct marks {
    struct rt_http_request *request;
    struct meta_client_op op;
    struct mark_node {
        struct mark_node *next;
        const char *below;
        int64_t ledger;  // -1: a node above marks
    } * nodes;
    const char *missing, *excluded;  // only ledgers with, or without, a missing copy on this bookie
    bool with_bookies, has_member;
    struct rt_buf out;
};

static void node_read_next(struct marks *marks);

static void list_reply_send(struct marks *marks) {
    struct rt_http_request *request = marks->request;
    struct rt_buf out = marks->out;
    rt_buf_print(&out, marks->with_bookies ? "\n}" : " ]");
    if (marks->has_member)
        rt_http_reply(request, 200, "application/json", rt_buf_bytes(&out));
    else
        rt_http_reply(request, 404, "text/plain; charset=utf-8",
                      RT_BYTES_LITERAL("No under replicated ledgers found"));
    rt_buf_fini(&out);
}

static bool mark_lists_bookie(const struct proto_underreplicated *mark, const char *bookie) {
    for (size_t i = 0; i < mark->bookie_count; i++)
        if (rt_bytes_equal(mark->bookies[i], rt_bytes_of(bookie))) return true;
    return false;
}

static void mark_print(struct marks *marks, int64_t ledger,
                       const struct proto_underreplicated *mark) {
    struct rt_buf *out = &marks->out;
    const char *comma = marks->has_member ? "," : "";
    marks->has_member = true;
    if (!marks->with_bookies) {
        rt_buf_print(out, "%s %" PRId64, comma, ledger);
        return;
    }
    rt_buf_print(out, "%s\n  \"%" PRId64 "\" : [ ", comma, ledger);
    for (size_t i = 0; i < mark->bookie_count; i++) {
        rt_buf_print(out, i > 0 ? ", " : "");
        rt_json_print_string(mark->bookies[i], out);
    }
    rt_buf_print(out, " ]");
}

// Lists the ledger if its mark passes the filters. A ledger with a damaged mark is always listed,
// because it may lack copies on any bookie.
static void mark_print_if_matching(struct marks *marks, int64_t ledger, struct rt_bytes data) {
    struct proto_underreplicated mark = {0};
    struct rt_arena arena = {0};
    bool is_damaged = proto_underreplicated_decode(data, &arena, &mark, NULL) != RT_OK;
    if (is_damaged) mark = (struct proto_underreplicated){0};
    bool is_wanted = (!marks->missing || mark_lists_bookie(&mark, marks->missing)) &&
                     (!marks->excluded || !mark_lists_bookie(&mark, marks->excluded));
    if (is_damaged || is_wanted) mark_print(marks, ledger, &mark);
    rt_arena_fini(&arena);
}

// Prepends the children, sorted by name, to the nodes that are still to be read.
static void children_add(struct marks *marks, const char *below,
                         const struct proto_zk_strings *found) {
    struct rt_arena *arena = rt_http_arena(marks->request);
    const char **sorted = rt_arena_zero(arena, found->count + 1, sizeof(*sorted));
    for (size_t i = 0; i < found->count; i++) sorted[i] = rt_arena_text(arena, found->items[i]);
    bookie_ledger_names_sort(sorted, found->count);
    for (size_t i = found->count; i-- > 0;) {
        struct mark_node *node = rt_arena_zero(arena, 1, sizeof(*node));
        node->below = rt_arena_print(arena, "%s/%s", below, sorted[i]);
        if (!proto_underreplicated_name_parse(rt_bytes_of(sorted[i]), &node->ledger))
            node->ledger = -1;
        node->next = marks->nodes;
        marks->nodes = node;
    }
}

// A node that was deleted meanwhile is left out.
static void on_node_read(struct meta_client_op *op, rt_err err,
                         const struct proto_zk_reply *reply) {
    struct marks *marks = rt_container_of(op, struct marks, op);
    struct mark_node *node = marks->nodes;
    struct rt_buf out = marks->out;
    if (bookie_admin_is_refused(marks->request, op, err)) {
        rt_buf_fini(&out);
        return;
    }
    marks->nodes = node->next;
    if (!err && node->ledger < 0) children_add(marks, node->below, &reply->body.names);
    if (!err && node->ledger >= 0) mark_print_if_matching(marks, node->ledger, reply->body.data);
    node_read_next(marks);
}

static void node_read_next(struct marks *marks) {
    const struct mark_node *node = marks->nodes;
    struct rt_buf out = marks->out;
    if (!node) return list_reply_send(marks);
    struct meta_client *client = bookie_admin_metadata(marks->request);
    if (!client) {
        rt_buf_fini(&out);
        return;
    }
    struct rt_bytes path = bookie_admin_path(marks->request, node->below);
    if (node->ledger < 0)
        meta_client_children(client, &marks->op, path, NULL, on_node_read);
    else
        meta_client_get(client, &marks->op, path, NULL, on_node_read);
}

void bookie_admin_list_marks(struct rt_http_request *request) {
    struct marks *marks = rt_arena_zero(rt_http_arena(request), 1, sizeof(*marks));
    marks->request = request;
    marks->missing = rt_http_query(request, "missingreplica");
    marks->excluded = rt_http_query(request, "excludingmissingreplica");
    marks->with_bookies = rt_http_query(request, "printmissingreplica");
    marks->nodes = rt_arena_zero(rt_http_arena(request), 1, sizeof(struct mark_node));
    *marks->nodes = (struct mark_node){.below = MARKS_PATH, .ledger = -1};
    rt_buf_print(&marks->out, marks->with_bookies ? "{" : "[");
    node_read_next(marks);
}
