// Uses Pulsar's C client as its examples do. Prints "CASE ok" for each case that succeeds, to
// standard error, because the client logs to standard output.

#include <pulsar/c/client.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COUNT = 10, TIMEOUT_MS = 60000 };

#define CHECK(condition)                                                \
    do {                                                                \
        if (!(condition)) {                                             \
            fprintf(stderr, "line %d: not %s\n", __LINE__, #condition); \
            exit(1);                                                    \
        }                                                               \
    } while (0)
#define SUCCEEDS(call)                                                             \
    do {                                                                           \
        pulsar_result result = (call);                                             \
        if (result != pulsar_result_Ok) {                                          \
            fprintf(stderr, "line %d: %s\n", __LINE__, pulsar_result_str(result)); \
            exit(1);                                                               \
        }                                                                          \
    } while (0)

// Sends the messages 0 to 9, with the keys "even" and "odd" in turn.
static void produce(pulsar_client_t *client, const char *topic) {
    pulsar_producer_configuration_t *conf = pulsar_producer_configuration_create();
    pulsar_producer_t *producer;
    pulsar_producer_configuration_set_batching_enabled(conf, 1);
    SUCCEEDS(pulsar_client_create_producer(client, topic, conf, &producer));
    for (int i = 0; i < COUNT; i++) {
        pulsar_message_t *message = pulsar_message_create();
        char text[] = {(char)('0' + i), 0};
        pulsar_message_set_content(message, text, 1);
        pulsar_message_set_partition_key(message, i % 2 ? "odd" : "even");
        pulsar_message_set_property(message, "number", text);
        SUCCEEDS(pulsar_producer_send(producer, message));
        pulsar_message_free(message);
    }
    SUCCEEDS(pulsar_producer_close(producer));
    pulsar_producer_free(producer);
    pulsar_producer_configuration_free(conf);
}

static void expect(pulsar_message_t *message, int number) {
    const char *text = pulsar_message_get_data(message);
    CHECK(pulsar_message_get_length(message) == 1 && text[0] == '0' + number);
    CHECK(pulsar_message_get_property(message, "number")[0] == text[0]);
    CHECK(strcmp(pulsar_message_get_partitionKey(message), number % 2 ? "odd" : "even") == 0);
}

static void consuming(pulsar_client_t *client, const char *topic) {
    pulsar_consumer_configuration_t *conf = pulsar_consumer_configuration_create();
    pulsar_consumer_t *consumer;
    pulsar_message_t *message;
    pulsar_consumer_configuration_set_consumer_type(conf, pulsar_ConsumerShared);
    SUCCEEDS(pulsar_client_subscribe(client, topic, "my-subscription", conf, &consumer));
    produce(client, topic);
    for (int i = 0; i < COUNT; i++) {
        SUCCEEDS(pulsar_consumer_receive_with_timeout(consumer, &message, TIMEOUT_MS));
        expect(message, i);
        SUCCEEDS(pulsar_consumer_acknowledge(consumer, message));
        pulsar_message_free(message);
    }
    SUCCEEDS(pulsar_consumer_unsubscribe(consumer));
    pulsar_consumer_free(consumer);
    pulsar_consumer_configuration_free(conf);
}

static void reading(pulsar_client_t *client, const char *topic) {
    pulsar_reader_configuration_t *conf = pulsar_reader_configuration_create();
    pulsar_reader_t *reader;
    pulsar_message_t *message;
    int count = 0, more;
    produce(client, topic);
    SUCCEEDS(
        pulsar_client_create_reader(client, topic, pulsar_message_id_earliest(), conf, &reader));
    while (pulsar_reader_has_message_available(reader, &more) == pulsar_result_Ok && more) {
        SUCCEEDS(pulsar_reader_read_next_with_timeout(reader, &message, TIMEOUT_MS));
        expect(message, count++);
        pulsar_message_free(message);
    }
    CHECK(count == COUNT);
    SUCCEEDS(pulsar_reader_close(reader));
    pulsar_reader_free(reader);
    pulsar_reader_configuration_free(conf);
}

// A table view has the newest value of each key. It ends with the client, as in cases.cc.
static void table(pulsar_client_t *client, const char *topic) {
    pulsar_table_view_configuration_t *conf = pulsar_table_view_configuration_create();
    pulsar_table_view_t *view;
    void *value;
    size_t size;
    produce(client, topic);
    SUCCEEDS(pulsar_client_create_table_view(client, topic, conf, &view));
    CHECK(pulsar_table_view_size(view) == 2);
    CHECK(pulsar_table_view_get_value(view, "odd", &value, &size));
    CHECK(size == 1 && *(char *)value == '9');
    free(value);
    pulsar_table_view_free(view);
    pulsar_table_view_configuration_free(conf);
}

int main(int argc, char **argv) {
    static const struct {
        const char *name;
        void (*run)(pulsar_client_t *client, const char *topic);
    } cases[] = {{"consuming", consuming}, {"reading", reading}, {"table", table}};
    CHECK(argc == 2);
    pulsar_client_configuration_t *conf = pulsar_client_configuration_create();
    pulsar_client_t *client = pulsar_client_create(argv[1], conf);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char topic[64];
        snprintf(topic, sizeof(topic), "persistent://public/default/c-%s", cases[i].name);
        cases[i].run(client, topic);
        fprintf(stderr, "%s ok\n", cases[i].name);
    }
    SUCCEEDS(pulsar_client_close(client));
    pulsar_client_free(client);
    pulsar_client_configuration_free(conf);
    return 0;
}
