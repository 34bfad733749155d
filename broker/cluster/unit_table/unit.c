#include "broker/cluster/unit_table/unit.h"

#include <string.h>

static const char *const names[BROKER_UNIT_STATES] = {
    "Init", "Free", "Owned", "Assigning", "Releasing", "Splitting", "Deleted"};

// READING AND WRITING

static const char *broker_of(const json_t *record, const char *name) {
    const char *id = json_string_value(json_object_get(record, name));
    return id && id[strspn(id, " \t\r\n")] ? id : NULL;
}

rt_err broker_unit_read(const json_t *record, struct broker_unit *unit) {
    const char *state = json_string_value(json_object_get(record, "state"));
    const json_t *parts = json_object_get(record, "splitServiceUnitToDestBroker");
    *unit =
        (struct broker_unit){.to = broker_of(record, "dstBroker"),
                             .from = broker_of(record, "sourceBroker"),
                             .parts = json_is_object(parts) ? parts : NULL,
                             .is_forced = json_is_true(json_object_get(record, "force")),
                             .version = json_integer_value(json_object_get(record, "versionId")),
                             .at_ms = json_integer_value(json_object_get(record, "timestamp"))};
    while (state && unit->state < BROKER_UNIT_STATES && strcmp(state, names[unit->state]) != 0)
        unit->state++;
    bool is_valid = state && unit->state < BROKER_UNIT_STATES &&
                    (unit->state == BROKER_UNIT_FREE || unit->to || unit->from);
    return is_valid ? RT_OK : RT_EINVAL;
}

void broker_unit_print(const struct broker_unit *unit, struct rt_buf *text) {
    json_t *record =
        json_pack("{s:s, s:s*, s:s*, s:O*, s:b, s:I, s:I}", "state", names[unit->state],
                  "dstBroker", unit->to, "sourceBroker", unit->from, "splitServiceUnitToDestBroker",
                  unit->parts, "force", unit->is_forced, "timestamp", (json_int_t)unit->at_ms,
                  "versionId", (json_int_t)unit->version);
    rt_json_print(record, text);
    json_decref(record);
}

// THE RULE

static bool is_legal_transition(enum broker_unit_state from, enum broker_unit_state to) {
    enum { FREE = 1 << BROKER_UNIT_FREE, ASSIGNING = 1 << BROKER_UNIT_ASSIGNING };
    static const unsigned next[BROKER_UNIT_STATES] = {
        [BROKER_UNIT_INIT] = ~1U,  // compaction may have removed the rows before
        [BROKER_UNIT_FREE] = ASSIGNING | 1 << BROKER_UNIT_INIT,
        [BROKER_UNIT_OWNED] = 1 << BROKER_UNIT_SPLITTING | 1 << BROKER_UNIT_RELEASING,
        [BROKER_UNIT_ASSIGNING] = 1 << BROKER_UNIT_OWNED,
        [BROKER_UNIT_RELEASING] = ASSIGNING | FREE,
        [BROKER_UNIT_SPLITTING] = 1 << BROKER_UNIT_DELETED,
        [BROKER_UNIT_DELETED] = 1 << BROKER_UNIT_INIT};
    return next[from] >> to & 1;
}

static bool is_same(const char *a, const char *b) {
    return a == b || (a && b && strcmp(a, b) == 0);
}

// For a legal change of state, returns whether the row's brokers match those of the previous row.
static bool transition_brokers_match(const struct broker_unit *from, const struct broker_unit *to) {
    if (from->state == BROKER_UNIT_INIT || from->state == BROKER_UNIT_DELETED) return true;
    if (from->state == BROKER_UNIT_FREE)
        return to->state != BROKER_UNIT_ASSIGNING || (to->to && !to->from);
    if (from->state != BROKER_UNIT_OWNED)
        return is_same(from->to, to->to) && is_same(from->from, to->from) &&
               (to->state != BROKER_UNIT_ASSIGNING || to->to);
    if (!to->from || !is_same(from->to, to->from)) return false;
    return to->state == BROKER_UNIT_SPLITTING ? !to->to : !is_same(from->to, to->to);
}

bool broker_unit_may_follow(const struct broker_unit *former, const struct broker_unit *next) {
    static const struct broker_unit none = {0};
    if (!next) return true;
    if (former && !(former->version == INT64_MAX && next->version == INT64_MIN)) {
        if (former->version >= next->version) return false;
        if (former->version < next->version - 1) return true;  // compaction removed rows between
    }
    if (next->is_forced) return true;
    if (!former) former = &none;
    return is_legal_transition(former->state, next->state) &&
           transition_brokers_match(former, next);
}

const char *broker_unit_owner(const struct broker_unit *unit) {
    switch ((int)(unit ? unit->state : BROKER_UNIT_INIT)) {
    case BROKER_UNIT_OWNED:
    case BROKER_UNIT_ASSIGNING:
    case BROKER_UNIT_RELEASING: return unit->to;
    case BROKER_UNIT_SPLITTING: return unit->from;
    default: return NULL;
    }
}

bool broker_unit_is_moving(const struct broker_unit *unit) {
    return unit->state == BROKER_UNIT_ASSIGNING || unit->state == BROKER_UNIT_RELEASING ||
           unit->state == BROKER_UNIT_SPLITTING;
}
