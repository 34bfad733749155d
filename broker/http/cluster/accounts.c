#include "broker/http/cluster/accounts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "runtime/account.h"
#include "runtime/accounts/roles.h"
#include "runtime/metrics/metrics.h"

enum { JSON_ACCOUNTS_MAX = 5 };

// All roles share one row with an empty name, since there may be a role for each device and metrics
// must not reveal role names.
struct accounts {
    struct rt_arena arena;
    struct rt_buf rows;  // struct rt_account_stats
    struct rt_account_stats roles;
};

static void account_row_add(const struct rt_account_stats *stats, void *context) {
    struct accounts *self = context;
    struct rt_account_stats row = *stats;
    if (row.name[0] && !rt_account_name_is_role(row.name)) {
        row.name = rt_arena_text(&self->arena, rt_bytes_of(row.name));
        return rt_buf_append(&self->rows, RT_BYTES(&row, sizeof(row)));
    }
    self->roles.flight_bytes += row.flight_bytes;
    self->roles.state_bytes += row.state_bytes;
    for (unsigned i = 0; i < RT_WAIT_REASON_COUNT; i++) self->roles.waiting[i] += row.waiting[i];
}

static struct rt_account_stats *accounts_collect(struct accounts *self, struct rt_machine *machine,
                                                 size_t *count) {
    *self = (struct accounts){.roles.name = ""};
    rt_accounts_visit(machine, account_row_add, self);
    rt_buf_append(&self->rows, RT_BYTES(&self->roles, sizeof(self->roles)));
    *count = self->rows.size / sizeof(self->roles);
    return (struct rt_account_stats *)(void *)self->rows.data;
}

static void accounts_fini(struct accounts *self) {
    rt_buf_fini(&self->rows);
    rt_arena_fini(&self->arena);
}

// METRICS

enum family { MEMORY, WAITING, REFUSALS, BUSY, FAMILY_COUNT };

static const struct {
    const char *name, *type, *help;
} families[] = {
    [MEMORY] = {"geminga_tenant_memory_bytes", "gauge", "Memory that a tenant holds"},
    [WAITING] = {"geminga_tenant_waiting", "gauge",
                 "Connections, topics and jobs of a tenant that wait"},
    [REFUSALS] = {"geminga_tenant_memory_refusals_total", "counter",
                  "Requests that were refused because the tenant's memory for state was used up"},
    [BUSY] = {"geminga_tenant_busy_seconds_total", "counter",
              "Time of the event loops that was charged to a tenant"}};

static void row_print(enum family family, const struct rt_account_stats *row, const char *tenant,
                      struct rt_buf *out) {
    static const char *const reasons[] = {
        [RT_WAITS_MEMORY] = "memory", [RT_WAITS_TURN] = "turn", [RT_WAITS_STORAGE] = "storage"};
    const char *name = families[family].name;
    if (family == MEMORY)
        rt_buf_print(out, "%s{%s,pool=\"flight\"} %zu\n%s{%s,pool=\"state\"} %zu\n", name, tenant,
                     row->flight_bytes, name, tenant, row->state_bytes);
    for (unsigned i = 0; family == WAITING && i < RT_WAIT_REASON_COUNT; i++)
        rt_buf_print(out, "%s{%s,for=\"%s\"} %" PRIu64 "\n", name, tenant, reasons[i],
                     row->waiting[i]);
    // Omits the counters of the roles' row: roles come and go, so their sum could fall.
    if (family == REFUSALS && row->name[0])
        rt_buf_print(out, "%s{%s} %" PRIu64 "\n", name, tenant, row->refusals);
    if (family == BUSY && row->name[0])
        rt_buf_print(out, "%s{%s} %.6f\n", name, tenant, (double)row->busy_ns / RT_NS_PER_S);
}

void admin_accounts_print(struct rt_machine *machine, struct rt_buf *out) {
    struct accounts accounts;
    struct rt_buf tenant = {0};
    size_t count;
    const struct rt_account_stats *rows = accounts_collect(&accounts, machine, &count);
    for (enum family family = 0; family < FAMILY_COUNT; family++) {
        rt_buf_print(out, "# HELP %s %s\n# TYPE %s %s\n", families[family].name,
                     families[family].help, families[family].name, families[family].type);
        for (size_t i = 0; i < count; i++) {
            rt_buf_clear(&tenant);
            rt_metric_label(&tenant, "tenant", rt_bytes_of(rows[i].name));
            row_print(family, &rows[i], (const char *)tenant.data, out);
        }
    }
    rt_buf_fini(&tenant);
    accounts_fini(&accounts);
}

// JSON

static int memory_use_compare(const void *left, const void *right) {
    const struct rt_account_stats *a = left, *b = right;
    bool a_waits = a->waiting[RT_WAITS_MEMORY] != 0, b_waits = b->waiting[RT_WAITS_MEMORY] != 0;
    size_t a_bytes = a->flight_bytes + a->state_bytes, b_bytes = b->flight_bytes + b->state_bytes;
    if (a_waits != b_waits) return a_waits ? -1 : 1;
    return a_bytes == b_bytes ? strcmp(a->name, b->name) : a_bytes > b_bytes ? -1 : 1;
}

static json_t *row_json(const struct rt_account_stats *row) {
    json_t *object = json_object();
    field_text(object, "tenant", rt_bytes_of(row->name));
    field_int(object, "flightBytes", row->flight_bytes);
    field_int(object, "stateBytes", row->state_bytes);
    field_int(object, "refusals", row->refusals);
    field_int(object, "waitingForMemory", row->waiting[RT_WAITS_MEMORY]);
    field_int(object, "waitingForTurn",
              row->waiting[RT_WAITS_TURN] + row->waiting[RT_WAITS_STORAGE]);
    return object;
}

json_t *admin_accounts_json(struct rt_machine *machine) {
    struct accounts accounts;
    size_t count;
    struct rt_account_stats *rows = accounts_collect(&accounts, machine, &count);
    json_t *all = json_object(), *tenants = json_array();
    qsort(rows, count, sizeof(*rows), memory_use_compare);
    for (size_t i = 0; i < count && i < JSON_ACCOUNTS_MAX; i++)
        json_array_append_new(tenants, row_json(&rows[i]));
    field_int(all, "flightBytes", rt_budget_used(&machine->budget));
    field_int(all, "flightLimitBytes", machine->budget.limit_bytes);
    field_int(all, "stateBytes", rt_budget_used(&machine->state_budget));
    field_int(all, "stateLimitBytes", machine->state_budget.limit_bytes);
    json_object_set_new(all, "tenants", tenants);
    accounts_fini(&accounts);
    return all;
}
