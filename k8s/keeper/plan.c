#include "k8s/keeper/plan.h"

#include <stddef.h>

static const struct keeper_step rest = {
    .action = KEEPER_REST, .server = KEEPER_NONE, .reason = "as wanted"};

static struct keeper_step step_of(enum keeper_action action, int server, const char *reason) {
    return (struct keeper_step){.action = action, .server = server, .reason = reason};
}

// LEFTOVERS: servers without a place in the StatefulSet

// Frees a server's volumes only if the metadata know all servers that stay. Otherwise they may be
// another cluster's, or have other names of bookies, and nothing shows that a volume is not needed.
static struct keeper_step claims_free_plan(const struct keeper_tier *tier, int server) {
    for (int i = 0; i < tier->wanted && i < tier->replicas; i++) {
        if (!tier->servers[i].is_member)
            return step_of(KEEPER_WAIT, i, "the metadata do not know it, so no volume is deleted");
    }
    return step_of(KEEPER_FREE, server, "no data on its volumes is needed");
}

// Frees the volumes of removed servers. An empty volume could be reused, but a used one belongs to
// a former server, and its successor would refuse it.
static struct keeper_step volumes_free_plan(const struct keeper_tier *tier) {
    for (int i = tier->replicas; i < KEEPER_SERVERS_MAX; i++) {
        const struct keeper_server *server = &tier->servers[i];
        if (server->has_pod) return step_of(KEEPER_WAIT, i, "its pod is ending");
        if (!server->has_claims || server->is_member) continue;
        return server->is_freeing ? step_of(KEEPER_WAIT, i, "its volumes are being deleted")
                                  : claims_free_plan(tier, i);
    }
    return rest;
}

// Forgets servers whose pods are gone. One that was removed by force and is wanted again comes back
// with its data instead. So does a bookie that ledgers need: both copies of an entry may be on
// bookies that were removed together.
static struct keeper_step forget_plan(const struct keeper_tier *tier) {
    for (int i = tier->replicas; i < KEEPER_SERVERS_MAX; i++) {
        if (!tier->servers[i].is_member || i < tier->wanted) continue;
        struct keeper_step step = step_of(KEEPER_FORGET, i, "its pod is gone");
        if (tier->servers[i].is_needed) step.action = KEEPER_SCALE;
        step.replicas = i + 1;
        return step;
    }
    return rest;
}

// MORE SERVERS

static struct keeper_step join_plan(const struct keeper_tier *tier) {
    for (int i = 0; i < tier->replicas && i < tier->wanted && !tier->has_bookies; i++) {
        const struct keeper_server *server = &tier->servers[i];
        if (server->is_member) continue;
        return server->is_running ? step_of(KEEPER_JOIN, i, "it runs and is no member yet")
                                  : step_of(KEEPER_WAIT, i, "it does not run yet");
    }
    return rest;
}

static struct keeper_step grow_plan(const struct keeper_tier *tier) {
    struct keeper_step step = step_of(KEEPER_SCALE, tier->replicas, "more servers are wanted");
    if (tier->wanted <= tier->replicas) return rest;
    // Metadata servers are added one at a time, since many new ones could form a majority without
    // the data.
    step.replicas = tier->has_bookies ? tier->wanted : tier->replicas + 1;
    return step;
}

// FEWER SERVERS

// The servers that stay have to run before another one leaves.
static struct keeper_step wait_plan(const struct keeper_tier *tier) {
    for (int i = 0; i < tier->wanted; i++) {
        if (!tier->servers[i].is_running) return step_of(KEEPER_WAIT, i, "it does not run");
        if (!tier->servers[i].is_member)
            return step_of(KEEPER_WAIT, i, "it is not registered in the metadata yet");
    }
    return rest;
}

static struct keeper_step shrink_plan(const struct keeper_tier *tier) {
    int last = tier->replicas - 1;
    const struct keeper_server *server = &tier->servers[last];
    if (tier->wanted >= tier->replicas) return rest;
    if (server->is_member && !(tier->has_bookies && server->is_drained))
        return step_of(KEEPER_LEAVE, last, "fewer servers are wanted");
    struct keeper_step step = step_of(KEEPER_SCALE, last, "no data needs it");
    if (tier->allowed != last) step.action = KEEPER_ALLOW;
    step.replicas = last;
    return step;
}

struct keeper_step keeper_plan(const struct keeper_tier *tier) {
    static struct keeper_step (*const parts[])(const struct keeper_tier *) = {
        volumes_free_plan, join_plan, grow_plan, forget_plan, wait_plan, shrink_plan};
    bool is_valid = tier->wanted > 0 && tier->wanted <= KEEPER_SERVERS_MAX && tier->replicas > 0 &&
                    tier->replicas <= KEEPER_SERVERS_MAX;
    if (!is_valid) return rest;
    if (tier->allowed != KEEPER_NONE && tier->wanted >= tier->replicas)
        return step_of(KEEPER_FORBID, KEEPER_NONE, "no server is to leave any more");
    if (tier->leaving != KEEPER_NONE && tier->leaving < tier->wanted)
        return step_of(KEEPER_STAY, tier->leaving, "it is wanted again");
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        struct keeper_step step = parts[i](tier);
        if (step.action != KEEPER_REST) return step;
    }
    return rest;
}
