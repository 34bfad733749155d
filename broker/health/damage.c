// Reports of damaged and lost data. Each is a problem until an operator has acknowledged it.
#include <string.h>

#include "broker/health/findings.h"

static const struct kind {
    const char *name, *finding, *title;
    bool is_grouped;  // of a server's reports with one text, only the latest is shown
} kinds[] = {{"lost", "dataLost", "Data is lost", false},
             {"found", "dataDamaged", "A replica is damaged", true},
             {"repaired", "dataRepaired", "Damage was repaired", true}};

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

static json_t *report_add(json_t *problems, const struct kind *kind, const json_t *report,
                          size_t count) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s", kind->title);
    damage_location_print(report, &text);
    rt_buf_print(&text, ": %s (%s, %s).", health_text_of(report, "text"),
                 health_text_of(report, "server"), health_text_of(report, "time"));
    if (count > 1)
        rt_buf_print(
            &text, " This server has %zu such reports; `geminga status --json` lists them.", count);
    json_t *finding = health_finding_add(problems, kind->finding, "%.*s", (int)text.size,
                                         (const char *)text.data);
    rt_buf_fini(&text);
    return finding;
}

static bool have_same(const json_t *report, const json_t *other, const char *key) {
    return strcmp(health_text_of(report, key), health_text_of(other, key)) == 0;
}

// Counts the reports with the kind, server and text of the one at `index`. Returns 0 unless that
// one is the latest of them.
static size_t like_reports_count(const json_t *reports, size_t index) {
    const json_t *report = json_array_get(reports, index), *other;
    size_t count = 0, i = 0;
    json_array_foreach(reports, i, other) {
        if (!have_same(report, other, "kind") || !have_same(report, other, "server") ||
            !have_same(report, other, "text"))
            continue;
        if (i > index) return 0;
        count++;
    }
    return count;
}

void health_damage_check(const struct health_facts *facts, json_t *problems) {
    const json_t *reports = json_object_get(facts->damage, "reports");
    json_t *last = NULL;
    for (const struct kind *kind = kinds; kind < kinds + sizeof(kinds) / sizeof(*kinds); kind++) {
        for (size_t i = 0; i < json_array_size(reports); i++) {
            const json_t *report = json_array_get(reports, i);
            if (strcmp(health_text_of(report, "kind"), kind->name) != 0) continue;
            const size_t count = kind->is_grouped ? like_reports_count(reports, i) : 1;
            if (count) last = report_add(problems, kind, report, count);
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
