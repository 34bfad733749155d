// The state of the row `positions` on a topic and its subscriptions. Private to this folder.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_STATE_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_STATE_H

#include "broker/gaps.h"
#include "broker/json.h"
#include "broker/parts/parts.h"
#include "broker/parts/replication/positions/moves.h"
#include "broker/parts/replication/positions/origins.h"
#include "broker/parts/replication/positions/positions.h"

#define POSITIONS_TOLD "geminga.told"  // a position: reports have covered the log up to here
#define POSITIONS_WITHHELD "geminga.withheld"  // a position: see replication_position_withhold

enum { REPORT_BYTES = 128 << 10 };  // a report of this size gets no further item

// Of a subscription whose position travels, or for which one has arrived.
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
    uint64_t expired_ms;   // times.expired, likewise
    uint64_t told_ns, read_turn;
    uint64_t start_passed;  // the search for its start has found no copy up to here
    uint64_t start_wanted, start_wanted_ns;  // the entry that it waits for, or 0; since when
    bool has_told_start;
    bool has_led;       // it was looked at in the active cluster
    bool is_active;     // it is consumed in this cluster
    bool has_news;      // it may have something to tell
    bool is_noted;      // by broker_subscription_note_consumed, since it was last looked at
    bool had_consumer;  // at the last look; markers that it has passed since are no skip
    bool has_changed;   // since the last request of a handover
    bool repeats;       // it tells its whole state
    bool has_searched;  // since it last told all
    bool is_begun;      // it has told items that no REPORT_COMPLETE has followed

    // Its own reports, which are kept back until the standby has the copies of its moves (moves.h).
    struct {
        struct report_writer asked, next;  // `wait` is for the first; the second is being filled
        struct replication_targets_wait wait;
        int64_t asked_ms, redelivered_ms;
        unsigned owed;  // so many of them are in front of the request of a handover
    } held;

    // At this beat the standby had the copies of all moves before `ms`. Epoch 0: that is not known.
    struct {
        int64_t ms;
        uint64_t epoch, beat;
    } copied;

    struct {
        struct replication_targets_wait wait;
        bool is_asked;  // since its last move, and since its last consumer has left
    } deletion;

    // Receiving.
    uint64_t sifted;  // positions were applied up to here, except to what the sender lacks
    // No open entry up to `passed` is lacked by the other cluster of a standby namespace, while
    // the lacks of this cluster's messages and of that one's end here (lacks.h).
    struct {
        uint64_t passed, own, copies;
        uint64_t taken;  // as `passed`, for the entries that were taken from the replicator
    } lack;
    bool lacks_start;  // the last one that was told could not be applied, so only names count
    bool is_in_conflict;
    bool may_be_deleted;  // the active cluster has dropped tombstones, and has not named it since
    bool is_joined;       // a report has shown that the other cluster has the same subscription
    bool needs_commit, is_committing;  // of a mirror
    enum replication_commit commit;
};

enum handover_step {
    HANDOVER_NONE,
    HANDOVER_CHECKS,  // until the mirrors show the offsets of their coordinators
    HANDOVER_SENDS,
    HANDOVER_HOLDS,  // until the reports that are kept back are written
    HANDOVER_WAITS,
    HANDOVER_CONFIRMED
};

// A count of the active cluster's messages from `first_ledger` up to `last`.
struct tally {
    enum { TALLY_RESTS, TALLY_ANSWERS, TALLY_COMPARES } step;
    uint64_t first_ledger;
    struct proto_ml_position last, next;  // copies in front of `next` do not count any more
    uint64_t passed;                      // the log was read up to here
    uint64_t count, own;                  // in the standby, and in the active cluster
    uint64_t ask_ns;                      // no question is sent before this time
};

struct positions {
    struct broker_part part;
    struct replicated_subscriptions *snapshots;
    struct origins origins;
    struct rt_buf appends;  // struct append: entries that are being stored
    size_t appends_done;
    struct rt_timer tick;
    uint64_t tick_ms;
    bool has_travellers;  // at the last tick
    bool has_only_old_partners;
    bool has_noted_copies;  // in the present role
    bool is_resetting;      // a subscription, for another cluster
    bool reports_first;     // after the last read
    bool has_retold;        // a terminated topic: all, since a report was last lost
    bool holds_report;      // of the other cluster, until the termination is stored
    bool seeks_lack;        // replication_lacks_backlog waits for a read

    struct report_writer report;
    uint64_t read_turns;
    size_t held_waits;  // travellers that wait for their targets
    struct report_writer
        cleared;  // reports whose wait has ended, until the others or a tick follow
    // A report that was kept back is released. `was_full`: its traveller had no room for more news.
    void (*released)(struct positions *self, bool was_full);

    // Of a companion of half messages: ordinals up to which the standby has the copies of the moves
    // that the log tells of.
    struct {
        uint64_t arrived, asked, asked_ns;
        struct replication_targets_wait wait;
    } commits;

    struct intake *intake;  // NULL: no report is waiting
    bool has_dropped;       // a part of a report, since the last request
    uint64_t confirming;    // the id of a request; 0: none
    unsigned flushes;       // of cursors, for that request
    unsigned loss_flushes;  // of cursors with a new loss (lacks.h)

    struct tally tally;
    uint64_t purged;        // by the standby's last REPORT_PURGED; 0: none
    uint64_t roll_call_ns;  // no question is sent before this time
    unsigned roll_calls;

    enum handover_step handover;
    enum broker_standby_role role;  // of the topic during that handover
    bool is_of_switch;              // else standby mode was just turned on
    bool was_interrupted;           // since it began to tell the state
    uint64_t request, began_ns, polled_ns, requested_ns;

    struct {
        uint64_t first, searched;  // ordinals between which no copy waits for a feed (feeds.c)
    } unfed;
};

struct positions_common {
    struct broker_common common;
    struct broker_gap_source gaps;
    replication_commit_fn *commit;  // NULL: this broker has no coordinators of groups
    void *context;
    replication_travels_fn *note;  // or NULL
    void *note_context;
    struct replication_targets_server targets;  // zeroed: this broker has no service
};

// These three return NULL if there is none.
static inline struct positions_common *positions_common_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_part_positions);
    return common ? rt_container_of(common, struct positions_common, common) : NULL;
}

static inline struct positions *positions_of(const struct broker_topic *topic) {
    struct broker_part *part = broker_part_of(topic, &broker_part_positions);
    return part ? rt_container_of(part, struct positions, part) : NULL;
}

static inline struct traveller *traveller_find(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_part_positions);
    return note ? rt_container_of(note, struct traveller, note) : NULL;
}

// travellers.c
struct traveller *traveller_get(struct broker_subscription *subscription);
enum report_class positions_class_of(const struct broker_subscription *subscription);
// In a standby namespace the active cluster replicates all subscriptions, with their resets and
// deletions. Returns whether this topic is such a one. Companions of half messages are not.
bool positions_lead(const struct broker_topic *topic);
void positions_replicate_all(struct broker_topic *topic);  // if it is
// Returns whether it is made in the active cluster, and will travel.
bool positions_note_creation(struct broker_subscription *subscription);
// Returns the lowest epoch of subscriptions that counts. A forced promotion raises it above all
// earlier ones. So what the former active cluster has acknowledged since is ignored, and undone
// there.
int64_t positions_epoch_min(const struct broker_topic *topic);
// Whether a cluster takes reports now.
bool positions_have_partner(struct positions *self);
// Whether a replicator is connecting, and has neither failed nor timed out yet.
bool positions_await_partner(const struct positions *self);
void positions_tick_later(struct positions *self);
// Starts the commits that mirrors need. Returns whether any is needed or under way.
bool positions_commit(struct positions *self);
void traveller_commit_later(struct traveller *traveller, enum replication_commit commit);
// Notes what the subscription has to tell since the last call.
void traveller_look(struct traveller *self);
void traveller_note_news(struct traveller *self);
void traveller_repeat(struct traveller *self);
void traveller_start_over(struct traveller *self);  // the other cluster knows nothing of it
void traveller_moved(struct traveller *self);       // its cursor was reset

// reporter.c
// Adds news to the report, and sends it if nothing is left. Returns false if entries have to be
// read first; it is called again then.
bool reporter_run(struct positions *self);
struct report_item reporter_head(const struct broker_subscription *subscription);
void reporter_send(struct positions *self);
// Adds a section without items for each subscription that travels and keeps messages.
void reporter_name_all(const struct broker_topic *topic, struct report_writer *report);

// moves.c
void moves_note_consumer(struct broker_consumer *consumer);  // the targets that it names
void moves_note_redeliveries(struct broker_subscription *source);
void moves_note_consumers(struct broker_subscription *source);  // both, for all its consumers
bool held_is_needed(const struct traveller *self);  // whether its news belong into `held.next`
void held_ask(struct traveller *self);              // after news were added there
void moves_ask_for_deletion(struct traveller *self);
void held_drop(struct traveller *self);
void held_send(struct positions *self);     // the cleared reports, which precede all later ones
void moves_forget(struct positions *self);  // drops all that waits, and what has arrived
void moves_forget_arrivals(struct positions *self);  // the same, but reports go on waiting

// refill_wait.c
// Whether a standby takes only the head of this section now.
bool refill_wait_holds(const struct broker_topic *topic, const struct report_item *head);
void refill_wait_retell(struct positions *self);  // if such a wait has ended since the last call

// feeds.c
void feed_note_copy(struct broker_subscription *feed);  // the standby has just made it

// roll_call.c
void roll_call_begin(struct positions *self);  // if one is due; no message has been sent yet
bool roll_call_is_open(const struct positions *self);
void roll_call_run(struct positions *self);  // asks, if it is time
void roll_call_answer(struct positions *self, uint64_t epoch);
void roll_call_answer_unasked(struct positions *self);  // of a terminated topic, if it is deposed
void roll_call_end(struct positions *self, uint64_t epoch);  // the named subscriptions exist

// terminated.c
// Appends the report to the log, or sends it if the topic is terminated. Empties the writer.
void positions_report(struct positions *self, struct report_writer *report);
// The same for a report that answers a question, which a terminated standby sends, too.
void positions_answer(struct positions *self, struct report_writer *answer);
bool terminated_can_send(const struct positions *self);

// log_start.c
// A copy was just created or reset. DeleteRecords may have raised the log start in this cluster
// alone, so the copy skips no record until the active cluster has told where its original begins.
void log_start_suspend(struct broker_subscription *copy);
void log_start_take(struct broker_subscription *copy, int64_t told);  // the lower one counts
void log_start_forget(struct broker_subscription *subscription);      // a client has reset it

// starts.c
// Adds the start of the subscription to the report as a section of its own, if that is due. Returns
// the entry that has to be read first, or 0.
uint64_t start_tell(struct traveller *traveller);
// Adds that section in any case. Returns false if there is no start.
bool start_add(struct report_writer *report, const struct broker_subscription *subscription);
// The log is not trimmed until the start is found, or consumed messages would count as missed. But
// only trimming removes an entry that can never be read, so each entry is awaited for a minute.
bool start_holds_log(const struct broker_subscription *subscription);
// Whether the start is still unknown after the end of the mode, so that only names are told. It is
// not searched for then while the topic has several other clusters.
bool start_holds_positions(const struct broker_subscription *subscription);
void starts_find(struct positions *self);  // also while the other cluster is unavailable
uint64_t start_id_of(const struct broker_subscription *subscription);  // 0: none is told
enum { FLOORS = 2 };
// Notes where the copies end in the log, once the cluster is active and gets no more.
void floors_note_copies(struct positions *self);
// Returns the entry that has to be read first, or 0. Ledger -1: that floor is not told.
uint64_t floors_find(const struct broker_subscription *subscription, uint64_t consumed,
                     struct entry_origin floors[FLOORS]);
bool floor_covers(const struct entry_origin *floor, const struct entry_origin *origin);

// tombstones.c. `item` is the head of a section, or REPORT_ABSENT.
void tombstone_note(struct broker_topic *topic, const struct report_item *item);
// A new subscription has the name of a tombstone, if there is one. Returns the epoch that it has
// to exceed, or -1.
int64_t tombstone_take(const struct broker_subscription *subscription);
// Whether the subscription that `item` names is, or may be, a deleted one.
bool tombstones_cover(const struct broker_topic *topic, const struct report_item *item);
void tombstones_note_creation(struct broker_subscription *subscription);  // in the active cluster
void tombstones_tell(struct broker_topic *topic, struct report_writer *report);
// Returns the subscription that has to be deleted, or NULL.
struct broker_subscription *tombstone_apply(struct broker_topic *topic,
                                            const struct report_item *item);

// tally.c
void tally_take(struct positions *positions, const struct report_item *item);  // COUNT or COUNTED
void tally_run(struct positions *self);  // goes on after a read

// intake.c
// Takes a report that came from this cluster. The entries in front of it are stored.
void intake_add(struct positions *positions, struct rt_bytes cluster, struct rt_bytes report);
void intake_read_ended(struct positions *positions, rt_err err);
void intake_close(struct positions *positions);
void intake_free(struct positions *positions);

// handover.c
void handover_retell_terminated(struct positions *self);
// As `drains` in broker/topic/part.h.
const char *handover_poll(struct positions *self, bool is_of_switch);
void handover_request_if_told(struct positions *self);
void handover_take_answer(struct positions *self, struct rt_bytes cluster, uint64_t id);
void handover_confirm(struct positions *self, uint64_t id);
void handover_confirm_if_stored(struct positions *self);

#endif
