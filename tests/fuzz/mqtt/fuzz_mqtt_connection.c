// A whole MQTT connection on arbitrary bytes, which arrive in pieces. Only valid names may reach
// the session, all answers over TCP must decode, and the front must release everything.
//
// INPUT: one byte of options, then what the device sends.
#include <assert.h>

#include "proto/mqtt/packets.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/mqtt_front/echo_session.h"
#include "tests/unit/mqtt_front/rig.h"

enum { INPUT_MAX = 1 << 14, PIECE_MAX = 125, V3_CONNACK_LENGTH = 2 };

enum option {
    WEBSOCKET = 1 << 0,
    FRAMED = 1 << 1,  // the target makes the handshake and the frames
    SLOW_SESSION = 1 << 2,
    LITTLE_ROOM = 1 << 3,
    LATE_RULES = 1 << 4,
    HANGS_UP = 1 << 5,
    STOPS_AT_ONCE = 1 << 6
};

static void pieces_send(struct rt_bytes rest, bool is_framed) {
    if (is_framed)
        rig_send(
            RT_BYTES_LITERAL("GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\n"
                             "Connection: upgrade\r\nSec-WebSocket-Version: 13\r\n"
                             "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
                             "Sec-WebSocket-Protocol: mqtt\r\n\r\n"));
    while (rest.size && rig_is_connected()) {
        size_t size = 1 + (size_t)rest.data[rest.size / 2] % PIECE_MAX;
        if (size > rest.size) size = rest.size;
        const uint8_t header[] = {0x82, (uint8_t)(0x80 | size), 0, 0, 0, 0};
        if (is_framed) rig_send(RT_BYTES(header, sizeof(header)));
        rig_send(RT_BYTES(rest.data, size));
        rig_wait_ms(rest.data[0] % 2);
        rest = rt_bytes_skip(rest, size);
    }
}

static void answers_check(struct rt_bytes rest) {
    bool is_v5 = rest.size > 1 && rest.data[1] != V3_CONNACK_LENGTH;
    struct proto_mqtt_packet packet = {.code = 0};
    size_t size = 0;
    while (!proto_mqtt_measure(rest, &size) && size && size <= rest.size) {
        bool is_first = !packet.type;
        assert(packet.type != PROTO_MQTT_DISCONNECT);
        assert(packet.type != PROTO_MQTT_CONNACK || !packet.code);
        uint8_t fault = proto_mqtt_decode_from_server(
            RT_BYTES(rest.data, size), is_v5 ? PROTO_MQTT_V5 : PROTO_MQTT_V311, &packet);
        assert(!fault && is_first == (packet.type == PROTO_MQTT_CONNACK));
        rest = rt_bytes_skip(rest, size);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (!size || size > INPUT_MAX) return 0;
    unsigned options = data[0];
    rig_open(options & WEBSOCKET);
    if (options & SLOW_SESSION) echo_session.delay_ns = 5 * RT_NS_PER_MS;
    if (options & LITTLE_ROOM) echo_session.room = 1;
    if (!(options & LATE_RULES)) rig_set_rules(true);
    pieces_send(RT_BYTES(data + 1, size - 1), options & WEBSOCKET && options & FRAMED);
    rig_set_rules(true);
    if (options & HANGS_UP) rig_hang_up();
    if (!(options & STOPS_AT_ONCE)) {
        rig_wait_ms(3000);
        rig_stop(true);
        rig_wait_ms(1);
    }
    if (!(options & WEBSOCKET)) answers_check(rig_take());
    rig_close();
    return 0;
}
