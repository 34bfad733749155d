// Each device is owed the messages of both that were confirmed before the restored backup began, or
// after the restore. A message has QoS 2, and comes once unless a restore has followed it.
#include "tests/sim/system/mqtt/survivors.h"

#include <stdlib.h>
#include <unistd.h>

#include "tests/sim/system/mqtt/fleet.h"
#include "tests/sim/system/oracle.h"

enum { DEVICES = 2, BURST_MAX = 6, KEEP_ALIVE_S = 8, EXCHANGE_MS = 12 };

static struct device devices[DEVICES];
static struct note {
    bool is_owed, is_saved, may_repeat;
    bool has_come[DEVICES];
    uint64_t confirmed_ns;
} notes[STEPS_MAX * BURST_MAX];
static unsigned note_count;
static bool is_subscribed;

#define EACH_NOTE(n) for (struct note * (n) = notes; (n) < notes + note_count; (n)++)

static void on_violated(struct device *device, const char *rule, const char *detail) {
    rule_broken(rule, "%s: %s", device->client, detail);
}

static void on_traced(struct device *device, const char *text) {
    trace("%s %s", device->client, text);
}

static void on_connected(struct device *device) {
    if (is_subscribed && !device->session_present)
        on_violated(device, "a session lasts", "it is absent");
}

static void on_answered(struct device *device, struct device_request *request) {
    if (proto_mqtt_code_is_failure(request->code))
        on_violated(device, "no valid request is refused", proto_mqtt_code_text(request->code));
    if (request->type != PROTO_MQTT_PUBLISH) return;
    struct note *note = request->context;
    note->is_owed = true;
    note->confirmed_ns = now_ns();
}

static void on_received(struct device *device, const struct device_delivery *delivery) {
    const unsigned long number = strtoul(delivery->message.text, NULL, 10);
    if (number >= note_count)
        on_violated(device, "only what was sent arrives", delivery->message.text);
    struct note *note = &notes[number];
    if (note->has_come[device - devices] && !note->may_repeat)
        on_violated(device, "a stored message is delivered once", delivery->message.text);
    note->has_come[device - devices] = true;
    run.verdict->deliveries++;
}

static void subscriptions_find_lack(struct lack *lack) {
    for (const struct device *device = devices; device < devices + DEVICES; device++) {
        if (!device_is_idle(device)) lack_note(lack, "devices get answers", "%s", device->client);
    }
}

// So the sessions and their subscriptions are in each backup.
static void devices_subscribe(void) {
    static const struct device_events events = {.violated = on_violated,
                                                .traced = on_traced,
                                                .connected = on_connected,
                                                .answered = on_answered,
                                                .received = on_received};
    if (is_subscribed) return;
    faults_repair_all();
    time_pass_until(oracle_calm_ns(EAST));
    for (unsigned i = 0; i < DEVICES; i++) {
        struct device *device = &devices[i];
        const struct device *neighbour = fleet_device(i ? LASTING_V3 : LASTING_V5);
        snprintf(device->client, sizeof(device->client), "survivor%u", i);
        memcpy((void *)device->hosts, (const void *)neighbour->hosts, sizeof(device->hosts));
        device->loop = neighbour->loop;
        device->events = &events;
        device->version = i ? PROTO_MQTT_V311 : PROTO_MQTT_V5;
        device->reconnects = true;
        device->keep_alive_s = KEEP_ALIVE_S;
        device->session_expiry_s = PROTO_MQTT_NEVER_EXPIRES;
        device_subscribe(device, "data/#", 2);
        device_connect(device);
    }
    lack_await(subscriptions_find_lack);
    is_subscribed = true;
}

static struct device *device_choose(const struct step *step) {
    devices_subscribe();
    return &devices[step->number % DEVICES];
}

// The next step may meet the exchanges half-way.
void survivors_publish(const struct step *step) {
    struct device *device = device_choose(step);
    for (unsigned i = 0; i <= step->number / DEVICES % BURST_MAX; i++) {
        struct device_message message = {.topic = "data/a", .qos = 2};
        snprintf(message.text, sizeof(message.text), "%u", note_count);
        device_publish(device, &message)->context = &notes[note_count++];
    }
    device_connect(device);
    time_pass(MILLISECONDS(step->number % EXCHANGE_MS));
}

void survivors_hold_acks(const struct step *step) {
    device_hold_acks(device_choose(step), step->number / DEVICES % 3 != 0);
}

void survivors_leave(const struct step *step) {
    device_leave(device_choose(step), DEVICE_CLOSES);
}

void survivors_back_up(const struct step *step) {
    devices_subscribe();
    EACH_NOTE(note) note->is_saved = note->is_owed;
    back_up_running(step);
}

void survivors_cut(uint64_t time_ns) {
    EACH_NOTE(note) {
        note->is_owed &= note->confirmed_ns < time_ns;
        note->may_repeat = true;
    }
}

void survivors_restore(const struct step *step) {
    if (!backup_exists(EAST)) return survivors_back_up(step);
    restore_disks(EAST, step->number);
    time_pass(MILLISECONDS(200));  // until the last answers of the lost servers have arrived
    EACH_NOTE(note) {
        note->is_owed = note->is_saved;
        note->may_repeat = true;
    }
    restore_start(EAST);
    restore_adopt(EAST);
}

static void messages_find_lack(struct lack *lack) {
    for (unsigned i = 0; i < DEVICES; i++) {
        if (devices[i].oldest < devices[i].request_count)
            lack_note(lack, "devices get answers", "%s", devices[i].client);
        EACH_NOTE(note) {
            if (note->is_owed && !note->has_come[i])
                lack_note(lack, "messages reach each session", "%s lacks message %d",
                          devices[i].client, (int)(note - notes));
        }
    }
}

void survivors_end(const struct step *step) {
    (void)step;
    faults_repair_all();
    devices_subscribe();
    for (struct device *device = devices; device < devices + DEVICES; device++) {
        device_hold_acks(device, false);
        device_connect(device);
    }
    lack_await(messages_find_lack);
    _exit(0);
}
