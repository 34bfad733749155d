#include "broker/backup/tree.h"

#include <assert.h>

#include "broker/backup/records.h"
#include "broker/storage/backup/snapshot.h"
#include "meta/client/records_mount.h"

enum { READS_MAX = 64, PAGE_BYTES = 256 << 10 };

// Most nodes have the same ACL, so each distinct ACL is stored once.
struct backup_acl {
    struct backup_acl *next;
    struct proto_zk_acls list;
};

// The requests for one node: its data and its ACL together, then perhaps the pages of its children.
struct reading {
    struct backup_tree *tree;
    struct backup_node *node;
    struct meta_client_op data, acl;
    unsigned pending;
    bool lists;
};

static struct rt_bytes path_of(const struct backup_node *node) {
    return RT_BYTES(node->path, node->path_size);
}

static void fail(struct backup_tree *tree, rt_err err) {
    if (tree->is_over) return;
    tree->is_over = true;
    tree->changed(tree, err);
}

// Returns whether the request has found its node.
static bool reply_check(struct reading *reading, const struct meta_client_op *op, rt_err err) {
    struct backup_tree *tree = reading->tree;
    if (tree->is_over || (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE)) return false;
    if (err)
        fail(tree,
             rt_why_set(&tree->why, err, "reading the metadata at %s: %s", reading->node->path,
                        op->zk_err ? proto_zk_err_text(op->zk_err) : rt_err_text(err)));
    return !err;
}

// NODES

struct backup_node *backup_tree_find(const struct backup_tree *tree, const char *path) {
    struct backup_node *node;
    HASH_FIND(hh, tree->nodes, path, strlen(path), node);
    return node && node->exists ? node : NULL;
}

// Returns whether the copy needs this node. Below the ledgers' root it needs only the ledgers; the
// records of bookies may have other access rights.
static bool is_needed(const struct backup_tree *tree, struct rt_bytes path) {
    const struct rt_bytes root = rt_bytes_of(tree->ledgers_root);
    if (path.size <= root.size || !meta_path_is_within(path, root))
        return !meta_path_is_within(path, RT_BYTES_LITERAL("/zookeeper"));
    uint8_t first = path.data[root.size + 1];
    return first == 'L' || (first >= '0' && first <= '9');
}

static bool is_backup_record(struct rt_bytes path) {
    return meta_path_is_within(path, RT_BYTES_LITERAL(BACKUP_RECORDS));
}

static void read_queue(struct backup_tree *tree, struct rt_bytes path, bool needs_list) {
    bool is_own = is_backup_record(path);
    struct backup_node *node;
    if (!is_needed(tree, path)) return;
    HASH_FIND(hh, tree->nodes, path.data, path.size, node);
    if (!node) {
        node = rt_alloc_zero(1, sizeof(*node) + path.size + 1);
        memcpy(node->path, path.data, node->path_size = path.size);
        rt_list_init(&node->wanted);
        rt_list_init(&node->noted);
        rt_list_init(&node->change);
        HASH_ADD_KEYPTR(hh, tree->nodes, node->path, path.size, node);
        if (is_own || rt_bytes_starts_with(path, RT_BYTES_LITERAL(BACKUP_BROKERS)))
            rt_list_push_back(&tree->noted, &node->noted);
    }
    tree->unlisted += needs_list && !node->needs_list;
    node->needs_list |= needs_list;
    if (rt_list_is_linked(&node->wanted)) return;
    rt_list_push_back(tree->is_frozen && !is_own ? &tree->postponed : &tree->wanted, &node->wanted);
}

static void node_free_if_gone(struct backup_tree *tree, struct backup_node *node) {
    if (node->exists || node->reads || rt_list_is_linked(&node->wanted) ||
        rt_list_is_linked(&node->change))
        return;
    HASH_DEL(tree->nodes, node);
    rt_list_remove(&node->noted);
    rt_buf_fini(&node->data);
    rt_free(node->answer);
    rt_free(node);
}

static void change_record(struct backup_tree *tree, struct backup_node *node) {
    if (tree->collects_changes && node->exists && !node->stat.ephemeral_owner &&
        !rt_list_is_linked(&node->change) && !is_backup_record(path_of(node)))
        rt_list_push_back(&tree->changes, &node->change);
}

void backup_tree_forget_changes(struct backup_tree *tree) {
    struct rt_list *link;
    while ((link = rt_list_pop_front(&tree->changes)))
        node_free_if_gone(tree, rt_container_of(link, struct backup_node, change));
}

static bool acls_are_equal(const struct proto_zk_acls *a, const struct proto_zk_acls *b) {
    if (a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++) {
        const struct proto_zk_acl *x = &a->items[i], *y = &b->items[i];
        if (x->perms != y->perms || !rt_bytes_equal(x->id.scheme, y->id.scheme) ||
            !rt_bytes_equal(x->id.id, y->id.id))
            return false;
    }
    return true;
}

static const struct proto_zk_acls *acl_intern(struct backup_tree *tree,
                                              const struct proto_zk_acls *list) {
    struct rt_arena *arena = &tree->acl_arena;
    for (const struct backup_acl *known = tree->acls; known; known = known->next) {
        if (acls_are_equal(&known->list, list)) return &known->list;
    }
    struct backup_acl *added = rt_arena_alloc(arena, sizeof(*added));
    *added = (struct backup_acl){tree->acls, backup_acl_copy(list, arena)};
    tree->acls = added;
    return &added->list;
}

// READING

static void queued_reads_begin(struct backup_tree *tree);

static void reading_drop(struct reading *reading) {
    struct backup_tree *tree = reading->tree;
    struct backup_node *node = reading->node;
    if (--reading->pending) return;
    tree->unlisted -= reading->lists;
    tree->reads--;
    rt_free(reading);
    node->reads--;
    node_free_if_gone(tree, node);
    if (tree->is_over) return;
    tree->is_listed = tree->unlisted == 0;
    queued_reads_begin(tree);
    if (!tree->reads) tree->changed(tree, RT_OK);
}

static void children_page_request(struct reading *reading, struct rt_bytes after);

static void on_children_page_read(struct meta_client_op *op, rt_err err,
                                  const struct proto_zk_reply *reply) {
    struct reading *reading = rt_container_of(op, struct reading, data);
    const struct backup_node *node = reading->node;
    if (!reply_check(reading, op, err)) return reading_drop(reading);
    const struct proto_zk_strings *names = &reply->body.names;
    struct rt_buf path = {0};
    for (size_t i = 0; i < names->count; i++) {
        rt_buf_clear(&path);
        rt_buf_print(&path, "%s/", node->path_size == 1 ? "" : node->path);
        rt_buf_append(&path, names->items[i]);
        read_queue(reading->tree, rt_buf_bytes(&path), true);
    }
    rt_buf_fini(&path);
    if (reply->body.has_more && names->count)
        children_page_request(reading, names->items[names->count - 1]);
    reading_drop(reading);
}

static void children_page_request(struct reading *reading, struct rt_bytes after) {
    reading->pending++;
    meta_client_children_page(reading->tree->client, &reading->data, path_of(reading->node), after,
                              PAGE_BYTES, NULL, on_children_page_read);
}

static void on_node_data_read(struct meta_client_op *op, rt_err err,
                              const struct proto_zk_reply *reply) {
    struct reading *reading = rt_container_of(op, struct reading, data);
    struct backup_node *node = reading->node;
    if (reading->tree->is_over) return reading_drop(reading);
    change_record(reading->tree, node);
    node->exists = reply_check(reading, op, err);
    if (!node->exists) return reading_drop(reading);
    node->stat = reply->body.stat;
    change_record(reading->tree, node);
    rt_free(node->answer);
    node->answer = NULL;
    // Allocates the exact size, because a buffer's usual growth would far exceed most records.
    node->data.size = node->data.capacity = reply->body.data.size;
    node->data.data = rt_realloc(node->data.data, node->data.size + 1);
    if (node->data.size) memcpy(node->data.data, reply->body.data.data, node->data.size);
    if (reading->lists && node->stat.children) children_page_request(reading, (struct rt_bytes){0});
    reading_drop(reading);
}

static void on_node_acl_read(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    struct reading *reading = rt_container_of(op, struct reading, acl);
    if (reply_check(reading, op, err))
        reading->node->acl = acl_intern(reading->tree, &reply->body.acl);
    reading_drop(reading);
}

static void node_read_begin(struct backup_tree *tree, struct backup_node *node) {
    struct reading *reading = RT_NEW(struct reading);
    struct rt_bytes path = path_of(node);
    *reading = (struct reading){.tree = tree, .node = node, .lists = node->needs_list};
    node->needs_list = false;
    node->reads++;
    tree->reads++;
    reading->pending = 1;
    meta_client_get(tree->client, &reading->data, path, NULL, on_node_data_read);
    if (meta_path_is_within(path, rt_bytes_of(tree->ledgers_root))) return;
    const struct proto_zk_request request = {.op = {.opcode = PROTO_ZK_OP_GET_ACL, .path = path}};
    reading->pending++;
    meta_client_send(tree->client, &reading->acl, &request, NULL, on_node_acl_read);
}

static void queued_reads_begin(struct backup_tree *tree) {
    struct rt_list *link;
    while (tree->reads < READS_MAX && (link = rt_list_pop_front(&tree->wanted)))
        node_read_begin(tree, rt_container_of(link, struct backup_node, wanted));
}

// CHANGES

// If a node is created or deleted, also rereads its parent, whose counters change without an event.
static void watch_fired(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct backup_tree *tree = rt_container_of(watch, struct backup_tree, watch);
    struct rt_bytes parent = event->path;
    if (tree->is_over || event->type == PROTO_ZK_EVENT_NONE || !parent.size) return;
    read_queue(tree, event->path, false);
    while (parent.size > 1 && parent.data[parent.size - 1] != '/') parent.size--;
    parent.size -= parent.size > 1;
    if (event->type != PROTO_ZK_EVENT_NODE_DATA_CHANGED) read_queue(tree, parent, false);
    queued_reads_begin(tree);
}

static void on_watch_added(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct backup_tree *tree = rt_container_of(op, struct backup_tree, watching);
    (void)reply;
    if (tree->is_over) return;
    if (err)
        return fail(tree,
                    rt_why_set(&tree->why, err, "watching the metadata: %s",
                               op->zk_err ? proto_zk_err_text(op->zk_err) : rt_err_text(err)));
    read_queue(tree, RT_BYTES_LITERAL("/"), true);
    queued_reads_begin(tree);
}

static void on_synced(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct backup_tree *tree = rt_container_of(op, struct backup_tree, syncing);
    (void)reply;
    if (err) fail(tree, rt_why_set(&tree->why, err, "reading the metadata: %s", rt_err_text(err)));
}

static void on_session_state(struct meta_client *client, enum meta_client_state state) {
    struct backup_tree *tree =
        rt_container_of(meta_client_owner(client), struct backup_tree, owner);
    if (state == META_CLIENT_CONNECTING || state == META_CLIENT_CONNECTED || tree->is_over) return;
    fail(tree,
         rt_why_set(&tree->why, RT_ERESET, "the connection to the metadata service was lost"));
}

void backup_tree_freeze(struct backup_tree *tree) {
    assert(tree->is_listed && !tree->reads && !tree->is_frozen);
    tree->is_frozen = true;
}

void backup_tree_put(struct backup_tree *tree, struct rt_bytes path, struct rt_bytes data,
                     const struct proto_zk_stat *stat, const struct proto_zk_acls *acl) {
    struct backup_node *node;
    assert(tree->is_frozen);
    read_queue(tree, path, false);
    HASH_FIND(hh, tree->nodes, path.data, path.size, node);
    if (!node) return;
    node->exists = true;
    node->stat = *stat;
    if (acl->count) node->acl = acl_intern(tree, acl);
    rt_buf_clear(&node->data);
    rt_buf_append(&node->data, data);
}

void backup_tree_thaw(struct backup_tree *tree) {
    tree->is_frozen = false;
    rt_list_splice(&tree->wanted, &tree->postponed);
    queued_reads_begin(tree);
}

// OPENING AND CLOSING

void backup_tree_open(struct backup_tree *tree, struct rt_loop *loop,
                      const struct meta_client_options *options) {
    struct meta_client_options own = *options;
    tree->owner.name = "backup-metadata";
    own.owner = &tree->owner;
    own.on_state = on_session_state;
    rt_list_init(&tree->noted);
    rt_list_init(&tree->changes);
    rt_list_init(&tree->wanted);
    rt_list_init(&tree->postponed);
    tree->watch.fired = watch_fired;
    if (meta_client_open(loop, &own, &tree->client, &tree->why))
        rt_panic("the servers of an open session are malformed: %s", tree->why.text);
    if (tree->syncs)
        meta_client_sync(tree->client, &tree->syncing, RT_BYTES_LITERAL("/"), on_synced);
    meta_client_add_watch(tree->client, &tree->watching, RT_BYTES_LITERAL("/"),
                          PROTO_ZK_ADD_PERSISTENT_RECURSIVE, &tree->watch, on_watch_added);
}

void backup_tree_close(struct backup_tree *tree, struct rt_task *closed) {
    tree->is_over = true;
    meta_client_close(tree->client, closed);
    tree->client = NULL;
}

void backup_tree_fini(struct backup_tree *tree) {
    assert(!tree->client);
    struct backup_node *node = tree->nodes;
    HASH_CLEAR(hh, tree->nodes);
    while (node) {
        struct backup_node *next = node->hh.next;
        rt_buf_fini(&node->data);
        rt_free(node->answer);
        rt_free(node);
        node = next;
    }
    rt_arena_fini(&tree->acl_arena);
}
