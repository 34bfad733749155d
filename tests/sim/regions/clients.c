// Writers, auditors, and the consumer that moves from cluster to cluster. See regions.h.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/regions/regions.h"

enum { PACE_MS = 20, BURST = 6, STAY_MS = 3000, RESTS = 40, REST_MS = 4000 };

static const char topic[] = "persistent://public/default/t";

struct client *region_client(struct regions *regions, const struct region *region,
                             struct rt_loop *loop) {
    char url[64];
    struct client *client = NULL;
    struct rt_why why = {{0}};
    const struct client_options options = {.service_url = region_url(region, url),
                                           .operation_timeout_ms = 600000,
                                           .connect_timeout_ms = 2000,
                                           .keep_alive_ms = 2000,
                                           .backoff_max_ms = 2000};
    if (client_open(loop, &options, &client, &why)) rt_sim_fail(regions->sim, "%s", why.text);
    return client;
}

static uint64_t draw(const struct regions *regions, uint64_t below) {
    return rt_random_below(rt_sim_random(regions->sim), below);
}

// WRITERS: message n has the sequence id n, so a writer that was killed goes on behind the last
// message that the broker has.

static struct region *region_of(struct region_writer *self) {
    return rt_container_of(self, struct region, writer);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct region_send *sent = rt_container_of(send, struct region_send, send);
    struct region_writer *self = sent->writer;
    (void)id;
    sent->is_used = false;
    if (result)
        rt_sim_fail(region_of(self)->regions->sim, "message %u is refused: %s", sent->number,
                    client_result_name(result));
    if (sent->number >= self->confirmed) self->confirmed = sent->number + 1;
}

static struct region_send *send_free(struct region_writer *self) {
    for (unsigned i = 0; i < SENDS; i++) {
        if (!self->sends[i].is_used) return &self->sends[i];
    }
    return NULL;
}

static bool message_send(struct region_writer *self) {
    struct region_send *sent = send_free(self);
    char text[32];
    int size = snprintf(text, sizeof(text), "%u:%u", region_of(self)->index, self->next);
    const struct client_payload payload = {
        .data = RT_BYTES(text, (size_t)size), .sequence_id = self->next, .has_sequence_id = true};
    if (!sent || client_producer_send(self->producer, &payload, &sent->send, on_sent)) return false;
    sent->is_used = true;
    sent->writer = self;
    sent->number = self->next++;
    if (self->next > self->written) self->written = self->next;
    return true;
}

static void writer_fire(struct rt_timer *timer) {
    struct region_writer *self = rt_container_of(timer, struct region_writer, pace);
    const struct regions *regions = region_of(self)->regions;
    uint64_t count = 1 + draw(regions, BURST);
    unsigned end = regions->is_ending ? self->written : regions->messages;
    while (self->is_open && count-- && self->next < end && message_send(self)) continue;
    // Replicators close idle producers during a long pause.
    bool rests = !regions->is_ending && draw(regions, RESTS) == 0;
    rt_timer_after(timer, (1 + draw(regions, rests ? REST_MS : PACE_MS)) * RT_NS_PER_MS);
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    struct region_writer *self = rt_container_of(owner, struct region_writer, owner);
    struct rt_sim *sim = region_of(self)->regions->sim;
    if (result) {
        rt_sim_fail(sim, "no producer: %s %s", client_result_name(result), why);
        return;
    }
    int64_t last = client_producer_last_sequence(self->producer);
    if (last + 1 < (int64_t)self->confirmed || last >= (int64_t)self->written)
        rt_sim_fail(sim, "%u of %u messages were confirmed, but the last one is %lld",
                    self->confirmed, self->written, (long long)last);
    self->next = self->confirmed = (unsigned)(last + 1);
    self->is_open = true;
}

static void writer_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct region_writer *self = rt_container_of(program, struct region_writer, program);
    struct region *region = region_of(self);
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    self->client = region_client(region->regions, region, loop);
    const struct client_producer_options options = {.topic = topic,
                                                    .name = region->name,
                                                    .no_batching = region->regions->no_batching,
                                                    .send_timeout_ms = RT_NO_TIMEOUT};
    self->owner = (struct client_producer_owner){.opened = on_producer};
    self->producer = client_producer_open(self->client, &options, &self->owner);
    rt_timer_init(&self->pace, loop, writer_fire, "test.pace");
    rt_timer_after(&self->pace, 0);
}

static void writer_crashed(struct rt_sim_program *program) {
    struct region_writer *self = rt_container_of(program, struct region_writer, program);
    self->is_open = false;
    memset(self->sends, 0, sizeof(self->sends));
}

void region_writer_init(struct region *region) {
    struct region_writer *self = &region->writer;
    self->program = (struct rt_sim_program){writer_boot, writer_crashed};
    self->sim_node =
        rt_sim_node_add(region->regions->sim, world_name(&region->base, "w"), 1, &self->program);
}

// MESSAGES that were received

static bool message_parse(struct regions *regions, const struct client_message *message,
                          unsigned *writer, unsigned *number) {
    char text[32] = {0}, *rest = NULL;
    size_t size = message->data.size < sizeof(text) ? message->data.size : sizeof(text) - 1;
    memcpy(text, message->data.data, size);  // spaces may follow
    *writer = (unsigned)strtoul(text, &rest, 10);
    *number = *rest == ':' ? (unsigned)strtoul(rest + 1, NULL, 10) : MESSAGES_MAX;
    if (*writer < regions->count && *number < regions->items[*writer].writer.written) return true;
    rt_sim_fail(regions->sim, "a message that nobody has sent: %s", text);
    return false;
}

// AUDITORS

static void audit(struct client_consumer_owner *owner) {
    struct region_auditor *self = rt_container_of(owner, struct region_auditor, owner);
    struct region *region = rt_container_of(self, struct region, auditor);
    const struct client_message *message;
    unsigned writer, number;
    while ((message = client_consumer_take(self->reader))) {
        if (!message_parse(region->regions, message, &writer, &number)) return;
        if (number == self->seen[writer]++) continue;
        rt_sim_fail(region->regions->sim, "%s has message %u of %s at %lld:%lld, after %u others",
                    region->name, number, region->regions->items[writer].name,
                    (long long)message->id.ledger, (long long)message->id.entry,
                    self->seen[writer] - 1);
        return;
    }
}

static void on_reader(struct client_consumer_owner *owner, client_result result, const char *why) {
    struct region_auditor *self = rt_container_of(owner, struct region_auditor, owner);
    struct region *region = rt_container_of(self, struct region, auditor);
    if (result)
        rt_sim_fail(region->regions->sim, "no reader: %s %s", client_result_name(result), why);
}

static void auditor_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const topics[] = {topic};
    struct region_auditor *self = rt_container_of(program, struct region_auditor, program);
    struct region *region = rt_container_of(self, struct region, auditor);
    const struct client_consumer_options options = {
        .topics = topics, .topic_count = 1, .start = CLIENT_EARLIEST};
    self->client = region_client(region->regions, region, rt_machine_loop(machine, 0));
    self->owner = (struct client_consumer_owner){.opened = on_reader, .arrived = audit};
    self->reader = client_consumer_open(self->client, &options, &self->owner);
}

void region_auditor_init(struct region *region) {
    struct region_auditor *self = &region->auditor;
    self->program.boot = auditor_boot;
    self->sim_node = rt_sim_node_add(region->regions->sim, world_name(&region->base, "auditor"), 1,
                                     &self->program);
}

// THE CONSUMER that moves

static struct regions *regions_of(struct traveller *self) {
    return rt_container_of(self, struct regions, traveller);
}

static bool traveller_take(struct traveller *self) {
    const struct client_message *message = client_consumer_take(self->consumer);
    unsigned writer, number;
    if (!message || !message_parse(regions_of(self), message, &writer, &number)) return false;
    const struct regions *regions = regions_of(self);
    if (regions->held_step && number % regions->held_step == 0 && !regions->is_ending) return true;
    self->again += self->got[writer][number];
    self->got[writer][number] = 1;
    client_consumer_ack(self->consumer, &message->id);
    return true;
}

// It is slower than the writers are, so it leaves messages behind when it moves.
static void pace_fire(struct rt_timer *timer) {
    struct traveller *self = rt_container_of(timer, struct traveller, pace);
    uint64_t count = draw(regions_of(self), BURST);
    if (self->has_left) return;
    while (count-- && traveller_take(self)) continue;
    rt_timer_after(timer, (1 + draw(regions_of(self), PACE_MS)) * RT_NS_PER_MS);
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;  // see pace_fire()
}

static void on_consumer(struct client_consumer_owner *owner, client_result result,
                        const char *why) {
    struct traveller *self = rt_container_of(owner, struct traveller, owner);
    if (result)
        rt_sim_fail(regions_of(self)->sim, "no consumer: %s %s", client_result_name(result), why);
}

static void arrive(struct traveller *self) {
    static const char *const topics[] = {topic};
    const struct client_consumer_options options = {
        .topics = topics,
        .topic_count = 1,
        .subscription = "s",
        .type = regions_of(self)->held_step ? PROTO_PULSAR_SUB_SHARED : PROTO_PULSAR_SUB_EXCLUSIVE,
        .initial = PROTO_PULSAR_INITIAL_EARLIEST,
        .queue_size = 10,
        .replicates_subscription = !self->is_plain};
    struct regions *regions = regions_of(self);
    self->has_left = false;
    self->client = region_client(regions, &regions->items[self->at], self->loop);
    self->owner = (struct client_consumer_owner){.opened = on_consumer, .arrived = on_arrived};
    self->consumer = client_consumer_open(self->client, &options, &self->owner);
    rt_timer_after(&self->departure, draw(regions, STAY_MS) * RT_NS_PER_MS);
    rt_timer_after(&self->pace, 0);
}

static void on_client_closed(struct rt_task *task) {
    struct traveller *self = rt_container_of(task, struct traveller, closed);
    self->moves++;
    self->at = (self->at + 1) % regions_of(self)->count;
    arrive(self);
}

static void on_left(struct rt_task *task) {
    struct traveller *self = rt_container_of(task, struct traveller, closed);
    rt_task_init(&self->closed, on_client_closed, "test.client_closed");
    client_close(self->client, &self->closed);
}

static void departure_fire(struct rt_timer *timer) {
    struct traveller *self = rt_container_of(timer, struct traveller, departure);
    if (regions_of(self)->is_ending || self->stays) return;
    self->has_left = true;
    rt_timer_cancel(&self->pace);
    rt_task_init(&self->closed, on_left, "test.left");
    client_consumer_close(self->consumer, &self->closed);
}

static void traveller_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct traveller *self = rt_container_of(program, struct traveller, program);
    self->loop = rt_machine_loop(machine, 0);
    rt_timer_init(&self->pace, self->loop, pace_fire, "test.pace");
    rt_timer_init(&self->departure, self->loop, departure_fire, "test.departure");
    arrive(self);
}

// After a crash it goes on in another cluster, too.
static void traveller_crashed(struct rt_sim_program *program) {
    struct traveller *self = rt_container_of(program, struct traveller, program);
    self->moves++;
    self->at = (self->at + 1) % regions_of(self)->count;
}

void traveller_init(struct regions *regions) {
    struct traveller *self = &regions->traveller;
    self->program = (struct rt_sim_program){traveller_boot, traveller_crashed};
    self->sim_node = rt_sim_node_add(regions->sim, "traveller", 1, &self->program);
}
