// Batches are rewritten byte for byte as Apache's broker 4.2 does.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "broker/features/compaction/messages.h"
#include "runtime/codec.h"
#include "runtime/mem.h"

// A batch of the messages a=A1, b=B1, N without a key, a=A2.
static const char whole[] =
    "0e0127ebb0990000000b0a017010001801482858040000000512016118024131000000051201621802423100000002"
    "18014e0000000512016118024132";
static const char without_key[] =
    "0e019ddcae5e000000110a01701000180148265804f80101f8010300000004180020010000000512016218024231"
    "00000004180020010000000512016118024132";
static const char with_keyless[] =
    "0e01068171db000000140a01701000180148255804f80101f80102f8010300000004180020010000000512016218"
    "0242310000000218014e0000000512016118024132";

static struct rt_buf bytes_of(const char *hex) {
    struct rt_buf bytes = {0};
    for (size_t i = 0; hex[i]; i += 2) {
        const char digits[] = {hex[i], hex[i + 1], '\0'};
        uint8_t byte = (uint8_t)strtoul(digits, NULL, 16);
        rt_buf_append(&bytes, RT_BYTES(&byte, 1));
    }
    return bytes;
}

static void check_rewritten(const bool *kept, const char *expected) {
    struct rt_buf entry = bytes_of(whole), wanted = bytes_of(expected), out = {0};
    struct broker_entry_messages messages = {0};
    cr_assert_eq(broker_entry_messages_read(&messages, rt_buf_bytes(&entry)), RT_OK);
    cr_assert_eq(messages.form, BROKER_ENTRY_BATCH);
    cr_assert_eq(broker_entry_messages_write(&messages, kept, &out), RT_OK);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&out), rt_buf_bytes(&wanted)));
    broker_entry_messages_fini(&messages);
    rt_buf_fini(&entry);
    rt_buf_fini(&wanted);
    rt_buf_fini(&out);
}

Test(broker_messages, a_batch_keeps_the_indexes_of_its_messages) {
    check_rewritten((const bool[]){false, true, false, true}, without_key);
    check_rewritten((const bool[]){false, true, true, true}, with_keyless);
}

Test(broker_messages, a_rewritten_batch_is_read_again) {
    struct rt_buf entry = bytes_of(without_key);
    struct broker_entry_messages messages = {0};
    uint64_t words[BROKER_REMAINING_WORDS];
    cr_assert_eq(broker_entry_messages_read(&messages, rt_buf_bytes(&entry)), RT_OK);
    cr_assert_eq(messages.count, 4);
    cr_expect(messages.items[0].is_removed && messages.items[2].is_removed);
    cr_expect(rt_bytes_equal(messages.items[1].key, RT_BYTES_LITERAL("b")));
    cr_expect(!messages.items[3].is_removed && !messages.items[3].is_empty);
    cr_expect_eq(broker_remaining_messages(messages.parts.metadata, words), 1);
    cr_expect_eq(words[0], 0xa);
    broker_entry_messages_fini(&messages);
    rt_buf_fini(&entry);
}

// Pulsar's clients compress a message without a batch as a whole.
Test(broker_messages, the_value_of_a_compressed_message_is_read) {
    static const char text[] = "rows of a table, rows of a table, rows of a table";
    struct rt_buf entry = bytes_of("0000000e0a01701001180132016b40034831");  // ZSTD, 49 bytes
    struct broker_entry_messages messages = {0};
    struct rt_bytes value;
    uint8_t packed[256];
    size_t size = rt_codec_compress(RT_CODEC_ZSTD, rt_bytes_of(text), packed, sizeof(packed));
    rt_buf_append(&entry, RT_BYTES(packed, size));
    cr_assert_eq(broker_entry_messages_read(&messages, rt_buf_bytes(&entry)), RT_OK);
    cr_assert_eq(messages.form, BROKER_ENTRY_SINGLE);
    cr_expect(broker_entry_value(&messages, &messages.items[0], &value));
    cr_expect(rt_bytes_equal(value, rt_bytes_of(text)));
    broker_entry_messages_fini(&messages);
    rt_buf_fini(&entry);
}

Test(broker_messages, each_truncation_is_refused_or_kept_whole) {
    struct rt_buf entry = bytes_of(whole);
    struct broker_entry_messages messages = {0};
    for (size_t size = 0; size < entry.size; size++) {
        uint8_t *cut = rt_alloc(size + 1);
        memcpy(cut, entry.data, size);
        rt_err err = broker_entry_messages_read(&messages, RT_BYTES(cut, size));
        cr_expect(err == RT_EPROTO || messages.form == BROKER_ENTRY_OPAQUE, "%zu", size);
        rt_free(cut);
    }
    broker_entry_messages_fini(&messages);
    rt_buf_fini(&entry);
}

// Brokers store whatever metadata a producer sends. Here the publish time is missing.
Test(broker_messages, a_batch_with_incomplete_metadata_is_not_rewritten) {
    struct rt_buf entry = bytes_of("000000090a0170100048285804"), out = {0};
    struct rt_buf members = bytes_of(whole + 2 * 21);
    struct broker_entry_messages messages = {0};
    rt_buf_append(&entry, rt_buf_bytes(&members));
    cr_assert_eq(broker_entry_messages_read(&messages, rt_buf_bytes(&entry)), RT_OK);
    cr_assert_eq(messages.form, BROKER_ENTRY_BATCH);
    const bool kept[] = {false, true, false, true};
    cr_expect_eq(broker_entry_messages_write(&messages, kept, &out), RT_EPROTO);
    cr_expect_eq(out.size, 0);
    broker_entry_messages_fini(&messages);
    rt_buf_fini(&members);
    rt_buf_fini(&entry);
}

// The metadata say that there are a million messages.
Test(broker_messages, a_small_entry_takes_little_memory) {
    struct rt_buf entry = bytes_of("0000000d0a01701000180148285880804000000000");
    struct broker_entry_messages messages = {0};
    cr_assert_eq(broker_entry_messages_read(&messages, rt_buf_bytes(&entry)), RT_OK);
    cr_expect_eq(messages.form, BROKER_ENTRY_OPAQUE);
    cr_expect_leq(messages.arena.used_bytes, 1000);
    broker_entry_messages_fini(&messages);
    rt_buf_fini(&entry);
}

Test(broker_messages, an_entry_of_a_compacted_ledger_is_as_apache_writes_it) {
    struct rt_buf head = bytes_of("0000000f0807100318ffffffffffffffffff0100000041"), out = {0};
    struct rt_buf entry = bytes_of(without_key);
    const struct proto_ml_position position = {7, 3};
    struct proto_ml_position found;
    struct rt_bytes message;
    broker_compacted_encode(position, -1, rt_buf_bytes(&entry), &out);
    cr_expect(rt_bytes_starts_with(rt_buf_bytes(&out), rt_buf_bytes(&head)));
    cr_assert_eq(broker_compacted_decode(rt_buf_bytes(&out), &found, &message), RT_OK);
    cr_expect(found.ledger == 7 && found.entry == 3);
    cr_expect(rt_bytes_equal(message, rt_buf_bytes(&entry)));
    for (size_t size = 0; size < out.size; size++)
        cr_expect_eq(broker_compacted_decode(RT_BYTES(out.data, size), &found, &message),
                     RT_ECORRUPT, "%zu", size);
    rt_buf_fini(&head);
    rt_buf_fini(&out);
    rt_buf_fini(&entry);
}
