#include "broker/records/recovery.h"

#include "runtime/json/json.h"

#define FORMAT "{s:I, s:I, s:I}"

void broker_recovery_encode(struct broker_recovery recovery, struct rt_buf *out) {
    json_t *object = json_pack(FORMAT, "timeMs", (json_int_t)recovery.time_ms, "firstLedger",
                               (json_int_t)recovery.first_ledger, "firstTransaction",
                               (json_int_t)recovery.first_txn);
    rt_json_print(object, out);
    json_decref(object);
}

static bool is_in_range(json_int_t number) {
    return number >= 0 && number < INT64_MAX / 2;
}

rt_err broker_recovery_decode(struct rt_bytes bytes, struct broker_recovery *recovery) {
    json_t *object = NULL;
    json_int_t time_ms = 0, first_ledger = 0, first_txn = 0;
    bool is_parsed = !rt_json_parse(bytes, &object, NULL) &&
                     !json_unpack(object, FORMAT, "timeMs", &time_ms, "firstLedger", &first_ledger,
                                  "firstTransaction", &first_txn);
    json_decref(object);
    if (!is_parsed || !is_in_range(time_ms) || first_ledger < 0 || !is_in_range(first_txn))
        return RT_ECORRUPT;
    *recovery = (struct broker_recovery){time_ms, first_ledger, first_txn};
    return RT_OK;
}
