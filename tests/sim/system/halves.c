#include "tests/sim/system/halves.h"

#include <stdlib.h>

#include "tests/sim/system/library.h"
#include "tests/sim/system/oracle.h"

// The numbers of producers differ from those of nng, whose clients send all messages with theirs.
enum { FIRST_NUMBER = 30000, CHECK_AFTER_MS = 400, SETTLE_S = 400, NAME_SIZE = 80 };

// What the application does when it has the receipt of a half message.
enum intent {
    COMMITS,
    ROLLS_BACK,
    COMMITS_SILENTLY,  // it commits the row and sends no verdict
    ABANDONS,          // the checker rolls the row back
    STAYS_OPEN,        // the checker sends no verdict either
    INTENTS
};

static struct half {
    struct transaction row;
    struct client_send send;
    enum intent intent;
    bool contradicts;  // the opposite verdict follows the receipt of the first one
    bool was_told;     // a verdict was sent
    bool is_decided;   // a verdict has a receipt
} halves[MESSAGES_MAX];

// What a process has. It is cleared when the process ends.
struct process {
    struct rt_loop *loop;
    struct rt_task wake;
    struct client *client;
    struct outlet {
        struct client_producer_owner owner;
        struct client_producer *producer;
        struct application *application;
    } messages, verdicts;
    struct client_consumer *consumer;
    struct client_consumer_owner consumer_owner;
    unsigned open_count;  // of its two producers, or of its producer and its consumer
    bool is_waking, has_failed;
};

static struct application {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    unsigned region, topic, number;
    bool is_checker;
    char trouble[200];
    struct process process;
} applications[REGIONS][TOPICS][2];

static unsigned process_count;
static bool is_settling;

struct verdict_send {
    struct client_send send;
    struct application *application;
    struct half *half;
    bool is_contrary, answers_check;
    struct client_id check;
};

#define APPLICATION_OF(pointer, member) rt_container_of(pointer, struct application, process.member)

static void application_fail(struct application *self, client_result result, const char *why) {
    snprintf(self->trouble, sizeof(self->trouble), "%s %s", client_result_name(result), why);
    trace("%s fails: %s", rt_sim_node_name(self->node), self->trouble);
    self->process.has_failed = true;
}

static bool is_own(const struct application *self, const struct message *message) {
    return message->is_half && message->region == self->region && message->topic == self->topic;
}

// VERDICTS

static void verdict_send(struct verdict_send verdict);

static void on_verdict_sent(struct client_send *send, client_result result,
                            const struct client_id *id) {
    struct verdict_send *sent = rt_container_of(send, struct verdict_send, send), verdict = *sent;
    rt_free(sent);
    trace("receipt of a verdict on message %d: %s", (int)(verdict.half - halves),
          client_result_name(result));
    if (result) return application_fail(verdict.application, result, "for a verdict");
    (void)id;
    verdict.half->is_decided = true;
    if (verdict.answers_check)
        client_consumer_ack(verdict.application->process.consumer, &verdict.check);
    if (verdict.half->contradicts && !verdict.is_contrary)
        verdict_send((struct verdict_send){
            .application = verdict.application, .half = verdict.half, .is_contrary = true});
}

static void verdict_send(struct verdict_send verdict) {
    struct queue_properties properties = {.count = 0};
    bool commits = (verdict.half->row.state == TXN_COMMITTED) != verdict.is_contrary;
    queue_property_add(&properties, "half.id", "%d", (int)(verdict.half - halves));
    queue_property_add(&properties, "half.end", commits ? "commit" : "rollback");
    const struct client_payload payload = {.properties = properties.list,
                                           .properties_count = properties.count};
    struct verdict_send *sent = RT_NEW(struct verdict_send);
    *sent = verdict;
    verdict.half->was_told = true;
    client_result result = client_producer_send(verdict.application->process.verdicts.producer,
                                                &payload, &sent->send, on_verdict_sent);
    if (result) on_verdict_sent(&sent->send, result, NULL);
}

// PREPARING

// The checker may have rolled the row back, which makes the application's own commit fail.
static void on_prepared(struct client_send *send, client_result result,
                        const struct client_id *id) {
    struct half *half = rt_container_of(send, struct half, send);
    struct message *message = &messages[half - halves];
    oracle_half_receipt(message, result);
    (void)id;
    if (result || half->intent >= ABANDONS) return;
    if (half->row.state == TXN_OPEN)
        half->row.state = half->intent == ROLLS_BACK ? TXN_ABORTED : TXN_COMMITTED;
    if (half->intent == COMMITS_SILENTLY) return;
    verdict_send((struct verdict_send){
        .application = &applications[message->region][message->topic][false], .half = half});
}

static void half_send(struct application *self, struct message *message) {
    struct half *half = &halves[message - messages];
    struct outgoing outgoing;
    outgoing_fill(&outgoing, message, self->process.loop);
    queue_property_add(&outgoing.own, "half.id", "%d", (int)(half - halves));
    queue_property_add(&outgoing.own, "half.checkAfter", "%d", CHECK_AFTER_MS);
    outgoing.payload.properties = outgoing.own.list;
    outgoing.payload.properties_count = outgoing.own.count;
    if (client_producer_send(self->process.messages.producer, &outgoing.payload, &half->send,
                             on_prepared))
        message->state = UNKNOWN;
}

// CHECKS

static struct half *half_of_check(const struct application *self,
                                  const struct client_message *check) {
    char id[16] = "";
    for (size_t i = 0; i < check->properties_count; i++) {
        struct rt_bytes value = check->properties[i].value;
        if (rt_bytes_equal(check->properties[i].key, RT_BYTES_LITERAL("half.id")))
            snprintf(id, sizeof(id), "%.*s", (int)value.size, (const char *)value.data);
    }
    unsigned long number = strtoul(id, NULL, 10);
    if (!id[0] || number >= message_count || !is_own(self, &messages[number]))
        rule_broken("only what was sent arrives", "a checker is asked about '%s'", id);
    return &halves[number];
}

static void on_checks(struct client_consumer_owner *owner) {
    struct application *self = APPLICATION_OF(owner, consumer_owner);
    struct process *process = &self->process;
    const struct client_message *check = NULL;
    while (process->open_count == 2 && (check = client_consumer_take(process->consumer))) {
        struct half *half = half_of_check(self, check);
        trace("a checker is asked about message %d", (int)(half - halves));
        run.verdict->reached[REACHED_CHECK]++;
        if (half->intent == STAYS_OPEN) {
            client_consumer_ack(process->consumer, &check->id);
            continue;
        }
        if (half->row.state == TXN_OPEN) half->row.state = TXN_ABORTED;
        verdict_send((struct verdict_send){
            .application = self, .half = half, .answers_check = true, .check = check->id});
    }
}

// PROCESSES

// A verdict without a receipt may be stored, and then no check comes. So the last checker repeats
// it.
static void work_do(struct application *self) {
    if (self->process.open_count < 2) return;
    for (struct message *m = messages; m < messages + message_count; m++) {
        struct half *half = &halves[m - messages];
        if (!is_own(self, m)) continue;
        if (!self->is_checker && m->state == QUEUED) half_send(self, m);
        if (self->is_checker && is_settling && half->was_told && !half->is_decided)
            verdict_send((struct verdict_send){.application = self, .half = half});
    }
    if (self->is_checker) on_checks(&self->process.consumer_owner);
}

static void part_opened(struct application *self, client_result result, const char *why) {
    if (result) return application_fail(self, result, why);
    self->process.open_count++;
    work_do(self);
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    part_opened(rt_container_of(owner, struct outlet, owner)->application, result, why);
}

static void on_consumer(struct client_consumer_owner *owner, client_result result,
                        const char *why) {
    part_opened(APPLICATION_OF(owner, consumer_owner), result, why);
}

static void outlet_open(struct application *self, struct outlet *outlet, const char *topic) {
    bool has_verdicts = outlet == &self->process.verdicts;
    char name[16];
    snprintf(name, sizeof(name), "%c%u", has_verdicts ? 'v' : 'h', self->number);
    *outlet = (struct outlet){{.opened = on_producer, .ended = on_producer}, .application = self};
    outlet->producer = application_producer_open(self->process.client, topic, name,
                                                 has_verdicts ? NO_SCHEMA : 0, &outlet->owner);
}

static void application_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct application *self = rt_container_of(program, struct application, program);
    struct process *process = &self->process;
    char topic[NAME_SIZE];
    const char *topics[] = {topic};
    snprintf(topic, sizeof(topic), "persistent://" SPACE "/__half.shop.%s",
             topic_names[self->topic]);
    process->loop = rt_machine_loop(machine, 0);
    process->client = application_client_open(process->loop, self->region);
    outlet_open(self, &process->verdicts, topic);
    if (!self->is_checker) return outlet_open(self, &process->messages, topic);
    const struct client_consumer_options options = {.topics = topics,
                                                    .topic_count = 1,
                                                    .subscription = "check",
                                                    .type = PROTO_PULSAR_SUB_SHARED,
                                                    .ack_delay_ms = 1};
    process->consumer_owner = (struct client_consumer_owner){
        .opened = on_consumer, .arrived = on_checks, .ended = on_consumer};
    process->consumer = client_consumer_open(process->client, &options, &process->consumer_owner);
}

static void wake_run(struct rt_task *task) {
    struct application *self = APPLICATION_OF(task, wake);
    self->process.is_waking = false;
    if (!self->is_checker) work_do(self);
}

static void application_kill(struct application *self) {
    if (!self->node || !rt_sim_is_running(self->node)) return;
    rt_sim_crash(self->node, RT_SIM_KILL);
    self->process = (struct process){.loop = NULL};
    for (struct message *m = messages; !self->is_checker && m < messages + message_count; m++) {
        if (is_own(self, m) && m->state != CONFIRMED) m->state = UNKNOWN;
    }
}

static void application_start(unsigned region, unsigned topic, bool is_checker) {
    struct application *self = &applications[region][topic][is_checker];
    char name[24];
    if (self->process.has_failed) application_kill(self);
    if (self->process.loop && !self->process.is_waking) {
        self->process.is_waking = true;
        rt_task_init(&self->process.wake, wake_run, "test.wake");
        rt_post(self->process.loop, &self->process.wake);
    }
    if (self->node && rt_sim_is_running(self->node)) return;
    self->region = region;
    self->topic = topic;
    self->is_checker = is_checker;
    self->number = ++process_count;
    self->program.boot = application_boot;
    snprintf(name, sizeof(name), "half%u.%s", self->number, region_names[region]);
    if (!self->node) self->node = rt_sim_node_add(run.sim, name, 1, &self->program);
    rt_sim_start(self->node);
}

// WHAT STEPS CALL

// Messages arrive in the order of their verdicts, so each counts as that of another producer.
void halves_prepare(unsigned region, unsigned topic, unsigned number) {
    struct rt_random random;
    application_start(region, topic, false);
    rt_random_seed(&random, number);
    for (uint64_t left = 1 + rt_random_below(&random, 10); left && message_count < MESSAGES_MAX;
         left--) {
        struct half *half = &halves[message_count];
        uint64_t intent = rt_random_below(&random, INTENTS + 2);
        half->intent = intent < INTENTS ? (enum intent)intent : COMMITS;
        half->contradicts = rt_random_below(&random, 4) == 0;
        bool is_delayed = rt_random_below(&random, 4) == 0 && uses(DELAYS);
        queue_traits_draw(oracle_add(&(struct message){.region = region,
                                                       .topic = topic,
                                                       .producer = FIRST_NUMBER + message_count,
                                                       .size = 20,
                                                       .delay_ms = is_delayed ? 500 + number : 0,
                                                       .is_half = true,
                                                       .txn = &half->row}));
    }
}

void halves_answer_checks(unsigned region, unsigned topic) {
    application_start(region, topic, true);
}

void halves_stop(unsigned region, unsigned topic) {
    for (unsigned i = 0; i < 2; i++) application_kill(&applications[region][topic][i]);
}

void halves_unload(unsigned region, unsigned topic) {
    rest(region, "PUT", NULL, "/admin/v2/persistent/" SPACE "/__half.shop.%s/unload",
         topic_names[topic]);
}

static bool is_unsettled(const struct message *message) {
    if (!message->is_half || halves[message - messages].is_decided) return false;
    for (unsigned r = 0; r < run.regions; r++) {
        if (oracle_must_have(message, r)) return true;
    }
    return false;
}

// No client stays, so brokers have to move the committed messages by themselves.
void halves_settle(void) {
    uint64_t began_ns = now_ns();
    is_settling = true;
    for (unsigned i = 0; i < REGIONS * TOPICS; i++) halves_stop(i / TOPICS, i % TOPICS);
    for (const struct message *m = messages; m < messages + message_count; m++) {
        while (is_unsettled(m)) {
            halves_answer_checks(m->region, m->topic);
            time_pass(MILLISECONDS(20) + (now_ns() - began_ns) / 3);
            if (is_unsettled(m) && now_ns() - began_ns > wait_timeout_ns(SETTLE_S, 8))
                rule_overdue("open half messages are checked", "%s has no verdict; %s",
                             message_text(m), applications[m->region][m->topic][true].trouble);
        }
    }
    for (unsigned i = 0; i < REGIONS * TOPICS; i++) halves_stop(i / TOPICS, i % TOPICS);
}
