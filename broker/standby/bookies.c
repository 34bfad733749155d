// A standby serves no admin API, so `geminga status` cannot survey it, and it goes on following
// while enough of its bookies are left. Its leader therefore looks for bookies that are down: they
// have a cookie and no registration.
#include "broker/standby/pair_internal.h"

// Polled because a watch on the cookies cannot be set before the first bookie has started.
enum { POLL_MS = 2000 };

static void absent_bookies_describe(struct standby_pair *pair, const struct meta_record_op *list) {
    struct rt_why *problem = &pair->bookies.problem;
    struct rt_bytes first = {0};
    size_t count = 0;
    for (size_t i = 0; i < list->name_count; i++) {
        if (bookie_registry_find(pair->access.registry, list->names[i])) continue;
        if (!count++ || rt_bytes_compare(list->names[i], first) < 0) first = list->names[i];
    }
    problem->text[0] = '\0';
    if (count)
        rt_why_write(problem,
                     "bookies of the standby are down: %zu of %zu, such as %.*s. Start or "
                     "decommission them",
                     count, list->name_count, (int)first.size, (const char *)first.data);
}

// After an error the last result stays.
static void on_cookies_listed(struct meta_record_op *op, rt_err err) {
    struct standby_pair *pair = rt_container_of(op, struct standby_pair, bookies.op);
    struct standby_bookies *self = &pair->bookies;
    if (!err) absent_bookies_describe(pair, op);
    rt_arena_clear(&self->arena);
    self->is_busy = false;
    self->next_ns = rt_loop_now(pair->loop) + POLL_MS * RT_NS_PER_MS;
    standby_drop(pair);
}

void standby_bookies_review(struct standby_pair *pair) {
    struct standby_bookies *self = &pair->bookies;
    if (!standby_leads_following(pair)) {
        self->problem.text[0] = '\0';
        if (self->is_busy) meta_record_cancel(&self->op);
    } else if (!self->is_busy && rt_loop_now(pair->loop) >= self->next_ns &&
               bookie_registry_is_ready(pair->access.registry)) {
        const char *path =
            rt_arena_print(&self->arena, "%s/cookies", broker_config_ledgers(pair->options.config));
        self->is_busy = true;
        pair->holds++;
        meta_record_list(pair->access.records, &self->op, rt_bytes_of(path), &self->arena, NULL,
                         on_cookies_listed);
    }
}
