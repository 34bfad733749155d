#include "broker/node/group_shares.h"

#include <assert.h>
#include <string.h>

#include "broker/node/rate_shares.h"
#include "broker/features/groups/groups.h"

enum { ROUND_MS = 1000, IDLE_ROUND_MS = 5000 };  // IDLE_ROUND_MS: while no topic is in a group

// A group on one loop.
struct row {
    char *name;
    struct broker_rate_limit limits[BROKER_FLOWS], shares[BROKER_FLOWS];
    struct broker_group_usage used[BROKER_FLOWS];  // since the last visit
};

struct visit {
    struct broker_group_shares *all;
    struct broker_shard *shard;
    struct rt_task there, back;
    struct row *rows;
    size_t count;
};

// Traffic of a group on all loops.
struct sum {
    UT_hash_handle hh;
    struct broker_group_usage used[BROKER_FLOWS];
    const char *name;
};

struct broker_group_shares {
    struct rt_loop *loop;
    struct rt_timer timer;
    unsigned away, count;
    bool is_stopped;
    struct visit visits[];
};

static void rows_free(struct visit *visit) {
    for (size_t i = 0; i < visit->count; i++) rt_free(visit->rows[i].name);
    rt_free(visit->rows);
    visit->rows = NULL;
    visit->count = 0;
}

// DIVIDING

static struct sum *group_usage_sum_over_shards(const struct broker_group_shares *self) {
    struct sum *sums = NULL;
    for (unsigned i = 0; i < self->count; i++) {
        for (size_t j = 0; j < self->visits[i].count; j++) {
            const struct row *row = &self->visits[i].rows[j];
            struct sum *sum = NULL;
            HASH_FIND_STR(sums, row->name, sum);
            if (!sum) {
                sum = RT_NEW(struct sum);
                sum->name = row->name;
                HASH_ADD_KEYPTR(hh, sums, sum->name, strlen(sum->name), sum);
            }
            for (unsigned flow = 0; flow < BROKER_FLOWS; flow++) {
                sum->used[flow].messages += row->used[flow].messages;
                sum->used[flow].bytes += row->used[flow].bytes;
            }
        }
    }
    return sums;
}

static void group_shares_compute(struct row *row, const struct sum *sum, unsigned count) {
    for (unsigned flow = 0; flow < BROKER_FLOWS; flow++) {
        const struct broker_group_usage *own = &row->used[flow], *whole = &sum->used[flow];
        row->shares[flow] = (struct broker_rate_limit){
            .messages = broker_rate_share(row->limits[flow].messages, own->messages,
                                          whole->messages, count),
            .bytes = broker_rate_share(row->limits[flow].bytes, own->bytes, whole->bytes, count),
            .period_s = 1};
    }
}

static bool limits_divide(struct broker_group_shares *self) {
    struct sum *sums = group_usage_sum_over_shards(self), *sum, *next;
    bool has_groups = sums != NULL;
    for (unsigned i = 0; i < self->count; i++) {
        for (size_t j = 0; j < self->visits[i].count; j++) {
            struct row *row = &self->visits[i].rows[j];
            HASH_FIND_STR(sums, row->name, sum);
            group_shares_compute(row, sum, self->count);
        }
    }
    HASH_ITER (hh, sums, sum, next) {
        HASH_DEL(sums, sum);
        rt_free(sum);
    }
    return has_groups;
}

// VISITING

static void on_shard_done(struct rt_task *task) {
    struct broker_group_shares *self = rt_container_of(task, struct visit, back)->all;
    if (--self->away || self->is_stopped) return;
    rt_timer_after(&self->timer, (limits_divide(self) ? ROUND_MS : IDLE_ROUND_MS) * RT_NS_PER_MS);
}

// A limit that has changed meanwhile is divided in the next round.
static void group_shares_apply(const struct row *row, struct broker_group *group) {
    for (unsigned flow = 0; flow < BROKER_FLOWS; flow++) {
        const struct broker_group_side *side = &group->sides[flow];
        if (side->limit.messages == row->limits[flow].messages &&
            side->limit.bytes == row->limits[flow].bytes)
            broker_group_set_rate_share(group, flow, &row->shares[flow]);
    }
}

static void group_usage_collect(struct row *row, struct broker_group *group) {
    *row = (struct row){.name = rt_strdup(group->name)};
    for (unsigned flow = 0; flow < BROKER_FLOWS; flow++) {
        struct broker_group_side *side = &group->sides[flow];
        row->limits[flow] = side->limit;
        row->used[flow] = (struct broker_group_usage){side->used.messages - side->reported.messages,
                                                      side->used.bytes - side->reported.bytes};
        side->reported = side->used;
    }
}

static void on_shard_visit(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, there);
    const struct broker_topics *topics = &visit->shard->topics;
    size_t count = 0;
    for (size_t i = 0; i < visit->count; i++) {
        struct broker_group *group = broker_group_find(topics, visit->rows[i].name);
        if (group) group_shares_apply(&visit->rows[i], group);
    }
    rows_free(visit);
    for (struct broker_group *at = NULL; (at = broker_group_next(topics, at));) count++;
    visit->rows = rt_alloc_zero(count + 1, sizeof(*visit->rows));
    for (struct broker_group *at = NULL; (at = broker_group_next(topics, at));)
        group_usage_collect(&visit->rows[visit->count++], at);
    rt_task_init(&visit->back, on_shard_done, "broker.group_shares");
    rt_post(visit->all->loop, &visit->back);
}

static void on_share_round_timer(struct rt_timer *timer) {
    struct broker_group_shares *self = rt_container_of(timer, struct broker_group_shares, timer);
    self->away = self->count;
    for (unsigned i = 0; i < self->count; i++) {
        struct visit *visit = &self->visits[i];
        rt_task_init(&visit->there, on_shard_visit, "broker.group_share");
        rt_post(visit->shard->loop, &visit->there);
    }
}

struct broker_group_shares *broker_group_shares_open(struct broker_shard *const *shards,
                                                     unsigned count) {
    struct broker_group_shares *self =
        rt_alloc_zero(1, sizeof(*self) + count * sizeof(self->visits[0]));
    self->loop = shards[0]->loop;
    self->count = count;
    for (unsigned i = 0; i < count; i++)
        self->visits[i] = (struct visit){.all = self, .shard = shards[i]};
    rt_timer_init(&self->timer, self->loop, on_share_round_timer, "broker.group_shares");
    rt_timer_after(&self->timer, ROUND_MS * RT_NS_PER_MS);
    return self;
}

void broker_group_shares_stop(struct broker_group_shares *self) {
    if (!self) return;
    self->is_stopped = true;
    rt_timer_cancel(&self->timer);
}

void broker_group_shares_free(struct broker_group_shares *self) {
    if (!self) return;
    assert(!self->away);
    for (unsigned i = 0; i < self->count; i++) rows_free(&self->visits[i]);
    rt_free(self);
}
