// Tests the functions of client/blocking/geminga.h with a broker.
// Usage: blocking_client SERVICE_URL TOPIC [AUTH_PLUGIN AUTH_PARAMS]
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/blocking/geminga.h"

enum { QUEUED = 5000, TIMEOUT_MS = 60000 };

static void check(bool condition, const char *what, const geminga_error *error) {
    if (condition) return;
    fprintf(stderr, "%s: %s: %s\n", what, error->name, error->text);
    exit(1);
}

static void produce(geminga_client *client, const char *topic) {
    geminga_error error = {.code = 0};
    geminga_producer_options options = {.compression = GEMINGA_ZSTD, .pending_max = 100};
    geminga_producer *producer = geminga_producer_open(client, topic, &options, &error);
    check(producer, "producer", &error);
    const geminga_property property = {"n", "1"};
    geminga_payload hello = {
        .data = "hello", .size = 5, .key = "k", .properties = &property, .property_count = 1};
    geminga_id id;
    check(!geminga_send(producer, &hello, &id, &error), "send", &error);
    check(id.ledger >= 0 && id.entry >= 0, "id", &error);
    for (int i = 0; i < QUEUED; i++) {
        char text[16];
        int size = snprintf(text, sizeof(text), "%d", i);
        geminga_payload payload = {.data = text, .size = (size_t)size};
        check(!geminga_queue(producer, &payload, &error), "queue", &error);
    }
    check(!geminga_producer_close(producer, &error), "close", &error);
}

static void consume(geminga_client *client, const char *topic) {
    geminga_error error = {.code = 0};
    geminga_consumer_options options = {.from_earliest = true, .negative_delay_ms = 10};
    geminga_consumer *consumer = geminga_consumer_open(client, topic, "s", &options, &error);
    check(consumer, "consumer", &error);
    geminga_message *message = geminga_receive(consumer, TIMEOUT_MS, &error);
    check(message, "receive", &error);
    check(strcmp(message->data, "hello") == 0 && strcmp(message->key, "k") == 0, "content", &error);
    check(message->property_count == 1 && strcmp(message->properties[0].value, "1") == 0,
          "properties", &error);
    geminga_negative_ack(consumer, message);
    geminga_message_free(message);
    do {  // the message is redelivered, and so are the ones after it
        message = geminga_receive(consumer, TIMEOUT_MS, &error);
        check(message, "again", &error);
        bool is_again = strcmp(message->data, "hello") == 0;
        if (is_again) geminga_ack(consumer, message);
        geminga_message_free(message);
        message = NULL;
        if (is_again) break;
    } while (true);
    for (int i = 0; i < QUEUED; i++) {
        message = geminga_receive(consumer, TIMEOUT_MS, &error);
        check(message && strtol(message->data, NULL, 10) == i, "order", &error);
        if (i == QUEUED - 1) geminga_ack_up_to(consumer, message);
        geminga_message_free(message);
    }
    check(!geminga_receive(consumer, 50, &error) && error.code == GEMINGA_TIMED_OUT, "end", &error);
    geminga_consumer_close(consumer);
}

static void read_and_seek(geminga_client *client, const char *topic) {
    geminga_error error = {.code = 0};
    geminga_consumer_options options = {.from_earliest = true};
    geminga_consumer *reader = geminga_consumer_open(client, topic, NULL, &options, &error);
    bool has_more = false;
    int count = 0;
    geminga_id third = {.ledger = 0};
    check(reader, "reader", &error);
    check(!geminga_has_more(reader, &has_more, &error) && has_more, "has more", &error);
    while (!geminga_has_more(reader, &has_more, &error) && has_more) {
        geminga_message *message = geminga_receive(reader, TIMEOUT_MS, &error);
        check(message, "read", &error);
        if (count++ == 3) third = message->id;
        geminga_message_free(message);
    }
    check(count == QUEUED + 1, "count", &error);
    check(!geminga_seek(reader, &third, &error), "seek", &error);
    geminga_message *message = geminga_receive(reader, TIMEOUT_MS, &error);
    check(message && strcmp(message->data, "2") == 0, "sought", &error);
    geminga_message_free(message);
    geminga_consumer_close(reader);
}

// Negatively acknowledges the first message until it is moved to the dead letter topic.
static void refuse(geminga_client *client, const char *topic) {
    geminga_error error = {.code = 0};
    geminga_consumer_options options = {
        .type = GEMINGA_SHARED, .from_earliest = true, .negative_delay_ms = 10, .redeliver_max = 2};
    char letters[256];
    unsigned refused = 0;
    snprintf(letters, sizeof(letters), "%s-shared-DLQ", topic);
    geminga_consumer *dead = geminga_consumer_open(client, letters, "s", NULL, &error);
    geminga_consumer *consumer = geminga_consumer_open(client, topic, "shared", &options, &error);
    check(dead && consumer, "shared consumer", &error);
    geminga_message *letter = NULL;
    while (!letter) {
        geminga_message *message = geminga_receive(consumer, 10, &error);
        if (message && strcmp(message->data, "hello") == 0) {
            geminga_negative_ack(consumer, message);
            refused++;
        }
        geminga_message_free(message);
        letter = geminga_receive(dead, 0, &error);
    }
    check(refused == 3 && strcmp(letter->data, "hello") == 0, "dead letter", &error);
    check(letter->property_count == 4 && strcmp(letter->properties[1].name, "REAL_TOPIC") == 0,
          "properties of a dead letter", &error);
    geminga_message_free(letter);
    geminga_consumer_close(dead);
    geminga_consumer_close(consumer);
}

// After a negative acknowledgement an exclusive subscription redelivers all unacknowledged
// messages. Newer messages that the client has received before must not come first.
static void keep_order(geminga_client *client, const char *topic) {
    geminga_error error = {.code = 0};
    geminga_consumer_options options = {
        .from_earliest = true, .queue_size = 1000, .negative_delay_ms = 1};
    geminga_consumer *consumer = geminga_consumer_open(client, topic, "order", &options, &error);
    check(consumer, "exclusive consumer", &error);
    for (int i = 1, last = -2; i <= 3 * QUEUED; i++) {
        geminga_message *message = geminga_receive(consumer, TIMEOUT_MS, &error);
        check(message, "receive in order", &error);
        int number =
            strcmp(message->data, "hello") == 0 ? -1 : (int)strtol(message->data, NULL, 10);
        check(number <= last + 1, "a newer message came first", &error);
        last = number;
        bool is_last = number == QUEUED - 1;
        if (i % 997 == 0 || is_last) geminga_negative_ack(consumer, message);
        geminga_message_free(message);
    }
    geminga_consumer_close(consumer);
}

static void queue_in(geminga_transaction *transaction, geminga_producer *producer, int first,
                     int count) {
    geminga_error error = {.code = 0};
    for (int i = first; i < first + count; i++) {
        char text[16];
        int size = snprintf(text, sizeof(text), "%d", i);
        geminga_payload payload = {.data = text, .size = (size_t)size};
        check(!geminga_transaction_queue(transaction, producer, &payload, &error), "queue in",
              &error);
    }
}

// Moves messages from one topic to another in transactions. An aborted one leaves no trace, and its
// messages are taken again.
static void transact(geminga_client *client, const char *topic) {
    enum { MESSAGES = 100 };
    geminga_error error = {.code = 0};
    geminga_consumer_options options = {.from_earliest = true};
    char source[256], target[256];
    snprintf(source, sizeof(source), "%s-source", topic);
    snprintf(target, sizeof(target), "%s-target", topic);
    geminga_producer *in = geminga_producer_open(client, source, NULL, &error);
    geminga_producer *out = geminga_producer_open(client, target, NULL, &error);
    geminga_consumer *consumer = geminga_consumer_open(client, source, "s", &options, &error);
    check(in && out && consumer, "clients of transactions", &error);
    for (int commits = 0; commits < 2; commits++) {
        geminga_transaction *transaction = geminga_transaction_begin(client, 0, &error);
        check(transaction, "begin", &error);
        queue_in(transaction, in, commits * MESSAGES, MESSAGES);
        if (commits)
            check(!geminga_transaction_commit(transaction, &error), "commit", &error);
        else
            check(!geminga_transaction_abort(transaction, &error), "abort", &error);
    }
    for (int commits = 0; commits < 2; commits++) {
        geminga_transaction *transaction = geminga_transaction_begin(client, 0, &error);
        check(transaction, "begin to move", &error);
        for (int i = 0; i < MESSAGES; i++) {
            geminga_message *message = geminga_receive(consumer, TIMEOUT_MS, &error);
            check(message, "receive from a transaction", &error);
            check(strtol(message->data, NULL, 10) == MESSAGES + i, message->data, &error);
            geminga_transaction_ack(transaction, consumer, message);
            queue_in(transaction, out, i + commits * MESSAGES, 1);
            geminga_message_free(message);
        }
        if (commits)
            check(!geminga_transaction_commit(transaction, &error), "commit the move", &error);
        else
            check(!geminga_transaction_abort(transaction, &error), "abort the move", &error);
    }
    check(!geminga_receive(consumer, 100, &error) && error.code == GEMINGA_TIMED_OUT, "all moved",
          &error);
    geminga_consumer *reader = geminga_consumer_open(client, target, NULL, &options, &error);
    check(reader, "reader of the target", &error);
    for (int i = 0; i < MESSAGES; i++) {
        geminga_message *message = geminga_receive(reader, TIMEOUT_MS, &error);
        check(message && strtol(message->data, NULL, 10) == MESSAGES + i, "moved messages", &error);
        geminga_message_free(message);
    }
    geminga_consumer_close(reader);
    geminga_consumer_close(consumer);
    geminga_producer_close(in, NULL);
    geminga_producer_close(out, NULL);
}

static int authenticate(const char *url, const char *topic, const char *plugin,
                        const char *params) {
    geminga_error error = {.code = 0};
    check(!geminga_client_open_with_auth(url, "sasl", params, NULL, &error) &&
              error.code == GEMINGA_INVALID,
          "an unknown plugin", &error);
    geminga_client *client = geminga_client_open_with_auth(url, plugin, params, NULL, &error);
    check(client, "client", &error);
    produce(client, topic);
    consume(client, topic);
    geminga_client_close(client);
    return 0;
}

int main(int argc, char **argv) {
    geminga_error error = {.code = 0};
    if (argc == 5) return authenticate(argv[1], argv[2], argv[3], argv[4]);
    if (argc != 3) return 2;
    check(!geminga_client_open("nonsense", NULL, &error) && error.code == GEMINGA_INVALID,
          "a wrong URL", &error);
    geminga_client *client = geminga_client_open(argv[1], NULL, &error);
    check(client, "client", &error);
    check(!geminga_producer_open(client, "public/none/t", NULL, &error) && error.code == 111,
          "no such namespace", &error);
    produce(client, argv[2]);
    consume(client, argv[2]);
    read_and_seek(client, argv[2]);
    refuse(client, argv[2]);
    keep_order(client, argv[2]);
    transact(client, argv[2]);
    geminga_client_close(client);
    return 0;
}
