#include "broker/storage/log/record_room.h"

#include "broker/storage/log/managed_internal.h"
#include "meta/client/size_limit.h"
#include "runtime/log.h"

enum { SMALL_GROWTH_MAX = 128 };  // bytes

unsigned managed_ledger_record_percent(const struct managed_ledger *ledger) {
    return ledger->record_percent;
}

static uint8_t percent_of(size_t size, size_t size_max) {
    return (uint8_t)(size >= size_max ? 100 : size * 100 / size_max);
}

static void percent_record(struct managed_ledger *ledger, uint8_t percent, size_t size_max) {
    enum { STEP = 10 };
    if (percent >= MANAGED_RECORD_LARGE_PERCENT && percent / STEP > ledger->record_percent / STEP)
        rt_log_warn("managed",
                    "the record of a topic is filling up, and gets no more ledgers from %d %% on "
                    "topic=%s percent=%u limit=%zu",
                    MANAGED_RECORD_FULL_PERCENT, ledger->name, percent, size_max);
    ledger->record_percent = percent;
}

static bool is_large_addition(const struct managed_draft *draft, size_t plain_size) {
    const struct managed_ledger *ledger = draft->owner;
    const struct proto_ml_info *former = &ledger->info->info;
    if (ledger->job == MANAGED_JOB_OPEN) return false;
    return draft->next.ledger_count > former->ledger_count ||
           plain_size > proto_pb_size(&proto_ml_info_message, former) + SMALL_GROWTH_MAX;
}

rt_err managed_draft_encode(const struct managed_draft *draft, struct rt_buf *stored) {
    struct managed_ledger *ledger = draft->owner;
    struct broker_record_codec codec = ledger->options.record;
    struct rt_writer w = rt_writer_into(stored);
    rt_buf_clear(stored);
    proto_pb_encode(&proto_ml_info_message, &draft->next, &w);
    if (ledger->is_non_persistent) return RT_OK;
    const size_t plain_size = stored->size;
    const size_t size_max =
        meta_records_size_max(ledger->context->records, rt_bytes_of(ledger->path));
    if (percent_of(plain_size, size_max) >= MANAGED_RECORD_LARGE_PERCENT) {
        if (!codec.compression) codec.compression = ledger->info->compression;
        if (!codec.compression) codec.compression = PROTO_ML_ZSTD;
        codec.size_min = 0;
    }
    broker_record_compress(stored, &codec, ledger->info->compression);
    broker_record_add_directory(&ledger->work->directory, stored);
    uint8_t percent = percent_of(stored->size, size_max);
    if (percent < percent_of(plain_size, BROKER_RECORD_PLAIN_MAX))
        percent = percent_of(plain_size, BROKER_RECORD_PLAIN_MAX);
    percent_record(ledger, percent, size_max);
    bool is_full = percent >= MANAGED_RECORD_FULL_PERCENT && is_large_addition(draft, plain_size);
    return is_full || plain_size > BROKER_RECORD_PLAIN_MAX ? RT_ETOOBIG : RT_OK;
}
