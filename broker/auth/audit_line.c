#include "broker/auth/audit_line.h"

#include <inttypes.h>

#include "runtime/escape.h"
#include "runtime/text/time_text.h"
#include "runtime/utf8.h"

// When a long text is truncated, RESERVE_SIZE bytes of the line stay free for the names and first
// characters of the later JSON members.
enum { RESERVE_SIZE = 160, GAP_SIZE_MAX = 512, SHARE_NAME_SIZE_MAX = 256 };

const char *audit_kind_name(enum broker_audit_kind kind) {
    static const char *const names[BROKER_AUDIT_KINDS] = {"login_failed", "denied", "change"};
    return names[kind];
}

static struct rt_bytes bytes_or_empty(const char *text) {
    return rt_bytes_of(text ? text : "");
}

// LINES

// Appends a JSON member. Its text takes at most half of the remaining space, so that it cannot
// crowd out later members.
static void json_member_print(struct rt_buf *out, size_t end, const char *name,
                              struct rt_bytes text) {
    if (!text.size) return;
    rt_buf_print(out, ",\"%s\":\"", name);
    size_t room = out->size + RESERVE_SIZE < end ? end - out->size - RESERVE_SIZE : 0;
    for (size_t limit = out->size + room / 2; text.size && out->size < limit;) {
        size_t size = rt_utf8_decode(text, NULL);
        if (text.data[0] == '"' || text.data[0] == '\\') rt_buf_print(out, "\\");
        if (size)
            rt_escape_text(out, RT_BYTES(text.data, size), false);
        else
            rt_buf_print(out, "\\ufffd");
        text = rt_bytes_skip(text, size ? size : 1);
    }
    rt_buf_print(out, text.size ? "...\"" : "\"");
}

static void line_start_print(struct rt_buf *out, uint64_t wall_ms, const char *event) {
    char time[RT_TIME_TEXT_SIZE];
    rt_buf_print(out, "{\"time\":\"%s\",\"event\":\"%s\"", rt_time_print(wall_ms, time), event);
}

void audit_line_print(const struct broker_audit_event *event, uint64_t wall_ms, size_t size_max,
                      struct rt_buf *out) {
    size_t end = out->size + size_max;
    line_start_print(out, wall_ms, audit_kind_name(event->kind));
    json_member_print(out, end, "protocol", bytes_or_empty(event->protocol));
    json_member_print(out, end, "peer", bytes_or_empty(event->peer));
    json_member_print(out, end, "user", bytes_or_empty(event->user));
    json_member_print(out, end, "proxy", bytes_or_empty(event->proxy));
    json_member_print(out, end, "action", bytes_or_empty(event->action));
    json_member_print(out, end, "tenant", event->tenant);
    json_member_print(out, end, "resource", event->resource);
    json_member_print(out, end, "failure", bytes_or_empty(event->failure));
    json_member_print(out, end, "detail", bytes_or_empty(event->detail));
    rt_buf_print(out, "}\n");
}

void audit_gap_print(enum broker_audit_kind kind, struct rt_bytes tenant, uint64_t count,
                     uint64_t wall_ms, struct rt_buf *out) {
    size_t end = out->size + GAP_SIZE_MAX;
    line_start_print(out, wall_ms, "left_out");
    rt_buf_print(out, ",\"of\":\"%s\",\"count\":%" PRIu64, audit_kind_name(kind), count);
    json_member_print(out, end, "tenant", tenant);
    rt_buf_print(out, "}\n");
}

// BUDGETS

static struct rt_bytes budget_share_key(struct rt_bytes name) {
    if (name.size > SHARE_NAME_SIZE_MAX) name.size = SHARE_NAME_SIZE_MAX;
    return name.size ? name : RT_BYTES_LITERAL("");
}

// Returns the name that identifies the client: its role, or its host if it has not authenticated.
static struct rt_bytes client_of(const struct broker_audit_event *event) {
    struct rt_bytes peer = bytes_or_empty(event->peer);
    if (event->user && event->kind != BROKER_AUDIT_LOGIN_FAILED) return rt_bytes_of(event->user);
    const uint8_t *colon = memrchr(peer.data, ':', peer.size);
    return colon ? RT_BYTES(peer.data, (size_t)(colon - peer.data)) : peer;
}

static struct audit_share *budget_share_find(struct audit_share *table, struct rt_bytes name) {
    struct audit_share *share = NULL;
    HASH_FIND(hh, table, name.data, name.size, share);
    return share;
}

static void budget_share_charge(struct audit_share **table, struct rt_bytes name) {
    struct audit_share *share = budget_share_find(*table, name);
    if (!share) {
        share = rt_alloc_zero(1, sizeof(*share) + name.size + 1);
        memcpy(share->name, name.data, name.size);
        HASH_ADD_KEYPTR(hh, *table, share->name, name.size, share);
    }
    share->written++;
}

bool audit_budget_admit(struct audit_budget *budget, const struct broker_audit_event *event) {
    struct rt_bytes tenant_name = budget_share_key(event->tenant),
                    client_name = budget_share_key(client_of(event));
    struct audit_share *tenant = budget_share_find(budget->tenants, tenant_name);
    const struct audit_share *client = budget_share_find(budget->clients, client_name);
    if (!budget->left || (tenant && tenant->written >= budget->left) ||
        (client && 2 * client->written >= budget->left)) {
        ++*(tenant ? &tenant->left_out : &budget->left_out);
        return false;
    }
    budget->left--;
    // A failed login is not charged to a tenant, because before a login a client can name any
    // tenant.
    if (event->kind != BROKER_AUDIT_LOGIN_FAILED)
        budget_share_charge(&budget->tenants, tenant_name);
    budget_share_charge(&budget->clients, client_name);
    return true;
}

static void shares_free(struct audit_share *table) {
    struct audit_share *share = table;
    HASH_CLEAR(hh, table);
    while (share) {
        struct audit_share *next = share->hh.next;
        rt_free(share);
        share = next;
    }
}

void audit_budget_fini(struct audit_budget *budget) {
    shares_free(budget->tenants);
    shares_free(budget->clients);
    *budget = (struct audit_budget){0};
}
