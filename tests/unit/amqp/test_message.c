// The message, its deaths and its entry.
#include <criterion/criterion.h>

#include "broker/listeners/amqp/core/deaths.h"
#include "broker/listeners/amqp/core/entries.h"
#include "proto/amqp/tables.h"
#include "runtime/text/base64.h"

#define B RT_BYTES_LITERAL
#define CC "\2CCA\0\0\0\7VS\0\0\0\1c"
#define BCC "\3BCCA\0\0\0\6S\0\0\0\1b"

static struct rt_slab_pool *pool;
static struct amqp_converter converter;
static struct proto_amqp_error error;
static struct rt_buf scratch;
static const struct amqp_message *message;

static void message_replace(const struct amqp_message *next) {
    amqp_message_drop(message);
    message = next;
}

static void set_up(void) {
    pool = converter.pool = rt_slab_pool_new(0);
}

static void tear_down(void) {
    message_replace(NULL);
    cr_expect_eq(rt_slab_pool_stats(pool).in_use_bytes, 0);
    amqp_converter_fini(&converter);
    rt_slab_pool_free(pool);
}

TestSuite(amqp_message, .init = set_up, .fini = tear_down);

static bool publish(struct rt_bytes headers, const char *expiration) {
    const struct proto_amqp_properties properties = {
        .flags = PROTO_AMQP_HAS_HEADERS | PROTO_AMQP_HAS_USER_ID |
                 (expiration ? PROTO_AMQP_HAS_EXPIRATION : 0),
        .headers = headers,
        .user_id = B("u"),
        .expiration = rt_bytes_of(expiration ? expiration : "")};
    struct amqp_publication publication = {B("x"), B("k"), &properties,
                                           rt_slice_copy(pool, NULL, B("body")), 1000};
    message_replace(amqp_message_from_publish(pool, &publication, &error));
    rt_slice_drop(&publication.body);
    return message != NULL;
}

// Each death is one second later than the one before.
static void die(const char *queue, enum amqp_death_reason reason, const char *key) {
    const struct amqp_death death = {
        reason,      rt_bytes_of(queue),           B("dlx"),       rt_bytes_of(key ? key : ""),
        key != NULL, message->published_ms + 1000, RT_BYTES("", 0)};
    message_replace(amqp_message_dead_letter(pool, message, &death));
}

static bool has_keys(const char *joined) {
    struct amqp_key_walk walk = amqp_message_keys(message);
    rt_buf_clear(&scratch);
    for (struct rt_bytes key; amqp_message_next_key(&walk, &key);) rt_buf_append(&scratch, key);
    return rt_bytes_equal(rt_buf_bytes(&scratch), rt_bytes_of(joined));
}

static struct proto_amqp_properties delivered(uint32_t count) {
    struct proto_amqp_properties properties;
    const struct rt_bytes bytes = amqp_message_delivery_properties(message, count, &scratch);
    cr_assert_eq(proto_amqp_properties_decode(bytes, &properties), RT_OK);
    return properties;
}

static struct proto_amqp_value field(struct rt_bytes table, const char *name) {
    struct proto_amqp_value value;
    cr_assert(proto_amqp_table_find(table, rt_bytes_of(name), &value), "no %s", name);
    return value;
}

Test(amqp_message, bcc_routes_but_is_not_delivered) {
    cr_assert(publish(B(BCC CC), NULL));
    cr_expect(has_keys("kcb"));
    cr_expect(rt_bytes_equal(delivered(0).headers, B(CC)));
    cr_expect_not(publish(B("\2CCS\0\0\0\0"), NULL));
    cr_expect_eq(error.code, PROTO_AMQP_PRECONDITION_FAILED);
}

Test(amqp_message, an_expiration_is_a_number_of_at_most_ten_years) {
    static const char *const wrong[] = {"",   "-1",           "1.5",
                                        " 1", "315360000001", "18446744073709551617"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_expect_not(publish(B(""), wrong[i]), "%s", wrong[i]);
    cr_expect(publish(B(""), "315360000000") && message->expiration_ms == AMQP_EXPIRATION_MS_MAX);
    cr_expect(publish(B(""), "0") && message->expiration_ms == 0);
    cr_expect(publish(B(""), NULL) && message->expiration_ms == AMQP_NO_EXPIRATION);
}

Test(amqp_message, a_compact_message_takes_only_its_footprint) {
    publish(B(CC), NULL);
    message_replace(amqp_message_hold(message));
    cr_expect_gt(rt_slab_pool_stats(pool).in_use_bytes, RT_SLAB_1K);
    message_replace(amqp_message_compact(pool, message));
    cr_expect_eq(rt_slab_pool_stats(pool).in_use_bytes, amqp_message_footprint(message));
    cr_expect(rt_bytes_equal(rt_slice_bytes(message->body), B("body")));
}

Test(amqp_message, a_link_carries_the_whole_message_and_no_part_of_it) {
    struct rt_writer w = rt_writer_into(&scratch);
    publish(B(BCC), NULL);
    die("q", AMQP_DEATH_MAXLEN, NULL);
    amqp_message_write_head(&w, message);
    cr_expect_eq(scratch.size, amqp_message_head_size(message));
    rt_write_bytes(&w, rt_slice_bytes(message->body));
    for (size_t size = 0; size <= scratch.size; size++) {
        struct rt_reader r = rt_reader_over(RT_BYTES(scratch.data, size));
        message_replace(amqp_message_read(pool, &r, NULL));
        cr_assert_eq(message != NULL, size == scratch.size);
    }
    cr_expect(has_keys("kb") && amqp_message_would_cycle(message, B("q")));
    cr_expect_eq(message->published_ms, 2000);
}

// DEATHS

Test(amqp_message, a_repeated_death_is_counted_and_moves_to_the_front) {
    publish(B(CC BCC "\7x-deathV"), "50");
    die("work", AMQP_DEATH_REJECTED, NULL);
    cr_expect(has_keys("kcb") && message->expiration_ms == AMQP_NO_EXPIRATION);
    die("wait", AMQP_DEATH_EXPIRED, "again");
    cr_expect(has_keys("again"));
    die("work", AMQP_DEATH_REJECTED, NULL);

    const struct rt_bytes headers = delivered(3).headers;
    struct rt_reader deaths = rt_reader_over(field(headers, "x-death").bytes);
    struct proto_amqp_value work, wait;
    cr_assert(proto_amqp_array_next(&deaths, &work) && proto_amqp_array_next(&deaths, &wait));
    cr_expect(rt_reader_done(&deaths));
    cr_expect(field(work.bytes, "count").integer == 2 && field(work.bytes, "time").integer == 2);
    cr_expect(rt_bytes_equal(field(work.bytes, "routing-keys").bytes, B("S\0\0\0\1kS\0\0\0\1c")));
    cr_expect(rt_bytes_equal(field(work.bytes, "original-expiration").bytes, B("50")));
    cr_expect(rt_bytes_equal(field(wait.bytes, "reason").bytes, B("expired")));
    cr_expect(rt_bytes_equal(field(headers, "x-first-death-exchange").bytes, B("x")));
    cr_expect(rt_bytes_equal(field(headers, "x-last-death-exchange").bytes, B("dlx")));
    cr_expect(has_keys("again") && field(headers, "CC").bytes.size);
    cr_expect_eq(field(headers, "x-delivery-count").integer, 3);
}

Test(amqp_message, only_a_circle_without_a_rejection_is_a_cycle) {
    publish(B(""), NULL);
    for (unsigned round = 0; round < 3; round++) {
        die("work", AMQP_DEATH_REJECTED, NULL);
        cr_expect_not(amqp_message_would_cycle(message, B("wait")));
        die("wait", AMQP_DEATH_EXPIRED, NULL);
        cr_expect_not(amqp_message_would_cycle(message, B("work")));
    }
    die("work", AMQP_DEATH_MAXLEN, NULL);
    cr_expect(amqp_message_would_cycle(message, B("wait")));
    cr_expect_not(amqp_message_would_cycle(message, B("other")));
}

// ENTRIES

// Takes the entry. Returns its metadata as Pulsar's decoder reads them.
static struct proto_pulsar_metadata entry_read(struct rt_slice entry) {
    static struct rt_arena arena;
    struct proto_pulsar_entry parts;
    struct proto_pulsar_metadata metadata;
    cr_assert_eq(proto_pulsar_entry_decode(rt_slice_bytes(entry), &parts), RT_OK);
    cr_assert_eq(proto_pb_decode(&proto_pulsar_metadata_message, parts.metadata, &arena, &metadata),
                 RT_OK);
    message_replace(amqp_message_from_entry(&converter, entry, &parts, B("queue")));
    rt_slice_drop(&entry);
    return metadata;
}

static struct rt_slice entry_by(const char *producer) {
    const struct amqp_entry_options options = {
        .producer_name = rt_bytes_of(producer), .sequence_id = 300, .publish_time_ms = 9000};
    return amqp_message_to_entry(&converter, message, &options);
}

Test(amqp_message, the_stored_envelope_has_its_golden_bytes) {
    publish(B(BCC), "5");
    die("q", AMQP_DEATH_EXPIRED, NULL);
    const struct proto_pulsar_metadata metadata = entry_read(entry_by(AMQP_PRODUCER_PREFIX));
    cr_assert(message && metadata.properties_count == 2);
    cr_expect(rt_bytes_equal(metadata.properties[1].key, B("amqp.header")));
    cr_assert_eq(rt_base64_decode(metadata.properties[1].value, &scratch), RT_OK);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&scratch),
                             B("\1\3dlx\1k\10\x20\x10\0\0\0\0\1u\6S\0\0\0\1b"
                               "\36\0\1\1q\1x\1\1q\1x\1\1q\1x\1\2\1\65\0\0\0\6S\0\0\0\1k")));
    cr_expect(metadata.sequence_id == 300 && rt_bytes_equal(metadata.partition_key, B("k")));
    cr_expect(message->published_ms == 9000 && has_keys("kb") && delivered(0).user_id.size);
}

Test(amqp_message, only_harmless_text_becomes_a_property) {
    const struct rt_bytes headers = B("\1nb\7\11queue.ttlb\1\13amqp.headerb\1\1rx\0\0\0\1\xFF" CC);
    publish(headers, NULL);
    const struct proto_pulsar_metadata metadata = entry_read(entry_by(AMQP_PRODUCER_PREFIX));
    cr_assert_eq(metadata.properties_count, 4);
    cr_expect(rt_bytes_equal(metadata.properties[2].key, B("r.base64")));
    cr_expect(rt_bytes_equal(metadata.properties[2].value, B("/w==")));
    cr_expect(rt_bytes_equal(metadata.properties[1].value, B("7")));
    cr_expect(rt_bytes_equal(message->headers, headers));
}

Test(amqp_message, many_headers_survive_but_are_not_all_properties) {
    for (int i = 0; i < 5000; i++) proto_amqp_put_integer(&scratch, "n", i);
    publish(rt_buf_bytes(&scratch), NULL);
    cr_expect_eq(entry_read(entry_by(AMQP_PRODUCER_PREFIX)).properties_count, 258);
    cr_expect(rt_bytes_equal(message->headers, rt_buf_bytes(&scratch)));
}

Test(amqp_message, another_producer_cannot_name_a_user) {
    publish(B(CC), NULL);
    entry_read(entry_by("application"));
    cr_expect_eq(delivered(0).flags, PROTO_AMQP_HAS_HEADERS);
}

static void foreign_entry_read(struct proto_pulsar_metadata metadata, struct rt_bytes payload) {
    struct rt_writer w = rt_writer_into(&scratch);
    rt_buf_clear(&scratch);
    proto_pulsar_entry_encode(&metadata, B("body"), &w);
    rt_write_bytes(&w, payload);
    entry_read(rt_slice_copy(pool, NULL, rt_buf_bytes(&scratch)));
}

Test(amqp_message, a_message_of_pulsar_gets_its_properties_as_headers) {
    const struct proto_pulsar_property properties[] = {{B("colour"), B("red")},
                                                       {B("amqp.reply-to"), B("back")},
                                                       {B("queue.priority"), B("4")},
                                                       {B("amqp.header"), B("AQF4")}};
    foreign_entry_read(
        (struct proto_pulsar_metadata){.properties = properties, .properties_count = 4}, B("body"));
    cr_assert(message && !message->exchange.size && has_keys("queue") && message->priority == 4);
    cr_expect(rt_bytes_equal(field(message->headers, "colour").bytes, B("red")));
    cr_expect(rt_bytes_equal(delivered(0).reply_to, B("back")));
    cr_expect_eq(delivered(0).delivery_mode, PROTO_AMQP_PERSISTENT);
}

Test(amqp_message, batches_and_damaged_entries_are_left_to_the_decoder) {
    foreign_entry_read((struct proto_pulsar_metadata){.num_messages_in_batch = 1,
                                                      .has_num_messages_in_batch = true},
                       B("body"));
    cr_expect_null(message);
    foreign_entry_read((struct proto_pulsar_metadata){.sequence_id = 1}, B("bodx"));
    cr_expect_null(message);
}
