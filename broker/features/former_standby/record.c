#include "broker/features/former_standby/record.h"

#include "runtime/json/members.h"

// The offsets of an epoch begin at EPOCH_BASE plus OFFSETS_PER_TICK for each tick.
#define EPOCH_BASE (INT64_C(1) << 42)
#define EPOCH_MAX (INT64_C(1) << 37)
#define NUMBER_MAX (INT64_C(1) << 52)  // of times and beats
#define TAIL_LEAP (INT64_C(1) << 32)   // more than the unsent tail of a partition can have
#define BEAT_LEAP (INT64_C(1) << 30)   // is added to a beat, and does not count as age
enum { TICK_MS = 64, OFFSETS_PER_TICK = 1 << 20 };
enum { UNSAVED_OFFSETS = 1 << 24 };  // from a leap until 0.4 has stored its epoch

static bool is_set(const json_t *record, const char *key) {
    return json_is_true(json_object_get(record, key));
}

static bool is_within(const json_t *record, const char *key, int64_t least, int64_t most) {
    return rt_json_integer_of(record, key) >= least && rt_json_integer_of(record, key) <= most;
}

static int64_t higher_of(int64_t a, int64_t b) {
    return a > b ? a : b;
}

static int64_t first_offset_of(int64_t epoch) {
    return EPOCH_BASE + epoch * OFFSETS_PER_TICK;
}

bool former_standby_is_valid(const json_t *record) {
    return json_is_string(json_object_get(record, "active")) &&
           json_is_integer(json_object_get(record, "epoch")) &&
           is_within(record, "epoch", 0, EPOCH_MAX) &&
           is_within(record, "leapEpoch", 0, EPOCH_MAX) &&
           is_within(record, "originMs", -NUMBER_MAX, NUMBER_MAX) &&
           is_within(record, "beat", 0, NUMBER_MAX) &&
           is_within(record, "pastBeats", 0, NUMBER_MAX) &&
           is_within(record, "aborts", 0, NUMBER_MAX);
}

// Returns the time since standby mode was first turned on.
static int64_t ticks_since_standby_began(const json_t *record, int64_t now_ms) {
    const int64_t origin_ms = rt_json_integer_of(record, "originMs");
    const int64_t ticks = origin_ms ? higher_of(now_ms - origin_ms, 0) / TICK_MS : 0;
    return ticks < EPOCH_MAX / 2 ? ticks : EPOCH_MAX / 2;
}

static void record_fields_reset(json_t *record) {
    static const char *const numbers[] = {"deposedEpoch", "beat",      "resumedBeat",
                                          "refilledBeat", "copyBeat",  "formerEpoch",
                                          "formerBeat",   "staleEpoch"};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        json_object_set_new(record, numbers[i], json_integer(0));
    json_object_set_new(record, "active", json_string(""));
    json_object_set_new(record, "isDraining", json_false());
    json_object_set_new(record, "isRestored", json_false());
    json_object_set_new(record, "isPeerAway", json_true());  // brokers of 0.4 tell the partner
}

// A restored cluster would have waited for a promotion, so it gets a promotion's offset jump.
// Geminga 0.4 takes the epoch from the clock and may add 2, so 3 is added here.
bool former_standby_end(json_t *record, int64_t now_ms, bool is_recovered) {
    const bool is_on = rt_json_text_of(record, "active")[0] != '\0';
    if (!is_on && !is_set(record, "isDraining")) return false;
    const bool went_back = is_on && (is_recovered || is_set(record, "isRestored"));
    const bool is_whole =
        is_on && !went_back &&
        rt_json_integer_of(record, "resumedBeat") == rt_json_integer_of(record, "refilledBeat");
    const int64_t ticks = ticks_since_standby_began(record, now_ms),
                  epoch = rt_json_integer_of(record, "epoch");
    int64_t leap_epoch = rt_json_integer_of(record, "leapEpoch");
    if (went_back) leap_epoch = higher_of(higher_of(epoch, leap_epoch), ticks) + 3;
    const int64_t age =
        rt_json_integer_of(record, "pastBeats") + rt_json_integer_of(record, "beat") % BEAT_LEAP;
    const int64_t aborts =
        rt_json_integer_of(record, "aborts") + 1;  // ends a switch that 0.4 still runs
    record_fields_reset(record);
    json_object_update_new(
        record, json_pack("{s:I, s:I, s:I, s:I, s:b, s:I}", "epoch",
                          (json_int_t)higher_of(epoch, leap_epoch) + 1, "leapEpoch",
                          (json_int_t)leap_epoch, "pastBeats", (json_int_t)age, "aborts",
                          (json_int_t)aborts, "wasPromoted", is_on && leap_epoch >= epoch,
                          "ignoredFloor", (json_int_t)(is_whole ? first_offset_of(ticks + 1) : 0)));
    return true;
}

struct former_standby_rule former_standby_rule_of(const json_t *record) {
    return (struct former_standby_rule){.leap_epoch = rt_json_integer_of(record, "leapEpoch"),
                                        .ignored_floor = rt_json_integer_of(record, "ignoredFloor"),
                                        .was_promoted = is_set(record, "wasPromoted")};
}

// A restore's floor is ignored if a later promotion or switch has already skipped the lost offsets.
// Before the first promotion, only a standby stores an epoch.
static bool floor_is_ignored(const struct former_standby_rule *rule,
                             const struct former_standby_offsets *offsets) {
    return rule->ignored_floor && offsets->floor >= rule->ignored_floor &&
           !offsets->has_ledger_floors && (rule->leap_epoch || offsets->has_epoch);
}

static int64_t end_offset_after_leap(const struct former_standby_rule *rule,
                                     const struct former_standby_offsets *offsets) {
    const int64_t first = first_offset_of(rule->leap_epoch);
    if (offsets->end < first + UNSAVED_OFFSETS) return higher_of(offsets->end, first);
    // A wide gap has put the topic's offsets beyond the epoch's first one. The other cluster may
    // have jumped from the same offset at an earlier promotion.
    return offsets->end + TAIL_LEAP + (rule->leap_epoch - offsets->epoch) * OFFSETS_PER_TICK;
}

// Adds the restore's margin on top of the jump, because the history lost in the restore may have
// made the same jump.
int64_t former_standby_floor(const struct former_standby_rule *rule,
                             const struct former_standby_offsets *offsets) {
    const int64_t floor = floor_is_ignored(rule, offsets) ? 0 : offsets->floor;
    if (rule->leap_epoch <= offsets->epoch || offsets->is_new) return floor;
    const int64_t end = end_offset_after_leap(rule, offsets);
    return end > offsets->end ? end + higher_of(floor - offsets->end, 0) : floor;
}
