#include "tests/sim/system/last_values.h"

#include <stdlib.h>
#include <string.h>

#include "tests/sim/system/library.h"
#include "tests/sim/system/oracle.h"

#define TOPIC "persistent://" SPACE "/prices"

enum { CLOCK_SKEW_MS = 200, NO_VALUE = -1 };

static struct value {
    struct client_send send;
    unsigned region, key;
    bool deletes, is_sent, is_answered;
    uint64_t queued_ns, confirmed_ns;  // confirmed_ns UINT64_MAX: it may have been stored
    bool may_lack[REGIONS];            // after a restore or a new installation
} values[STEPS_MAX];
static unsigned value_count;
static uint64_t backups_ns[REGIONS];

static struct writer {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct rt_task task;
    bool is_open, is_posted, has_failed;
} writers[REGIONS];

static struct {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    unsigned region;
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    struct client_more more;
    bool is_asking, is_open, is_done;
    int tables[REGIONS][LAST_VALUE_KEYS];
} reader;

// A time to live or a quota takes messages from replicators.
static bool is_used(void) {
    return uses(COMPACTION) && uses(REPLICATION) && !uses(TIME_TO_LIVE) && !uses(QUOTAS) &&
           !uses(MQTT) && !uses(AMQP);
}

// The subscription keeps the log for the first compaction.
void last_values_prepare(unsigned region) {
    if (!is_used()) return;
    rest_insist(region, "PUT", NULL, LAST_VALUES_PATH);
    rest_insist(region, "PUT", "{\"ledgerId\":-1,\"entryId\":-1}",
                LAST_VALUES_PATH "/subscription/keeper");
}

// WHAT IS EXCUSED

void last_values_back_up(unsigned region) {
    backups_ns[region] = now_ns();
}

// The model does not know which values had been replicated, and no region sends them again.
void last_values_restore(unsigned region) {
    for (struct value *value = values; value < values + value_count; value++) {
        if (value->region == region && value->confirmed_ns < backups_ns[region]) continue;
        for (unsigned r = 0; r < run.regions; r++)
            value->may_lack[r] |= r == region || value->region == region;
    }
}

void last_values_erase(unsigned region) {
    backups_ns[region] = 0;
    last_values_restore(region);
}

// WRITING

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct value *value = rt_container_of(send, struct value, send);
    (void)id;
    trace("receipt of value %d: %s", (int)(value - values), client_result_name(result));
    value->is_answered = true;
    if (!result) value->confirmed_ns = now_ns();
}

static void values_send(struct rt_task *task) {
    struct writer *self = rt_container_of(task, struct writer, task);
    self->is_posted = false;
    for (struct value *value = values; self->is_open && value < values + value_count; value++) {
        char key[] = {(char)('a' + value->key), 0}, text[16];
        if (value->is_sent || &writers[value->region] != self) continue;
        snprintf(text, sizeof(text), "%d", (int)(value - values));
        const struct client_payload payload = {.data = rt_bytes_of(value->deletes ? "" : text),
                                               .key = rt_bytes_of(key),
                                               .has_key = true};
        value->is_sent = true;
        value->is_answered =
            client_producer_send(self->producer, &payload, &value->send, on_sent) != CLIENT_OK;
    }
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    struct writer *self = rt_container_of(owner, struct writer, owner);
    if (result) trace("the writer of last values fails: %s", why);
    self->is_open = !result;
    self->has_failed = result != CLIENT_OK;
    if (!self->is_posted) values_send(&self->task);
}

static void writer_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct writer *self = rt_container_of(program, struct writer, program);
    self->loop = rt_machine_loop(machine, 0);
    self->owner = (struct client_producer_owner){.opened = on_producer, .ended = on_producer};
    struct client *client = application_client_open(self->loop, (unsigned)(self - writers));
    self->producer = application_producer_open(client, TOPIC, NULL, NO_SCHEMA, &self->owner);
}

static void writer_end(struct writer *self) {
    if (self->node) rt_sim_crash(self->node, RT_SIM_KILL);
    self->is_open = self->is_posted = self->has_failed = false;
    for (struct value *value = values; value < values + value_count; value++) {
        if (&writers[value->region] == self) value->is_sent = value->is_answered = true;
    }
}

void last_value_write(const struct step *step) {
    struct writer *self = &writers[step->region];
    char name[32];
    if (!is_used()) return;
    if (self->has_failed) writer_end(self);
    values[value_count++] =
        (struct value){.region = step->region,
                       .key = step->number % LAST_VALUE_KEYS,
                       .deletes = step->number >= LAST_VALUE_DELETES || step->number / 100 % 4 == 3,
                       .queued_ns = now_ns(),
                       .confirmed_ns = UINT64_MAX};
    snprintf(name, sizeof(name), "prices.%s", region_names[step->region]);
    self->program.boot = writer_boot;
    if (!self->node) self->node = rt_sim_node_add(run.sim, name, 1, &self->program);
    rt_sim_start(self->node);
    if (!self->is_open || self->is_posted) return;
    self->is_posted = true;
    rt_task_init(&self->task, values_send, "test.values");
    rt_post(self->loop, &self->task);
}

void last_values_compact(const struct step *step) {
    if (is_used()) rest(step->region, "PUT", NULL, LAST_VALUES_PATH "/compaction");
}

static void receipts_find_lack(struct lack *lack) {
    for (const struct value *value = values; value < values + value_count; value++) {
        if (!value->is_answered && !writers[value->region].has_failed)
            lack_note(lack, "producers wait only for their region", "value %d has no receipt",
                      (int)(value - values));
    }
}

void last_values_settle(void) {
    lack_await(receipts_find_lack);
    for (unsigned r = 0; r < run.regions; r++) writer_end(&writers[r]);
}

// READING

static void on_arrived(struct client_consumer_owner *owner);

static void on_more(struct client_more *more, client_result result, bool has_more) {
    (void)more;
    reader.is_asking = false;
    reader.is_done = !result && !has_more;
    if (!reader.is_done) on_arrived(&reader.owner);
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;
    for (const struct client_message *read;
         reader.is_open && (read = client_consumer_take(reader.consumer));) {
        char text[16] = {0};
        if (read->data.size) memcpy(text, read->data.data, read->data.size);
        reader.tables[reader.region][read->key.data[0] - 'a'] =
            *text ? (int)strtol(text, NULL, 10) : NO_VALUE;
    }
}

static void more_ask(struct rt_timer *timer) {
    rt_timer_after(timer, MILLISECONDS(20));
    if (!reader.is_open || reader.is_asking || reader.is_done) return;
    reader.is_asking = true;
    reader.more.done = on_more;
    client_consumer_has_more(reader.consumer, &reader.more);
}

static void on_consumer(struct client_consumer_owner *owner, client_result result,
                        const char *why) {
    if (result) rule_broken("last values can be read", "%s %s", client_result_name(result), why);
    reader.is_open = true;
    on_arrived(owner);
}

static void reader_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const topics[] = {TOPIC};
    static struct rt_timer timer;
    const struct client_consumer_options options = {.topics = topics,
                                                    .topic_count = 1,
                                                    .start = CLIENT_EARLIEST,
                                                    .start_inclusive = true,
                                                    .read_compacted = true};
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    (void)program;
    reader.owner = (struct client_consumer_owner){
        .opened = on_consumer, .arrived = on_arrived, .ended = on_consumer};
    reader.consumer =
        client_consumer_open(application_client_open(loop, reader.region), &options, &reader.owner);
    rt_timer_init(&timer, loop, more_ask, "test.more");
    rt_timer_after(&timer, 0);
}

static void table_read(unsigned region) {
    for (unsigned key = 0; key < LAST_VALUE_KEYS; key++) reader.tables[region][key] = NO_VALUE;
    reader.region = region;
    reader.is_asking = reader.is_open = reader.is_done = false;
    reader.program.boot = reader_boot;
    if (!reader.node) reader.node = rt_sim_node_add(run.sim, "price list", 1, &reader.program);
    rt_sim_start(reader.node);
    if (!flag_await(&reader.is_done, SECONDS(60)))
        rule_broken("last values can be read", "the reader in %s does not end",
                    region_names[region]);
    rt_sim_crash(reader.node, RT_SIM_KILL);
}

// THE RULES

// A run that was under way may have begun before the last copy came.
static void compaction_await(unsigned region) {
    bool has_begun = false;
    for (uint64_t began_ns = now_ns(); now_ns() - began_ns < SECONDS(60);) {
        if (!has_begun)
            has_begun = rest(region, "PUT", NULL, LAST_VALUES_PATH "/compaction") == 204;
        time_pass(MILLISECONDS(50) + (now_ns() - began_ns) / 4);
        rest(region, "GET", NULL, LAST_VALUES_PATH "/compaction");
        const char *status = json_string_value(rest_json("status", NULL));
        if (has_begun && status && strcmp(status, "SUCCESS") == 0) return;
        has_begun &= status && strcmp(status, "RUNNING") == 0;
    }
    rule_broken("compactions end", "in %s: %.300s", region_names[region], rest_text());
}

// NULL stands for the time before the first value.
static bool is_replaced(const struct value *value, unsigned key, unsigned region) {
    for (const struct value *other = values; other < values + value_count; other++) {
        if (other->key != key || other->confirmed_ns == UINT64_MAX) continue;
        if (other->may_lack[region]) continue;
        if (!value) return true;
        if (value->confirmed_ns == UINT64_MAX) continue;
        if (other->region == value->region
                ? other > value
                : other->queued_ns > value->confirmed_ns + MILLISECONDS(CLOCK_SKEW_MS))
            return true;
    }
    return false;
}

static bool is_newest(int number, unsigned key, unsigned region) {
    if (number != NO_VALUE) return !is_replaced(&values[number], key, region);
    for (const struct value *value = values; value < values + value_count; value++) {
        if (value->key == key && value->deletes && !is_replaced(value, key, region)) return true;
    }
    return !is_replaced(NULL, key, region);
}

// Whether the region may lack what another one has for the key: that value, or a deletion.
static bool may_lack(unsigned region, int number, unsigned key) {
    if (number != NO_VALUE) return values[number].may_lack[region];
    for (const struct value *value = values; value < values + value_count; value++) {
        if (value->key == key && value->deletes && value->may_lack[region]) return true;
    }
    return false;
}

// A hasty run may have separated the regions before they had caught up.
void last_values_check_end(unsigned region) {
    if (!value_count) return;
    compaction_await(region);
    table_read(region);
    for (unsigned key = 0; key < LAST_VALUE_KEYS; key++) {
        int number = reader.tables[region][key];
        for (unsigned r = 0; r < region; r++) {
            int other = reader.tables[r][key];
            if (number != other && !may_lack(r, number, key) && !may_lack(region, other, key))
                rule_overdue("last values end equal", "key %c has value %d in %s and %d in %s",
                             'a' + key, other, region_names[r], number, region_names[region]);
        }
        if (!is_newest(number, key, region))
            rule_overdue("the newest value wins", "key %c has value %d in %s", 'a' + key, number,
                         region_names[region]);
    }
}
