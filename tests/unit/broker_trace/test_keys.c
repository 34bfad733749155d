#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/features/queues/trace/key_run.h"
#include "broker/features/queues/trace/message_keys.h"

static void property_write(struct rt_buf *metadata, const char *name, const char *value) {
    struct rt_buf pair = {0};
    struct rt_writer w = rt_writer_into(&pair);
    broker_field_write_bytes(&w, 1, rt_bytes_of(name));
    broker_field_write_bytes(&w, 2, rt_bytes_of(value));
    w = rt_writer_into(metadata);
    broker_field_write_bytes(&w, 1, rt_buf_bytes(&pair));
    rt_buf_fini(&pair);
}

Test(trace_keys, a_message_has_its_key_its_words_its_half_id_and_the_named_properties) {
    struct rt_buf metadata = {0}, all = {0};
    property_write(&metadata, "KEYS", " a  b ");
    property_write(&metadata, "color", "red");
    property_write(&metadata, "customer", "c d");
    property_write(&metadata, "shop", "");
    property_write(&metadata, "half.id", "h");
    const struct broker_entry_message message = {
        .key = RT_BYTES_LITERAL("k"), .has_key = true, .properties = {rt_buf_bytes(&metadata), 1}};
    struct trace_keys keys = trace_keys_of(&message, RT_BYTES_LITERAL("shop,colors,customer"));
    for (struct rt_bytes key; trace_keys_next(&keys, &key);)
        rt_buf_print(&all, "[%.*s]", (int)key.size, (const char *)key.data);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&all), RT_BYTES_LITERAL("[k][a][b][c d][h]")));
    rt_buf_fini(&metadata);
    rt_buf_fini(&all);
}

Test(trace_keys, wrong_lists_of_properties_are_refused) {
    static const char *const wrong[] = {
        "", ",", "a,", ",a", "a,,b", "a, b", "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_assert_eq(trace_property_names_check(rt_bytes_of(wrong[i]), NULL), RT_EINVAL);
    cr_assert(!trace_property_names_check(RT_BYTES_LITERAL("a,order id"), NULL));
}

Test(trace_keys, the_hash_and_the_items_of_stored_indexes_do_not_change) {
    struct trace_key_run run = {.entry_count = 5};
    trace_key_run_add(&run, trace_key_hash(RT_BYTES_LITERAL("order-4711")));
    cr_assert(rt_bytes_equal(rt_buf_bytes(&run.items),
                             RT_BYTES_LITERAL("\x14\x0f\x65\xd6\x8b\x80\x00\x05")));
    trace_key_run_clear(&run);
}

static uint64_t hash_of(unsigned number) {
    char key[16];
    snprintf(key, sizeof(key), "%u", number);
    return trace_key_hash(rt_bytes_of(key));
}

Test(trace_keys, the_pieces_of_the_largest_run_are_even_and_have_each_key) {
    static struct rt_buf pieces[TRACE_PIECES_MAX];
    struct trace_key_run run = {0};
    for (unsigned i = 0; i < 2 * TRACE_RUN_KEYS; i++, run.entry_count = i / 2)
        trace_key_run_add(&run, hash_of(i));
    uint32_t count = trace_key_run_divide(&run, pieces);
    for (unsigned i = 0; i < 2 * TRACE_RUN_KEYS; i += 97) {
        struct rt_bytes items = rt_buf_bytes(&pieces[trace_piece_of(hash_of(i), count)]);
        cr_assert_eq(trace_items_next(&items, hash_of(i)), i / 2);
        cr_assert_eq(trace_items_next(&items, hash_of(i)), -1);
    }
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_lt(pieces[i].size, 10 * TRACE_PIECE_KEYS);
        rt_buf_fini(&pieces[i]);
    }
    trace_key_run_clear(&run);
}
