#include "tests/unit/broker_dispatch/stage.h"

#include <string.h>

#include "broker/features/features.h"

static struct broker_storage no_storage;  // calls to it end in stage_faults.c

enum { TURNS_MAX = 100000 };  // limit for one step; the tests need at most some thousands

enum action {
    OPEN,
    CLOSE,
    APPEND,
    JOIN,
    LEAVE,
    FLOW,
    ACK,
    NACK,
    CONFIGURE,
    WHY,
    WHY_AT_ONCE,
    BODY
};

struct step {
    struct rt_task task;
    struct stage *stage;
    enum action action;
    unsigned consumer;
    uint64_t number;
    enum broker_subscription_type type;
    const struct broker_slot_range *range;  // sticky slots; NULL: the subscription assigns them
    struct stage_message message;
    const struct broker_settings *settings;
    void (*body)(struct stage *stage);
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    size_t why_count;
};

// CONSUMERS

static struct stage_consumer *consumer_of(struct broker_consumer *base) {
    return rt_container_of(base, struct stage_consumer, base);
}

static void deliver(struct broker_consumer *base, const struct broker_delivery *delivery) {
    struct stage_consumer *consumer = consumer_of(base);
    cr_assert_lt(consumer->count, STAGE_RECEIVED_MAX);
    consumer->received[consumer->count++] = delivery->entry->ordinal;
    consumer->left = delivery->batch ? delivery->batch->words[0] : 0;
}

static bool is_full(const struct broker_consumer *base) {
    return rt_container_of(base, const struct stage_consumer, base)->is_full;
}

static void activated(struct broker_consumer *base, bool is_active) {
    consumer_of(base)->is_active = is_active;
    consumer_of(base)->told++;
}

static void closed(struct broker_consumer *base) {
    consumer_of(base)->is_closed = true;
}

static const struct broker_consumer_events events = {
    .deliver = deliver, .is_full = is_full, .activated = activated, .closed = closed};

// MANAGED LEDGER

static void append(struct stage *stage, const struct stage_message *message) {
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    struct proto_pulsar_metadata metadata = {
        .producer_name = RT_BYTES_LITERAL("p"),
        .sequence_id = broker_ledger_list_last(&stage->log.ledger_list),
        .publish_time = message->publish_ms,
        .marker_type = (int32_t)message->marker,
        .has_marker_type = message->marker != 0,
        .txnid_least_bits = message->txn,
        .has_txnid_least_bits = message->txn != 0,
        .has_txnid_most_bits = message->txn != 0,
        .partition_key = message->key ? rt_bytes_of(message->key) : (struct rt_bytes){0},
        .has_partition_key = message->key != NULL,
        .deliver_at_time = (int64_t)message->deliver_at_ms,
        .has_deliver_at_time = message->deliver_at_ms != 0,
        .num_messages_in_batch = (int32_t)message->batch,
        .has_num_messages_in_batch = message->batch != 0};
    proto_pulsar_entry_encode(&metadata, RT_BYTES_LITERAL("x"), &w);
    rt_buf_append(&bytes, RT_BYTES_LITERAL("x"));
    struct rt_slice payload =
        rt_slice_copy(rt_loop_slabs(stage->context.loop), NULL, rt_buf_bytes(&bytes));
    stage_store(stage, payload);
    rt_slice_drop(&payload);
    rt_buf_fini(&bytes);
}

void stage_store(struct stage *stage, struct rt_slice payload) {
    broker_ledger_list_grow(&stage->log.ledger_list, 1);
    uint64_t ordinal = broker_ledger_list_last(&stage->log.ledger_list);
    const struct managed_entry entry = {.ordinal = ordinal,
                                        .position =
                                            broker_position_of(&stage->log.ledger_list, ordinal),
                                        .payload = payload};
    managed_tail_put(&stage->log.tail, &entry, rt_loop_slabs(stage->context.loop));
}

// OPENING AND CLOSING

static void open_now(struct stage *stage) {
    struct rt_loop *loop = hand_loop(&stage->hand, 0);
    stage->context.loop = stage->topics.loop = stage->topic.loop = loop;
    stage->log.context = &stage->context;
    stage->log.info = &stage->info;
    stage->info.info = (struct proto_ml_info){.ledgers = &stage->ledger, .ledger_count = 1};
    stage->ledger.ledger = STAGE_LEDGER;
    stage->log.tail.bytes_max = SIZE_MAX;
    broker_ledger_list_append(&stage->log.ledger_list, STAGE_LEDGER, 0);
    stage->topics.released = broker_topic_on_last_hold_dropped;
    stage->topics.features = broker_features;
    stage->topics.storage = &no_storage;
    stage->topic.topics = &stage->topics;
    stage->topic.log = &stage->log;
    stage->topic.state = BROKER_TOPIC_READY;
    rt_list_init(&stage->topic.producers);
    stage->topic.name.partition = -1;
    stage->topic.full = rt_strdup("persistent://t/n/stage");
    broker_settings_init(&stage->topic.settings);
    stage->subscription = broker_topic_subscribe_reader(&stage->topic, RT_BYTES_LITERAL("s"), 0);
}

struct broker_subscription *stage_cursor(struct stage *stage, const char *name) {
    struct managed_cursor *cursor = &stage->cursors[stage->cursor_count++];
    cr_assert_leq(stage->cursor_count, STAGE_CURSORS);
    broker_acks_init(&cursor->acks, 0);
    cursor->ledger = &stage->log;
    struct broker_subscription *made =
        broker_subscription_new(&stage->topic, rt_bytes_of(name), cursor, 0);
    struct broker_subscription **table =
        broker_subscription_is_reserved(&stage->topics, rt_bytes_of(name))
            ? &stage->topic.cursors
            : &stage->topic.subscriptions;
    broker_dispatch_init(made);
    HASH_ADD_KEYPTR(hh, *table, made->name, strlen(made->name), made);
    return made;
}

void stage_make_durable(struct stage *stage) {
    stage->subscription = stage_cursor(stage, "durable");
}

static void cursors_free(struct broker_subscription **table) {
    struct broker_subscription *item, *next;
    HASH_ITER (hh, *table, item, next) {
        if (!item->cursor) continue;
        broker_acks_fini(&item->cursor->acks);
        managed_cursor_positions_free(item->cursor);
        rt_arena_fini(&item->cursor->property_memory);
        rt_arena_fini(&item->cursor->number_memory);
        HASH_DEL(*table, item);
        broker_subscription_free(item);
    }
}

static void close_now(struct stage *stage) {
    if (stage->topic.retry) rt_timer_cancel(&stage->topic.retry->timer);
    rt_free(stage->topic.retry);
    broker_subscription_disconnect(stage->subscription);
    stage->subscription = broker_topic_subscription(&stage->topic, RT_BYTES_LITERAL("s"));
    cursors_free(&stage->topic.subscriptions);
    cursors_free(&stage->topic.cursors);
    HASH_DEL(stage->topic.subscriptions, stage->subscription);
    broker_subscription_free(stage->subscription);
    for (struct broker_feature *feature = stage->topic.features; feature; feature = feature->next) {
        if (feature->kind->on_topic_close) feature->kind->on_topic_close(feature, false);
    }
    broker_features_destroy(&stage->topic);
    rt_free(stage->topic.in);
    rt_free(stage->topic.out);
    rt_free(stage->topic.writes);
    managed_tail_fini(&stage->log.tail);
    broker_ledger_list_fini(&stage->log.ledger_list);
    rt_free(stage->topic.full);
}

// STEPS

static struct broker_entry_id id_of(uint64_t ordinal) {
    return (struct broker_entry_id){.position = {STAGE_LEDGER, (int64_t)ordinal - 1}};
}

static void join(struct step *step) {
    static const char *const names[STAGE_CONSUMERS] = {"a", "b", "c", "d"};
    struct stage *stage = step->stage;
    struct stage_consumer *consumer = &stage->consumers[step->consumer];
    *consumer = (struct stage_consumer){.base = {.events = &events,
                                                 .name = rt_bytes_of(names[step->consumer]),
                                                 .is_sticky = step->range != NULL,
                                                 .ranges = step->range,
                                                 .range_count = step->range != NULL}};
    stage->err = broker_subscription_join(stage->subscription, &consumer->base, step->type);
    if (!stage->err && step->number) broker_consumer_flow(&consumer->base, (uint32_t)step->number);
}

static void why_at_once(struct step *step) {
    struct stage *stage = step->stage;
    append(stage, &step->message);
    broker_topic_wake(&stage->topic);
    if (step->number) stage->subscription->dispatch.run(&stage->subscription->dispatch);
    step->why_count = broker_subscription_blocked_reason(stage->subscription, step->whys);
}

static void step_run(struct rt_task *task) {
    struct step *step = rt_container_of(task, struct step, task);
    struct stage *stage = step->stage;
    struct broker_consumer *consumer = &stage->consumers[step->consumer].base;
    struct broker_entry_id id = id_of(step->number);
    switch (step->action) {
    case OPEN: open_now(stage); break;
    case CLOSE: close_now(stage); break;
    case APPEND:
        for (uint64_t i = 0; i < step->number; i++) append(stage, &step->message);
        broker_topic_wake(&stage->topic);
        break;
    case JOIN: join(step); break;
    case LEAVE: broker_subscription_leave(consumer); break;
    case FLOW: broker_consumer_flow(consumer, (uint32_t)step->number); break;
    case ACK: broker_consumer_ack(consumer, &id); break;
    case NACK: broker_consumer_redeliver(consumer, &id, 1); break;
    case CONFIGURE: broker_topic_configure(&stage->topic, step->settings); break;
    case WHY:
        step->why_count = broker_subscription_blocked_reason(stage->subscription, step->whys);
        break;
    case WHY_AT_ONCE: why_at_once(step); break;
    case BODY: step->body(stage); break;
    }
}

// A subscription that wakes itself for ever fails the test here, instead of running into the
// suite's time limit.
static void settle(struct stage *stage) {
    unsigned turns = 0;
    while (hand_turn(&stage->hand, 0))
        cr_assert_lt(++turns, TURNS_MAX, "the subscription never becomes idle");
}

static void run(struct stage *stage, struct step *step) {
    step->stage = stage;
    hand_in_turn(&stage->hand, step_run, &step->task);
    settle(stage);
}

void stage_open(struct stage *stage) {
    *stage = (struct stage){0};
    stage_fail_reads(0, 0, RT_OK);
    hand_machine_init(&stage->hand, 1);
    stage->now_ms = stage->hand.now_ns / RT_NS_PER_MS;
    run(stage, &(struct step){.action = OPEN});
}

void stage_close(struct stage *stage) {
    run(stage, &(struct step){.action = CLOSE});
    hand_machine_fini(&stage->hand);
}

void stage_append(struct stage *stage, unsigned count, struct stage_message message) {
    run(stage, &(struct step){.action = APPEND, .number = count, .message = message});
}

void stage_join(struct stage *stage, unsigned consumer, enum broker_subscription_type type,
                uint32_t permits) {
    run(stage,
        &(struct step){.action = JOIN, .consumer = consumer, .type = type, .number = permits});
}

void stage_join_slots(struct stage *stage, unsigned consumer, int32_t first, int32_t last,
                      uint32_t permits) {
    const struct broker_slot_range range = {first, last};
    run(stage, &(struct step){.action = JOIN,
                              .consumer = consumer,
                              .type = BROKER_SUB_KEY_SHARED,
                              .range = &range,
                              .number = permits});
}

void stage_leave(struct stage *stage, unsigned consumer) {
    run(stage, &(struct step){.action = LEAVE, .consumer = consumer});
}

void stage_flow(struct stage *stage, unsigned consumer, uint32_t permits) {
    run(stage, &(struct step){.action = FLOW, .consumer = consumer, .number = permits});
}

void stage_ack(struct stage *stage, unsigned consumer, uint64_t ordinal) {
    run(stage, &(struct step){.action = ACK, .consumer = consumer, .number = ordinal});
}

void stage_nack(struct stage *stage, unsigned consumer, uint64_t ordinal) {
    run(stage, &(struct step){.action = NACK, .consumer = consumer, .number = ordinal});
}

void stage_configure(struct stage *stage, const struct broker_settings *settings) {
    run(stage, &(struct step){.action = CONFIGURE, .settings = settings});
}

void stage_turn(struct stage *stage, void (*body)(struct stage *stage)) {
    run(stage, &(struct step){.action = BODY, .body = body});
}

void stage_pass_ms(struct stage *stage, uint64_t ms) {
    stage->hand.now_ns += ms * RT_NS_PER_MS;
    stage->now_ms += ms;
    settle(stage);
}

struct broker_blocked_reason stage_why(struct stage *stage) {
    struct step step = {.action = WHY};
    run(stage, &step);
    cr_assert(step.why_count >= 1);
    return step.whys[0];
}

struct broker_blocked_reason stage_why_at_once(struct stage *stage, bool is_reading) {
    struct step step = {.action = WHY_AT_ONCE, .number = is_reading};
    run(stage, &step);
    cr_assert_eq(step.why_count, 1);
    return step.whys[0];
}

bool stage_is_blocked_by(struct stage *stage, enum broker_block block) {
    struct step step = {.action = WHY};
    struct rt_buf text = {0};
    run(stage, &step);
    bool is_found = false;
    for (size_t i = 0; i < step.why_count; i++) {
        is_found |= step.whys[i].block == block;
        broker_blocked_reason_print(&step.whys[i], &text);
        rt_buf_append(&text, RT_BYTES_LITERAL("; "));
    }
    cr_expect(is_found, "%s expected, but: %.*s", broker_block_name(block), (int)text.size,
              (const char *)text.data);
    rt_buf_fini(&text);
    return is_found;
}
