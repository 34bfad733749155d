// Producers send one request at a time, and answer checks from the application's database.
#include "tests/sim/system/rocketmq/applications.h"

enum { PRODUCERS = 2, BURST_MAX = 6, BATCH_MAX = 3, HEARTBEAT_MS = 5000, PROPERTIES_SIZE = 160 };
enum { COMMIT = 8, ROLL_BACK = 12 };

#define SEND_FIELDS "a=shop;b=" ORDERS ";c=TBW102;d=4;e=%u;f=%d;g=1;h=%u;i=%s;j=0;k=false;m=%s"

static struct producer {
    struct link link;
    struct actor sender, heart;
    struct order *queued[ORDERS_MAX];
    unsigned first, end, sent;
} producers[PRODUCERS];

static struct actor creator;
static bool has_topic;

static struct producer *producer_of(struct actor *sender) {
    return rt_container_of(sender, struct producer, sender);
}

// VERDICTS

static void verdict_send(struct link *link, const struct order *order, int64_t locator,
                         int64_t offset, bool is_check) {
    link_tell(link, PROTO_ROCKETMQ_END_TRANSACTION,
              "producerGroup=shop;commitLogOffset=%lld;tranStateTableOffset=%lld;"
              "commitOrRollback=%d;fromTransactionCheck=%s;msgId=%08X;transactionId=%08X",
              (long long)locator, (long long)offset,
              order->verdict == COMMITTED ? COMMIT : ROLL_BACK, is_check ? "true" : "false",
              order->number, order->number);
}

static void on_request(struct link *link, const struct packet *request) {
    struct proto_rocketmq_message message;
    struct rt_bytes body = request->body;
    if (request->header.code != PROTO_ROCKETMQ_CHECK_TRANSACTION) return;
    if (!packet_next_message(&body, &message) || order_of(&message)->kind != ORDER_HALF)
        rule_broken("a check has its message", "%s", link->name);
    rocketmq_reach(ROCKETMQ_CHECK);
    if (order_of(&message)->verdict != UNDECIDED)
        verdict_send(link, order_of(&message), packet_number(request, "commitLogOffset"),
                     packet_number(request, "tranStateTableOffset"), true);
}

static int64_t locator_of(const struct packet *receipt) {
    const struct rt_bytes id = proto_rocketmq_field(&receipt->header, "msgId");
    char digits[PROTO_ROCKETMQ_ID_DIGITS / 2 + 1] = {0};
    if (id.size < PROTO_ROCKETMQ_ID_DIGITS) rule_broken("a receipt has an id", "%zu", id.size);
    memcpy(digits, id.data + PROTO_ROCKETMQ_ID_DIGITS / 2, sizeof(digits) - 1);
    return strtoll(digits, NULL, 16);
}

// Every third application leaves its verdict to a check.
static void transaction_end(struct link *link, struct order *order, const struct packet *receipt) {
    order->verdict = order->number % 4 ? COMMITTED : ROLLED_BACK;
    if (order->number % 3)
        verdict_send(link, order, locator_of(receipt), packet_number(receipt, "queueOffset"),
                     false);
}

// SENDS

static void send_next(struct actor *sender);

static void on_receipt(struct actor *sender, const struct packet *answer) {
    struct producer *self = producer_of(sender);
    const bool was_calm = rocketmq_was_calm(sender->asked_ns);
    if (answer && answer->header.code == PROTO_ROCKETMQ_NO_TOPIC)
        rule_broken("a topic that exists is never missing", "at a send");
    if (!answer || answer->header.code) {
        if (was_calm && !uses(OFFLOAD))
            rule_broken("a send fails only for a fault", "code %d",
                        answer ? answer->header.code : -1);
        return actor_pause(sender, AGAIN_MS, send_next);
    }
    // Deduplication does not know the position of a message that a broker has sent again.
    const bool has_offset =
        packet_number(answer, "queueOffset") != -1 || was_calm || !uses(DEDUPLICATION);
    for (unsigned i = 0; i < self->sent; i++) {
        struct order *order = self->queued[self->first++];
        rocketmq_reach(order->attempts > 1 ? ROCKETMQ_RESENT : ROCKETMQ_RECEIPT);
        order->confirmed_ns = now_ns();
        order->is_sent_once = order->attempts == 1 && was_calm;
        if (order->kind == ORDER_HALF) transaction_end(&self->link, order, answer);
        if (order->kind == ORDER_PLAIN && has_offset)
            order_note_place(order, packet_number(answer, "queueOffset") + i);
    }
    send_next(sender);
}

static void attempt_begin(struct order *order, char properties[PROPERTIES_SIZE]) {
    const int size = snprintf(properties, PROPERTIES_SIZE, "TAGS\1%c\2UNIQ_KEY\1%08X\2KEYS\1k%u\2",
                              order->tag, order->number, order->number % 5);
    char *end = properties + size;
    const size_t room = PROPERTIES_SIZE - (size_t)size;
    if (order->kind == ORDER_DELAYED) snprintf(end, room, "TIMER_DELAY_MS\1%u\2", order->delay_ms);
    if (order->kind == ORDER_HALF) snprintf(end, room, "TRAN_MSG\1true\2PGROUP\1shop\2");
    if (!order->attempts++) order->due_ns = now_ns() + MILLISECONDS(order->delay_ms);
    order->may_be_lost = false;
}

static void batch_send(struct producer *self) {
    struct rt_buf batch = {0};
    struct rt_writer writer = rt_writer_into(&batch);
    for (unsigned i = 0; i < self->sent; i++) {
        struct order *order = self->queued[self->first + i];
        char properties[PROPERTIES_SIZE], text[ORDER_BODY_SIZE];
        const struct rt_bytes body = order_body(order, text);
        attempt_begin(order, properties);
        rt_write_be32(&writer, (uint32_t)(22 + body.size + strlen(properties)));
        rt_write_be64(&writer, 0);
        rt_write_be32(&writer, order->number);
        rt_write_be32(&writer, (uint32_t)body.size);
        rt_write_bytes(&writer, body);
        rt_write_be16(&writer, (uint16_t)strlen(properties));
        rt_write_bytes(&writer, rt_bytes_of(properties));
    }
    actor_ask(&self->sender, PROTO_ROCKETMQ_SEND_BATCH, rt_buf_bytes(&batch), on_receipt,
              SEND_FIELDS, self->queued[self->first]->queue, 0, 0U, "WAIT\1true\2", "true");
    rt_buf_fini(&batch);
}

static void send_next(struct actor *sender) {
    struct producer *self = producer_of(sender);
    char properties[PROPERTIES_SIZE], text[ORDER_BODY_SIZE];
    if (self->first == self->end) return;
    struct order *const *next = self->queued + self->first, *order = *next;
    for (self->sent = 1; self->sent < BATCH_MAX && self->first + self->sent < self->end &&
                         order->number % 2 && order->kind == ORDER_PLAIN;
         self->sent++) {
        if (next[self->sent]->kind != ORDER_PLAIN || next[self->sent]->queue != order->queue) break;
    }
    if (self->sent > 1) return batch_send(self);
    attempt_begin(order, properties);
    actor_ask(sender, PROTO_ROCKETMQ_SEND_SHORT, order_body(order, text), on_receipt, SEND_FIELDS,
              order->queue, order->kind == ORDER_HALF ? PROTO_ROCKETMQ_HALF : 0, order->number,
              properties, "false");
}

void producers_add(const struct step *step, enum order_kind kind) {
    static const unsigned delays_ms[] = {1, 50, 1000, 1000, 2500, 7000};
    static const unsigned failures[] = {0, 0, 0, 0, 0, 1, 2, MAIL_RETRIES + 1};
    struct producer *self = &producers[step->number % PRODUCERS];
    struct rt_random random;
    rt_random_seed(&random, step->number);
    for (uint64_t left = rt_random_between(&random, 1, kind == ORDER_PLAIN ? BURST_MAX : 2);
         left && order_count < ORDERS_MAX; left--) {
        struct order *order = self->queued[self->end++] = &orders[order_count];
        *order = (struct order){.number = order_count++,
                                .queue = (step->number / PRODUCERS + left / 5) % ORDER_QUEUES,
                                .kind = kind,
                                .tag = (char)('a' + rt_random_below(&random, 3))};
        order->failures = failures[rt_random_below(&random, COUNT_OF(failures))];
        if (kind == ORDER_DELAYED)
            order->delay_ms = delays_ms[rt_random_below(&random, COUNT_OF(delays_ms))];
    }
    if (actor_is_idle(&self->sender)) send_next(&self->sender);
}

// LIFE

static void heart_beat(struct actor *heart);

static void on_heartbeat(struct actor *heart, const struct packet *answer) {
    actor_pause(heart, answer ? HEARTBEAT_MS : AGAIN_MS, heart_beat);
}

static void heart_beat(struct actor *heart) {
    char body[160];
    snprintf(body, sizeof(body),
             "{\"clientID\":\"%s\",\"producerDataSet\":[{\"groupName\":\"shop\"}],"
             "\"consumerDataSet\":[]}",
             heart->link->name);
    actor_ask(heart, PROTO_ROCKETMQ_HEARTBEAT, rt_bytes_of(body), on_heartbeat, "%s", "");
}

static void on_created(struct actor *actor, const struct packet *answer) {
    (void)actor;
    has_topic = answer && !answer->header.code;
}

void producers_create_topic(struct lack *lack) {
    if (has_topic) return;
    lack_note(lack, "a topic is created", ORDERS);
    if (actor_is_idle(&creator))
        actor_ask(&creator, PROTO_ROCKETMQ_UPDATE_TOPIC, RT_BYTES(NULL, 0), on_created,
                  "topic=" ORDERS
                  ";defaultTopic=TBW102;readQueueNums=%d;writeQueueNums=%d;perm=6;"
                  "topicFilterType=SINGLE_TAG;order=false",
                  ORDER_QUEUES, ORDER_QUEUES);
}

void producers_open(void) {
    static const char *const names[PRODUCERS] = {"producer-1", "producer-2"};
    for (struct producer *self = producers; self < producers + PRODUCERS; self++) {
        link_init(&self->link, names[self - producers], EAST);
        self->link.requested = on_request;
        actor_init(&self->sender, &self->link);
        actor_init(&self->heart, &self->link);
        heart_beat(&self->heart);
    }
    actor_init(&creator, &producers[0].link);
}

void producers_reconnect(void) {
    for (struct producer *self = producers; self < producers + PRODUCERS; self++) {
        link_close(&self->link);
    }
}

void producers_stop(void) {
    producers_reconnect();
    for (struct producer *self = producers; self < producers + PRODUCERS; self++) {
        actor_stop(&self->sender);
        actor_stop(&self->heart);
    }
}
