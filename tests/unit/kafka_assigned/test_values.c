// Values of group configs, and acknowledgements.
#include <criterion/criterion.h>

#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/listeners/kafka/shares/acknowledgements.h"

enum { INVALID = -100 };

static int64_t parsed(enum kafka_group_setting setting, const char *text) {
    struct rt_why why;
    int64_t value;
    return kafka_group_setting_parse(setting, rt_bytes_of(text), &value, &why) ? INVALID : value;
}

Test(kafka_group_configs, values_are_parsed_whole) {
    cr_assert_eq(parsed(KAFKA_SHARE_START, "Earliest"), KAFKA_SHARE_START_EARLIEST);
    cr_assert_eq(parsed(KAFKA_SHARE_START, "by_duration:P1DT2H3M4.5S"), 93784500);
    cr_assert_eq(parsed(KAFKA_SHARE_LOCK_MS, "1000"), 1000);
    cr_assert_eq(parsed(KAFKA_SHARE_READS_COMMITTED, "read_committed"), 1);
    const char *const wrong[] = {"",
                                 "latest2",
                                 "by_duration:P",
                                 "by_duration:P1DT",
                                 "by_duration:P1M",
                                 "by_duration:PT-1S",
                                 "999",
                                 "1000x",
                                 "99999999999999999999"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        cr_assert_eq(parsed(KAFKA_SHARE_START, wrong[i]), INVALID, "%s", wrong[i]);
        cr_assert_eq(parsed(KAFKA_SHARE_LOCK_MS, wrong[i]), INVALID, "%s", wrong[i]);
    }
}

// The batch follows one that accepts the offsets 0 to 4.
static bool is_valid(int64_t first, int64_t last, const char *types) {
    int8_t accept = 1, copy[4];
    memcpy(copy, types, strlen(types));
    struct proto_kafka_acknowledgement_batch batches[] = {{0, 4, &accept, 1},
                                                          {first, last, copy, strlen(types)}};
    struct rt_buf out = {0};
    int16_t error = kafka_share_acks_read(&(struct proto_kafka_share_partition){0, batches, 2},
                                          PROTO_KAFKA_INVALID_REQUEST, &out);
    rt_buf_fini(&out);
    return !error;
}

Test(kafka_share_acks, batches_ascend_and_have_known_types) {
    cr_assert(is_valid(5, 7, "\1\2\3") && is_valid(9, INT64_MAX, "\2"));
    cr_assert(!is_valid(4, 7, "\1") && !is_valid(7, 6, "\1"));
    cr_assert(!is_valid(5, 7, "") && !is_valid(5, 7, "\1\2"));
    cr_assert(!is_valid(5, 5, "\4") && !is_valid(5, 5, "\5") && !is_valid(5, 5, "\377"));
}
