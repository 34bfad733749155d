// What a loop knows of staging topics, and how clients name half messages.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_HALVES_STATE_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_HALVES_STATE_H

#include "broker/listeners/rocketmq/core/request.h"
#include "broker/service/identity/ownership.h"
#include "broker/service/staging_topics.h"
#include "runtime/hash.h"

#define HALF_ID "half.id"
#define HALF_PARTITION "half.partition"

// The two numbers that a client hands back. The id of the half message is "LOCATOR-NUMBER".
struct rocketmq_half_id {
    int64_t locator;  // XOR `number`: the 48 bits of the topic's tag, then 15 random ones
    int64_t number;   // random; the client takes it for the queue offset
};
enum { ROCKETMQ_HALF_TAG_SHIFT = 15 };

static inline uint64_t rocketmq_half_id_tag(struct rocketmq_half_id id) {
    return ((uint64_t)id.locator ^ (uint64_t)id.number) >> ROCKETMQ_HALF_TAG_SHIFT;
}

struct rocketmq_staging {
    UT_hash_handle hh;  // by namespace, group and tag
    struct rt_arena arena;
    struct broker_name name, target;  // `full` ends in front of a NUL
    const char *space;
    struct rt_bytes group, topic;  // the names for clients
    uint64_t tag;
    uint64_t round;  // in which it was last known to exist
    struct rt_list checkers;
};

struct rocketmq_halves {
    struct rocketmq_server *server;
    struct rocketmq_staging *staging_topics;
    size_t group_count;  // that have producers on this loop

    // A round lists the staging topics, and then gives each producer its checkers.
    struct broker_staging_list list;
    struct broker_owner_sweep owners;
    uint64_t round, next_round_ns;
    struct rt_timer timer;
    struct rt_list waits, served_waits;  // for the next round, and for the one under way
    bool is_listing, is_wanted, is_closed;
};

static inline struct rocketmq_halves *rocketmq_halves_of(const struct rocketmq_server *server) {
    return server->states[ROCKETMQ_HALVES];
}

// STAGING TOPICS (staging_topics.c)

void rocketmq_staging_topics_open(struct rocketmq_server *server);
void rocketmq_staging_topics_close(struct rocketmq_server *server);
uint64_t rocketmq_half_tag(struct rt_bytes topic);
// Returns a staging topic that is known now, valid during this turn, or NULL.
struct rocketmq_staging *rocketmq_staging_find(struct rocketmq_halves *self, struct rt_bytes space,
                                               struct rt_bytes group, uint64_t tag);
void rocketmq_staging_register(struct rocketmq_halves *self, const struct broker_name *name);

struct rocketmq_round_wait {
    void (*done)(struct rocketmq_round_wait *wait);  // also if the list could not be read
    struct rt_list link;
};
void rocketmq_staging_await_next_listing(struct rocketmq_halves *self,
                                         struct rocketmq_round_wait *wait);

// CHECKERS (checkers.c)

// Opens and closes checkers, so that each producer of the group on this loop has one.
void rocketmq_checkers_update(struct rocketmq_halves *self, struct rocketmq_staging *staging);
void rocketmq_checkers_end(struct rocketmq_staging *staging);
void rocketmq_checkers_forget_conn(struct rocketmq_conn *conn);

#endif
