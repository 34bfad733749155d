#include "broker/service/mirrors/last_commits.h"

#include "broker/service/mirrors/commits.h"
#include "broker/service/rpc/fan_out.h"
#include "runtime/arena.h"
#include "runtime/mem.h"

enum { TIMEOUT_MS = 5000, CALLS_MAX = 16 };

struct group {
    const char *mirror;
    bool is_foreign;  // the next call takes the name for that of another namespace's group
};

struct fetch {
    struct broker_keeping_groups *kept;
    struct group *groups;
    struct broker_fan_out fan_out;
    struct rt_timer timeout;
    struct rt_arena arena;
};

static struct fetch *fetch_of(struct broker_fan_out *fan_out) {
    return rt_container_of(fan_out, struct fetch, fan_out);
}

static void fetch_free(struct fetch *self) {
    rt_timer_cancel(&self->timeout);
    broker_fan_out_abandon(&self->fan_out);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void fetch_end(struct broker_fan_out *fan_out) {
    struct broker_keeping_groups *kept = fetch_of(fan_out)->kept;
    fetch_free(fetch_of(fan_out));
    kept->done(kept);
}

static void on_timeout(struct rt_timer *timer) {
    fetch_end(&rt_container_of(timer, struct fetch, timeout)->fan_out);
}

static bool call_prepare(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    static const struct broker_mirror_commit read = {.act = BROKER_MIRROR_READS,
                                                     .shown = BROKER_MIRROR_SHOWN_RESTORED};
    const struct fetch *self = fetch_of(fan_out);
    const struct group *group = &self->groups[index];
    if (!broker_mirror_has_coordinator(fan_out->service, group->mirror)) return false;
    broker_mirror_call_prepare(call, &self->kept->topic->name, group->mirror, group->is_foreign,
                               &read, scratch);
    return true;
}

// A group without a commit keeps the offset of its mirror.
static bool on_answer(struct broker_fan_out *fan_out, size_t index,
                      const struct broker_refusal *refusal, struct rt_bytes answer) {
    const struct fetch *self = fetch_of(fan_out);
    struct group *group = &self->groups[index];
    if (refusal) return false;
    struct rt_reader reader = rt_reader_over(answer);
    (void)rt_read_u8(&reader);
    const int64_t last = (int64_t)rt_read_be64(&reader);
    const bool has_committed = !rt_reader_failed(&reader);
    if (!has_committed && group->is_foreign) {
        group->is_foreign = false;
        return true;
    }
    if (has_committed && last >= 0)
        json_object_set_new(self->kept->offsets, group->mirror, json_integer(last));
    else if (has_committed)
        json_object_del(self->kept->offsets, group->mirror);
    json_object_del(self->kept->unconfirmed, group->mirror);
    return false;
}

bool broker_last_commits_fetch(struct broker_service *service,
                               struct broker_keeping_groups *groups) {
    const size_t count = json_object_size(groups->unconfirmed);
    if (!count) return false;
    struct fetch *self = RT_NEW(struct fetch);
    self->kept = groups;
    self->groups = rt_arena_zero(&self->arena, count, sizeof(*self->groups));
    struct group *group = self->groups;
    for (void *at = json_object_iter(groups->unconfirmed); at;
         at = json_object_iter_next(groups->unconfirmed, at), group++) {
        group->mirror = rt_arena_text(&self->arena, rt_bytes_of(json_object_iter_key(at)));
        group->is_foreign =
            broker_mirror_may_name_other_namespace(&groups->topic->name, group->mirror);
    }
    self->fan_out = (struct broker_fan_out){.count = count,
                                            .concurrency = CALLS_MAX,
                                            .retry_ms = TIMEOUT_MS,
                                            .prepare = call_prepare,
                                            .answered = on_answer,
                                            .done = fetch_end};
    rt_timer_init(&self->timeout, service->loop, on_timeout, "mirrors.last_commits");
    rt_timer_after(&self->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    if (broker_fan_out_start(service, &self->fan_out)) return true;
    fetch_free(self);
    return false;
}
