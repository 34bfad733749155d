// Findings about tenants that lack memory.
#include "broker/health/findings.h"

// Reports tenants that wait for memory or are refused it. These are only notes, because that is
// what memory shares are for.
void health_memory_check(const struct health_facts *facts, json_t *notes) {
    const char *id;
    json_t *view, *row;
    size_t i = 0;
    json_object_foreach(facts->views, id, view) {
        json_array_foreach(json_object_get(json_object_get(view, "memory"), "tenants"), i, row) {
            if (health_number_of(row, "waitingForMemory") > 0)
                health_finding_add(notes, "tenantWaitsForMemory",
                                   "On broker %s, %.0f connections or jobs of tenant %s wait for "
                                   "memory. It has %.0f MiB of data in flight.",
                                   id, health_number_of(row, "waitingForMemory"),
                                   health_holder_of(row),
                                   health_number_of(row, "flightBytes") / (1 << 20));
            if (health_number_of(row, "refusals") > 0)
                health_finding_add(notes, "tenantRefusedForMemory",
                                   "Broker %s has refused %.0f requests of tenant %s for lack of "
                                   "memory. It holds %.0f MiB of state now.",
                                   id, health_number_of(row, "refusals"), health_holder_of(row),
                                   health_number_of(row, "stateBytes") / (1 << 20));
        }
    }
}
