// The metadata of a Pulsar standalone, which keeps them in RocksDB. A key is a path; parents need
// not exist.
//
// VALUE (big-endian)
//   OFFSET  SIZE  FIELD
//        0     4  size of the header, 41; later versions may add fields
//        4     4  version of the format, 1
//        8     8  version of the node
//       16     8  number of the process that wrote it
//       24    16  times of creation and last change, ms since 1970
//       40     1  1: ephemeral
//        *     *  data
#ifndef GEMINGA_PROTO_PULSAR_STANDALONE_RECORD_H
#define GEMINGA_PROTO_PULSAR_STANDALONE_RECORD_H

#include "runtime/bytes.h"

// Keys with this prefix are not paths.
#define PROTO_STANDALONE_OWN_PREFIX "__metadata_"
// The value (8 bytes) is the number of the next sequential node. All parents share it.
#define PROTO_STANDALONE_COUNTER_KEY PROTO_STANDALONE_OWN_PREFIX "sequentialId_key"

struct proto_standalone_record {
    int64_t version, owner, created_ms, modified_ms;
    bool is_ephemeral;
    struct rt_bytes data;
};

// The record borrows from the value. Fails with RT_ECORRUPT if the value is not a record.
rt_err proto_standalone_record_decode(struct rt_bytes value,
                                      struct proto_standalone_record *record);

#endif
