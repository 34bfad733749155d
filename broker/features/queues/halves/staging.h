// The state of a loaded staging topic. Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_HALVES_STAGING_H
#define GEMINGA_BROKER_FEATURES_QUEUES_HALVES_STAGING_H

#include "broker/features/queues/halves/halves.h"
#include "broker/features/queues/shared/mover.h"
#include "broker/types/unreplicated_state.h"
#include "runtime/log.h"

#define HALF_CURSOR "geminga.halves"

struct half_settings {
    uint64_t check_after_ms, check_interval_ms, age_max_ms, remember_ms;
    uint64_t checks_max, unfinished_max;
    enum client_hashing hashing;
};

// The route by which entries reach the target, or the dead-letter topic (moves.c).
struct half_route {
    struct broker_halves *staging;
    struct queue_mover *mover;  // NULL: it has had no entry yet
    struct queue_mover_owner owner;
    struct rt_list moves;  // that the mover has
    unsigned count;
    enum client_hashing hashing;  // of the mover
};

struct broker_halves {
    struct broker_feature feature;
    struct half_settings settings;
    struct half_table table;
    // A record is acknowledged once it is settled. NULL: the cursor is not open.
    struct managed_cursor *cursor;
    // The table matches the log. False during loading, when the topic closes, and after an append
    // of unknown outcome.
    bool is_serving;
    bool is_broken;           // the topic has to be closed
    bool has_waiters;         // publishes or verdicts wait for a change of the table
    bool is_resume_due;       // that change may have happened
    struct rt_list appends;   // struct half_append, in the order of the log
    struct rt_list verdicts;  // struct broker_half_verdict that wait
    struct rt_flush flush;    // runs after each change
    struct rt_task closed;    // of the cursor

    struct half_route commits, letters;
    struct broker_ordinal_set waiting_letters;
    uint64_t replayed;                  // the last ordinal at the load
    struct queue_routing next_routing;  // of commits
    bool is_routing_due;                // it is still to be given to the cursor
    struct managed_op routing_flush;

    struct rt_timer timer;            // of checks.c
    struct half_copying *copying;     // the read of messages that are to be copied; NULL: none
    unsigned copies;                  // that are being appended
    uint64_t carry_next, carry_last;  // open messages with these ordinals are copied to the end
    uint64_t loaded_ms;

    struct broker_gap_source gaps;

    struct {
        uint64_t prepared, delivered, rolled_back, checks, letters;
        uint64_t duplicates, conflicts, unmatched, wrong_values;
    } counts;
    struct rt_log_limit log_limit;
};

static inline uint64_t staging_now_ms(const struct broker_halves *self) {
    return broker_stats_now_ms(self->feature.topic->topics);
}
static inline void staging_changed(struct broker_halves *self) {
    rt_flush_later(self->feature.topic->loop, &self->flush);
}

// APPENDS (appends.c)

// A record that is being appended to the log.
struct half_append {
    struct rt_list link;
    struct broker_halves *staging;
    struct half_record record;
    bool is_copy;
    bool keeps_entry;                // it is a marker, and gets no stamp
    const char *fault;               // of a dead letter
    struct broker_publish *publish;  // of a client; NULL: the broker writes it with `add`
    struct broker_half_verdict *verdict;  // of an operator; NULL: none
    struct managed_add add;
};

// Keeps a copy of `wanted` in the list of appends.
struct half_append *staging_append_begin(struct broker_halves *self,
                                         const struct half_append *wanted);
// Ends and frees the append. `is_appended` means that the log has taken the entry, so it may be
// stored in spite of an error.
void staging_append_end(struct half_append *append, bool is_appended, uint64_t ordinal, rt_err err);
// Appends an entry that the broker has made. An error means that nothing has changed.
rt_err staging_append(struct broker_halves *self, const struct half_append *wanted,
                      struct rt_bytes entry);
// Acknowledges the records in the cursor, and in all subscriptions.
void staging_ack_settled(struct broker_halves *self, struct half_settled settled);
// Judges a request, and fills the record that it would become.
enum half_judgement staging_classify_request(const struct broker_halves *self,
                                             const struct half_message *message, uint64_t now_ms,
                                             struct half_record *record);
void staging_verdict_finish(struct broker_halves *self, struct broker_half_verdict *verdict,
                            rt_err err);

// REQUESTS of clients and operators (requests.c)
enum broker_publish_decision staging_check_publish(struct broker_feature *feature,
                                                   struct broker_publish *publish,
                                                   struct rt_bytes entry);
void staging_before_append(struct broker_feature *feature, struct broker_publish *publish,
                           struct broker_append *append);
void staging_on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                            rt_err err);
void staging_verdicts_resume(struct broker_halves *self);

// MOVES (moves.c)
void staging_moves_init(struct broker_halves *self);
// Sets the routing of commits in the cursor, which the caller flushes. All moves must be settled.
void staging_routing_set(struct broker_halves *self, struct queue_routing routing);
void staging_moves_start(struct broker_halves *self);
void staging_moves_close(struct broker_halves *self);

// CHECKS (checks.c)
void staging_checks_init(struct broker_halves *self);
void staging_checks_schedule(struct broker_halves *self);  // sets the timer
// Begins to copy old open messages to the end of the log, so that the log can be trimmed.
void staging_plan_carry_forward(struct broker_halves *self);
unsigned staging_checker_count(const struct broker_halves *self);

// LOADING (replay.c). The load holds the topic, and sets `is_serving` if it succeeds.
void staging_load(struct broker_halves *self);

#endif
