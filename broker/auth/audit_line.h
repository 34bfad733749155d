// The lines of the audit log, and the choice of the events that get one. Pure.
#ifndef GEMINGA_BROKER_AUTH_AUDIT_LINE_H
#define GEMINGA_BROKER_AUTH_AUDIT_LINE_H

#include "broker/auth/audit.h"
#include "runtime/hash.h"

const char *audit_kind_name(enum broker_audit_kind kind);

// Both append a JSON object and a line feed. Texts are cut so that the line has `size_max` bytes at
// most, which is 512 or more.
void audit_line_print(const struct broker_audit_event *event, uint64_t wall_ms, size_t size_max,
                      struct rt_buf *out);
void audit_gap_print(enum broker_audit_kind kind, struct rt_bytes tenant, uint64_t count,
                     uint64_t wall_ms, struct rt_buf *out);

// The budget of lines for one kind of event over some seconds. `left` counts the lines that remain.
// A tenant gets a line while it has used fewer than `left`, and a client while it has used fewer
// than half of `left`. So even if many flood the log, some budget remains for the quiet ones.
struct audit_budget {
    uint64_t left;
    uint64_t left_out;  // events that count for no tenant
    struct audit_share {
        UT_hash_handle hh;
        uint64_t written, left_out;
        char name[];
    } * tenants, *clients;  // only those with a line, which bounds the tables
};
// Returns whether the event gets a line. If not, counts it as left out.
bool audit_budget_admit(struct audit_budget *budget, const struct broker_audit_event *event);
void audit_budget_fini(struct audit_budget *budget);  // leaves it zeroed

#endif
