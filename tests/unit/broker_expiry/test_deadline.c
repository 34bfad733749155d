#include "broker/features/queues/expiry/deadline.h"
#include "tests/unit/broker_expiry/entries.h"

enum { NOW_MS = 5000 };

TestSuite(expiry_deadline, .fini = entries_fini);

static const struct broker_entry_facts *plain(const char *properties) {
    return single_make(properties, (struct proto_pulsar_metadata){0});
}

static const struct broker_entry_facts *delayed(const char *properties, int64_t at_ms) {
    return single_make(properties, (struct proto_pulsar_metadata){.deliver_at_time = at_ms,
                                                                  .has_deliver_at_time = true});
}

Test(expiry_deadline, the_earlier_absolute_time_counts) {
    cr_expect_eq(expiry_deadline(plain("a=b")), EXPIRY_NEVER);
    cr_expect_eq(expiry_deadline(plain("queue.expiresAt=70,JMSExpiration=80")), 70);
    cr_expect_eq(expiry_deadline(plain("queue.expiresAt=90,JMSExpiration=80")), 80);
    cr_expect_eq(expiry_deadline(plain("queue.expiresAt=0,JMSExpiration=0,queue.ttl=0")),
                 EXPIRY_NEVER);
}

Test(expiry_deadline, a_relative_time_counts_only_if_the_broker_has_not_converted_it) {
    cr_expect_eq(expiry_deadline(plain("queue.ttl=2s")), PUBLISH_MS + 2000);
    cr_expect_eq(expiry_deadline(plain("queue.ttl=2s,queue.expiresAt=7000")), 7000);
}

Test(expiry_deadline, a_new_message_gets_the_shorter_of_its_own_time_and_the_ceiling) {
    cr_expect_null(expiry_stamp_of(plain(""), NOW_MS, 0).property);
    cr_expect_eq(expiry_stamp_of(plain(""), NOW_MS, 30).deadline_ms, NOW_MS + 30);
    cr_expect_eq(expiry_stamp_of(plain("queue.ttl=20"), NOW_MS, 30).deadline_ms, NOW_MS + 20);
    cr_expect_eq(expiry_stamp_of(plain("queue.ttl=40"), NOW_MS, 30).deadline_ms, NOW_MS + 30);
    cr_expect_str_eq(expiry_stamp_of(plain("queue.expiresAt=5031"), NOW_MS, 30).property,
                     "queue.expiresAt");
}

Test(expiry_deadline, a_replicated_copy_keeps_its_deadline_and_a_dead_letter_gets_none) {
    cr_expect_null(
        expiry_stamp_of(plain("queue.ttl=30,queue.expiresAt=4000"), NOW_MS, 30).property);
    cr_expect_null(expiry_stamp_of(plain("queue.reason=expired"), NOW_MS, 30).property);
}

Test(expiry_deadline, a_replicated_copy_without_a_deadline_counts_from_its_publish_time) {
    struct broker_entry_facts copy = *plain("queue.ttl=30");
    copy.is_replicated = true;
    cr_expect_eq(expiry_stamp_of(&copy, NOW_MS, 0).deadline_ms, PUBLISH_MS + 30);
}

Test(expiry_deadline, the_time_of_a_replicated_copy_does_not_begin_again_at_its_arrival) {
    const char *const messages[] = {"queue.ttl=5", "queue.ttl=30", NULL};
    struct broker_entry_facts batch = *batch_make("", messages);
    batch.publish_ms = NOW_MS;  // the broker's time
    cr_expect_eq(expiry_deadline(&batch), NOW_MS + 30);
    batch.is_replicated = true;
    cr_expect_eq(expiry_deadline(&batch), PUBLISH_MS + 30);
    struct broker_entry_facts single = *plain("queue.ttl=30");
    single.publish_ms = NOW_MS;
    single.is_replicated = true;
    cr_expect_eq(expiry_deadline(&single), PUBLISH_MS + 30);
}

Test(expiry_deadline, the_time_begins_at_the_delivery_time_and_does_not_overflow) {
    cr_expect_eq(expiry_stamp_of(delayed("queue.ttl=1s", 9000), NOW_MS, 0).deadline_ms, 10000);
    cr_expect_eq(expiry_stamp_of(delayed("queue.ttl=1s", -1), NOW_MS, 0).deadline_ms, 6000);
    cr_expect_eq(expiry_stamp_of(delayed("queue.ttl=1s", INT64_MAX), NOW_MS, 0).deadline_ms,
                 UINT64_C(999999999999999999));
}

Test(expiry_deadline, a_wrong_value_is_named_and_counts_as_absent) {
    static const char *const wrong[] = {"queue.ttl=soon", "queue.ttl=-1",
                                        "queue.ttl=", "queue.expiresAt=1e3",
                                        "JMSExpiration=99999999999999999999"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        const struct expiry_stamp stamp = expiry_stamp_of(plain(wrong[i]), NOW_MS, 30);
        cr_expect(stamp.wrong && stamp.deadline_ms == NOW_MS + 30, "%s", wrong[i]);
        cr_expect_eq(expiry_deadline(plain(wrong[i])), EXPIRY_NEVER, "%s", wrong[i]);
    }
}

Test(expiry_deadline, a_batch_expires_with_its_last_message_whatever_its_outer_properties_say) {
    const char *const mortal[] = {"queue.expiresAt=10", "queue.ttl=5", "JMSExpiration=20", NULL};
    const char *const mixed[] = {"queue.expiresAt=10", "", NULL};
    cr_expect_eq(expiry_deadline(batch_make("queue.expiresAt=10", mortal)), PUBLISH_MS + 5);
    cr_expect_eq(expiry_deadline(batch_make("queue.expiresAt=10", mixed)), EXPIRY_NEVER);
    cr_expect_null(expiry_stamp_of(batch_make("queue.ttl=1", mixed), NOW_MS, 0).property);
    cr_expect_str_eq(expiry_stamp_of(batch_make("", mixed), NOW_MS, 30).property,
                     "queue.batchExpiresAt");
    cr_expect_eq(expiry_deadline(batch_make("queue.batchExpiresAt=77", mixed)), 77);
}
