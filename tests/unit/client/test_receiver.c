#include <criterion/criterion.h>
#include <ctype.h>
#include <string.h>

#include "client/prefetch.h"
#include "proto/pulsar/metadata_fields.h"
#include "tests/lib/hand_machine.h"

static struct hand_machine hand;
static struct client client;
static const struct client_consumer_options options;
static struct client_receiver receiver;

static void damaged_take(struct rt_task *task) {
    static const struct proto_pulsar_message message = {
        .message_id = {.ledger_id = 3, .entry_id = 8}};
    (void)task;
    client.loop = hand_loop(&hand, 0);
    receiver.link.client = &client;
    receiver.queue_size = receiver.window = 100;
    receiver.options = &options;
    rt_list_init(&receiver.arrivals);
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(client.loop), NULL, RT_BYTES_LITERAL("damaged"));
    client_prefetch_add(&receiver, &message, entry);
    rt_slice_drop(&entry);
    cr_assert_null(client_receiver_take(&receiver));
}

// Otherwise it never reaches the end of the topic if this is the last message.
Test(client_receiver, a_reader_goes_on_behind_a_damaged_message) {
    struct rt_task task;
    hand_machine_init(&hand, 1);
    receiver.is_reader = true;
    hand_in_turn(&hand, damaged_take, &task);
    cr_assert(receiver.has_last);
    cr_assert_eq(receiver.last.entry, 8);
    hand_machine_fini(&hand);
}

// READERS OF CHUNKS

// Each letter of a log is an entry and its payload. Equal capitals are the chunks of one message.
static struct {
    const char *log;
    char taken[64];  // the first letter of each message
} topic;

static uint8_t letter_count(char letter, size_t end) {
    int count = 0;
    for (size_t i = 0; i < end; i++) count += topic.log[i] == letter;
    return (uint8_t)count;
}

static void number_write(struct rt_writer *w, unsigned field, uint8_t value) {
    rt_write_varint(w, field << 3 | PROTO_PB_VARINT);
    rt_write_u8(w, value);
}

static void letter_write(struct rt_writer *w, unsigned field, char letter) {
    rt_write_varint(w, field << 3 | PROTO_PB_LENGTH);
    rt_write_u8(w, 1);
    rt_write_u8(w, (uint8_t)letter);
}

static void entry_deliver(size_t at) {
    const struct proto_pulsar_message message = {.message_id = {.ledger_id = 3, .entry_id = at}};
    const char letter = topic.log[at];
    uint8_t bytes[32];
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes)), size = w;
    rt_write_be32(&w, 0);
    letter_write(&w, PROTO_METADATA_PRODUCER_NAME, letter);
    number_write(&w, PROTO_METADATA_SEQUENCE_ID, 0);
    number_write(&w, PROTO_METADATA_PUBLISH_TIME, 1);
    if (isupper(letter)) {
        letter_write(&w, PROTO_METADATA_UUID, letter);
        number_write(&w, PROTO_METADATA_NUM_CHUNKS, letter_count(letter, strlen(topic.log)));
        number_write(&w, PROTO_METADATA_CHUNK_ID, letter_count(letter, at));
    }
    rt_write_be32(&size, (uint32_t)(w.written - sizeof(uint32_t)));
    rt_write_u8(&w, (uint8_t)letter);
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(client.loop), NULL, RT_BYTES(bytes, w.written));
    client_prefetch_add(&receiver, &message, entry);
    rt_slice_drop(&entry);
}

// Like a broker, it begins with the entry that the reader names.
static void connection_serve(size_t end) {
    struct proto_pulsar_command command;
    receiver.link.events->attach(&receiver.link, &command);
    int64_t start = (int64_t)command.subscribe.start_message_id.entry_id;
    for (size_t at = start < 0 ? 0 : (size_t)start; at < end; at++) entry_deliver(at);
    for (const struct client_message *message; (message = client_receiver_take(&receiver));) {
        char letter = (char)message->data.data[0];
        cr_assert_eq(message->data.size, letter_count(letter, strlen(topic.log)));
        topic.taken[strlen(topic.taken)] = letter;
    }
    receiver.link.events->lost(&receiver.link);
}

// The reader loses two connections, at each pair of places.
static void reading_check(const char *log, struct client_id start, const char *expected) {
    const struct client_consumer_options reading = {
        .subscription = "reader", .start = start, .ack_count_max = 100};
    client.loop = hand_loop(&hand, 0);
    topic.log = log;
    for (size_t second = 0; second <= strlen(log); second++) {
        for (size_t first = 0; first <= second; first++) {
            memset(topic.taken, 0, sizeof(topic.taken));
            receiver = (struct client_receiver){.queue_size = 100};
            client_receiver_open(&receiver, &client, "topic", true, &reading, NULL);
            rt_timer_cancel(&receiver.link.timer);
            connection_serve(first);
            connection_serve(second);
            connection_serve(strlen(log));
            cr_assert_str_eq(topic.taken, expected, "%s, cut at %zu and %zu, gives %s", log, first,
                             second, topic.taken);
            cr_assert_eq(receiver.assembly.lost_count, 0);
            client_receiver_fini(&receiver);
        }
    }
}

static void interleaved_read(struct rt_task *task) {
    (void)task;
    reading_check("AxAy", CLIENT_EARLIEST, "xAy");
    reading_check("ABABCCC", CLIENT_EARLIEST, "ABC");
    reading_check("xABByACAzC", CLIENT_EARLIEST, "xByAzC");
}

Test(client_receiver, a_reader_that_reconnects_among_chunks_gets_each_message_once) {
    struct rt_task task;
    hand_machine_init(&hand, 1);
    hand_in_turn(&hand, interleaved_read, &task);
    hand_machine_fini(&hand);
}

static void behind_chunks_read(struct rt_task *task) {
    const struct client_id start = {
        .ledger = 3, .entry = 3, .batch_index = -1, .is_chunked = true, .first_ledger = 3};
    (void)task;
    reading_check("AxBAyB", start, "yB");
}

Test(client_receiver, a_reader_behind_a_chunked_message_gets_those_that_end_later) {
    struct rt_task task;
    hand_machine_init(&hand, 1);
    hand_in_turn(&hand, behind_chunks_read, &task);
    hand_machine_fini(&hand);
}
