#include "broker/http/metrics/offload_metrics.h"

#include <inttypes.h>

void admin_offload_count(const struct broker_topics *topics, struct offload_counts *counts) {
    const struct offload_storage *storage = topics->storage->context.offload;
    if (!storage) return;
    const struct offload_counts *own = &storage->counts;
    counts->uploaded_bytes += own->uploaded_bytes;
    counts->uploads += own->uploads;
    counts->upload_errors += own->upload_errors;
    counts->write_errors += own->write_errors;
    counts->read_bytes += storage->cache.read_bytes;
    counts->read_errors += own->read_errors;
    counts->deleted += own->deleted;
    counts->delete_errors += own->delete_errors;
    counts->deferred += own->deferred;
}

void admin_offload_print(const struct offload_counts *counts, const char *labels,
                         struct rt_buf *out) {
    const struct {
        const char *name, *help, *label;
        uint64_t value;
    } rows[] = {
        {"offload_error_total", "Ledgers that could not be offloaded", "", counts->upload_errors},
        {"write_storage_error_total", "Errors of the object storage during uploads", "",
         counts->write_errors},
        {"read_offload_error_total", "Reads of offloaded ledgers that failed", "",
         counts->read_errors},
        {"read_bytes_total", "Bytes read from object storage", "", counts->read_bytes},
        {"offload_ledgers_total", "Ledgers that were offloaded", "", counts->uploads},
        {"offload_bytes_total", "Bytes that were offloaded", "", counts->uploaded_bytes},
        {"delete_offload_ops_total", "Deletions of offloaded ledgers", ",status=\"succeed\"",
         counts->deleted},
        {"delete_offload_ops_total", NULL, ",status=\"failed\"", counts->delete_errors},
        {"delete_offload_ops_total", NULL, ",status=\"deferred\"", counts->deferred},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].help)
            rt_buf_print(
                out, "# HELP brk_ledgeroffloader_%s %s\n# TYPE brk_ledgeroffloader_%s counter\n",
                rows[i].name, rows[i].help, rows[i].name);
        rt_buf_print(out, "brk_ledgeroffloader_%s{%s%s} %" PRIu64 "\n", rows[i].name, labels,
                     rows[i].label, rows[i].value);
    }
}
