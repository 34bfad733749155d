// Two members of billing compete for the locks of its queues. The one of mail sends failed messages
// back, and also reads its retries and dead letters. One consumer pops, and one audits each region.
#include "tests/sim/system/rocketmq/applications.h"

enum { WORKERS_MAX = ORDER_QUEUES + 2, PULLED_MAX = 4, INVISIBLE_MS = 2000, TEXT_SIZE = 400 };
enum { HEARTBEAT_MS = 5000, LOCK_RENEWAL_S = 20, LOCK_TRUST_S = 30, LOCK_AGAIN_MS = 2000 };

#define RETRIES_TOPIC "%RETRY%mail"
#define LETTERS_TOPIC "%DLQ%mail"

// A message that a worker has to send back or to acknowledge.
struct task {
    struct order *order;
    int64_t offset, locator;
    int32_t queue, retries;
    char handle[TEXT_SIZE];
};

struct worker {
    struct actor actor;
    struct consumer *consumer;
    const char *topic;
    unsigned queue;
    int64_t offset, next;     // `offset` -1: not known
    int64_t committed;        // by this worker
    int64_t floor, doubtful;  // the last confirmed commit; the lowest one without an answer
    uint64_t locked_ns;       // when the request for its lock was sent; 0: it has none
    struct task tasks[PULLED_MAX];
    unsigned task_count, setbacks;
};

static struct consumer {
    const char *name;
    enum reader reader;
    struct link link;
    struct actor heart;
    struct worker workers[WORKERS_MAX];
    unsigned worker_count;
    bool is_running;
    uint64_t member_ns;  // since when the broker has known it on this connection; 0: it does not
    unsigned member_dials;
} consumers[ORDER_CONSUMERS] = {{.name = "billing-1", .reader = READ_BY_BILLING},
                                {.name = "billing-2", .reader = READ_BY_BILLING},
                                {.name = "mail-1", .reader = READ_BY_MAIL},
                                {.name = "jobs-1", .reader = READ_BY_POP},
                                {.name = "audit-east", .reader = READ_IN_EAST},
                                {.name = "audit-west", .reader = READ_IN_WEST}};

static struct worker *worker_of(struct actor *actor) {
    return rt_container_of(actor, struct worker, actor);
}

static const char *group_of(const struct worker *self) {
    return reader_names[self->consumer->reader];
}

static bool is_audit(const struct consumer *consumer) {
    return consumer->reader >= READ_IN_EAST;
}

static bool reads_orders(const struct worker *self) {
    return strcmp(self->topic, ORDERS) == 0;
}

static void work(struct actor *actor);

// Returns false after a failure, and then goes on later.
static bool answer_is(struct worker *self, const struct packet *answer, bool is_expected) {
    if (answer && answer->header.code == PROTO_ROCKETMQ_NO_TOPIC && reads_orders(self) &&
        self->consumer->reader != READ_IN_WEST)
        rule_broken("a topic that exists is never missing", "%s", self->consumer->name);
    if (!is_expected) actor_pause(&self->actor, reads_orders(self) ? AGAIN_MS : 3 * AGAIN_MS, work);
    return is_expected;
}

static bool answer_is_ok(struct worker *self, const struct packet *answer) {
    return answer_is(self, answer, answer && answer->header.code == PROTO_ROCKETMQ_OK);
}

// LOCKS

static bool trusts_lock(const struct worker *self) {
    return self->locked_ns && now_ns() < self->locked_ns + SECONDS(LOCK_TRUST_S);
}

static struct rt_bytes lock_body(const struct worker *self, char text[TEXT_SIZE]) {
    snprintf(text, TEXT_SIZE,
             "{\"consumerGroup\":\"billing\",\"clientId\":\"%s\",\"mqSet\":[{\"topic\":\"" ORDERS
             "\",\"brokerName\":\"geminga\",\"queueId\":%u}]}",
             self->consumer->name, self->queue);
    return rt_bytes_of(text);
}

static void on_lock(struct actor *actor, const struct packet *answer) {
    struct worker *self = worker_of(actor);
    const struct worker *rival = &consumers[self->consumer == consumers].workers[self->queue];
    if (!answer_is_ok(self, answer)) return;
    if (!memmem(answer->body.data, answer->body.size, ORDERS, strlen(ORDERS))) {
        if (trusts_lock(self))
            rule_broken("a lock lasts", "%s has lost queue %u", self->consumer->name, self->queue);
        rocketmq_reach(ROCKETMQ_LOCK_REFUSED);
        self->locked_ns = 0;
        return actor_pause(actor, LOCK_AGAIN_MS, work);
    }
    if (trusts_lock(rival)) rule_broken("no queue has two holders", "queue %u", self->queue);
    if (!trusts_lock(self)) self->offset = -1;
    self->locked_ns = actor->asked_ns;
    work(actor);
}

// OFFSETS

static void on_offset(struct actor *actor, const struct packet *answer) {
    struct worker *self = worker_of(actor);
    if (!answer_is(self, answer, answer != NULL)) return;
    const bool is_new = answer->header.code == PROTO_ROCKETMQ_NOT_FOUND && !reads_orders(self);
    if (answer->header.code && !is_new)
        rule_broken("a group is never told that it has no offset", "%s on %s gets code %d",
                    group_of(self), self->topic, answer->header.code);
    self->offset = self->committed = is_new ? 0 : packet_number(answer, "offset");
    if (reads_orders(self))
        orders_check_position(self->consumer->reader, self->queue, self->offset);
    if (self->consumer->reader == READ_BY_MAIL && self->floor) {
        rocketmq_reach(ROCKETMQ_OFFSET);
        if (self->offset < self->floor && self->offset < self->doubtful)
            rule_broken("a confirmed commit lasts", "mail is at %lld of %s, not at %lld",
                        (long long)self->offset, self->topic, (long long)self->floor);
    }
    work(actor);
}

static void on_commit(struct actor *actor, const struct packet *answer) {
    struct worker *self = worker_of(actor);
    if (answer_is_ok(self, answer)) {
        self->floor = self->committed = self->offset;
        work(actor);
    } else if (self->offset < self->doubtful) {
        self->doubtful = self->offset;
    }
}

// RETRIES

static void on_sent_back(struct actor *actor, const struct packet *answer) {
    struct worker *self = worker_of(actor);
    self->setbacks++;
    if (!answer_is_ok(self, answer)) return;
    self->setbacks = 0;
    self->task_count--;
    work(actor);
}

// After a failure a client stores the copy itself.
static void send_back(struct worker *self, const struct task *task) {
    const struct order *order = task->order;
    char text[ORDER_BODY_SIZE];
    if (self->setbacks % 2 == 0)
        return actor_ask(&self->actor, PROTO_ROCKETMQ_SEND_BACK, RT_BYTES(NULL, 0), on_sent_back,
                         "group=mail;offset=%lld;delayLevel=1;originMsgId=%08X;originTopic=" ORDERS
                         ";unitMode=false;maxReconsumeTimes=%d",
                         (long long)task->locator, order->number, MAIL_RETRIES);
    actor_ask(
        &self->actor, PROTO_ROCKETMQ_SEND_SHORT, order_body(order, text), on_sent_back,
        "a=CLIENT_INNER_PRODUCER;b=%s;c=TBW102;d=4;e=0;f=0;g=1;h=%u;j=%d;k=false;l=%d;m=false;"
        "i=TAGS\1%c\2UNIQ_KEY\1%08X\2RETRY_TOPIC\1" ORDERS "\2DELAY\0011\2",
        RETRIES_TOPIC, order->number, task->retries + 1, MAIL_RETRIES, order->tag, order->number);
}

static void mail_take(struct worker *self, struct order *order,
                      const struct proto_rocketmq_message *message) {
    trace("mail has order %u of %s with %d retries", order->number, self->topic, message->retries);
    if (strcmp(self->topic, LETTERS_TOPIC) == 0) {
        if (order->failures <= MAIL_RETRIES)
            rule_broken("a dead letter has failed often enough", "order %u", order->number);
        rocketmq_reach(ROCKETMQ_DEAD_LETTER);
        order->is_mailed = true;
        return;
    }
    if (reads_orders(self) != !message->retries || message->retries > MAIL_RETRIES ||
        (unsigned)message->retries > order->failures)
        rule_broken("retries are counted", "order %u has %d in %s", order->number, message->retries,
                    self->topic);
    if (message->retries) rocketmq_reach(ROCKETMQ_RETRY);
    if ((unsigned)message->retries == order->failures)
        order->is_mailed = true;
    else
        self->tasks[self->task_count++] =
            (struct task){.order = order, .locator = message->locator, .retries = message->retries};
}

// PULLS

static void on_pull(struct actor *actor, const struct packet *answer) {
    struct worker *self = worker_of(actor);
    const int32_t code = answer ? answer->header.code : PROTO_ROCKETMQ_ERROR;
    const enum reader reader = self->consumer->reader;
    struct proto_rocketmq_message message;
    if (code == PROTO_ROCKETMQ_OFFSET_MOVED && !rocketmq_world.has_rewound)
        rule_broken("no offset is out of range", "%s at %lld of %s", self->consumer->name,
                    (long long)self->offset, self->topic);
    if (!answer_is(self, answer,
                   !code ||
                       (code >= PROTO_ROCKETMQ_NO_MESSAGES && code <= PROTO_ROCKETMQ_OFFSET_MOVED)))
        return;
    int64_t least = self->offset;
    unsigned count = 0;
    self->next = packet_number(answer, "nextBeginOffset");
    for (struct rt_bytes body = answer->body; packet_next_message(&body, &message);) {
        if (message.offset < least || message.offset >= self->next || ++count > PULLED_MAX)
            rule_broken("a pull keeps to its range", "%s gets %lld", self->consumer->name,
                        (long long)message.offset);
        least = message.offset + 1;
        if (reads_orders(self)) order_note_delivery(order_of(&message), reader, &message);
        if (reader == READ_BY_MAIL) mail_take(self, order_of(&message), &message);
    }
    if (reads_orders(self)) orders_check_position(reader, self->queue, self->next);
    actor_pause(actor, count ? 0 : AGAIN_MS / 4, work);
}

static void pull(struct worker *self) {
    const enum reader reader = self->consumer->reader;
    const bool commits = reader == READ_BY_BILLING && self->offset > 0;
    const char *filter = reader != READ_BY_BILLING ? "TAG;subscription=*"
                         : self->queue             ? "TAG;subscription=a || b"
                                                   : "SQL92;subscription=TAGS <> 'c'";
    actor_ask(&self->actor, PROTO_ROCKETMQ_PULL, RT_BYTES(NULL, 0), on_pull,
              "consumerGroup=%s;topic=%s;queueId=%u;queueOffset=%lld;maxMsgNums=%d;sysFlag=%d;"
              "commitOffset=%lld;suspendTimeoutMillis=%d;subVersion=0;expressionType=%s",
              group_of(self), self->topic, self->queue, (long long)self->offset, PULLED_MAX,
              6 + commits, commits ? (long long)self->offset : 0, POLL_WAIT_MS, filter);
}

// POP

static void on_acknowledged(struct actor *actor, const struct packet *answer) {
    struct worker *self = worker_of(actor);
    struct order *order = self->tasks[--self->task_count].order;
    if (!answer_is_ok(self, answer)) return;
    rocketmq_reach(ROCKETMQ_ACKNOWLEDGED);
    order->acked_ns = now_ns();
    work(actor);
}

// A message that fails is left alone until it is visible again. It counts only after that.
static void popped_take(struct worker *self, const struct packet *answer,
                        const struct proto_rocketmq_message *message) {
    static unsigned deliveries[ORDERS_MAX];
    const struct rt_bytes handle = proto_rocketmq_property(message->properties, "POP_CK");
    struct order *order = order_of(message);
    const bool was_got = order->is_got[READ_BY_POP];
    order_note_delivery(order, READ_BY_POP, message);
    if (order->acked_ns > rocketmq_world.moved_ns && order->copies == 1)
        rule_broken("a confirmed acknowledgement lasts", "order %u", order->number);
    if (order->failures && !deliveries[order->number]++) {
        order->is_got[READ_BY_POP] = was_got;
        return;
    }
    if (self->task_count == PULLED_MAX) rule_broken("a pull keeps to its range", "POP");
    struct task *task = &self->tasks[self->task_count++];
    *task = (struct task){.order = order, .offset = message->offset, .queue = message->queue};
    if (handle.size)
        snprintf(task->handle, TEXT_SIZE, "%.*s", (int)handle.size, (const char *)handle.data);
    else
        snprintf(task->handle, TEXT_SIZE, "%lld %lld %d %lld 0 geminga %d %lld",
                 (long long)message->offset, (long long)packet_number(answer, "popTime"),
                 INVISIBLE_MS, (long long)packet_number(answer, "reviveQid"), message->queue,
                 (long long)message->offset);
}

static void on_pop(struct actor *actor, const struct packet *answer) {
    struct worker *self = worker_of(actor);
    struct proto_rocketmq_message message;
    if (!answer_is_ok(self, answer)) return;
    for (struct rt_bytes body = answer->body; packet_next_message(&body, &message);)
        popped_take(self, answer, &message);
    work(actor);
}

static void pop(struct worker *self) {
    const struct task *task = self->task_count ? &self->tasks[self->task_count - 1] : NULL;
    if (task)
        return actor_ask(&self->actor, PROTO_ROCKETMQ_ACKNOWLEDGE, RT_BYTES(NULL, 0),
                         on_acknowledged,
                         "consumerGroup=jobs;topic=" ORDERS ";queueId=%d;offset=%lld;extraInfo=%s",
                         task->queue, (long long)task->offset, task->handle);
    actor_ask(&self->actor, PROTO_ROCKETMQ_POP, RT_BYTES(NULL, 0), on_pop,
              "consumerGroup=jobs;topic=" ORDERS
              ";queueId=-1;maxMsgNums=%d;invisibleTime=%d;"
              "pollTime=%d;bornTime=%llu;initMode=0;expType=TAG;exp=a || c;order=false",
              PULLED_MAX, INVISIBLE_MS, POLL_WAIT_MS,
              (unsigned long long)(rt_machine_wall_ns(rt_loop_machine(rt_loop_current())) /
                                   RT_NS_PER_MS));
}

// THE NEXT STEP OF A WORKER

static void work(struct actor *actor) {
    struct worker *self = worker_of(actor);
    const enum reader reader = self->consumer->reader;
    char text[TEXT_SIZE];
    if (reader == READ_BY_POP) return pop(self);
    if (self->task_count) return send_back(self, &self->tasks[self->task_count - 1]);
    if (self->next >= 0) self->offset = self->next;
    self->next = -1;
    if (reader == READ_BY_BILLING &&
        (!self->locked_ns || now_ns() > self->locked_ns + SECONDS(LOCK_RENEWAL_S)))
        return actor_ask(actor, PROTO_ROCKETMQ_LOCK, lock_body(self, text), on_lock, "%s", "");
    if (self->offset < 0 && (is_audit(self->consumer) || strcmp(self->topic, LETTERS_TOPIC) == 0))
        self->offset = self->committed = 0;
    if (self->offset < 0)
        return actor_ask(actor, PROTO_ROCKETMQ_GET_OFFSET, RT_BYTES(NULL, 0), on_offset,
                         "consumerGroup=%s;topic=%s;queueId=%u", group_of(self), self->topic,
                         self->queue);
    if (reader != READ_BY_MAIL || self->offset == self->committed ||
        strcmp(self->topic, LETTERS_TOPIC) == 0)
        return pull(self);
    actor_ask(actor, PROTO_ROCKETMQ_SET_OFFSET, RT_BYTES(NULL, 0), on_commit,
              "consumerGroup=mail;topic=%s;queueId=%u;commitOffset=%lld", self->topic, self->queue,
              (long long)self->offset);
}

// MEMBERS

static void heart_beat(struct actor *heart);

static void on_members(struct actor *heart, const struct packet *answer) {
    actor_pause(heart, answer ? HEARTBEAT_MS : AGAIN_MS, heart_beat);
    if (!answer || answer->header.code || !rocketmq_was_calm(heart->asked_ns)) return;
    for (const struct consumer *member = consumers; member->reader == READ_BY_BILLING; member++) {
        if (!member->member_ns || member->member_ns > heart->asked_ns || !member->link.socket ||
            member->member_dials != member->link.dials || !rocketmq_was_calm(member->member_ns))
            continue;
        rocketmq_reach(ROCKETMQ_MEMBER);
        if (!memmem(answer->body.data, answer->body.size, member->name, strlen(member->name)))
            rule_broken("a list of members is complete", "it lacks %s", member->name);
    }
}

static void on_heartbeat(struct actor *heart, const struct packet *answer) {
    struct consumer *self = rt_container_of(heart, struct consumer, heart);
    if (!answer || answer->header.code) return actor_pause(heart, AGAIN_MS, heart_beat);
    self->member_ns = now_ns();
    self->member_dials = self->link.dials;
    actor_ask(heart, PROTO_ROCKETMQ_GET_MEMBERS, RT_BYTES(NULL, 0), on_members,
              "consumerGroup=billing");
}

static void heart_beat(struct actor *heart) {
    char body[TEXT_SIZE];
    snprintf(body, sizeof(body),
             "{\"clientID\":\"%s\",\"producerDataSet\":[],\"consumerDataSet\":[{\"groupName\":"
             "\"billing\",\"messageModel\":\"CLUSTERING\",\"subscriptionDataSet\":[{\"topic\":"
             "\"" ORDERS
             "\",\"expressionType\":\"TAG\",\"subString\":\"a || b\","
             "\"subVersion\":1}]}]}",
             heart->link->name);
    actor_ask(heart, PROTO_ROCKETMQ_HEARTBEAT, rt_bytes_of(body), on_heartbeat, "%s", "");
}

// LIFE

static void worker_add(struct consumer *consumer, const char *topic, unsigned queue) {
    struct worker *self = &consumer->workers[consumer->worker_count++];
    *self = (struct worker){.consumer = consumer,
                            .topic = topic,
                            .queue = queue,
                            .offset = -1,
                            .next = -1,
                            .doubtful = INT64_MAX};
    actor_init(&self->actor, &consumer->link);
}

void consumers_open(void) {
    for (struct consumer *self = consumers; self < consumers + ORDER_CONSUMERS; self++) {
        link_init(&self->link, self->name, self->reader == READ_IN_WEST ? WEST : EAST);
        actor_init(&self->heart, &self->link);
        if (self->link.region >= run.regions) continue;
        for (unsigned q = 0; q < (self->reader == READ_BY_POP ? 1 : ORDER_QUEUES); q++)
            worker_add(self, ORDERS, q);
        if (self->reader != READ_BY_MAIL) continue;
        worker_add(self, RETRIES_TOPIC, 0);
        worker_add(self, LETTERS_TOPIC, 0);
    }
}

void consumer_start(unsigned number) {
    struct consumer *self = &consumers[number % ORDER_CONSUMERS];
    if (self->is_running) return;
    self->is_running = true;
    if (self->reader == READ_BY_BILLING) {
        actor_stop(&self->heart);
        heart_beat(&self->heart);
    }
    for (struct worker *worker = self->workers; worker < self->workers + self->worker_count;
         worker++) {
        actor_stop(&worker->actor);
        work(&worker->actor);
    }
}

static void on_unlocked(struct actor *actor, const struct packet *answer) {
    (void)actor;
    (void)answer;
}

static void consumer_halt(struct consumer *self) {
    link_close(&self->link);
    actor_stop(&self->heart);
    self->is_running = false;
    self->member_ns = 0;
    for (struct worker *worker = self->workers; worker < self->workers + self->worker_count;
         worker++) {
        actor_stop(&worker->actor);
        worker->locked_ns = 0;
        worker->task_count = 0;
        worker->next = -1;
        worker->offset = -1;
    }
}

// A real client has a new id after a restart, so its late unlock cannot end its next lock. Here the
// step waits for the unlock instead.
void consumer_stop_order(unsigned number, bool is_clean) {
    struct consumer *self = &consumers[number % ORDER_CONSUMERS];
    char text[TEXT_SIZE];
    consumer_halt(self);
    for (unsigned q = 0; is_clean && self->reader == READ_BY_BILLING && q < ORDER_QUEUES; q++)
        actor_ask(&self->workers[q].actor, PROTO_ROCKETMQ_UNLOCK,
                  lock_body(&self->workers[q], text), on_unlocked, "%s", "");
}

void consumers_reconnect(void) {
    for (unsigned i = 0; i < ORDER_CONSUMERS; i++) {
        struct consumer *self = &consumers[i];
        const bool was_running = self->is_running;
        consumer_halt(self);
        if (was_running) consumer_start(i);
    }
}

void consumers_forget_commits(void) {
    for (struct consumer *self = consumers; self < consumers + ORDER_CONSUMERS; self++) {
        for (unsigned i = 0; i < self->worker_count; i++) self->workers[i].floor = 0;
    }
}
