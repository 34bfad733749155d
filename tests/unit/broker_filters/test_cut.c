#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/features/queues/filters/cut.h"
#include "broker/features/queues/filters/filter.h"
#include "broker/topic/entry.h"
#include "runtime/codec.h"
#include "tests/unit/broker_filters/entries.h"

enum { COUNT = 1000, WORDS = COUNT / 64 + 1 };

static struct {
    struct rt_buf entry, cut;
    struct broker_entry_messages batch, part;
    uint64_t mask[WORDS];
} scene;

static void scene_end(void) {
    rt_buf_fini(&scene.entry);
    rt_buf_fini(&scene.cut);
    broker_entry_messages_fini(&scene.batch);
    broker_entry_messages_fini(&scene.part);
}

static void numbers_store(uint32_t compression) {
    static char texts[COUNT][16];
    const char *messages[COUNT];
    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(texts[i], sizeof(texts[i]), "n=%u", i);
        messages[i] = texts[i];
    }
    rt_buf_clear(&scene.entry);
    entry_of_batch(messages, COUNT, compression, &scene.entry);
}

// Returns whether the entry could be judged.
static bool judge(const char *condition) {
    struct filter_request request = {0};
    struct filter filter;
    uint64_t work = 0;
    filter_request_add(&request, RT_BYTES_LITERAL("queue.filter"), rt_bytes_of(condition));
    cr_assert(!filter_init(&filter, &request, NULL));
    cr_assert(!broker_entry_messages_read(&scene.batch, rt_buf_bytes(&scene.entry)));
    bool is_judged = filter_apply(&filter, &scene.batch, RT_BYTES_LITERAL("p"), scene.mask, &work);
    filter_fini(&filter);
    return is_judged;
}

static void cut(void) {
    cr_assert(!filter_cut_batch(&scene.batch, scene.mask, &scene.cut));
    cr_assert(!broker_entry_messages_read(&scene.part, rt_buf_bytes(&scene.cut)));
    cr_assert(scene.part.form == BROKER_ENTRY_BATCH && scene.part.parts.has_checksum);
    cr_assert(proto_pulsar_entry_is_intact(&scene.part.parts));
}

Test(cut, a_cut_batch_has_the_matching_messages_with_every_codec) {
    for (uint32_t codec = 0; codec < RT_CODEC_COUNT; codec++) {
        numbers_store(codec);
        cr_assert(judge("n % 400 = 64"));
        cut();
        cr_assert(scene.part.count == 3 && !scene.part.compression);
        cr_assert(rt_bytes_equal(scene.part.items[1].value, RT_BYTES_LITERAL("n=464")));
        cr_assert(judge("n > 0"));
        cut();
        cr_assert(scene.part.count == COUNT - 1 && scene.part.compression == codec);
        for (unsigned i = 1; i < COUNT; i++)
            cr_assert(
                rt_bytes_equal(scene.part.items[i - 1].encoded, scene.batch.items[i].encoded));
    }
    scene_end();
}

Test(cut, the_properties_of_the_entry_say_nothing_about_its_messages) {
    entry_of_batch((const char *const[]){"a=1", "b=1"}, 2, 0, &scene.entry);
    cr_assert(judge("a = 1") && scene.mask[0] == 1);
    cr_assert(judge("a IS NULL") && scene.mask[0] == 2);
    scene_end();
}

Test(cut, placeholders_never_match_and_are_listed_with_their_new_indexes) {
    struct proto_pulsar_metadata metadata;
    entry_of_batch((const char *const[]){"a=0", "-", "a=1", "a=0", "a=1"}, 5, 0, &scene.entry);
    cr_assert(judge("a IS NULL OR a = 1") && scene.mask[0] == 0x14);
    filter_mask_set(scene.mask, 1);
    cut();
    cr_assert(!proto_pb_decode(&proto_pulsar_metadata_message, scene.part.parts.metadata,
                               &scene.part.arena, &metadata));
    cr_assert(metadata.compacted_batch_indexes_count == 2);
    cr_assert(metadata.compacted_batch_indexes[0] == 1 && metadata.compacted_batch_indexes[1] == 2);
    scene_end();
}

Test(cut, a_batch_that_cannot_be_opened_passes) {
    numbers_store(RT_CODEC_COUNT);  // no such codec
    cr_assert(!judge("FALSE") && scene.mask[0] == 1);
    numbers_store(0);
    scene.entry.size -= 3;
    cr_assert(!judge("FALSE") && scene.mask[0] == 1);
    scene_end();
}

Test(cut, a_batch_that_takes_too_much_work_passes) {
    struct rt_buf condition = {0};
    for (unsigned i = 0; i < 10000; i++) rt_buf_print(&condition, "x=1 OR ");
    rt_buf_append(&condition, RT_BYTES("FALSE", sizeof("FALSE")));
    numbers_store(0);
    cr_assert(!judge((const char *)condition.data));
    cr_assert(filter_mask_size(scene.mask, COUNT) == COUNT);
    rt_buf_fini(&condition);
    scene_end();
}

Test(cut, masks_are_mapped_to_the_cut_batch_and_back) {
    uint64_t layout[WORDS] = {0}, left[WORDS] = {0}, projected[WORDS], spread[WORDS];
    for (uint32_t i = 0; i < COUNT; i += 7) filter_mask_set(layout, i);
    for (uint32_t i = 0; i < COUNT; i += 2) filter_mask_set(left, i);
    filter_mask_to_cut_indexes(projected, left, layout, COUNT);
    cr_assert(projected[0] == UINT64_C(0x5555555555555555) && projected[2] == 0x5555);
    filter_mask_to_stored_indexes(spread, projected, WORDS, layout, COUNT);
    for (uint32_t i = 0; i < COUNT; i++) cr_assert(filter_mask_has(spread, i) == (i % 14 == 0));
    filter_mask_to_stored_indexes(spread, projected, 1, layout,
                                  COUNT);  // clients leave out words that are 0
    cr_assert(filter_mask_size(spread, COUNT) == 32);
}
