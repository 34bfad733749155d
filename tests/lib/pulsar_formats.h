// Writes broker entry metadata, and records of the metadata store of Pulsar's standalone.
#ifndef GEMINGA_TESTS_LIB_PULSAR_FORMATS_H
#define GEMINGA_TESTS_LIB_PULSAR_FORMATS_H

#include "proto/pulsar/pulsar.h"
#include "proto/pulsar/standalone_record.h"

static inline void test_broker_metadata_encode(const struct proto_pulsar_broker_metadata *metadata,
                                               struct rt_writer *w) {
    rt_write_be16(w, 0x0e02);  // the magic number
    rt_write_be32(w, (uint32_t)proto_pb_size(&proto_pulsar_broker_metadata_message, metadata));
    proto_pb_encode(&proto_pulsar_broker_metadata_message, metadata, w);
}

static inline void test_standalone_record_encode(const struct proto_standalone_record *record,
                                                 struct rt_writer *w) {
    rt_write_be32(w, 41);  // the size of the header
    rt_write_be32(w, 1);   // the format
    rt_write_be64(w, (uint64_t)record->version);
    rt_write_be64(w, (uint64_t)record->owner);
    rt_write_be64(w, (uint64_t)record->created_ms);
    rt_write_be64(w, (uint64_t)record->modified_ms);
    rt_write_u8(w, record->is_ephemeral);
    rt_write_bytes(w, record->data);
}

#endif
