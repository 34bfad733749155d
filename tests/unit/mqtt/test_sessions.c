// The records and images of sessions, and the packet ids of an inbox.
#include <string.h>

#include "tests/unit/mqtt/session_log.h"
#include "tests/unit/mqtt/spelling.h"

static struct session_log stored;
static struct mqtt_sessions *const sessions = &stored.sessions;

static struct mqtt_session *create(const char *space, const char *client) {
    return mqtt_record_create(sessions, mqtt_sessions_ensure_space(sessions, rt_bytes_of(space)),
                              rt_bytes_of(client));
}

static struct mqtt_session *find(const char *space, const char *client) {
    return mqtt_sessions_find(sessions, mqtt_sessions_ensure_space(sessions, rt_bytes_of(space)),
                              rt_bytes_of(client));
}

static void deliver(struct mqtt_session *session, uint32_t number, uint8_t qos,
                    size_t identifier_count) {
    static const uint32_t identifiers[] = {7, 300};
    struct mqtt_recipient recipient = {
        .session = session, .identifiers = {identifiers, identifier_count}, .qos = qos};
    mqtt_record_deliver(sessions, &stored.payloads[number], &recipient, 1);
}

static void connect_with_will(struct mqtt_session *session, uint64_t number) {
    uint8_t will[32];
    struct rt_writer w = rt_writer_over(will, sizeof(will));
    mqtt_message_write(&w, &(struct mqtt_message){.topic = rt_bytes_of("w")});
    struct mqtt_session_connect connect = {.id = {1, number},
                                           .time_ms = 3,
                                           .expiry_s = 4,
                                           .was_present = true,
                                           .role = rt_bytes_of("r"),
                                           .role_list = rt_bytes_of("l"),
                                           .will = RT_BYTES(will, w.written),
                                           .will_delay_s = 5};
    mqtt_record_connect(sessions, session, &connect);
}

// THE FORMAT

static const char golden_growth[] =
    "01 07 00 03't/n' 01'c'"
    "02 18 00"
    "0000000000000001 02 03 04 01 01'r' 01'l' 05 0000 01'w' 00 05"
    "06 07 00 03'a/#' 0e 07"
    "06 0e 00 0a'$share/g/b' 01 00"
    "08 07 00 03'a/#' 01'k'"
    "09 07 09 00 09 02 07 ac02"
    "09 03 08 00 00"
    "0a 02 00 01   0b 02 00 00   0d 02 00 2a   03 03 00 06 07"
    "0f 06 02 03't/n' 01";
static const char golden_images[] =
    "0f 06 02 03't/n' 01"
    "10 49 00 03't/n' 01'c'"
    "0000000000000001 02 03 07 01 01'r' 01'l' 05 0000 01'w' 00 05 00 06"
    "02 0a'$share/g/b' 01 00 03'a/#' 0e 07"
    "01 03'a/#' 01'k'   01 2a"
    "01 02 01   12 0d 02 07 ac02 01   01 00";
static const char golden_removals[] =
    "04 01 00   07 05 00 03'a/#'   0c 02 00 01   0e 02 00 2a"
    "0f 01 00   05 01 00";

Test(mqtt_sessions, records_and_images_have_their_golden_bytes) {
    log_open(&stored);
    struct mqtt_session *session = create("t/n", "c");
    connect_with_will(session, 2);
    mqtt_record_subscribe(sessions, session, rt_bytes_of("a/#"), 0x0e, 7);
    mqtt_record_subscribe(sessions, session, rt_bytes_of("$share/g/b"), 1, 0);
    mqtt_record_scan(sessions, session, rt_bytes_of("a/#"), rt_bytes_of("k"));
    deliver(session, 9, 2, 2);
    deliver(session, 8, 1, 0);
    mqtt_record_count_with_packet_ids(sessions, session, 1);
    mqtt_record_release(sessions, session, 0);
    mqtt_record_add_id(sessions, session, 42);
    mqtt_record_disconnect(sessions, session, 6, 7);
    mqtt_record_broadcast(sessions,
                          (struct mqtt_broadcast){&stored.payloads[2], session->space, 1});
    cr_assert(is_spelled(rt_buf_bytes(&stored.bytes), golden_growth));
    cr_assert(is_spelled(log_images(&stored), golden_images));
    cr_assert(log_replays_to_its_state(&stored));

    rt_buf_clear(&stored.bytes);
    mqtt_record_clear_will(sessions, session);
    mqtt_record_unsubscribe(sessions, session, rt_bytes_of("a/#"));
    mqtt_record_remove(sessions, session, 1);
    mqtt_record_remove_id(sessions, session, 42);
    mqtt_record_broadcast(sessions, (struct mqtt_broadcast){0});
    cr_assert(!session->will && !session->scans && !session->received);
    cr_assert_eq(session->inbox.bytes, 90 + 2 * sizeof(uint32_t));
    mqtt_record_discard(sessions, session);
    cr_assert(is_spelled(rt_buf_bytes(&stored.bytes), golden_removals));
    cr_assert_null(find("t/n", "c"));
    log_close(&stored);
}

Test(mqtt_sessions, the_last_removal_of_the_role_follows_the_list_of_roles) {
    static const struct {
        const char *role, *list, *stored;
        uint64_t since_ms;
    } cases[] = {{"r", "", "\4r\n70", 70},
                 {"7", "7\n8\n", "\0067\n8\n70", 70},
                 {"r", "8\n", "\0048\n70", 70},
                 {"r\n8", "", "\3r\n8", 0}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        log_open(&stored);
        struct mqtt_session *session = create("t/n", "c");
        const struct mqtt_session_connect connect = {.owner_since_ms = 70,
                                                     .role = rt_bytes_of(cases[i].role),
                                                     .role_list = rt_bytes_of(cases[i].list)};
        mqtt_record_connect(sessions, session, &connect);
        cr_assert_eq(session->owner_since_ms, cases[i].since_ms);
        cr_assert(rt_bytes_equal(mqtt_session_actor(session).role_list, connect.role_list));
        const struct rt_bytes images = log_images(&stored), text = rt_bytes_of(cases[i].stored);
        cr_assert_not_null(memmem(images.data, images.size, text.data, text.size), "case %zu", i);
        cr_assert(log_replays_to_its_state(&stored));
        log_close(&stored);
    }
}

Test(mqtt_sessions, packet_ids_that_release_0_4_stored_for_a_standby_are_read) {
    const uint8_t add_id_type = 13, ids_type = 17;
    log_open(&stored);
    struct mqtt_session *session = create("t/n", "c");
    deliver(session, 8, 2, 0);
    cr_assert_eq(mqtt_sessions_apply(sessions, add_id_type, spelled("00 aa80fcffffff3f")), RT_OK);
    cr_assert(mqtt_session_has_received(session, 42) && session->received->count == 1);
    cr_assert_eq(mqtt_sessions_apply(sessions, ids_type, spelled("00 09 01 07 01")), RT_OK);
    const struct mqtt_inbox_item *item = mqtt_inbox_at(&session->inbox, 0);
    cr_assert(session->inbox.last_id == 9 && item->packet_id == 7 && item->is_released);
    log_close(&stored);
}

static void assert_truncations_are_refused(struct rt_bytes records) {
    const uint8_t deliver_type = 9;  // without its recipients it is still a record
    for (struct rt_reader r = rt_reader_over(records); rt_reader_left(&r);) {
        struct rt_bytes earlier = {records.data, records.size - rt_reader_left(&r)};
        uint8_t type = rt_read_u8(&r);
        struct rt_bytes body = broker_sized_read(&r);
        while (body.size--) {
            log_open(&stored);
            cr_assert(log_replay(&stored, earlier));
            cr_assert_eq(mqtt_sessions_apply(sessions, type, body),
                         type == deliver_type && body.size == 1 ? RT_OK : RT_ECORRUPT);
            log_close(&stored);
        }
    }
}

Test(mqtt_sessions, truncated_records_and_images_are_refused) {
    assert_truncations_are_refused(spelled(golden_growth));
    assert_truncations_are_refused(spelled(golden_images));
}

Test(mqtt_sessions, records_that_do_not_fit_the_state_are_refused) {
    static const char *const records[] = {
        "13 01 00",                // an unknown type
        "12 05 00 01 808002",      // too many doubtful ids
        "01 07 01 03't/n' 01'c'",  // the client id has another slot
        "01 07 00 03't/n' 01'd'",  // the slot has another session
        "06 07 00 03'#/a' 00 00",  // an invalid filter
        "07 03 00 01'z'",          // no such subscription
        "09 03 7f 00 00",          // no such payload
        "0a 02 00 03",             // more ids than items
        "0a 02 00 00",             // a released item would lose its id
        "0b 02 00 01",             // the item was not begun
        "0c 02 00 02",             // no such item
        "0e 02 00 2b",             // no such id
    };
    for (size_t i = 0; i < sizeof(records) / sizeof(records[0]); i++) {
        log_open(&stored);
        cr_assert(log_replay(&stored, spelled(golden_images)));
        cr_assert_not(log_replay(&stored, spelled(records[i])), "%s", records[i]);
        log_close(&stored);
    }
}

// THE STATE

Test(mqtt_sessions, namespaces_have_their_own_client_ids_and_slots_are_used_again) {
    log_open(&stored);
    struct mqtt_session *first = create("t/a", "c"), *second = create("t/b", "c");
    mqtt_record_subscribe(sessions, first, rt_bytes_of("x"), 1, 0);
    cr_assert(find("t/a", "c") == first && find("t/b", "c") == second);
    cr_assert_eq(second->space->filters.member_count, 0);
    mqtt_record_discard(sessions, first);
    cr_assert_eq(create("t/b", "d")->slot, 0);
    cr_assert_eq(create("t/b", "e")->slot, 2);
    log_close(&stored);
}

Test(mqtt_sessions, packet_ids_skip_those_that_are_never_acknowledged) {
    static bool is_stuck[MQTT_INBOX_ID_MAX + 1];
    log_open(&stored);
    struct mqtt_session *session = create("t/n", "c");
    uint16_t expected = 0;
    for (uint32_t i = 0; i < 3 * MQTT_INBOX_ID_MAX; i++) {
        uint32_t index = session->inbox.count;
        deliver(session, 1, 1, 0);
        mqtt_record_count_with_packet_ids(sessions, session, index + 1);
        do {
            expected = (uint16_t)(expected % MQTT_INBOX_ID_MAX + 1);
        } while (is_stuck[expected]);
        if (mqtt_inbox_at(&session->inbox, index)->packet_id != expected) cr_assert_fail("%u", i);
        is_stuck[expected] = i % 20000 < 2 || expected == MQTT_INBOX_ID_MAX;
        if (!is_stuck[expected]) mqtt_record_remove(sessions, session, index);
        if (i == 2 * MQTT_INBOX_ID_MAX) log_images(&stored);
    }
    cr_assert(log_replays_to_its_state(&stored));
    log_close(&stored);
}

// CHECKPOINTS

static struct rt_random dice;

static uint32_t below(uint32_t bound) {
    return (uint32_t)rt_random_below(&dice, bound);
}

static void change_subscriptions(struct mqtt_session *session) {
    static const char *const filters[] = {"a", "a/#", "+/b", "#", "$share/g/a"};
    struct rt_bytes filter = rt_bytes_of(filters[below(5)]);
    if (!mqtt_session_find_subscription(session, filter) || !below(3))
        mqtt_record_subscribe(sessions, session, filter, (uint8_t)below(3), below(3));
    else if (mqtt_filter_is_shared(filter) || !below(3))
        mqtt_record_unsubscribe(sessions, session, filter);
    else
        mqtt_record_scan(sessions, session, filter, RT_BYTES("cursor", below(4)));
}

static void change_inbox(struct mqtt_session *session) {
    const struct mqtt_inbox *inbox = &session->inbox;
    uint32_t index = below(inbox->count + 1);
    if (index == inbox->count || below(2))
        deliver(session, 1 + below(LOG_PAYLOADS - 1), (uint8_t)(1 + below(2)), below(3));
    else if (below(2))
        mqtt_record_remove(sessions, session, index);
    else if (index >= inbox->begun)
        mqtt_record_count_with_packet_ids(sessions, session, index + 1);
    else if (mqtt_inbox_at(inbox, index)->qos == 2)
        mqtt_record_release(sessions, session, index);
}

static void change_something(void) {
    const char *space = below(2) ? "t/a" : "t/b", client[] = {(char)('a' + below(12)), 0};
    struct mqtt_session *session = find(space, client);
    uint16_t id = (uint16_t)(1 + below(20));
    if (!session) session = create(space, client);
    if (!below(30))
        mqtt_record_discard(sessions, session);
    else if (below(2))
        change_inbox(session);
    else if (below(2))
        change_subscriptions(session);
    else if (!session->is_connected)
        connect_with_will(session, id);
    else if (!below(4))
        mqtt_record_disconnect(sessions, session, id, id);
    else if (mqtt_session_has_received(session, id))
        mqtt_record_remove_id(sessions, session, id);
    else
        mqtt_record_add_id(sessions, session, id);
}

Test(mqtt_sessions, a_pass_between_other_records_rebuilds_the_state) {
    rt_random_seed(&dice, 1);
    log_open(&stored);
    for (unsigned pass = 0; pass < 200; pass++) {
        rt_buf_clear(&stored.bytes);
        for (uint32_t slot = 0, end = sessions->slot_count; slot < end; slot++) {
            for (uint32_t changes = below(30); changes; changes--) change_something();
            if (sessions->slots[slot]) mqtt_image_write_session(sessions, sessions->slots[slot]);
        }
        change_something();
        cr_assert(log_replays_to_its_state(&stored), "pass %u", pass);
    }
    cr_assert_gt(sessions->item_count, 20);
    log_close(&stored);
}
