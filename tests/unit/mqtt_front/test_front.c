// The time limits and the backpressure of a connection, in simulated time.
#include <criterion/criterion.h>

#include "proto/mqtt/packets.h"
#include "tests/unit/mqtt_front/echo_session.h"
#include "tests/unit/mqtt_front/rig.h"

#define CONNECT "\x10\x0e\0\4MQTT\5\2\0\x0a\0\0\1z"  // with a keep-alive of 10 s
#define PUBLISH(id) "\x32\6\0\1t\0" id "\0"
#define PINGREQ "\xc0\0"
#define DISCONNECT "\xe0\0"
#define SEND(packets) rig_send(RT_BYTES_LITERAL(packets))

// `expected` names the packets that arrive in this time, with their codes of failure.
static void expect_within(uint64_t duration_ms, const char *expected) {
    struct rt_buf seen = {0};
    rig_wait_ms(duration_ms);
    for (struct rt_bytes rest = rig_take(); rest.size;) {
        struct proto_mqtt_packet packet;
        size_t size = 0;
        cr_assert_eq(proto_mqtt_measure(rest, &size), RT_OK);
        cr_assert_eq(
            proto_mqtt_decode_from_server(RT_BYTES(rest.data, size), PROTO_MQTT_V5, &packet), 0);
        rt_buf_print(&seen, "%s%s", seen.size ? " " : "", proto_mqtt_type_name(packet.type));
        if (packet.code) rt_buf_print(&seen, ":%x", packet.code);
        rest = rt_bytes_skip(rest, size);
    }
    cr_expect_str_eq(seen.size ? (const char *)seen.data : "", expected);
    rt_buf_fini(&seen);
}

static void device_connect(void) {
    rig_open(false);
    rig_set_rules(true);
    SEND(CONNECT);
    expect_within(10, "CONNACK");
}

Test(mqtt_front, an_incomplete_connect_does_not_prolong_the_time_limit) {
    rig_open(false);
    rig_wait_ms(9000);
    SEND("\x10\x0e");
    expect_within(900, "");
    cr_expect(rig_is_connected());
    expect_within(200, "");
    cr_expect_not(rig_is_connected());
    rig_close();
}

Test(mqtt_front, unknown_rules_mean_unavailable) {
    rig_open(false);
    SEND(CONNECT PUBLISH("\1"));
    expect_within(10100, "CONNACK:88");
    cr_expect_eq(echo_session.opened, 0);
    rig_close();
}

Test(mqtt_front, packets_wait_for_the_connack_even_if_the_device_has_gone) {
    rig_open(false);
    SEND(CONNECT PINGREQ PUBLISH("\1") DISCONNECT);
    expect_within(1000, "");
    rig_hang_up();
    rig_wait_ms(1000);
    rig_set_rules(true);
    rig_wait_ms(1000);
    cr_expect_eq(echo_session.published, 1);
    cr_expect(echo_session.disconnect.cancels_will);
    rig_close();
}

Test(mqtt_front, a_publish_waits_for_the_memory_of_its_tenant_beyond_the_keep_alive) {
    device_connect();
    mqtt_usage_add(&echo_session.memory->requests, 100 << 20);
    SEND(PINGREQ PUBLISH("\1") PINGREQ);
    expect_within(40000, "PINGRESP");
    mqtt_usage_set(&echo_session.memory->requests, 0);
    expect_within(100, "PINGRESP PUBACK PUBLISH");
    rig_close();
}

Test(mqtt_front, a_wait_for_memory_that_stays_tight_ends_the_connection) {
    device_connect();
    mqtt_usage_add(&echo_session.memory->requests, 200 << 20);
    SEND(PUBLISH("\1"));
    expect_within(29000, "");
    expect_within(3000, "DISCONNECT:89");
    cr_expect_eq(echo_session.published, 0);
    mqtt_usage_set(&echo_session.memory->requests, 0);
    rig_close();
}

Test(mqtt_front, silence_of_one_and_a_half_intervals_ends_the_connection) {
    device_connect();
    expect_within(14900, "");
    SEND(PINGREQ);
    expect_within(14900, "PINGRESP");
    expect_within(200, "DISCONNECT:8d");
    cr_expect(echo_session.closed && !echo_session.disconnect.cancels_will);
    rig_close();
}

Test(mqtt_front, a_full_channel_stops_the_reading_and_the_keep_alive) {
    device_connect();
    echo_session.room = 1;
    echo_session.delay_ns = 60 * RT_NS_PER_S;
    SEND(PUBLISH("\1") PUBLISH("\2"));
    expect_within(59000, "");
    cr_expect_eq(echo_session.published, 1);
    expect_within(75000, "PUBACK PUBLISH PUBACK PUBLISH");
    expect_within(2000, "DISCONNECT:8d");
    rig_close();
}

Test(mqtt_front, pings_are_answered_while_storage_is_slow) {
    device_connect();
    echo_session.delay_ns = 60 * RT_NS_PER_S;
    SEND(PUBLISH("\1") PUBLISH("\2") PUBLISH("\3") PINGREQ);
    expect_within(10, "PINGRESP");
    rig_close();
}

Test(mqtt_front, requests_in_front_of_a_bad_packet_are_answered) {
    device_connect();
    SEND(PUBLISH("\1") "\xc1\0" PUBLISH("\2"));
    expect_within(10, "PUBACK DISCONNECT:81");
    cr_expect_eq(echo_session.published, 1);
    rig_close();
}

Test(mqtt_front, a_stop_waits_for_answers_but_not_for_ever) {
    for (uint64_t delay_s = 1; delay_s <= 100; delay_s *= 100) {
        device_connect();
        echo_session.delay_ns = delay_s * RT_NS_PER_S;
        SEND(PUBLISH("\1"));
        expect_within(10, "");
        rig_stop(true);
        expect_within(10, delay_s == 1 ? "PUBACK DISCONNECT:8b" : "DISCONNECT:8b");
        rig_close();
    }
}

Test(mqtt_front, the_deletion_of_the_namespace_ends_its_connections) {
    device_connect();
    rig_set_rules(false);
    expect_within(10, "DISCONNECT:98");
    rig_close();
}

Test(mqtt_front, deliveries_of_one_large_payload_share_its_memory) {
    enum { SIZE = 8003, COUNT = 90 };
    static const uint8_t publish[SIZE] = {0x30, 0xc0, 0x3e, 0, 1, 't'};
    device_connect();
    echo_session.delay_ns = RT_NS_PER_S;
    for (unsigned i = 0; i < COUNT; i++) {
        rig_send(RT_BYTES(publish, SIZE));
        rig_wait_ms(1);
    }
    rig_wait_ms(2000);
    cr_expect_eq(rig_take().size, (size_t)SIZE * COUNT);
    cr_expect_lt(rig_peak_bytes(), (size_t)SIZE * COUNT / 4);
    rig_close();
}
