#include "tests/sim/service/shard_model.h"

enum {
    CHANGES = 3,  // in a round
    SLOTS = MODEL_FILLING_ROUNDS * CHANGES,
    BUSY_SLOTS = 40,
    SMALL_BYTES = 600,
    LARGE_BYTES = 3 * MQTT_PIECE_BYTES,
    LARGE_RARITY = 40,
    PENDING_ROUNDS = 8,
    CHECKED_AT_ONCE = 10
};
enum { RECORD_IMAGE, RECORD_CHANGE };

struct shard_model shard_model;

#define CHECK(fact) cr_assert(fact, "seed %u: %s", shard_model.seed, #fact)

// WHAT THE ROUNDS DO. Changes are numbered from 0.

static uint64_t dice(uint64_t change, uint64_t bound) {
    struct rt_random random;
    rt_random_seed(&random, (change << 32 | shard_model.seed) ^ bound << 16);
    return rt_random_below(&random, bound);
}

static size_t slot_of(uint64_t change) {
    return change < SLOTS ? change : dice(change, BUSY_SLOTS) * (SLOTS / BUSY_SLOTS);
}

static struct mqtt_message message_of(uint64_t change) {
    static uint8_t bytes[LARGE_BYTES];
    struct rt_random random;
    size_t size = dice(change, dice(change, LARGE_RARITY) ? SMALL_BYTES : LARGE_BYTES);
    rt_random_seed(&random, change);
    rt_random_fill(&random, bytes, size);
    return (struct mqtt_message){
        .topic = RT_BYTES_LITERAL("t"), .payload = RT_BYTES(bytes, size), .published_ms = change};
}

// THE COUNTER writes its image in one step.

struct counter {
    struct mqtt_shard *shard;
    uint64_t rounds;
};

static void *counter_open(struct mqtt_shard *shard) {
    struct counter *self = RT_NEW(struct counter);
    self->shard = shard;
    return self;
}

static rt_err counter_apply(void *state, uint8_t type, struct rt_bytes body) {
    struct counter *self = state;
    struct rt_reader r = rt_reader_over(body);
    self->rounds += type == RECORD_IMAGE ? rt_read_varint(&r) : 1;
    return RT_OK;
}

static bool counter_write_images(void *state, bool is_first_step) {
    const struct counter *self = state;
    CHECK(is_first_step);
    rt_write_varint(mqtt_image_begin(self->shard, MQTT_PART_SESSIONS, RECORD_IMAGE), self->rounds);
    mqtt_record_end(self->shard);
    return true;
}

// THE SLOTS take several steps.

struct round {
    struct mqtt_waiter waiter;
    uint64_t number;
};

struct slots {
    struct mqtt_shard *shard;
    struct mqtt_payload *payloads[SLOTS];
    uint64_t counts[SLOTS];        // of changes
    uint64_t last_changes[SLOTS];  // not stored, but computed
    size_t imaged, checked;
    struct mqtt_payload_load load;
    struct rt_timer timer;
    struct round rounds[PENDING_ROUNDS];
};

static rt_err slots_apply(void *state, uint8_t type, struct rt_bytes body) {
    struct slots *self = state;
    struct rt_reader r = rt_reader_over(body);
    size_t slot = rt_read_varint(&r);
    uint64_t number = rt_read_varint(&r), count = rt_read_varint(&r);
    struct mqtt_payload *payload = mqtt_payload_find(self->shard, number);
    CHECK(rt_reader_done(&r) && (payload || !number));
    if (payload) mqtt_payload_hold(payload);
    if (self->payloads[slot]) mqtt_payload_drop(self->shard, self->payloads[slot]);
    self->payloads[slot] = payload;
    self->counts[slot] = type == RECORD_IMAGE ? count : self->counts[slot] + count;
    return RT_OK;
}

static void slot_add(struct slots *self, uint8_t type, size_t slot,
                     const struct mqtt_payload *payload) {
    struct rt_writer *w = type == RECORD_IMAGE
                              ? mqtt_image_begin(self->shard, MQTT_PART_GROUPS, type)
                              : mqtt_record_begin(self->shard, MQTT_PART_GROUPS, type);
    rt_write_varint(w, slot);
    rt_write_varint(w, payload ? payload->number : 0);
    rt_write_varint(w, type == RECORD_IMAGE ? self->counts[slot] : payload != NULL);
    mqtt_record_end(self->shard);
}

static bool slots_write_images(void *state, bool is_first_step) {
    struct slots *self = state;
    if (is_first_step) self->imaged = 0;
    for (; self->imaged < SLOTS && !mqtt_shard_checkpoint_step_is_full(self->shard); self->imaged++)
        slot_add(self, RECORD_IMAGE, self->imaged, self->payloads[self->imaged]);
    return self->imaged == SLOTS;
}

static uint64_t rounds_of(const struct slots *self) {
    return ((const struct counter *)self->shard->parts[MQTT_PART_SESSIONS])->rounds;
}

static void on_round_stored(struct mqtt_waiter *waiter) {
    uint64_t number = rt_container_of(waiter, struct round, waiter)->number;
    if (number > shard_model.stored_rounds) shard_model.stored_rounds = number;
}

static void round_fire(struct rt_timer *timer) {
    struct slots *self = rt_container_of(timer, struct slots, timer);
    uint64_t done = rounds_of(self);
    struct round *round = &self->rounds[done % PENDING_ROUNDS];
    bool rests = done >= shard_model.wanted_rounds || round->waiter.done;
    rt_timer_after(timer, (rests ? 50 : 2) * RT_NS_PER_MS);
    if (rests) return;
    for (uint64_t change = done * CHANGES; change < (done + 1) * CHANGES; change++) {
        const struct mqtt_message message = message_of(change);
        struct mqtt_payload *payload = mqtt_payload_add(self->shard, &message);
        slot_add(self, RECORD_CHANGE, slot_of(change), payload);
        self->last_changes[slot_of(change)] = change;
        shard_model.added_bytes += payload->size;
        mqtt_payload_drop(self->shard, payload);
    }
    round->number = done + 1;
    for (size_t slot = 0; round->number == shard_model.emptying_round && slot < SLOTS; slot++)
        slot_add(self, RECORD_CHANGE, slot, NULL);
    (void)mqtt_record_begin(self->shard, MQTT_PART_SESSIONS, RECORD_CHANGE);
    mqtt_record_end(self->shard);
    mqtt_shard_wait_stored(self->shard, &round->waiter, on_round_stored);
}

// Reads the messages while rounds and passes go on.
static void messages_check(struct mqtt_payload_load *load) {
    struct slots *self = rt_container_of(load, struct slots, load);
    for (struct mqtt_message found; self->checked < SLOTS; self->checked++) {
        struct mqtt_payload **at = &self->payloads[self->checked];
        size_t count = 0;
        while (count < CHECKED_AT_ONCE && self->checked + count < SLOTS && at[count]) count++;
        if (!count) continue;
        if (!mqtt_payload_peek(self->shard, *at, &found))
            return mqtt_payloads_load(self->shard, load, at, count, messages_check);
        const struct mqtt_message wanted = message_of(self->last_changes[self->checked]);
        CHECK(found.published_ms == wanted.published_ms);
        CHECK(rt_bytes_equal(found.payload, wanted.payload));
    }
    if (shard_model.log == mqtt_log_of(self->shard)) shard_model.is_checked = true;
}

static void slots_start(void *state) {
    struct slots *self = state;
    uint64_t counts[SLOTS] = {0};
    // A broker that was paused may learn late that its epoch was stored.
    if (shard_model.log != mqtt_log_of(self->shard)) return;
    CHECK(rounds_of(self) >= shard_model.stored_rounds);
    CHECK(self->shard->epoch > shard_model.epoch);
    shard_model.epoch = self->shard->epoch;
    shard_model.stored_rounds = rounds_of(self);
    for (uint64_t change = 0; change < rounds_of(self) * CHANGES; change++) {
        counts[slot_of(change)]++;
        self->last_changes[slot_of(change)] = change;
    }
    CHECK(memcmp(counts, self->counts, sizeof(counts)) == 0);
    for (size_t slot = 0; !shard_model.emptying_round && slot < SLOTS; slot++)
        CHECK(self->payloads[slot] || !counts[slot]);
    rt_timer_after(&self->timer, 0);
    messages_check(&self->load);
}

static unsigned broker_of(const struct broker_service *service) {
    return strcmp(service->host, "x1") != 0;
}

static void *slots_open(struct mqtt_shard *shard) {
    struct slots *self = RT_NEW(struct slots);
    self->shard = shard;
    rt_timer_init(&self->timer, shard->loop, round_fire, "test.round");
    shard_model.log = mqtt_log_of(shard);
    shard_model.broker = broker_of(shard->shards->service);
    shard_model.is_checked = false;
    return self;
}

static void log_forget(void) {
    shard_model.log = NULL;
    shard_model.is_checked = false;
}

static void slots_close(void *state) {
    struct slots *self = state;
    if (shard_model.log == mqtt_log_of(self->shard)) log_forget();
    for (size_t slot = 0; slot < SLOTS; slot++) {
        if (self->payloads[slot]) mqtt_payload_drop(self->shard, self->payloads[slot]);
    }
    CHECK(!self->load.loading);
    rt_timer_cancel(&self->timer);
    rt_free(self);
}

// THE BROKERS

static void shards_open(void *argument) {
    static const struct mqtt_part_kind counter = {.open = counter_open,
                                                  .apply = counter_apply,
                                                  .write_images = counter_write_images,
                                                  .close = rt_free};
    static const struct mqtt_part_kind slots = {.open = slots_open,
                                                .apply = slots_apply,
                                                .start = slots_start,
                                                .write_images = slots_write_images,
                                                .close = slots_close};
    static const struct mqtt_part_kind *const kinds[][MQTT_PART_COUNT] = {
        {[MQTT_PART_GROUPS] = &slots, [MQTT_PART_SESSIONS] = &counter},
        {[MQTT_PART_GROUPS] = &slots}};
    struct broker_service *service = argument;
    struct mqtt_shards *shards = &shard_model.shards[broker_of(service)][service->index];
    *shards = (struct mqtt_shards){.service = service,
                                   .kinds = kinds[shard_model.lacks_a_part],
                                   .shard_count = 1,
                                   .cache_bytes_max = MODEL_CACHE_BYTES,
                                   .pass_bytes_min = MODEL_PASS_BYTES};
    mqtt_shards_open(shards);
}

static void shards_open_on(unsigned broker) {
    for (unsigned loop = 0; loop < CLUSTER_LOOPS; loop++)
        cluster_run(cluster_service(broker, loop)->loop, shards_open,
                    cluster_service(broker, loop));
}

void shard_model_open(uint64_t seed) {
    shard_model = (struct shard_model){.seed = (unsigned)seed};
    cluster_open(seed, NULL);
    for (unsigned broker = 0; broker < CLUSTER_BROKERS; broker++) shards_open_on(broker);
}

void shard_model_restart(unsigned broker) {
    if (shard_model.broker == broker) log_forget();
    cluster_kill(broker);
    cluster_start(broker);
    shards_open_on(broker);
}

void shard_model_run(uint64_t rounds) {
    uint64_t deadline_ms = cluster_now_ms() + 300000;
    shard_model.wanted_rounds = shard_model.stored_rounds + rounds;
    while (!shard_model.is_checked || shard_model.stored_rounds < shard_model.wanted_rounds) {
        CHECK(cluster_now_ms() < deadline_ms);
        cluster_pass_ms(20);
    }
}
