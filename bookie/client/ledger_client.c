// The ledger client: opening, closing, timers, and reactions to changes of the list of bookies.
#include <assert.h>

#include "bookie/client/ledger_internal.h"
#include "runtime/tick.h"

static void tick(struct rt_timer *timer) {
    struct ledger_client *client = rt_container_of(timer, struct ledger_client, tick);
    uint64_t now_ms = rt_loop_now(client->loop) / RT_NS_PER_MS;
    ledger_client_hold(client);
    ledger_reads_tick(client);
    ledger_recoveries_tick(client);
    ledger_slow_bookies_replace(client);
    ledger_copies_tick(client);
    if (client->options.quorum_timeout_ms) {
        rt_list_each_safe (link, &client->ledgers) {
            struct ledger *ledger = rt_container_of(link, struct ledger, link);
            if (!ledger->writer || ledger->recovers) continue;
            ledger_writer_tick(ledger->writer, now_ms);
            ledger_writer_pump(ledger);
        }
    }
    if (!client->closed) rt_timer_at_tick(timer, client->options.speculative_ms * RT_NS_PER_MS / 2);
    ledger_client_drop(client);
}

// The list of bookies has changed: there may be successors for failed bookies that were kept, and
// enough bookies for waiting creations.
static void registry_changed(struct bookie_registry_listener *listener,
                             struct bookie_registry *registry) {
    struct ledger_client *client = rt_container_of(listener, struct ledger_client, listener);
    (void)registry;  // the client's own
    rt_list_each_safe (link, &client->ledgers) {
        struct ledger *ledger = rt_container_of(link, struct ledger, link);
        if (!ledger->writer || !ledger->writer->kept) continue;
        ledger_writer_retry_changes(ledger->writer);
        ledger_writer_pump(ledger);
    }
    ledger_spaces_changed(client);
    ledger_creations_go_on(client);
}

void ledger_client_spread(struct ledger_client *client, const struct ledger_spread *spread) {
    client->options.spread = *spread;
    if (!spread->racks_min) client->options.spread.racks_min = 2;
}

void ledger_client_topology_ready(struct ledger_client *client) {
    ledger_creations_go_on(client);
}

struct ledger_client *ledger_client_open(struct rt_loop *loop,
                                         const struct ledger_client_options *options) {
    struct ledger_client *client = RT_NEW(struct ledger_client);
    client->loop = loop;
    client->options = *options;
    client->holds = 1;
    ledger_client_spread(client, &options->spread);
    if (!client->options.add_bytes_max) client->options.add_bytes_max = 16 << 20;
    if (!client->options.speculative_ms) client->options.speculative_ms = 2000;
    rt_list_init(&client->ledgers);
    rt_list_init(&client->grown);
    rt_list_init(&client->reads);
    rt_list_init(&client->recoveries);
    rt_list_init(&client->creations);
    client->listener.changed = registry_changed;
    bookie_registry_listen(options->registry, &client->listener);
    rt_timer_init(&client->tick, loop, tick, "ledger tick");
    rt_timer_after(&client->tick, client->options.speculative_ms * RT_NS_PER_MS / 2);
    ledger_explicit_lac_init(client);
    ledger_spaces_init(client);
    return client;
}

void ledger_client_close(struct ledger_client *client, struct rt_task *closed) {
    assert(rt_list_is_empty(&client->ledgers) && rt_list_is_empty(&client->creations));
    assert(!client->is_paused);
    client->closed = closed;
    ledger_spaces_close(client);
    rt_timer_cancel(&client->tick);
    rt_timer_cancel(&client->lac_due);
    rt_timer_cancel(&client->space_due);
    bookie_registry_unlisten(&client->listener);
    ledger_client_drop(client);
}

// DELETING

static void deleted(struct ledger_store_op *op, rt_err err) {
    struct ledger_op *outer = rt_container_of(op, struct ledger_op, op);
    outer->done(outer, err);
}

void ledger_delete(struct ledger_client *client, struct ledger_op *op, int64_t id,
                   ledger_op_done_fn *done) {
    op->done = done;
    ledger_store_delete(client->options.store, &op->op, id, -1, deleted);
}
