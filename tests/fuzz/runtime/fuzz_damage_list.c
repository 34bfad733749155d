// Lists of damage reports. A list that was printed parses to the same text, and merging the same
// lines twice changes nothing.
#include <assert.h>

#include "runtime/damage/damage.h"
#include "runtime/mem.h"
#include "tests/fuzz/fuzz.h"

enum { INPUT_MAX = 4096 };  // too short to overflow the table of runs

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_bytes input = RT_BYTES(data, size < INPUT_MAX ? size : INPUT_MAX);
    struct rt_damage_list *list = RT_NEW(struct rt_damage_list);
    struct rt_buf first = {0}, second = {0};
    rt_damage_list_parse(list, input);
    rt_damage_list_merge(list, input);
    assert(!rt_damage_list_merge(list, input));
    rt_damage_list_print(list, &first);
    rt_damage_list_parse(list, rt_buf_bytes(&first));
    rt_damage_list_print(list, &second);
    assert(rt_bytes_equal(rt_buf_bytes(&first), rt_buf_bytes(&second)));
    rt_buf_fini(&first);
    rt_buf_fini(&second);
    rt_free(list);
    return 0;
}
