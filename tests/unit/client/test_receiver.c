#include <criterion/criterion.h>
#include <ctype.h>
#include <string.h>

#include "client/local.h"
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
// A question mark is a damaged entry.
static struct {
    const char *log;
    bool is_non_persistent;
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
    struct proto_pulsar_message message = {.message_id = {.ledger_id = 3, .entry_id = at}};
    if (topic.is_non_persistent) message.message_id = (struct proto_pulsar_id){0};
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
    struct rt_slice entry = rt_slice_copy(rt_loop_slabs(client.loop), NULL,
                                          RT_BYTES(bytes, letter == '?' ? 1 : w.written));
    client_prefetch_add(&receiver, &message, entry);
    rt_slice_drop(&entry);
}

static void entries_take(size_t start, size_t end) {
    for (size_t at = start; at < end; at++) entry_deliver(at);
    for (const struct client_message *message; (message = client_receiver_take(&receiver));) {
        char letter = (char)message->data.data[0];
        cr_assert_eq(message->data.size, letter_count(letter, strlen(topic.log)));
        topic.taken[strlen(topic.taken)] = letter;
    }
}

// Like a broker, it begins with the entry that the reader names.
static void connection_serve(size_t end) {
    struct proto_pulsar_command command;
    receiver.link.events->attach(&receiver.link, &command);
    int64_t start = (int64_t)command.subscribe.start_message_id.entry_id;
    entries_take(start < 0 ? 0 : (size_t)start, end);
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
    reading_check("A?xAy", start, "y");
}

Test(client_receiver, a_reader_behind_a_chunked_message_gets_those_that_end_later) {
    struct rt_task task;
    hand_machine_init(&hand, 1);
    hand_in_turn(&hand, behind_chunks_read, &task);
    hand_machine_fini(&hand);
}

static void receiver_open(const char *name, bool is_reader, const char *log) {
    static struct client_consumer_options reading = {.subscription = "s", .ack_count_max = 100};
    reading.start = CLIENT_EARLIEST;
    client.loop = hand_loop(&hand, 0);
    topic.log = log;
    receiver.queue_size = 100;
    client_receiver_open(&receiver, &client, name, is_reader, &reading, NULL);
    rt_timer_cancel(&receiver.link.timer);
}

static void taken_check(void (*run)(struct rt_task *task), const char *expected) {
    struct rt_task task;
    hand_machine_init(&hand, 1);
    hand_in_turn(&hand, run, &task);
    cr_assert_str_eq(topic.taken, expected);
    hand_machine_fini(&hand);
}

// The reader reconnects after two entries.
static void non_persistent_read(struct rt_task *task) {
    struct proto_pulsar_command command;
    (void)task;
    topic.is_non_persistent = true;
    receiver_open("non-persistent://a/b/c", true, topic.log);
    connection_serve(2);
    receiver.link.events->attach(&receiver.link, &command);
    entries_take(2, strlen(topic.log));
    client_receiver_fini(&receiver);
}

Test(client_receiver, a_reader_of_a_non_persistent_topic_joins_chunks) {
    topic.log = "AA";
    taken_check(non_persistent_read, "A");
}

Test(client_receiver, a_reader_of_a_non_persistent_topic_goes_on_after_a_reconnection) {
    topic.log = "wxyz";
    taken_check(non_persistent_read, "wxyz");
}

static size_t first_unacknowledged;

static void command_execute(struct client_local *local, const struct proto_pulsar_command *command,
                            struct rt_slice entry) {
    (void)local;
    (void)entry;
    if (command->type == PROTO_PULSAR_ACK)
        first_unacknowledged = command->ack.message_id[0].entry_id + 1;
}

static void redelivered_read(struct rt_task *task) {
    static struct client_local local = {.execute = command_execute};
    static struct client_channel channel = {
        .client = &client, .state = CHANNEL_READY, .is_local = true};
    (void)task;
    receiver_open("topic", true, "AxABABy");
    client.options.local = &local;
    receiver.link.channel = &channel;
    receiver.link.state = LINK_READY;
    entries_take(0, 4);
    client_receiver_redeliver(&receiver);
    entries_take(first_unacknowledged, strlen(topic.log));
    client_receiver_fini(&receiver);
}

Test(client_receiver, a_redelivery_among_chunks_costs_a_reader_no_message) {
    taken_check(redelivered_read, "xABy");
}

// COPIES OF A BATCH

// A hyphen stands for a filler.
static void batch_deliver(const char *letters, uint32_t redelivery_count) {
    const struct proto_pulsar_message message = {.message_id = {.ledger_id = 3},
                                                 .redelivery_count = redelivery_count};
    uint8_t bytes[64];
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes)), size = w;
    rt_write_be32(&w, 0);
    letter_write(&w, PROTO_METADATA_PRODUCER_NAME, 'p');
    number_write(&w, PROTO_METADATA_SEQUENCE_ID, 0);
    number_write(&w, PROTO_METADATA_PUBLISH_TIME, 1);
    number_write(&w, PROTO_METADATA_NUM_MESSAGES, (uint8_t)strlen(letters));
    rt_write_be32(&size, (uint32_t)(w.written - sizeof(uint32_t)));
    for (; *letters; letters++) {
        enum { PAYLOAD_SIZE_FIELD = 3, COMPACTED_OUT_FIELD = 4 };
        const bool is_filler = *letters == '-';
        rt_write_be32(&w, is_filler ? 4 : 2);
        number_write(&w, PAYLOAD_SIZE_FIELD, !is_filler);
        if (is_filler)
            number_write(&w, COMPACTED_OUT_FIELD, 1);
        else
            rt_write_u8(&w, (uint8_t)*letters);
    }
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(client.loop), NULL, RT_BYTES(bytes, w.written));
    client_prefetch_add(&receiver, &message, entry);
    rt_slice_drop(&entry);
}

static void batches_take(void) {
    for (const struct client_message *message; (message = client_receiver_take(&receiver));)
        topic.taken[strlen(topic.taken)] = (char)message->data.data[0];
}

static void batch_ack(int32_t index) {
    client_receiver_ack(&receiver,
                        &(struct client_id){.ledger = 3, .batch_index = index, .batch_size = 3});
    client_acks_send(&receiver);
}

// The application has rejected "a". It acknowledges "b" when the copy is on its way.
static void copy_take(const char *letters) {
    static struct client_local local = {.execute = command_execute};
    static struct client_channel channel = {
        .client = &client, .state = CHANNEL_READY, .is_local = true};
    receiver_open(topic.is_non_persistent ? "non-persistent://a/b/c" : "topic", false, "");
    client.options.local = &local;
    receiver.link.channel = &channel;
    receiver.link.state = LINK_READY;
    batch_deliver(letters, 0);
    batches_take();
    batch_ack(1);
    batch_deliver(letters, 1);
    batches_take();
}

static void copies_take(struct rt_task *task) {
    (void)task;
    copy_take("abc");
    batch_deliver("abc", 2);
    batch_ack(0);
    batch_ack(2);
    cr_assert_eq(first_unacknowledged, 1);
    batches_take();
    client_receiver_fini(&receiver);
}

Test(client_receiver, a_redelivered_batch_omits_messages_that_were_acknowledged_meanwhile) {
    taken_check(copies_take, "abcac");
}

static void padded_copies_take(struct rt_task *task) {
    (void)task;
    copy_take("ab-");
    cr_assert_eq(first_unacknowledged, 0);
    batch_deliver("ab-", 2);
    batch_ack(0);
    cr_assert_eq(first_unacknowledged, 1);
    batches_take();
    cr_assert_null(receiver.acks.entries);
    client_receiver_fini(&receiver);
}

Test(client_receiver, a_batch_with_removed_messages_omits_acknowledged_ones_too) {
    taken_check(padded_copies_take, "aba");
}

static void former_filler_ack(struct rt_task *task) {
    (void)task;
    copy_take("ab-");
    batch_deliver("abc", 2);
    batches_take();
    batch_ack(0);
    cr_assert_eq(first_unacknowledged, 0);
    batch_ack(2);
    cr_assert_eq(first_unacknowledged, 1);
    client_receiver_fini(&receiver);
}

Test(client_receiver, only_the_application_acknowledges_a_message_in_the_place_of_a_filler) {
    taken_check(former_filler_ack, "abaac");
}

static void padded_batches_take(struct rt_task *task) {
    (void)task;
    receiver_open("topic", false, "");
    batch_deliver("a--", 0);
    batches_take();
    batch_deliver("ab-", 1);
    batches_take();
    client_receiver_fini(&receiver);
}

Test(client_receiver, a_message_in_the_place_of_a_former_filler_is_no_copy) {
    taken_check(padded_batches_take, "aab");
}

// The reader starts behind a message of a padded batch.
static void start_check(const char *padded, int32_t index, const char *batch,
                        const char *expected) {
    const struct client_consumer_options reading = {
        .subscription = "reader",
        .start = {.ledger = 3, .batch_index = index, .batch_size = (int32_t)strlen(padded)},
        .ack_count_max = 100};
    memset(topic.taken, 0, sizeof(topic.taken));
    receiver = (struct client_receiver){.queue_size = 100};
    client_receiver_open(&receiver, &client, "topic", true, &reading, NULL);
    rt_timer_cancel(&receiver.link.timer);
    batch_deliver(batch, 0);
    batches_take();
    cr_expect_str_eq(topic.taken, expected, "%s behind %d of %s gives %s", batch, index, padded,
                     topic.taken);
    client_receiver_fini(&receiver);
}

static void cut_batches_read(struct rt_task *task) {
    (void)task;
    client.loop = hand_loop(&hand, 0);
    start_check("--cde-", 2, "cde", "de");
    start_check("-b-de-", 3, "bde", "e");
    start_check("a-c-e-", 2, "ace", "ce");  // the id does not tell how many fillers precede "c"
    start_check("--cde-", 2, "abcde", "de");
    start_check("--cde-", 2, "--cde-", "de");
}

Test(client_receiver, a_reader_behind_an_id_of_a_padded_batch_misses_nothing_of_the_cut_one) {
    struct rt_task task;
    hand_machine_init(&hand, 1);
    hand_in_turn(&hand, cut_batches_read, &task);
    hand_machine_fini(&hand);
}

static void non_persistent_batches_take(struct rt_task *task) {
    (void)task;
    topic.is_non_persistent = true;
    copy_take("abc");
    client_receiver_fini(&receiver);
}

Test(client_receiver, equal_ids_of_a_non_persistent_topic_are_no_copies) {
    taken_check(non_persistent_batches_take, "abcabc");
}

static void unacknowledged_read(struct rt_task *task) {
    (void)task;
    receiver_open("topic", true, "AABBCC");
    entries_take(0, 6);
    cr_assert(rt_list_is_empty(&receiver.assembly.complete));
    client_receiver_fini(&receiver);
}

Test(client_receiver, a_reader_keeps_nothing_of_complete_messages) {
    taken_check(unacknowledged_read, "ABC");
}

static void cumulative_consume(struct rt_task *task) {
    (void)task;
    receiver_open("topic", false, "AABBCxC");
    entries_take(0, 6);
    const struct client_id between = receiver.last;
    entries_take(6, 7);
    client_receiver_ack_up_to(&receiver, &between);
    cr_assert_not_null(client_chunk_assembly_find(&receiver.assembly, &receiver.last));
    client_receiver_ack_up_to(&receiver, &receiver.last);
    cr_assert(rt_list_is_empty(&receiver.assembly.complete));
    client_receiver_fini(&receiver);
}

Test(client_receiver, a_cumulative_acknowledgement_frees_earlier_chunked_messages) {
    taken_check(cumulative_consume, "ABxC");
}

static void forgotten_ack(struct rt_task *task) {
    const struct client_id first = {.ledger = 3, .entry = 1, .batch_index = -1};
    const struct client_id other = {.ledger = 3, .entry = 0, .batch_index = -1};
    const struct client_id zero = {.batch_index = -1};
    (void)task;
    receiver_open("topic", false, "xAAA");
    entries_take(0, 4);
    client_chunk_assembly_clear(&receiver.assembly);  // as at a reconnection
    client_receiver_ack(&receiver, &receiver.last);
    cr_assert(client_acks_has(&receiver.acks, &receiver.last));
    cr_assert(client_acks_has(&receiver.acks, &first));
    cr_assert_not(client_acks_has(&receiver.acks, &other));
    client_receiver_ack(&receiver,
                        &(struct client_id){.ledger = 3, .batch_index = -1, .is_chunked = true});
    cr_assert_not(client_acks_has(&receiver.acks, &zero));
    client_receiver_fini(&receiver);
}

// The broker then discards the chunks in between.
Test(client_receiver, an_acknowledgement_after_a_reconnection_includes_the_first_chunk) {
    taken_check(forgotten_ack, "xA");
}
