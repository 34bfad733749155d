// reconfig: a client changes the members of the cluster. One request runs at a time. The reply is
// the content of /zookeeper/config once the new members are in force on this server.
//
// The leader decides, because it knows which members are alive. Other servers forward the request,
// and learn why it is refused or for which configuration to wait.
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/zk/conn.h"
#include "proto/decimal.h"

#define CONFIG_PATH RT_BYTES_LITERAL("/zookeeper/config")

enum { PORT_MAX = 65535, SILENT_TICKS_MAX = 20 };

// SERVER LINES: server.N=host:peerPort:electionPort[:role][;[clientHost:]clientPort]

// Returns the text before the separator; `rest` becomes the text behind it.
static struct rt_bytes split(struct rt_bytes *rest, char separator, bool *found) {
    struct rt_bytes part = *rest;
    const uint8_t *at = rest->size ? memchr(rest->data, separator, rest->size) : NULL;
    *found = at != NULL;
    if (at) part.size = (size_t)(at - rest->data);
    *rest = rt_bytes_skip(*rest, part.size + (at ? 1 : 0));
    return part;
}

static struct rt_bytes trim(struct rt_bytes text) {
    while (text.size && text.data[0] <= ' ') text = rt_bytes_skip(text, 1);
    while (text.size && text.data[text.size - 1] <= ' ') text.size--;
    return text;
}

static bool id_parse(struct rt_bytes text, uint64_t *id) {
    int64_t number;
    if (!proto_decimal_read(text, &number) || text.data[0] == '-') return false;
    *id = (uint64_t)number;
    return true;
}

static bool is_port(struct rt_bytes text) {
    int64_t port;
    return proto_decimal_read(text, &port) && port > 0 && port <= PORT_MAX;
}

static struct rt_bytes host_take(struct rt_bytes *rest) {
    bool found;
    if (!rest->size || rest->data[0] != '[') return split(rest, ':', &found);
    struct rt_bytes host = split(rest, ']', &found);
    if (!found || !rest->size || rest->data[0] != ':') return (struct rt_bytes){0};
    *rest = rt_bytes_skip(*rest, 1);
    host.size++;  // include the bracket
    return host;
}

static bool host_is_valid(struct rt_bytes host) {
    for (size_t i = 0; i < host.size; i++) {
        if (host.data[i] <= ' ' || host.data[i] == ',' || host.data[i] > '~') return false;
    }
    return host.size > 0;
}

// Prints the client address as in /zookeeper/config, with a host.
static bool client_print(struct rt_bytes text, char *out, size_t size) {
    const char *host = "0.0.0.0";
    int host_size = (int)strlen(host);
    if (!is_port(text)) {
        struct rt_bytes given = host_take(&text);
        if (!host_is_valid(given) || !is_port(text)) return false;
        host = (const char *)given.data;
        host_size = (int)given.size;
    }
    int count = snprintf(out, size, ";%.*s:%.*s", host_size, host, (int)text.size, text.data);
    return count > 0 && (size_t)count < size;
}

static bool address_parse(struct rt_bytes text, char *address, unsigned *roles) {
    bool has_client, found;
    char client[RAFT_ADDRESS_SIZE] = "";
    struct rt_bytes server = split(&text, ';', &has_client);
    if (has_client && !client_print(trim(text), client, sizeof(client))) return false;
    struct rt_bytes host = host_take(&server);
    struct rt_bytes peer = split(&server, ':', &found);
    struct rt_bytes election = split(&server, ':', &found);
    bool is_observer = found && rt_bytes_equal(server, RT_BYTES_LITERAL("observer"));
    bool is_voter = !found || rt_bytes_equal(server, RT_BYTES_LITERAL("participant"));
    if (!host_is_valid(host) || !is_port(peer) || !is_port(election)) return false;
    if (!is_observer && !is_voter) return false;
    *roles = is_observer ? RAFT_LEARNER : RAFT_VOTER;
    int count = snprintf(address, RAFT_ADDRESS_SIZE, "%.*s:%.*s:%.*s:%s%s", (int)host.size,
                         (const char *)host.data, (int)peer.size, (const char *)peer.data,
                         (int)election.size, (const char *)election.data,
                         is_observer ? "observer" : "participant", client);
    return count > 0 && count < RAFT_ADDRESS_SIZE;
}

static bool server_add(struct raft_config *config, struct rt_bytes line) {
    bool found;
    char address[RAFT_ADDRESS_SIZE];
    unsigned roles;
    uint64_t id;
    struct rt_bytes name = trim(split(&line, '=', &found));
    struct rt_bytes prefix = RT_BYTES_LITERAL("server.");
    if (!found || !rt_bytes_starts_with(name, prefix)) return false;
    if (!id_parse(rt_bytes_skip(name, prefix.size), &id) || !id) return false;
    if (!address_parse(trim(line), address, &roles)) return false;
    return raft_config_put(config, id, roles, address) == RT_OK;
}

static bool servers_add(struct raft_config *config, struct rt_bytes text) {
    while (text.size) {
        bool more;
        size_t size = 0;
        while (size < text.size && text.data[size] != ',' && text.data[size] != '\n') size++;
        struct rt_bytes line = RT_BYTES(text.data, size);
        more = size < text.size;
        text = rt_bytes_skip(text, size + (more ? 1 : 0));
        if (trim(line).size && !server_add(config, line)) return false;
    }
    return true;
}

static bool servers_remove(struct raft_config *config, struct rt_bytes text) {
    while (text.size) {
        bool found;
        uint64_t id;
        unsigned kept = 0;
        struct rt_bytes item = trim(split(&text, ',', &found));
        if (!id_parse(item, &id)) return false;
        for (unsigned i = 0; i < config->count; i++) {
            if (config->members[i].id != id) config->members[kept++] = config->members[i];
        }
        config->count = kept;
    }
    return true;
}

// Computes the new configuration. False: the request is invalid.
static bool config_make(const struct proto_zk_op *op, const struct raft_config *now,
                        struct raft_config *to) {
    bool changes = op->reconfig.joining.size || op->reconfig.leaving.size;
    bool replaces = op->reconfig.members.size != 0;
    if (changes == replaces) return false;
    *to = (struct raft_config){0};
    if (replaces) return servers_add(to, op->reconfig.members) && raft_config_is_valid(to);
    *to = *now;
    if (!servers_remove(to, op->reconfig.leaving)) return false;
    return servers_add(to, op->reconfig.joining) && raft_config_is_valid(to);
}

// CHECKS, in the order of docs/protocols/zookeeper.md, 11

static bool is_live(const struct meta_server *server, uint64_t id) {
    struct raft_peer_status peer;
    struct meta_peer_facts facts;
    if (id == server->options.server_id) return true;
    if (!meta_replica_peer_status(server->replica, id, &peer)) return true;  // a new member
    // A member whose connection has closed may be dead, however recent its last answer is.
    return meta_replica_peer_facts(server->replica, id, &facts) &&
           peer.silent_ticks <= SILENT_TICKS_MAX;
}

static bool has_quorum(const struct meta_server *server, const struct raft_config *config) {
    unsigned voters = 0, live = 0;
    for (unsigned i = 0; i < config->count; i++) {
        if (!(config->members[i].roles & RAFT_VOTER)) continue;
        voters++;
        live += is_live(server, config->members[i].id);
    }
    return live > voters / 2;
}

static bool may_write(const struct meta_server *server, const struct meta_command *command) {
    if (command->flags & META_SKIP_ACL) return true;
    const struct meta_znode *node = meta_store_find_now(server->store, CONFIG_PATH);
    return node && (node->acl.size == 0 ||
                    meta_acl_allows(node->acl, PROTO_ZK_PERM_WRITE, &command->request.ids));
}

static int32_t check(const struct meta_server *server, const struct meta_command *command,
                     const struct proto_zk_op *op, struct raft_config *to) {
    const struct raft_config *now = meta_replica_config(server->replica);
    int64_t id = op->reconfig.config_id;
    if (raft_config_is_joint(now)) return PROTO_ZK_ERR_RECONFIGINPROGRESS;
    if (id != -1 && id != (int64_t)now->index) return PROTO_ZK_ERR_BADVERSION;
    if (!config_make(op, now, to)) return PROTO_ZK_ERR_BADARGUMENTS;
    if (!has_quorum(server, to)) return PROTO_ZK_ERR_NEWCONFIGNOQUORUM;
    return may_write(server, command) ? PROTO_ZK_ERR_OK : PROTO_ZK_ERR_NOAUTH;
}

// CHANGING MEMBERS, on the leader

static bool is_same(const struct raft_config *a, const struct raft_config *b) {
    if (a->count != b->count) return false;
    for (unsigned i = 0; i < a->count; i++) {
        const struct raft_member *x = &a->members[i], *y = &b->members[i];
        if (x->id != y->id || x->roles != y->roles || strcmp(x->address, y->address) != 0)
            return false;
    }
    return true;
}

static int32_t change(struct meta_server *server, const struct raft_config *to) {
    struct rt_why why = {0};
    if (is_same(meta_replica_config(server->replica), to)) return PROTO_ZK_ERR_OK;
    rt_err err = meta_replica_change_members(server->replica, to, &why);
    if (!err) return PROTO_ZK_ERR_OK;
    rt_log_warn("meta", "reconfig refused err=%s why=%s", rt_err_name(err), why.text);
    if (err == RT_EAGAIN) return PROTO_ZK_ERR_CONNECTIONLOSS;
    return err == RT_EBUSY ? PROTO_ZK_ERR_RECONFIGINPROGRESS : PROTO_ZK_ERR_BADARGUMENTS;
}

void meta_server_on_members_asked(struct meta_server *server, const struct meta_command *command,
                                  struct meta_members_answer *answer) {
    struct proto_zk_request request = {0};
    struct raft_config to;
    *answer = (struct meta_members_answer){.err = PROTO_ZK_ERR_RECONFIGDISABLED};
    if (!server->options.reconfig_enabled) return;
    rt_arena_clear(&server->arena);
    rt_err err = proto_zk_request_decode(command->request.payload, &server->arena, &request);
    answer->err = PROTO_ZK_ERR_MARSHALLINGERROR;
    if (err || request.op.opcode != PROTO_ZK_OP_RECONFIG) return;
    answer->err = check(server, command, &request.op, &to);
    if (!answer->err) answer->err = change(server, &to);
    answer->index = meta_replica_config(server->replica)->index;
}

// HANDLING THE REQUEST

static void answer(struct meta_server *server, struct meta_pending *pending) {
    struct proto_zk_reply reply = {.header.zxid = (int64_t)meta_server_applied(server)};
    const struct meta_znode *node = meta_store_find_now(server->store, CONFIG_PATH);
    assert(node);  // built-in node
    reply.body.data = node->data;
    meta_znode_stat(node, &reply.body.stat);
    meta_pending_answer(pending, &reply);
}

static void fail(struct meta_server *server, struct meta_pending *pending, int32_t code) {
    struct proto_zk_reply reply = {.header = {0, (int64_t)meta_server_applied(server), code}};
    meta_pending_answer(pending, &reply);
}

static void refuse(struct meta_server *server, int32_t code) {
    struct meta_pending *pending = server->reconfig.pending;
    server->reconfig.is_under_way = false;
    if (!pending) return;  // its connection was closed
    if (code == PROTO_ZK_ERR_CONNECTIONLOSS)
        meta_conn_close(pending->conn, RT_EAGAIN);
    else
        fail(server, pending, code);
}

// Replies if the expected configuration is already in the tree. False: not yet.
static bool answer_if_there(struct meta_server *server) {
    const struct meta_znode *node = meta_store_find_now(server->store, CONFIG_PATH);
    struct proto_zk_stat stat;
    assert(node);  // built-in node
    meta_znode_stat(node, &stat);
    if ((uint64_t)stat.mzxid < server->reconfig.awaits) return false;
    answer(server, server->reconfig.pending);
    return true;
}

void meta_server_on_members_answered(struct meta_server *server, uint64_t ticket,
                                     const struct meta_members_answer *said) {
    struct meta_reconfig *reconfig = &server->reconfig;
    if (!reconfig->is_under_way || ticket != reconfig->ticket) return;  // its client has gone
    reconfig->awaits = said->index;
    if (said->err)
        refuse(server, said->err);
    else
        (void)answer_if_there(server);  // otherwise meta_reconfig_outcome() replies
}

static void ask_leader(struct meta_server *server, struct meta_command *command) {
    struct meta_reconfig *reconfig = &server->reconfig;
    command->origin = server->options.server_id;
    command->ticket = reconfig->ticket = meta_replica_next_ticket(server->replica);
    reconfig->awaits = UINT64_MAX;
    reconfig->is_under_way = true;
    rt_err err = meta_replica_ask_members(server->replica, command);
    if (err) meta_conn_close(reconfig->pending->conn, err);
}

static void change_here(struct meta_server *server, const struct meta_command *command,
                        const struct proto_zk_op *op) {
    struct raft_config to;
    int32_t code = check(server, command, op, &to);
    if (!code && is_same(meta_replica_config(server->replica), &to)) {
        answer(server, server->reconfig.pending);
        return;
    }
    server->reconfig.awaits = 0;  // reply with the next configuration
    server->reconfig.is_under_way = true;
    if (!code) code = change(server, &to);
    if (code) refuse(server, code);  // otherwise meta_reconfig_outcome() replies
}

// Runs in its own turn, because the request may have arrived while the replica was executing a
// step.
static void reconfig_run(struct rt_task *task) {
    struct meta_server *server = rt_container_of(task, struct meta_server, reconfig.task);
    struct meta_pending *pending = server->reconfig.pending;
    struct proto_zk_request request = {0};
    struct meta_replica_status status;
    server->reconfig.is_queued = false;
    meta_server_maybe_gone(server);
    if (!pending) return;  // its connection was closed
    if (server->reconfig.is_under_way) {
        refuse(server, PROTO_ZK_ERR_CONNECTIONLOSS);  // see meta_reconfig_leadership()
        return;
    }
    const struct meta_conn *conn = pending->conn;
    struct meta_command command = {
        .kind = META_REQUEST,
        .flags = server->command_flags,
        .session = conn->session,
        .attachment = conn->attachment,
        .request = {meta_pending_ids(conn, pending), rt_buf_bytes(&pending->bytes)}};
    meta_replica_status(server->replica, &status);
    if (status.raft.role != RAFT_LEADER) {
        ask_leader(server, &command);
        return;
    }
    rt_arena_clear(&server->arena);
    rt_err err = proto_zk_request_decode(command.request.payload, &server->arena, &request);
    assert(!err);  // decoding succeeded on arrival
    change_here(server, &command, &request.op);
}

void meta_reconfig_init(struct meta_server *server) {
    rt_task_init(&server->reconfig.task, reconfig_run, "zookeeper.reconfig");
}

bool meta_conn_reconfig(struct meta_conn *conn, struct meta_pending *pending,
                        const struct meta_asked *asked, const struct proto_zk_request *request,
                        struct rt_bytes payload) {
    struct meta_server *server = conn->server;
    struct meta_replica_status status;
    meta_replica_status(server->replica, &status);
    int32_t code = PROTO_ZK_ERR_OK;
    bool is_busy = server->reconfig.pending || server->reconfig.is_queued;
    (void)request;  // decoded again when it runs
    if (is_busy) code = PROTO_ZK_ERR_RECONFIGINPROGRESS;
    if (status.is_alone) code = PROTO_ZK_ERR_UNIMPLEMENTED;
    if (!server->options.reconfig_enabled) code = PROTO_ZK_ERR_RECONFIGDISABLED;
    if (code) {
        meta_conn_fail(conn, asked, code);
        return true;
    }
    if (!pending) {
        pending = meta_pending_new(conn, asked);
        rt_buf_append(&pending->bytes, payload);
    }
    pending->state = META_PENDING_WAITING;
    meta_pending_bar(pending);
    server->reconfig.pending = pending;
    server->reconfig.is_queued = true;
    rt_defer(server->loop, &server->reconfig.task);
    return false;
}

// Ends the request if this server was leader and lost the leadership, since the change may be lost
// without notice. Runs in the next turn, because a leader that the change removes learns the
// outcome right after this call.
void meta_reconfig_leadership(struct meta_server *server, bool leads) {
    struct meta_reconfig *reconfig = &server->reconfig;
    bool is_ours = reconfig->is_under_way && !reconfig->awaits;
    if (leads || !is_ours || reconfig->is_queued) return;
    reconfig->is_queued = true;
    rt_defer(server->loop, &reconfig->task);
}

// An ignored entry with a single change, that of the config node, is a new configuration.
void meta_reconfig_outcome(struct meta_server *server, const struct meta_outcome *outcome) {
    struct meta_pending *pending = server->reconfig.pending;
    if (!pending || !server->reconfig.is_under_way) return;
    if (outcome->verdict != META_IGNORED || outcome->change_count != 1) return;
    if (!rt_bytes_equal(outcome->changes[0].path, CONFIG_PATH)) return;
    (void)answer_if_there(server);  // an older configuration can come first
}

void meta_reconfig_forget(struct meta_server *server, const struct meta_pending *pending) {
    if (server->reconfig.pending != pending) return;
    server->reconfig.pending = NULL;
    server->reconfig.is_under_way = false;
}
