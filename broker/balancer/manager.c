#include "broker/balancer/manager.h"

#include <inttypes.h>
#include <string.h>

#include "broker/balancer/history.h"
#include "broker/cluster/owners/groups.h"
#include "broker/cluster/placement/rounds.h"
#include "broker/cluster/placement/shedding.h"
#include "broker/cluster/placement/splitting.h"
#include "runtime/log.h"
#include "runtime/tick.h"

enum {
    TICK_MS = 1000,
    SPLITS = 10,      // in one round
    PARALLEL = 4,     // requests at a time
    DECISIONS = 100,  // that are remembered
};

// A move or a split that was decided and is not complete yet.
struct move {
    struct broker_load_manager *manager;
    struct broker_load_request request;
    struct rt_list link;
    struct rt_arena arena;
    const char *bundle, *from, *to;  // to: NULL for a split
    bool is_first;                   // of its source in this round
    uint64_t began_ns;
};

struct decision {
    struct rt_list link;
    uint64_t at_ms;  // wall clock
    char text[];
};

struct broker_load_manager {
    struct rt_loop *loop;
    struct broker_load_manager_options options;
    struct rt_timer timer;
    struct rt_list queue;  // struct move, not sent yet
    struct rt_list decisions;
    unsigned decision_count;
    struct broker_load_counts counts;
    struct broker_load_history history;
    struct rt_task history_closed;
    uint64_t store_ns;  // when the averages are stored next
    unsigned sending;
    struct broker_load_rounds rounds;
    bool was_leader;
    struct rt_task *closed;
};

static struct broker_peers *peers_of(const struct broker_load_manager *manager) {
    return broker_owners_peers(manager->options.owners);
}

static void decision_history_add(struct broker_load_manager *manager, const char *text) {
    struct decision *decision = rt_alloc_zero(1, sizeof(*decision) + strlen(text) + 1);
    memcpy(decision->text, text, strlen(text));
    decision->at_ms = rt_machine_wall_ns(rt_loop_machine(manager->loop)) / RT_NS_PER_MS;
    rt_list_push_back(&manager->decisions, &decision->link);
    if (manager->decision_count < DECISIONS)
        manager->decision_count++;
    else
        rt_free(rt_container_of(rt_list_pop_front(&manager->decisions), struct decision, link));
}

// MOVING

static void move_free(struct move *move) {
    struct rt_arena arena = move->arena;  // the move lives in it
    rt_arena_fini(&arena);
}

static void queued_moves_send(struct broker_load_manager *manager);

static void manager_free(struct broker_load_manager *manager) {
    while (!rt_list_is_empty(&manager->queue))
        move_free(rt_container_of(rt_list_pop_front(&manager->queue), struct move, link));
    while (!rt_list_is_empty(&manager->decisions))
        rt_free(rt_container_of(rt_list_pop_front(&manager->decisions), struct decision, link));
    rt_defer(manager->loop, manager->closed);
    rt_free(manager);
}

static void on_move_or_split_done(struct broker_load_request *request, int status) {
    struct move *move = rt_container_of(request, struct move, request);
    struct broker_load_manager *manager = move->manager;
    uint64_t ms = (rt_loop_now(manager->loop) - move->began_ns) / RT_NS_PER_MS;
    struct broker_load_cluster *cluster = &peers_of(manager)->cluster;
    bool is_ok = status >= 200 && status < 300;
    manager->counts.split_bundles += is_ok && !move->to;
    manager->counts.moved_bundles += is_ok && move->to;
    manager->counts.relieved_brokers += is_ok && move->is_first;
    if (!move->to) {
        rt_log_info("broker", "split a bundle bundle=%s status=%d", move->bundle, status);
    } else if (is_ok) {
        rt_log_info("broker", "moved a bundle bundle=%s from=%s to=%s ms=%llu", move->bundle,
                    move->from, move->to, (unsigned long long)ms);
    } else {
        struct broker_load_bundle *bundle = broker_load_bundle_get(cluster, move->bundle);
        rt_log_warn("broker", "a bundle was not moved bundle=%s from=%s to=%s status=%d",
                    move->bundle, move->from, move->to, status);
        broker_load_move_failed(bundle, broker_load_member_find(cluster, move->from),
                                broker_load_member_find(cluster, move->to),
                                rt_loop_now(manager->loop));
    }
    move_free(move);
    manager->sending--;
    if (!manager->closed) return queued_moves_send(manager);
    if (!manager->sending) manager_free(manager);
}

// Returns the admin path that moves the bundle. Pulsar's brokers send a request with a destination
// back to the leader. So if either broker is Pulsar's, the owner only gives up the bundle, and the
// next lookup at the leader finds the destination.
static const char *move_path(struct move *move, const struct broker_peer *from,
                             const struct broker_peer *to) {
    bool is_direct = broker_peer_takes_bundles(from) && broker_peer_takes_bundles(to);
    return rt_arena_print(&move->arena, "/admin/v2/namespaces/%s/unload%s%s", move->bundle,
                          is_direct ? "?destinationBroker=" : "", is_direct ? move->to : "");
}

static void queued_moves_send(struct broker_load_manager *manager) {
    while (manager->sending < PARALLEL && !rt_list_is_empty(&manager->queue)) {
        struct move *move = rt_container_of(rt_list_pop_front(&manager->queue), struct move, link);
        const struct broker_peer *from = broker_peers_find(peers_of(manager), move->from);
        const struct broker_peer *to =
            move->to ? broker_peers_find(peers_of(manager), move->to) : from;
        if (!from || !to) {
            move_free(move);  // placement decides where the bundles of a lost broker go
            continue;
        }
        (void)broker_urls_read(from->record, "", &move->arena, &move->request.urls);
        if (move->to) move->request.path = move_path(move, from, to);
        move->began_ns = rt_loop_now(manager->loop);
        manager->sending++;
        manager->options.send(manager->options.context, &move->request);
    }
}

static void move_begin(struct broker_load_manager *manager, struct broker_load_move *planned,
                       bool is_first) {
    struct rt_arena arena = {0};
    struct move *move = rt_arena_zero(&arena, 1, sizeof(*move));
    const struct broker_load_bundle *bundle = planned->bundle;
    const char *text =
        rt_arena_print(&arena, "move bundle=%s from=%s to=%s reason=%s", bundle->name,
                       planned->from->id, planned->to->id, planned->reason);
    rt_log_info("broker", "load manager: %s", text);
    decision_history_add(manager, text);
    move->manager = manager;
    move->bundle = rt_arena_text(&arena, rt_bytes_of(bundle->name));
    move->from = rt_arena_text(&arena, rt_bytes_of(planned->from->id));
    move->to = rt_arena_text(&arena, rt_bytes_of(planned->to->id));
    move->is_first = is_first;
    move->request = (struct broker_load_request){.method = "PUT", .done = on_move_or_split_done};
    move->arena = arena;
    rt_list_push_back(&manager->queue, &move->link);
    broker_load_record_move(planned, rt_loop_now(manager->loop));
}

// SPLITTING. The owner keeps all new bundles; they may move in the next rounds.

// Returns the cut points as a JSON array, or NULL if the bundle is split in the middle.
static const char *split_points_print(const struct broker_load_split *split,
                                      struct rt_arena *arena) {
    const char *text = "";
    for (unsigned i = 0; i < split->cut_count; i++)
        text = rt_arena_print(arena, "%s%s%" PRIu32, text, i ? "," : "", split->cuts[i].at);
    return split->cut_count ? rt_arena_print(arena, "[%s]", text) : NULL;
}

static void split_begin(struct broker_load_manager *manager, struct broker_load_split *planned) {
    struct rt_arena arena = {0};
    struct move *move = rt_arena_zero(&arena, 1, sizeof(*move));
    struct broker_load_bundle *bundle = planned->bundle;
    const char *text = rt_arena_print(&arena, "split bundle=%s broker=%s reason=%s", bundle->name,
                                      bundle->at->id, planned->reason);
    rt_log_info("broker", "load manager: %s", text);
    decision_history_add(manager, text);
    broker_load_split_begin(&peers_of(manager)->cluster, planned, rt_loop_now(manager->loop));
    move->manager = manager;
    move->bundle = rt_arena_text(&arena, rt_bytes_of(bundle->name));
    move->from = rt_arena_text(&arena, rt_bytes_of(bundle->at->id));
    move->request = (struct broker_load_request){
        .method = "PUT",
        .path = rt_arena_print(&arena, "/admin/v2/namespaces/%s/split?unload=false%s", move->bundle,
                               planned->cut_count ? "&splitAlgorithmName=specified_positions_divide"
                                                  : ""),
        .body = split_points_print(planned, &arena),
        .done = on_move_or_split_done};
    move->arena = arena;
    rt_list_push_back(&manager->queue, &move->link);
}

static void splits_begin(struct broker_load_manager *manager, struct rt_arena *arena) {
    struct broker_load_split splits[SPLITS];
    size_t count = broker_load_find_splits(&peers_of(manager)->cluster, manager->options.settings,
                                           rt_loop_now(manager->loop), arena, splits, SPLITS);
    for (size_t i = 0; i < count; i++) split_begin(manager, &splits[i]);
}

// PLANNING

static size_t namespace_bundle_count(void *owners, const char *space) {
    return broker_owners_bundle_count(owners, space);
}

static struct broker_load_plan plan_new(const struct broker_load_manager *manager,
                                        struct rt_arena *arena, struct broker_load_rounds *rounds) {
    struct broker_peers *peers = peers_of(manager);
    struct broker_load_plan plan = {.cluster = &peers->cluster,
                                    .settings = manager->options.settings,
                                    .rules = &peers->rules,
                                    .now_ns = rt_loop_now(manager->loop),
                                    .arena = arena,
                                    .bundles_of = namespace_bundle_count,
                                    .context = manager->options.owners};
    broker_load_rounds_plan(rounds, &plan);
    return plan;
}

static bool is_first_move_from_broker(const struct broker_load_plan *plan, size_t index) {
    for (size_t i = 0; i < index; i++) {
        if (plan->moves[i].from == plan->moves[index].from) return false;
    }
    return true;
}

static void round_plan_and_send(struct broker_load_manager *manager) {
    struct rt_arena arena = {0};
    struct broker_load_cluster *cluster = &peers_of(manager)->cluster;
    broker_load_rounds_begin(&manager->rounds, cluster, manager->options.settings,
                             rt_loop_now(manager->loop));
    if (manager->options.settings->splits && !manager->rounds.is_quick)
        splits_begin(manager, &arena);
    if (manager->options.settings->sheds && rt_list_is_empty(&manager->queue)) {
        const struct broker_load_plan plan = plan_new(manager, &arena, &manager->rounds);
        for (size_t i = 0; i < plan.count; i++)
            move_begin(manager, &plan.moves[i], is_first_move_from_broker(&plan, i));
        for (size_t i = 0; i < plan.split_count; i++) split_begin(manager, &plan.splits[i]);
    }
    rt_arena_fini(&arena);
    queued_moves_send(manager);
}

// Nothing is moved while the metadata service is unreachable, because running brokers may then lose
// their sessions and seem to be gone.
static bool may_act(const struct broker_load_manager *manager) {
    const struct broker_load_settings *settings = manager->options.settings;
    const struct broker_peers *peers = peers_of(manager);
    uint64_t since_ns;
    return settings->is_enabled && broker_peers_can_choose(peers) &&
           broker_peers_is_self_leader(peers) && HASH_COUNT(peers->cluster.members) > 1 &&
           meta_records_are_reachable(peers->access->records, &since_ns);
}

// A new leader goes on with the averages of the former one.
static void history_tick(struct broker_load_manager *manager, bool leads, uint64_t now_ns) {
    bool began = leads && !manager->was_leader;
    manager->was_leader = leads;
    if (began) broker_load_history_read(&manager->history);
    if (began) manager->store_ns = now_ns + manager->options.settings->store_ns;
    if (!leads || now_ns < manager->store_ns) return;
    manager->store_ns = now_ns + manager->options.settings->store_ns;
    broker_load_history_write(&manager->history);
}

static void balance_fire(struct rt_timer *timer) {
    struct broker_load_manager *manager = rt_container_of(timer, struct broker_load_manager, timer);
    uint64_t now_ns = rt_loop_now(manager->loop);
    struct broker_peers *peers = peers_of(manager);
    bool leads = peers->is_known && broker_peers_is_self_leader(peers);
    bool is_due = broker_load_rounds_tick(&manager->rounds, &peers->cluster, leads, now_ns);
    history_tick(manager, leads, now_ns);
    bool is_free = !manager->sending && rt_list_is_empty(&manager->queue);
    if (is_due && is_free && may_act(manager) && broker_owners_know_groups(manager->options.owners))
        round_plan_and_send(manager);
    rt_timer_at_tick(timer, TICK_MS * RT_NS_PER_MS);
}

struct broker_load_counts broker_load_manager_counts(const struct broker_load_manager *manager) {
    return manager->counts;
}

// EXPLAINING

json_t *broker_load_manager_explain(struct broker_load_manager *manager) {
    struct rt_arena arena = {0};
    struct broker_load_rounds rounds = manager->rounds;
    json_t *planned = json_array(), *decisions = json_array();
    rounds.is_quick = false;
    const struct broker_load_plan plan = plan_new(manager, &arena, &rounds);
    for (size_t i = 0; i < plan.count; i++) {
        const struct broker_load_move *move = &plan.moves[i];
        json_array_append_new(planned, json_pack("{s:s, s:s, s:s, s:s}", "bundle",
                                                 move->bundle->name, "from", move->from->id, "to",
                                                 move->to->id, "reason", move->reason));
    }
    rt_list_each (node, &manager->decisions) {
        const struct decision *decision = rt_container_of(node, struct decision, link);
        json_array_append_new(decisions,
                              json_pack("{s:I, s:s}", "time", (json_int_t)decision->at_ms,
                                        "decision", decision->text));
    }
    rt_arena_fini(&arena);
    return json_pack("{s:b, s:o, s:o}", "isLeader", broker_peers_is_self_leader(peers_of(manager)),
                     "planned", planned, "decisions", decisions);
}

// OPENING AND CLOSING

struct broker_load_manager *broker_load_manager_open(
    struct rt_loop *loop, const struct broker_load_manager_options *options) {
    struct broker_load_manager *manager = RT_NEW(struct broker_load_manager);
    manager->loop = loop;
    manager->options = *options;
    manager->rounds.next_ns = rt_loop_now(loop) + options->settings->shedding_ns;
    rt_list_init(&manager->queue);
    rt_list_init(&manager->decisions);
    manager->history.peers = peers_of(manager);
    manager->history.settings = options->settings;
    broker_load_history_open(&manager->history, loop);
    rt_timer_init(&manager->timer, loop, balance_fire, "broker.load_manager");
    rt_timer_after(&manager->timer, TICK_MS * RT_NS_PER_MS);
    return manager;
}

static void on_history_closed(struct rt_task *task) {
    struct broker_load_manager *manager =
        rt_container_of(task, struct broker_load_manager, history_closed);
    if (!--manager->sending) manager_free(manager);
}

void broker_load_manager_close(struct broker_load_manager *manager, struct rt_task *closed) {
    manager->closed = closed;
    manager->sending++;  // counts the history
    rt_timer_cancel(&manager->timer);
    rt_task_init(&manager->history_closed, on_history_closed, "broker.load_history_closed");
    broker_load_history_close(&manager->history, &manager->history_closed);
}
