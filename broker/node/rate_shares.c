#include "broker/node/rate_shares.h"

#include <assert.h>

enum { ROUND_MS = 1000 };

enum { PUBLISHING, DISPATCHING, KINDS };

struct visit {
    struct broker_rate_shares *shares;
    struct broker_shard *shard;
    struct rt_task there, back;
    struct broker_rate_limit next[KINDS];  // the shares of this shard from now on
    struct broker_stored used[KINDS];      // traffic since the last visit
};

struct broker_rate_shares {
    struct rt_loop *loop;
    struct rt_timer timer;
    unsigned away, count;
    bool is_stopped;
    struct visit visits[];
};

int64_t broker_rate_share(int64_t limit, uint64_t used, uint64_t all_used, unsigned count) {
    enum { RESERVED_PARTS = 10 };
    if (limit <= 0) return limit;
    double reserve = (double)limit / RESERVED_PARTS / count;
    double part = ((double)used + reserve) / ((double)all_used + reserve * count);
    int64_t share = (int64_t)((double)limit * part);
    return share ? share : 1;
}

// The limits of the whole broker.
static struct broker_rate_limit broker_limit_of(const struct broker_config *config, unsigned kind) {
    if (kind == PUBLISHING)
        return (struct broker_rate_limit){.messages = config->broker_publish_messages,
                                          .bytes = config->broker_publish_bytes};
    return (struct broker_rate_limit){.messages = config->broker_dispatch_messages,
                                      .bytes = config->broker_dispatch_bytes};
}

static struct broker_shared_rate *rate_of(struct broker_topics *topics, unsigned kind) {
    return kind == PUBLISHING ? &topics->publishing : &topics->dispatching;
}

static struct broker_rate_limit share_of(const struct broker_rate_limit *limit,
                                         const struct broker_stored *used, uint64_t messages,
                                         uint64_t bytes, unsigned count) {
    return (struct broker_rate_limit){
        .messages = broker_rate_share(limit->messages, used->messages, messages, count),
        .bytes = broker_rate_share(limit->bytes, used->bytes, bytes, count),
        .period_s = 1};
}

void broker_rate_shares_begin(struct broker_shard *shard) {
    for (unsigned kind = 0; kind < KINDS; kind++) {
        struct broker_shared_rate *rate = rate_of(&shard->topics, kind);
        rate->whole = broker_limit_of(&shard->config, kind);
        rate->share = share_of(&rate->whole, &(struct broker_stored){0}, 0, 0, shard->count);
    }
}

static void shares_compute(struct broker_rate_shares *self) {
    for (unsigned kind = 0; kind < KINDS; kind++) {
        struct broker_rate_limit limit = broker_limit_of(&self->visits[0].shard->config, kind);
        uint64_t messages = 0, bytes = 0;
        for (unsigned i = 0; i < self->count; i++) {
            messages += self->visits[i].used[kind].messages;
            bytes += self->visits[i].used[kind].bytes;
        }
        for (unsigned i = 0; i < self->count; i++) {
            struct visit *visit = &self->visits[i];
            visit->next[kind] = share_of(&limit, &visit->used[kind], messages, bytes, self->count);
        }
    }
}

static void on_shard_done(struct rt_task *task) {
    struct broker_rate_shares *self = rt_container_of(task, struct visit, back)->shares;
    if (--self->away || self->is_stopped) return;
    shares_compute(self);
    rt_timer_after(&self->timer, ROUND_MS * RT_NS_PER_MS);
}

static void on_shard_visit(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, there);
    for (unsigned kind = 0; kind < KINDS; kind++) {
        struct broker_shared_rate *rate = rate_of(&visit->shard->topics, kind);
        broker_rate_adapt(&rate->rate, &rate->share, &visit->next[kind],
                          rt_loop_now(visit->shard->loop));
        rate->share = visit->next[kind];
        visit->used[kind] = rate->used;
        rate->used = (struct broker_stored){0};
    }
    rt_task_init(&visit->back, on_shard_done, "broker.rate_shares");
    rt_post(visit->shares->loop, &visit->back);
}

static bool is_limited(const struct broker_rate_limit *limit) {
    return limit->messages > 0 || limit->bytes > 0;
}

// While there is no limit, nothing is posted to the other loops.
static void on_share_round_timer(struct rt_timer *timer) {
    struct broker_rate_shares *self = rt_container_of(timer, struct broker_rate_shares, timer);
    bool has_limit = false, had_limit = false;
    for (unsigned kind = 0; kind < KINDS; kind++) {
        struct broker_rate_limit limit = broker_limit_of(&self->visits[0].shard->config, kind);
        has_limit |= is_limited(&limit);
        had_limit |= is_limited(&self->visits[0].next[kind]);
    }
    if (has_limit != had_limit) shares_compute(self);
    if (!has_limit && !had_limit) return rt_timer_after(timer, ROUND_MS * RT_NS_PER_MS);
    self->away = self->count;
    for (unsigned i = 0; i < self->count; i++) {
        struct visit *visit = &self->visits[i];
        rt_task_init(&visit->there, on_shard_visit, "broker.rate_share");
        rt_post(visit->shard->loop, &visit->there);
    }
}

struct broker_rate_shares *broker_rate_shares_open(struct broker_shard *const *shards,
                                                   unsigned count) {
    struct broker_rate_shares *self =
        rt_alloc_zero(1, sizeof(*self) + count * sizeof(self->visits[0]));
    self->loop = shards[0]->loop;
    self->count = count;
    for (unsigned i = 0; i < count; i++)
        self->visits[i] = (struct visit){
            .shares = self,
            .shard = shards[i],
            .next = {shards[i]->topics.publishing.share, shards[i]->topics.dispatching.share}};
    rt_timer_init(&self->timer, self->loop, on_share_round_timer, "broker.rate_shares");
    rt_timer_after(&self->timer, ROUND_MS * RT_NS_PER_MS);
    return self;
}

void broker_rate_shares_stop(struct broker_rate_shares *self) {
    if (!self) return;
    self->is_stopped = true;
    rt_timer_cancel(&self->timer);
}

void broker_rate_shares_free(struct broker_rate_shares *self) {
    assert(!self || !self->away);
    rt_free(self);
}
