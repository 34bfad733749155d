// Commands that show messages. The broker sends an entry without its metadata, which are in
// headers; entries with a batch are taken apart here. docs/protocols/pulsar-admin.md, 7.3.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "proto/pulsar/pulsar_types.h"
#include "runtime/text/time_text.h"

enum { HEADER_SIZE = 1024, PROPERTIES_SIZE = 64 << 10, ROW = 16 };

// HEX DUMP, in the layout of Netty

static void hex_rows_print(struct rt_bytes data) {
    for (size_t at = 0; at < data.size; at += ROW) {
        printf("|%08zx|", at);
        for (size_t i = at; i < at + ROW; i++) {
            if (i < data.size)
                printf(" %02x", data.data[i]);
            else
                printf("   ");
        }
        printf(" |");
        for (size_t i = at; i < at + ROW; i++) {
            uint8_t c = i < data.size ? data.data[i] : ' ';
            putchar(c < ' ' || c > '~' ? '.' : c);
        }
        printf("|\n");
    }
}

static void hex_dump_print(struct rt_bytes data) {
    static const char line[] =
        "+--------+-------------------------------------------------+----------------+\n";
    if (!data.size) return (void)puts("");
    printf(
        "         +-------------------------------------------------+\n"
        "         |  0  1  2  3  4  5  6  7  8  9  a  b  c  d  e  f |\n%s",
        line);
    hex_rows_print(data);
    fputs(line, stdout);
}

// MESSAGES

static void time_print(const struct admin_session *session, const char *label, const char *header,
                       bool always) {
    char text[HEADER_SIZE];
    uint64_t ms = 0;
    admin_answer_header(session, header, text, sizeof(text));
    if (text[0] && rt_time_parse(rt_bytes_of(text), &ms)) ms = 0;
    if (ms || always) printf("%s: %" PRIu64 "\n", label, ms);
}

static void id_and_times_print(const struct admin_session *session, int64_t index) {
    char id[HEADER_SIZE];
    admin_answer_header(session, "X-Pulsar-Message-ID", id, sizeof(id));
    if (index < 0)
        printf("Message ID: %s\n", id);
    else
        printf("Batch Message ID: %s:%" PRId64 "\n", id, index);
    time_print(session, "Publish time", "X-Pulsar-publish-time", true);
    time_print(session, "Event time", "X-Pulsar-event-time", true);
    time_print(session, "Deliver at time", "X-Pulsar-deliver-at-time", false);
}

static void properties_print(const struct admin_session *session,
                             const struct proto_pulsar_single_metadata *single) {
    struct rt_why why;
    json_t *all = NULL;
    char *text = rt_alloc(PROPERTIES_SIZE);
    admin_answer_header(session, "X-Pulsar-PROPERTY", text, PROPERTIES_SIZE);
    if (text[0]) RT_IGNORE(rt_json_parse(rt_bytes_of(text), &all, &why));
    if (!json_is_object(all)) {
        json_decref(all);
        all = json_object();
    }
    for (size_t i = 0; single && i < single->properties_count; i++) {
        struct rt_bytes key = single->properties[i].key, value = single->properties[i].value;
        json_t *item = json_stringn((const char *)value.data, value.size);
        if (item) json_object_setn_new(all, (const char *)key.data, key.size, item);
    }
    if (json_object_size(all)) {
        puts("Properties:");
        admin_value_print(all);
    }
    json_decref(all);
    rt_free(text);
}

static void separator_print(uint64_t shown) {
    if (shown) puts("-------------------------------------------------------------------------\n");
}

// Returns the number of messages printed, or -1 if the batch is damaged.
static int64_t batch_print(const struct admin_session *session, uint64_t shown, uint64_t most,
                           uint64_t count) {
    struct rt_reader r = rt_reader_over(RT_BYTES(session->body, session->body_size));
    struct rt_arena arena = {0};
    uint64_t i = 0;
    for (; i < count && i < most && !rt_reader_failed(&r); i++) {
        struct proto_pulsar_single_metadata single;
        struct rt_bytes bytes = rt_read_bytes(&r, rt_read_be32(&r));
        if (proto_pb_decode(&proto_pulsar_single_metadata_message, bytes, &arena, &single))
            rt_reader_fail(&r);
        struct rt_bytes data =
            rt_read_bytes(&r, rt_reader_failed(&r) ? 0 : (size_t)single.payload_size);
        if (rt_reader_failed(&r)) break;
        separator_print(shown + i);
        id_and_times_print(session, (int64_t)i);
        properties_print(session, &single);
        hex_dump_print(data);
    }
    rt_arena_fini(&arena);
    return rt_reader_failed(&r) ? -1 : (int64_t)i;
}

// Prints up to `most` messages of the last response.
static int64_t entry_print(struct admin_session *session, uint64_t shown, uint64_t most) {
    char count[HEADER_SIZE], encrypted[HEADER_SIZE];
    admin_answer_header(session, "X-Pulsar-num-batch-message", count, sizeof(count));
    admin_answer_header(session, "X-Pulsar-Is-Encrypted", encrypted, sizeof(encrypted));
    if (count[0] && strcmp(encrypted, "true") != 0)
        return batch_print(session, shown, most, strtoull(count, NULL, 10));
    separator_print(shown);
    id_and_times_print(session, -1);
    properties_print(session, NULL);
    hex_dump_print(RT_BYTES(session->body, session->body_size));
    return 1;
}

static int one_message_show(struct admin_session *session, struct admin_words *words,
                            const char *form) {
    struct rt_buf path = {0};
    int status = CLI_USAGE;
    if (admin_text_fill(session, form, words, &path)) {
        status = CLI_FAILED;
        if (!admin_ask(session, "GET", (const char *)path.data, RT_BYTES("", 0))) {
        } else if (session->status >= 300) {
            status = admin_answer_show(session, "GET");
        } else if (entry_print(session, 0, 1) > 0) {
            status = CLI_OK;
        }
    }
    rt_buf_fini(&path);
    return status;
}

int admin_examine_message(struct admin_session *session, struct admin_words *words) {
    return one_message_show(
        session, words,
        "{topic}/examinemessage?initialPosition={initialPosition}&messagePosition="
        "{messagePosition|number}");
}

int admin_message_by_id(struct admin_session *session, struct admin_words *words) {
    return one_message_show(session, words,
                            "{topic}/ledger/{ledgerId|number}/entry/{entryId|number}");
}

int admin_peek_messages(struct admin_session *session, struct admin_words *words) {
    struct rt_buf path = {0}, count = {0};
    bool is_valid = admin_text_fill(session, "{topic}/subscription/{subscription}", words, &path) &&
                    admin_text_fill(session, "{count|number}", words, &count);
    uint64_t most = is_valid ? strtoull((const char *)count.data, NULL, 10) : 0, shown = 0;
    int status = is_valid ? CLI_OK : CLI_USAGE;
    for (uint64_t n = 1; shown < most && status == CLI_OK; n++) {
        struct rt_buf one = {0};
        rt_buf_print(&one, "%s/position/%" PRIu64 "%c", (const char *)path.data, n, 0);
        bool is_answered = admin_ask(session, "GET", (const char *)one.data, RT_BYTES("", 0));
        rt_buf_fini(&one);
        if (is_answered && session->status == 404 && n > 1) break;  // the end of the topic
        int64_t printed = -1;
        if (is_answered && session->status < 300)
            printed = entry_print(session, shown, most - shown);
        else if (is_answered)
            admin_answer_show(session, "GET");
        if (printed < 0) status = CLI_FAILED;
        shown += printed > 0 ? (uint64_t)printed : 0;
    }
    rt_buf_fini(&path);
    rt_buf_fini(&count);
    return status;
}
