#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "tests/lib/certificates.h"
#include "tests/lib/conformance_stream.h"

static struct certificates certificates;
static struct rt_tls server_tls, client_tls;
static struct stream_run run;

static void run_reset(void) {
    run = (struct stream_run){.harness = {.transport = "tls+tcp", .place = HARNESS_TWO_LOOPS},
                              .server_tls = &server_tls,
                              .client_tls = &client_tls};
}

static void set_up(void) {
    cr_assert(certificates_make(&certificates), "openssl is needed to make certificates");
    server_tls =
        (struct rt_tls){.cert_file = certificates.server_cert, .key_file = certificates.server_key};
    client_tls = (struct rt_tls){
        .ca_file = certificates.ca, .verify_peer = true, .server_name = "localhost"};
    run_reset();
}

static void tear_down(void) {
    certificates_remove(&certificates);
}

TestSuite(runtime_stream_tls, .init = set_up, .fini = tear_down);

static void play(const struct stream_case *stream_case) {
    stream_run_set(&run, stream_case);
    cr_assert(harness_run_real(&run.harness), "%s", run.harness.failure);
}

#define OVER_TLS(name)               \
    Test(runtime_stream_tls, name) { \
        play(&stream_case_##name);   \
    }
STREAM_CASES(OVER_TLS)

// HANDSHAKES

static void say_hello(struct stream_end *end) {
    rt_conn_send(&end->conn, RT_BYTES_LITERAL("\0\0\0\5hello"));
}

static void hello_frame(struct stream_end *end, const struct rt_frame *frame) {
    HARNESS_CHECK(end->harness, frame->size == 5);
    rt_conn_finish(&end->conn);
}

static void hello_closed(struct stream_end *end) {
    HARNESS_CHECK(end->harness, end->frames == 1);
}

static const struct stream_case hello = {.name = "hello",
                                         .server = {.frame = hello_frame, .closed = hello_closed},
                                         .client = {.opened = say_hello, .or_why = RT_ERESET}};

static const struct stream_case no_handshake = {.name = "no_handshake",
                                                .server = {.why = RT_ETLS},
                                                .client = {.opened = say_hello, .why = RT_ETLS}};

Test(runtime_stream_tls, a_certificate_of_an_unknown_authority_is_rejected) {
    client_tls.ca_file = certificates.other_ca;
    play(&no_handshake);
}

Test(runtime_stream_tls, a_certificate_for_another_server_name_is_rejected) {
    client_tls.server_name = "elsewhere";
    play(&no_handshake);
}

Test(runtime_stream_tls, a_client_that_does_not_verify_the_server_can_connect) {
    client_tls = (struct rt_tls){0};
    play(&hello);
}

Test(runtime_stream_tls, a_client_with_a_required_certificate_is_accepted) {
    server_tls.verify_peer = true;
    server_tls.ca_file = certificates.ca;
    client_tls.cert_file = certificates.client_cert;
    client_tls.key_file = certificates.client_key;
    play(&hello);
}

Test(runtime_stream_tls, a_client_without_a_required_certificate_is_rejected) {
    server_tls.verify_peer = true;
    server_tls.ca_file = certificates.ca;
    play(&no_handshake);
}

Test(runtime_stream_tls, optional_certificates_are_verified_if_present) {
    server_tls.verify_peer = server_tls.cert_optional = true;
    server_tls.ca_file = certificates.ca;
    play(&hello);
    run_reset();
    client_tls.cert_file = certificates.client_cert;
    client_tls.key_file = certificates.client_key;
    play(&hello);
    run_reset();
    server_tls.ca_file = certificates.other_ca;
    play(&no_handshake);
}

Test(runtime_stream_tls, peers_agree_on_a_version_that_both_offer) {
    server_tls.versions = "TLSv1.2";
    play(&hello);
    run_reset();
    client_tls.versions = " TLSv1.3,";
    play(&no_handshake);
    run_reset();
    server_tls.versions = "TLSv1.2,TLSv1.3";
    play(&hello);
}

Test(runtime_stream_tls, peers_agree_on_a_cipher_suite_that_both_offer) {
    server_tls.ciphers =
        "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384";
    play(&hello);
    run_reset();
    client_tls.ciphers = "ECDHE-ECDSA-AES128-GCM-SHA256,ECDHE-RSA-AES128-GCM-SHA256";
    play(&no_handshake);
    run_reset();
    server_tls.ciphers = client_tls.ciphers = "TLS_AES_128_GCM_SHA256";
    play(&hello);
    run_reset();
    client_tls.ciphers = "TLS_CHACHA20_POLY1305_SHA256";
    play(&no_handshake);
}

static const char *subject_expected;

static void subject_frame(struct stream_end *end, const struct rt_frame *frame) {
    struct rt_buf subject = {0};
    bool found = rt_conn_certified_subject(&end->conn, &subject);
    HARNESS_CHECK(end->harness, found == (subject_expected != NULL));
    if (found)
        HARNESS_CHECK(end->harness,
                      rt_bytes_equal(rt_buf_bytes(&subject), rt_bytes_of(subject_expected)));
    rt_buf_fini(&subject);
    hello_frame(end, frame);
}

static const struct stream_case subject = {
    .name = "subject",
    .server = {.frame = subject_frame, .closed = hello_closed},
    .client = {.opened = say_hello, .or_why = RT_ERESET}};

// The expected subject is the text that Java returns for the same certificate.
Test(runtime_stream_tls, the_subject_of_a_certificate_is_formatted_as_in_java) {
    static const char fancy[] =
        "openssl req -new -key client.key -utf8 -multivalue-rdn -out fancy.csr -subj "
        "'/C=DE/O=Acme, Inc./OU=R\\+D=1+UID=7/emailAddress=a@b/CN= J\303\274rgen  #1 '\n"
        "openssl x509 -req -in fancy.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2"
        " -out fancy.pem";
    char path[CERTIFICATES_PATH_SIZE];
    cr_assert(certificates_convert(&certificates, fancy));
    snprintf(path, sizeof(path), "%s/fancy.pem", certificates.directory);
    server_tls.verify_peer = server_tls.cert_optional = true;
    server_tls.ca_file = certificates.ca;
    subject_expected = NULL;
    play(&subject);
    run_reset();
    client_tls.cert_file = path;
    client_tls.key_file = certificates.client_key;
    subject_expected =
        "CN=\\ J\303\274rgen  \\#1\\ ,1.2.840.113549.1.9.1=#1603614062,"
        "OU=R\\+D\\=1+UID=7,O=Acme\\, Inc.,C=DE";
    play(&subject);
}

static void name_frame(struct stream_end *end, const struct rt_frame *frame) {
    char name[64], small[6];
    HARNESS_CHECK(end->harness, rt_conn_certified_name(&end->conn, name, sizeof(name)) == 6);
    HARNESS_CHECK(end->harness, strcmp(name, "second") == 0);
    HARNESS_CHECK(end->harness, rt_conn_certified_name(&end->conn, small, sizeof(small)) == 0);
    hello_frame(end, frame);
}

// An HTTP request can outlive its connection, and ask for the certificate then.
static void name_closed(struct stream_end *end) {
    char name[64];
    HARNESS_CHECK(end->harness, !end->conn.transport_state);
    HARNESS_CHECK(end->harness, rt_conn_certified_name(&end->conn, name, sizeof(name)) == 0);
    hello_closed(end);
}

static const struct stream_case common_name = {
    .name = "common_name",
    .server = {.frame = name_frame, .closed = name_closed},
    .client = {.opened = say_hello, .or_why = RT_ERESET}};

Test(runtime_stream_tls, the_last_of_two_common_names_in_a_certificate_is_used) {
    static const char two[] =
        "openssl req -new -key client.key -out two.csr -subj '/CN=first/O=Acme/CN=second'\n"
        "openssl x509 -req -in two.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2"
        " -out two.pem";
    char path[CERTIFICATES_PATH_SIZE];
    cr_assert(certificates_convert(&certificates, two));
    snprintf(path, sizeof(path), "%s/two.pem", certificates.directory);
    server_tls.verify_peer = true;
    server_tls.ca_file = certificates.ca;
    client_tls.cert_file = path;
    client_tls.key_file = certificates.client_key;
    play(&common_name);
}

static void say_and_close(struct stream_end *end) {
    say_hello(end);
    rt_conn_close(&end->conn, RT_OK);
}

Test(runtime_stream_tls, closing_with_unsent_output_resets_the_connection) {
    const struct stream_case dropped = {
        .name = "dropped", .server = {.why = RT_ERESET}, .client = {.opened = say_and_close}};
    play(&dropped);
}

// PEERS THAT DO NOT START TLS

static void plain_dial(struct harness *harness, const char *scheme) {
    char dial[128];
    snprintf(dial, sizeof(dial), "%s%s", scheme, strstr(harness->dial, "://"));
    snprintf(harness->dial, sizeof(harness->dial), "%s", dial);
}

static void (*start_dialing)(struct harness *harness, struct rt_loop *loop);

static void start_plain(struct harness *harness, struct rt_loop *loop) {
    plain_dial(harness, "tcp");
    start_dialing(harness, loop);
}

static void play_plain(const struct stream_case *stream_case) {
    stream_run_set(&run, stream_case);
    start_dialing = run.harness.sides[1].start;
    run.harness.sides[1].start = start_plain;
    run.client_tls = NULL;
    cr_assert(harness_run_real(&run.harness), "%s", run.harness.failure);
}

Test(runtime_stream_tls, a_client_that_sends_plain_text_is_disconnected) {
    const struct stream_case plain = {
        .name = "plain",
        .server = {.why = RT_ETLS},
        .client = {
            .opened = say_hello, .frame = NULL, .why = RT_ETOOBIG, .or_why = STREAM_WHY_ANY}};
    play_plain(&plain);
}

Test(runtime_stream_tls, a_client_that_starts_no_handshake_times_out) {
    const struct stream_case silent = {
        .name = "silent",
        .server = {.options = {.open_timeout_ms = 50}, .why = RT_ETIMEDOUT},
        .client = {.or_why = STREAM_WHY_ANY}};
    play_plain(&silent);
}

// CONFIGURATION

static rt_err listen_err;
static struct rt_why listen_why;

static void no_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    (void)listener;
    (void)loop;
    rt_incoming_refuse(incoming);
}

static void try_listen(struct harness *harness, struct rt_loop *loop) {
    static struct rt_listener listener;
    static const struct rt_listener_events events = {.name = "tls", .on_incoming = no_incoming};
    listen_err = rt_listener_open(&listener, loop, "tls+tcp://127.0.0.1:0", &events, false,
                                  run.server_tls, &listen_why);
    harness_end(harness);
}

static void check_listen(rt_err err, const char *says) {
    static struct harness harness = {.sides = {{try_listen}}};
    cr_assert(harness_run_real(&harness), "%s", harness.failure);
    cr_assert_eq(listen_err, err);
    cr_assert(strstr(listen_why.text, says), "%s", listen_why.text);
}

Test(runtime_stream_tls, the_error_for_a_missing_certificate_file_contains_its_path) {
    server_tls.cert_file = "/nowhere/server.pem";
    check_listen(RT_ETLS, "cannot open /nowhere/server.pem: No such file or directory");
}

Test(runtime_stream_tls, the_error_for_a_key_file_without_a_key_contains_its_path) {
    server_tls.key_file = certificates.ca;
    check_listen(RT_ETLS, certificates.ca);
}

Test(runtime_stream_tls, certificate_without_key_is_refused) {
    server_tls.key_file = NULL;
    check_listen(RT_ETLS, "holds no private key");
}

Test(runtime_stream_tls, server_without_certificate_is_refused) {
    run.server_tls = NULL;
    check_listen(RT_EINVAL, "no certificate");
}

Test(runtime_stream_tls, verifying_without_an_authority_is_refused) {
    server_tls.verify_peer = true;
    check_listen(RT_EINVAL, "trusted certificates");
}
