#include <criterion/criterion.h>

#include "broker/listeners/mqtt/retained/index.h"
#include "proto/mqtt/names.h"
#include "runtime/random.h"

static struct mqtt_retained_index topics;
static struct rt_random dice;
static struct rt_buf text, scratch;

static void finish(void) {
    while (topics.root) mqtt_retained_remove(&topics, topics.root);
    rt_buf_fini(&text);
    rt_buf_fini(&scratch);
}

// Some levels have bytes below the separator's.
static struct rt_bytes text_draw(bool is_filter) {
    static const char *const levels[] = {"", "a", "a!", "a\1", "ab", "$a", "%", "+", "+", "#"};
    do {
        rt_buf_clear(&text);
        for (uint64_t left = rt_random_between(&dice, 1, 4); left--;)
            rt_buf_print(&text, "%s%s", levels[rt_random_below(&dice, is_filter ? 10 : 7)],
                         left ? "/" : "");
    } while (!proto_mqtt_filter_is_valid(rt_buf_bytes(&text)));
    return rt_buf_bytes(&text);
}

static struct mqtt_retained_search search_for(struct rt_bytes filter, size_t visits) {
    return (struct mqtt_retained_search){
        &topics, filter, mqtt_retained_at_or_after(&topics, RT_BYTES(NULL, 0)), visits, &scratch};
}

Test(mqtt_retained_index, finds_what_a_look_at_every_topic_finds) {
    size_t count = 0;
    rt_random_seed(&dice, 1);
    for (unsigned round = 0; round < 1000; round++) {
        const struct rt_bytes name = text_draw(false);
        struct mqtt_retained_topic *topic = mqtt_retained_find(&topics, name);
        count = topic ? count - 1 : count + 1;
        if (topic)
            mqtt_retained_remove(&topics, topic);
        else
            mqtt_retained_insert(&topics, name, (uint32_t)rt_random_u64(&dice));
        struct mqtt_retained_search search = search_for(text_draw(true), count);
        size_t seen = 0;
        for (topic = search.next; topic; seen++) {
            if (proto_mqtt_filter_matches(search.filter, mqtt_retained_name(topic)))
                cr_assert_eq(mqtt_retained_search_next(&search), topic);
            topic = mqtt_retained_after(&topics, mqtt_retained_name(topic));
        }
        cr_assert(seen == count && !mqtt_retained_search_next(&search) && !search.next);
    }
    finish();
}

Test(mqtt_retained_index, jumps_over_the_topics_of_other_devices) {
    rt_random_seed(&dice, 2);
    for (unsigned i = 0; i < 30000; i++) {
        rt_buf_clear(&text);
        rt_buf_print(&text, "fleet/%u/%u/state", i % 3, i / 3);
        mqtt_retained_insert(&topics, rt_buf_bytes(&text), (uint32_t)rt_random_u64(&dice));
    }
    struct mqtt_retained_search search = search_for(RT_BYTES_LITERAL("fleet/+/5000/#"), 10);
    for (unsigned i = 0; i < 3; i++) cr_assert(mqtt_retained_search_next(&search));
    cr_assert(!mqtt_retained_search_next(&search) && !search.next);
    finish();
}
