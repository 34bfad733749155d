#include "broker/listeners/kafka/topics/leader_epochs.h"

#include "broker/service/cluster_place.h"
#include "proto/kafka/errors.h"

enum {
    // Leader epochs start high, since groups migrated from Apache Kafka have committed its epochs
    // with their offsets. A consumer ignores Metadata with a lower epoch than the committed one.
    EPOCH_FIRST = 1 << 20,
    EXACT_BITS = 26,
    // The epoch also rises with the time of the last recovery, since two restores of one backup
    // begin at the same zxid. This rate stays ahead of 256 metadata changes a second, for 13 years.
    EPOCHS_PER_S = 2,
    RECOVERY_EPOCHS_MAX = 830000000
};
#define RECOVERY_ORIGIN_S INT64_C(1767225600)  // 2026-01-01

static int32_t epoch_base_after_recovery(int64_t recovered_ms) {
    const int64_t epochs = (recovered_ms / 1000 - RECOVERY_ORIGIN_S) * EPOCHS_PER_S;
    if (epochs < 0) return 0;
    return epochs < RECOVERY_EPOCHS_MAX ? (int32_t)epochs : RECOVERY_EPOCHS_MAX;
}

// A zxid has 63 bits, so it is rounded down like a floating-point number.
int32_t kafka_leader_epoch_at(int64_t owner_epoch, int64_t recovered_ms) {
    int32_t exponent = 0;
    if (owner_epoch <= 0) return -1;
    for (; owner_epoch >> EXACT_BITS; owner_epoch >>= 1) exponent++;
    return EPOCH_FIRST + (exponent << (EXACT_BITS - 1)) + (int32_t)owner_epoch +
           epoch_base_after_recovery(recovered_ms);
}

int32_t kafka_leader_epoch(const struct kafka_server *server, int64_t owner_epoch) {
    return kafka_leader_epoch_at(owner_epoch, broker_service_recovered_ms(server->service));
}

// CLIENTS FROM ANOTHER HISTORY. After a rollback of the disks or a move to another cluster, a
// client may know a higher epoch than the owner's, and would ignore all Metadata. Such a client is
// recognized by its repeated requests.

enum { STREAK_GAP_S = 20, AHEAD_MAX_S = 10, ASKING_MAX_S = 60 };

struct streak {
    uint64_t first_ns, last_ns;
};

struct conn_streaks {
    struct streak asking, ahead;
};

static struct conn_streaks *event_streaks_of(struct kafka_conn *conn) {
    if (!conn->states[KAFKA_TOPICS])
        conn->states[KAFKA_TOPICS] = rt_arena_zero(&conn->arena, 1, sizeof(struct conn_streaks));
    return conn->states[KAFKA_TOPICS];
}

// Records an event, and returns how many seconds the unbroken series of events has lasted. An
// outage of the metadata service restarts the series, since the broker itself may be outdated then.
static uint64_t event_streak_extend(struct streak *streak, const struct kafka_server *server) {
    uint64_t now_ns = rt_loop_now(server->loop);
    if (!streak->last_ns || now_ns - streak->last_ns > STREAK_GAP_S * RT_NS_PER_S ||
        broker_service_lacks_metadata(server->service))
        streak->first_ns = now_ns;
    streak->last_ns = now_ns;
    return (now_ns - streak->first_ns) / RT_NS_PER_S;
}

bool kafka_leader_epochs_are_withheld(struct kafka_conn *conn) {
    struct streak *asking = &event_streaks_of(conn)->asking;
    if (event_streak_extend(asking, conn->server) < ASKING_MAX_S) return false;
    *asking = (struct streak){0};
    return true;
}

// CHECKS

struct kafka_epoch_claim {
    int32_t epoch;
    int16_t *error;
};

// A client whose epoch stays higher than ours gets NOT_LEADER_OR_FOLLOWER: Java's consumer asks for
// Metadata after that error, but not after UNKNOWN_LEADER_EPOCH.
static int16_t epoch_mismatch_error(struct kafka_conn *conn, int32_t claimed, int32_t own) {
    if (claimed < own) return PROTO_KAFKA_FENCED_LEADER_EPOCH;
    return event_streak_extend(&event_streaks_of(conn)->ahead, conn->server) < AHEAD_MAX_S
               ? PROTO_KAFKA_UNKNOWN_LEADER_EPOCH
               : PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
}

// Skips a partition for which this broker has no epoch: later the broker either refuses the request
// for it, or becomes its newest owner.
static void on_own_epochs_found(struct broker_epochs_query *query) {
    struct kafka_epoch_check *check = rt_container_of(query, struct kafka_epoch_check, query);
    for (size_t i = 0; i < query->count; i++) {
        const struct kafka_epoch_claim *claim = &check->claims[i];
        int32_t own = kafka_leader_epoch(check->request->server, query->epochs[i]);
        if (own >= 0 && own != claim->epoch)
            *claim->error = epoch_mismatch_error(check->request->conn, claim->epoch, own);
    }
    check->done(check);
}

void kafka_epoch_check_init(struct kafka_epoch_check *check, struct kafka_request *request,
                            size_t count_max) {
    struct rt_arena *arena = &request->arena;
    *check = (struct kafka_epoch_check){
        .query = {.epochs = rt_arena_zero(arena, count_max + 1, sizeof(*check->query.epochs)),
                  .done = on_own_epochs_found},
        .request = request,
        .names = rt_arena_zero(arena, count_max + 1, sizeof(*check->names)),
        .claims = rt_arena_zero(arena, count_max + 1, sizeof(*check->claims))};
    check->query.names = check->names;
}

void kafka_epoch_check_add(struct kafka_epoch_check *check, const struct broker_name *name,
                           int32_t epoch, int16_t *error) {
    if (epoch < EPOCH_FIRST) return;
    check->names[check->query.count] = *name;
    check->claims[check->query.count].epoch = epoch;
    check->claims[check->query.count++].error = error;
}

void kafka_epoch_check_start(struct kafka_epoch_check *check,
                             void (*done)(struct kafka_epoch_check *check)) {
    check->done = done;
    if (!check->query.count) return done(check);
    broker_survey_own_epochs(check->request->server->service, &check->query);
}
