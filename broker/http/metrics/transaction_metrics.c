#include "broker/http/metrics/transaction_metrics.h"

#include <inttypes.h>
#include <stdio.h>

void admin_txn_count(const struct txn_coordinators *coordinators, struct admin_txn_counts *counts) {
    if (!coordinators) return;
    const struct txn_participant_counts own = txn_coordinators_participants(coordinators);
    counts->is_enabled = true;
    counts->participants.committed += own.committed;
    counts->participants.aborted += own.aborted;
    counts->participants.commit_failures += own.commit_failures;
    counts->participants.abort_failures += own.abort_failures;
    counts->participants.pending += own.pending;
    for (const struct txn_seat *seat = txn_coordinators_first(coordinators); seat;
         seat = seat->hh.next) {
        if (!seat->is_open || seat->coordinator.state != TXN_COORDINATOR_READY) continue;
        counts->items = rt_realloc(counts->items, (counts->count + 1) * sizeof(counts->items[0]));
        counts->items[counts->count++] =
            (struct admin_txn_coordinator){.id = seat->id,
                                           .active = HASH_COUNT(seat->coordinator.table.items),
                                           .appended = seat->coordinator.log.appended,
                                           .counts = seat->coordinator.counts};
    }
}

void admin_txn_free(struct admin_txn_counts *counts) {
    rt_free(counts->items);
    counts->items = NULL;
}

static void metric_header_print(struct rt_buf *out, const char *name, const char *help,
                                bool is_counter) {
    rt_buf_print(out, "# HELP pulsar_txn_%s %s\n# TYPE pulsar_txn_%s %s\n", name, help, name,
                 is_counter ? "counter" : "gauge");
}

static void latencies_print(const struct admin_txn_counts *counts, const char *labels,
                            struct rt_buf *out) {
    for (unsigned i = 0; i < TXN_LATENCIES; i++) {
        char name[64] = "execution_latency_le_overflow";
        if (i < TXN_LATENCIES - 1)
            snprintf(name, sizeof(name), "execution_latency_le_%" PRIu64, txn_latencies_ms[i]);
        metric_header_print(out, name,
                            "Transactions by the milliseconds from their start to their end", true);
        for (size_t k = 0; k < counts->count; k++)
            rt_buf_print(out, "pulsar_txn_%s{%s,coordinator_id=\"%" PRIu64 "\"} %" PRIu64 "\n",
                         name, labels, counts->items[k].id, counts->items[k].counts.latencies[i]);
    }
}

static void coordinators_print(const struct admin_txn_counts *counts, const char *labels,
                               struct rt_buf *out) {
    static const struct {
        const char *name, *help;
        size_t offset;
        bool is_counter;
    } rows[] = {
#define AT(member) offsetof(struct admin_txn_coordinator, member)
        {"active_count", "Open transactions", AT(active), false},
        {"created_total", "Transactions that have begun", AT(counts.created), true},
        {"committed_total", "Committed transactions", AT(counts.committed), true},
        {"aborted_total", "Aborted transactions", AT(counts.aborted), true},
        {"timeout_total", "Transactions that were aborted because of their time-out",
         AT(counts.timed_out), true},
        {"append_log_total", "Records added to the coordinator's log", AT(appended), true},
#undef AT
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        metric_header_print(out, rows[i].name, rows[i].help, rows[i].is_counter);
        for (size_t k = 0; k < counts->count; k++) {
            const char *item = (const char *)&counts->items[k];
            rt_buf_print(out, "pulsar_txn_%s{%s,coordinator_id=\"%" PRIu64 "\"} %" PRIu64 "\n",
                         rows[i].name, labels, counts->items[k].id,
                         *(const uint64_t *)(const void *)(item + rows[i].offset));
        }
    }
}

void admin_txn_print(const struct admin_txn_counts *counts, const char *labels,
                     struct rt_buf *out) {
    const struct {
        const char *name, *help;
        uint64_t value;
        bool is_counter;
    } rows[] = {
        {"tb_client_commit_failed_total", "Failed requests to commit on a topic or subscription",
         counts->participants.commit_failures, true},
        {"tb_client_abort_failed_total", "Failed requests to abort on a topic or subscription",
         counts->participants.abort_failures, true},
        {"tb_client_pending_requests",
         "Topics and subscriptions that have not confirmed the end of a transaction",
         counts->participants.pending, false},
    };
    if (!counts->is_enabled) return;
    coordinators_print(counts, labels, out);
    latencies_print(counts, labels, out);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        metric_header_print(out, rows[i].name, rows[i].help, rows[i].is_counter);
        rt_buf_print(out, "pulsar_txn_%s{%s} %" PRIu64 "\n", rows[i].name, labels, rows[i].value);
    }
}
