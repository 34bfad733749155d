#include "broker/features/trends/series.h"

#include <assert.h>
#include <string.h>

#include "runtime/hash.h"

enum {
    RUNS_GROWTH = 8,
    EVICTIONS_MAX = 32,  // in one round
    EVICTION_FACTOR = 4  // a name displaces one that is so many times slower
};
#define PEAK_DECAY 0.95  // for each round

// A run of equal samples, from the end of the previous run up to `last_step`.
struct run {
    uint32_t last_step;
    float values[TREND_STATS];
};

struct trend_series {
    UT_hash_handle hh;
    struct trend_sample sum;  // of the current round
    double peak_rate;
    uint32_t refused_step;  // the table's, when the series began
    struct run *runs;       // at least one
    size_t count, capacity;
    uint8_t name[];
};

bool trend_sample_is_zero(const struct trend_sample *sample) {
    for (int i = 0; i < TREND_STATS; i++) {
        if (sample->values[i] > 0) return false;
    }
    return true;
}

static double rate_of(const struct trend_sample *sample) {
    return sample->values[TREND_MESSAGES_IN] + sample->values[TREND_MESSAGES_OUT];
}

// ONE SERIES

static bool runs_are_equal(const struct run *a, const struct run *b) {
    for (int i = 0; i < TREND_STATS; i++) {
        if (a->values[i] != b->values[i]) return false;
    }
    return true;
}

static void series_append_sum(struct trend_series *series, uint32_t step) {
    struct run run = {.last_step = step};
    for (int i = 0; i < TREND_STATS; i++) run.values[i] = (float)series->sum.values[i];
    if (series->count && runs_are_equal(&series->runs[series->count - 1], &run)) series->count--;
    if (series->count == series->capacity) {
        series->capacity += RUNS_GROWTH;
        series->runs = rt_realloc(series->runs, series->capacity * sizeof(run));
    }
    series->runs[series->count++] = run;
    size_t old = 0;
    while (series->runs[old].last_step + TREND_STEPS <= step) old++;
    series->count -= old;
    if (old) memmove(series->runs, series->runs + old, series->count * sizeof(run));
    assert(series->count <= TREND_STEPS);
}

static void series_remove(struct trend_table *table, struct trend_series *series) {
    HASH_DEL(table->series, series);
    rt_free(series->runs);
    rt_free(series);
}

static struct trend_series *series_find(const struct trend_table *table, struct rt_bytes name) {
    struct trend_series *series = NULL;
    HASH_FIND(hh, table->series, name.data, name.size, series);
    return series;
}

// Returns NULL if the table is full, or the rate is too low to get a series.
static struct trend_series *series_try_add(struct trend_table *table, struct rt_bytes name,
                                           double rate) {
    if (HASH_COUNT(table->series) >= table->capacity || rate < table->admission_rate) {
        table->has_refused = true;
        if (rate > table->refused_rate) table->refused_rate = rate;
        return NULL;
    }
    struct trend_series *series = rt_alloc_zero(1, sizeof(*series) + name.size);
    memcpy(series->name, name.data, name.size);
    series->refused_step = table->refused_step;
    series_append_sum(series, table->step);
    HASH_ADD_KEYPTR(hh, table->series, series->name, name.size, series);
    return series;
}

// THE TABLE

void trend_table_add(struct trend_table *table, struct rt_bytes name,
                     const struct trend_sample *sample) {
    struct trend_series *series = series_find(table, name);
    if (!series) series = series_try_add(table, name, rate_of(sample));
    for (int i = 0; series && i < TREND_STATS; i++) series->sum.values[i] += sample->values[i];
}

void trend_table_end_round(struct trend_table *table, uint32_t step) {
    struct trend_series *series, *next;
    double bar = table->refused_rate / EVICTION_FACTOR;
    bool is_full = HASH_COUNT(table->series) >= table->capacity;
    unsigned evictions = 0;
    assert(step > table->step);
    HASH_ITER (hh, table->series, series, next) {
        series_append_sum(series, step);
        series->peak_rate *= PEAK_DECAY;
        if (rate_of(&series->sum) > series->peak_rate) series->peak_rate = rate_of(&series->sum);
        bool is_silent = series->count == 1 && trend_sample_is_zero(&series->sum);
        bool is_evicted = is_full && evictions < EVICTIONS_MAX && series->peak_rate < bar;
        series->sum = (struct trend_sample){0};
        evictions += is_evicted;
        if (is_silent || is_evicted) series_remove(table, series);
    }
    table->step = step;
    if (table->has_refused) table->refused_step = step;
    table->admission_rate = evictions ? bar : 0;
    table->has_refused = false;
    table->refused_rate = 0;
}

bool trend_table_read(const struct trend_table *table, struct rt_bytes name, uint32_t step,
                      struct trend_sample *sums, size_t count) {
    const struct trend_series *series = series_find(table, name);
    assert(count <= TREND_STEPS && count <= step);
    size_t first = step - count + 1, at = 0;
    for (size_t i = 0; series && i < count; i++) {
        while (at + 1 < series->count && series->runs[at].last_step < first + i) at++;
        for (int j = 0; j < TREND_STATS; j++)
            sums[i].values[j] += (double)series->runs[at].values[j];
    }
    return (series ? series->refused_step : table->refused_step) < first;
}

void trend_table_fini(struct trend_table *table) {
    struct trend_series *series, *next;
    HASH_ITER (hh, table->series, series, next) series_remove(table, series);
}
