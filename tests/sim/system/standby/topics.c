// Operators move the subscription that travels, and delete topics.
#include "tests/sim/system/clients.h"
#include "tests/sim/system/kafka/offsets.h"
#include "tests/sim/system/standby/standby.h"

enum { POSITIONS_TRAVEL_S = 2, RECONNECT_S = 12 };

// Messages that a reset has brought back. The standby may not know of it before the next switch.
static bool is_brought_back[MESSAGES_MAX];

static bool is_active_for_certain(void) {
    roles_learn();
    return !standby_may_refuse(standby_active(), now_ns());
}

// The consumer first stops, and what it has acknowledged in the standby gets the time to arrive.
// Returns whether the call is confirmed, and nothing can undo it.
static bool roamer_call(unsigned topic, const char *operation) {
    const uint64_t began_ns = now_ns();
    consumer_stop(roamer_place(topic));
    if (roamer_place(topic).region != standby_active()) roamer_move(topic);
    time_pass(SECONDS(POSITIONS_TRAVEL_S));
    int status = rest(standby_active(), "POST", NULL, TOPIC_PATH "/subscription/%s/%s",
                      topic_names[topic], audience_rows[ROAMING].name, operation);
    return status / 100 == 2 && standby_was_calm(began_ns) &&
           region_was_faultless(BETWEEN_REGIONS, began_ns, now_ns());
}

void roamer_reset(const struct step *step) {
    if (!is_active_for_certain()) return;
    const bool is_confirmed = roamer_call(step->topic, "resetcursor/1");
    for (const struct message *m = messages; m < messages + message_count; m++) {
        const struct fate *east = &m->in[EAST].fates[ROAMING], *west = &m->in[WEST].fates[ROAMING];
        if (m->topic != step->topic) continue;
        is_brought_back[m - messages] |=
            east->has_come || west->has_come || east->is_excused || west->is_excused;
    }
    for (unsigned r = 0; r < 2; r++)
        oracle_reset((struct audience_place){r, step->topic, ROAMING}, is_confirmed);
    run.verdict->standby_reached[STANDBY_RESET] += is_confirmed;
    if (step->number % 2) standby_act_find("switch the namespace")->run(step);
}

void roamer_skip(const struct step *step) {
    const uint64_t asked_ns = now_ns();
    if (!is_active_for_certain()) return;
    const bool is_confirmed = roamer_call(step->topic, "skip_all");
    oracle_skip(roamer_place(step->topic), asked_ns, is_confirmed);
}

void resets_note_switch(void) {
    for (unsigned i = 0; i < message_count; i++) is_brought_back[i] = false;
}

void resets_note_promotion(unsigned to) {
    for (unsigned i = 0; i < message_count; i++)
        messages[i].in[to].fates[ROAMING].is_excused |= is_brought_back[i];
}

// In the standby, which is then filled again, or in both regions. They are apart meanwhile, so that
// each makes its own subscriptions before those of the other one arrive.
void standby_topic_delete(const struct step *step) {
    struct step forced = *step;
    const unsigned standby = !standby_active(), count = step->number % 3 ? 1 : 2;
    if (!standby_is_passive_since(standby, now_ns()) || !is_active_for_certain()) return;
    if (audience_exists((struct audience_place){EAST, step->topic, SHADOWING})) return;
    for (unsigned r = 0; r < 2; r++) faults_await_repair(r);
    regions_separate(true);
    disturbance_note(BETWEEN_REGIONS, now_ns() + SECONDS(RECONNECT_S), true);
    forced.number |= 1;
    for (unsigned i = 0; i < count; i++) {
        forced.region = standby ^ i;
        act_find("delete the topic and create it again")->run(&forced);
        copies_note_deletion(forced.region, step->topic);
        standby_offsets_begin(forced.region, step->topic);
    }
    standby_note_loss();
    if (count == 2) {
        standby_note_deletion(step->topic);
        offsets_forget_pair(step->topic);
    }
    regions_separate(false);
    disturbance_note(BETWEEN_REGIONS, now_ns() + SECONDS(RECONNECT_S), true);
    run.verdict->standby_reached[STANDBY_DELETION]++;
}
