// Verifies the files of a store: reads every record, and computes the totals again.
//
// The key-value store has checksums for its blocks, but checks them only when it reads a block. It
// also opens without an error if its own list of files was cut. The digest reveals both.
#include <inttypes.h>

#include "meta/server/tree/node_record.h"
#include "meta/server/tree/state_digest.h"
#include "meta/server/tree/store_internal.h"
#include "runtime/digest/crc32c.h"

struct sums {
    uint64_t digest;
    uint64_t rows[META_COLUMNS];      // found in each column
    uint64_t expected[META_COLUMNS];  // of the columns that follow from the znodes
    uint64_t far_data;                // checksums in the column "data", less those in the znodes
};

static rt_err node_add_to_sums(struct sums *sums, struct rt_bytes key, struct rt_bytes value) {
    struct meta_node_record record;
    if (key.size <= META_NODE_KEY_PATH || meta_node_record_decode(value, &record))
        return RT_ECORRUPT;
    const struct meta_znode *node = &record.node;
    struct rt_bytes path = rt_bytes_skip(key, META_NODE_KEY_PATH);
    uint32_t crc = record.data_is_elsewhere ? record.data_crc : rt_crc32c(0, node->data);
    sums->digest +=
        meta_znode_digest(meta_path_digest(path), node, meta_payload_digest(record.data_size, crc),
                          meta_payload_digest(node->acl.size, rt_crc32c(0, node->acl)));
    sums->expected[META_COLUMN_EPHEMERALS] += node->kind == META_EPHEMERAL;
    sums->expected[META_COLUMN_REAPABLE] += node->kind == META_CONTAINER || node->kind == META_TTL;
    if (record.data_is_elsewhere) sums->far_data -= meta_hash_bytes(crc, key);
    return RT_OK;
}

static rt_err row_add_to_sums(struct sums *sums, unsigned column, struct rt_bytes key,
                              struct rt_bytes value) {
    struct meta_session session;
    sums->rows[column]++;
    if (column == META_COLUMN_NODES) return node_add_to_sums(sums, key, value);
    if (column == META_COLUMN_DATA) sums->far_data += meta_hash_bytes(rt_crc32c(0, value), key);
    if (column != META_COLUMN_SESSIONS) return RT_OK;
    if (meta_session_decode(key, value, &session)) return RT_ECORRUPT;
    sums->digest += meta_session_digest(&session);
    return RT_OK;
}

static rt_err column_add_to_sums(struct rt_kv *kv, unsigned column, struct sums *sums) {
    struct rt_kv_iter *iter = rt_kv_iter_new(kv, NULL, column);
    rt_err err = RT_OK;
    for (rt_kv_iter_first(iter); !err && rt_kv_iter_valid(iter); rt_kv_iter_next(iter))
        err = row_add_to_sums(sums, column, rt_kv_iter_key(iter), rt_kv_iter_value(iter));
    if (!err) err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    return err;
}

rt_err meta_kv_verify_now(struct rt_kv *kv, const struct meta_store_totals *totals,
                          struct rt_why *why) {
    struct sums sums = {0};
    for (unsigned column = 0; column < META_COLUMNS; column++) {
        rt_err err = column_add_to_sums(kv, column, &sums);
        if (err) return rt_why_set(why, err, "cannot read all records: %s", rt_err_text(err));
    }
    bool fits = sums.digest == totals->digest && sums.far_data == 0 &&
                sums.rows[META_COLUMN_EPHEMERALS] == sums.expected[META_COLUMN_EPHEMERALS] &&
                sums.rows[META_COLUMN_REAPABLE] == sums.expected[META_COLUMN_REAPABLE];
    if (fits) return RT_OK;
    return rt_why_set(why, RT_ECORRUPT,
                      "its %" PRIu64 " znodes do not match the digest of the %" PRIu64
                      " znodes after entry %" PRIu64,
                      sums.rows[META_COLUMN_NODES], totals->nodes, totals->applied.index);
}

rt_err meta_store_verify_now(struct meta_store *store, struct rt_why *why) {
    return meta_kv_verify_now(store->kv, &store->totals, why);
}
