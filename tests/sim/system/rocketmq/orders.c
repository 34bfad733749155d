#include "tests/sim/system/rocketmq/orders.h"

#include "proto/decimal.h"
#include "tests/sim/system/standby/pair.h"

enum { PLACES_MAX = 8192, CLOCKS_MS = 100 };

const char *const reader_names[ORDER_READERS] = {"billing", "mail", "jobs", "east", "west"};
struct order orders[ORDERS_MAX];
unsigned order_count;
struct rocketmq_world rocketmq_world;

// Where receipts and deliveries have shown a message.
static struct place {
    struct order *order;
    int64_t offset;
    bool may_be_lost;
} places[PLACES_MAX];
static unsigned place_count;

void rocketmq_reach(enum rocketmq_reached situation) {
    run.verdict->rocketmq_reached[situation]++;
}

bool rocketmq_was_calm(uint64_t since_ns) {
    return since_ns > rocketmq_world.moved_ns && region_was_calm(EAST, since_ns, now_ns()) &&
           !region_moved_bundle(EAST, since_ns, now_ns());
}

struct rt_bytes order_body(const struct order *order, char text[ORDER_BODY_SIZE]) {
    snprintf(text, ORDER_BODY_SIZE, "%u is an order", order->number);
    return rt_bytes_of(text);
}

struct order *order_of(const struct proto_rocketmq_message *message) {
    struct rt_bytes body = message->body;
    char text[ORDER_BODY_SIZE];
    int64_t number;
    if (!proto_decimal_read(proto_text_take(&body, ' '), &number) || number < 0 ||
        number >= order_count || !orders[number].attempts)
        rule_broken("only what was sent arrives", "offset %lld", (long long)message->offset);
    struct order *order = &orders[number];
    if (!rt_bytes_equal(message->body, order_body(order, text)) || message->flag != number ||
        !rt_bytes_equal(proto_rocketmq_property(message->properties, "TAGS"),
                        RT_BYTES(&order->tag, 1)))
        rule_broken("messages are intact", "order %u", order->number);
    return order;
}

void order_note_place(struct order *order, int64_t offset) {
    for (const struct place *place = places; place < places + place_count; place++) {
        if (place->offset != offset || place->order->queue != order->queue) continue;
        if (place->order == order) return;
        rule_broken("an offset names one message", "offset %lld of queue %u has %u and %u",
                    (long long)offset, order->queue, place->order->number, order->number);
    }
    if (place_count == PLACES_MAX) rule_broken("copies are few", "order %u", order->number);
    places[place_count++] = (struct place){order, offset, order->may_be_lost};
    if (++order->copies > 1 && order->is_sent_once && !rocketmq_world.has_rewound)
        rule_broken("a message is stored once", "order %u of kind %d is also at offset %lld",
                    order->number, order->kind, (long long)offset);
}

static bool is_for(const struct order *order, enum reader reader) {
    if (reader == READ_BY_BILLING) return order->tag != 'c';
    return reader == READ_BY_POP ? order->tag != 'b' : reader != READ_IN_WEST || run.regions > 1;
}

static bool has_common_offsets(enum reader reader) {
    return reader != READ_IN_WEST;
}

void order_note_delivery(struct order *order, enum reader reader,
                         const struct proto_rocketmq_message *message) {
    const char *name = reader_names[reader];
    trace("%s gets order %u at %u:%lld", name, order->number, order->queue,
          (long long)message->offset);
    run.verdict->deliveries++;
    if (message->queue != (int32_t)order->queue)
        rule_broken("a message is in its queue", "order %u is in %d", order->number,
                    message->queue);
    if (!is_for(order, reader))
        rule_broken("filters hold", "%s gets order %u", name, order->number);
    if (order->kind == ORDER_HALF && order->verdict != COMMITTED)
        rule_broken("only committed messages arrive", "%s gets order %u", name, order->number);
    if (order->kind == ORDER_DELAYED &&
        now_ns() + MILLISECONDS(CLOCKS_MS + pair_deadline_shift_ms()) < order->due_ns)
        rule_broken("no message arrives early", "%s gets order %u", name, order->number);
    if (order->kind != ORDER_PLAIN)
        rocketmq_reach(order->kind == ORDER_HALF ? ROCKETMQ_COMMITTED : ROCKETMQ_DELAYED);
    if (has_common_offsets(reader)) order_note_place(order, message->offset);
    order->is_got[reader] = true;
}

void orders_check_position(enum reader reader, unsigned queue, int64_t offset) {
    for (const struct place *place = places; place < places + place_count; place++) {
        const struct order *order = place->order;
        if (order->queue == queue && place->offset < offset && !place->may_be_lost &&
            has_common_offsets(reader) && is_for(order, reader) && !order->is_got[reader])
            rule_broken("no group skips", "%s goes on at %u:%lld without order %u at %lld",
                        reader_names[reader], queue, (long long)offset, order->number,
                        (long long)place->offset);
    }
}

static void places_excuse(void) {
    rocketmq_world.has_rewound = true;
    for (struct place *place = places; place < places + place_count; place++)
        place->may_be_lost |= place->order->may_be_lost || place->order->copies > 1;
}

void orders_note_restore(uint64_t backup_ns) {
    for (struct order *order = orders; order < orders + order_count; order++)
        order->may_be_lost |= !order->confirmed_ns || order->confirmed_ns >= backup_ns;
    // A message that waited in the backup gets another offset.
    for (struct place *place = places; place < places + place_count; place++)
        place->may_be_lost |= place->order->kind != ORDER_PLAIN;
    places_excuse();
}

void orders_find_lack(struct lack *lack) {
    for (const struct order *order = orders; order < orders + order_count; order++) {
        if (!order->confirmed_ns) lack_note(lack, "sends succeed", "order %u", order->number);
        if (order->may_be_lost || order->verdict == ROLLED_BACK) continue;
        for (enum reader reader = 0; reader < ORDER_READERS; reader++) {
            if (is_for(order, reader) && !order->is_got[reader])
                lack_note(lack, "a confirmed message reaches each group",
                          "%s lacks order %u of kind %d", reader_names[reader], order->number,
                          order->kind);
        }
        if (!order->is_mailed)
            lack_note(lack, "a failed message is retried or a dead letter", "order %u",
                      order->number);
    }
}
