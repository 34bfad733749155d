// putNodes on three metadata servers: through crashes and snapshots, for watches, with a super
// user, and beside an older member.
#include <criterion/criterion.h>
#include <stdio.h>

#include "meta/server/node/admin.h"
#include "meta/server/replica/replica_internal.h"
#include "meta/server/tree/acl.h"
#include "tests/sim/meta/world.h"

enum { SERVERS = 3, NODES = 2000, PATH_SIZE = 16 };
static constexpr int64_t FAR_ZXID = 7LL << 32;

// A process with a client. One request runs at a time.
struct party {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct meta_client_owner owner;
    struct meta_client *client;
    const char *login;
    struct rt_task task;
    struct meta_client_op op;
    struct proto_zk_request request;
    struct meta_client_watch *watch;
    struct rt_sim_condition done;
    bool is_done;
    rt_err err;
    struct proto_zk_stat stat;
};

static struct world world;
static struct party copier, other;

static void pass_s(unsigned seconds) {
    rt_sim_run_for(world.sim, seconds * RT_NS_PER_S);
    cr_assert(!rt_sim_failed(world.sim), "%s", rt_sim_failure(world.sim));
}

static void on_state(struct meta_client *client, enum meta_client_state state) {
    (void)client;
    cr_assert_neq(state, META_CLIENT_EXPIRED);
}

static void party_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct party *self = rt_container_of(program, struct party, program);
    const struct meta_client_auth auth = {"digest", rt_bytes_of(self->login ? self->login : "")};
    const struct meta_client_options options = {.servers = "m1,m2,m3",
                                                .auths = &auth,
                                                .auth_count = self->login != NULL,
                                                .on_state = on_state,
                                                .owner = &self->owner};
    self->loop = rt_machine_loop(machine, 0);
    cr_assert_eq(meta_client_open(self->loop, &options, &self->client, NULL), RT_OK);
}

static bool is_done(struct rt_sim_condition *condition) {
    return rt_container_of(condition, struct party, done)->is_done;
}

static void party_start(struct party *self, const char *name, const char *login) {
    *self = (struct party){
        .program.boot = party_boot, .owner.name = name, .login = login, .done = {is_done}};
    self->node = rt_sim_node_add(world.sim, name, 1, &self->program);
    rt_sim_start(self->node);
}

static void begin(struct world_options options) {
    options.nodes = SERVERS;
    options.tick_ms = 1500;
    options.snapshot_entries = 20;
    options.log_entries_kept = 5;
    world_open(&world, &options);
    party_start(&copier, "copier", "super:secret");
    party_start(&other, "other", NULL);
    pass_s(8);
}

static void on_reply(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct party *self = rt_container_of(op, struct party, op);
    self->is_done = true;
    self->err = err;
    if (!err) self->stat = reply->body.stat;
}

static void send_run(struct rt_task *task) {
    struct party *self = rt_container_of(task, struct party, task);
    const struct proto_zk_request *request = &self->request;
    if (request->ops)
        meta_client_put_nodes(self->client, &self->op, request->ops, request->op_count, on_reply);
    else
        meta_client_send(self->client, &self->op, request, self->watch, on_reply);
    self->watch = NULL;
}

static void request_start(struct party *self, struct proto_zk_request request) {
    self->request = request;
    self->is_done = false;
    rt_task_init(&self->task, send_run, "test.send");
    rt_post(self->loop, &self->task);
}

// Repeats the request after a lost connection. Returns the server's error.
static int32_t request_await(struct party *self) {
    for (;; request_start(self, self->request)) {
        cr_assert(rt_sim_run_until(world.sim, &self->done, 60 * RT_NS_PER_S), "%s",
                  rt_sim_failure(world.sim));
        if (self->err != RT_ERESET) break;
    }
    cr_assert(!self->err || self->err == RT_EREFUSED, "%s", rt_err_name(self->err));
    return self->op.zk_err;
}

static int32_t ask(struct party *self, struct proto_zk_op op) {
    request_start(self, (struct proto_zk_request){.op = op});
    return request_await(self);
}

static struct proto_zk_op put(const char *path, int64_t zxid) {
    static const struct proto_zk_acl acl[] = {
        {PROTO_ZK_PERM_ALL, {{(const uint8_t *)"world", 5}, {(const uint8_t *)"anyone", 6}}}};
    const struct proto_zk_stat stat = {.czxid = zxid,
                                       .mzxid = zxid + 1,
                                       .pzxid = zxid + 2,
                                       .ctime_ms = 11,
                                       .mtime_ms = 12,
                                       .version = 13,
                                       .cversion = 14,
                                       .aversion = 15};
    return (struct proto_zk_op){
        .opcode = PROTO_ZK_OP_PUT,
        .put = {rt_bytes_of(path), rt_bytes_of(path), {.items = acl, .count = 1}, stat}};
}

static int32_t put_one(struct party *self, const char *path, int64_t zxid) {
    const struct proto_zk_op op = put(path, zxid);
    request_start(self, (struct proto_zk_request){.ops = &op, .op_count = 1});
    return request_await(self);
}

static void data_set(struct party *self, const char *path) {
    const struct proto_zk_op op = {.opcode = PROTO_ZK_OP_SET_DATA,
                                   .set_data = {rt_bytes_of(path), RT_BYTES_LITERAL("x"), -1}};
    cr_assert_eq(ask(self, op), 0);
}

static struct meta_replica *replica_of(unsigned index) {
    return world.nodes[index].node->replica;
}

static struct meta_store_totals totals_of(unsigned index) {
    return meta_store_totals(meta_replica_store(replica_of(index)));
}

static unsigned leader_index(void) {
    for (unsigned i = 0; i < SERVERS; i++)
        if (world.nodes[i].node && meta_replica_raft_status(replica_of(i))->role == RAFT_LEADER)
            return i;
    cr_assert_fail("no server leads");
    return 0;
}

// CRASHES

static void stat_expect(const struct proto_zk_put *put) {
    const struct proto_zk_stat *read = &other.stat, *stat = &put->stat;
    cr_assert_eq(
        ask(&other, (struct proto_zk_op){.opcode = PROTO_ZK_OP_EXISTS, .read.path = put->path}), 0);
    cr_assert(read->czxid == stat->czxid && read->mzxid == stat->mzxid &&
              read->pzxid == stat->pzxid && read->ctime_ms == stat->ctime_ms &&
              read->mtime_ms == stat->mtime_ms && read->version == stat->version &&
              read->cversion == stat->cversion && read->aversion == stat->aversion &&
              read->children == stat->children && read->data_size == (int32_t)put->data.size);
}

static void crashes_run(uint64_t seed) {
    static struct proto_zk_op ops[NODES];
    static char paths[NODES][PATH_SIZE];
    begin((struct world_options){.seed = seed});
    for (unsigned i = 0; i < NODES; i++) {
        snprintf(paths[i], PATH_SIZE, i ? "/p/%u" : "/p", i);
        ops[i] = put(paths[i], FAR_ZXID + i);
    }
    ops[0].put.stat.children = ops[0].put.stat.cversion = NODES - 1;
    cr_assert_eq(put_one(&copier, "/local", 1), 0);
    struct rt_sim_node *leader = world.sim_nodes[leader_index()];
    request_start(&copier, (struct proto_zk_request){.ops = ops, .op_count = NODES});
    rt_sim_run_for(world.sim, rt_random_below(&world.random, 10 * RT_NS_PER_MS));
    rt_sim_crash(leader, RT_SIM_POWER_LOSS);
    cr_assert_eq(request_await(&copier), 0);
    for (unsigned i = 0; i < 100; i++) data_set(&copier, "/local");  // the log is cut
    rt_sim_start(leader);
    pass_s(8);
    for (unsigned i = 0; i < SERVERS; i++) rt_sim_crash(world.sim_nodes[i], RT_SIM_KILL);
    for (unsigned i = 0; i < SERVERS; i++) rt_sim_start(world.sim_nodes[i]);
    pass_s(8);
    for (unsigned i = 0; i < NODES; i += 97) stat_expect(&ops[i].put);
    data_set(&other, "/local");
    cr_assert_gt(other.stat.mzxid, FAR_ZXID + NODES + 100);
    pass_s(2);
    for (unsigned i = 1; i < SERVERS; i++) cr_assert_eq(totals_of(i).digest, totals_of(0).digest);
    world_close(&world);
}

Test(meta_puts, stats_outlast_a_new_leader_a_snapshot_and_a_restart) {
    for (uint64_t seed = 1; seed <= 3; seed++) crashes_run(seed);
}

// WATCHES

static unsigned fired;

static void on_fired(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    (void)watch;
    fired += event->type != PROTO_ZK_EVENT_NONE;
}

static void watch_set(int32_t opcode, const char *path) {
    static struct meta_client_watch watch = {.fired = on_fired};
    pass_s(1);
    other.watch = &watch;
    cr_assert_eq(
        ask(&other, (struct proto_zk_op){.opcode = opcode, .read.path = rt_bytes_of(path)}), 0);
    fired = 0;
}

// The copier makes the change while the watching client has no connection.
static void away_during(void (*change)(void)) {
    rt_sim_pause(other.node);
    for (unsigned i = 0; i < SERVERS; i++)
        rt_sim_reset_connections(world.sim, other.node, world.sim_nodes[i]);
    pass_s(1);
    change();
    pass_s(1);
    rt_sim_resume(other.node);
    pass_s(3);
}

static void other_node_set(void) {
    data_set(&copier, "/");
}

static void node_set(void) {
    data_set(&copier, "/w");
}

static void node_put_low(void) {
    cr_assert_eq(put_one(&copier, "/w", 1), 0);
}

static void child_put(void) {
    cr_assert_eq(put_one(&copier, "/w/child", 1), 0);
}

Test(meta_puts, a_reconnect_neither_misses_a_change_nor_takes_a_high_zxid_for_one) {
    begin((struct world_options){.seed = 1});
    cr_assert_eq(put_one(&copier, "/w", FAR_ZXID), 0);
    watch_set(PROTO_ZK_OP_GET_DATA, "/w");
    away_during(other_node_set);
    cr_assert_eq(fired, 0);
    away_during(node_set);
    cr_assert_eq(fired, 1);
    watch_set(PROTO_ZK_OP_GET_DATA, "/w");
    away_during(node_put_low);
    cr_assert_eq(fired, 1);
    watch_set(PROTO_ZK_OP_GET_CHILDREN, "/w");
    away_during(child_put);
    cr_assert_eq(fired, 1);
    watch_set(PROTO_ZK_OP_GET_DATA, "/w");
    cr_assert_eq(put_one(&copier, "/w", 5), 0);
    pass_s(1);
    cr_assert_eq(fired, 1);
    world_close(&world);
}

// REFUSALS

Test(meta_puts, only_the_super_user_puts_if_there_is_one) {
    struct rt_arena arena = {0};
    const struct rt_bytes id = meta_digest_id("SHA1", RT_BYTES_LITERAL("super:secret"), &arena);
    begin((struct world_options){
        .seed = 1, .super_digest = rt_arena_print(&arena, "%.*s", (int)id.size, id.data)});
    cr_assert_eq(put_one(&other, "/a", 1), PROTO_ZK_ERR_NOAUTH);
    cr_assert_eq(put_one(&copier, "/a", 1), 0);
    world_close(&world);
    rt_arena_fini(&arena);
}

static void (*hello_fill)(struct meta_peers_events *events, struct meta_peer_hello *hello);

static void old_hello_fill(struct meta_peers_events *events, struct meta_peer_hello *hello) {
    hello_fill(events, hello);
    hello->takes_puts = false;
}

// Until its next start the member behaves like an older version. It gets no clients.
static void member_age(unsigned index) {
    hello_fill = replica_of(index)->peer_events.hello;
    replica_of(index)->peer_events.hello = old_hello_fill;
    for (unsigned i = 0; i < SERVERS; i++)
        if (i != index)
            rt_sim_reset_connections(world.sim, world.sim_nodes[i], world.sim_nodes[index]);
    pass_s(3);
}

Test(meta_puts, an_older_member_prevents_puts_and_is_shut_out_after_the_first) {
    begin((struct world_options){.seed = 1});
    const unsigned old = (leader_index() + 1) % SERVERS;
    rt_sim_cut(world.sim, copier.node, world.sim_nodes[old]);
    rt_sim_reset_connections(world.sim, copier.node, world.sim_nodes[old]);
    member_age(old);
    cr_assert_eq(put_one(&copier, "/a", 1), PROTO_ZK_ERR_UNIMPLEMENTED);
    rt_sim_crash(world.sim_nodes[old], RT_SIM_KILL);
    pass_s(1);
    cr_assert_eq(put_one(&copier, "/a", 1), PROTO_ZK_ERR_UNIMPLEMENTED);
    rt_sim_start(world.sim_nodes[old]);
    pass_s(3);
    cr_assert_eq(put_one(&copier, "/a", 1), 0);
    member_age(old);
    const uint64_t applied = totals_of(old).applied.index;
    cr_assert_eq(put_one(&copier, "/b", 1), PROTO_ZK_ERR_UNIMPLEMENTED);
    data_set(&copier, "/a");
    pass_s(1);
    cr_assert_eq(totals_of(old).applied.index, applied);
    world_close(&world);
}
