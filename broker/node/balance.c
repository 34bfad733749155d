#include "broker/node/balance.h"

#include <stdlib.h>

#include "broker/balancer/measuring.h"
#include "broker/coordinators/transactions/coordinators.h"
#include "broker/service/service.h"

#define MINUTE_NS (60 * RT_NS_PER_S)
#define MIB (1024.0 * 1024)

struct broker_balance {
    struct broker_balance_options options;
    struct broker_measuring measuring;
    struct broker_load_manager *manager;  // NULL: there is no admin API
    struct rt_list outgoing;              // struct outgoing: requests under way
    struct rt_task step, *closed;
};

// SETTINGS. The fractions were checked when they were set.

static double double_parse(const char *text) {
    return strtod(text, NULL);
}

void broker_load_configure(const struct broker_config *config,
                           struct broker_load_settings *settings) {
    const struct broker_config_load *load = &config->load;
    *settings = broker_load_defaults;
    settings->is_enabled = load->is_enabled;
    settings->sheds = load->sheds;
    settings->spreads_namespaces = load->spreads_namespaces;
    settings->shedding_ns = (load->shedding_min ? load->shedding_min : 1) * MINUTE_NS;
    settings->hold_ns = load->hold_min * MINUTE_NS;
    settings->holds_yield = settings->hold_ns <= broker_load_defaults.hold_ns;
    settings->unload_ms = load->unload_ms;
    settings->weights[BROKER_LOAD_CPU] = double_parse(load->weight_cpu);
    settings->weights[BROKER_LOAD_DIRECT_MEMORY] = double_parse(load->weight_direct_memory);
    settings->weights[BROKER_LOAD_BANDWIDTH_IN] = double_parse(load->weight_in);
    settings->weights[BROKER_LOAD_BANDWIDTH_OUT] = double_parse(load->weight_out);
    settings->overloaded = (double)load->overloaded_percent / 100;
    settings->threshold = (double)load->threshold_percent / 100;
    settings->history = double_parse(load->history);
    settings->bytes_min = double_parse(load->mb_min) * MIB;
    settings->topics_max = (uint64_t)load->topics_max;
    settings->excluded = load->excluded;
    settings->store_ns = (load->store_min ? load->store_min : 1) * MINUTE_NS;
    settings->stored_bundles = load->stored_bundles > 0 ? (size_t)load->stored_bundles : 0;
    settings->splits = load->splits;
    settings->bundle_topics_max = (uint64_t)load->bundle_topics_max;
    settings->bundle_sessions_max =
        load->bundle_sessions_max > 0 ? (uint64_t)load->bundle_sessions_max : 0;
    settings->bundle_rate_max = (double)load->bundle_rate_max;
    settings->bundle_bytes_max = (double)load->bundle_mb_max * MIB;
    settings->namespace_bundles_max = (uint64_t)load->namespace_bundles_max;
    settings->report_ns_max = load->report_max_min * MINUTE_NS;
    settings->report_change = (double)load->report_percent / 100;
}

// WORK outside of topics

static void coordinator_add(void *measuring, const struct broker_name *name, double work) {
    broker_measuring_add(measuring, name, work);
}

static double shard_load_measure(struct broker_measuring *measuring, unsigned shard) {
    const struct broker_balance *balance =
        rt_container_of(measuring, struct broker_balance, measuring);
    const struct broker_service *service = balance->options.services[shard];
    struct txn_coordinators *coordinators = balance->options.shards[shard]->coordinators;
    if (coordinators) txn_coordinators_measure(coordinators, coordinator_add, measuring);
    return broker_load_work((double)service->pinned_messages, (double)service->pinned_bytes);
}

// REQUESTS to other brokers

struct outgoing {
    struct broker_peer_request peer;
    struct broker_load_request *request;
    struct rt_arena arena;
    struct rt_list link;
};

static void on_peer_answered(struct broker_peer_request *peer) {
    struct outgoing *sent = rt_container_of(peer, struct outgoing, peer);
    struct broker_load_request *request = sent->request;
    int status = peer->status;
    rt_list_remove(&sent->link);
    rt_arena_fini(&sent->arena);
    rt_free(sent);
    request->done(request, status);
}

static void request_send(void *context, struct broker_load_request *request) {
    struct broker_balance *balance = context;
    const struct broker_peer_client *peers = balance->options.peers;
    struct outgoing *sent = RT_NEW(struct outgoing);
    const char *url = broker_peer_url(peers, &request->urls);
    sent->request = request;
    sent->peer = (struct broker_peer_request){
        .done = on_peer_answered,
        .method = request->method,
        .url = rt_arena_text(&sent->arena, rt_bytes_of(url)),
        .path = rt_arena_text(&sent->arena, rt_bytes_of(request->path))};
    if (request->body)
        sent->peer.request_body = rt_arena_copy(&sent->arena, rt_bytes_of(request->body));
    rt_list_push_back(&balance->outgoing, &sent->link);
    broker_peer_request_send(&sent->peer, peers, balance->options.loop, &sent->arena);
}

// OPENING AND CLOSING

struct broker_balance *broker_balance_open(const struct broker_balance_options *options) {
    struct broker_balance *balance = RT_NEW(struct broker_balance);
    balance->options = *options;
    rt_list_init(&balance->outgoing);
    balance->measuring =
        (struct broker_measuring){.owners = options->owners,
                                  .shards = options->shards,
                                  .shard_count = options->shard_count,
                                  .visit = shard_load_measure,
                                  .gigabits = double_parse(options->config->load.nic_gigabits)};
    broker_measuring_open(&balance->measuring, options->loop);
    if (!options->peers) return balance;
    const struct broker_load_manager_options manager = {.owners = options->owners,
                                                        .settings = options->settings,
                                                        .send = request_send,
                                                        .context = balance};
    balance->manager = broker_load_manager_open(options->loop, &manager);
    return balance;
}

struct broker_load_manager *broker_balance_manager(const struct broker_balance *balance) {
    return balance->manager;
}

static void on_measuring_closed(struct rt_task *task) {
    struct broker_balance *balance = rt_container_of(task, struct broker_balance, step);
    rt_defer(balance->options.loop, balance->closed);
    rt_free(balance->options.shards);
    rt_free(balance);
}

static void on_manager_closed(struct rt_task *task) {
    struct broker_balance *balance = rt_container_of(task, struct broker_balance, step);
    rt_task_init(&balance->step, on_measuring_closed, "broker.measuring_closed");
    broker_measuring_close(&balance->measuring, &balance->step);
}

void broker_balance_close(struct broker_balance *balance, struct rt_loop *loop,
                          struct rt_task *closed) {
    if (!balance) return rt_defer(loop, closed);
    balance->closed = closed;
    rt_task_init(&balance->step, on_manager_closed, "broker.load_manager_closed");
    if (!balance->manager) return on_manager_closed(&balance->step);
    rt_list_each (node, &balance->outgoing)
        broker_peer_request_cancel(&rt_container_of(node, struct outgoing, link)->peer);
    broker_load_manager_close(balance->manager, &balance->step);
}
