#include "broker/listeners/kafka/shares/acknowledgements.h"

enum { GAP, ACCEPT, RELEASE, REJECT, RENEW, TYPES };
enum { SETTLEMENTS_MAX = 10000 };  // a partition has no more locks

static const enum broker_lease_verdict verdicts[TYPES] = {[GAP] = BROKER_LEASE_FINISH,
                                                          [ACCEPT] = BROKER_LEASE_FINISH,
                                                          [RELEASE] = BROKER_LEASE_RELEASE,
                                                          [REJECT] = BROKER_LEASE_FINISH,
                                                          [RENEW] = BROKER_LEASE_RENEW};

// A batch has one type for all its offsets, or one for each.
static int16_t batch_read(const struct proto_kafka_acknowledgement_batch *batch,
                          int16_t renew_error, struct rt_buf *settlements) {
    size_t count = batch->acknowledge_types_count;
    if (count != 1 && count != (uint64_t)(batch->last_offset - batch->first_offset) + 1)
        return PROTO_KAFKA_INVALID_REQUEST;
    for (size_t i = 0; i < count; i++) {
        uint8_t type = (uint8_t)batch->acknowledge_types[i];
        if (type >= TYPES) return PROTO_KAFKA_INVALID_REQUEST;
        if (type == RENEW && renew_error) return renew_error;
        int64_t first = batch->first_offset + (int64_t)i;
        const struct broker_lease_settlement item = {first, count == 1 ? batch->last_offset : first,
                                                     verdicts[type]};
        if (settlements->size / sizeof(item) == SETTLEMENTS_MAX)
            return PROTO_KAFKA_INVALID_RECORD_STATE;
        rt_buf_append(settlements, RT_BYTES(&item, sizeof(item)));
    }
    return 0;
}

int16_t kafka_share_acks_read(const struct proto_kafka_share_partition *partition,
                              int16_t renew_error, struct rt_buf *settlements) {
    int64_t last = -1;
    for (size_t i = 0; i < partition->acknowledgement_batches_count; i++) {
        const struct proto_kafka_acknowledgement_batch *batch =
            &partition->acknowledgement_batches[i];
        if (batch->first_offset <= last || batch->last_offset < batch->first_offset)
            return PROTO_KAFKA_INVALID_REQUEST;
        last = batch->last_offset;
        int16_t error = batch_read(batch, renew_error, settlements);
        if (error) return error;
    }
    return 0;
}
