#include "meta/server/replica/member_step.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum {
    SILENT_TICKS_MAX = 20,  // a member that was silent for longer does not count as running
    LAG_MAX = 1000          // a participant may lack this many entries when it gets its vote
};

__attribute__((format(printf, 3, 4))) static void say(struct meta_member_step *step,
                                                      enum meta_member_state state,
                                                      const char *format, ...) {
    va_list arguments;
    step->state = state;
    va_start(arguments, format);
    vsnprintf(step->text, sizeof(step->text), format, arguments);
    va_end(arguments);
}

// THE ADDRESS: "host:peerPort:electionPort:ROLE[;client address]"

static bool has_role_observer(const char *address) {
    static const char role[] = ":observer";
    size_t server = strcspn(address, ";"), size = strlen(role);
    return server >= size && memcmp(address + server - size, role, size) == 0;
}

// The address of a future participant while it catches up.
static void address_as_observer(const char *address, char *observer) {
    size_t server = strcspn(address, ";"), size = server;
    while (size && address[size - 1] != ':') size--;
    // ":observer" is shorter than ":participant".
    snprintf(observer, RAFT_ADDRESS_SIZE, "%.*sobserver%s", (int)size, address, address + server);
}

// Length of "host:peerPort".
static size_t host_and_port_length(const char *address) {
    size_t host = address[0] == '[' ? strcspn(address, "]") : 0;
    host += strcspn(address + host, ":");
    return address[host] ? host + 1 + strcspn(address + host + 1, ":") : host;
}

static bool is_same_host_and_port(const char *a, const char *b) {
    size_t size = host_and_port_length(a);
    return size == host_and_port_length(b) && memcmp(a, b, size) == 0;
}

// WHICH MEMBERS RUN

struct count {
    unsigned voters, running, unknown;
};

// Counts the voters, and those that run. A new leader may not know yet which members answer; they
// count as unknown. A server at a new address does not count as running, unless it is this leader
// and the only voter.
static struct count voters_count(const struct meta_member_view *view,
                                 const struct raft_config *config) {
    struct count count = {0};
    for (unsigned i = 0; i < config->count; i++) {
        const struct raft_member *member = &config->members[i];
        const struct raft_member *now = raft_config_find(view->config, member->id);
        if (!(member->roles & RAFT_VOTER)) continue;
        count.voters++;
        if (now && !is_same_host_and_port(member->address, now->address)) continue;
        if (member->id == view->status->id) {
            count.running++;
        } else if (now) {
            const struct raft_peer_status *peer = &view->peers[now - view->config->members];
            bool is_recent = peer->silent_ticks <= SILENT_TICKS_MAX;
            count.running += is_recent && peer->acked_round;
            count.unknown += is_recent && !peer->acked_round;
        }
    }
    if (count.voters == 1 && raft_config_has_role(config, view->status->id, RAFT_VOTER))
        count.running = 1;
    return count;
}

// Proposes the change only if a majority of the new voters runs. Otherwise it could never commit,
// and would stop the cluster.
static void change_propose(const struct meta_member_view *view, struct meta_member_step *step) {
    struct count count = voters_count(view, &step->to);
    if (count.running > count.voters / 2)
        step->changes = true;
    else if (count.running + count.unknown > count.voters / 2)
        say(step, META_MEMBER_WORKING, "waiting to hear from the other members");
    else if (count.voters == 0)
        say(step, META_MEMBER_REFUSED, "the cluster would have no participant left");
    else
        say(step, META_MEMBER_REFUSED,
            "only %u of the remaining %u participants run: the cluster would lose its majority",
            count.running, count.voters);
}

// ADDING

static void member_put(const struct meta_member_view *view, const struct meta_member_change *goal,
                       bool is_observer, struct meta_member_step *step) {
    char address[RAFT_ADDRESS_SIZE];
    if (is_observer)
        address_as_observer(goal->address, address);
    else
        snprintf(address, sizeof(address), "%s", goal->address);
    step->to = *view->config;
    if (raft_config_put(&step->to, goal->id, is_observer ? RAFT_LEARNER : RAFT_VOTER, address))
        say(step, META_MEMBER_REFUSED, "the id or the address is not valid, or there are too many");
    else
        change_propose(view, step);
}

static void member_promote(const struct meta_member_view *view,
                           const struct meta_member_change *goal, const struct raft_member *member,
                           struct meta_member_step *step) {
    const struct raft_peer_status *peer = &view->peers[member - view->config->members];
    uint64_t last = view->status->last, behind = last > peer->match ? last - peer->match : 0;
    if (!peer->acked_round || peer->silent_ticks > SILENT_TICKS_MAX) {
        say(step, META_MEMBER_WORKING, "waiting for server %" PRIu64 " to run and to connect",
            goal->id);
    } else if (!peer->match || peer->progress == RAFT_SEND_SNAPSHOT || behind > LAG_MAX) {
        say(step, META_MEMBER_WORKING,
            "server %" PRIu64 " is catching up, %" PRIu64 " entries behind", goal->id, behind);
    } else {
        say(step, META_MEMBER_WORKING, "server %" PRIu64 " has caught up and becomes a participant",
            goal->id);
        member_put(view, goal, false, step);
    }
}

static const struct raft_member *other_member_at_address(const struct raft_config *config,
                                                         const struct meta_member_change *goal) {
    for (unsigned i = 0; i < config->count; i++) {
        const struct raft_member *member = &config->members[i];
        if (member->id != goal->id && is_same_host_and_port(member->address, goal->address))
            return member;
    }
    return NULL;
}

static void member_add(const struct meta_member_view *view, const struct meta_member_change *goal,
                       struct meta_member_step *step) {
    const struct raft_member *member = raft_config_find(view->config, goal->id);
    const struct raft_member *other = other_member_at_address(view->config, goal);
    bool is_observer = has_role_observer(goal->address);
    unsigned role = is_observer ? RAFT_LEARNER : RAFT_VOTER;
    if (view->is_alone) {
        say(step, META_MEMBER_REFUSED,
            "this server runs alone: give it the server lines of all servers in zoo.cfg instead");
    } else if (other) {
        say(step, META_MEMBER_REFUSED, "server %" PRIu64 " has this address", other->id);
    } else if (member && member->roles == role && strcmp(member->address, goal->address) == 0) {
        say(step, META_MEMBER_DONE, "server %" PRIu64 " is %s", goal->id,
            is_observer ? "an observer" : "a participant");
    } else if (member && member->roles == RAFT_LEARNER && !is_observer &&
               is_same_host_and_port(member->address, goal->address)) {
        member_promote(view, goal, member, step);
    } else if (member && member->id == view->status->id && is_observer) {
        step->transfers = true;
        say(step, META_MEMBER_WORKING, "server %" PRIu64 " hands leadership over", goal->id);
    } else {
        say(step, META_MEMBER_WORKING, "server %" PRIu64 " is being added", goal->id);
        member_put(view, goal, is_observer || !member || member->roles == RAFT_LEARNER, step);
    }
}

// REMOVING

static void member_remove(const struct meta_member_view *view,
                          const struct meta_member_change *goal, struct meta_member_step *step) {
    if (!raft_config_find(view->config, goal->id)) {
        say(step, META_MEMBER_DONE, "server %" PRIu64 " is no member", goal->id);
        return;
    }
    say(step, META_MEMBER_WORKING, "server %" PRIu64 " is being removed", goal->id);
    for (unsigned i = 0; i < view->config->count; i++) {
        const struct raft_member *member = &view->config->members[i];
        if (member->id != goal->id) step->to.members[step->to.count++] = *member;
    }
    change_propose(view, step);
    if (!step->changes || goal->id != view->status->id) return;
    step->changes = false;
    step->transfers = true;
    say(step, META_MEMBER_WORKING, "server %" PRIu64 " hands leadership over", goal->id);
}

void meta_member_step(const struct meta_member_change *goal, const struct meta_member_view *view,
                      struct meta_member_step *step) {
    const struct raft_status *status = view->status;
    *step = (struct meta_member_step){0};
    bool is_settled = view->config->index <= status->commit && !raft_config_is_joint(view->config);
    if (!status->ready)
        say(step, META_MEMBER_WORKING, "a new leader is starting");
    else if (!is_settled)
        say(step, META_MEMBER_WORKING, "a change of the members is being committed");
    else if (status->transfer_to)
        say(step, META_MEMBER_WORKING, "leadership passes to server %" PRIu64, status->transfer_to);
    else if (goal->kind == META_MEMBER_ADD)
        member_add(view, goal, step);
    else
        member_remove(view, goal, step);
}
