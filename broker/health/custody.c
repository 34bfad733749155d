// Findings about a cluster that counts as a copy of another one.
#include "broker/health/findings.h"

void health_custody_check(const struct health_facts *facts, json_t *problems) {
    const char *id;
    json_t *view;
    json_object_foreach(facts->views, id, view) {
        const json_t *copy = json_object_get(view, "copy");
        if (!copy) continue;
        json_t *finding = health_finding_add(
            problems, "copy",
            "Broker %s says that %s. It changes nothing in object storage, takes no backups and "
            "replicates %s. Adopt it only if the original is gone for good.",
            id, health_text_of(copy, "reason"),
            json_is_true(json_object_get(copy, "isCertain")) ? "nothing" : "only messages");
        json_object_set_new(finding, "command", json_string("geminga restore adopt"));
        return;
    }
}
