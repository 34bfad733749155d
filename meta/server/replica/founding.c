// Finds the cluster of a node that is configured with other members.
//
// A node with data belongs to its cluster for good. A node without data asks the other configured
// members, and then does one of these:
// - It joins a cluster that has it as a member, or is to have it. This happens if the others
//   founded the cluster without it, if its disk was replaced, or if a cluster of one is extended.
// - It joins the cluster to which most of the others belong, and waits there to be added.
// - It founds a cluster with them when all have answered. The first reachable member in the order
//   of ids founds it and the others join, because their server lists may differ. If one of them has
//   data, it waits to be added there instead.
//
// A missing member may have the data of an earlier cluster with the same server lines. So a
// majority founds a cluster only if an operator has made the file `initialize`, after a timeout,
// and gives it an id of its own: the two clusters never mix. When they meet, the members of a
// cluster without data join the other one.
//
// A node with data from a cluster of one that is now configured with others keeps that data. Once a
// majority of them is connected, its first action is to add them as members. From then on every
// decision needs a majority, and the others that have its entries stay in this cluster, so a
// network partition cannot make them found a second one. The node serves clients once that majority
// has accepted the change.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/replica/replica_internal.h"

enum { DISCOVERY_TICKS = 10, SAYS_EVERY_MS = 10000, TIMEOUT_MS = 2000, PATH_MAX_SIZE = 512 };
enum { BUILTIN_ZNODES = 4 };  // the root, and /zookeeper with its two children

static bool is_self(const struct meta_replica *replica, unsigned at) {
    return replica->members[at].id == replica->options.node_id;
}

static bool is_there(const struct meta_replica *replica, unsigned at) {
    return is_self(replica, at) || meta_peers_is_connected(replica->peers, replica->members[at].id);
}

static bool has_majority(struct meta_replica *replica) {
    unsigned voters = 0, there = 0;
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        if (replica->members[i].is_observer) continue;
        voters++;
        there += is_there(replica, i);
    }
    return there > voters / 2;
}

static bool are_all_connected(const struct meta_replica *replica) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        if (!is_there(replica, i)) return false;
    }
    return true;
}

// Returns the ids of the members it waits for, for the log line.
static const char *missing_text(const struct meta_replica *replica, struct rt_buf *text) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        if (!is_there(replica, i)) rt_buf_print(text, " %" PRIu64, replica->members[i].id);
    }
    rt_buf_append(text, RT_BYTES("", 1));
    return text->size > 1 ? (const char *)text->data + 1 : "none";
}

static bool is_log_due(const struct meta_replica *replica) {
    uint64_t every = SAYS_EVERY_MS / replica->options.tick_ms;
    return every == 0 || replica->discovery_ticks % every == 0;
}

// HELLOS FROM PEERS

void replica_peer_report(struct meta_replica *replica, const struct meta_peer_hello *hello) {
    struct replica_peer_report report = {.cluster = hello->cluster,
                                         .is_heard = true,
                                         .has_no_history = hello->has_no_history,
                                         .is_invited = hello->is_invited,
                                         .is_newcomer = hello->is_newcomer,
                                         .has_data = hello->has_data,
                                         .last = hello->last};
    replica_doubt_on_peer_report(replica, &report);
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        struct replica_peer_report *heard = &replica->heard[i];
        if (replica->members[i].id != hello->from) continue;
        // The peer may have made this node a member since, but this process has not yet answered.
        report.is_newcomer |= heard->is_newcomer && heard->cluster == report.cluster;
        report.has_told_progress = heard->has_told_progress;
        *heard = report;
    }
}

static bool has_line(const struct meta_replica *replica, uint64_t id) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        if (replica->members[i].id == id) return true;
    }
    return false;
}

// The upper half of an id stands for the server lines.
bool replica_is_founder_of(const struct meta_replica *replica, uint64_t cluster) {
    return cluster && cluster >> 32 == replica->founding_cluster >> 32;
}

bool replica_invites(const struct meta_replica *replica, uint64_t id) {
    bool founds = !replica->raft && replica_is_founder_of(replica, replica->identity.cluster);
    if ((founds || replica->is_growing) && has_line(replica, id)) return true;
    return replica->raft && raft_config_is_member(raft_config(replica->raft), id);
}

static bool was_alone(const struct raft_config *config, uint64_t self) {
    return replica_config_is_of_one(config) && raft_config_is_alone(config, self);
}

bool replica_is_just_imported(const struct raft_status *status) {
    return status->last > 1 && status->last == status->snapshot.index &&
           status->snapshot.term == RAFT_FIRST_TERM;
}

// Whether no decision of the cluster can have depended on the node `id`.
bool replica_is_newcomer(const struct meta_replica *replica, uint64_t id) {
    struct raft_status status;
    struct raft_position at;
    const struct raft_config *committed;
    if (!replica->raft || replica->doubt.is_raised) return false;
    raft_status(replica->raft, &status);
    if (was_alone(raft_config(replica->raft), status.id) || replica_is_just_imported(&status))
        return true;
    return status.ready && raft_snapshot_facts(replica->raft, status.commit, &at, &committed) &&
           !raft_config_is_voter(committed, id);
}

// NODES WITHOUT DATA

static unsigned count_in(const struct meta_replica *replica, uint64_t cluster) {
    unsigned count = 0;
    for (unsigned i = 0; i < replica->options.member_count; i++)
        count += replica->heard[i].cluster == cluster && !replica->heard[i].has_no_history;
    return count;
}

// Returns the cluster to join, or 0. Prefers a cluster with data to one that was just founded.
static uint64_t cluster_to_join(const struct meta_replica *replica) {
    uint64_t founded = 0;
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        const struct replica_peer_report *heard = &replica->heard[i];
        if (!heard->cluster) continue;
        bool most = count_in(replica, heard->cluster) > replica->options.member_count / 2;
        bool is_ours = heard->is_invited || replica_is_founder_of(replica, heard->cluster);
        if (most || (is_ours && !heard->has_no_history)) return heard->cluster;
        if (is_ours) founded = heard->cluster;
    }
    return founded;
}

// Like ZooKeeper's file `initialize`: an operator confirms that this server is part of a new
// cluster.
static bool is_initialized(struct meta_replica *replica, bool remove) {
    char path[PATH_MAX_SIZE];
    bool found = false;
    snprintf(path, sizeof(path), "%s/initialize", replica->data_dir);
    if (rt_path_exists_now(replica->machine, path, &found) || !found) return false;
    return !remove || !rt_path_remove_now(replica->machine, path);
}

static bool is_first(const struct meta_replica *replica) {
    unsigned first = 0;
    while (replica->members[first].is_observer || !is_there(replica, first)) {
        if (++first == replica->options.member_count) return true;
    }
    return is_self(replica, first);
}

// Many servers can be new at once, so a cluster with data need not have most of the server lines.
static bool has_heard_of_data(const struct meta_replica *replica) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        const struct replica_peer_report *heard = &replica->heard[i];
        if (heard->cluster && !heard->has_no_history) return true;
    }
    return false;
}

// The first member may be connected to fewer peers than this node and so be unable to found a
// cluster. After TIMEOUT_MS this node founds it instead.
static bool may_found(struct meta_replica *replica) {
    bool needs_operator = replica->options.founds_initialized_only || !are_all_connected(replica);
    if (needs_operator && !is_initialized(replica, false)) return false;
    if (has_heard_of_data(replica)) return false;
    uint64_t waited_ms = (uint64_t)replica->discovery_ticks * replica->options.tick_ms;
    bool is_over = waited_ms >= replica->options.founding_ms && has_majority(replica);
    if (is_over && waited_ms >= replica->options.founding_ms + TIMEOUT_MS) return true;
    return (is_over || are_all_connected(replica)) && is_first(replica);
}

static uint64_t cluster_to_found(struct meta_replica *replica) {
    uint32_t salt = 0;
    if (are_all_connected(replica)) return replica->founding_cluster;
    rt_machine_entropy(replica->machine, &salt, sizeof(salt));
    return replica->founding_cluster ^ (salt | 1);
}

static const char *waiting_advice(const struct meta_replica *replica) {
    if (replica->options.founds_initialized_only)
        return " advice=\"db.autocreate is false, or dataDir has ZooKeeper's data: start "
               "the server that has imported them, or, if the cluster is a new one, make the "
               "file 'initialize' in dataDir\"";
    if (!are_all_connected(replica))
        return " advice=\"start the missing servers, which may have data; to begin without "
               "them, make the file 'initialize' in dataDir\"";
    return "";
}

static void log_waiting(struct meta_replica *replica) {
    struct rt_buf missing = {0};
    if (!is_log_due(replica)) return;
    rt_log_warn("meta",
                "this server has no data, and waits for the others to found a cluster or to hear "
                "of one missing=\"%s\"%s",
                missing_text(replica, &missing), waiting_advice(replica));
    rt_buf_fini(&missing);
}

// If the cluster has a history, this node may have been part of it with another disk.
rt_err replica_settle(struct meta_replica *replica, uint64_t cluster, struct rt_why *why) {
    rt_err err = RT_OK;
    replica->identity = (struct meta_identity){cluster, replica->options.node_id};
    for (unsigned i = 0; i < replica->options.member_count; i++)
        replica_doubt_on_peer_report(replica, &replica->heard[i]);
    if (replica->hearing.has_history || replica->is_joining)
        err =
            replica_doubt_raise_now(replica, (struct replica_doubt){.term = RAFT_FIRST_TERM}, why);
    if (!err)
        err = meta_identity_write_now(replica->machine, replica->data_dir, &replica->identity, why);
    if (!err) err = replica_bring_up_now(replica, why);
    if (!err && !replica->doubt.is_raised) err = replica_core_start(replica, why);
    if (!err) replica_hello_repeat(replica);
    return err;
}

static void unknown_cluster_tick(struct meta_replica *replica) {
    struct rt_why why = {{0}};
    struct rt_buf missing = {0};
    if (replica->discovery_ticks < DISCOVERY_TICKS && !are_all_connected(replica)) return;
    uint64_t cluster = cluster_to_join(replica);
    bool joins = cluster != 0;
    if (!cluster && may_found(replica)) cluster = cluster_to_found(replica);
    if (!cluster) {
        log_waiting(replica);
        return;
    }
    rt_log_info("meta", "%s a cluster cluster=%016" PRIx64 " missing=\"%s\"",
                joins ? "joins" : "founds", cluster, missing_text(replica, &missing));
    rt_buf_fini(&missing);
    rt_err err = replica_settle(replica, cluster, &why);
    if (err)
        replica_fail(replica, err, why.text);
    else if (replica->raft)
        (void)is_initialized(replica, true);
}

static void log_doubt(struct meta_replica *replica) {
    struct rt_buf missing = {0};
    if (!is_log_due(replica)) return;
    rt_log_warn(
        "meta",
        "this server is new or may have lost data, and takes no part until it has heard all "
        "other members or their leader missing=\"%s\" advice=\"start them; if they are lost "
        "for good, see docs/run-book.md, Lost servers\"",
        missing_text(replica, &missing));
    rt_buf_fini(&missing);
}

// Runs if the node knows its cluster, but its log is empty or it is in doubt. It asks the peers
// first: it must not vote for a log shorter than theirs until it has caught up.
static void known_cluster_tick(struct meta_replica *replica) {
    struct rt_why why = {{0}};
    if (replica->discovery_ticks < DISCOVERY_TICKS && !are_all_connected(replica)) return;
    rt_err err = RT_OK;
    if (replica->doubt.is_raised)
        err = replica_doubt_set_bound_now(replica, is_initialized(replica, false), &why);
    if (!err && replica->doubt.is_raised && !replica->doubt.is_bounded) return log_doubt(replica);
    if (!err && replica->raft)
        replica_core_report_data_loss(replica);
    else if (!err)
        err = replica_core_start(replica, &why);
    if (err) return replica_fail(replica, err, why.text);
    (void)is_initialized(replica, true);
    replica_hello_repeat(replica);
}

void replica_discovery_tick(struct meta_replica *replica) {
    replica->discovery_ticks++;
    if (replica->log)
        known_cluster_tick(replica);
    else if (!replica->is_joining)  // if joining, it waits for a member to connect
        unknown_cluster_tick(replica);
}

// TWO CLUSTERS WITH THE SAME MEMBERS

static const struct meta_znode *znode_at(const struct meta_replica *replica, const char *path) {
    return meta_store_find_now(replica->store, rt_bytes_of(path));
}

// Brokers and the services' `geminga init` fill a new tree at once. But bookies with data refuse
// it, and until a bookie has stored its cookie there, no message can have been acknowledged.
bool replica_has_data(const struct meta_replica *replica) {
    if (!replica->log || replica->failing) return false;
    if (meta_store_totals(replica->store).nodes <= BUILTIN_ZNODES) return false;
    if (!znode_at(replica, "/ledgers/INSTANCEID")) return true;
    if (znode_at(replica, "/admin/ledger-instance")) return true;  // the bookies use other servers
    const struct meta_znode *cookies = znode_at(replica, "/ledgers/cookies");
    return cookies ? cookies->children > 0 : meta_store_failure(replica->store) != RT_OK;
}

bool replica_is_foreign(const struct meta_replica *replica, uint64_t id) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        uint64_t own = replica->identity.cluster, other = replica->heard[i].cluster;
        if (replica->members[i].id == id) return own && other && other != own;
    }
    return false;
}

static bool is_in_other_cluster(const struct meta_replica *replica, unsigned at) {
    const struct raft_config *config = meta_replica_config(replica);
    uint64_t id = replica->members[at].id;
    return (!config || !config->count || replica->is_growing ||
            raft_config_is_member(config, id)) &&
           replica_is_foreign(replica, id);
}

bool replica_sees_other_cluster(const struct meta_replica *replica) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        if (is_in_other_cluster(replica, i)) return true;
    }
    return false;
}

// The ids decide between two clusters that were founded at the same moment.
static bool is_preferred(const struct meta_replica *replica,
                         const struct replica_peer_report *other) {
    if (other->has_data) return true;
    return replica_has_no_history(replica) &&
           (!other->has_no_history || other->cluster < replica->identity.cluster);
}

// Whether this node is known to have acknowledged no entry.
static bool is_blank(const struct meta_replica *replica) {
    return replica_has_no_history(replica) &&
           (!replica->doubt.is_raised || replica->doubt.is_bounded);
}

// With a wildcard address in its own line, each server hashes other lines than its peers.
static bool is_of_new_cluster(const struct meta_replica *replica) {
    return replica_is_founder_of(replica, replica->identity.cluster) ||
           (!replica->is_joining && !replica->hearing.has_history && is_blank(replica));
}

// Returns the cluster that this node should belong to instead of its own, or 0.
static uint64_t cluster_to_prefer(const struct meta_replica *replica) {
    uint64_t cluster = 0;
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        const struct replica_peer_report *heard = &replica->heard[i];
        if (heard->cluster == replica->identity.cluster && heard->has_data) return 0;
        if (is_in_other_cluster(replica, i) && heard->is_invited && is_preferred(replica, heard))
            cluster = heard->cluster;
    }
    if (!cluster || !is_of_new_cluster(replica)) return 0;
    uint64_t applied = meta_store_totals(replica->store).applied.index,
             last = replica_last_stored(replica).index;
    return (applied >= last || last <= 1) && !replica_has_data(replica) ? cluster : 0;
}

// A cluster without a history may need this node for its first election. Like an empty node that
// joins it (replica_settle), this one has forgotten no entry, and so waits for no other member.
static struct replica_doubt doubt_in(const struct meta_replica *replica, uint64_t cluster) {
    struct replica_doubt doubt = {.is_raised = true, .discards = true, .term = RAFT_FIRST_TERM};
    if (count_in(replica, cluster) || !is_blank(replica)) return doubt;
    struct raft_status status = {.term = replica->found_log.hard_state.term};
    if (replica->raft) raft_status(replica->raft, &status);
    doubt.is_bounded = true;
    doubt.term = status.term > RAFT_FIRST_TERM ? status.term : 0;  // it may have voted
    return doubt;
}

// After a crash between the two files, it is an emptied member of its former cluster. The doubt is
// for the next start: in this process it would tell peers that the former cluster has a history.
void replica_cluster_review(struct meta_replica *replica) {
    struct rt_why why = {{0}};
    const struct meta_identity to = {replica->log ? cluster_to_prefer(replica) : 0,
                                     replica->options.node_id};
    if (!to.cluster) return;
    const struct replica_doubt doubt = doubt_in(replica, to.cluster);
    rt_err err = replica_doubt_write_now(replica, &doubt, &why);
    if (!err) err = meta_identity_write_now(replica->machine, replica->data_dir, &to, &why);
    if (!err)
        err = rt_why_set(&why, RT_EAGAIN,
                         "its cluster has no data, and a member belongs to the cluster %016" PRIx64
                         "; the next start joins that one",
                         to.cluster);
    replica_fail(replica, err, why.text);
}

// NODES WITH DATA FROM A CLUSTER OF ONE

static rt_err others_check(struct meta_replica *replica, struct rt_why *why) {
    const struct raft_config *config = raft_config(replica->raft);
    if (!config->count || raft_config_is_alone(config, replica->options.node_id)) return RT_OK;
    if (replica->options.is_left_alone) {
        replica->is_taking_over = true;
        return RT_OK;
    }
    return rt_why_set(why, RT_EINVAL,
                      "%s is of one of %u servers, and the configuration has no other now: give it "
                      "their server lines again and remove them with reconfig, or, if they are "
                      "lost for good, start it with geminga.alone=true",
                      replica->data_dir, config->count);
}

// Makes this node the only member after an operator has declared the others lost. Runs before any
// other step.
void replica_take_over(struct meta_replica *replica) {
    const struct raft_event alone = {.kind = RAFT_LEFT_ALONE};
    replica->is_taking_over = false;
    if (replica->options.is_left_alone)
        rt_log_warn("meta",
                    "geminga.alone=true: removing all other servers from the cluster and "
                    "continuing alone");
    rt_err err = replica_step(replica, &alone);
    if (err) replica_fail(replica, err, "removing the lost members");
}

rt_err replica_members_check(struct meta_replica *replica, struct rt_why *why) {
    const struct raft_config *config = raft_config(replica->raft);
    struct raft_status status;
    raft_status(replica->raft, &status);
    if (replica->is_salvaging && status.repairing) replica->is_taking_over = true;
    if (replica->is_alone) return others_check(replica, why);
    if (!was_alone(config, status.id)) return RT_OK;
    if (status.repairing)
        return rt_why_set(why, RT_ECORRUPT,
                          "%s is damaged, and the other servers have nothing to repair it from: "
                          "run this one alone first, without their server lines",
                          replica->data_dir);
    replica->awaits_majority = replica->is_growing = true;
    return RT_OK;
}

static void members_propose(struct meta_replica *replica) {
    struct raft_config to;
    struct rt_why why = {{0}};
    replica_founding_config(replica, &to);
    rt_err err = meta_replica_change_members(replica, &to, &why);
    if (err == RT_EBUSY || err == RT_EAGAIN) return;  // retried on the next tick
    if (err)
        replica_fail(replica, err, why.text);
    else
        rt_log_info("meta",
                    "this server ran alone and is adding the other configured servers count=%u",
                    to.count);
}

void replica_grow(struct meta_replica *replica) {
    const struct raft_config *config = raft_config(replica->raft);
    struct rt_buf missing = {0};
    replica->discovery_ticks++;
    if (replica->awaits_majority && has_majority(replica)) replica->awaits_majority = false;
    if (replica->awaits_majority && is_log_due(replica)) {
        rt_log_warn("meta",
                    "this server ran alone and is one of several now: it serves when most of them "
                    "are there missing=\"%s\"",
                    missing_text(replica, &missing));
        rt_buf_fini(&missing);
    }
    if (replica->awaits_majority) return;
    bool is_changed = !was_alone(config, replica->options.node_id);
    if (!is_changed && replica->status.ready) members_propose(replica);
    if (!is_changed || config->index > replica->status.commit) return;
    replica->is_growing = false;
    replica->options.events->status_changed(replica->options.events);
}
