// The status of a pair, for operators.
#include "broker/standby/pair_internal.h"

static json_t *json_string_of(const char *text) {
    return rt_json_text(rt_bytes_of(text));
}

static json_t *partner_describe(const struct standby_pair *pair) {
    const struct standby_greeting *partner = &pair->partner;
    if (!pair->has_partner) return json_null();
    return json_pack("{s:o, s:s, s:I, s:o, s:I}", "region", json_string_of(partner->region), "role",
                     standby_state_name(partner->role.state), "epoch",
                     (json_int_t)partner->role.epoch, "release", json_string_of(partner->release),
                     "silentMs",
                     (json_int_t)((rt_loop_now(pair->loop) - pair->heard_ns) / RT_NS_PER_MS));
}

static json_t *cut_describe(const struct standby_pair *pair) {
    const struct standby_cut *cut = &pair->stored.complete;
    const int64_t age_ms = standby_wall_ms(pair) - cut->local_ms;
    if (!cut->number) return json_null();
    return json_pack("{s:I, s:I, s:I}", "number", (json_int_t)cut->number, "timeMs",
                     (json_int_t)cut->wall_ms, "ageMs", (json_int_t)(age_ms > 0 ? age_ms : 0));
}

json_t *standby_pair_status(const struct standby_pair *pair) {
    const struct broker_config *config = pair->options.config;
    const struct standby_role *role = &pair->stored;
    const bool is_paired = role->state != STANDBY_UNPAIRED;
    const bool asks_partner = role->state != STANDBY_FOLLOWING && pair->has_partner;
    const char *problem =
        pair->link_problem.text[0] ? pair->link_problem.text : standby_own_problem(pair);
    if (!*problem && pair->has_partner) problem = pair->partner.problem.text;
    json_t *status = json_pack(
        "{s:o, s:o, s:s, s:I, s:b, s:b}", "cluster", json_string_of(config->cluster), "region",
        json_string_of(config->standby.region), "role", standby_state_name(role->state), "epoch",
        (json_int_t)role->epoch, "serves", pair->activity == STANDBY_SERVING, "isWaiting",
        role->state == STANDBY_PRIMARY && !pair->is_cleared);
    if (!is_paired) return status;
    json_object_update_new(
        status,
        json_pack("{s:o, s:o, s:o, s:I, s:I, s:I, s:o, s:I}", "partnerUrl",
                  json_string_of(role->partner_url), "partner", partner_describe(pair), "cut",
                  cut_describe(pair), "intervalMs", (json_int_t)config->standby.interval_ms,
                  "bytesBehind",
                  (json_int_t)(asks_partner ? pair->partner.bytes_behind : pair->bytes_behind),
                  "foreignLedgers", (json_int_t)pair->foreign_ledgers, "problem",
                  json_string_of(problem), "forkMs", (json_int_t)role->fork_ms));
    const struct rt_why *bookies =
        asks_partner ? &pair->partner.bookie_problem : &pair->bookies.problem;
    json_object_set_new(status, "bookieProblem", json_string_of(bookies->text));
    return status;
}
