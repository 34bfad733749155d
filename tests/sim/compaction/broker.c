#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/compaction/world.h"

enum { TIMEOUT_S = 600, RETRY_MS = 100, KILL_MS = 2 };

static struct compacted_world *self;

// LOADING THE TOPIC

static void load(struct rt_timer *timer);

static void on_topic(struct broker_wait *wait, rt_err err) {
    self->topic = err ? NULL : wait->topic;
    if (err) rt_timer_after(&self->retry, RETRY_MS * RT_NS_PER_MS);
}

static void load(struct rt_timer *timer) {
    struct broker_name name;
    (void)timer;
    rt_err err = broker_name_parse(rt_bytes_of("persistent://pulsar/c/system/compacted"), &name);
    if (err) rt_sim_fail(self->base.sim, "the topic has no name");
    self->wait.done = on_topic;
    broker_topic_get(&self->topics, &name, &self->wait, true);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct rt_why why = {{0}};
    (void)program;
    self->loop = rt_machine_loop(machine, 0);
    self->topic = NULL;
    if (broker_storage_open(&self->storage, self->loop,
                            &(struct ledger_access_options){.servers = "m:2181",
                                                            .root = "/ledgers",
                                                            .session_timeout_ms = 6000},
                            &why))
        rt_sim_fail(self->base.sim, "%s", why.text);
    broker_topics_init(&self->topics, &self->storage, broker_features);
    self->topics.spaces.creation.is_allowed = true;
    self->topics.options.recipe.shape = (struct ledger_shape){3, 2, 2};
    self->topics.options.entries_max = 7;
    self->topics.options.age_min_ms = 0;
    rt_timer_init(&self->retry, self->loop, load, "test.load");
    load(&self->retry);
}

static void crashed(struct rt_sim_program *program) {
    (void)program;
    self->topic = NULL;
}

static void kill_run(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)event;
    (void)sim;
    if (rt_sim_is_running(self->node)) rt_sim_crash(self->node, RT_SIM_KILL);
}

void compacted_call(const struct rt_loop *loop) {
    if (!self || loop != self->loop || ++self->calls != self->fatal_call) return;
    // Sometimes at once, and sometimes when the call has succeeded.
    uint64_t wait_us = rt_random_below(rt_sim_random(self->base.sim), KILL_MS * 1000);
    rt_sim_schedule(self->base.sim, &self->kill, wait_us % 2 ? wait_us * RT_NS_PER_US : 0);
}

void compacted_world_open(struct compacted_world *world, uint64_t seed, const char *replay) {
    self = world;
    memset(self, 0, sizeof(*self));
    self->base.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .replay = replay, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(&self->base);
    if (!world_found(&self->base)) rt_sim_fail(self->base.sim, "no metadata");
    for (unsigned i = 0; i < COMPACTED_BOOKIES; i++) {
        world_bookie_init(&self->base, i);
        rt_sim_start(self->base.sim_nodes[i]);
    }
    rt_sim_run_for(self->base.sim, 2 * RT_NS_PER_S);  // until they are registered
    self->kill = (struct rt_sim_event){.run = kill_run, .name = "kill"};
    self->program = (struct rt_sim_program){boot, crashed};
    self->node = rt_sim_node_add(self->base.sim, "x", 1, &self->program);
    rt_sim_start(self->node);
}

// STEPS

static bool is_loaded(struct rt_sim_condition *condition) {
    (void)condition;
    return self->topic || !rt_sim_is_running(self->node);
}

static bool is_over(struct rt_sim_condition *condition) {
    (void)condition;
    return self->is_over || !rt_sim_is_running(self->node);
}

bool compacted_step(void (*step)(struct rt_task *task)) {
    struct rt_sim_condition loaded = {is_loaded}, over = {is_over};
    uint64_t timeout_ns = TIMEOUT_S * RT_NS_PER_S;
    self->is_over = false;
    if (!rt_sim_run_until(self->base.sim, &loaded, timeout_ns))
        rt_sim_fail(self->base.sim, "the topic is not loaded");
    if (!self->topic) return false;
    rt_task_init(&self->step, step, "test.step");
    rt_post(self->loop, &self->step);
    if (!rt_sim_run_until(self->base.sim, &over, timeout_ns))
        rt_sim_fail(self->base.sim, "a step does not end");
    return self->is_over;
}

void compacted_restart(struct compacted_world *world) {
    world->fatal_call = 0;  // a later call would kill the next process
    rt_sim_run_for(world->base.sim, KILL_MS * RT_NS_PER_MS);  // the kill may still be to come
    if (rt_sim_is_running(world->node)) rt_sim_crash(world->node, RT_SIM_KILL);
    rt_sim_start(world->node);
}

// PUBLISHING

static void publish_next(void);

static void on_added(struct managed_add *add, rt_err err) {
    (void)add;
    if (err) rt_sim_fail(self->base.sim, "an entry was not stored: %s", rt_err_name(err));
    publish_next();
}

static void publish_next(void) {
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    char key[16], value[16];
    self->is_over = self->adds_left == 0;
    if (self->is_over) return;
    self->adds_left--;
    unsigned number = ++self->last, at = number * 5 % 7 * number % COMPACTED_KEYS;
    bool deletes = number % 9 == 0;
    struct rt_bytes payload =
        RT_BYTES(value, deletes ? 0 : (size_t)snprintf(value, sizeof(value), "%u", number));
    const struct proto_pulsar_metadata metadata = {
        .producer_name = RT_BYTES_LITERAL("p"),
        .sequence_id = number,
        .partition_key = RT_BYTES(key, (size_t)snprintf(key, sizeof(key), "%u", at)),
        .has_partition_key = true};
    self->values[at] = deletes ? 0 : number;
    proto_pulsar_entry_encode(&metadata, payload, &w);
    rt_buf_append(&bytes, payload);
    struct rt_slice slice = rt_slice_copy(rt_loop_slabs(self->loop), NULL, rt_buf_bytes(&bytes));
    rt_err err = managed_ledger_append(self->topic->log, &self->add, slice, on_added);
    if (err) rt_sim_fail(self->base.sim, "an entry was refused: %s", rt_err_name(err));
    rt_slice_drop(&slice);
    rt_buf_fini(&bytes);
}

static void publish(struct rt_task *task) {
    (void)task;
    publish_next();
}

bool compacted_publish(struct compacted_world *world, unsigned count) {
    world->adds_left = count;
    return compacted_step(publish);
}

// COMPACTING

static void compact_look(struct rt_timer *timer) {
    enum broker_compaction_status status = broker_compaction_stats(self->topic).status;
    self->is_over = status != BROKER_COMPACTION_RUNNING;
    if (!self->is_over) rt_timer_after(timer, RT_NS_PER_MS);
    self->has_failed = status == BROKER_COMPACTION_ERROR;
    if (self->has_failed && !self->may_fail)
        rt_sim_fail(self->base.sim, "%s", broker_compaction_stats(self->topic).error);
}

static void compact(struct rt_task *task) {
    (void)task;
    rt_err err = broker_compaction_start(self->topic);
    if (err) rt_sim_fail(self->base.sim, "no compaction: %s", rt_err_name(err));
    rt_timer_init(&self->retry, self->loop, compact_look, "test.compacted");
    compact_look(&self->retry);
}

bool compacted_compact(struct compacted_world *world) {
    (void)world;
    return compacted_step(compact);
}

static void trim_look(struct rt_timer *timer) {
    self->is_over = !self->topic->trimming;
    if (!self->is_over) rt_timer_after(timer, RT_NS_PER_MS);
}

static void trim(struct rt_task *task) {
    (void)task;
    broker_topic_trim(self->topic);
    rt_timer_init(&self->retry, self->loop, trim_look, "test.trimmed");
    trim_look(&self->retry);
}

bool compacted_trim(struct compacted_world *world) {
    (void)world;
    return compacted_step(trim);
}

// READING

static unsigned number_of(struct rt_bytes text) {
    unsigned number = 0;
    for (size_t i = 0; i < text.size; i++) number = number * 10 + text.data[i] - '0';
    return number;
}

static void unstick_look(struct rt_timer *timer) {
    if (self->topic->trimming) return rt_timer_after(timer, RT_NS_PER_MS);
    self->is_stuck = false;
    broker_consumer_ready(&self->reader);
}

static void deliver(struct broker_consumer *consumer, const struct broker_delivery *delivery) {
    (void)consumer;
    unsigned key = number_of(delivery->facts->partition_key);
    self->seen[key % COMPACTED_KEYS] = number_of(delivery->facts->parts.payload);
    self->received++;
    if (!self->trims_at || self->received != self->trims_at) return;
    self->is_stuck = true;
    broker_topic_trim(self->topic);
    rt_timer_init(&self->unstick, self->loop, unstick_look, "test.unstick");
    rt_timer_after(&self->unstick, RT_NS_PER_MS);
}

static bool is_full(const struct broker_consumer *consumer) {
    (void)consumer;
    return self->is_stuck;
}

static void ignore_active(struct broker_consumer *consumer, bool is_active) {
    (void)consumer;
    (void)is_active;
}

static void ignore_closed(struct broker_consumer *consumer) {
    (void)consumer;
}

// Everything was delivered if nothing new comes for a while.
static void read_look(struct rt_timer *timer) {
    unsigned before = self->add.ordinal == self->received;
    self->add.ordinal = self->received;
    if (!before) return rt_timer_after(timer, 2 * RT_NS_PER_S);
    struct broker_subscription *subscription = self->reader.subscription;
    broker_subscription_leave(&self->reader);
    broker_topic_unsubscribe(subscription, NULL);
    self->is_over = true;
}

static void read_all(struct rt_task *task) {
    static const struct broker_consumer_events events = {.deliver = deliver,
                                                         .is_full = is_full,
                                                         .activated = ignore_active,
                                                         .closed = ignore_closed};
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    (void)task;
    memset(self->seen, 0, sizeof(self->seen));
    self->received = 0;
    self->add.ordinal = UINT64_MAX;
    self->reader = (struct broker_consumer){
        .events = &events, .name = RT_BYTES_LITERAL("r"), .reads_compacted = true};
    struct broker_subscription *subscription = broker_topic_subscribe_reader(
        self->topic, RT_BYTES_LITERAL("reader"), broker_ledger_list_first(spans));
    if (broker_subscription_join(subscription, &self->reader, BROKER_SUB_EXCLUSIVE))
        rt_sim_fail(self->base.sim, "the reader is refused");
    broker_consumer_flow(&self->reader, 1000);
    rt_timer_init(&self->retry, self->loop, read_look, "test.read");
    read_look(&self->retry);
}

bool compacted_read(struct compacted_world *world) {
    (void)world;
    return compacted_step(read_all);
}

// COUNTING LEDGERS

static void on_metadata(struct ledger_store_op *op, rt_err err) {
    const struct proto_ledger_metadata *metadata = op->metadata;
    for (size_t i = 0; !err && i < metadata->custom_count; i++) {
        if (rt_bytes_equal(metadata->custom[i].value, RT_BYTES_LITERAL("compacted-ledger")))
            self->compacted_ledgers++;
    }
    self->is_over = ++self->id_at >= self->id_count;
    rt_arena_clear(&self->arena);
    if (!self->is_over)
        ledger_store_read(self->storage.access.store, &self->listing, self->ids[self->id_at],
                          &self->arena, NULL, on_metadata);
}

static void on_listed(struct ledger_store_op *op, rt_err err) {
    if (err) rt_sim_fail(self->base.sim, "ledgers are not listed: %s", rt_err_name(err));
    self->id_count = op->count;
    self->id_at = 0;
    ledger_store_read(self->storage.access.store, &self->listing, self->ids[0], &self->arena, NULL,
                      on_metadata);
}

static void list(struct rt_task *task) {
    (void)task;
    self->compacted_ledgers = 0;
    self->arena = (struct rt_arena){0};
    ledger_store_list(self->storage.access.store, &self->listing, -1, self->ids,
                      COMPACTED_LEDGERS_MAX, on_listed);
}

bool compacted_count(struct compacted_world *world) {
    (void)world;
    return compacted_step(list);
}
