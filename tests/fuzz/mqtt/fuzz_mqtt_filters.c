// Filters and names with spaces between them. The trie finds what matching each filter finds.
#include <assert.h>

#include "broker/names/mqtt_filters.h"
#include "proto/mqtt/names.h"
#include "tests/fuzz/fuzz.h"

enum { FILTERS_MAX = 16 };

struct subscription {
    struct mqtt_filter_member member;
    struct rt_bytes filter;
    unsigned matches;
};

static void on_match(struct mqtt_filter_member *member, void *context) {
    (void)context;
    for (; member; member = member->next) ((struct subscription *)member)->matches++;
}

static void check_name(struct mqtt_filters *trie, struct subscription *list, struct rt_bytes name) {
    mqtt_filters_match(trie, name, on_match, NULL);
    for (size_t i = 0; i < trie->member_count; i++) {
        assert(list[i].matches == proto_mqtt_filter_matches(list[i].filter, name));
        assert(list[i].matches == proto_mqtt_filters_overlap(name, list[i].filter));
        list[i].matches = 0;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct subscription list[FILTERS_MAX] = {0};
    struct mqtt_filters trie;
    mqtt_filters_init(&trie, size);
    for (size_t at = 0, end = 0; at < size && trie.member_count < FILTERS_MAX; at = ++end) {
        struct subscription *next = &list[trie.member_count];
        struct rt_bytes group;
        while (end < size && data[end] != ' ') end++;
        if (proto_mqtt_filter_split(RT_BYTES(data + at, end - at), &group, &next->filter))
            mqtt_filters_add(&trie, next->filter, &next->member);
    }
    while (trie.member_count) {
        struct subscription *last = &list[trie.member_count - 1];
        struct rt_buf text = {0};
        mqtt_filter_append_text(last->member.filter, &text);
        assert(rt_bytes_equal(rt_buf_bytes(&text), last->filter));
        rt_buf_fini(&text);
        if (proto_mqtt_name_is_valid(last->filter)) check_name(&trie, list, last->filter);
        mqtt_filters_remove(&trie, &last->member);
    }
    return 0;
}
