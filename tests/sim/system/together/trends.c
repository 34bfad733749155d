// The console's charts of the last hour. The rates of a topic, added over time and over the
// brokers, are the number of its messages.
#include "broker/features/trends/series.h"
#include "tests/sim/system/together/together.h"

// No run comes near this value, but a counter that has gone backwards exceeds it.
enum { VALUE_MAX = 10000000, SAMPLED_MS = TREND_STEP_S * 1000 + 200 };

// Checks the last answer, and returns the number of incoming messages that it shows.
static double answer_count(void) {
    static const char *const members[] = {"msgRateIn", "msgRateOut", "msgThroughputIn",
                                          "msgThroughputOut", "msgBacklog"};
    const size_t steps = json_array_size(rest_json(members[0], NULL));
    bool is_sound =
        json_is_true(rest_json("complete", NULL)) && steps <= now_ns() / SECONDS(TREND_STEP_S) + 1;
    double count = 0;
    for (unsigned m = 0; m < COUNT_OF(members); m++) {
        const json_t *values = rest_json(members[m], NULL);
        is_sound &= json_is_array(values) && json_array_size(values) == steps;
        for (size_t i = 0; i < steps; i++) {
            const double value = json_number_value(json_array_get(values, i));
            is_sound &= value >= 0 && value < (double)VALUE_MAX;
            if (m == 0) count += value * TREND_STEP_S;
        }
    }
    if (!is_sound) rule_broken("charts are whole and plausible", "%.600s", rest_text());
    return count;
}

// An unload loses the traffic since the last sample, and a fault may lose a broker's history.
static bool has_stayed(unsigned region, uint64_t from_ns, uint64_t until_ns) {
    if (run.first_drain_ns[region]) return false;
    if (uses(TWO_BROKERS) && (region != EAST || region_moved_bundle(EAST, from_ns, until_ns)))
        return false;
    return region_was_calm(region, from_ns, until_ns) &&
           region_was_faultless(region, from_ns, now_ns());
}

static unsigned count_at_least(const struct step *step, uint64_t asked_ns) {
    unsigned count = 0;
    for (const struct message *m = messages; m < messages + message_count; m++) {
        if (m->region != step->region || m->topic != step->topic) continue;
        if (m->state != CONFIRMED || m->is_half) continue;
        const uint64_t sampled_ns = m->confirmed_ns + MILLISECONDS(SAMPLED_MS);
        count += sampled_ns <= asked_ns && has_stayed(step->region, m->queued_ns, sampled_ns);
    }
    return count;
}

// Repetitions, chunks and letters that are sent back count as messages, too.
static unsigned count_at_most(const struct step *step) {
    unsigned count = 0;
    if (!has_stayed(step->region, 0, now_ns()) || uses(REPLICATION) || uses(CHUNKS) ||
        uses(QUOTAS) || uses(RETRIES) || uses(EXPIRED_LETTERS))
        return VALUE_MAX;
    for (const struct message *m = messages; m < messages + message_count; m++)
        count += m->topic == step->topic;
    return count;
}

// Calls go to the brokers in turn, and each answers with its own share.
void trends_inspect(const struct step *step) {
    if (step->number % 2 && oracle_calm_ns(step->region) < now_ns())
        time_pass(MILLISECONDS(SAMPLED_MS));
    const uint64_t asked_ns = now_ns();
    double count = 0;
    for (unsigned i = 0; i < region_broker_count(); i++) {
        if (rest(step->region, "GET", NULL, TOPIC_PATH "/rateHistory", topic_names[step->topic]) !=
            200)
            return;
        count += answer_count();
    }
    const unsigned least = count_at_least(step, asked_ns), most = count_at_most(step);
    run.verdict->console_reached[CONSOLE_CHARTED] += least;
    if (count + 0.5 < least || count - 0.5 > most)
        rule_broken("charts count each message", "%s in %s shows %.2f, not %u to %u: %.400s",
                    topic_names[step->topic], region_names[step->region], count, least, most,
                    rest_text());
}
