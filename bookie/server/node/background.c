// Starts the background work (bookie/server/upkeep) of a shard. A shard on the bookie's loop shares
// the metadata session that holds the bookie's registration. Any other shard opens its own session,
// but only while its upkeep works, because the metadata service limits the connections from one
// address.
#include "bookie/server/node/shard.h"

enum { CLIENT_IDLE_S = 30 };

// THE SESSION

static void on_meta_client_closed(struct rt_task *task) {
    struct bookie_shard *shard = rt_container_of(task, struct bookie_shard, client_closed);
    shard->is_client_closing = false;
    bookie_shard_continue_close(shard);
}

void bookie_shard_client_close(struct bookie_shard *shard) {
    struct meta_client *client = shard->client;
    if (!client) return;
    shard->client = NULL;
    shard->is_client_closing = true;
    rt_timer_cancel(&shard->client_idle);
    rt_task_init(&shard->client_closed, on_meta_client_closed, "bookie.upkeep_session_closed");
    meta_client_close(client, &shard->client_closed);
}

// Closes the shard's session if it is idle. The upkeep treats a closed session like an expired one,
// and would end its current garbage collection.
static void session_close_if_idle(struct rt_timer *timer) {
    struct bookie_shard *shard = rt_container_of(timer, struct bookie_shard, client_idle);
    if (!shard->is_client_used && !bookie_upkeep_status(shard->upkeep).is_collecting)
        return bookie_shard_client_close(shard);
    shard->is_client_used = false;
    rt_timer_after(timer, CLIENT_IDLE_S * RT_NS_PER_S);
}

static void on_session_state(struct meta_client *client, enum meta_client_state state) {
    struct bookie_shard *shard =
        rt_container_of(meta_client_owner(client), struct bookie_shard, client_owner);
    if (state == META_CLIENT_EXPIRED || state == META_CLIENT_AUTH_FAILED)
        bookie_shard_client_close(shard);
}

// Opens the shard's metadata client; requests wait until it is connected. The cookie check has
// already validated the list of servers.
static void client_open(struct bookie_shard *shard) {
    const struct meta_client_options options = {.servers = shard->config.servers,
                                                .security = shard->config.security,
                                                .session_timeout_ms =
                                                    (int32_t)shard->config.values.zk_timeout_ms,
                                                .on_state = on_session_state,
                                                .owner = &shard->client_owner};
    struct rt_why why = {{0}};
    shard->client_owner.name = "bookie.upkeep";
    rt_err err = meta_client_open(shard->loop, &options, &shard->client, &why);
    if (err) return bookie_shard_fail(shard, err, why.text);
    rt_timer_init(&shard->client_idle, shard->loop, session_close_if_idle, "bookie.upkeep_session");
    rt_timer_after(&shard->client_idle, CLIENT_IDLE_S * RT_NS_PER_S);
}

static struct meta_client *meta_client_ensure(struct bookie_upkeep_events *events) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, upkeep_events);
    if (shard->loop == shard->options.bookie_loop)
        return shard->options.events->metadata(shard->options.events);
    if (!shard->client && !shard->is_client_closing && !shard->is_stopped) client_open(shard);
    shard->is_client_used = true;
    return shard->client;
}

// THE UPKEEP

void bookie_shard_upkeep_open(struct bookie_shard *shard) {
    const struct bookie_config *config = &shard->config;
    const struct bookie_values *values = &config->values;
    bookie_repair_relay_init(&shard->repairer, shard->loop, shard->options.repairs);
    shard->upkeep_events = (struct bookie_upkeep_events){.metadata = meta_client_ensure};
    const struct bookie_upkeep_options options = {
        .store = shard->store,
        .core = shard->core,
        .root = config->root,
        .instance = shard->options.instance,
        .bookie_id = shard->options.bookie_id,
        .gc_wait_ms = values->gc_wait_ms,
        .replicas_wait_ms = values->replicas_wait_ms,
        .minor_live = config->minor_live,
        .major_live = config->major_live,
        .minor_interval_s = values->minor_interval_s,
        .major_interval_s = values->major_interval_s,
        .compaction_bytes_per_s = values->compaction_bytes_per_s,
        .may_force_disabled = values->force_allow_compaction,
        .collects_when_full = values->force_gc_when_full,
        .scrub_bytes_per_s = values->scrub_bytes_per_s,
        .scrub_interval_s = values->scrub_interval_s,
        .repairer = shard->options.repairs ? &shard->repairer.base : NULL,
        .damage = shard->options.damage,
        .events = &shard->upkeep_events};
    shard->upkeep = bookie_upkeep_new(shard->loop, &options);
}
