#include "broker/storage/log/cursor_numbers.h"

#include "runtime/mem.h"

bool managed_cursor_number(const struct managed_cursor *cursor, const char *name, int64_t *value) {
    size_t count;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    for (size_t i = 0; i < count; i++) {
        if (!rt_bytes_equal(numbers[i].name, rt_bytes_of(name))) continue;
        *value = numbers[i].value;
        return true;
    }
    return false;
}

void managed_cursor_set_number(struct managed_cursor *cursor, const char *name,
                               const int64_t *value) {
    int64_t present = 0;
    size_t count, kept = 0;
    bool exists = managed_cursor_number(cursor, name, &present);
    if (value ? exists && present == *value : !exists) return;
    const struct proto_ml_number *former = managed_cursor_position_properties(cursor, &count);
    struct proto_ml_number *numbers = rt_alloc_zero(count + 1, sizeof(*numbers));
    for (size_t i = 0; i < count; i++) {
        if (!rt_bytes_equal(former[i].name, rt_bytes_of(name))) numbers[kept++] = former[i];
    }
    if (value) numbers[kept++] = (struct proto_ml_number){rt_bytes_of(name), *value};
    managed_cursor_set_position_properties(cursor, numbers, kept);
    rt_free(numbers);
}
