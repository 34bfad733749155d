#include "broker/features/queues/shared/mover_plan.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <string.h>

#define PREFIX "geminga.moving."

// Splits the name of a numeric cursor property into `body`, which follows the prefix, and `key`.
// Returns false if the property is not a plan.
static bool name_split(struct rt_bytes name, struct rt_bytes *body, struct rt_bytes *key) {
    if (!rt_bytes_starts_with(name, RT_BYTES_LITERAL(PREFIX))) return false;
    name = rt_bytes_skip(name, strlen(PREFIX));
    const uint8_t *space = name.size ? memchr(name.data, ' ', name.size) : NULL;
    if (!space) return false;
    *body = RT_BYTES(name.data, (size_t)(space - name.data));
    *key = rt_bytes_skip(name, body->size + 1);
    return true;
}

// READING

static bool char_skip(struct rt_bytes *text, char sign) {
    if (!text->size || text->data[0] != (uint8_t)sign) return false;
    *text = rt_bytes_skip(*text, 1);
    return true;
}

static bool number_parse(struct rt_bytes *text, int64_t *number) {
    size_t size = 0;
    *number = 0;
    for (; size < text->size && text->data[size] >= '0' && text->data[size] <= '9'; size++) {
        if (ckd_mul(number, *number, 10) || ckd_add(number, *number, text->data[size] - '0'))
            return false;
    }
    *text = rt_bytes_skip(*text, size);
    return size > 0;
}

static bool positions_read(struct rt_bytes text, struct queue_plan *plan) {
    int64_t ledger = -1, first = 0, last = 0;
    plan->count = 0;
    while (text.size) {
        if (char_skip(&text, '/') && !number_parse(&text, &ledger)) return false;
        if (ledger < 0 || !char_skip(&text, ':') || !number_parse(&text, &first)) return false;
        last = first;
        if (char_skip(&text, '-') && !number_parse(&text, &last)) return false;
        if (last < first || last - first >= QUEUE_PLAN_MAX - plan->count) return false;
        for (int64_t i = 0; i <= last - first; i++)
            plan->positions[plan->count++] = (struct proto_ml_position){ledger, first + i};
    }
    return plan->count > 0;
}

static bool body_read(struct rt_bytes text, struct queue_plan *plan) {
    int64_t partitions = 0;
    if (!number_parse(&text, &plan->series) || !char_skip(&text, '.') ||
        !number_parse(&text, &partitions) || partitions > UINT32_MAX)
        return false;
    plan->routing = (struct queue_routing){.partitions = (uint32_t)partitions};
    return positions_read(text, plan);
}

bool queue_plan_find(const struct managed_cursor *cursor, const char *key,
                     struct queue_plan *plan) {
    size_t count = 0;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes body, own;
        if (!name_split(numbers[i].name, &body, &own) || !rt_bytes_equal(own, rt_bytes_of(key)))
            continue;
        plan->first = numbers[i].value;
        return plan->first >= 0 && plan->first <= INT64_MAX - QUEUE_PLAN_MAX &&
               body_read(body, plan);
    }
    return false;
}

// WRITING

static void name_print(const char *key, const struct queue_plan *plan, struct rt_buf *name) {
    const struct proto_ml_position *at = plan->positions;
    rt_buf_print(name, PREFIX "%" PRId64 ".%" PRIu32, plan->series, plan->routing.partitions);
    for (unsigned first = 0, last = 0; first < plan->count; first = ++last) {
        while (last + 1 < plan->count && at[last + 1].ledger == at[last].ledger &&
               at[last + 1].entry == at[last].entry + 1)
            last++;
        if (!first || at[first].ledger != at[first - 1].ledger)
            rt_buf_print(name, "/%" PRId64, at[first].ledger);
        rt_buf_print(name, ":%" PRId64, at[first].entry);
        if (last > first) rt_buf_print(name, "-%" PRId64, at[last].entry);
    }
    rt_buf_print(name, " %s", key);
}

// Replaces the plan with this key, or all plans if `key` is NULL. If `plan` is NULL, they are only
// removed.
static void plans_replace(struct managed_cursor *cursor, const char *key,
                          const struct proto_ml_number *plan) {
    size_t count = 0, kept = 0;
    const struct proto_ml_number *former = managed_cursor_position_properties(cursor, &count);
    struct proto_ml_number *numbers = rt_alloc_zero(count + 1, sizeof(*numbers));
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes body, own;
        if (!name_split(former[i].name, &body, &own) ||
            (key && !rt_bytes_equal(own, rt_bytes_of(key))))
            numbers[kept++] = former[i];
    }
    if (plan) numbers[kept++] = *plan;
    if (plan || kept != count) managed_cursor_set_position_properties(cursor, numbers, kept);
    rt_free(numbers);
}

void queue_plan_set(struct managed_cursor *cursor, const char *key, const struct queue_plan *plan) {
    struct rt_buf name = {0};
    if (!plan->count) return plans_replace(cursor, key, NULL);
    name_print(key, plan, &name);
    plans_replace(cursor, key, &(struct proto_ml_number){rt_buf_bytes(&name), plan->first});
    rt_buf_fini(&name);
}

void queue_plans_remove(struct managed_cursor *cursor) {
    plans_replace(cursor, NULL, NULL);
}
