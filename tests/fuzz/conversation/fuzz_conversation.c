// Clients of Kafka, MQTT, RocketMQ and HTTP talk to one whole broker, as the lines of the input say
// (README.md). The broker's answers must decode, and it must stop without a leak.
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/digest/crc32c.h"
#include "runtime/poison.h"
#include "tests/fuzz/broker/stage.h"
#include "tests/fuzz/conversation/damage.h"
#include "tests/fuzz/conversation/garble.h"
#include "tests/fuzz/conversation/speaker.h"
#include "tests/fuzz/fuzz.h"
#include "tests/sim/service/tokens.h"

#ifdef RT_HAS_ASAN
void __lsan_disable(void);
void __lsan_enable(void);
#endif

enum { LINES_MAX = 100, WAIT_MS_MAX = 12000 };

#define COMMON_FLAGS                                                                         \
    "--offsetsTopicNumPartitions=1", "--kafkaTxnLogTopicNumPartitions=1",                    \
        "--groupInitialRebalanceDelayMs=0", "--mqttListeners=mqtt://0.0.0.0:1883",           \
        "--geminga.mqttShards=2", "--amqpListeners=amqp://:5672", "--amqpAdminPort=15672",   \
        "--maxNumPartitionsPerPartitionedTopic=16", "--managedLedgerMaxEntriesPerLedger=20", \
        "--managedLedgerMinLedgerRolloverTimeMinutes=0", "--rocketmqListeners=rocketmq://:9876"

static const char *const open_flags[] = {COMMON_FLAGS, "--kafkaListeners=PLAINTEXT://0.0.0.0:9092",
                                         NULL};
static const char *const cramped_flags[] = {COMMON_FLAGS, "--geminga.mqttCheckpointBytes=1024",
                                            "--geminga.mqttMaxShardRetainedBytes=1024", NULL};
static const char *const secure_flags[] = {COMMON_FLAGS, TOKEN_FLAGS,
                                           "--kafkaListeners=SASL_PLAINTEXT://0.0.0.0:9092", NULL};

static const struct {
    const char *name, *address;
    const struct speaker_kind *kind;
} cast[] = {
    {"admin", "tcp://x:8080", &http_speaker},       {"rabbit", "tcp://x:15672", &http_speaker},
    {"kafka1", "tcp://x:9092", &kafka_speaker},     {"kafka2", "tcp://x:9092", &kafka_speaker},
    {"mqtt1", "tcp://x:1883", &mqtt_speaker},       {"mqtt2", "tcp://x:1883", &mqtt_speaker},
    {"rocket1", "tcp://x:9876", &rocketmq_speaker}, {"rocket2", "tcp://x:9876", &rocketmq_speaker},
};

static struct {
    struct speaker speakers[COUNT_OF(cast)];
    size_t speaker;  // of the current line
    char *text;
    uint64_t wait_ms;
    struct line damage;
    struct rt_arena arena;
    uint32_t checksum;  // of the input
} run;

void conversation_log(const char *format, ...) {
    if (!getenv("GEMINGA_TEST_LOG")) return;
    va_list args;
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
}

// IN THE CLIENTS' NODE

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct speaker *speaker = rt_container_of(conn, struct speaker, conn);
    speaker->kind->read(speaker, rt_frame_bytes(frame, 0, frame->size));
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct speaker *speaker = rt_container_of(conn, struct speaker, conn);
    conversation_log("closed %s: %s\n", cast[speaker - run.speakers].name, rt_err_name(why));
    speaker->is_connected = false;
    speaker->is_answered = true;
}

static void line_send(void) {
    static const struct rt_conn_events events = {
        .name = "fuzz", .on_frame = on_frame, .on_closed = on_closed};
    struct speaker *speaker = &run.speakers[run.speaker];
    const struct speaker_kind *kind = speaker->kind = cast[run.speaker].kind;
    struct rt_buf out = {0};
    struct line line;
    line_parse(run.text, &speaker->arena, &line);
    if (!speaker->state) speaker->state = rt_arena_zero(&speaker->arena, 1, kind->state_size);
    run.wait_ms = (uint64_t)line_number(&line, "wait", (int64_t)kind->wait_ms) % WAIT_MS_MAX;
    kind->write(speaker, &line, &out);
    if (!speaker->is_connected)
        rt_conn_dial(&speaker->conn, rt_loop_current(), cast[run.speaker].address, &events,
                     &kind->stream);
    speaker->is_connected = true;
    speaker->is_answered = false;
    if (strcmp(line.verb, "drop") == 0)
        rt_conn_close(&speaker->conn, RT_OK);
    else
        rt_conn_send(&speaker->conn, rt_buf_bytes(&out));
    rt_buf_fini(&out);
}

// OUTSIDE OF THE NODES

static void line_run(char *text) {
    conversation_log("> %s\n", text);
    const char *name = line_cut(&text, ' ');
    if (strcmp(name, "wait") == 0)
        stage_wait(&(bool){false}, strtoull(text, NULL, 10) % WAIT_MS_MAX);
    if (strcmp(name, "restart") == 0) stage_restart(false);
    if (strcmp(name, "kill") == 0) stage_restart(true);
    if (strcmp(name, "damage") == 0) {
        line_parse(text, NULL, &run.damage);
        damage_set(&run.damage);
    }
    if (strcmp(name, "garble") == 0) {
        struct line line;
        line_parse(text, &run.arena, &line);
        garble_start(&line, run.checksum);
    }
    for (run.speaker = 0; run.speaker < COUNT_OF(cast); run.speaker++) {
        if (strcmp(name, cast[run.speaker].name) != 0) continue;
        run.text = text;
        stage_run_client(line_send);
        stage_wait(&run.speakers[run.speaker].is_answered, run.wait_ms);
    }
}

// A simulated kill frees the broker's heap, but not what libraries such as zlib have allocated.
// stage_close() still counts the broker's own memory.
static void library_leaks_allow(bool allows) {
#ifdef RT_HAS_ASAN
    if (allows)
        __lsan_disable();
    else
        __lsan_enable();
#else
    (void)allows;
#endif
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    memset(&run, 0, sizeof(run));
    char *rest = rt_arena_text(&run.arena, RT_BYTES(data, size));
    run.checksum = rt_crc32c(0, RT_BYTES(data, size));
    damage_set(NULL);
    const char *const *flags = strstr(rest, "cramped") ? cramped_flags : open_flags;
    bool kills = strstr(rest, "kill") != NULL;
    if (kills) library_leaks_allow(true);
    stage_open(strstr(rest, "secure") ? secure_flags : flags);
    for (unsigned i = 0; *rest && i < LINES_MAX; i++) line_run(line_cut(&rest, '\n'));
    stage_close();
    if (kills) library_leaks_allow(false);
    garble_stop();
    rt_arena_fini(&run.arena);
    return 0;
}
