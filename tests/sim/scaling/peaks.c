#include "tests/sim/scaling/peaks.h"

#include <stdio.h>

#include "broker/node/node_internal.h"

enum { ARRIVAL_S = 7, MINUTE_S = 60 };

void peaks_open(const char *const *flags) {
    cluster_open(1, flags);
    cluster_start(2);
    cluster_pass_ms(2000);
}

void peaks_live(const struct peaks_load *load, unsigned seconds) {
    for (uint64_t end_ms = cluster_now_ms() + 1000ULL * seconds; cluster_now_ms() < end_ms;) {
        uint64_t next_ms = cluster_now_ms() + 1000;
        load->second();
        if (cluster_now_ms() < next_ms) cluster_pass_ms(next_ms - cluster_now_ms());
    }
}

unsigned peaks_topics_at(unsigned broker, const char *prefix, unsigned count) {
    unsigned found = 0;
    for (unsigned i = 0; i < count; i++) {
        char name[128];
        snprintf(name, sizeof(name), "%s%u", prefix, i);
        found += cluster_topic(broker, name) != NULL;
    }
    return found;
}

void peaks_expect_spread(const struct peaks_load *load) {
    unsigned running = 0, busy = 0, sum = 0, most = 0;
    char text[64] = "";
    for (unsigned i = 0, size = 0; i < CLUSTER_BROKERS_MAX; i++) {
        if (!cluster.brokers[i].is_serving) continue;
        unsigned units = load->units_at(i);
        running++;
        busy += units > 0;
        sum += units;
        if (units > most) most = units;
        size += (unsigned)snprintf(text + size, sizeof(text) - size, " %u", units);
    }
    cr_expect(busy + load->spared >= running && 2 * most * (running - load->spared) <= 3 * sum,
              "the brokers have%s", text);
}

static void grow(const struct peaks_load *load, unsigned from, unsigned to) {
    for (unsigned i = from; i < to; i++) {
        peaks_live(load, ARRIVAL_S);
        cluster_start(i);
    }
    peaks_live(load, MINUTE_S);
    peaks_expect_spread(load);
}

static uint64_t decisions_count(void) {
    uint64_t count = 0;
    for (unsigned i = 0; i < CLUSTER_BROKERS_MAX; i++) {
        const struct broker_load_counts counts =
            broker_load_manager_counts(broker_balance_manager(cluster.brokers[i].node->balance));
        count += counts.moved_bundles + counts.split_bundles;
    }
    return count;
}

void peaks_run(const struct peaks_load *load) {
    grow(load, 3, 5);
    for (unsigned i = 2; i < 5; i++) cluster_stop(i);
    grow(load, 2, 6);
    uint64_t before = decisions_count();
    peaks_live(load, 4 * MINUTE_S);
    cr_expect_eq(decisions_count(), before);
}
