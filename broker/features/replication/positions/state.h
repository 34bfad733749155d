// The state of the feature `positions` on a topic and its subscriptions. Private to this folder.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_STATE_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_STATE_H

#include "broker/features/features.h"
#include "broker/features/replication/positions/origins.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/types/unreplicated_state.h"
#include "runtime/json/json.h"

#define POSITIONS_TOLD "geminga.told"  // a position: reports have covered the log up to here
#define POSITIONS_WITHHELD "geminga.withheld"  // a position: see replication_position_withhold

enum { REPORT_BYTES = 128 << 10 };  // a report of this size gets no further item

// The state of a subscription whose position is reported to other clusters, or for which a report
// has arrived.
struct traveller {
    struct broker_note note;
    struct broker_subscription *subscription;

    // Sending.
    struct broker_acks told;                      // the other clusters know these acknowledgements
    struct broker_ordinal_set retries, partials;  // entries whose state is to be told
    uint64_t repeated;     // with `repeats`: entries up to here were told before
    uint64_t repeat_from;  // with `repeats`: it has begun behind this entry
    uint64_t snapshot;     // local ordinal of the last one that was told
    uint64_t searched;     // the log was searched for snapshots up to here
    uint64_t passed;       // a message follows this ordinal
    uint64_t acked_ms;     // times.acked, when it was last looked at
    uint64_t done;         // its mark-delete position, likewise
    uint64_t told_ns, read_turn;
    bool is_active;     // it is consumed in this cluster
    bool has_news;      // it may have something to tell
    bool is_noted;      // by broker_subscription_record_consumed, since it was last looked at
    bool had_consumer;  // at the last look; markers that it has passed since are no skip
    bool repeats;       // it tells its whole state
    bool has_searched;  // since it last told all
    bool is_begun;      // it has told items that no REPORT_COMPLETE has followed

    // Receiving.
    uint64_t sifted;  // positions were applied up to here, except to what the sender lacks
    bool is_in_conflict;
    bool needs_commit, is_committing;  // of a mirror
    enum replication_commit commit;
};

struct positions {
    struct broker_feature feature;
    struct replicated_subscriptions *snapshots;
    struct origins origins;
    struct rt_buf appends;  // struct append: entries that are being stored
    size_t appends_done;
    struct rt_timer tick;
    uint64_t tick_ms;
    bool has_travellers;  // at the last tick
    bool has_only_old_partners;
    bool reports_first;     // after the last read

    struct report_writer report;
    uint64_t read_turns;

    struct intake *intake;  // NULL: no report is waiting
    unsigned loss_flushes;  // of cursors with a new loss (lacks.h)

};

struct positions_common {
    struct broker_common common;
    struct broker_gap_source gaps;
    replication_commit_fn *commit;  // NULL: this broker has no coordinators of groups
    void *context;
};

// These three return NULL if there is none.
static inline struct positions_common *positions_common_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_positions);
    return common ? rt_container_of(common, struct positions_common, common) : NULL;
}

static inline struct positions *positions_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_positions);
    return feature ? rt_container_of(feature, struct positions, feature) : NULL;
}

static inline struct traveller *traveller_find(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_positions);
    return note ? rt_container_of(note, struct traveller, note) : NULL;
}

// travellers.c
struct traveller *traveller_get_or_create(struct broker_subscription *subscription);
enum report_class positions_report_class_of(const struct broker_subscription *subscription);
// Whether another cluster accepts reports now.
bool positions_have_peer(struct positions *self);
// Whether a replicator is connecting, and has neither failed nor timed out yet.
bool positions_await_peer(const struct positions *self);
void positions_tick_later(struct positions *self);
// Starts the commits that mirrors need. Returns whether any is needed or under way.
bool positions_commit_mirrors(struct positions *self);
void traveller_commit_mirror_later(struct traveller *traveller, enum replication_commit commit);
// Records what the subscription has to report since the last call.
void traveller_detect_changes(struct traveller *self);
void traveller_mark_changed(struct traveller *self);
void traveller_repeat_report(struct traveller *self);
void traveller_on_cursor_reset(struct traveller *self);  // its cursor was reset

// reporter.c: adds the changes to the report, and sends it once it is complete. Returns false if
// entries have to be read first; it is called again after the read.
bool reporter_report_all(struct positions *self);
struct report_item reporter_section_header(const struct broker_subscription *subscription);
void reporter_send(struct positions *self);

// intake.c: accepts a report that came from `cluster`. The entries before it are already stored.
void intake_add(struct positions *positions, struct rt_bytes cluster, struct rt_bytes report);
void intake_on_read_done(struct positions *positions, rt_err err);
void intake_close(struct positions *positions);
void intake_free(struct positions *positions);

#endif
