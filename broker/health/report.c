// The health report, as the admin API returns it.
#include <stddef.h>

#include "broker/health/findings.h"

#define MEMBER(name) {#name, offsetof(struct health_facts, name)}
// The facts that a report includes. `blocked`, `workers`, `deleted` and `unasked` are left out:
// they matter only for findings, and the first may be large.
static const struct member {
    const char *name;
    size_t offset;
} members[] = {MEMBER(config),  MEMBER(leader), MEMBER(load),  MEMBER(absent),  MEMBER(servers),
               MEMBER(bookies), MEMBER(mqtt),   MEMBER(pair),  MEMBER(busiest), MEMBER(lagging),
               MEMBER(groups),  MEMBER(views),  MEMBER(damage)};
enum { MEMBERS = sizeof(members) / sizeof(members[0]) };

static json_t **member_slot_of(struct health_facts *facts, size_t index) {
    return (json_t **)(void *)((char *)facts + members[index].offset);
}

void health_facts_fini(struct health_facts *facts) {
    for (size_t i = 0; i < MEMBERS; i++) json_decref(*member_slot_of(facts, i));
    json_decref(facts->blocked);
    json_decref(facts->workers);
    json_decref(facts->deleted);
    json_decref(facts->unasked);
}

const char *health_state_of(const struct health_findings *findings) {
    const json_t *finding;
    size_t i = 0;
    json_array_foreach(findings->problems, i, finding) {
        if (!json_is_true(json_object_get(finding, "isUnknown"))) return "problems";
    }
    return json_array_size(findings->problems) ? "unknown" : "healthy";
}

json_t *health_report_make(const struct health_facts *facts) {
    struct health_facts borrowed = *facts;
    struct health_findings findings;
    json_t *shown = json_pack("{s:I}", "topicCount", facts->topics);
    for (size_t i = 0; i < MEMBERS; i++) {
        json_t *value = *member_slot_of(&borrowed, i);
        if (value) json_object_set(shown, members[i].name, value);
    }
    health_findings_make(facts, &findings);
    return json_pack("{s:s, s:o, s:o, s:o}", "state", health_state_of(&findings), "problems",
                     findings.problems, "notes", findings.notes, "facts", shown);
}

bool health_report_read(const json_t *report, struct health_facts *facts,
                        struct health_findings *findings) {
    const json_t *shown = json_object_get(report, "facts");
    *facts =
        (struct health_facts){.has_asked_for_bookies = true,
                              .topics = json_integer_value(json_object_get(shown, "topicCount"))};
    for (size_t i = 0; i < MEMBERS; i++)
        *member_slot_of(facts, i) = json_incref(json_object_get(shown, members[i].name));
    *findings = (struct health_findings){.problems = json_array(), .notes = json_array()};
    json_array_extend(findings->notes, json_object_get(report, "notes"));
    return json_array_extend(findings->problems, json_object_get(report, "problems")) == 0;
}
