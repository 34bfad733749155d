// Adding, changing and removing members; leadership transfer.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "tests/unit/meta_replica/stage.h"

enum { SEED = 13 };

// Starts nodes 1 to 3 as members. Node 4 runs and waits to be added.
static void open_with_one_to_come(struct stage *stage) {
    stage_open(stage, 4, 3, SEED);
    for (uint64_t id = 1; id <= 3; id++) stage_start(stage, id);
    stage_session(stage, stage_leader(stage), 77, 60000);
    stage_fill(stage_node(stage, 1), "a", 10);
    stage_start(stage, 4);
}

struct change {
    struct raft_config to;
    rt_err err;
    struct rt_why why;
};

static void config_piece(struct stage_node *node, void *argument) {
    *(struct raft_config *)argument = *meta_replica_config(node->replica);
}

static struct raft_config config_of(struct stage_node *node) {
    struct raft_config config;
    stage_run(node, config_piece, &config);
    return config;
}

static void change_piece(struct stage_node *node, void *argument) {
    struct change *change = argument;
    change->err = meta_replica_change_members(node->replica, &change->to, &change->why);
}

// Begins a change with the current configuration.
static struct change change_begin(struct stage_node *node) {
    return (struct change){.to = config_of(node)};
}

// Sets the roles of a member; 0 removes it.
static void change_member(struct stage *stage, struct change *change, uint64_t id, unsigned roles) {
    struct raft_config config = {.index = change->to.index};
    for (unsigned i = 0; i < change->to.count; i++) {
        if (change->to.members[i].id != id) config.members[config.count++] = change->to.members[i];
    }
    if (roles)
        cr_assert_eq(raft_config_put(&config, id, roles, stage->members[id - 1].address), RT_OK);
    change->to = config;
}

static rt_err change_ask(struct stage_node *node, struct change *change) {
    stage_run(node, change_piece, change);
    return change->err;
}

static void change_one(struct stage *stage, uint64_t id, unsigned roles) {
    struct stage_node *leader = stage_node(stage, stage_leader(stage));
    struct change change = change_begin(leader);
    change_member(stage, &change, id, roles);
    cr_assert_eq(change_ask(leader, &change), RT_OK, "%s", change.why.text);
    stage_pass(stage, 3000);
}

static bool leads_nothing(struct stage *stage, uint64_t id) {
    struct meta_replica_status status = stage_status(stage_node(stage, id));
    return !status.is_serving;
}

Test(meta_replica_membership, learner_gets_all_data_but_does_not_count_towards_a_quorum) {
    struct stage stage;
    open_with_one_to_come(&stage);
    stage_pass(&stage, 5000);
    cr_assert_eq(stage_status(stage_node(&stage, 4)).raft.leader, 0,
                 "node 4 must wait until it is added");
    change_one(&stage, 4, RAFT_LEARNER);
    stage_agree(&stage);
    cr_assert_not_null(stage_find(stage_node(&stage, 4), "/a9"));
    stage_fill(stage_node(&stage, 4), "b", 5);  // a learner forwards commands
    stage_crash(&stage, 1, RT_SIM_KILL);
    stage_crash(&stage, 2, RT_SIM_KILL);
    stage_pass(&stage, 10000);
    cr_assert(leads_nothing(&stage, 3) && leads_nothing(&stage, 4));
    stage_start(&stage, 1);
    cr_assert_neq(stage_leader(&stage), 4);
    stage_close(&stage);
}

static void facts_piece(struct stage_node *node, void *argument) {
    struct meta_peer_facts *facts = argument;
    cr_assert_not(meta_replica_peer_facts(node->replica, 9, facts));
    cr_assert(meta_replica_peer_facts(node->replica, 4, facts));
    meta_replica_peer_facts_reset(node->replica, 4);
}

Test(meta_replica_membership, frames_between_members_are_counted) {
    struct stage stage;
    struct meta_peer_facts facts;
    open_with_one_to_come(&stage);
    change_one(&stage, 4, RAFT_LEARNER);
    stage_agree(&stage);
    stage_fill(stage_node(&stage, 4), "b", 5);
    struct stage_node *leader = stage_node(&stage, stage_leader(&stage));
    stage_run(leader, facts_piece, &facts);
    cr_assert(facts.requests >= 5 && facts.received > facts.requests && facts.sent >= 5);
    cr_assert(facts.established_ms && facts.address);
    stage_run(leader, facts_piece, &facts);
    cr_assert(facts.requests == 0 && facts.received < 5 && facts.sent < 5);
    stage_close(&stage);
}

Test(meta_replica_membership, learner_that_becomes_a_voter_counts_towards_a_quorum) {
    struct stage stage;
    open_with_one_to_come(&stage);
    change_one(&stage, 4, RAFT_LEARNER);
    change_one(&stage, 4, RAFT_VOTER);
    stage_agree(&stage);
    cr_assert(raft_config_is_voter(meta_replica_config(stage.nodes[3].replica), 4));
    stage_crash(&stage, stage_leader(&stage) == 1 ? 2 : 1, RT_SIM_KILL);
    stage_fill(stage_node(&stage, 4), "b", 5);
    stage_lead(&stage, 4);
    stage_fill(stage_node(&stage, 4), "c", 5);
    stage_close(&stage);
}

Test(meta_replica_membership, added_member_survives_restarts_of_all_servers) {
    struct stage stage;
    open_with_one_to_come(&stage);
    change_one(&stage, 4, RAFT_VOTER);
    stage_agree(&stage);
    for (uint64_t id = 1; id <= 4; id++) stage_crash(&stage, id, RT_SIM_POWER_LOSS);
    stage_start_all(&stage);
    stage_leader(&stage);
    for (unsigned i = 0; i < 4; i++) cr_assert_eq(config_of(&stage.nodes[i]).count, 4);
    stage_agree(&stage);
    stage_close(&stage);
}

// One change adds a member and removes another, through a joint configuration.
Test(meta_replica_membership, one_change_replaces_a_member) {
    struct stage stage;
    open_with_one_to_come(&stage);
    stage_lead(&stage, 1);
    struct stage_node *leader = stage_node(&stage, 1);
    struct change change = change_begin(leader);
    change_member(&stage, &change, 3, 0);
    change_member(&stage, &change, 4, RAFT_VOTER);
    cr_assert_eq(change_ask(leader, &change), RT_OK);
    cr_assert(raft_config_is_joint(meta_replica_config(leader->replica)));
    stage_pass(&stage, 5000);
    struct raft_config now = config_of(leader);
    cr_assert_not(raft_config_is_joint(&now));
    cr_assert_eq(now.count, 3);
    cr_assert_not(raft_config_is_member(&now, 3));
    cr_assert(stage.nodes[2].has_failed);
    cr_assert_str_eq(stage.nodes[2].failure, "RT_ECLOSED: removed from the cluster");
    stage_crash(&stage, 2, RT_SIM_KILL);  // 1 and 4 are a majority of 1, 2, 4
    stage_fill(leader, "b", 5);
    stage_agree(&stage);
    stage_close(&stage);
}

Test(meta_replica_membership, leader_that_removes_itself_stops_and_another_member_leads) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    stage_session(&stage, stage_leader(&stage), 77, 60000);
    uint64_t old = stage_leader(&stage);
    change_one(&stage, old, 0);
    stage_pass(&stage, 10000);
    cr_assert(stage_node(&stage, old)->has_failed);
    uint64_t leader = stage_leader_but(&stage, old);
    cr_assert_eq(config_of(stage_node(&stage, leader)).count, 2);
    stage_fill(stage_node(&stage, leader), "b", 5);
    stage_close(&stage);
}

Test(meta_replica_membership, member_removed_while_it_was_down_stops_when_it_returns) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    uint64_t leader = stage_leader(&stage), other = leader == 1 ? 2 : 1;
    stage_session(&stage, leader, 77, 60000);
    stage_crash(&stage, other, RT_SIM_KILL);
    change_one(&stage, other, 0);
    stage_pass(&stage, 10000);
    stage_start(&stage, other);
    stage_pass(&stage, 20000);
    cr_assert_str_eq(stage_node(&stage, other)->failure, "RT_ECLOSED: removed from the cluster");
    cr_assert(stage_status(stage_node(&stage, leader)).is_serving);
    stage_close(&stage);
}

// REFUSALS

Test(meta_replica_membership, only_the_leader_changes_members_and_other_nodes_name_it) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    stage_lead(&stage, 2);
    struct change change = change_begin(stage_node(&stage, 1));
    change_member(&stage, &change, 3, 0);
    cr_assert_eq(change_ask(stage_node(&stage, 1), &change), RT_EAGAIN);
    cr_assert_str_eq(change.why.text, "node 1 is not the leader, node 2 is");
    stage_close(&stage);
}

Test(meta_replica_membership, membership_change_is_refused_while_another_is_under_way) {
    struct stage stage;
    open_with_one_to_come(&stage);
    struct stage_node *leader = stage_node(&stage, stage_leader(&stage));
    struct change first = change_begin(leader), second = first;
    change_member(&stage, &first, 4, RAFT_LEARNER);
    cr_assert_eq(change_ask(leader, &first), RT_OK);
    change_member(&stage, &second, leader->options.node_id == 1 ? 2 : 1, 0);
    cr_assert_eq(change_ask(leader, &second), RT_EBUSY);
    cr_assert_not_null(strstr(second.why.text, "the change was refused: "), "%s", second.why.text);
    stage_pass(&stage, 3000);
    cr_assert_eq(config_of(leader).count, 4);
    stage_close(&stage);
}

Test(meta_replica_membership, change_to_a_cluster_without_voters_is_refused) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    struct stage_node *leader = stage_node(&stage, stage_leader(&stage));
    struct change change = {.err = RT_OK};
    cr_assert_eq(change_ask(leader, &change), RT_EINVAL);
    change = change_begin(leader);
    for (uint64_t id = 1; id <= 3; id++) change_member(&stage, &change, id, RAFT_LEARNER);
    cr_assert_eq(change_ask(leader, &change), RT_EINVAL);
    cr_assert_eq(config_of(leader).index, 1);
    stage_close(&stage);
}

// MEMBERSHIP REQUESTS that a client sends to a follower

#define WANTED RT_BYTES_LITERAL("the members that a client wants")

static void ask_piece(struct stage_node *node, void *argument) {
    struct proto_zk_id id = {RT_BYTES_LITERAL("super"), RT_BYTES_LITERAL("")};
    const struct meta_command command = {.kind = META_REQUEST,
                                         .origin = node->options.node_id,
                                         .ticket = 4711,
                                         .request = {{.items = &id, .count = 1}, WANTED}};
    *(rt_err *)argument = meta_replica_ask_members(node->replica, &command);
}

static rt_err ask_members(struct stage_node *node) {
    rt_err err;
    stage_run(node, ask_piece, &err);
    return err;
}

Test(meta_replica_membership, leader_decides_a_membership_request_of_a_followers_client) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    stage_lead(&stage, 2);
    struct stage_node *leader = stage_node(&stage, 2), *other = stage_node(&stage, 1);
    leader->members_wanted = WANTED;
    leader->members_answer = (struct meta_members_answer){PROTO_ZK_ERR_BADVERSION, 99};
    cr_assert_eq(ask_members(leader), RT_EAGAIN, "the leader does not forward requests");
    cr_assert_eq(ask_members(other), RT_OK);
    stage_pass(&stage, 1000);
    cr_assert(leader->members_asked == 1 && other->members_answered == 1);
    cr_assert_eq(other->answered_ticket, 4711);
    cr_assert_eq(other->answered.err, PROTO_ZK_ERR_BADVERSION);
    cr_assert_eq(other->answered.index, 99);
    stage_close(&stage);
}

Test(meta_replica_membership, lost_leader_interrupts_a_membership_request) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    stage_lead(&stage, 2);
    struct stage_node *other = stage_node(&stage, 1);
    unsigned before = other->interrupted;
    // The leader accepts the change, but never applies it.
    stage_node(&stage, 2)->members_wanted = WANTED;
    cr_assert_eq(ask_members(other), RT_OK);
    stage_pass(&stage, 1000);
    cr_assert(other->members_answered == 1 && other->interrupted == before);
    stage_crash(&stage, 2, RT_SIM_KILL);
    stage_pass(&stage, 5000);
    cr_assert_eq(other->interrupted, before + 1);
    stage_close(&stage);
}

// LEADERSHIP

struct transfer {
    uint64_t to;
    rt_err err;
};

static void transfer_piece(struct stage_node *node, void *argument) {
    struct transfer *transfer = argument;
    transfer->err = meta_replica_transfer(node->replica, transfer->to);
}

static rt_err transfer(struct stage_node *node, uint64_t to) {
    struct transfer asked = {.to = to};
    stage_run(node, transfer_piece, &asked);
    return asked.err;
}

Test(meta_replica_membership, leadership_goes_to_the_named_or_the_most_up_to_date_member) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    for (unsigned round = 0; round < 4; round++) {
        for (uint64_t id = 1; id <= 3; id++) stage_lead(&stage, id);
    }
    cr_assert_eq(transfer(stage_node(&stage, 3), 0), RT_OK);
    cr_assert_neq(stage_leader_but(&stage, 3), 3);
    stage_close(&stage);
}

Test(meta_replica_membership, only_the_leader_transfers_leadership_and_only_to_a_voter) {
    struct stage stage;
    open_with_one_to_come(&stage);
    change_one(&stage, 4, RAFT_LEARNER);
    stage_lead(&stage, 1);
    cr_assert_eq(transfer(stage_node(&stage, 2), 3), RT_EAGAIN);
    cr_assert_eq(transfer(stage_node(&stage, 1), 4), RT_EINVAL);
    cr_assert_eq(transfer(stage_node(&stage, 1), 9), RT_EINVAL);
    stage_pass(&stage, 2000);
    cr_assert_eq(stage_leader(&stage), 1);
    stage_close(&stage);
}

struct since {
    uint64_t peer, established_ms;
};

static void since_piece(struct stage_node *node, void *argument) {
    struct since *since = argument;
    struct meta_peer_facts facts;
    cr_assert(meta_replica_peer_facts(node->replica, since->peer, &facts));
    since->established_ms = facts.established_ms;
}

// Otherwise clients would lose their connections when a server's address for clients is set.
Test(meta_replica_membership, new_address_for_clients_does_not_interrupt_the_servers) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    uint64_t leader = stage_leader(&stage);
    struct stage_node *follower = stage_node(&stage, leader == 1 ? 2 : 1);
    struct since before = {.peer = leader}, after = {.peer = leader};
    stage_run(follower, since_piece, &before);
    stage_pass(&stage, 1000);
    struct change change = change_begin(stage_node(&stage, leader));
    for (unsigned i = 0; i < change.to.count; i++) {
        char *address = change.to.members[i].address;
        size_t size = strcspn(address, ";");
        snprintf(address + size, RAFT_ADDRESS_SIZE - size, ";0.0.0.0:2200");
    }
    cr_assert_eq(change_ask(stage_node(&stage, leader), &change), RT_OK, "%s", change.why.text);
    stage_pass(&stage, 3000);
    cr_assert(strstr(config_of(follower).members[0].address, ":2200"));
    stage_run(follower, since_piece, &after);
    cr_assert_eq(after.established_ms, before.established_ms);
    cr_assert_eq(follower->interrupted, 0);
    stage_close(&stage);
}

static void request_done(struct meta_member_request *request) {
    (void)request;
}

static void request_piece(struct stage_node *node, void *argument) {
    meta_replica_member_request(node->replica, argument);
}

Test(meta_replica_membership, removal_does_not_count_on_a_member_whose_connection_just_closed) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    stage_session(&stage, stage_leader(&stage), 77, 60000);
    stage_agree(&stage);
    uint64_t leader = stage_leader(&stage), dead = leader % 3 + 1, kept = dead % 3 + 1;
    stage_pass(&stage, 1000);
    stage_crash(&stage, dead, RT_SIM_KILL);
    stage_pass(&stage, 20);
    struct meta_member_request request = {.goal = {.kind = META_MEMBER_REMOVE, .id = kept},
                                          .done = request_done};
    stage_run(stage_node(&stage, leader), request_piece, &request);
    stage_pass(&stage, 5000);
    cr_assert_eq(config_of(stage_node(&stage, leader)).count, 3, "%s", request.answer.text);
    stage_fill(stage_node(&stage, leader), "a", 5);
    stage_close(&stage);
}
