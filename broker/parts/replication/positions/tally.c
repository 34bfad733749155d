// Release 0.3 has not noted where the cursor of a replicator began, so the end of the messages from
// before the replication is a guess (lacks.h). The active cluster asks its standby how many of them
// it has, and compares that with its own log. Each side reads only as far as that needs.
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/replication.h"

enum { ASK_AGAIN_MS = 3000 };

// Returns the question for the present log. Its position has the ledger -1 if there is none.
static struct report_item question_of(const struct broker_subscription *cursor) {
    const struct broker_topic *topic = cursor->topic;
    struct report_item item = {REPORT_COUNT,
                               .origin = {rt_bytes_of(topic->topics->spaces.cluster), {-1, -1}, 0}};
    if (replication_lacks_is_guess(cursor)) item.origin.position = replication_lacks_older(cursor);
    if (item.origin.position.ledger >= 0)
        item.tally.first_ledger =
            (uint64_t)broker_ledger_list_at(managed_ledger_spans(topic->log), 0)->ledger;
    return item;
}

static bool is_about(const struct tally *self, const struct report_item *item) {
    return !broker_position_compare(self->last, item->origin.position) &&
           self->first_ledger == item->tally.first_ledger;
}

bool replication_lacks_verify(const struct broker_subscription *cursor) {
    struct positions *self = positions_of(cursor->topic);
    const struct report_item question = question_of(cursor);
    const uint64_t now_ns = rt_loop_now(cursor->topic->loop);
    if (!self || question.origin.position.ledger < 0) return false;
    tally_run(self);
    if (self->tally.step || now_ns < self->tally.ask_ns || !positions_have_partner(self))
        return true;
    self->tally.ask_ns = now_ns + ASK_AGAIN_MS * RT_NS_PER_MS;
    report_add(&self->report, &question);
    reporter_send(self);
    return true;
}

void tally_take(struct positions *positions, const struct report_item *item) {
    const struct broker_ledger_list *spans = managed_ledger_spans(positions->part.topic->log);
    struct tally *self = &positions->tally;
    if (!self->step || !is_about(self, item))
        *self = (struct tally){.step = item->kind == REPORT_COUNT ? TALLY_ANSWERS : TALLY_COMPARES,
                               .first_ledger = item->tally.first_ledger,
                               .last = item->origin.position,
                               .next = {(int64_t)item->tally.first_ledger, 0},
                               .passed = broker_ledger_list_first(spans),
                               .count = item->tally.count};
    tally_run(positions);
}

// Counts each copy once, also if it was stored twice. Returns whether later ones may count.
static bool copies_count(struct tally *self, const struct origin_run *run) {
    struct proto_ml_position first = run->origin.position, last = first;
    last.entry += (int64_t)(run->last - run->first);
    if (broker_position_compare(first, self->last) > 0) return false;
    if (broker_position_compare(last, self->last) > 0) last = self->last;
    if (broker_position_compare(last, self->next) < 0) return true;
    if (broker_position_compare(first, self->next) < 0) first = self->next;
    self->count += (uint64_t)(last.entry - first.entry) + 1;
    self->next = broker_position_next(last);
    return true;
}

// Returns false if an entry has to be read first. `is_copy`: it is one of the partner's messages.
static bool run_find(struct positions *positions, const struct broker_subscription *partner,
                     struct origin_run *run, bool *is_copy) {
    if (!origins_find(&positions->origins, positions->tally.passed + 1, run)) {
        origins_read(&positions->origins, positions->tally.passed + 1);
        return false;
    }
    *is_copy =
        run->kind == ORIGIN_NAMED &&
        rt_bytes_equal(run->origin.cluster, rt_bytes_of(broker_replication_cluster(partner)));
    return true;
}

static void answer_run(struct positions *positions, const struct broker_subscription *partner) {
    const uint64_t end = broker_ledger_list_last(managed_ledger_spans(partner->topic->log));
    struct tally *self = &positions->tally;
    struct origin_run run;
    for (bool is_copy; self->passed < end; self->passed = run.last) {
        if (!run_find(positions, partner, &run, &is_copy)) return;
        if (is_copy && !copies_count(self, &run)) break;
    }
    self->step = TALLY_RESTS;
    struct report_writer answer = {0};
    report_add(&answer, &(struct report_item){
                            REPORT_COUNTED,
                            {rt_bytes_of(broker_replication_cluster(partner)), self->last, 0},
                            .tally = {self->first_ledger, self->count}});
    positions_answer(positions, &answer);
}

// An answer is void once the log was trimmed, since the standby may have counted that part.
static void comparison_run(struct positions *positions, const struct broker_subscription *partner) {
    const struct report_item question = question_of(partner);
    struct tally *self = &positions->tally;
    const uint64_t end = broker_ordinal_upto(managed_ledger_spans(partner->topic->log), self->last);
    const bool is_valid = is_about(self, &question);
    struct origin_run run;
    for (bool is_copy; is_valid && self->passed < end && self->own <= self->count;
         self->passed = run.last) {
        if (!run_find(positions, partner, &run, &is_copy)) return;
        if (!is_copy && run.kind != ORIGIN_VOID)
            self->own += (run.last < end ? run.last : end) - run.first + 1;
    }
    self->step = TALLY_RESTS;
    if (is_valid) replication_lacks_note_tally(partner, self->own <= self->count);
}

void tally_run(struct positions *self) {
    if (!self->tally.step) return;
    const struct broker_subscription *partner = replication_partner_cursor(self->part.topic);
    if (!partner)
        self->tally.step = TALLY_RESTS;
    else if (self->tally.step == TALLY_ANSWERS)
        answer_run(self, partner);
    else
        comparison_run(self, partner);
}
