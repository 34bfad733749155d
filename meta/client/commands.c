// Shorthands of meta_client_send() for common operations.
#include <inttypes.h>

#include "meta/client/client.h"
#include "proto/zookeeper/zookeeper_path.h"

static const struct proto_zk_acl open_acl[] = {
    {.perms = PROTO_ZK_PERM_ALL,
     .id = {.scheme = {(const uint8_t *)"world", 5}, .id = {(const uint8_t *)"anyone", 6}}}};

void meta_client_create(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                        struct rt_bytes data, int32_t flags, const struct proto_zk_acls *acl,
                        meta_client_done_fn *done) {
    struct proto_zk_request request = {.op = {.opcode = PROTO_ZK_OP_CREATE2,
                                              .create = {.path = path,
                                                         .data = data,
                                                         .acl = {.items = open_acl, .count = 1},
                                                         .flags = flags}}};
    if (acl) request.op.create.acl = *acl;
    if (flags == PROTO_ZK_MODE_CONTAINER) request.op.opcode = PROTO_ZK_OP_CREATE_CONTAINER;
    meta_client_send(client, op, &request, NULL, done);
}

void meta_client_delete(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                        int32_t version, meta_client_done_fn *done) {
    struct proto_zk_request request = {
        .op = {.opcode = PROTO_ZK_OP_DELETE, .versioned = {.path = path, .version = version}}};
    meta_client_send(client, op, &request, NULL, done);
}

void meta_client_set(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                     struct rt_bytes data, int32_t version, meta_client_done_fn *done) {
    struct proto_zk_request request = {
        .op = {.opcode = PROTO_ZK_OP_SET_DATA,
               .set_data = {.path = path, .data = data, .version = version}}};
    meta_client_send(client, op, &request, NULL, done);
}

static void read_send(struct meta_client *client, struct meta_client_op *op, int32_t opcode,
                      struct rt_bytes path, struct meta_client_watch *watch,
                      meta_client_done_fn *done) {
    struct proto_zk_request request = {.op = {.opcode = opcode, .read = {.path = path}}};
    meta_client_send(client, op, &request, watch, done);
}

void meta_client_get(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                     struct meta_client_watch *watch, meta_client_done_fn *done) {
    read_send(client, op, PROTO_ZK_OP_GET_DATA, path, watch, done);
}

void meta_client_exists(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                        struct meta_client_watch *watch, meta_client_done_fn *done) {
    read_send(client, op, PROTO_ZK_OP_EXISTS, path, watch, done);
}

void meta_client_children(struct meta_client *client, struct meta_client_op *op,
                          struct rt_bytes path, struct meta_client_watch *watch,
                          meta_client_done_fn *done) {
    read_send(client, op, PROTO_ZK_OP_GET_CHILDREN2, path, watch, done);
}

void meta_client_children_page(struct meta_client *client, struct meta_client_op *op,
                               struct rt_bytes path, struct rt_bytes after, int32_t bytes,
                               struct meta_client_watch *watch, meta_client_done_fn *done) {
    struct proto_zk_request request = {
        .op = {.opcode = PROTO_ZK_OP_GET_CHILDREN2,
               .read = {.path = path, .page = {.after = after, .bytes = bytes}}}};
    meta_client_send(client, op, &request, watch, done);
}

void meta_client_sync(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                      meta_client_done_fn *done) {
    struct proto_zk_request request = {.op = {.opcode = PROTO_ZK_OP_SYNC, .path = path}};
    meta_client_send(client, op, &request, NULL, done);
}

void meta_client_multi(struct meta_client *client, struct meta_client_op *op,
                       const struct proto_zk_op *ops, size_t count, meta_client_done_fn *done) {
    struct proto_zk_request request = {
        .op = {.opcode = PROTO_ZK_OP_MULTI}, .ops = ops, .op_count = count};
    meta_client_send(client, op, &request, NULL, done);
}

void meta_client_create_guarded(struct meta_client *client, struct meta_client_op *op,
                                struct rt_bytes path, struct rt_bytes data, struct rt_bytes guard,
                                int32_t version, meta_client_done_fn *done) {
    const struct proto_zk_op ops[] = {
        {.opcode = PROTO_ZK_OP_CHECK, .versioned = {guard, version}},
        {.opcode = PROTO_ZK_OP_CREATE,
         .create = {.path = path, .data = data, .acl = {.items = open_acl, .count = 1}}}};
    meta_client_multi(client, op, ops, sizeof(ops) / sizeof(ops[0]), done);
}

void meta_client_put_nodes(struct meta_client *client, struct meta_client_op *op,
                           const struct proto_zk_op *ops, size_t count, meta_client_done_fn *done) {
    struct proto_zk_request request = {
        .op = {.opcode = PROTO_ZK_OP_PUT_NODES}, .ops = ops, .op_count = count};
    meta_client_send(client, op, &request, NULL, done);
}

// ZooKeeper can compare only versions. But the name of a sequential node ends with the number of
// creations before it. So one is created, and deleted by the name that it has to get.
void meta_client_delete_sole(struct meta_client *client, struct meta_client_op *op,
                             struct rt_bytes path, int32_t version, int32_t creates,
                             meta_client_done_fn *done) {
    struct rt_bytes parent = proto_zk_path_parent(path);
    struct rt_buf name = {0};
    rt_buf_print(&name, "%.*s/removal-", (int)(parent.size > 1 ? parent.size : 0),
                 (const char *)parent.data);
    size_t size = name.size;
    rt_buf_print(&name, "%010" PRId32, creates);
    const struct proto_zk_op ops[] = {
        {.opcode = PROTO_ZK_OP_CREATE,
         .create = {.path = RT_BYTES(name.data, size),
                    .acl = {.items = open_acl, .count = 1},
                    .flags = PROTO_ZK_MODE_PERSISTENT_SEQUENTIAL}},
        {.opcode = PROTO_ZK_OP_DELETE, .versioned = {rt_buf_bytes(&name), -1}},
        {.opcode = PROTO_ZK_OP_DELETE, .versioned = {path, version}}};
    meta_client_multi(client, op, ops, sizeof(ops) / sizeof(ops[0]), done);
    rt_buf_fini(&name);
}

void meta_client_add_watch(struct meta_client *client, struct meta_client_op *op,
                           struct rt_bytes path, int32_t mode, struct meta_client_watch *watch,
                           meta_client_done_fn *done) {
    struct proto_zk_request request = {
        .op = {.opcode = PROTO_ZK_OP_ADD_WATCH, .watch = {.path = path, .type = mode}}};
    meta_client_send(client, op, &request, watch, done);
}
