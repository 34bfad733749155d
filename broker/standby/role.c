#include "broker/standby/role.h"

#include <stddef.h>
#include <string.h>

static const char *const state_names[] = {
    [STANDBY_UNPAIRED] = "unpaired",   [STANDBY_PRIMARY] = "primary",
    [STANDBY_STOPPING] = "stopping",   [STANDBY_FOLLOWING] = "standby",
    [STANDBY_PROMOTING] = "promoting", [STANDBY_FENCED] = "fenced"};

const char *standby_state_name(enum standby_state state) {
    return state_names[state];
}

// Numbers are raised and multiplied, so they stay far below the limit of their type.
static const json_int_t number_max = INT64_C(1) << 62;

#define FIELD(key, kind, member) \
    {key, kind, offsetof(struct standby_role, member), sizeof(((struct standby_role *)0)->member)}

static const struct field {
    const char *key;
    enum { NUMBER, FLAG, TEXT } kind;
    size_t offset, size;
} fields[] = {FIELD("pair", NUMBER, pair),
              FIELD("epoch", NUMBER, epoch),
              FIELD("partnerUrl", TEXT, partner_url),
              FIELD("lastCut", NUMBER, last_cut),
              FIELD("cut", NUMBER, complete.number),
              FIELD("cutMs", NUMBER, complete.wall_ms),
              FIELD("cutLocalMs", NUMBER, complete.local_ms),
              FIELD("cutZxid", NUMBER, complete.zxid),
              FIELD("cutNextLedger", NUMBER, complete.next_ledger),
              FIELD("cutHoldsCustody", FLAG, complete.holds_custody),
              FIELD("cutInstance", TEXT, complete.instance),
              FIELD("isPartnerAway", FLAG, is_partner_away),
              FIELD("deadlineMs", NUMBER, deadline_ms),
              FIELD("journalFirst", NUMBER, journal_first),
              FIELD("journalLast", NUMBER, journal_last),
              FIELD("journalNext", NUMBER, journal_next),
              FIELD("handoverCut", NUMBER, handover_cut),
              FIELD("isForced", FLAG, is_forced),
              FIELD("isPrepared", FLAG, is_prepared),
              FIELD("forkMs", NUMBER, fork_ms),
              FIELD("forkZxid", NUMBER, fork_zxid),
              FIELD("forkLedger", NUMBER, fork_ledger)};
enum { FIELDS = sizeof(fields) / sizeof(fields[0]) };

json_t *standby_role_json(const struct standby_role *role) {
    json_t *value = json_pack("{s:s}", "state", state_names[role->state]);
    for (const struct field *field = fields; field < fields + FIELDS; field++) {
        const void *at = (const char *)role + field->offset;
        json_object_set_new(value, field->key,
                            field->kind == NUMBER ? json_integer(*(const int64_t *)at)
                            : field->kind == FLAG ? json_boolean(*(const bool *)at)
                                                  : rt_json_text(rt_bytes_of(at)));
    }
    return value;
}

static bool field_read(const struct field *field, const json_t *member, void *at) {
    switch (field->kind) {
    case NUMBER:
        *(int64_t *)at = json_integer_value(member);
        return json_is_integer(member) && *(int64_t *)at >= 0 && *(int64_t *)at < number_max;
    case FLAG: *(bool *)at = json_is_true(member); return json_is_boolean(member);
    default:
        if (!json_is_string(member) || json_string_length(member) >= field->size) return false;
        memcpy(at, json_string_value(member), json_string_length(member));
        return true;
    }
}

rt_err standby_role_read(const json_t *value, struct standby_role *role) {
    struct standby_role read = {.state = STANDBY_UNPAIRED};
    while (strcmp(state_names[read.state], rt_json_text_of(value, "state")) != 0) {
        if (read.state == STANDBY_FENCED) return RT_ECORRUPT;
        read.state++;
    }
    for (const struct field *field = fields; field < fields + FIELDS; field++) {
        if (!field_read(field, json_object_get(value, field->key), (char *)&read + field->offset))
            return RT_ECORRUPT;
    }
    *role = read;
    return RT_OK;
}

rt_err standby_role_decode(struct rt_bytes bytes, struct standby_role *role) {
    json_t *value = NULL;
    rt_err err = rt_json_parse(bytes, &value, NULL) ? RT_ECORRUPT : standby_role_read(value, role);
    json_decref(value);
    return err;
}
