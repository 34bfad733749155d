// Properties of a topic, stored in its record.
#include <stdlib.h>
#include <string.h>

#include "broker/storage/log/managed.h"

static int key_compare(const void *a, const void *b) {
    const struct proto_ml_property *x = a, *y = b;
    return rt_bytes_compare(x->key, y->key);
}

// Replaces or removes the given properties, and keeps the others as they are in the record now.
static bool properties_edit(struct managed_op *op, struct managed_draft *draft) {
    struct proto_ml_info *next = &draft->next;
    size_t given = op->removes ? 1 : op->property_count, count = 0;
    struct proto_ml_property *sorted = rt_arena_zero(draft->arena, given + 1, sizeof(*sorted));
    struct proto_ml_property *changed =
        rt_arena_zero(draft->arena, next->property_count + given + 1, sizeof(*changed));
    memcpy(sorted, op->properties ? op->properties : &op->property, given * sizeof(*sorted));
    qsort(sorted, given, sizeof(*sorted), key_compare);
    for (size_t i = 0; i < next->property_count; i++) {
        if (!bsearch(&next->properties[i], sorted, given, sizeof(*sorted), key_compare))
            changed[count++] = next->properties[i];
    }
    for (size_t i = 0; i < given && !op->removes; i++) {
        if (sorted[i].value.data) changed[count++] = sorted[i];  // a null value removes it
    }
    next->properties = changed;
    next->property_count = count;
    return true;
}

void managed_ledger_set_properties(struct managed_ledger *ledger, struct managed_op *op,
                                   const struct proto_ml_property *properties, size_t count,
                                   managed_op_done_fn *done) {
    *op = (struct managed_op){.properties = properties, .property_count = count};
    managed_ledger_change(ledger, op, properties_edit, done);
}

void managed_ledger_set_property(struct managed_ledger *ledger, struct managed_op *op,
                                 struct rt_bytes key, struct rt_bytes value,
                                 managed_op_done_fn *done) {
    *op =
        (struct managed_op){.property = {key, value}, .property_count = 1, .removes = !value.size};
    managed_ledger_change(ledger, op, properties_edit, done);
}
