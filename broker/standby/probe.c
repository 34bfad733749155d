// Offloaded ledgers are not copied, so a standby that cannot read them would lack them after a
// promotion. It opens the newest one at intervals, which reads its index from the store.
#include "broker/standby/pair_internal.h"
#include "broker/storage/log/pages/pages.h"
#include "broker/storage/log/pages/walk.h"

#define PROBLEM_FORMAT \
    "the standby cannot read offloaded ledgers (%s). Give its brokers access to the offload store"

enum { INTERVAL_S = 15, FAILURES_SHOWN = 2 };

// Returns the id of the newest offloaded ledger in a topic's record, or -1 if there is none.
static int64_t newest_offloaded(struct rt_bytes data) {
    struct rt_arena arena = {0};
    struct broker_log_record record;
    int64_t id = -1;
    const size_t count = broker_record_decode(data, &arena, &record) ? 0 : record.info.ledger_count;
    for (size_t i = 0; i < count; i++) {
        if (record.info.ledgers[i].offload.complete) id = record.info.ledgers[i].ledger;
    }
    rt_arena_fini(&arena);
    return id;
}

void standby_probe_offer_topic(struct standby_pair *pair, struct rt_bytes path,
                               struct rt_bytes data) {
    struct standby_probe *self = &pair->probe;
    const int64_t id = broker_record_is_topic(path) ? newest_offloaded(data) : -1;
    if (id < 0 || (self->topic.size && !self->is_unfit && id <= self->ledger)) return;
    rt_buf_clear(&self->topic);
    rt_buf_append(&self->topic, broker_record_name(path));
    self->ledger = id;
    self->is_unfit = false;
}

static void on_offload_probe_done(struct standby_pair *pair, enum standby_probe_result result,
                                  const char *why) {
    struct standby_probe *self = &pair->probe;
    self->is_busy = false;
    self->is_unfit = result == STANDBY_PROBE_UNFIT;
    self->next_ns = rt_loop_now(pair->loop) + INTERVAL_S * RT_NS_PER_S;
    self->failures =
        result == STANDBY_PROBE_FAILED && standby_leads_following(pair) ? self->failures + 1 : 0;
    self->problem.text[0] = '\0';
    if (self->failures < FAILURES_SHOWN) return;
    rt_why_write(&self->problem, PROBLEM_FORMAT, why);
    if (self->failures == FAILURES_SHOWN) rt_log_warn("standby", PROBLEM_FORMAT, why);
}

void standby_probe_review(struct standby_pair *pair) {
    struct standby_probe *self = &pair->probe;
    if (!standby_leads_following(pair)) {
        self->failures = 0;
        self->problem.text[0] = '\0';
    } else if (self->topic.size && !self->is_busy && rt_loop_now(pair->loop) >= self->next_ns) {
        self->is_busy = true;
        standby_tail_probe(pair, on_offload_probe_done);
    }
}
