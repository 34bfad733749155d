// What the files that make and print findings share.
#ifndef GEMINGA_BROKER_HEALTH_FINDINGS_H
#define GEMINGA_BROKER_HEALTH_FINDINGS_H

#include "broker/health/health.h"

// Appends a finding to a list and returns it.
RT_PRINTF(3, 4)
json_t *health_finding_add(json_t *list, const char *kind, const char *format, ...);
// Gives a finding the command that says why a subscription does not advance.
void health_why_command_add(json_t *finding, const char *topic, const char *subscription);

// Appends the finding of a cluster that serves no clients. `state` is that of GET /health.
void health_standby_add(json_t *problems, const char *url, const char *state);
// The same for a standby whose metrics are known.
struct health_follower {
    double has_problem;   // 0 or 1
    double cut_age_s;     // infinite: it has no cut
    double behind_bytes;  // NaN: no primary answers
};
void health_follower_add(json_t *problems, const char *url, struct health_follower metrics);

// Gives each finding its entry in the run book, by its kind.
void health_findings_describe(struct health_findings *findings);
void health_time_print(double seconds, struct rt_buf *out);  // "5 min"

static inline const char *health_text_of(const json_t *object, const char *key) {
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "?";
}

static inline double health_number_of(const json_t *object, const char *key) {
    return json_number_value(json_object_get(object, key));
}

// Returns the holder's name from a broker's memory row.
static inline const char *health_holder_of(const json_t *row) {
    const char *tenant = health_text_of(row, "tenant");
    return tenant[0] ? tenant : "(no tenant)";
}

// These add problems.
void health_views_check(const struct health_facts *facts, json_t *problems);       // reach.c
void health_damage_check(const struct health_facts *facts, json_t *problems);      // damage.c
void health_custody_check(const struct health_facts *facts, json_t *problems);     // custody.c
void health_protection_check(const struct health_facts *facts, json_t *problems);  // protection.c

void health_memory_check(const struct health_facts *facts, json_t *notes);    // memory.c
void health_deletion_check(const struct health_facts *facts, json_t *notes);  // protection.c
// records.c
void health_records_check(const struct health_facts *facts, struct health_findings *findings);
// groups.c
void health_groups_check(const struct health_facts *facts, struct health_findings *findings);
// strain.c
void health_strain_check(const struct health_facts *facts, struct health_findings *findings);
// access.c
void health_access_check(const struct health_facts *facts, struct health_findings *findings);

#endif
