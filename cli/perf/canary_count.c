#include "cli/perf/canary_count.h"

static uint64_t in_doubt_count_before(const struct canary_count *count, uint64_t number) {
    uint64_t from = count->doubt_from > count->next ? count->doubt_from : count->next;
    uint64_t end = count->doubt_end < number ? count->doubt_end : number;
    return end > from ? end - from : 0;
}

enum canary_arrival canary_count_arrival(struct canary_count *count, uint64_t number,
                                         const struct client_id *id, uint64_t *missing) {
    bool is_new_entry = !count->next || client_id_compare(id, &count->latest) > 0;
    *missing = 0;
    if (number < count->next && !is_new_entry) return CANARY_REDELIVERED;
    count->latest = *id;  // lower than before if the cluster was restored
    if (number < count->next) return CANARY_COPY;
    *missing = number - count->next - in_doubt_count_before(count, number);
    count->next = number + 1;
    return CANARY_NEW;
}

void canary_count_failure(struct canary_count *count, uint64_t number) {
    if (count->doubt_end <= count->next || number < count->doubt_from) count->doubt_from = number;
    if (number >= count->doubt_end) count->doubt_end = number + 1;
}
