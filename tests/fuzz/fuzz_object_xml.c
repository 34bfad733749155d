// The XML reader of object stores on arbitrary bytes: it ends, and gives no text that is longer
// than the input.
#include <assert.h>
#include <string.h>

#include "broker/storage/objects/xml.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_arena arena = {0};
    struct xml_reader reader = xml_reader_over(RT_BYTES(data, size), &arena);
    size_t leaves = 0;
    for (struct xml_leaf leaf; xml_next(&reader, &leaf); leaves++) {
        assert(leaf.name.size <= size);
        assert(strlen(leaf.text) <= size);
        assert(leaves < size);
    }
    assert(leaves > 0 || reader.failed);
    rt_arena_fini(&arena);
    return 0;
}
