// Compares the runtime's JSON with jansson's own parser and printer.
#ifndef GEMINGA_TESTS_FUZZ_JSON_ORACLE_H
#define GEMINGA_TESTS_FUZZ_JSON_ORACLE_H

#include <assert.h>
#include <jansson.h>
#include <string.h>

#include "runtime/json/json.h"
#include "runtime/json/load.h"

static inline int oracle_append(const char *text, size_t size, void *out) {
    rt_buf_append(out, RT_BYTES(text, size));
    return 0;
}

// Asserts that both give the same error, or values that are printed alike. Returns whether the text
// is valid.
static inline bool oracle_json_compare(struct rt_bytes text, size_t flags) {
    json_error_t expected_error, error;
    json_t *expected =
        json_loadb(text.size ? (const char *)text.data : "", text.size, flags, &expected_error);
    json_t *value = rt_json_load(text, flags, &error);
    assert(!value == !expected);
    if (!value) {
        assert(strcmp(error.text, expected_error.text) == 0);
        assert(json_error_code(&error) == json_error_code(&expected_error));
        assert(error.line == expected_error.line && error.column == expected_error.column);
        return false;
    }
    struct rt_buf expected_text = {0}, printed = {0};
    json_dump_callback(expected, oracle_append, &expected_text, JSON_COMPACT | JSON_ENCODE_ANY);
    rt_json_print(value, &printed);
    assert(json_equal(value, expected));
    assert(rt_bytes_equal(rt_buf_bytes(&printed), rt_buf_bytes(&expected_text)));
    rt_buf_fini(&expected_text);
    rt_buf_fini(&printed);
    json_decref(expected);
    json_decref(value);
    return true;
}

#endif
