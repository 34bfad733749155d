#include "broker/auth/issuers.h"

#include <assert.h>
#include <string.h>

#include "broker/auth/issuer_load.h"
#include "runtime/log.h"
#include "runtime/text/comma_list.h"
#include "runtime/backoff.h"

enum {
    WAIT_MAX_S = 8,    // Clients give up a connection without an answer after 10 s.
    WAITERS_MAX = 256  // on each loop, so that they leave connections to clients with known keys
};

// What one loop knows of an issuer.
struct copy {
    char *issuer;  // That of Kubernetes is NULL until it was found.
    struct key_set keys;
    bool is_loaded;  // `keys` are those of the issuer, who may have none
    uint64_t loaded_ns;
    bool has_failed;  // The last load has failed.
    bool is_asking;   // The first loop was asked for a load, and has not answered.
    struct rt_list waiters;
};

struct loop_state {
    struct issuers *issuers;
    struct rt_loop *loop;
    struct copy *copies;  // They have the order of the sources.
    unsigned waiter_count;
    struct rt_task stop;
};

// The state of one issuer, kept on the first loop.
struct source {
    struct issuers *issuers;
    struct issuer_load load;
    struct rt_timer next_load;
    uint64_t next_asked_load_ns;  // Before this time a token causes no load.
    unsigned failures;            // of loads, in a row
    bool is_loading, was_asked;
    struct rt_why logged;  // It is the failure that was logged last.
};

struct issuers {
    const struct broker_openid_config *config;
    char *kubernetes_url;  // If it is set, the last source is Kubernetes.
    struct source *sources;
    unsigned count, loop_count;
    struct loop_state *loops;
    bool is_started;
    unsigned stop_steps;  // It counts the loads and loops that the stop waits for.
    struct rt_task *stopped;
};

struct key_waiter {
    struct rt_list link;
    struct broker_key_wait *wait;
    struct loop_state *state;
    char *issuer, *id;
    struct rt_timer end;
};

// A message between the first loop and another one, or itself.
struct message {
    struct rt_task task;
    struct loop_state *state;
    unsigned source;
    // The members below are set only in a reply. Unless `is_final` is set, a client may still
    // request a load, because no token triggered this one.
    bool is_final, has_result, has_failed;
    char *issuer;
    struct rt_buf keys;
};

static struct message *message_new(struct loop_state *state, unsigned source,
                                   void (*run)(struct rt_task *task)) {
    struct message *message = RT_NEW(struct message);
    message->state = state;
    message->source = source;
    rt_task_init(&message->task, run, "auth.issuer_keys");
    return message;
}

static void message_free(struct message *message) {
    rt_free(message->issuer);
    rt_buf_fini(&message->keys);
    rt_free(message);
}

static char *optional_copy(const char *text) {
    return text ? rt_strdup(text) : NULL;
}

// LOOKING UP, on each loop

static struct loop_state *state_of(const struct issuers *self) {
    return &self->loops[rt_loop_index(rt_loop_current())];
}

static struct copy *key_copy_find(const struct loop_state *state, const char *issuer) {
    for (unsigned i = 0; i < state->issuers->count; i++) {
        struct copy *copy = &state->copies[i];
        if (!copy->issuer || strcmp(copy->issuer, issuer) == 0) return copy;
    }
    return NULL;
}

static bool is_fresh(const struct loop_state *state, const struct copy *copy) {
    uint64_t lifetime_ns = (uint64_t)state->issuers->config->expiration_s * RT_NS_PER_S;
    return copy->is_loaded && rt_loop_now(state->loop) < copy->loaded_ns + lifetime_ns;
}

bool issuers_may_allow(const struct issuers *self, const char *issuer) {
    return key_copy_find(state_of(self), issuer) != NULL;
}

rt_err issuers_find_keys(const struct issuers *issuers, const char *issuer, const char *id,
                         bool has_waited, const struct key_set **keys) {
    const struct loop_state *state = state_of(issuers);
    const struct copy *copy = key_copy_find(state, issuer);
    assert(copy);
    *keys = &copy->keys;
    if (is_fresh(state, copy) && key_set_has(&copy->keys, id)) return RT_OK;
    if (!has_waited) return RT_EAGAIN;
    bool is_current = is_fresh(state, copy) && !copy->has_failed && !copy->is_asking;
    return is_current ? RT_ENOTFOUND : RT_EUNREACHABLE;
}

// WAITING, on each loop

static void on_key_load_request(struct rt_task *task);

static void key_load_request(struct loop_state *state, struct copy *copy) {
    if (copy->is_asking) return;
    copy->is_asking = true;
    struct message *request =
        message_new(state, (unsigned)(copy - state->copies), on_key_load_request);
    rt_post(state->issuers->loops[0].loop, &request->task);
}

bool broker_key_wait_cancel(struct broker_key_wait *wait) {
    struct key_waiter *waiter = wait->waiter;
    if (!waiter) return false;
    wait->waiter = NULL;
    waiter->state->waiter_count--;
    rt_list_remove(&waiter->link);
    rt_timer_cancel(&waiter->end);
    rt_free(waiter->issuer);
    rt_free(waiter->id);
    rt_free(waiter);
    return true;
}

static void waiter_finish(struct rt_timer *timer) {
    struct broker_key_wait *wait = rt_container_of(timer, struct key_waiter, end)->wait;
    (void)broker_key_wait_cancel(wait);
    wait->done(wait);
}

void issuers_await(struct issuers *self, const char *issuer, const char *id,
                   struct broker_key_wait *wait, broker_key_wait_fn *done) {
    struct loop_state *state = state_of(self);
    struct copy *copy = issuer ? key_copy_find(state, issuer) : NULL;
    struct key_waiter *waiter = RT_NEW(struct key_waiter);
    assert(!wait->waiter);
    *wait = (struct broker_key_wait){.done = done, .waiter = waiter};
    *waiter = (struct key_waiter){
        .wait = wait, .state = state, .issuer = optional_copy(issuer), .id = optional_copy(id)};
    bool waits = ++state->waiter_count <= WAITERS_MAX && copy;
    rt_list_init(&waiter->link);
    if (waits) rt_list_push_back(&copy->waiters, &waiter->link);
    if (copy) key_load_request(state, copy);
    rt_timer_init(&waiter->end, state->loop, waiter_finish, "auth.key_wait");
    rt_timer_after(&waiter->end, waits ? WAIT_MAX_S * RT_NS_PER_S : 0);
}

static void waiters_resume(struct loop_state *state, struct copy *copy, bool is_final) {
    struct rt_list due;
    rt_list_init(&due);
    rt_list_each_safe (node, &copy->waiters) {
        const struct key_waiter *waiter = rt_container_of(node, struct key_waiter, link);
        bool is_decided =
            key_copy_find(state, waiter->issuer) != copy || key_set_has(&copy->keys, waiter->id);
        if (!is_final && !is_decided) continue;
        rt_list_remove(node);
        rt_list_push_back(&due, node);
    }
    while (!rt_list_is_empty(&due))
        waiter_finish(&rt_container_of(due.next, struct key_waiter, link)->end);
    if (!rt_list_is_empty(&copy->waiters)) key_load_request(state, copy);
}

static void loaded_keys_store(struct copy *copy, struct message *answer, uint64_t now_ns) {
    bool is_renamed =
        answer->issuer && (!copy->issuer || strcmp(copy->issuer, answer->issuer) != 0);
    if (is_renamed || !answer->has_failed) key_set_fini(&copy->keys);
    if (is_renamed) {
        rt_free(copy->issuer);
        copy->issuer = rt_strdup(answer->issuer);
    }
    copy->has_failed =
        answer->has_failed || key_set_parse(&copy->keys, rt_buf_bytes(&answer->keys), NULL);
    copy->is_loaded = !copy->has_failed || (copy->is_loaded && !is_renamed && answer->has_failed);
    if (!copy->has_failed) copy->loaded_ns = now_ns;
}

static void on_key_load_answer(struct rt_task *task) {
    struct message *answer = rt_container_of(task, struct message, task);
    struct loop_state *state = answer->state;
    struct copy *copy = &state->copies[answer->source];
    if (answer->has_result) loaded_keys_store(copy, answer, rt_loop_now(state->loop));
    copy->is_asking = false;
    waiters_resume(state, copy, answer->is_final);
    message_free(answer);
}

// LOADING, on the first loop

static void load_start(struct source *source, bool was_asked) {
    rt_timer_cancel(&source->next_load);
    source->is_loading = true;
    source->was_asked = was_asked;
    issuer_load_start(&source->load, !was_asked);
}

static void on_reload_timer(struct rt_timer *timer) {
    load_start(rt_container_of(timer, struct source, next_load), false);
}

// Handles a loop's request for a load. A load in progress serves this request too, because its
// result goes to all loops.
static void on_key_load_request(struct rt_task *task) {
    struct message *message = rt_container_of(task, struct message, task);
    struct issuers *self = message->state->issuers;
    struct source *source = &self->sources[message->source];
    if (self->stopped || source->is_loading) return message_free(message);
    if (self->is_started && rt_loop_now(source->load.loop) >= source->next_asked_load_ns) {
        load_start(source, true);
        return message_free(message);
    }
    message->is_final = true;
    rt_task_init(task, on_key_load_answer, "auth.issuer_keys");
    rt_post(message->state->loop, task);
}

static const char *name_of(const struct source *source) {
    return source->load.issuer ? source->load.issuer : source->load.kubernetes_url;
}

static void load_failure_record(struct source *source) {
    if (strcmp(source->logged.text, source->load.why.text) != 0)
        rt_log_warn("auth", "cannot fetch the keys of an issuer issuer=%s why=\"%s\"",
                    name_of(source), source->load.why.text);
    source->logged = source->load.why;
    source->failures++;
    source->next_asked_load_ns =
        rt_loop_now(source->load.loop) + RT_RETRY_NORMAL.first_ms * RT_NS_PER_MS;
    rt_timer_backoff(&source->next_load, RT_RETRY_NORMAL, source->failures);
}

// Records a successful load. Schedules the next one before the keys expire, even if refresh_s is
// too long for that.
static void load_success_record(struct source *source, size_t key_count) {
    const struct broker_openid_config *config = source->issuers->config;
    uint64_t refresh_ns = (uint64_t)config->refresh_s * RT_NS_PER_S;
    uint64_t latest_ns = (uint64_t)config->expiration_s * (RT_NS_PER_S / 4 * 3);
    rt_log_info("auth", "fetched the keys of an issuer issuer=%s keys=%zu", name_of(source),
                key_count);
    if (source->failures) source->next_asked_load_ns = 0;
    if (source->was_asked)
        source->next_asked_load_ns =
            rt_loop_now(source->load.loop) + config->miss_pause_s * RT_NS_PER_S;
    source->logged.text[0] = '\0';
    source->failures = 0;
    rt_timer_after(&source->next_load, refresh_ns < latest_ns ? refresh_ns : latest_ns);
}

static void stop_step_finish(struct issuers *self) {
    if (--self->stop_steps == 0) rt_defer(self->loops[0].loop, self->stopped);
}

static void on_keys_loaded(struct issuer_load *load, rt_err err) {
    struct source *source = rt_container_of(load, struct source, load);
    struct issuers *self = source->issuers;
    struct key_set keys = {0};
    source->is_loading = false;
    if (self->stopped) return stop_step_finish(self);
    if (!err) err = key_set_parse(&keys, load->keys, &load->why);
    if (err)
        load_failure_record(source);
    else
        load_success_record(source, keys.count);
    key_set_fini(&keys);
    for (unsigned i = 0; i < self->loop_count; i++) {
        struct message *answer =
            message_new(&self->loops[i], (unsigned)(source - self->sources), on_key_load_answer);
        answer->is_final = err || source->was_asked;
        answer->has_result = true;
        answer->has_failed = err != RT_OK;
        answer->issuer = optional_copy(load->issuer);
        if (!err) rt_buf_append(&answer->keys, load->keys);
        rt_post(self->loops[i].loop, &answer->task);
    }
}

// STARTING AND STOPPING

// An empty `issuer` stands for Kubernetes.
static void source_add(struct issuers *self, struct rt_bytes issuer) {
    struct source *source = &self->sources[self->count];
    *source = (struct source){
        .issuers = self,
        .load = {.loop = self->loops[0].loop, .config = self->config, .done = on_keys_loaded}};
    if (issuer.size)
        source->load.issuer = memcpy(rt_alloc_zero(1, issuer.size + 1), issuer.data, issuer.size);
    else
        source->load.kubernetes_url = self->kubernetes_url;
    for (unsigned i = 0; i < self->loop_count; i++) {
        self->loops[i].copies[self->count].issuer = optional_copy(source->load.issuer);
        rt_list_init(&self->loops[i].copies[self->count].waiters);
    }
    self->count++;
}

struct issuers *issuers_new(struct rt_machine *machine, const struct broker_openid_config *config,
                            const char *kubernetes_url) {
    struct issuers *self = RT_NEW(struct issuers);
    size_t room = 1;
    for (const char *list = config->issuers; rt_comma_list_next(&list).size;) room++;
    self->config = config;
    self->kubernetes_url = optional_copy(kubernetes_url);
    self->sources = rt_alloc_zero(room, sizeof(*self->sources));
    self->loop_count = machine->loop_count;
    self->loops = rt_alloc_zero(self->loop_count, sizeof(*self->loops));
    for (unsigned i = 0; i < self->loop_count; i++)
        self->loops[i] = (struct loop_state){.issuers = self,
                                             .loop = rt_machine_loop(machine, i),
                                             .copies = rt_alloc_zero(room, sizeof(struct copy))};
    const char *list = config->issuers;
    for (struct rt_bytes issuer; (issuer = rt_comma_list_next(&list)).size;)
        source_add(self, issuer);
    if (kubernetes_url) source_add(self, RT_BYTES("", 0));
    return self;
}

void issuers_start(struct issuers *self) {
    assert(rt_loop_is_current(self->loops[0].loop) && !self->is_started);
    self->is_started = true;
    for (unsigned i = 0; i < self->count; i++) {
        struct source *source = &self->sources[i];
        rt_timer_init(&source->next_load, source->load.loop, on_reload_timer, "auth.issuer_load");
        load_start(source, false);
    }
}

static void on_loop_stopped(struct rt_task *task) {
    stop_step_finish(rt_container_of(task, struct loop_state, stop)->issuers);
}

// Sends the stop task back to the first loop. Posts arrive in order, so once it arrives, no message
// of this loop is in flight.
static void loop_stop(struct rt_task *task) {
    const struct loop_state *state = rt_container_of(task, struct loop_state, stop);
    assert(state->waiter_count == 0);
    rt_task_init(task, on_loop_stopped, "auth.issuers_stopped");
    rt_post(state->issuers->loops[0].loop, task);
}

void issuers_stop(struct issuers *self, struct rt_task *stopped) {
    assert(rt_loop_is_current(self->loops[0].loop) && !self->stopped);
    self->stopped = stopped;
    self->stop_steps = self->loop_count;
    for (unsigned i = 0; self->is_started && i < self->count; i++) {
        rt_timer_cancel(&self->sources[i].next_load);
        if (!self->sources[i].is_loading) continue;
        self->stop_steps++;
        issuer_load_cancel(&self->sources[i].load);
    }
    for (unsigned i = 0; i < self->loop_count; i++) {
        rt_task_init(&self->loops[i].stop, loop_stop, "auth.issuers_stop");
        rt_post(self->loops[i].loop, &self->loops[i].stop);
    }
}

void issuers_free(struct issuers *self) {
    assert(!self->is_started || (self->stopped && !self->stop_steps));
    for (unsigned i = 0; i < self->count; i++) issuer_load_fini(&self->sources[i].load);
    for (unsigned i = 0; i < self->loop_count; i++) {
        for (unsigned j = 0; j < self->count; j++) {
            rt_free(self->loops[i].copies[j].issuer);
            key_set_fini(&self->loops[i].copies[j].keys);
        }
        rt_free(self->loops[i].copies);
    }
    rt_free(self->loops);
    rt_free(self->sources);
    rt_free(self->kubernetes_url);
    rt_free(self);
}
