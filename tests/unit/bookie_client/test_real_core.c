// Our client sends every kind of request to our bookie, in both versions of the protocol. The
// bookie's store and journal are fakes.
#include <criterion/criterion.h>
#include <string.h>

#include "bookie/client/bookies.h"
#include "proto/bookkeeper/bookkeeper_local.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "tests/lib/certificates.h"
#include "tests/lib/entry_lists.h"
#include "tests/unit/bookie_protocol/fixture.h"

enum { LEDGER = 7, ENTRIES = 8, BATCH = 6, PAYLOAD = 9000 };

static struct talk {
    struct bookies_options options;
    struct bookies *bookies;
    struct rt_task closed;
    bool is_closed;
    struct proto_ledger_keys keys;
    uint8_t payload[PAYLOAD];
    struct bookies_op op;
    struct bookies_request request;
    enum bookies_result result;
    unsigned dones;
    // Parts of the answer.
    struct bookies_answer answer;  // its pointers are not valid
    struct rt_buf body, lac_body, entries;
    int64_t batch_count;  // of the entries, which have been checked
} talk;

static void body_check(struct rt_bytes body, int64_t entry);

static void done(struct bookies_op *op, enum bookies_result result,
                 const struct bookies_answer *answer) {
    (void)op;
    talk.dones++;
    talk.result = result;
    talk.answer = *answer;
    rt_buf_clear(&talk.body);
    rt_buf_clear(&talk.lac_body);
    rt_buf_clear(&talk.entries);
    rt_buf_append(&talk.body, rt_slice_bytes(answer->body));
    rt_buf_append(&talk.lac_body, answer->lac_body);
    rt_buf_append(&talk.entries, answer->entries);
    struct bookies_batch rest = answer->batch;
    struct rt_slice entry;
    for (talk.batch_count = 0; bookies_batch_next(&rest, &entry); talk.batch_count++)
        body_check(rt_slice_bytes(entry), talk.request.entry + talk.batch_count);
}

static void open_act(struct fixture *fixture) {
    talk.bookies = bookies_open(fixture->loop, &talk.options);
}

static void closed_run(struct rt_task *task) {
    (void)task;
    talk.is_closed = true;
}

static void close_act(struct fixture *fixture) {
    (void)fixture;
    rt_buf_fini(&talk.body);
    rt_buf_fini(&talk.lac_body);
    rt_buf_fini(&talk.entries);
    rt_task_init(&talk.closed, closed_run, "test closed");
    bookies_close(talk.bookies, &talk.closed);
}

static void ask_act(struct fixture *fixture) {
    (void)fixture;
    bookies_send(talk.bookies, &talk.op, RT_BYTES_LITERAL("a:3181"), &talk.request, done);
}

static enum bookies_result ask(struct fixture *fixture, const struct bookies_request *request) {
    unsigned dones = talk.dones;
    talk.request = *request;
    fixture_act(fixture, ask_act);
    cr_assert_eq(talk.dones, dones + 1, "%s was not answered", proto_bk_kind_name(request->kind));
    return talk.result;
}

static enum bookies_result add(struct fixture *fixture, int64_t entry, unsigned flags) {
    uint8_t head[PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX];
    const struct rt_bytes payload = RT_BYTES(talk.payload, PAYLOAD);
    const struct proto_entry fields = {
        .ledger = LEDGER, .entry = entry, .lac = entry - 1, .length = PAYLOAD * (entry + 1)};
    size_t size = proto_entry_head_encode(&talk.keys, &fields, &payload, 1, head);
    const struct rt_slice part = rt_slice_static(payload);
    return ask(fixture, &(struct bookies_request){.kind = PROTO_BK_ADD,
                                                  .flags = flags,
                                                  .ledger = LEDGER,
                                                  .entry = entry,
                                                  .key = talk.keys.master,
                                                  .head = RT_BYTES(head, size),
                                                  .parts = &part,
                                                  .part_count = 1});
}

static enum bookies_result read_entry(struct fixture *fixture, int64_t entry, unsigned flags) {
    return ask(fixture,
               &(struct bookies_request){.kind = PROTO_BK_READ,
                                         .flags = flags,
                                         .ledger = LEDGER,
                                         .entry = entry,
                                         .key = flags & PROTO_BK_FENCE ? talk.keys.master : NULL});
}

static void body_check(struct rt_bytes body, int64_t entry) {
    struct proto_entry found;
    cr_assert_eq(proto_entry_open(&talk.keys, body, LEDGER, entry, &found), RT_OK);
    cr_expect_eq(found.lac, entry - 1);
    cr_expect(rt_bytes_equal(found.payload, RT_BYTES(talk.payload, PAYLOAD)));
}

static void entries_talk(struct fixture *fixture) {
    for (int64_t entry = 0; entry < ENTRIES; entry++)
        cr_assert_eq(add(fixture, entry, 0), BOOKIES_OK);
    cr_assert_eq(read_entry(fixture, 2, 0), BOOKIES_OK);
    body_check(rt_buf_bytes(&talk.body), 2);
    cr_assert_eq(read_entry(fixture, -1, 0), BOOKIES_OK);
    body_check(rt_buf_bytes(&talk.body), ENTRIES - 1);
    cr_expect_eq(read_entry(fixture, ENTRIES, 0), BOOKIES_NO_ENTRY);
    cr_expect_eq(ask(fixture, &(struct bookies_request){.kind = PROTO_BK_READ, .ledger = 99}),
                 BOOKIES_NO_LEDGER);
}

static void batch_talk(struct fixture *fixture) {
    const struct bookies_request request = {.kind = PROTO_BK_BATCH_READ,
                                            .ledger = LEDGER,
                                            .entry = 1,
                                            .count_max = BATCH,
                                            .size_max = 1 << 20};
    enum bookies_result result = ask(fixture, &request);
    if (talk.options.v3_only) {
        cr_expect_eq(result, BOOKIES_UNSUPPORTED);
        return;
    }
    cr_assert_eq(result, BOOKIES_OK);
    cr_expect_eq(talk.batch_count, BATCH);
    // Within a process each entry, and each length but the first, is a piece of its own.
    cr_expect_eq(talk.answer.batch.piece_count, fixture->local ? 2 * BATCH - 1 : 0);
}

static void lac_talk(struct fixture *fixture) {
    struct rt_buf record = {0};
    int64_t lac;
    proto_explicit_lac_make(&talk.keys, LEDGER, 3, &record);
    cr_expect_eq(ask(fixture, &(struct bookies_request){.kind = PROTO_BK_WRITE_LAC,
                                                        .ledger = LEDGER,
                                                        .lac = 3,
                                                        .key = talk.keys.master,
                                                        .head = rt_buf_bytes(&record)}),
                 BOOKIES_OK);
    rt_buf_fini(&record);
    cr_assert_eq(
        ask(fixture, &(struct bookies_request){.kind = PROTO_BK_READ_LAC, .ledger = LEDGER}),
        BOOKIES_OK);
    cr_assert(talk.answer.has_lac_body && talk.answer.has_last_entry);
    cr_assert_eq(proto_explicit_lac_open(&talk.keys, rt_buf_bytes(&talk.lac_body), LEDGER, &lac),
                 RT_OK);
    cr_expect_eq(lac, 3);
    const struct bookies_request poll = {.kind = PROTO_BK_READ,
                                         .flags = PROTO_BK_HAS_PREVIOUS_LAC | PROTO_BK_PIGGYBACK,
                                         .ledger = LEDGER,
                                         .entry = -1,
                                         .previous_lac = 1,
                                         .timeout_ms = 1000};
    cr_assert_eq(ask(fixture, &poll), BOOKIES_OK);
    cr_expect_eq(talk.answer.entry, 2);
    cr_expect(talk.answer.has_max_lac);
    body_check(rt_buf_bytes(&talk.body), 2);
}

static void rest_talk(struct fixture *fixture) {
    struct rt_buf ids = {0};
    cr_expect_eq(
        ask(fixture, &(struct bookies_request){.kind = PROTO_BK_FORCE_LEDGER, .ledger = LEDGER}),
        BOOKIES_OK);
    cr_assert_eq(ask(fixture, &(struct bookies_request){.kind = PROTO_BK_BOOKIE_INFO}), BOOKIES_OK);
    cr_expect_eq(talk.answer.total_bytes, 1000);
    cr_expect_eq(talk.answer.free_bytes, 300);
    cr_assert_eq(
        ask(fixture, &(struct bookies_request){.kind = PROTO_BK_LIST_ENTRIES, .ledger = LEDGER}),
        BOOKIES_OK);
    cr_assert_eq(test_entry_list_decode(rt_buf_bytes(&talk.entries), &ids), RT_OK);
    cr_expect_eq(ids.size, ENTRIES * sizeof(int64_t));
    rt_buf_fini(&ids);
}

static void fence_talk(struct fixture *fixture) {
    struct proto_ledger_keys own = talk.keys;
    proto_ledger_keys_make(&talk.keys, PROTO_DIGEST_CRC32C, RT_BYTES_LITERAL("wrong"));
    cr_expect_eq(read_entry(fixture, -1, PROTO_BK_FENCE), BOOKIES_UNAUTHORIZED);
    talk.keys = own;
    cr_expect_eq(read_entry(fixture, -1, PROTO_BK_FENCE), BOOKIES_OK);
    cr_expect_eq(add(fixture, ENTRIES, 0), BOOKIES_FENCED);
    cr_expect_eq(add(fixture, ENTRIES, PROTO_BK_RECOVERY | PROTO_BK_HIGH_PRIORITY), BOOKIES_OK);
}

static void talk_run(const struct bookies_options *options,
                     void (*prepare)(struct fixture *fixture)) {
    talk = (struct talk){.options = *options};
    memset(talk.payload, 'p', PAYLOAD);
    proto_ledger_keys_make(&talk.keys, PROTO_DIGEST_CRC32C, RT_BYTES_LITERAL("secret"));
    struct fixture *fixture = fixture_new(0);
    if (prepare) fixture_act(fixture, prepare);
    fixture_start(fixture);
    fixture_act(fixture, open_act);
    entries_talk(fixture);
    batch_talk(fixture);
    lac_talk(fixture);
    rest_talk(fixture);
    fence_talk(fixture);
    fixture_act(fixture, close_act);
    fixture_run(fixture, 100);
    cr_expect(talk.is_closed);
    fixture_close(fixture);
}

Test(bookie_client, all_kinds_of_requests_work_with_our_bookie_in_v2) {
    talk_run(&(struct bookies_options){0}, NULL);
}

Test(bookie_client, all_kinds_of_requests_work_with_our_bookie_in_v3) {
    talk_run(&(struct bookies_options){.v3_only = true}, NULL);
}

// The port of the network is another one, so only the connection within the process can work.
static void server_in_process(struct fixture *fixture) {
    fixture->options.listen = "tcp://a:4181";
    fixture->local = PROTO_BK_LOCAL_ADDRESS "a:3181";
}

Test(bookie_client, a_bookie_in_the_same_process_is_asked_without_the_network) {
    talk_run(&(struct bookies_options){0}, server_in_process);
    talk_run(&(struct bookies_options){.v3_only = true}, server_in_process);
}

// TLS

static struct certificates certificates;

static struct rt_tls_context *context_of(const struct rt_tls *tls, bool server) {
    struct rt_tls_context *context = NULL;
    struct rt_why why = {{0}};
    cr_assert_eq(rt_tls_context_open(tls, server, &context, &why), RT_OK, "%s", why.text);
    return context;
}

static void server_secure(struct fixture *fixture) {
    const struct rt_tls tls = {.cert_file = certificates.server_cert,
                               .key_file = certificates.server_key};
    fixture->options.tls = context_of(&tls, true);
}

static struct rt_tls_context *client_context(const char *server_name) {
    cr_assert(certificates_make(&certificates), "openssl is needed to make certificates");
    const struct rt_tls tls = {
        .ca_file = certificates.ca, .verify_peer = true, .server_name = server_name};
    return context_of(&tls, false);
}

Test(bookie_client, all_kinds_of_requests_work_with_our_bookie_over_tls) {
    struct bookies_options options = {.tls = client_context("localhost")};
    talk_run(&options, server_secure);
    options.v3_only = true;
    talk_run(&options, server_secure);
    rt_tls_context_free(options.tls);
    certificates_remove(&certificates);
}

// First the bookie has no TLS, then a certificate for another host name.
Test(bookie_client, no_request_is_sent_to_a_bookie_without_a_valid_certificate) {
    struct rt_tls_context *tls = client_context(NULL);
    for (unsigned i = 0; i < 2; i++) {
        talk = (struct talk){.options.tls = tls};
        proto_ledger_keys_make(&talk.keys, PROTO_DIGEST_CRC32C, RT_BYTES_LITERAL("secret"));
        struct fixture *fixture = fixture_new(0);
        if (i == 1) fixture_act(fixture, server_secure);
        fixture_start(fixture);
        fixture_act(fixture, open_act);
        cr_expect_eq(add(fixture, 0, 0), BOOKIES_UNREACHABLE);
        cr_expect(rt_list_is_empty(&fixture->store.ledgers), "the bookie has received no add");
        fixture_act(fixture, close_act);
        fixture_run(fixture, 100);
        fixture_close(fixture);
    }
    rt_tls_context_free(tls);
    certificates_remove(&certificates);
}
