#include "tests/sim/system/library.h"
#include "tests/sim/system/standby/standby.h"

static struct reader {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct audience_place place;
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
} readers[2][TOPICS];

static bool is_found[2][MESSAGES_MAX];

bool unsent_has(unsigned region, const struct message *message) {
    return is_found[region][message - messages];
}

static void on_arrived(struct client_consumer_owner *owner) {
    const struct reader *self = rt_container_of(owner, struct reader, owner);
    for (const struct client_message *taken; (taken = client_consumer_take(self->consumer));) {
        const struct message *message = oracle_identify(self->place, taken->data);
        trace("the unsent messages in %s have message %d", region_names[self->place.region],
              (int)(message - messages));
        if (message->txn && (message->txn->state == TXN_OPEN || message->txn->state == TXN_ABORTED))
            rule_broken("only what was committed arrives", "%s is unsent", message_text(message));
        is_found[self->place.region][message - messages] = true;
    }
}

static void on_opened(struct client_consumer_owner *owner, client_result result, const char *why) {
    if (result) rule_broken("unsent messages can be read", "%s", why);
    on_arrived(owner);
}

static void reader_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct reader *self = rt_container_of(program, struct reader, program);
    char topic[80];
    const char *topics[] = {topic};
    snprintf(topic, sizeof(topic), "persistent://" SPACE "/%s-unsent",
             topic_names[self->place.topic]);
    const struct client_consumer_options options = {.topics = topics,
                                                    .topic_count = 1,
                                                    .subscription = "unsent",
                                                    .type = PROTO_PULSAR_SUB_FAILOVER};
    self->owner = (struct client_consumer_owner){
        .opened = on_opened, .arrived = on_arrived, .ended = on_opened};
    self->consumer = client_consumer_open(
        application_client_open(rt_machine_loop(machine, 0), self->place.region), &options,
        &self->owner);
}

void unsent_readers_start(void) {
    char name[24];
    for (unsigned i = 0; i < 2 * TOPICS; i++) {
        struct reader *self = &readers[i / TOPICS][i % TOPICS];
        self->place = (struct audience_place){i / TOPICS, i % TOPICS, READER};
        self->program.boot = reader_boot;
        snprintf(name, sizeof(name), "unsent%u.%s", i, region_names[i / TOPICS]);
        self->node = rt_sim_node_add(run.sim, name, 1, &self->program);
        rt_sim_start(self->node);
    }
}

void unsent_readers_stop(void) {
    for (unsigned i = 0; i < 2 * TOPICS; i++)
        rt_sim_crash(readers[i / TOPICS][i % TOPICS].node, RT_SIM_KILL);
}
