#include "broker/http/trace/trace_ids.h"

#include <inttypes.h>

#include "broker/features/queues/shared/queue_values.h"

enum { NUMBERS_MAX = 4 };

// Parses a list of numbers, each -1 or above, and returns their count. Returns 0 if the text has
// something else, or too many.
static size_t numbers_parse(struct rt_bytes text, char separator, int64_t numbers[NUMBERS_MAX]) {
    for (size_t count = 0; count < NUMBERS_MAX && text.size;) {
        const uint8_t *end = memchr(text.data, separator, text.size);
        struct rt_bytes word = RT_BYTES(text.data, end ? (size_t)(end - text.data) : text.size);
        uint64_t number = 0;
        bool is_absent = rt_bytes_equal(word, RT_BYTES_LITERAL("-1"));
        if (!is_absent && !broker_queue_number_parse(word, &number)) return 0;
        numbers[count++] = is_absent ? -1 : (int64_t)number;
        if (!end) return count;
        text = rt_bytes_skip(text, word.size + 1);
    }
    return 0;
}

bool trace_id_parse(struct rt_bytes text, struct trace_id *id) {
    int64_t numbers[NUMBERS_MAX] = {-1, -1, -1, -1};
    bool is_tuple = text.size > 2 && text.data[0] == '(' && text.data[text.size - 1] == ')';
    if (is_tuple) text = RT_BYTES(text.data + 1, text.size - 2);
    if (!numbers_parse(text, is_tuple ? ',' : ':', numbers) || numbers[0] < 0 || numbers[1] < 0 ||
        numbers[2] > INT32_MAX || numbers[3] > INT32_MAX)
        return false;
    *id = (struct trace_id){{numbers[0], numbers[1]}, (int32_t)numbers[2], (int32_t)numbers[3]};
    return true;
}

void trace_id_print(const struct trace_id *id, struct rt_buf *out) {
    rt_buf_print(out, "%" PRId64 ":%" PRId64, id->position.ledger, id->position.entry);
    if (id->partition >= 0 || id->index >= 0) rt_buf_print(out, ":%" PRId32, id->partition);
    if (id->index >= 0) rt_buf_print(out, ":%" PRId32, id->index);
}

bool trace_place_parse(struct rt_bytes text, struct trace_id *place) {
    int64_t numbers[NUMBERS_MAX] = {0};
    if (numbers_parse(text, ':', numbers) != 3 || numbers[0] < 0 || numbers[0] > INT32_MAX ||
        numbers[1] < 0 || numbers[2] < 0)
        return false;
    *place = (struct trace_id){{numbers[1], numbers[2]}, (int32_t)numbers[0], -1};
    return true;
}
