// The next step of a change of the members, as a pure function of what the leader sees.
//
// A request names the goal: "node 4 is a participant at this address", or "node 4 is no member".
// The request is repeated until it is fulfilled, and each time the leader takes one step towards
// it. Nothing is remembered between two steps, so a change goes on after a crash of any server or
// of the program that asks, whichever server leads then.
//
// A participant joins in two steps. First it is an observer, which receives the log without a vote.
// When it has nearly all of the log, it gets its vote. So a server that is empty, slow or
// unreachable is never counted in a majority. A leader that is to leave hands leadership over
// first.
#ifndef GEMINGA_META_SERVER_REPLICA_MEMBER_STEP_H
#define GEMINGA_META_SERVER_REPLICA_MEMBER_STEP_H

#include "meta/raft/raft.h"

enum meta_member_kind { META_MEMBER_ADD = 1, META_MEMBER_REMOVE = 2 };

struct meta_member_change {
    enum meta_member_kind kind;
    uint64_t id;
    char address[RAFT_ADDRESS_SIZE];  // ADD: host:peerPort:electionPort:role[;clientAddress]
};

// What the leader knows.
struct meta_member_view {
    const struct raft_config *config;
    const struct raft_status *status;
    // In the order of config->members. The one of the leader itself is not used.
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    bool is_alone;  // runs without a port for other members
};

enum meta_member_state {
    META_MEMBER_DONE,     // the request is fulfilled, and the configuration is committed
    META_MEMBER_WORKING,  // ask again
    META_MEMBER_REFUSED   // refused until something else changes; `text` says what
};

enum { META_MEMBER_TEXT_SIZE = 200 };

struct meta_member_step {
    enum meta_member_state state;
    char text[META_MEMBER_TEXT_SIZE];
    // With WORKING, at most one of these is to be done now.
    bool changes;  // propose `to`
    struct raft_config to;
    bool transfers;  // give leadership to the most up-to-date member
};

void meta_member_step(const struct meta_member_change *goal, const struct meta_member_view *view,
                      struct meta_member_step *step);

#endif
