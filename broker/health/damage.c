// Reports of damaged and lost data. Each is a problem until an operator has acknowledged it.
#include <string.h>

#include "broker/health/findings.h"

static const struct kind {
    const char *name, *finding, *title;
} kinds[] = {{"lost", "dataLost", "Data is lost"},
             {"found", "dataDamaged", "A replica is damaged"},
             {"repaired", "dataRepaired", "Damage was repaired"}};

static void damage_location_print(const json_t *report, struct rt_buf *out) {
    const json_t *ledger = json_object_get(report, "ledger");
    const json_t *first = json_object_get(report, "firstEntry");
    const json_t *last = json_object_get(report, "lastEntry");
    if (!ledger) return;
    if (json_object_get(report, "topic"))
        rt_buf_print(out, " in %s,", health_text_of(report, "topic"));
    else
        rt_buf_print(out, " in");
    rt_buf_print(out, " ledger %" JSON_INTEGER_FORMAT, json_integer_value(ledger));
    if (first || last) rt_buf_print(out, ", entries");
    if (first) rt_buf_print(out, " from %" JSON_INTEGER_FORMAT, json_integer_value(first));
    if (last) rt_buf_print(out, " to %" JSON_INTEGER_FORMAT, json_integer_value(last));
}

static json_t *report_add(json_t *problems, const struct kind *kind, const json_t *report) {
    struct rt_buf title = {0};
    rt_buf_print(&title, "%s", kind->title);
    damage_location_print(report, &title);
    json_t *finding =
        health_finding_add(problems, kind->finding, "%.*s: %s (%s, %s).", (int)title.size,
                           (const char *)title.data, health_text_of(report, "text"),
                           health_text_of(report, "server"), health_text_of(report, "time"));
    rt_buf_fini(&title);
    return finding;
}

void health_damage_check(const struct health_facts *facts, json_t *problems) {
    const json_t *reports = json_object_get(facts->damage, "reports");
    json_t *last = NULL;
    for (const struct kind *kind = kinds; kind < kinds + sizeof(kinds) / sizeof(*kinds); kind++) {
        for (size_t i = 0; i < json_array_size(reports); i++) {
            const json_t *report = json_array_get(reports, i);
            if (strcmp(health_text_of(report, "kind"), kind->name) == 0)
                last = report_add(problems, kind, report);
        }
    }
    if (health_number_of(facts->damage, "omitted") > 0)
        last = health_finding_add(problems, "damageOmitted",
                                  "%.0f further reports of damage are only in the servers' logs.",
                                  health_number_of(facts->damage, "omitted"));
    if (last) json_object_set_new(last, "command", json_string("geminga status --acknowledge"));
    if (facts->is_damage_unknown)
        health_finding_add(problems, "damageUnknown",
                           "The broker cannot read the reports of damaged data. Look at its log.");
}
