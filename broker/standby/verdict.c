#include "broker/standby/verdict.h"

#include <string.h>

#include "runtime/json/members.h"

enum {
    LAG_MS = 10000,     // is tolerated beyond two intervals
    SILENCE_MS = 10000  // a partner that runs is heard every few seconds
};

bool standby_status_has_role(const json_t *status, const char *role) {
    return strcmp(rt_json_text_of(status, "role"), role) == 0;
}

// A promoted cluster still stores the cut at which it was promoted.
static bool is_cut_used_by_promotion(const json_t *status) {
    const json_int_t time_ms = rt_json_integer_of(json_object_get(status, "cut"), "timeMs");
    return standby_status_has_role(status, "fenced") ||
           (time_ms && time_ms == rt_json_integer_of(status, "forkMs"));
}

static const char *role_problem(const json_t *status) {
    if (standby_status_has_role(status, "fenced"))
        return "this cluster is fenced, since its standby was promoted";
    if (json_is_true(json_object_get(status, "isWaiting")))
        return "this cluster serves no clients until its standby answers. If the standby was not "
               "promoted, run `geminga region promote` on this cluster";
    if (!*rt_json_text_of(status, "partnerUrl"))
        return "this standby has no primary; see `geminga region standby --help`";
    if (standby_status_has_role(json_object_get(status, "partner"), "fenced"))
        return "the former primary is fenced, so this cluster has no standby";
    return NULL;
}

static const char *protection_problem(const json_t *status, bool is_spent) {
    const json_t *cut = json_object_get(status, "cut");
    if (is_spent) return "no standby has followed since the promotion";
    if (!json_is_object(cut)) return "the seed is not finished, so the standby cannot be promoted";
    if (rt_json_integer_of(cut, "ageMs") / 2 - LAG_MS / 2 >
        rt_json_integer_of(status, "intervalMs"))
        return "the standby is behind";
    const char *bookies = rt_json_text_of(status, "bookieProblem");
    return *bookies ? bookies : NULL;
}

void standby_verdict_add(json_t *status) {
    if (standby_status_has_role(status, "unpaired")) return;
    const bool is_spent = is_cut_used_by_promotion(status);
    const char *problem = role_problem(status), *own = rt_json_text_of(status, "problem");
    if (!problem && !*own) problem = protection_problem(status, is_spent);
    if (problem)
        json_object_set_new(status, "problem", json_string(problem));
    else if (is_spent)
        json_object_set_new(status, "problem",
                            json_sprintf("%s (%s)", protection_problem(status, is_spent), own));
    if (is_spent) json_object_set_new(status, "cut", json_null());
    const json_t *partner = json_object_get(status, "partner");
    if (is_spent || !json_is_object(partner) ||
        rt_json_integer_of(partner, "silentMs") > SILENCE_MS)
        json_object_set_new(status, "bytesBehind", json_null());
}
