// The first index of each term, which gives the term of any entry without reading it.
#include <string.h>

#include "meta/server/log/log_internal.h"
#include "runtime/array.h"

uint64_t meta_log_term_at(const struct meta_log *log, uint64_t index) {
    size_t low = 0, high = log->term_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (log->terms[middle].index <= index) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    assert(low > 0);
    return log->terms[low - 1].term;
}

void meta_log_term_push(struct meta_log *log, struct raft_position at) {
    if (log->term_count && log->terms[log->term_count - 1].term == at.term) return;
    log->terms =
        rt_array_grow(log->terms, log->term_count, &log->term_capacity, sizeof(*log->terms));
    log->terms[log->term_count++] = (struct meta_log_term){at.index, at.term};
}

void meta_log_term_cut(struct meta_log *log, uint64_t index) {
    while (log->term_count && log->terms[log->term_count - 1].index > index) log->term_count--;
}

void meta_log_term_release(struct meta_log *log, uint64_t index) {
    size_t gone = 0;
    while (gone + 1 < log->term_count && log->terms[gone + 1].index <= index) gone++;
    if (gone == 0) return;
    log->term_count -= gone;
    memmove(log->terms, log->terms + gone, log->term_count * sizeof(*log->terms));
}
