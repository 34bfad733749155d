// The stored form of a message, and its expiry.
#include "broker/listeners/mqtt/core/message.h"
#include "tests/unit/mqtt/spelling.h"

static struct mqtt_message message;

static bool is_read(struct rt_bytes bytes) {
    struct rt_reader r = rt_reader_over(bytes);
    mqtt_message_read(&r, &message);
    return rt_reader_done(&r);
}

static bool is_written_as(const char *bytes) {
    uint8_t room[64];
    struct rt_writer w = rt_writer_over(room, sizeof(room));
    mqtt_message_write(&w, &message);
    return w.written == mqtt_message_size(&message) && is_spelled(RT_BYTES(room, w.written), bytes);
}

Test(mqtt_message, golden_bytes_make_a_round_trip_and_no_truncation_does) {
    const char *golden = "3e e807 05 01'a' 020101 01'c' 01'r' 02'hi'";
    cr_assert(is_read(spelled(golden)) && is_written_as(golden));
    cr_expect(message.qos == 2 && message.retain && message.expires);
    cr_expect(message.published_ms == 1000 && message.expiry_s == 5);
    cr_expect(is_spelled(message.client, "'c'") && is_spelled(message.payload, "'hi'"));
    for (struct rt_bytes bytes = spelled(golden); bytes.size--;) cr_expect_not(is_read(bytes));
}

Test(mqtt_message, an_extension_is_skipped_and_another_layout_refused) {
    cr_expect(is_read(spelled("41 00 01'a' 03'new' 02'hi'")) &&
              is_written_as("01 00 01'a' 02'hi'"));
    cr_expect_not(is_read(spelled("81 00 01'a' 00")));
    cr_expect_not(is_read(spelled("03 00 01'a' 00")));
}

Test(mqtt_message, the_origin_is_kept_in_the_extension) {
    cr_expect(is_read(spelled("41 00 01'a' 05 01 02'up' 07 02'hi'")) &&
              is_spelled(message.origin, "'up'") &&
              is_written_as("41 00 01'a' 04 01 02'up' 02'hi'"));
}

Test(mqtt_message, a_retained_copy_has_only_fields_that_release_0_3_writes_again) {
    const char *golden = "25 00 01'a' 01'c' 09 00 06 01 02'up' 03 07 'r' 02'hi'";
    cr_expect(is_read(spelled("65 00 01'a' 01'c' 01'r' 06 01 02'up' 03 07 02'hi'")) &&
              is_written_as(golden));
    cr_assert(is_read(spelled(golden)) && is_written_as(golden));
    cr_expect(is_spelled(message.origin, "'up'") && is_spelled(message.role, "'r'"));
    cr_expect_eq(message.will_since_ms, 7);
}

Test(mqtt_message, a_role_cannot_replace_the_origin) {
    cr_assert(is_read(spelled("25 00 01'a' 00 0a 00 03 01 01'u' 00 03 01 01'x' 00")));
    cr_expect(is_spelled(message.origin, "'u'"));
}

Test(mqtt_message, only_properties_that_are_forwarded_stay_in_their_order) {
    const struct proto_mqtt_content content = {.qos = 1};
    struct rt_buf scratch = {0};
    message = mqtt_message_of(&content, spelled("230001 0101 090000 0200000007"), &scratch);
    cr_expect(is_spelled(message.properties, "0101 090000") && !scratch.data);
    cr_expect(message.expires && message.expiry_s == 7);
    message = mqtt_message_of(&content, spelled("2600000001'b' 230001 2600000001'a'"), &scratch);
    cr_expect(is_spelled(message.properties, "2600000001'b' 2600000001'a'") && !message.expires);
    rt_buf_fini(&scratch);
}

Test(mqtt_message, the_interval_counts_from_the_publish_time) {
    message = (struct mqtt_message){.published_ms = 5000, .expiry_s = 2, .expires = true};
    cr_expect_eq(mqtt_message_remaining_s(&message, 1), 2);
    cr_expect_eq(mqtt_message_remaining_s(&message, 6999), 1);
    cr_expect_eq(mqtt_message_remaining_s(&message, 9000), 0);
    cr_expect(!mqtt_message_has_expired(&message, 6999) &&
              mqtt_message_has_expired(&message, 7000));
    message.expiry_s = 0;
    cr_expect_eq(mqtt_message_deadline_ms(&message), 6000);
    message.published_ms = UINT64_MAX - 1;
    cr_expect_not(mqtt_message_has_expired(&message, 9000));
    message.published_ms = 0;
    cr_expect_not(mqtt_message_has_expired(&message, 9000));
}
