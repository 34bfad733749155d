// Topics whose record in the metadata service is filling up.
#include "broker/health/findings.h"

// A record this close to the limit counts as full. After refusing a ledger, a record shrinks
// slightly below the limit with its next change.
static const double MARGIN_PERCENT = 5;

void health_records_check(const struct health_facts *facts, struct health_findings *findings) {
    const char *id;
    json_t *view;
    json_object_foreach(facts->views, id, view) {
        const json_t *records = json_object_get(view, "largeRecords");
        if (!records) continue;
        double percent = health_number_of(records, "percent");
        double full = health_number_of(records, "fullPercent");
        bool is_full = percent + MARGIN_PERCENT >= full;
        health_finding_add(
            is_full ? findings->problems : findings->notes,
            is_full ? "recordFull" : "recordFilling",
            "The record of %s has %.0f %% of the largest size; from %.0f %% on the "
            "topic gets no new ledger. Topics above half on broker %s: %.0f. Shorten "
            "the retention, or see managedLedgerPageLedgers and jute.maxbuffer.",
            health_text_of(records, "topic"), percent, full, id,
            health_number_of(records, "count"));
    }
}
