// The device of README.md with Paho for C.
#include <MQTTAsync.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { NAME_SIZE = 128, EXPIRY_S = 3600 };

struct device {
    MQTTAsync client;
    char in[NAME_SIZE], out[NAME_SIZE], state[NAME_SIZE];
    bool is_v5, has_subscribed;
};

static void check(int code) {
    if (code == MQTTASYNC_SUCCESS) return;
    fprintf(stderr, "paho_device: %s\n", MQTTAsync_strerror(code));
    abort();
}

static void on_connected(void *context, char *cause) {
    struct device *device = context;
    (void)cause;
    if (!device->has_subscribed) check(MQTTAsync_subscribe(device->client, device->in, 2, NULL));
    device->has_subscribed = true;
    check(MQTTAsync_send(device->client, device->state, strlen("online"), "online", 1, true, NULL));
}

static int on_message(void *context, char *topic, int topic_size, MQTTAsync_message *message) {
    struct device *device = context;
    MQTTAsync_message echo = MQTTAsync_message_initializer;
    // Without these options the library leaves the properties out.
    MQTTAsync_responseOptions call = MQTTAsync_responseOptions_initializer;
    (void)topic_size;
    echo.payload = message->payload;
    echo.payloadlen = message->payloadlen;
    echo.qos = message->qos;
    for (int i = 0; device->is_v5 && i < message->properties.count; i++) {
        const MQTTProperty *property = &message->properties.array[i];
        if (property->identifier == MQTTPROPERTY_CODE_RESPONSE_TOPIC)
            snprintf(device->out, NAME_SIZE, "%.*s", property->value.data.len,
                     property->value.data.data);
        else
            check(MQTTProperties_add(&echo.properties, property));
    }
    check(MQTTAsync_sendMessage(device->client, device->out, &echo, &call));
    MQTTProperties_free(&echo.properties);
    MQTTAsync_freeMessage(&message);
    MQTTAsync_free(topic);
    return true;
}

static void device_connect(struct device *device) {
    MQTTAsync_connectOptions v3 = MQTTAsync_connectOptions_initializer;
    MQTTAsync_connectOptions v5 = MQTTAsync_connectOptions_initializer5;
    MQTTAsync_connectOptions *options = device->is_v5 ? &v5 : &v3;
    MQTTAsync_willOptions will = MQTTAsync_willOptions_initializer;
    MQTTProperties properties = MQTTProperties_initializer;
    MQTTProperty expiry = {.identifier = MQTTPROPERTY_CODE_SESSION_EXPIRY_INTERVAL,
                           .value.integer4 = EXPIRY_S};
    check(MQTTProperties_add(&properties, &expiry));
    will.topicName = device->state;
    will.message = "offline";
    will.qos = will.retained = 1;
    v5.connectProperties = &properties;
    options->cleansession = options->cleanstart = false;
    options->automaticReconnect = true;
    options->will = &will;
    check(MQTTAsync_connect(device->client, options));
    MQTTProperties_free(&properties);
}

int main(int argc, char **argv) {
    if (argc != 4) return EXIT_FAILURE;
    struct device device = {.is_v5 = strcmp(argv[2], "5") == 0};
    MQTTAsync_createOptions options = MQTTAsync_createOptions_initializer;
    char url[NAME_SIZE];
    snprintf(url, NAME_SIZE, "tcp://127.0.0.1:%s", argv[1]);
    snprintf(device.in, NAME_SIZE, "%s/in", argv[3]);
    snprintf(device.out, NAME_SIZE, "%s/out", argv[3]);
    snprintf(device.state, NAME_SIZE, "%s/state", argv[3]);
    options.MQTTVersion = device.is_v5 ? MQTTVERSION_5 : MQTTVERSION_3_1_1;
    check(MQTTAsync_createWithOptions(&device.client, url, argv[3], MQTTCLIENT_PERSISTENCE_NONE,
                                      NULL, &options));
    check(MQTTAsync_setCallbacks(device.client, &device, NULL, on_message, NULL));
    check(MQTTAsync_setConnected(device.client, &device, on_connected));
    device_connect(&device);
    return pause();
}
