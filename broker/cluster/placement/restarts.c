#include "broker/cluster/placement/restarts.h"

#include <string.h>

#define MINUTE_NS (UINT64_C(60) * 1000000000)
#define KEPT_NS (10 * MINUTE_NS)  // twice the longest back-off of Kubernetes
// Counts of short runs in a row: after LOOP_LIVES a broker first has to wait, after LIVES_MAX it
// waits longest.
enum { LOOP_LIVES = 2, LIVES_MAX = 4 };

struct broker_load_absent {
    unsigned short_lives;
    uint64_t left_ns;
    UT_hash_handle hh;  // by id
    char id[];
};

static void absent_broker_free(struct broker_load_cluster *cluster,
                               struct broker_load_absent *absent) {
    HASH_DEL(cluster->absent, absent);
    rt_free(absent);
}

void broker_load_restarts_restore(struct broker_load_cluster *cluster,
                                  struct broker_load_member *member) {
    struct broker_load_absent *absent = NULL;
    HASH_FIND_STR(cluster->absent, member->id, absent);
    if (!absent) return;
    member->short_lives = absent->short_lives;
    member->is_waiting = absent->short_lives >= LOOP_LIVES;
    absent_broker_free(cluster, absent);
}

static uint64_t crash_loop_backoff_ns(const struct broker_load_member *member) {
    return member->short_lives < LOOP_LIVES ? 0 : MINUTE_NS << (member->short_lives - LOOP_LIVES);
}

void broker_load_restarts_record(struct broker_load_cluster *cluster,
                                 const struct broker_load_member *member, uint64_t now_ns) {
    if (member->started_ns &&
        now_ns - member->started_ns >= crash_loop_backoff_ns(member) + MINUTE_NS)
        return;
    struct broker_load_absent *absent = rt_alloc_zero(1, sizeof(*absent) + strlen(member->id) + 1);
    memcpy(absent->id, member->id, strlen(member->id));
    absent->short_lives = member->short_lives + (member->short_lives < LIVES_MAX);
    absent->left_ns = now_ns;
    HASH_ADD_STR(cluster->absent, id, absent);
}

void broker_load_restarts_tick(struct broker_load_cluster *cluster, uint64_t now_ns) {
    struct broker_load_absent *absent, *next;
    for (struct broker_load_member *member = cluster->members; member; member = member->hh.next) {
        if (!member->started_ns || member->joined_ns) continue;
        member->is_waiting = now_ns < member->started_ns + crash_loop_backoff_ns(member);
        if (!member->is_waiting) member->joined_ns = now_ns;
    }
    HASH_ITER (hh, cluster->absent, absent, next) {
        if (now_ns >= absent->left_ns + KEPT_NS) absent_broker_free(cluster, absent);
    }
}

void broker_load_restarts_fini(struct broker_load_cluster *cluster) {
    struct broker_load_absent *absent, *next;
    HASH_ITER (hh, cluster->absent, absent, next) absent_broker_free(cluster, absent);
}
