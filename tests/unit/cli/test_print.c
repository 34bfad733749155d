// Output of `geminga bookie` for entries and ledgers.
#include <criterion/criterion.h>
#include <string.h>

#include "cli/bookie/entry_print.h"
#include "cli/bookie/ledger_print.h"

static const char *text_of(struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES("", 1));
    return (const char *)out->data;
}

// ENTRIES

enum { HEAD = 32 };

static size_t entry_make(uint8_t *out, const char *behind) {
    struct rt_writer w = rt_writer_over(out, 256);
    rt_write_be64(&w, 7);
    rt_write_be64(&w, 41);
    rt_write_be64(&w, 40);
    rt_write_be64(&w, 1000);
    rt_write_bytes(&w, rt_bytes_of(behind));
    return HEAD + strlen(behind);
}

Test(cli_print, an_entry_is_printed_as_fields_and_hex) {
    uint8_t entry[256];
    struct rt_buf out = {0};
    size_t size = entry_make(entry, "0123456789abcdef\n!");
    entry_print_text(RT_BYTES(entry, size), &out);
    cr_assert_str_eq(
        text_of(&out),
        "ledger=7 entry=41 lac=40 length=1000 stored_bytes=50\n"
        "  00000000  30 31 32 33 34 35 36 37 38 39 61 62 63 64 65 66  |0123456789abcdef|\n"
        "  00000010  0a 21                                            |.!|\n");
    rt_buf_fini(&out);
}

Test(cli_print, a_truncated_entry_is_printed_as_hex) {
    uint8_t entry[256];
    entry_make(entry, "");
    for (size_t size = 0; size < HEAD; size++) {
        struct rt_buf out = {0};
        entry_print_text(RT_BYTES(entry, size), &out);
        cr_assert_null(strstr(text_of(&out), "ledger="), "%zu", size);
        rt_buf_fini(&out);
    }
}

static const char *json_text_of(const json_t *json, struct rt_buf *out) {
    rt_buf_clear(out);
    rt_json_print(json, out);
    return text_of(out);
}

Test(cli_print, the_json_form_of_an_entry_contains_all_its_bytes) {
    uint8_t entry[256];
    json_t *json = json_object();
    struct rt_buf out = {0};
    entry_print_json(RT_BYTES(entry, entry_make(entry, "x")), json);
    const char *text = json_text_of(json, &out);
    cr_assert_not_null(strstr(text, "\"ledgerId\":7,\"entryId\":41,\"lastAddConfirmed\":40"));
    cr_assert_not_null(strstr(text, "\"storedBytes\":33,\"entry\":\"AAAAAAAAAAcAAAAAAAAAKQ"));
    rt_buf_fini(&out);
    json_decref(json);
}

// LEDGERS

static const struct rt_bytes bookies[] = {RT_BYTES_LITERAL("a:1"), RT_BYTES_LITERAL("b:1")};
static const struct proto_ledger_segment segments[] = {{0, bookies}, {100, bookies}};
static const struct proto_ledger_custom custom[] = {
    {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("pul\x01sar")}};
static const struct proto_ledger_metadata ledger = {.version = 3,
                                                    .ensemble_size = 2,
                                                    .write_quorum = 2,
                                                    .ack_quorum = 1,
                                                    .state = PROTO_LEDGER_CLOSED,
                                                    .length = 5000,
                                                    .last_entry = 120,
                                                    .segments = segments,
                                                    .segment_count = 2,
                                                    .has_password = true,
                                                    .digest = PROTO_DIGEST_CRC32C,
                                                    .password = RT_BYTES_LITERAL("secret"),
                                                    .custom = custom,
                                                    .custom_count = 1};

Test(cli_print, a_printed_ledger_shows_its_ensembles_and_hides_its_password) {
    struct rt_buf out = {0};
    ledger_print_text(9, &ledger, &out);
    const char *text = text_of(&out);
    cr_assert_not_null(strstr(text, "state           CLOSED\nlast entry      120\n"));
    cr_assert_not_null(strstr(text, "custom          application=pul\\x01sar\n"));
    cr_assert_not_null(strstr(text, "from entry 100  a:1 b:1\n"));
    cr_assert_null(strstr(text, "secret"));
    rt_buf_fini(&out);
}

Test(cli_print, the_json_form_of_a_ledger_has_all_its_metadata_but_no_password) {
    json_t *json = json_object();
    struct rt_buf out = {0};
    ledger_print_json(9, &ledger, json);
    cr_assert_str_eq(
        json_text_of(json, &out),
        "{\"ledgerId\":9,\"state\":\"CLOSED\",\"lastEntryId\":120,\"length\":5000,\"ensembleSize\":"
        "2,"
        "\"writeQuorumSize\":2,\"ackQuorumSize\":1,\"digestType\":\"CRC32C\","
        "\"metadataFormatVersion\":3,\"customMetadata\":{\"application\":\"pul\\u0001sar\"},"
        "\"ensembles\":{\"0\":[\"a:1\",\"b:1\"],\"100\":[\"a:1\",\"b:1\"]}}");
    rt_buf_fini(&out);
    json_decref(json);
}

// JSON

Test(cli_print, json_names_taken_from_data_are_escaped_and_not_truncated) {
    json_t *json = json_object();
    struct rt_buf out = {0};
    char name[301] = {0};
    memset(name, 'n', sizeof(name) - 1);
    zk_json_pair(json, RT_BYTES_LITERAL("a\"b\\\n"), RT_BYTES_LITERAL("1"));
    zk_json_pair(json, RT_BYTES_LITERAL("\xff\xc3\xa9\xc3"), RT_BYTES_LITERAL("\xff"));
    cr_assert_str_eq(json_text_of(json, &out),
                     "{\"a\\\"b\\\\\\n\":\"1\","
                     "\"\ufffd\xc3\xa9\ufffdBase64\":\"/w==\"}");
    json_object_clear(json);
    zk_json_pair(json, rt_bytes_of(name), RT_BYTES_LITERAL("\xff"));
    cr_assert_not_null(strstr(json_text_of(json, &out), "nnnBase64\":"));
    cr_assert_gt(out.size, 300);
    rt_buf_fini(&out);
    json_decref(json);
}
