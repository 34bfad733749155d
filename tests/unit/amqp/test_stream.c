#include <criterion/criterion.h>

#include "broker/listeners/amqp/link/wire.h"

#define REQUEST(...)                                       \
    {                                                      \
        AMQP_PACKET_REQUEST, 1, .request = { __VA_ARGS__ } \
    }
#define EVENT(...)                                     \
    {                                                  \
        AMQP_PACKET_EVENT, 1, .event = { __VA_ARGS__ } \
    }

// The packets of all_push(). Brokers of two releases talk to each other during an upgrade.
static const char golden[] =
    "00000012000103742f6e017100000000000000070002"
    "0000003801010003000000000000000000000000000000080101010100016b02000000000000000000000000"
    "000000000000000000000004626f6479"
    "000000170101000500000000000000000000000000000008020200"
    "0000001601010102000000000000000914160cffffffff010001"
    "0000000f01010200000000000000000901d804"
    "0000000f010104000000000000000009080a04"
    "0000000f010104030000000000000000080a04"
    "0000000f01010c000000000000000009080a00"
    "0000000e01010a0400000000000000000001"
    "00000003020101"
    "00000024030101000600000000000000000102140100000000000200000000000000000000030100"
    "0000003703010200000000000000000009000000080a060701000100016b0200000000000000000000000000"
    "0000000000000000000004626f6479"
    "0000001003010408000000000000000000000000"
    // Only for queues of the type stream.
    "0000002001010102000000000000000900000000000000000002050e0000000000000003"
    "0000001203010500000000000000000009000000000e";

static const struct amqp_message *message_new(struct rt_slab_pool *pool, struct rt_bytes body) {
    const struct amqp_message draft = {.routing_key = rt_bytes_of("k"),
                                       .body = rt_slice_static(body)};
    return amqp_message_new(pool, &draft);
}

static void all_push(struct amqp_packets *packets, const struct amqp_message *message) {
    const struct amqp_destination queue = {.address = {rt_bytes_of("t/n"), rt_bytes_of("q"), 7},
                                           .loop = 2};
    const struct amqp_queue_stats stats = {
        .ready = 1, .consumers = 2, .exhausted = 3, .is_counting = 1};
    const struct amqp_packet all[] = {
        {AMQP_PACKET_ATTACH, 1, .destination = &queue},
        REQUEST(AMQP_REQUEST_PUBLISH, 3, .publish = {message, {8, 1, .is_repeat = true}}),
        REQUEST(AMQP_REQUEST_PUBLISH, 5, .publish = {message, {8, 2, .is_copy = true}}),
        REQUEST(AMQP_REQUEST_CONSUME, 2, 9,
                .consume = {{10, 11}, 12, -1, .is_exclusive = true, .was_active = true}),
        REQUEST(AMQP_REQUEST_CREDIT, 0, 9, .credit = {-1, 300}),
        REQUEST(AMQP_REQUEST_SETTLE, 0, 9, .settle = {{4, 5}, AMQP_OUTCOME_RELEASE, 0}),
        REQUEST(AMQP_REQUEST_SETTLE, 0, 0, .settle = {{4, 5}, AMQP_OUTCOME_RELEASE, 3}),
        REQUEST(AMQP_REQUEST_CLAIM, 0, 9, .settle.id = {4, 5}),
        REQUEST(AMQP_REQUEST_DELETE, 4, .deletion.if_empty = true),
        {AMQP_PACKET_DETACH, 1, .may_return = true},
        EVENT(AMQP_EVENT_ANSWER, .serial = 6, .messages = 1, .consumers = 2, .stats = &stats),
        EVENT(AMQP_EVENT_DELIVERY, .consumer = 9, .delivery = {{4, 5}, message, 6, 7, true}),
        EVENT(AMQP_EVENT_ENDED, .result = AMQP_QUEUE_MOVED),
        REQUEST(AMQP_REQUEST_CONSUME, 2, 9,
                .consume = {.is_of_stream = true, .stream = {{BROKER_REPLAY_REACHED, 7}, 3}}),
        EVENT(AMQP_EVENT_PLACED, .consumer = 9, .delivery.id.low = 7),
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) amqp_packets_push(packets, &all[i]);
}

// Returns the number of bytes that have travelled.
static size_t transfer(struct rt_slab_pool *pool, struct amqp_encoder *from, size_t piece_size,
                       struct amqp_packets *to) {
    struct amqp_decoder decoder = {0};
    size_t total = 0;
    while (!amqp_encoder_is_empty(from)) {
        struct rt_buf piece = {0};
        amqp_encoder_take(from, piece_size, &piece);
        cr_assert(piece.size && piece.size <= piece_size);
        cr_assert(amqp_decoder_feed(&decoder, pool, rt_buf_bytes(&piece), to));
        total += piece.size;
        rt_buf_fini(&piece);
    }
    amqp_decoder_fini(&decoder);
    amqp_encoder_fini(from);
    return total;
}

static void golden_assert(struct amqp_encoder *encoder) {
    struct rt_buf bytes = {0}, hex = {0};
    amqp_encoder_take(encoder, UINT16_MAX, &bytes);
    for (size_t i = 0; i < bytes.size; i++) rt_buf_print(&hex, "%02x", bytes.data[i]);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&hex), rt_bytes_of(golden)), "%.*s", (int)hex.size,
              hex.data);
    rt_buf_fini(&bytes);
    rt_buf_fini(&hex);
    amqp_encoder_fini(encoder);
}

Test(amqp_stream, parcels_keep_their_bytes_in_pieces_of_every_size) {
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    const struct amqp_message *message = message_new(pool, rt_bytes_of("body"));
    for (size_t size = 1; size < sizeof(golden); size++) {
        struct amqp_encoder first = {0}, second = {0};
        all_push(&first.waiting, message);
        transfer(pool, &first, size, &second.waiting);
        golden_assert(&second);
    }
    amqp_message_drop(message);
    rt_slab_pool_free(pool);
}

Test(amqp_stream, a_declare_says_whether_it_needs_a_count) {
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    for (unsigned flag = 0; flag < 2; flag++) {
        const struct amqp_packet packet =
            REQUEST(AMQP_REQUEST_DECLARE, 2, .declare.needs_no_count = flag);
        struct amqp_encoder encoder = {0};
        struct amqp_packets got = {0};
        amqp_packets_push(&encoder.waiting, &packet);
        transfer(pool, &encoder, UINT16_MAX, &got);
        cr_assert_eq(amqp_packets_at(&got, 0)->request.declare.needs_no_count, flag);
        amqp_packets_pop(&got);
    }
    rt_slab_pool_free(pool);
}

Test(amqp_stream, statistics_that_a_broker_does_not_send_are_zero) {
    static const uint8_t answer[] = {0, 0, 0, 34, 3, 1, 1, 0, 6, [17] = 1, 2, 18, 1, [37] = 3};
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    struct amqp_decoder decoder = {0};
    struct amqp_packets got = {0};
    cr_assert(amqp_decoder_feed(&decoder, pool, RT_BYTES(answer, sizeof(answer)), &got));
    const struct amqp_queue_stats *stats = amqp_packets_at(&got, 0)->event.stats;
    cr_assert(stats->ready == 1 && stats->exhausted == 3);
    cr_assert(!stats->is_counting && !stats->is_estimate);
    amqp_packets_pop(&got);
    amqp_decoder_fini(&decoder);
    rt_slab_pool_free(pool);
}

Test(amqp_stream, the_message_of_a_fan_out_travels_once) {
    enum { QUEUES = 200 };
    static const uint8_t body[1 << 16];
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    const struct amqp_message *message = message_new(pool, RT_BYTES(body, sizeof(body)));
    struct amqp_packet packet = REQUEST(AMQP_REQUEST_PUBLISH, .publish.message = message);
    struct amqp_encoder encoder = {0};
    struct amqp_packets got = {0};
    for (; packet.pipe <= QUEUES; packet.pipe++) amqp_packets_push(&encoder.waiting, &packet);
    cr_assert(transfer(pool, &encoder, 1000, &got) < 2 * sizeof(body));
    for (size_t i = 0; i < QUEUES; i++)
        cr_assert(amqp_packet_message(amqp_packets_at(&got, i))->body.size == sizeof(body));
    amqp_packets_clear(&got);
    amqp_message_drop(message);
    rt_slab_pool_free(pool);
}

Test(amqp_stream, a_malformed_parcel_is_refused) {
    const struct rt_bytes malformed[] = {
        RT_BYTES_LITERAL("\0\0\0\0"),          // empty
        RT_BYTES_LITERAL("\xff\0\0\0"),        // too large
        RT_BYTES_LITERAL("\0\0\0\3\4\1\0"),    // an unknown kind
        RT_BYTES_LITERAL("\0\0\0\2\2\1"),      // a missing field
        RT_BYTES_LITERAL("\0\0\0\4\2\1\0\0"),  // a byte too many
    };
    for (size_t i = 0; i < sizeof(malformed) / sizeof(malformed[0]); i++) {
        struct amqp_decoder decoder = {0};
        struct amqp_packets got = {0};
        cr_assert(!amqp_decoder_feed(&decoder, NULL, malformed[i], &got) && !got.first, "%zu", i);
        amqp_decoder_fini(&decoder);
    }
}
