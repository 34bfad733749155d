// A client that uses the client library: it copies messages from one topic to another, each in a
// transaction that also acknowledges it, and reads the copies.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/transaction.h"
#include "tests/sim/transactions/world.h"

static struct txn_world *world;

enum { COPIES = 40, COPIERS = 4, ARRIVALS_MAX = 4096, SEEN_MAX = 4 };

static struct {
    struct rt_sim_program program;
    struct rt_loop *loop;
    struct client *client;
    struct client_producer *in, *out;
    struct client_producer_owner in_owner, out_owner;
    struct client_consumer *recipient, *reader;
    struct client_consumer_owner recipient_owner, reader_owner;
    struct client_send inputs[COPIES];
    struct copier {
        struct client_txn_beginning beginning;
        struct client_call ending;
        struct client_send send;
        struct rt_timer pause;
        bool is_busy;
    } copiers[COPIERS];
    struct arrival {
        struct client_id id;
        unsigned input;
    } arrivals[ARRIVALS_MAX];  // with repetitions
    unsigned arrived, taken, opened;
    struct client_id seen[COPIES][SEEN_MAX];  // different messages with this input
    unsigned seen_count[COPIES];
} lib;

static void copier_go_on(struct copier *copier) {
    if (copier->is_busy || lib.taken == lib.arrived || lib.opened < 4) return;
    copier->is_busy = true;
    client_txn_begin(lib.client, &copier->beginning);
}

static void copiers_go_on(void) {
    for (unsigned i = 0; i < COPIERS; i++) copier_go_on(&lib.copiers[i]);
}

static void paused(struct rt_timer *timer) {
    struct copier *copier = rt_container_of(timer, struct copier, pause);
    copier->is_busy = false;
    copier_go_on(copier);
}

static void pause_begin(struct copier *copier) {
    uint64_t ms = rt_random_below(rt_sim_random(world->base.sim), 300);
    rt_timer_after(&copier->pause, ms * RT_NS_PER_MS);
}

// Whatever the result is, an input that was not acknowledged arrives again.
static void copier_ended(struct client_call *call, client_result result, const char *why) {
    (void)result;
    (void)why;
    pause_begin(rt_container_of(call, struct copier, ending));
}

static void sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)send;
    (void)result;  // the transaction fails, too
    (void)id;
}

static void number_send(struct client_producer *producer, struct client_send *send, unsigned input,
                        struct client_txn *txn) {
    char text[16];
    snprintf(text, sizeof(text), "%u", input);
    const struct client_payload payload = {.data = rt_bytes_of(text), .txn = txn};
    client_result result = client_producer_send(producer, &payload, send, sent);
    if (result) rt_sim_fail(world->base.sim, "refused: %s", client_result_name(result));
}

static void copier_begun(struct client_txn_beginning *beginning, client_result result,
                         const char *why) {
    struct copier *copier = rt_container_of(beginning, struct copier, beginning);
    struct client_txn *txn = beginning->txn;
    bool has_input = lib.taken < lib.arrived;
    (void)why;
    if (result) return pause_begin(copier);
    if (has_input) {
        const struct arrival *arrival = &lib.arrivals[lib.taken++];
        number_send(lib.out, &copier->send, arrival->input, txn);
        client_txn_ack(txn, lib.recipient, &arrival->id);
    }
    if (has_input && rt_random_below(rt_sim_random(world->base.sim), 5))
        client_txn_commit(txn, &copier->ending);
    else
        client_txn_abort(txn, &copier->ending);
}

static unsigned input_of(const struct client_message *message) {
    char text[16];
    snprintf(text, sizeof(text), "%.*s", (int)message->data.size, (const char *)message->data.data);
    return (unsigned)strtoul(text, NULL, 10) % COPIES;
}

static void recipient_arrived(struct client_consumer_owner *owner) {
    const struct client_message *message;
    (void)owner;
    while ((message = client_consumer_take(lib.recipient)) != NULL) {
        if (lib.arrived == ARRIVALS_MAX)
            return rt_sim_fail(world->base.sim, "inputs arrive without end");
        lib.arrivals[lib.arrived++] = (struct arrival){message->id, input_of(message)};
    }
    copiers_go_on();
}

static void reader_arrived(struct client_consumer_owner *owner) {
    const struct client_message *message;
    (void)owner;
    while ((message = client_consumer_take(lib.reader)) != NULL) {
        unsigned input = input_of(message), i = 0;
        const struct client_id *seen = lib.seen[input];
        while (i < lib.seen_count[input] &&
               (seen[i].ledger != message->id.ledger || seen[i].entry != message->id.entry ||
                seen[i].batch_index != message->id.batch_index))
            i++;
        if (i == lib.seen_count[input] && i < SEEN_MAX)
            lib.seen[input][lib.seen_count[input]++] = message->id;
        client_consumer_ack(lib.reader, &message->id);
    }
}

static void producer_opened(struct client_producer_owner *owner, client_result result,
                            const char *why) {
    if (result) return rt_sim_fail(world->base.sim, "no producer: %s", why);
    lib.opened++;
    for (unsigned i = 0; i < COPIES && owner == &lib.in_owner; i++)
        number_send(lib.in, &lib.inputs[i], i, NULL);
    copiers_go_on();
}

static void consumer_opened(struct client_consumer_owner *owner, client_result result,
                            const char *why) {
    (void)owner;
    if (result) return rt_sim_fail(world->base.sim, "no consumer: %s", why);
    lib.opened++;
    copiers_go_on();
}

static void lib_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const in[] = {"persistent://public/default/in"};
    static const char *const out[] = {"persistent://public/default/out"};
    const struct client_options options = {.service_url = "pulsar://x:6650",
                                           .operation_timeout_ms = 5000,
                                           .connect_timeout_ms = 1000,
                                           .keep_alive_ms = 1000,
                                           .backoff_max_ms = 1000};
    struct client_producer_options producing = {.send_timeout_ms = RT_NO_TIMEOUT};
    struct client_consumer_options consuming = {.topic_count = 1,
                                                .subscription = "s",
                                                .type = PROTO_PULSAR_SUB_SHARED,
                                                .initial = PROTO_PULSAR_INITIAL_EARLIEST};
    struct rt_why why = {{0}};
    (void)program;
    lib.loop = rt_machine_loop(machine, 0);
    for (unsigned i = 0; i < COPIERS; i++) {
        struct copier *copier = &lib.copiers[i];
        copier->beginning.done = copier_begun;
        copier->beginning.timeout_ms = 20000;
        copier->ending.done = copier_ended;
        rt_timer_init(&copier->pause, lib.loop, paused, "test");
    }
    if (client_open(lib.loop, &options, &lib.client, &why))
        return rt_sim_fail(world->base.sim, "%s", why.text);
    lib.in_owner.opened = lib.out_owner.opened = producer_opened;
    lib.recipient_owner.opened = lib.reader_owner.opened = consumer_opened;
    lib.recipient_owner.arrived = recipient_arrived;
    lib.reader_owner.arrived = reader_arrived;
    producing.topic = in[0];
    lib.in = client_producer_open(lib.client, &producing, &lib.in_owner);
    producing.topic = out[0];
    lib.out = client_producer_open(lib.client, &producing, &lib.out_owner);
    consuming.topics = in;
    lib.recipient = client_consumer_open(lib.client, &consuming, &lib.recipient_owner);
    consuming.topics = out;
    lib.reader = client_consumer_open(lib.client, &consuming, &lib.reader_owner);
}

unsigned copying_left(void) {
    unsigned left = 0;
    for (unsigned i = 0; i < COPIES; i++) left += !lib.seen_count[i];
    return left;
}

unsigned copying_repeated(void) {
    unsigned repeated = 0;
    for (unsigned i = 0; i < COPIES; i++) repeated += lib.seen_count[i] > 1;
    return repeated;
}

struct rt_sim_node *copying_start(struct txn_world *of) {
    memset(&lib, 0, sizeof(lib));
    world = of;
    lib.program.boot = lib_boot;
    struct rt_sim_node *node = rt_sim_node_add(world->base.sim, "lib", 1, &lib.program);
    rt_sim_start(node);
    return node;
}
