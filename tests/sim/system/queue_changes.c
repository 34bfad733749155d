// What operators do to queues while messages flow: they change settings and send dead letters back.
// Consumers stay connected. A backup has the former settings, so a change makes it useless.
#include <string.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/oracle.h"

enum { CHANGE_MS = 1000 };  // until brokers and consumers have heard of a change

static void change_begin(unsigned region) {
    backup_forget(region);
    clients_disturb(region);
}

// SUBSCRIPTIONS

static void subscription_update(struct audience_place place) {
    change_begin(place.region);
    rest_insist(place.region, "PUT", subscription_settings_body(place),
                TOPIC_PATH "/subscription/%s/properties", topic_names[place.topic],
                audience_rows[place.audience].name);
    clients_disturb(place.region);
}

// Messages that the former filter rejects may have been dropped until the change is complete.
void filter_change(const struct step *step) {
    const struct audience_place place = {step->region, step->topic,
                                         step->number % 2 ? SHARED : ORDERED};
    struct subscription_changes *changes = subscription_changes_of(place);
    const struct filter former = filter_of(place, false);
    if (former.is_of_consumer) return;
    changes->filter_shift += 1 + step->number / 2 % 5;
    changes->former_colours |= former.colours;
    changes->unsure_colours = ~former.colours;
    changes->filtered_ns = UINT64_MAX;
    subscription_update(place);
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (m->topic == place.topic && changes->unsure_colours >> m->traits.colour & 1)
            m->in[place.region].fates[place.audience].is_excused = true;
    }
    changes->unsure_colours = 0;
    changes->filtered_ns = now_ns() + MILLISECONDS(CHANGE_MS);
    if (oracle_calm_ns(place.region) > changes->filtered_ns)
        changes->filtered_ns = oracle_calm_ns(place.region);
    run.verdict->reached[REACHED_CHANGE]++;
}

void retries_switch(const struct step *step) {
    const struct audience_place place = {step->region, step->topic, SHARED};
    struct subscription_changes *changes = subscription_changes_of(place);
    changes->has_no_retries = !changes->has_no_retries;
    changes->retried_ns = UINT64_MAX;
    subscription_update(place);
    changes->retried_ns = now_ns();
    run.verdict->reached[REACHED_CHANGE]++;
}

// TOPICS AND THE NAMESPACE

static unsigned changed_region;

// A cluster with a separate configuration store does not send the settings that are in it.
bool settings_travel(void) {
    if (!uses(REPLICATION) || !uses(CHANGES)) return uses(REPLICATION);
    return !uses(OTHER_STORES) && run.plan->seed % 4;
}

static void setting_remove(unsigned region, const char *key) {
    if (uses(QUEUES_BY_NAMESPACE))
        return rest_insist(region, "DELETE", NULL, SPACE_PATH "/property/%s", key);
    for (unsigned t = 0; t < TOPICS; t++)
        rest_insist(region, "DELETE", NULL, TOPIC_PATH "/properties?key=%s", topic_names[t], key);
}

static bool has_setting(const char *key, bool is_on) {
    const char *value = json_string_value(rest_json(key, NULL));
    return (value && strcmp(value, "false") != 0) == is_on;
}

static void settings_lack_find(struct lack *lack) {
    const struct topic_changes *wanted = &topic_changes[changed_region];
    for (unsigned i = 0; i < run.regions * TOPICS; i++) {
        int status =
            uses(QUEUES_BY_NAMESPACE)
                ? rest(i / TOPICS, "GET", NULL, SPACE_PATH "/properties")
                : rest(i / TOPICS, "GET", NULL, TOPIC_PATH "/properties", topic_names[i % TOPICS]);
        if (status != 200 || !has_setting("queue.mode", uses(SPLIT) && !wanted->has_no_split) ||
            !has_setting("queue.trace", uses(TRACE) && !wanted->has_no_trace) ||
            !has_setting("queue.priority.max", uses(PRIORITIES) && !wanted->has_no_priorities))
            lack_note(lack, "settings travel", "%s has %d %.200s for %s", region_names[i / TOPICS],
                      status, rest_text(), topic_names[i % TOPICS]);
    }
}

// The rule of priorities rests in the other regions until they have the change. A change whose
// broker dies before it answers may take 10 minutes to travel, so its region has no fault.
static void topics_change_begin(unsigned region) {
    if (settings_travel()) faults_await_repair(region);
    for (unsigned r = region_next(region); settings_travel() && r != region; r = region_next(r))
        topic_changes[r].has_no_priorities = topic_changes[r].has_no_trace = true;
    change_begin(region);
}

static void topics_update(unsigned region) {
    queues_prepare_space(region);
    for (unsigned t = 0; t < TOPICS; t++) queues_prepare_topic(region, t);
    clients_disturb(region);
    run.verdict->reached[REACHED_CHANGE]++;
    if (!settings_travel()) return;
    time_pass_until(regions_outage_end());
    for (unsigned r = 0; r < run.regions; r++) faults_await_repair(r);
    changed_region = region;
    lack_await(settings_lack_find);
    for (unsigned r = region_next(region); r != region; r = region_next(r)) {
        change_begin(r);
        topic_changes[r] = topic_changes[region];
    }
}

void priorities_switch(const struct step *step) {
    static const char *const keys[] = {"queue.priority.fairness", "queue.priority.default",
                                       "queue.priority.max"};
    bool *is_off = &topic_changes[step->region].has_no_priorities;
    topics_change_begin(step->region);
    *is_off = !*is_off;
    for (unsigned i = 0; *is_off && i < COUNT_OF(keys); i++) setting_remove(step->region, keys[i]);
    topics_update(step->region);
}

void trace_switch(const struct step *step) {
    topics_change_begin(step->region);
    topic_changes[step->region].has_no_trace ^= true;
    topics_update(step->region);
}

// The rules of expiry, retries and priorities are those for single messages.
void split_switch(const struct step *step) {
    if (uses(EXPIRY) || uses(RETRIES) || uses(PRIORITIES)) return;
    topics_change_begin(step->region);
    topic_changes[step->region].has_no_split ^= true;
    topics_update(step->region);
}

// DEAD LETTERS

static bool is_all_sent_back(struct audience_place place) {
    int status = rest(
        place.region, "POST", NULL,
        TOPIC_PATH "/subscription/dead-letters/sendBack?origin=" SPACE "/%s&originSubscription=%s",
        dead_letter_name(place), topic_names[place.topic], audience_rows[SHARED].name);
    return status == 200 && json_is_true(rest_json("complete", NULL));
}

// A letter that was read before the call is owed again afterwards, unless a policy may have removed
// it.
void dead_letters_send_back(const struct step *step) {
    const struct audience_place place = {step->region, step->topic, SHARED};
    bool is_owed[MESSAGES_MAX] = {false};
    consumer_grant((struct audience_place){place.region, place.topic, DEAD_LETTERS}, ALL_MESSAGES);
    time_pass(MILLISECONDS(100));
    for (unsigned i = 0; i < message_count && !uses(TIME_TO_LIVE) && !uses(QUOTAS); i++)
        is_owed[i] =
            messages[i].topic == place.topic && messages[i].in[place.region].is_dead_letter;
    if (!is_all_sent_back(place)) return;
    for (unsigned i = 0; i < message_count; i++) {
        if (is_owed[i]) oracle_sent_back(&messages[i], place);
    }
}
