// Compares Base64 with a model that works bit by bit. Texts of up to 200 digits pass through the
// vector code, and their ends through the portable code.
#include <criterion/criterion.h>
#include <string.h>

#include "runtime/random.h"
#include "runtime/text/base64.h"

enum { ROUNDS = 20000, BYTES_MAX = 150 };

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static void model_encode(struct rt_bytes bytes, struct rt_buf *out) {
    for (size_t first = 0; first < 8 * bytes.size; first += 6) {
        size_t value = 0;
        for (size_t bit = first; bit < first + 6; bit++)
            value = 2 * value + (bit < 8 * bytes.size && bytes.data[bit / 8] >> (7 - bit % 8) & 1);
        rt_buf_append(out, RT_BYTES(alphabet + value, 1));
    }
    while (out->size % 4) rt_buf_append(out, RT_BYTES_LITERAL("="));
}

static bool model_decode(struct rt_bytes text, struct rt_buf *out) {
    unsigned bits = 0, count = 0, padding = 0;
    for (size_t i = 0; i < text.size; i++) {
        const int c = text.data[i] == '-' ? '+' : text.data[i] == '_' ? '/' : text.data[i];
        if (c && strchr(" \t\r\n", c)) continue;
        if (c == '=' && ++padding <= 2) continue;
        const char *digit = c ? strchr(alphabet, c) : NULL;
        if (!digit || padding) return false;
        bits = (bits << 6 | (unsigned)(digit - alphabet)) & 0xffff;
        count += 6;
        if (count < 8) continue;
        count -= 8;
        const uint8_t byte = (uint8_t)(bits >> count);
        rt_buf_append(out, RT_BYTES(&byte, 1));
    }
    return count != 6;
}

// Returns whether the text is valid.
static bool decoding_compare(struct rt_bytes text) {
    struct rt_buf expected = {0}, decoded = {0};
    const bool is_valid = model_decode(text, &expected);
    if (!is_valid) rt_buf_clear(&expected);
    if (rt_base64_decode(text, &decoded) != (is_valid ? RT_OK : RT_EINVAL) ||
        !rt_bytes_equal(rt_buf_bytes(&decoded), rt_buf_bytes(&expected)))
        cr_assert_fail("%.*s", (int)text.size, (const char *)text.data);
    rt_buf_fini(&expected);
    rt_buf_fini(&decoded);
    return is_valid;
}

Test(runtime_base64, random_bytes_and_damaged_texts_match_the_model) {
    static const char special[] = " \t\r\n=-_";
    struct rt_random random;
    size_t refused = 0;
    rt_random_seed(&random, 1);
    for (size_t round = 0; round < ROUNDS; round++) {
        uint8_t memory[BYTES_MAX];
        struct rt_buf expected = {0}, text = {0};
        const struct rt_bytes bytes = RT_BYTES(memory, 1 + round % BYTES_MAX);
        rt_random_fill(&random, memory, bytes.size);
        model_encode(bytes, &expected);
        rt_base64_encode(bytes, false, &text);
        if (!rt_bytes_equal(rt_buf_bytes(&text), rt_buf_bytes(&expected)))
            cr_assert_fail("round %zu", round);
        for (uint64_t left = rt_random_below(&random, 4); left--;)
            text.data[rt_random_below(&random, text.size)] =
                (uint8_t)special[rt_random_below(&random, sizeof(special))];
        refused += !decoding_compare(rt_buf_bytes(&text));
        rt_buf_fini(&expected);
        rt_buf_fini(&text);
    }
    cr_expect(refused > ROUNDS / 10 && refused < ROUNDS - ROUNDS / 10);
}

Test(runtime_base64, each_byte_at_each_position_matches_the_model) {
    uint8_t text[44];
    size_t accepted = 0;
    for (size_t i = 0; i < 256 * sizeof(text); i++) {
        memset(text, 'x', sizeof(text));
        text[i / 256] = (uint8_t)i;
        accepted += decoding_compare(RT_BYTES(text, sizeof(text)));
    }
    // 66 digits and 4 kinds of white space anywhere, and padding at the end.
    cr_expect_eq(accepted, 70 * sizeof(text) + 1);
}
