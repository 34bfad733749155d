#include "broker/service/offsets/polled.h"

#include <assert.h>

#include "runtime/mem.h"

enum { FIRST_CAPACITY = 4 };

void broker_polled_add(struct broker_polled *polled, struct broker_polled_entry entry) {
    if (polled->count == polled->capacity) {
        polled->capacity = polled->capacity ? 2 * polled->capacity : FIRST_CAPACITY;
        polled->entries = rt_realloc(polled->entries, polled->capacity * sizeof(entry));
    }
    polled->entries[polled->count++] = entry;
}

void broker_polled_join(struct broker_polled *polled, struct broker_polled *later) {
    assert(polled->end == later->begin);
    if (polled->entries) {
        for (size_t i = 0; i < later->count; i++) broker_polled_add(polled, later->entries[i]);
        polled->bytes += later->bytes;
        polled->end = later->end;
        rt_free(later->entries);
    } else {
        later->begin = polled->begin;
        *polled = *later;
    }
    *later = (struct broker_polled){.begin = polled->end, .end = polled->end};
}

void broker_polled_reset(struct broker_polled *polled, int64_t offset) {
    for (size_t i = 0; i < polled->count; i++) {
        rt_slice_drop(&polled->entries[i].bytes);
        rt_buf_fini(&polled->entries[i].chunks);
        rt_charge_end(&polled->entries[i].chunks_charge);
    }
    rt_free(polled->entries);
    *polled = (struct broker_polled){.begin = offset, .end = offset};
}
