#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/json/size.h"
#include "runtime/json/strings.h"
#include "runtime/random.h"
#include "tests/fuzz/json/oracle.h"

#define PICK(random, list) \
    rt_bytes_of((list)[rt_random_below(random, sizeof(list) / sizeof(*(list)))])

static void string_add(struct rt_random *random, struct rt_buf *out) {
    static const char *const valid[] = {"a",
                                        "0",
                                        "#",
                                        ":",
                                        ",",
                                        "[",
                                        " ",
                                        "\x7f",
                                        "é",
                                        "€",
                                        "😀",
                                        "\\\"",
                                        "\\\\",
                                        "\\/",
                                        "\\b",
                                        "\\f",
                                        "\\n",
                                        "\\r",
                                        "\\t",
                                        "\\u0023",
                                        "\\u001F",
                                        "\\u20aC",
                                        "\\ud83d\\ude00",
                                        "seventeen letters"};
    static const char *const doubtful[] = {
        "\\u0000", "\\ud83d", "\\ude00", "\\ud83d\\u0041", "\\u12",    "\\x",          "\\",
        "\n",      "\x1f",    "\xff",    "\xc3",           "\xc0\x80", "\xed\xa0\x80", "\""};
    rt_buf_append(out, RT_BYTES_LITERAL("\""));
    for (uint64_t left = rt_random_below(random, rt_random_chance(random, 500000) ? 3 : 20);
         left--;)
        rt_buf_append(out, rt_random_chance(random, 10000) ? PICK(random, doubtful)
                                                           : PICK(random, valid));
    rt_buf_append(out, RT_BYTES_LITERAL("\""));
}

static void value_add(struct rt_random *random, unsigned depth, struct rt_buf *out) {
    static const char *const scalars[] = {"null", "true", "false", "0", "-9223372036854775808",
                                          "1.5",  "1e300"};
    static const char *const colons[] = {":", " : ", "\r\n\t:"};
    const uint64_t kind = rt_random_below(random, depth < 3 ? 5 : 3);
    const bool is_object = kind == 3;
    if (kind == 0) return rt_buf_append(out, PICK(random, scalars));
    if (kind < 3) return string_add(random, out);
    rt_buf_append(out, rt_bytes_of(is_object ? "{" : "["));
    for (uint64_t left = rt_random_below(random, 6); left--;) {
        if (is_object) {
            string_add(random, out);
            rt_buf_append(out, PICK(random, colons));
        }
        value_add(random, depth + 1, out);
        if (left) rt_buf_append(out, RT_BYTES_LITERAL(","));
    }
    rt_buf_append(out, rt_bytes_of(is_object ? "}" : "]"));
}

// An object like that of a message. Some values are rare, or invalid.
static void flat_add(struct rt_random *random, unsigned depth, struct rt_buf *out) {
    static const char *const names[] = {
        "\"a\":", "\"b\": ", " \"key\" :", "\"\":",  "\"é\":",      "\"payload\":",
        "\"c\":", "\"d\":",  "\"e\":",     "\"f\":", "\"\\u0061\":"};
    static const char *const usual[] = {"true", "false", "0", "7 ", "999999999999999999"};
    static const char *const unusual[] = {"01",
                                          "-1",
                                          "1.0",
                                          "1e2",
                                          "1e999",
                                          "-",
                                          "1.",
                                          "9223372036854775807",
                                          "9223372036854775808",
                                          "1 2",
                                          "tru",
                                          "truer",
                                          "null",
                                          "[]",
                                          "",
                                          "1,",
                                          "1}"};
    rt_buf_append(out, RT_BYTES_LITERAL("{"));
    for (uint64_t left = rt_random_below(random, 5); left--;) {
        const uint64_t kind = rt_random_below(random, 20);
        rt_buf_append(out, PICK(random, names));
        if (kind == 0)
            rt_buf_append(out, PICK(random, unusual));
        else if (kind < 4 && depth < 2)
            flat_add(random, depth + 1, out);
        else if (kind < 10)
            rt_buf_append(out, PICK(random, usual));
        else
            string_add(random, out);
        if (left) rt_buf_append(out, RT_BYTES_LITERAL(","));
    }
    rt_buf_append(out, RT_BYTES_LITERAL("}\n"));
}

static size_t values_count_bytewise(struct rt_bytes text) {
    size_t values = 1;
    bool is_quoted = false;
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        if (c == '"') is_quoted = !is_quoted;
        if (is_quoted)
            i += c == '\\';
        else
            values += c == ',' || c == '[' || c == '{';
    }
    return values;
}

Test(runtime_json, random_documents_give_the_values_and_errors_of_jansson) {
    enum { ROUNDS = 40000 };
    struct rt_random random;
    struct rt_buf text = {0};
    size_t valid = 0;
    rt_random_seed(&random, 1);
    for (size_t round = 0; round < ROUNDS; round++) {
        rt_buf_clear(&text);
        (round % 2 ? value_add : flat_add)(&random, 0, &text);
        if (round % 5 == 0)
            rt_random_fill(&random, text.data + rt_random_below(&random, text.size), 1);
        if (round % 17 == 0) text.size = rt_random_below(&random, text.size);
        const struct rt_bytes bytes = rt_buf_bytes(&text);
        valid += oracle_json_compare(bytes, JSON_DECODE_ANY);
        oracle_json_compare(bytes, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES);
        if (rt_json_count_values(bytes) != values_count_bytewise(bytes))
            cr_assert_fail("round %zu", round);
    }
    cr_expect(valid > ROUNDS / 4 && valid < ROUNDS - ROUNDS / 8, "%zu", valid);
    rt_buf_fini(&text);
}

static size_t allocated;

static void *counting_malloc(size_t size) {
    allocated += size;
    return malloc(size);
}

// Jansson's lexer would collect the string in a buffer that doubles, and then copy it.
Test(runtime_json, a_long_string_bypasses_the_lexer) {
    enum { SIZE = 50000 };
    json_set_alloc_funcs(counting_malloc, free);
    struct rt_buf text = {0};
    json_t *value = NULL;
    rt_buf_print(&text, "{\"a\":[-1.5,null,{}],\"payload\":\"\\n%*s\"}", SIZE - 1, "");
    cr_assert_eq(rt_json_parse_content(rt_buf_bytes(&text), &value, NULL), RT_OK);
    cr_expect_eq(json_string_length(json_object_get(value, "payload")), SIZE);
    cr_expect_lt(allocated, SIZE + 2000);
    json_decref(value);
    rt_buf_fini(&text);
}

Test(runtime_json, deep_documents_have_the_limit_of_jansson) {
    static const size_t depths[] = {32, 33, 34, 2048, 2049, 100000};
    for (size_t i = 0; i < sizeof(depths) / sizeof(*depths); i++) {
        struct rt_buf text = {0};
        for (size_t at = 0; at < 2 * depths[i]; at++)
            rt_buf_append(&text, rt_bytes_of(at < depths[i] ? "[" : "]"));
        cr_expect_eq(oracle_json_compare(rt_buf_bytes(&text), 0), depths[i] <= 2048);
        rt_buf_fini(&text);
    }
}

Test(runtime_json, only_the_invalid_bytes_of_a_text_are_replaced) {
    const struct rt_bytes text = RT_BYTES_LITERAL("é\xff\"\xe2\x82");
    struct rt_buf printed = {0};
    json_t *string = rt_json_text(text);
    cr_expect_str_eq(json_string_value(string), "é\ufffd\"\ufffd\ufffd");
    rt_json_print_string(text, &printed);
    cr_expect(
        rt_bytes_equal(rt_buf_bytes(&printed), RT_BYTES_LITERAL("\"é\ufffd\\\"\ufffd\ufffd\"")));
    json_decref(string);
    rt_buf_fini(&printed);
}
