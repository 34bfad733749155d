// Creating, writing and deleting records.
#include <assert.h>
#include <string.h>

#include "meta/client/records_commit.h"
#include "meta/client/records_internal.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/log.h"

enum { ROUNDS_MAX = 1000 };  // attempts to delete a record while others are created beside it

// LOST REPLIES: the stored record shows whether the change was made. For a create, `version` is -1.

static void record_create_send(struct meta_record_request *request);

static void on_read_back_reply(struct meta_record_request *request, int32_t zk_err,
                               const struct proto_zk_reply *reply) {
    bool is_create = request->version < 0;
    if (zk_err == PROTO_ZK_ERR_NONODE && is_create)
        return meta_request_go(request, record_create_send);
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    if (request->is_too_big && reply->body.stat.version <= request->version)
        return meta_request_end(request, RT_ETOOBIG);
    if (reply->body.stat.version != request->version + 1 ||
        (request->made_zxid && reply->body.stat.czxid != request->made_zxid) ||
        (request->is_ephemeral && !meta_request_owns(request, &reply->body.stat)) ||
        !rt_bytes_equal(reply->body.data, rt_buf_bytes(&request->data)))
        return meta_request_end(request, is_create ? RT_EEXIST : RT_EAGAIN);
    request->version++;
    request->made_zxid = reply->body.stat.czxid;
    meta_request_end(request, RT_OK);
}

static void read_back_send(struct meta_record_request *request) {
    request->answered = on_read_back_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_get(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path), NULL,
                    meta_retry_op_replied);
}

static void on_sync_reply(struct meta_record_request *request, int32_t zk_err,
                          const struct proto_zk_reply *reply) {
    (void)reply;
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    meta_request_go(request, read_back_send);
}

// Checks whether the change was made before reporting RT_ETOOBIG, which callers take to mean that
// it was not. An earlier attempt may have reached a server that accepted it.
static void sync_send(struct meta_record_request *request) {
    request->answered = on_sync_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_sync(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                     meta_retry_op_replied);
}

// CREATING: tries the record first. If its parent is missing, creates the parents from the top,
// then the record again.

static void parent_create_send(struct meta_record_request *request);

static void create_send(struct meta_record_request *request, struct rt_bytes path,
                        struct rt_bytes data, int32_t mode) {
    struct meta_retry_op *retry = &request->retry;
    if (!meta_retry_op_has_client(retry)) return;
    if (!request->guard_size)
        return meta_client_create(retry->client, &retry->op, path, data, mode, NULL,
                                  meta_retry_op_replied);
    meta_client_create_guarded(retry->client, &retry->op, path, data,
                               RT_BYTES(request->path.data, request->guard_size),
                               request->guard_version, meta_retry_op_replied);
}

static void on_parent_reply(struct meta_record_request *request, int32_t zk_err,
                            const struct proto_zk_reply *reply) {
    (void)reply;
    if (zk_err && zk_err != PROTO_ZK_ERR_NODEEXISTS)
        return meta_request_end(request, meta_err_from_zk(zk_err));
    const uint8_t *rest = request->path.data + request->parent_size + 1;
    const uint8_t *next = memchr(rest, '/', request->path.size - request->parent_size - 1);
    if (!next) return meta_request_go(request, record_create_send);
    request->parent_size = (size_t)(next - request->path.data);
    meta_request_go(request, parent_create_send);
}

static void parent_create_send(struct meta_record_request *request) {
    request->answered = on_parent_reply;
    create_send(request, RT_BYTES(request->path.data, request->parent_size), RT_BYTES(NULL, 0), 0);
}

static void on_create_reply(struct meta_record_request *request, int32_t zk_err,
                            const struct proto_zk_reply *reply) {
    if (zk_err == PROTO_ZK_ERR_NODEEXISTS && request->retry.is_uncertain)
        return meta_request_go(request, read_back_send);
    if (zk_err == PROTO_ZK_ERR_NONODE) {
        const uint8_t *next = memchr(request->path.data + 1, '/', request->path.size - 1);
        if (!next || request->needs_parent) return meta_request_end(request, RT_ENOTFOUND);
        request->parent_size = (size_t)(next - request->path.data);
        return meta_request_go(request, parent_create_send);
    }
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    if (request->guard_size) return meta_request_end(request, RT_OK);
    request->version = reply->body.stat.version;
    request->made_zxid = reply->body.stat.czxid;
    meta_request_end(request, RT_OK);
}

static void record_create_send(struct meta_record_request *request) {
    request->answered = on_create_reply;
    create_send(request, rt_buf_bytes(&request->path), rt_buf_bytes(&request->data),
                request->is_ephemeral ? PROTO_ZK_MODE_EPHEMERAL : 0);
}

// Stores empty data as "". NULL is a different value, on which Pulsar's brokers fail.
static void data_keep(struct meta_record_request *request, struct rt_bytes data) {
    rt_buf_reserve(&request->data, data.size + 1);
    rt_buf_append(&request->data, data);
}

static void create_start(struct meta_records *records, struct meta_record_op *op,
                         const struct meta_record_arguments *arguments, bool is_ephemeral) {
    assert(arguments->path.size > 1 && arguments->path.data[0] == '/');
    struct meta_record_request *request =
        meta_request_new(records, op, arguments->path, arguments->done);
    data_keep(request, arguments->data);
    request->version = -1;
    request->verify = sync_send;
    request->is_ephemeral = is_ephemeral;
    request->needs_parent = arguments->needs_parent;
    request->guard_size = arguments->guard_size;
    request->guard_version = arguments->version;
    meta_request_go(request, record_create_send);
}

void meta_record_create(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, struct rt_bytes data, meta_record_done_fn *done) {
    const struct meta_record_arguments arguments = {META_RECORD_CREATE, path, data, .done = done};
    if (meta_records_mount_start(records, op, &arguments)) return;
    create_start(records, op, &arguments, false);
}

void meta_record_create_child(struct meta_records *records, struct meta_record_op *op,
                              struct rt_bytes path, struct rt_bytes data,
                              meta_record_done_fn *done) {
    const struct meta_record_arguments arguments = {META_RECORD_CREATE, path, data, .done = done,
                                                    .needs_parent = true};
    create_start(records, op, &arguments, false);
}

void meta_record_create_ephemeral(struct meta_records *records, struct meta_record_op *op,
                                  struct rt_bytes path, struct rt_bytes data,
                                  meta_record_done_fn *done) {
    const struct meta_record_arguments arguments = {META_RECORD_CREATE, path, data, .done = done};
    create_start(records, op, &arguments, true);
}

// WRITING AND DELETING. ZooKeeper compares only versions, which restart at 0 when a record is
// recreated. So a change with `made_zxid` first checks the record's czxid, and does so again after
// each lost reply. The change follows one round trip later, on the same connection.

static void on_write_reply(struct meta_record_request *request, int32_t zk_err,
                           const struct proto_zk_reply *reply) {
    if (zk_err == PROTO_ZK_ERR_BADVERSION && request->retry.is_uncertain)
        return meta_request_go(request, read_back_send);
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    request->version = reply->body.stat.version;
    request->made_zxid = reply->body.stat.czxid;
    meta_request_end(request, RT_OK);
}

static void write_send(struct meta_record_request *request) {
    request->answered = on_write_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_set(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                    rt_buf_bytes(&request->data), request->version, meta_retry_op_replied);
}

static void on_delete_reply(struct meta_record_request *request, int32_t zk_err,
                            const struct proto_zk_reply *reply) {
    (void)reply;
    bool was_us = zk_err == PROTO_ZK_ERR_NONODE && request->retry.is_uncertain;
    meta_request_end(request, zk_err && !was_us ? meta_err_from_zk(zk_err) : RT_OK);
}

static void delete_send(struct meta_record_request *request) {
    request->answered = on_delete_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_delete(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                       request->version, meta_retry_op_replied);
}

static void on_multi_reply(struct meta_record_request *request, int32_t zk_err,
                           const struct proto_zk_reply *reply) {
    (void)reply;
    meta_request_end(request, zk_err ? meta_err_from_zk(zk_err) : RT_OK);
}

// Checks the version in a transaction. The leader answers that, so no lagging server can confirm an
// old version.
static void version_check_send(struct meta_record_request *request) {
    const struct proto_zk_op check = {
        .opcode = PROTO_ZK_OP_CHECK, .versioned = {rt_buf_bytes(&request->path), request->version}};
    request->answered = on_multi_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_multi(request->retry.client, &request->retry.op, &check, 1, meta_retry_op_replied);
}

// Leaves `step` unchanged, so that a retry of the change repeats this check first.
static void on_zxid_check_reply(struct meta_record_request *request, int32_t zk_err,
                                const struct proto_zk_reply *reply) {
    if (zk_err && request->change == delete_send) return on_delete_reply(request, zk_err, reply);
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    if (reply->body.stat.czxid != request->made_zxid) return meta_request_end(request, RT_EAGAIN);
    request->change(request);
}

static void zxid_check_send(struct meta_record_request *request) {
    request->answered = on_zxid_check_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_exists(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                       NULL, meta_retry_op_replied);
}

void meta_record_change(struct meta_records *records, struct meta_record_op *op,
                        const struct meta_record_arguments *change, meta_record_done_fn *done) {
    struct meta_record_arguments arguments = *change;
    arguments.done = done;
    assert(change->verb >= META_RECORD_CREATE);
    if (meta_records_mount_start(records, op, &arguments)) return;
    if (change->verb == META_RECORD_CREATE) return create_start(records, op, &arguments, false);
    struct meta_record_request *request = meta_request_new(records, op, change->path, done);
    data_keep(request, change->data);
    request->version = change->version;
    request->made_zxid = change->made_zxid;
    request->change = change->verb == META_RECORD_WRITE ? write_send : delete_send;
    if (change->verb == META_RECORD_CHECK) request->change = version_check_send;
    if (change->verb == META_RECORD_WRITE && change->version >= 0) request->verify = sync_send;
    meta_request_go(request, change->made_zxid ? zxid_check_send : request->change);
}

void meta_record_write(struct meta_records *records, struct meta_record_op *op,
                       struct rt_bytes path, struct rt_bytes data, int32_t version,
                       meta_record_done_fn *done) {
    const struct meta_record_arguments write = {META_RECORD_WRITE, path, data, .version = version};
    meta_record_change(records, op, &write, done);
}

void meta_record_delete(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, int32_t version, meta_record_done_fn *done) {
    const struct meta_record_arguments deletion = {META_RECORD_DELETE, path, .version = version};
    meta_record_change(records, op, &deletion, done);
}

// SEVERAL CHANGES AT ONCE

static struct proto_zk_op change_op(const struct meta_record_arguments *change) {
    // The client replaces this ACL if it is configured to protect its records.
    static const struct proto_zk_acl anyone = {
        .perms = PROTO_ZK_PERM_ALL,
        .id = {{(const uint8_t *)"world", 5}, {(const uint8_t *)"anyone", 6}}};
    const struct rt_bytes data = change->data.size ? change->data : RT_BYTES_LITERAL("");
    if (change->verb == META_RECORD_CREATE)
        return (struct proto_zk_op){
            .opcode = PROTO_ZK_OP_CREATE,
            .create = {.path = change->path, .data = data, .acl = {.items = &anyone, .count = 1}}};
    if (change->verb == META_RECORD_WRITE)
        return (struct proto_zk_op){.opcode = PROTO_ZK_OP_SET_DATA,
                                    .set_data = {change->path, data, change->version}};
    return (struct proto_zk_op){.opcode = change->verb == META_RECORD_DELETE ? PROTO_ZK_OP_DELETE
                                                                             : PROTO_ZK_OP_CHECK,
                                .versioned = {change->path, change->version}};
}

static void commit_send(struct meta_record_request *request) {
    request->answered = on_multi_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    struct proto_zk_op *ops = rt_alloc_zero(request->change_count, sizeof(*ops));
    for (size_t i = 0; i < request->change_count; i++) ops[i] = change_op(&request->changes[i]);
    meta_client_multi(request->retry.client, &request->retry.op, ops, request->change_count,
                      meta_retry_op_replied);
    rt_free(ops);
}

void meta_records_commit(struct meta_records *records, struct meta_record_op *op,
                         const struct meta_record_arguments *changes, size_t count,
                         meta_record_done_fn *done) {
    assert(count);
    struct meta_record_request *request = meta_request_new(records, op, changes->path, done);
    request->changes = changes;
    request->change_count = count;
    request->made_zxid = changes->made_zxid;
    request->change = commit_send;
    meta_request_go(request, request->made_zxid ? zxid_check_send : commit_send);
}

// DELETING WHAT WAS READ: counts the children ever created below the parent, then checks that the
// record is still the same one. Deletes it only if no child was created since the count.

static void parent_stat_send(struct meta_record_request *request);

static void on_guarded_delete_reply(struct meta_record_request *request, int32_t zk_err,
                                    const struct proto_zk_reply *reply) {
    (void)reply;
    if (zk_err != PROTO_ZK_ERR_NONODE && zk_err != PROTO_ZK_ERR_BADVERSION)
        return meta_request_end(request, zk_err ? meta_err_from_zk(zk_err) : RT_OK);
    if (++request->rounds < ROUNDS_MAX) return meta_request_go(request, parent_stat_send);
    rt_log_warn("metadata",
                "cannot delete a record, since others are created all the time path=%.*s",
                (int)request->path.size, (const char *)request->path.data);
    meta_request_end(request, RT_EIO);
}

static void guarded_delete_send(struct meta_record_request *request) {
    request->answered = on_guarded_delete_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_delete_sole(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                            request->version, request->creates, meta_retry_op_replied);
}

static void on_recheck_reply(struct meta_record_request *request, int32_t zk_err,
                             const struct proto_zk_reply *reply) {
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    bool is_same = reply->body.stat.czxid == request->made_zxid &&
                   reply->body.stat.version == request->version;
    if (!is_same) return meta_request_end(request, RT_EAGAIN);
    meta_request_go(request, guarded_delete_send);
}

static void recheck_send(struct meta_record_request *request) {
    request->answered = on_recheck_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_exists(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                       NULL, meta_retry_op_replied);
}

static void on_parent_stat_reply(struct meta_record_request *request, int32_t zk_err,
                                 const struct proto_zk_reply *reply) {
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    const struct proto_zk_stat *stat = &reply->body.stat;
    // cversion counts creations and deletions together, so this derives the number of creations.
    request->creates = (int32_t)(((uint32_t)stat->cversion + (uint32_t)stat->children) / 2);
    meta_request_go(request, recheck_send);
}

static void parent_stat_send(struct meta_record_request *request) {
    request->answered = on_parent_stat_reply;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_exists(request->retry.client, &request->retry.op,
                       proto_zk_path_parent(rt_buf_bytes(&request->path)), NULL,
                       meta_retry_op_replied);
}

// Deletes a record that this session owns without counting the parent's children: it stays until
// the session ends or this process deletes it. After a lost reply the path may hold another record,
// so a retry does count them.
static void own_ephemeral_delete_begin(struct meta_record_request *request) {
    if (!meta_retry_op_has_client(&request->retry)) return;
    bool is_own = request->session == meta_client_session_id(request->retry.client);
    if (request->retry.is_uncertain || !is_own) return meta_request_go(request, parent_stat_send);
    delete_send(request);
}

void meta_record_delete_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, meta_record_done_fn *done) {
    const struct meta_record_op read = *op;
    struct meta_record_request *request = meta_request_new(records, op, path, done);
    request->version = read.version;
    request->session = read.session;
    request->made_zxid = read.made_zxid;
    meta_request_go(request, own_ephemeral_delete_begin);
}

struct own_deletion {
    struct meta_record_op op;
    struct meta_records *records;
    struct rt_buf path;
};

static void on_own_record_deletion_done(struct meta_record_op *op, rt_err err) {
    struct own_deletion *self = rt_container_of(op, struct own_deletion, op);
    (void)err;
    rt_buf_fini(&self->path);
    rt_free(self);
}

static void on_own_record_stat(struct meta_record_op *op, rt_err err) {
    struct own_deletion *self = rt_container_of(op, struct own_deletion, op);
    if (err || !op->is_own) return on_own_record_deletion_done(op, err);
    meta_record_delete_read(self->records, op, rt_buf_bytes(&self->path),
                            on_own_record_deletion_done);
}

void meta_records_delete_own(struct meta_records *records, struct rt_bytes path) {
    struct own_deletion *self = RT_NEW(struct own_deletion);
    self->records = records;
    rt_buf_append(&self->path, path);
    meta_record_stat(records, &self->op, rt_buf_bytes(&self->path), on_own_record_stat);
}
