// The next step of a change of the members, for each situation that a leader can be in.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/replica/member_step.h"

enum { LEADER = 1, LAST = 5000 };

static struct raft_config config;
static struct raft_status status;
static struct meta_member_view view;
static struct meta_member_step step;

static void member_put(uint64_t id, unsigned roles) {
    char address[RAFT_ADDRESS_SIZE];
    snprintf(address, sizeof(address), "m%d:2888:3888:%s;2181", (int)id,
             roles == RAFT_LEARNER ? "observer" : "participant");
    cr_assert_eq(raft_config_put(&config, id, roles, address), RT_OK);
}

static struct raft_peer_status *peer_of(uint64_t id) {
    return &view.peers[raft_config_find(&config, id) - config.members];
}

// Members 1 to `count` have all entries and answer; the first one leads.
static void stage(unsigned count) {
    config = (struct raft_config){.index = 7};
    status = (struct raft_status){
        .id = LEADER, .role = RAFT_LEADER, .ready = true, .commit = LAST, .last = LAST};
    view = (struct meta_member_view){.config = &config, .status = &status};
    for (unsigned id = 1; id <= count; id++) member_put(id, RAFT_VOTER);
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        view.peers[i] =
            (struct raft_peer_status){.match = LAST, .progress = RAFT_REPLICATE, .acked_round = 9};
}

static void ask(enum meta_member_kind kind, uint64_t id, const char *address) {
    struct meta_member_change change = {.kind = kind, .id = id};
    snprintf(change.address, sizeof(change.address), "%s", address);
    meta_member_step(&change, &view, &step);
}

static void add_fourth(void) {
    ask(META_MEMBER_ADD, 4, "m4:2888:3888:participant;2181");
}

static void check_works(bool changes, bool transfers) {
    cr_assert_eq(step.state, META_MEMBER_WORKING, "%s", step.text);
    cr_assert(step.changes == changes && step.transfers == transfers, "%s", step.text);
}

static void check_state(enum meta_member_state state, const char *text) {
    cr_assert_eq(step.state, state, "%s", step.text);
    cr_assert_not_null(strstr(step.text, text), "%s", step.text);
    cr_assert(!step.changes && !step.transfers);
}

Test(meta_member_step, new_participant_is_an_observer_first) {
    stage(3);
    add_fourth();
    check_works(true, false);
    const struct raft_member *member = raft_config_find(&step.to, 4);
    cr_assert_eq(member->roles, RAFT_LEARNER);
    cr_assert_str_eq(member->address, "m4:2888:3888:observer;2181");
}

Test(meta_member_step, observer_gets_its_vote_when_it_has_caught_up) {
    stage(3);
    member_put(4, RAFT_LEARNER);
    *peer_of(4) = (struct raft_peer_status){.match = 0};
    add_fourth();
    check_state(META_MEMBER_WORKING, "waiting for server 4 to run");
    *peer_of(4) = (struct raft_peer_status){.match = 100, .acked_round = 1};
    add_fourth();
    check_state(META_MEMBER_WORKING, "4900 entries behind");
    peer_of(4)->match = LAST - 10;
    peer_of(4)->progress = RAFT_SEND_SNAPSHOT;
    add_fourth();
    check_state(META_MEMBER_WORKING, "catching up");
    peer_of(4)->progress = RAFT_REPLICATE;
    add_fourth();
    check_works(true, false);
    cr_assert_eq(raft_config_find(&step.to, 4)->roles, RAFT_VOTER);
    cr_assert_str_eq(raft_config_find(&step.to, 4)->address, "m4:2888:3888:participant;2181");
}

Test(meta_member_step, change_that_is_in_force_is_done) {
    stage(4);
    add_fourth();
    check_state(META_MEMBER_DONE, "is a participant");
    ask(META_MEMBER_REMOVE, 5, "");
    check_state(META_MEMBER_DONE, "is no member");
    config.index = LAST + 1;
    status.last = LAST + 1;  // in force, but not committed
    add_fourth();
    check_state(META_MEMBER_WORKING, "being committed");
}

Test(meta_member_step, leader_waits_for_an_earlier_change_and_for_its_own_start) {
    stage(3);
    status.ready = false;
    add_fourth();
    check_state(META_MEMBER_WORKING, "a new leader");
    status.ready = true;
    status.transfer_to = 2;
    add_fourth();
    check_state(META_MEMBER_WORKING, "leadership passes to server 2");
    status.transfer_to = 0;
    config.members[2].roles = RAFT_VOTER_OLD;
    ask(META_MEMBER_REMOVE, 3, "");
    check_state(META_MEMBER_WORKING, "being committed");
}

Test(meta_member_step, leader_hands_leadership_over_before_it_leaves) {
    stage(3);
    ask(META_MEMBER_REMOVE, LEADER, "");
    check_works(false, true);
    ask(META_MEMBER_REMOVE, 2, "");
    check_works(true, false);
    cr_assert_eq(step.to.count, 2);
    cr_assert_null(raft_config_find(&step.to, 2));
    ask(META_MEMBER_ADD, LEADER, "m1:2888:3888:observer;2181");
    check_works(false, true);
}

Test(meta_member_step, removal_that_leaves_no_running_majority_is_refused) {
    stage(3);
    peer_of(3)->silent_ticks = 100;
    ask(META_MEMBER_REMOVE, 2, "");
    check_state(META_MEMBER_REFUSED, "only 1 of the remaining 2");
    ask(META_MEMBER_REMOVE, LEADER, "");
    check_state(META_MEMBER_REFUSED, "only 1 of the remaining 2");
    ask(META_MEMBER_REMOVE, 3, "");
    check_works(true, false);
    *peer_of(3) = (struct raft_peer_status){0};  // a new leader has not heard of it yet
    ask(META_MEMBER_REMOVE, 2, "");
    check_state(META_MEMBER_WORKING, "waiting to hear");
    stage(1);
    ask(META_MEMBER_REMOVE, LEADER, "");
    check_state(META_MEMBER_REFUSED, "no participant left");
}

Test(meta_member_step, address_of_another_member_is_refused) {
    stage(3);
    ask(META_MEMBER_ADD, 4, "m2:2888:4000:participant;2182");
    check_state(META_MEMBER_REFUSED, "server 2 has this address");
    ask(META_MEMBER_ADD, 4, "m2:28880:4000:participant;2182");
    check_works(true, false);
    ask(META_MEMBER_ADD, 2,
        "[::1]:2888:3888:participant");  // a member that has moved keeps its vote
    check_works(true, false);
    cr_assert_eq(raft_config_find(&step.to, 2)->roles, RAFT_VOTER);
}

// Nothing shows that a server answers at its new address, so it does not count as running.
Test(meta_member_step, new_address_that_puts_the_majority_at_risk_is_refused) {
    static const char new_2[] = "n2:2888:3888:participant", new_1[] = "n1:2888:3888:participant";
    stage(2);
    ask(META_MEMBER_ADD, 2, new_2);
    check_state(META_MEMBER_REFUSED, "only 1 of the remaining 2");
    ask(META_MEMBER_ADD, LEADER, new_1);
    check_state(META_MEMBER_REFUSED, "only 1 of the remaining 2");
    ask(META_MEMBER_ADD, 2, "m2:2888:4000:participant;2182");  // other ports are not used
    check_works(true, false);
    stage(3);
    ask(META_MEMBER_ADD, LEADER, new_1);
    check_works(true, false);
    peer_of(3)->silent_ticks = 100;
    ask(META_MEMBER_ADD, 2, new_2);
    check_state(META_MEMBER_REFUSED, "only 1 of the remaining 3");
    stage(1);
    ask(META_MEMBER_ADD, LEADER, new_1);
    check_works(true, false);
}

Test(meta_member_step, server_without_a_port_for_others_cannot_get_members) {
    stage(1);
    view.is_alone = true;
    add_fourth();
    check_state(META_MEMBER_REFUSED, "runs alone");
}
