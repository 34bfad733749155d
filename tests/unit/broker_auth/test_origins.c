// The stored origins of a topic with dead letters.
#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/auth/origins.h"
#include "runtime/json/json.h"

static void unite(json_t **value, const char *text, bool is_in_letters) {
    json_t *added = json_pack("{sb}", text, is_in_letters);
    broker_origins_unite(value, added);
    json_decref(added);
}

static bool covers(const json_t *value, const char *text, const char *space, bool is_in_letters) {
    const struct broker_origin origin = {rt_bytes_of(text), rt_bytes_of(space),
                                         .is_in_letters = is_in_letters};
    struct rt_arena arena = {0};
    void *origins = NULL;
    cr_assert(!broker_origins_form.parse(RT_BYTES_LITERAL("k"), value, &arena, &origins, NULL));
    const bool result = broker_origins_cover(origins, &origin);
    rt_arena_fini(&arena);
    return result;
}

Test(origins, the_stricter_form_of_an_origin_stays) {
    static const char golden[] = "{\"persistent://t/n/b\":false,\"persistent://t/n/a\":true}";
    struct rt_buf text = {0};
    json_t *value = NULL;
    unite(&value, "persistent://t/n/b", true);
    unite(&value, "persistent://t/n/b", false);
    unite(&value, "persistent://t/n/b", true);
    unite(&value, "persistent://t/n/a", true);
    rt_json_print(value, &text);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(golden)));
    cr_expect(covers(value, "persistent://t/n/a", "t/n", true));
    cr_expect(!covers(value, "persistent://t/n/a", "t/n", false));
    cr_expect(covers(value, "persistent://t/n/b", "t/n", false));
    cr_expect(!covers(value, "persistent://t/n/c", "t/n", true));
    rt_buf_fini(&text);
    json_decref(value);
}

Test(origins, namespaces_take_the_place_of_too_many_topics) {
    char name[200];
    json_t *value = NULL;
    for (unsigned i = 0; i < 600; i++) {
        snprintf(name, sizeof(name), "persistent://t/n%u/%0100u", i % 2, i);
        unite(&value, name, false);
    }
    cr_expect_lt(json_object_size(value), 100);
    cr_expect(covers(value, "persistent://t/n0/any", "t/n0", false));
    cr_expect(covers(value, "persistent://t/n1/any", "t/n1", false));
    cr_expect(!covers(value, "persistent://t/n2/any", "t/n2", false));
    json_decref(value);
}
