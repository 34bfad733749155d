#include "broker/features/transactions/marker.h"

#include "broker/features/transactions/buffer.h"

void broker_txn_marker_encode(const struct broker_txn_id *id, bool commits, uint64_t now_ms,
                              struct rt_buf *entry) {
    const struct proto_pulsar_metadata metadata = {
        .producer_name = RT_BYTES_LITERAL("pulsar.txn.marker"),
        .sequence_id = UINT64_MAX,  // Pulsar writes -1
        .publish_time = now_ms,
        .marker_type = commits ? BROKER_TXN_COMMIT_MARKER : BROKER_TXN_ABORT_MARKER,
        .has_marker_type = true,
        .txnid_least_bits = id->least,
        .txnid_most_bits = id->most,
        .has_txnid_least_bits = true,
        .has_txnid_most_bits = true};
    struct rt_writer w = rt_writer_into(entry);
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
}
