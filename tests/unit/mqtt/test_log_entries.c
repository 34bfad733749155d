#include <criterion/criterion.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "broker/listeners/mqtt/log/entries.h"

#define RECORD "\x85\x07\x02xy"
#define HEAD_AND_MESSAGES "\x01\x03\xac\x02\x03mmm"

Test(mqtt_log_entries, have_their_golden_bytes) {
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    struct mqtt_entry entry = {true, true, 300, .messages = RT_BYTES_LITERAL("mmm")};
    mqtt_entry_write(&w, &entry);
    mqtt_record_write(&w, &(struct mqtt_record){5, 7, true, RT_BYTES_LITERAL("xy")});
    cr_assert(rt_bytes_equal(rt_buf_bytes(&out), RT_BYTES_LITERAL(HEAD_AND_MESSAGES RECORD)));
    entry = (struct mqtt_entry){0};
    cr_assert_eq(mqtt_entry_decode(rt_buf_bytes(&out), &entry), RT_OK);
    cr_assert(entry.is_first && entry.is_last && entry.checkpoint == 300);
    struct rt_reader r = rt_reader_over(entry.records);
    const struct mqtt_record record = mqtt_record_read(&r);
    cr_assert(rt_reader_done(&r) && record.part == 5 && record.type == 7 && record.is_image);
    rt_buf_fini(&out);
}

Test(mqtt_log_entries, are_refused_if_they_are_short_or_of_another_version) {
    struct mqtt_entry entry;
    for (size_t size = 0; size < strlen(HEAD_AND_MESSAGES); size++)
        cr_assert_eq(mqtt_entry_decode(RT_BYTES(HEAD_AND_MESSAGES, size), &entry), RT_ECORRUPT);
    for (size_t size = 0; size < strlen(RECORD); size++) {
        struct rt_reader r = rt_reader_over(RT_BYTES(RECORD, size));
        (void)mqtt_record_read(&r);
        cr_assert(rt_reader_failed(&r));
    }
    cr_assert_eq(mqtt_entry_decode(RT_BYTES_LITERAL("\1\1\0\0 not full"), &entry), RT_ECORRUPT);
    cr_assert_eq(mqtt_entry_decode(RT_BYTES_LITERAL("\2\3\0\0"), &entry), RT_EUNSUPPORTED);
}

Test(mqtt_placement, never_changes_and_spreads_numbered_names) {
    unsigned counts[16] = {0};
    struct rt_buf name = {0};
    cr_assert_eq(mqtt_placement(RT_BYTES_LITERAL("1234"), RT_BYTES_LITERAL("56789")), 0xf0071c4a);
    for (unsigned i = 0; i < 16000; i++) {
        rt_buf_clear(&name);
        rt_buf_print(&name, "device-%u", i);
        counts[mqtt_placement(RT_BYTES_LITERAL("public/default"), rt_buf_bytes(&name)) % 16]++;
    }
    for (unsigned i = 0; i < 16; i++) cr_assert(counts[i] > 900 && counts[i] < 1100);
    rt_buf_fini(&name);
}
