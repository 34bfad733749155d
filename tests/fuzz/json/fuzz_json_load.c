// The runtime's JSON on arbitrary bytes. As a document, they give what jansson gives. As a string,
// they are printed as valid JSON.
#include <assert.h>

#include "runtime/json/strings.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/json/oracle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct rt_bytes text = RT_BYTES(data, size);
    struct rt_buf printed = {0};
    oracle_json_compare(text, JSON_DECODE_ANY);
    oracle_json_compare(text, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES);
    rt_json_print_string(text, &printed);
    json_t *expected = rt_json_text(text);
    json_t *string = json_loadb((const char *)printed.data, printed.size,
                                JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    assert(json_equal(string, expected));
    json_decref(expected);
    json_decref(string);
    rt_buf_fini(&printed);
    return 0;
}
