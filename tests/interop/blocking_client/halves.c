// Tests the calls for half messages of client/blocking/geminga.h with a broker.
// Usage: halves_client SERVICE_URL TOPIC
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/blocking/geminga.h"

enum { TIMEOUT_MS = 60000 };

#define CHECK(condition) \
    ((condition) ? (void)0 : (fprintf(stderr, "%s: %s\n", #condition, error.text), exit(1)))

static void prepare(geminga_halves *halves, const char *id, const char *check_after) {
    geminga_error error = {.code = 0};
    const geminga_property properties[] = {{"half.checkAfter", check_after}, {"half.id", "former"}};
    const geminga_payload payload = {
        .data = id, .size = strlen(id), .properties = properties, .property_count = 2};
    CHECK(!geminga_half_prepare(halves, id, &payload, &error));
}

static void receive(geminga_consumer *consumer, const char *id) {
    geminga_error error = {.code = 0};
    geminga_message *message = geminga_receive(consumer, TIMEOUT_MS, &error);
    CHECK(message && strcmp(message->data, id) == 0 && strcmp(geminga_half_id(message), id) == 0);
    geminga_ack(consumer, message);
    geminga_message_free(message);
}

int main(int argc, char **argv) {
    geminga_error error = {.code = 0};
    CHECK(argc == 3);
    geminga_client *client = geminga_client_open(argv[1], NULL, &error);
    CHECK(client);
    CHECK(!geminga_halves_open(client, argv[2], "a.b", NULL, &error) &&
          error.code == GEMINGA_INVALID);
    geminga_consumer *consumer = geminga_consumer_open(client, argv[2], "s", NULL, &error);
    geminga_halves *halves = geminga_halves_open(client, argv[2], "shop", NULL, &error);
    CHECK(consumer && halves);
    prepare(halves, "failed", "1h");
    prepare(halves, "done", "1h");
    prepare(halves, "forgotten", "0");
    CHECK(!geminga_half_rollback(halves, "failed", &error));
    CHECK(geminga_half_commit(halves, "failed", &error) == GEMINGA_CONFLICT);
    CHECK(geminga_half_commit(halves, "", &error) == GEMINGA_INVALID);
    CHECK(!geminga_half_commit(halves, "done", &error) &&
          !geminga_half_commit(halves, "done", &error));
    geminga_consumer *checker = geminga_checker_open(halves, &error);
    CHECK(checker);
    receive(checker, "forgotten");
    CHECK(!geminga_half_commit(halves, "forgotten", &error));
    receive(consumer, "done");
    receive(consumer, "forgotten");
    geminga_consumer_close(checker);
    geminga_consumer_close(consumer);
    geminga_halves_close(halves);
    geminga_client_close(client);
    return 0;
}
