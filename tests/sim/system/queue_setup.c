// The settings of business queues, and the properties of messages and consumers that use them.
#include <assert.h>
#include <stdarg.h>
#include <string.h>

#include "tests/sim/system/queues.h"
#include "tests/sim/system/oracle.h"

#define COLOUR(name) (1U << (name))
enum { ALL_COLOURS = COLOUR(COLOURS) - 1, HOUR_MS = 3600000 };

static const char *const colour_names[COLOURS] = {NULL, "red", "green", "blue"};

struct topic_changes topic_changes[REGIONS];

// SUBSCRIPTIONS

struct subscription_changes *subscription_changes_of(struct audience_place place) {
    static struct subscription_changes changes[REGIONS][TOPICS][AUDIENCES];
    return &changes[place.region][place.topic][place.audience];
}

bool is_sorted(struct audience_place place) {
    return uses(SORTING) && place.audience == SHARED && !uses(KEY_SHARED);
}

bool is_retried(struct audience_place place) {
    return uses(RETRIES) && place.audience == SHARED;
}

bool is_prioritized(struct audience_place place) {
    return uses(PRIORITIES) && place.audience == SHARED && !uses(KEY_SHARED);
}

bool keeps_expired(struct audience_place place) {
    return uses(EXPIRED_LETTERS) && place.audience == SHARED;
}

// Both regions begin with the same filters, because a replicated subscription is one. The shade of
// a message is the number of its colour, as an int of JMS.
struct filter filter_of(struct audience_place place, bool is_second) {
    static const struct filter none = {.colours = ALL_COLOURS};
    static const struct filter rows[] = {
        {"queue.filter", "TAGS IS NULL OR NOT TAGS IN ('blue')", ALL_COLOURS - COLOUR(BLUE), false},
        {"queue.tags", "green || blue", COLOUR(GREEN) | COLOUR(BLUE), false},
        {"queue.filter", "TAGS <> 'green'", COLOUR(RED) | COLOUR(BLUE), false},
        {"queue.filter", "TAGS LIKE 'r_%' AND $key IS NOT NULL", COLOUR(RED), false},
        {"jms.selector", "shade * 2 BETWEEN 3 AND 6", COLOUR(GREEN) | COLOUR(BLUE), false},
        {"jms.selector", "NOT shade = 2 AND JMSXGroupID <> ''", COLOUR(RED) | COLOUR(BLUE), false},
        {"queue.filter", "TAGS IS NULL OR TAGS = 'red'", COLOUR(NO_COLOUR) | COLOUR(RED), false}};
    enum { FIRST_SELECTOR = 4 };  // passes the same colours as the second row
    const struct audience_row *row = &audience_rows[place.audience];
    struct rt_random random;
    if (!uses(FILTERS) || row->fetches || row->is_kafka || row->is_guest ||
        place.audience == LISTENING || place.audience == DEAD_LETTERS)
        return none;
    rt_random_split(&random, run.plan->seed * TOPICS + place.topic, row->name);
    uint64_t number = is_sorted(place) ? is_second : rt_random_below(&random, COUNT_OF(rows) + 1);
    if (!is_sorted(place) && !row->is_reader && place.audience != ROAMING)
        number = (number + subscription_changes_of(place)->filter_shift) % (COUNT_OF(rows) + 1);
    if (is_sorted(place) && is_second && run.plan->seed % 2) number = FIRST_SELECTOR;
    struct filter filter = number < COUNT_OF(rows) ? rows[number] : none;
    filter.is_of_consumer = row->is_reader || place.audience == ROAMING || is_sorted(place) ||
                            (place.audience != LEASING && rt_random_below(&random, 3) == 0);
    return filter;
}

// Dead letters are replicated as all messages of the namespace, so each region has its own topic.
// Otherwise this is the default name.
const char *dead_letter_name(struct audience_place place) {
    static char name[64];
    snprintf(name, sizeof(name), "%s-%s-DLQ", topic_names[place.topic],
             uses(REPLICATION) ? region_names[place.region] : audience_rows[SHARED].name);
    return name;
}

// Takes the value. The text is valid until the next call.
static const char *body_of(json_t *value) {
    static char body[600];
    size_t size = json_dumpb(value, body, sizeof(body), JSON_COMPACT);
    assert(size < sizeof(body));
    body[size] = '\0';
    json_decref(value);
    return body;
}

bool is_selector(struct filter filter) {
    return filter.key && strcmp(filter.key, "jms.selector") == 0;
}

static json_t *subscription_settings(struct audience_place place) {
    const struct filter filter = filter_of(place, false);
    json_t *settings = json_object();
    if (filter.key && !filter.is_of_consumer) {
        json_object_set_new(settings, filter.key, json_string(filter.value));
        if (is_selector(filter))
            json_object_set_new(settings, "jms.filtering", json_string("true"));
    }
    if (is_retried(place) && !subscription_changes_of(place)->has_no_retries) {
        json_object_set_new(settings, "queue.retry.delays",
                            json_sprintf("%dms,%dms", FIRST_RETRY_MS, LATER_RETRY_MS));
        json_object_set_new(settings, "queue.retry.max", json_sprintf("%d", RETRIES_MAX));
        if (uses(ACK_TIMEOUT))
            json_object_set_new(settings, "queue.ackTimeout", json_sprintf("%dms", ACK_TIMEOUT_MS));
    }
    if (keeps_expired(place))
        json_object_set_new(settings, "queue.expired", json_string("deadLetter"));
    if ((is_retried(place) || keeps_expired(place)) && uses(REPLICATION))
        json_object_set_new(settings, "queue.deadLetterTopic",
                            json_sprintf("persistent://" SPACE "/%s", dead_letter_name(place)));
    return settings;
}

const char *subscription_settings_body(struct audience_place place) {
    return body_of(subscription_settings(place));
}

const char *subscription_body(struct audience_place place) {
    json_t *body = json_pack("{sisi}", "ledgerId", -1, "entryId", -1);
    json_t *settings = subscription_settings(place);
    if (json_object_size(settings)) json_object_set(body, "properties", settings);
    json_decref(settings);
    return body_of(body);
}

// TOPICS AND THE NAMESPACE

// Returns NULL if there are none.
static const char *topic_settings_body(unsigned region) {
    const struct topic_changes *changes = &topic_changes[region];
    const char *traces = changes->has_no_trace ? "false" : "true";
    bool has_priorities = uses(PRIORITIES) && !changes->has_no_priorities;
    json_t *settings = json_object();
    if (uses(SPLIT))
        json_object_set_new(settings, "queue.mode",
                            json_string(changes->has_no_split ? "false" : "true"));
    if (has_priorities) {
        json_object_set_new(settings, "queue.priority.max", json_sprintf("%d", PRIORITY_MAX));
        json_object_set_new(settings, "queue.priority.default", json_string("0"));
    }
    if (has_priorities && uses(FAIRNESS))
        json_object_set_new(settings, "queue.priority.fairness", json_string("3"));
    if (uses(TRACE)) {
        json_object_set_new(settings, "queue.trace", json_string(traces));
        json_object_set_new(settings, "queue.index", json_string(traces));
    }
    bool is_empty = json_object_size(settings) == 0;
    const char *body = body_of(settings);
    return is_empty ? NULL : body;
}

void queues_prepare_space(unsigned region) {
    if (uses(HALVES))
        rest_insist(region, "PUT", NULL, SPACE_PATH "/property/queue.half.checkInterval/1s");
    const char *body = topic_settings_body(region);
    if (body && uses(QUEUES_BY_NAMESPACE))
        rest_insist(region, "PUT", body, SPACE_PATH "/properties");
}

// The owners of partitions hear of the change a little after the answer.
void queues_prepare_topic(unsigned region, unsigned topic) {
    const char *body = topic_settings_body(region);
    if (!body || uses(QUEUES_BY_NAMESPACE)) return;
    rest_insist(region, "PUT", body, TOPIC_PATH "/properties", topic_names[topic]);
    time_pass(MILLISECONDS(50));
}

// PROPERTIES

static struct proto_pulsar_property property_of(const char *key, const char *value) {
    return (struct proto_pulsar_property){rt_bytes_of(key), rt_bytes_of(value)};
}

void queue_property_add(struct queue_properties *properties, const char *key, const char *format,
                        ...) {
    assert(properties->count < QUEUE_PROPERTIES_MAX);
    char *text = properties->texts[properties->count];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(properties->texts[0]), format, args);
    va_end(args);
    properties->list[properties->count++] = property_of(key, text);
}

bool queue_property_is_drawn(struct rt_bytes key) {
    return rt_bytes_equal(key, RT_BYTES_LITERAL("TAGS")) ||
           rt_bytes_starts_with(key, RT_BYTES_LITERAL("shade")) ||
           rt_bytes_starts_with(key, RT_BYTES_LITERAL("JMS")) ||
           rt_bytes_starts_with(key, RT_BYTES_LITERAL("queue.")) ||
           rt_bytes_starts_with(key, RT_BYTES_LITERAL("half."));
}

void queue_traits_draw(struct message *message) {
    static const unsigned ttls_ms[] = {0, 0, 0, 0, 0, 1, 400, 2000, 9000, HOUR_MS};
    static const unsigned failures[] = {1, 1, RETRIES_MAX, FAILS_ALWAYS};
    struct rt_random random;
    if (!message) return;
    rt_random_split(&random, run.plan->seed * MESSAGES_MAX + (uint64_t)(message - messages),
                    "traits");
    struct traits drawn = {.colour = (enum colour)rt_random_below(&random, COLOURS)};
    drawn.priority = (unsigned)rt_random_below(&random, PRIORITY_MAX + 1);
    drawn.ttl_ms = ttls_ms[rt_random_below(&random, COUNT_OF(ttls_ms))];
    drawn.has_absolute_expiry = rt_random_below(&random, 2);
    uint64_t kind = rt_random_below(&random, 40);
    drawn.failures = kind < 8 ? failures[kind % COUNT_OF(failures)] : 0;
    drawn.kills = kind == 8 && uses(CRASHING);
    drawn.is_jms = rt_random_below(&random, 3) == 0;
    if (!uses(FILTERS)) drawn.colour = NO_COLOUR;
    if (!uses(PRIORITIES)) drawn.priority = 0;
    if (!uses(EXPIRY) || message->is_half) drawn.ttl_ms = 0;
    message->traits = drawn;
}

void queue_properties_of_message(const struct message *message, uint64_t wall_ms,
                                 struct queue_properties *properties) {
    const struct traits *traits = &message->traits;
    unsigned long long deadline_ms = wall_ms + message->delay_ms + traits->ttl_ms;
    properties->count = 0;
    if (traits->colour) {
        queue_property_add(properties, "TAGS", "%s", colour_names[traits->colour]);
        queue_property_add(properties, "shade", "%u", (unsigned)traits->colour);
        queue_property_add(properties, "shade_jsmtype", "int");
    }
    if (traits->priority)
        queue_property_add(properties, traits->is_jms ? "JMSPriority" : "queue.priority", "%u",
                           traits->priority);
    if (traits->ttl_ms && traits->has_absolute_expiry)
        queue_property_add(properties, traits->is_jms ? "JMSExpiration" : "queue.expiresAt", "%llu",
                           deadline_ms);
    else if (traits->ttl_ms)
        queue_property_add(properties, "queue.ttl", "%u", traits->ttl_ms);
}

void queue_consumer_options_fill(struct audience_place place, bool is_second,
                                 struct client_consumer_options *options) {
    static struct proto_pulsar_property list[3];
    const struct filter filter = filter_of(place, is_second);
    if (is_prioritized(place)) options->queue_size = 1;
    if (place.audience == DEAD_LETTERS) options->initial = PROTO_PULSAR_INITIAL_EARLIEST;
    if (!filter.key || !filter.is_of_consumer) return;
    options->properties = list;
    list[options->properties_count++] = property_of(filter.key, filter.value);
    if (is_selector(filter))
        list[options->properties_count++] = property_of("jms.filtering", "true");
    if (place.audience != SHARED || is_sorted(place)) return;
    list[options->properties_count++] =
        property_of(is_selector(filter) ? "jms.selector.reject.action" : "queue.unmatched", "drop");
}
