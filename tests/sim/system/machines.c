#include "tests/sim/system/machines.h"

#include <string.h>

#include "tests/sim/system/listener.h"

enum {
    KEYS = 4,
    ITEMS = 3,
    STEP_CALLS_MAX = 12,
    CALLS_MAX = STEPS_MAX * STEP_CALLS_MAX + 1,
    ATTEMPTS_MAX = 20,
    RETRY_MS = 100,
    ANSWER_S = 150,
    HEAD = '*'  // a record's key is the letter of the key, then this or the digit of an item
};

// Numbers of changes; 0: none.
struct key_state {
    unsigned head, items[ITEMS];
};

struct state {
    struct key_state keys[KEYS];
};

struct call {
    struct request request;
    unsigned region, key, destination, attempts;
    unsigned number;  // of its change; 0: it reads
    unsigned item;
    bool deletes, insists;

    struct broker_machine_call call;
    struct broker_machine_write write;
    char key_text, refusal[160];
    unsigned floor;  // the last confirmed change when the attempt began
    const struct state *state;
    struct key_state found;
    bool has_run, is_confirmed;
};

// THE ORACLE

static struct change {
    unsigned parent;
    struct key_state state;  // after it
} changes[CALLS_MAX];
static unsigned change_count;

// The last change of each key that was confirmed, or that a confirmed read has found.
static unsigned floors[REGIONS][KEYS], saved_floors[REGIONS][KEYS];

static bool is_based_on(unsigned change, unsigned base) {
    while (change && change != base) change = changes[change].parent;
    return change == base;
}

static void state_check(const struct call *call, const struct key_state *state) {
    const struct key_state *right = &changes[state->head].state;
    if (memcmp(state, right, sizeof(*state)) == 0) return;
    rule_broken("a machine has the state of its changes",
                "key %c in %s has %u %u %u after change %u, not %u %u %u", call->key_text,
                region_names[call->region], state->items[0], state->items[1], state->items[2],
                state->head, right->items[0], right->items[1], right->items[2]);
}

// Answers of two brokers may overtake each other, so the result need not be the newest change.
static void confirmation_check(const struct call *call) {
    unsigned *floor = &floors[call->region][call->key];
    unsigned result = call->number ? call->number : call->found.head;
    unsigned lost = is_based_on(call->found.head, call->floor) ? 0 : call->floor;
    if (!is_based_on(result, *floor) && !is_based_on(*floor, result)) lost = *floor;
    if (lost)
        rule_broken("confirmed changes last", "key %c in %s is at change %u, without change %u",
                    call->key_text, region_names[call->region], result, lost);
    if (is_based_on(result, *floor)) *floor = result;
}

void machines_back_up(unsigned region) {
    memcpy(saved_floors[region], floors[region], sizeof(floors[region]));
}

void machines_restore(unsigned region) {
    memcpy(floors[region], saved_floors[region], sizeof(floors[region]));
}

void machines_erase(unsigned region) {
    memset(floors[region], 0, sizeof(floors[region]));
}

// THE MACHINE

static void *state_open(struct broker_machine *machine, void *context) {
    (void)machine;
    (void)context;
    return RT_NEW(struct state);
}

// The item of a change comes before its head.
static rt_err state_apply(void *state, const struct broker_record *record) {
    const uint8_t *name = record->key.data;
    unsigned number = 0;
    if (record->value.size == sizeof(number)) memcpy(&number, record->value.data, sizeof(number));
    if (record->key.size != 2 || (record->value.size && (!number || number > change_count)))
        rule_broken("a machine has the state of its changes", "a record was never written");
    struct key_state *key = &((struct state *)state)->keys[name[0] - 'a'];
    unsigned *value = name[1] == HEAD ? &key->head : &key->items[name[1] - '0'];
    if (number && (number == *value || !is_based_on(changes[number].parent, key->head)))
        rule_broken("changes are applied once and in order", "key %.2s gets change %u after %u",
                    (const char *)name, number, key->head);
    *value = number;
    return RT_OK;
}

const struct broker_machine_kind machine_kind = {.topic = "persistent://pulsar/system/__model",
                                                 .partitions = 2,
                                                 .compaction_bytes_min = 1000,
                                                 .open = state_open,
                                                 .apply = state_apply,
                                                 .close = rt_free};

// CALLS

#define CALL_OF(pointer, member) rt_container_of(pointer, struct call, member)

static void on_written(struct broker_machine_write *write, const struct broker_refusal *refusal) {
    struct call *self = CALL_OF(write, write);
    const struct key_state *state = &self->state->keys[self->key];
    unsigned head = self->number && !refusal ? self->number : self->found.head;
    if (state->head != head)
        rule_broken("a machine has the state of its changes", "key %c in %s is at %u, not at %u",
                    self->key_text, region_names[self->region], state->head, head);
    state_check(self, state);
    broker_machine_answer(&self->call, refusal);
}

// A read appends no records, which proves that the broker still owns the partition.
static void call_run(struct broker_machine_call *call, struct broker_machine *machine,
                     void *state) {
    struct call *self = CALL_OF(call, call);
    const char item[] = {self->key_text, (char)('0' + self->item)}, head[] = {self->key_text, HEAD};
    const struct rt_bytes number = RT_BYTES(&self->number, sizeof(self->number));
    const struct broker_record records[] = {
        {RT_BYTES(item, sizeof(item)), self->deletes ? RT_BYTES(NULL, 0) : number},
        {RT_BYTES(head, sizeof(head)), number}};
    if (self->has_run)
        rule_broken("changes are applied once and in order", "call %u runs twice", self->number);
    self->has_run = true;
    self->state = state;
    self->found = self->state->keys[self->key];
    state_check(self, &self->found);
    if (self->number) {
        struct change *change = &changes[self->number];
        *change = (struct change){self->found.head, self->found};
        change->state.head = self->number;
        change->state.items[self->item] = self->deletes ? 0 : self->number;
    }
    self->write.done = on_written;
    rt_err err = broker_machine_append(machine, call->key, records,
                                       self->number ? COUNT_OF(records) : 0, &self->write);
    if (err)
        broker_machine_answer(call,
                              &(struct broker_refusal){BROKER_REASON_NOT_READY, rt_err_text(err)});
}

static void on_done(struct broker_machine_call *call, const struct broker_refusal *refusal,
                    const struct broker_location *owner) {
    struct call *self = CALL_OF(call, call);
    (void)owner;  // the next attempt goes to the other broker
    snprintf(self->refusal, sizeof(self->refusal), "%s", refusal ? refusal->why : "ok");
    trace("key %c in %s, change %u on %u: %s", self->key_text, region_names[self->region],
          self->number, self->found.head, self->refusal);
    self->is_confirmed = !refusal;
    if (!refusal) confirmation_check(self);
    request_answer(&self->request);
}

static void call_begin(struct request *request) {
    struct call *self = CALL_OF(request, request);
    self->floor = floors[self->region][self->key];
    self->has_run = false;
    self->call = (struct broker_machine_call){
        .key = RT_BYTES(&self->key_text, 1), .run = call_run, .done = on_done};
    broker_machine_call_start(request->machines, &self->call);
}

// A change that a machine has decided on may be stored, and is not repeated.
static void on_ended(struct request *request) {
    struct call *self = CALL_OF(request, request);
    if (self->is_confirmed || (self->has_run && self->number)) return;
    if (++self->attempts == ATTEMPTS_MAX && !self->insists) return;
    request_send(request, self->region, ++self->destination,
                 self->attempts == 1 ? 0 : MILLISECONDS(RETRY_MS));
}

static struct call *call_new(unsigned region, unsigned key) {
    struct call *self = RT_NEW(struct call);
    self->request = (struct request){.begin = call_begin, .ended = on_ended};
    self->region = region;
    self->key = key;
    self->key_text = (char)('a' + key);
    return self;
}

void machines_call(unsigned region, unsigned number) {
    static const unsigned spans_us[] = {1, 3000, 40000, 2000000};
    struct rt_random random;
    rt_random_seed(&random, number);
    for (uint64_t left = 1 + rt_random_below(&random, STEP_CALLS_MAX); left; left--) {
        struct call *self = call_new(region, (unsigned)rt_random_below(&random, KEYS));
        self->number = rt_random_below(&random, 5) ? ++change_count : 0;
        self->item = (unsigned)rt_random_below(&random, ITEMS);
        self->deletes = rt_random_below(&random, 3) == 0;
        self->destination = (unsigned)rt_random_below(&random, 4);
        request_send(&self->request, region, self->destination,
                     rt_random_below(&random, spans_us[number % 4]) * RT_NS_PER_US);
    }
}

// THE END

static void keys_read(unsigned region) {
    for (unsigned key = 0; key < KEYS; key++) {
        struct call *self = call_new(region, key);
        self->insists = true;
        request_send(&self->request, region, key, 0);
        if (!flag_await(&self->is_confirmed, wait_timeout_ns(ANSWER_S, 8)))
            rule_overdue("machines answer", "key %c in %s: %s", self->key_text,
                         region_names[region], self->refusal);
    }
}

// A compaction that is running already is as good, and answers 409.
void machines_check_end(unsigned region) {
    keys_read(region);
    rest(region, "PUT", NULL, MACHINES_PATH "/compaction");
    time_pass(MILLISECONDS(200));
    rest_insist(region, "PUT", NULL, MACHINES_PATH "/unload");
    keys_read(region);
}
