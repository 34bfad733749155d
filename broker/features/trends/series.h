// An hour of samples for each of a bounded number of names. Pure.
//
// Time is counted in steps. A sampling round adds up values by name, and its sums apply to all
// steps since the previous round. If the table is full, names with many messages displace those
// with few.
#ifndef GEMINGA_BROKER_FEATURES_TRENDS_SERIES_H
#define GEMINGA_BROKER_FEATURES_TRENDS_SERIES_H

#include "runtime/bytes.h"

enum { TREND_STEP_S = 10, TREND_STEPS = 360 };

enum trend_stat {
    TREND_MESSAGES_IN,  // this and the next three are per second
    TREND_MESSAGES_OUT,
    TREND_BYTES_IN,
    TREND_BYTES_OUT,
    TREND_BACKLOG,
    TREND_STATS
};

struct trend_sample {
    double values[TREND_STATS];
};

// Zero-initialized, except for `capacity`.
struct trend_table {
    size_t capacity;
    struct trend_series *series;  // private from here; uthash by name
    uint32_t step;                // of the last round
    uint32_t refused_step;        // of the last round in which a name had no room; 0: none
    bool has_refused;             // in this round
    double refused_rate;          // the highest of this round
    double admission_rate;        // keeps freed room for the names that it was freed for
};

bool trend_sample_is_zero(const struct trend_sample *sample);
void trend_table_add(struct trend_table *table, struct rt_bytes name,
                     const struct trend_sample *sample);
void trend_table_end_round(struct trend_table *table, uint32_t step);  // steps must grow
// Adds the samples of the `count` steps up to `step` to `sums`, oldest first. Steps after the last
// round repeat that round's sample. Returns false if samples may be missing because the table was
// full.
bool trend_table_read(const struct trend_table *table, struct rt_bytes name, uint32_t step,
                      struct trend_sample *sums, size_t count);
void trend_table_fini(struct trend_table *table);

#endif
