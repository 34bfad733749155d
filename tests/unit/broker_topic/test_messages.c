// The single messages of an entry, their properties, and changed copies of entries.
#include <criterion/criterion.h>

#include "broker/topic/entry.h"
#include "broker/topic/messages.h"
#include "broker/topic/property_inline.h"
#include "runtime/codec.h"
#include "tests/lib/batches.h"
#include "tests/lib/pulsar_formats.h"

#define TEXT(text) RT_BYTES_LITERAL(text)

// Two messages, of which the first has a colour, and the second an ordering key and a sequence id.
static struct rt_buf batch_of(enum rt_codec codec) {
    const struct proto_pulsar_property colour = {TEXT("colour"), TEXT("red")};
    struct rt_buf plain = {0};
    test_batch_add(
        &plain, (struct proto_pulsar_single_metadata){.properties = &colour, .properties_count = 1},
        TEXT("one"));
    test_batch_add(&plain,
                   (struct proto_pulsar_single_metadata){.ordering_key = TEXT("o"),
                                                         .has_ordering_key = true,
                                                         .sequence_id = 77,
                                                         .has_sequence_id = true},
                   TEXT("two"));
    struct rt_buf entry = test_entry_make(
        (struct proto_pulsar_metadata){.sequence_id = 40,
                                       .compression = (enum proto_pulsar_compression)codec},
        2, rt_buf_bytes(&plain));
    rt_buf_fini(&plain);
    return entry;
}

static bool has(struct broker_properties properties, const char *name, const char *expected) {
    struct rt_bytes value;
    return broker_property_find(properties, rt_bytes_of(name), &value) &&
           (!expected || rt_bytes_equal(value, rt_bytes_of(expected)));
}

Test(broker_entry_messages, each_message_of_a_batch_has_its_own_properties_with_any_codec) {
    struct broker_entry_messages messages = {0};
    for (int codec = 0; codec < RT_CODEC_COUNT; codec++) {
        struct rt_buf entry = batch_of((enum rt_codec)codec);
        cr_assert_eq(broker_entry_messages_read(&messages, rt_buf_bytes(&entry)), RT_OK);
        cr_assert(messages.form == BROKER_ENTRY_BATCH && messages.count == 2);
        const struct broker_entry_message *one = &messages.items[0], *two = &messages.items[1];
        cr_expect(has(one->properties, "colour", "red") && !has(two->properties, "colour", NULL));
        cr_expect(one->sequence == 40 && two->sequence == 77);
        cr_expect(!one->has_ordering_key && rt_bytes_equal(two->ordering_key, TEXT("o")));
        cr_expect(rt_bytes_equal(two->value, TEXT("two")));
        rt_buf_fini(&entry);
    }
    broker_entry_messages_fini(&messages);
}

Test(broker_entry_messages, a_batch_beyond_a_limit_is_opaque_and_not_expanded) {
    struct rt_buf entry = batch_of(RT_CODEC_ZSTD);
    struct broker_entry_messages limited[] = {{.plain_max = 10}, {.count_max = 1}};
    for (size_t i = 0; i < 2; i++) {
        cr_assert_eq(broker_entry_messages_read(&limited[i], rt_buf_bytes(&entry)), RT_OK);
        cr_expect(limited[i].form == BROKER_ENTRY_OPAQUE && !limited[i].plain.capacity);
        broker_entry_messages_fini(&limited[i]);
    }
    rt_buf_fini(&entry);
}

Test(broker_entry_messages, an_edit_replaces_properties_and_keeps_the_rest) {
    const struct proto_pulsar_property old[] = {
        {TEXT("a"), TEXT("1")}, {TEXT("b"), TEXT("2")}, {TEXT("c"), TEXT("3")}};
    const struct proto_pulsar_property added[] = {{TEXT("a"), TEXT("new")}, {TEXT("d"), TEXT("")}};
    struct rt_buf entry = {0}, out = {0};
    struct rt_buf sent =
        test_entry_make((struct proto_pulsar_metadata){.sequence_id = 40,
                                                       .properties = old,
                                                       .properties_count = 3,
                                                       .partition_key = TEXT("k"),
                                                       .has_partition_key = true,
                                                       .deliver_at_time = 9,
                                                       .has_deliver_at_time = true},
                        0, TEXT("value"));
    struct rt_writer w = rt_writer_into(&entry);
    test_broker_metadata_encode(
        &(struct proto_pulsar_broker_metadata){.broker_timestamp = 5, .has_broker_timestamp = true},
        &w);
    rt_buf_append(&entry, rt_buf_bytes(&sent));
    const struct broker_entry_edit edit = {.added = added,
                                           .added_count = 2,
                                           .removed = &TEXT("b"),
                                           .removed_count = 1,
                                           .dropped_fields =
                                               BROKER_METADATA_BIT(PROTO_METADATA_DELIVER_AT_TIME)};
    struct broker_entry_facts facts;
    cr_assert_eq(broker_entry_facts(rt_buf_bytes(&entry), &facts), RT_OK);
    cr_assert_eq(broker_entry_edit(&facts.parts, &edit, &out), RT_OK);

    cr_assert_eq(broker_entry_facts(rt_buf_bytes(&out), &facts), RT_OK);
    cr_expect(facts.parts.has_checksum && proto_pulsar_entry_is_intact(&facts.parts));
    cr_expect(facts.publish_ms == 5 && !facts.deliver_at_ms && facts.sequence == 40);
    cr_expect(rt_bytes_equal(facts.partition_key, TEXT("k")));
    cr_expect(rt_bytes_equal(facts.parts.payload, TEXT("value")));
    const struct proto_pulsar_property expected[] = {added[0], added[1], old[2]};
    struct broker_properties rest = broker_entry_properties(&facts.parts);
    struct proto_pulsar_property found;
    for (size_t i = 0; i < 3; i++) {
        cr_assert(broker_property_next(&rest, &found));
        cr_expect(rt_bytes_equal(found.key, expected[i].key));
        cr_expect(rt_bytes_equal(found.value, expected[i].value));
    }
    cr_expect(!broker_property_next(&rest, &found));
    rt_buf_fini(&sent);
    rt_buf_fini(&entry);
    rt_buf_fini(&out);
}

static bool is_same_range(struct rt_bytes a, struct rt_bytes b) {
    return a.data == b.data && a.size == b.size;
}

// Returns whether the short cut has taken the property.
static bool short_cut_check(struct rt_bytes encoded) {
    struct proto_pulsar_property quick = {0}, full = broker_property_decode(encoded);
    if (!broker_property_decode_short(encoded, &quick)) return false;
    cr_assert(is_same_range(quick.key, full.key) && is_same_range(quick.value, full.value));
    return true;
}

Test(broker_entry_messages, the_short_cut_for_properties_agrees_with_the_decoder) {
    static const uint8_t letters[131] = "\x12\x01\x0a\x02";
    static const size_t sizes[] = {0, 1, 5, 127, 128, 130};
    for (size_t i = 0; i < 36; i++) {
        size_t key_size = sizes[i / 6], value_size = sizes[i % 6];
        struct rt_buf pair = {0};
        struct rt_writer w = rt_writer_into(&pair);
        broker_field_write_bytes(&w, BROKER_PAIR_KEY, RT_BYTES(letters, key_size));
        broker_field_write_bytes(&w, BROKER_PAIR_VALUE, RT_BYTES(letters, value_size));
        cr_expect_eq(short_cut_check(rt_buf_bytes(&pair)), key_size < 128 && value_size < 128);
        for (size_t size = 0; size < pair.size; size++)
            cr_expect(!short_cut_check(RT_BYTES(pair.data, size)));
        for (unsigned byte = 0; byte < 256; byte++) {
            pair.data[1] = (uint8_t)byte;
            (void)short_cut_check(rt_buf_bytes(&pair));
        }
        rt_buf_fini(&pair);
    }
    cr_expect(!short_cut_check(TEXT("\x12\x01v\x0a\x01k")));
    cr_expect(!short_cut_check(TEXT("\x0a\x01k\x12\x01v\x12\x01w")));
}

Test(broker_entry_messages, metadata_that_cannot_be_decoded_are_not_edited) {
    const struct proto_pulsar_entry parts = {.metadata = TEXT("\x0a\x7f")};
    struct rt_buf out = {0};
    cr_expect_eq(broker_entry_edit(&parts, &(struct broker_entry_edit){0}, &out), RT_EPROTO);
    cr_expect_eq(out.size, 0);
}
