#include <criterion/criterion.h>

#include "broker/listeners/websocket/delivered.h"
#include "broker/listeners/websocket/messages.h"
#include "runtime/text/time_text.h"

Test(broker_websocket_messages, times_are_read_as_they_are_written) {
    static const struct {
        const char *text;
        uint64_t ms;
    } rows[] = {{"1970-01-01T00:00:00.000Z", 0},
                {"2024-02-29T23:59:59.999Z", UINT64_C(1709251199999)},
                {"2026-12-24T11:56:23.007Z", UINT64_C(1798113383007)}};
    char text[RT_TIME_TEXT_SIZE];
    uint64_t ms;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        cr_expect_str_eq(rt_time_print(rows[i].ms, text), rows[i].text);
        cr_expect(!rt_time_parse(rt_bytes_of(rows[i].text), &ms) && ms == rows[i].ms);
    }
    cr_assert(!rt_time_parse(RT_BYTES_LITERAL("2026-12-24T13:56:23.0074+02:00"), &ms));
    cr_assert_eq(ms, rows[2].ms);
    static const char *const wrong[] = {"",
                                        "2026-12-24",
                                        "2026-02-29T00:00:00Z",
                                        "2026-13-01T00:00:00Z",
                                        "2026-12-24T11:56:23",
                                        "2026-12-24T11:56:23Zx",
                                        "1970-01-01T00:00:00+01:00"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_expect(rt_time_parse(rt_bytes_of(wrong[i]), &ms) == RT_EINVAL, "%s", wrong[i]);
}

Test(broker_websocket_messages, ids_survive_the_way_to_the_client) {
    const struct broker_message_id ids[] = {
        {.ledger = 12, .entry = 0, .partition = -1, .batch_index = -1},
        {.ledger = INT64_MAX, .entry = 7, .partition = 3, .batch_index = 2, .batch_size = 5}};
    for (size_t i = 0; i < 2; i++) {
        struct rt_buf text = {0};
        struct broker_message_id back;
        websocket_id_print(&ids[i], &text);
        rt_buf_append(&text, RT_BYTES("", 1));
        cr_assert(!websocket_id_parse((const char *)text.data, &back));
        cr_expect(ids[i].ledger == back.ledger && ids[i].entry == back.entry &&
                  ids[i].batch_index == back.batch_index && ids[i].partition == back.partition &&
                  ids[i].batch_size == back.batch_size);
        rt_buf_fini(&text);
    }
}

Test(broker_websocket_messages, text_is_escaped_in_messages) {
    const struct proto_pulsar_property property = {RT_BYTES_LITERAL("a\"b"),
                                                   RT_BYTES_LITERAL("\n\xff\\")};
    const struct broker_message message = {
        .id = {.ledger = 1, .entry = 2, .partition = -1, .batch_index = -1},
        .payload = rt_slice_static(RT_BYTES_LITERAL("hi")),
        .properties = &property,
        .properties_count = 1};
    struct rt_buf text = {0};
    websocket_message_print(&message, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    cr_assert_str_eq((const char *)text.data,
                     "{\"messageId\":\"CAEQAg==\",\"payload\":\"aGk=\",\"properties\":{\"a\\\"b\":"
                     "\"\\n\xef\xbf\xbd\\\\\"},\"publishTime\":\"1970-01-01T00:00:00.000Z\","
                     "\"redeliveryCount\":0}");
    rt_buf_fini(&text);
}

Test(broker_websocket_messages, delivered_messages_are_found_once) {
    struct websocket_delivered *table = NULL;
    struct broker_message_id id = {
        .ledger = 1, .entry = 2, .partition = 4, .batch_index = -1, .source = 9};
    struct broker_message_id next = {.ledger = 1, .entry = 3, .partition = 4, .batch_index = -1};
    struct broker_message_id asked = {.ledger = 1, .entry = 2, .partition = 4, .batch_index = -1};
    websocket_delivered_add(&table, &id, 10);
    websocket_delivered_add(&table, &next, 20);
    cr_assert(websocket_delivered_remove(&table, &asked) && asked.source == 9);
    cr_assert_not(websocket_delivered_remove(&table, &asked));
    cr_assert_not(websocket_delivered_pop_expired(&table, 19, &asked));
    cr_assert(websocket_delivered_pop_expired(&table, 20, &asked) && asked.entry == 3);
    cr_assert_null(table);
}
