// TLS as a transport on top of another transport.
//
//   conn   plaintext   the connection that the protocol uses
//   link               OpenSSL between the two, without a socket of its own
//   under  ciphertext  a raw connection over plain tcp, with its own limits and budget
//
// Neither direction reads or encrypts ahead: `under` is read only while `conn` waits for bytes, and
// output is encrypted only when the socket has taken the previous output. So a link buffers at most
// the bytes of one receive, one TLS record, and OUT_BYTES of output.
#include <assert.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "runtime/address.h"
#include "runtime/login/login_budget.h"
#include "runtime/stream_private.h"
#include "runtime/tls/tls_failure.h"
#include "runtime/tls/tls_private.h"
#include "runtime/tls/tls_trust.h"

enum {
    IN_BYTES = RT_SLAB_64K,
    RECORD_BYTES = 16 << 10,
    RECORD_OVERHEAD = 96,  // header, nonce, MAC and padding
    // The records of one send, with their overhead, fit into one slab.
    OUT_BYTES = RT_SLAB_256K - RECORD_BYTES,
    OUT_BYTES_SCARCE = RT_SLAB_64K - RECORD_BYTES,
    OUT_BYTES_MAX = 1 << 20,  // reached only if a peer requests key updates endlessly
    LAST_WORDS_MS = 5000      // time to send a close_notify or an alert
};

struct tls_link {
    struct rt_conn *conn;
    struct rt_conn under;
    struct rt_tls_context *context;
    SSL *ssl;
    struct rt_slice in;  // received ciphertext that is not decrypted yet
    uint8_t *memory;     // buffer of the receive in flight
    size_t memory_size;
    size_t encrypted;  // bytes of the send in flight that were encrypted
    struct rt_task step;
    rt_err failed;
    bool step_queued, advancing, upgraded, connected, under_closed, closing;
    bool receiving, unreceiving, sending;
    bool has_asked_for_room, has_room;  // for the handshake of a peer without a login
    bool shaken;                        // the handshake is complete
    bool broken;                        // OpenSSL has reported a fatal error
    bool ended;                         // the peer has sent close_notify
    bool cert_wanted;                   // the server requested a certificate
    bool lacks_first_byte;              // the upper connection has consumed RT_TLS_FIRST_BYTE
};

static const struct rt_transport tls;

static struct tls_link *link_of_underlying(struct rt_conn *under) {
    return rt_container_of(under, struct tls_link, under);
}

static void link_advance_later(struct tls_link *link) {
    if (link->step_queued || link->advancing) return;
    link->step_queued = true;
    rt_defer(link->conn->loop, &link->step);
}

// OPENSSL'S INPUT AND OUTPUT

static int bio_read(BIO *bio, char *to, int size) {
    struct tls_link *link = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (link->lacks_first_byte && size > 0) {
        link->lacks_first_byte = false;
        to[0] = RT_TLS_FIRST_BYTE;
        return 1;
    }
    if (link->in.size == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    size_t part = (size_t)size < link->in.size ? (size_t)size : link->in.size;
    memcpy(to, link->in.data, part);
    link->in.data += part;
    link->in.size -= part;
    if (link->in.size == 0) rt_slice_drop(&link->in);
    return (int)part;
}

static int bio_write(BIO *bio, const char *from, int size) {
    struct tls_link *link = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (!link->under_closed) rt_output_stage(&link->under, RT_BYTES(from, (size_t)size));
    return size;
}

static long bio_control(BIO *bio, int command, long number, void *pointer) {
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *rt_tls_bio_method(void) {
    BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "stream");
    if (!method) return NULL;
    BIO_meth_set_read(method, bio_read);
    BIO_meth_set_write(method, bio_write);
    BIO_meth_set_ctrl(method, bio_control);
    return method;
}

// ENDING

// Sends the remaining output (such as an alert), for a limited time, and closes.
static void underlying_conn_finish(struct tls_link *link) {
    struct rt_conn *under = &link->under;
    under->options.stall_timeout_ms = LAST_WORDS_MS;
    if (under->sending) rt_limits_watch(under, rt_loop_now(under->loop), LAST_WORDS_MS);
    rt_conn_finish(under);
}

static _Thread_local struct rt_tls_failure last_failure;

struct rt_tls_failure rt_tls_last_failure(void) {
    return last_failure;
}

const char *rt_tls_last_reason(void) {
    if (last_failure.is_plain) return "the peer does not speak TLS on this port";
    if (last_failure.reason[0]) return last_failure.reason;
    return "the peer has closed the connection: it has no TLS on this port, or refuses our "
           "certificate";
}

static void log_failure(struct tls_link *link) {
    unsigned long code = ERR_peek_error();
    long verified = SSL_get_verify_result(link->ssl);
    const char *reason = ERR_reason_error_string(code);
    bool is_certificate = ERR_GET_REASON(code) == SSL_R_CERTIFICATE_VERIFY_FAILED;
    if (is_certificate && verified != X509_V_OK) reason = X509_verify_cert_error_string(verified);
    bool is_other_host = is_certificate && (verified == X509_V_ERR_HOSTNAME_MISMATCH ||
                                            verified == X509_V_ERR_IP_ADDRESS_MISMATCH);
    last_failure =
        (struct rt_tls_failure){.is_certificate = is_certificate,
                                .is_other_host = is_other_host,
                                .is_plain = ERR_GET_REASON(code) == SSL_R_WRONG_VERSION_NUMBER};
    if (is_other_host)
        rt_tls_mismatch_print(link->ssl, link->context->options.any_name_setting,
                              last_failure.reason);
    else if (reason)
        snprintf(last_failure.reason, sizeof(last_failure.reason), "%s", reason);
    rt_log_write(is_other_host ? RT_LOG_WARN : RT_LOG_INFO, "tls",
                 "connection failed peer=%s stage=%s reason=\"%s\"", rt_conn_peer(link->conn),
                 link->shaken ? "open" : "handshake", reason ? last_failure.reason : "unknown");
}

static void link_fail_with_tls_error(struct tls_link *link) {
    log_failure(link);
    ERR_clear_error();
    link->broken = true;
    link->failed = RT_ETLS;
    underlying_conn_finish(link);  // OpenSSL may have queued an alert
}

// Determines the error of a closed connection. With TLS 1.3 a server may reject the client's
// certificate after the client considers the connection open, and its alert may be lost when it
// closes. So an unexpected end is reported as RT_ETLS during the handshake, and also later if the
// server requested a certificate and has sent nothing yet.
static rt_err close_error_classify(const struct tls_link *link, rt_err why) {
    if (!link->connected) return why ? why : RT_ERESET;
    if (why != RT_OK && why != RT_ERESET && why != RT_EIO) return why;
    bool turned_away = link->cert_wanted && link->conn->stats.in_bytes == 0;
    return !link->shaken || turned_away ? RT_ETLS : RT_ERESET;
}

static void link_free_and_notify(struct tls_link *link) {
    struct rt_conn *conn = link->conn;
    rt_err failed = link->failed;
    SSL_free(link->ssl);
    rt_slice_drop(&link->in);
    if (link->context) rt_tls_context_free(link->context);
    rt_free(link);
    rt_conn_detached(conn, failed);
}

// PROGRESS

static void on_handshake_memory_reserved(struct rt_conn *conn) {
    struct tls_link *link = conn->transport_state;
    link->has_room = true;
    link_advance_later(link);
}

// Reserves the handshake's memory only once the peer has sent data, so a silent peer takes none.
static bool may_shake_hands(struct tls_link *link) {
    if (link->has_room || !rt_conn_awaits_login(link->conn)) return true;
    if (link->in.size && !link->has_asked_for_room) {
        link->has_asked_for_room = true;
        rt_conn_login_reserve_handshake(link->conn, on_handshake_memory_reserved);
    }
    return false;
}

static void shake_hands(struct tls_link *link) {
    if (!may_shake_hands(link)) return;
    ERR_clear_error();
    int done = SSL_do_handshake(link->ssl);
    if (done == 1) {
        link->shaken = true;
        rt_conn_login_unreserve(link->conn);
        rt_conn_opened(link->conn);
    } else if (SSL_get_error(link->ssl, done) != SSL_ERROR_WANT_READ) {
        link_fail_with_tls_error(link);
    }
}

static size_t decrypt(struct tls_link *link) {
    size_t size = 0;
    while (size < link->memory_size && !link->ended && !link->broken) {
        size_t part = 0;
        ERR_clear_error();
        int done = SSL_read_ex(link->ssl, link->memory + size, link->memory_size - size, &part);
        size += part;
        if (done == 1) continue;
        int code = SSL_get_error(link->ssl, done);
        if (code == SSL_ERROR_WANT_READ) break;
        link->ended = code == SSL_ERROR_ZERO_RETURN;
        if (!link->ended) link_fail_with_tls_error(link);
    }
    return size;
}

// Returns false when the receive in flight must wait for more input.
static bool receive_some(struct tls_link *link) {
    size_t size = decrypt(link);
    rt_err err = RT_OK;
    if (size == 0 && !link->ended) {
        err = link->failed ? link->failed : link->unreceiving ? RT_ECANCELED : RT_OK;
        if (!err) return false;
    }
    link->receiving = link->unreceiving = false;
    rt_conn_received(link->conn, size, err);
    return true;
}

static void report_end(struct tls_link *link, rt_err err) {
    if (link->sending) {
        link->sending = false;
        rt_conn_sent(link->conn, 0, err);
    }
    if (link->receiving && link->closing) {
        link->receiving = false;
        rt_conn_received(link->conn, 0, err);
    }
}

// Reads ciphertext only while it is needed.
static void underlying_pause_or_resume(struct tls_link *link) {
    if (link->under_closed) return;
    bool wanted = link->shaken ? link->receiving : !link->broken;
    if (wanted && link->in.size == 0)
        rt_conn_resume(&link->under);
    else
        rt_conn_pause(&link->under);
}

static void link_advance(struct tls_link *link) {
    if (link->advancing) return;  // a caller further up the stack continues
    link->advancing = true;
    if (link->connected && !link->shaken && !link->failed && !link->closing) shake_hands(link);
    while (link->shaken && link->receiving && !link->closing && receive_some(link)) {
    }
    if (link->closing)
        report_end(link, RT_ECANCELED);
    else if (link->failed)
        report_end(link, link->failed);
    link->advancing = false;
    underlying_pause_or_resume(link);
    if (link->under_closed && !link->step_queued && (link->closing || !link->shaken))
        link_free_and_notify(link);
}

static void on_deferred_advance(struct rt_task *task) {
    struct tls_link *link = rt_container_of(task, struct tls_link, step);
    link->step_queued = false;
    if (link->upgraded) {
        link->in = rt_input_take(link->conn);
        link->upgraded = false;
    }
    link_advance(link);
}

// THE LOWER CONNECTION

static void on_underlying_opened(struct rt_conn *under) {
    struct tls_link *link = link_of_underlying(under);
    link->connected = true;
    link_advance(link);
}

static void on_underlying_frame(struct rt_conn *under, const struct rt_frame *frame) {
    struct tls_link *link = link_of_underlying(under);
    assert(link->in.size == 0);
    link->in = rt_frame_slice(frame, 0, frame->size);
    link_advance(link);
}

// The thresholds are set so that this is called when the output queue is empty.
static void on_underlying_drained(struct rt_conn *under) {
    struct tls_link *link = link_of_underlying(under);
    if (!link->sending || link->closing || link->failed) return;
    link->sending = false;
    rt_conn_sent(link->conn, link->encrypted, RT_OK);
}

static void on_underlying_closed(struct rt_conn *under, rt_err why) {
    struct tls_link *link = link_of_underlying(under);
    link->under_closed = true;
    if (!link->failed) {
        link->failed = close_error_classify(link, why);
        if (link->failed == RT_ETLS) last_failure = (struct rt_tls_failure){0};
    }
    link_advance(link);
}

static const struct rt_conn_events under_events = {.name = "tls",
                                                   .on_open = on_underlying_opened,
                                                   .on_frame = on_underlying_frame,
                                                   .on_closed = on_underlying_closed,
                                                   .on_drained = on_underlying_drained};

// Time limits are disabled here, since the upper connection knows what it waits for.
static struct rt_stream_options underlying_conn_options(const struct rt_conn *conn) {
    return (struct rt_stream_options){.framing = RT_FRAMES_RAW,
                                      .frame_size_max = IN_BYTES,
                                      .out_high_bytes = 1,
                                      .out_bytes_max = OUT_BYTES_MAX,
                                      .open_timeout_ms = RT_NO_TIMEOUT,
                                      .frame_timeout_ms = RT_NO_TIMEOUT,
                                      .stall_timeout_ms = RT_NO_TIMEOUT,
                                      .budget = conn->options.budget,
                                      .is_mostly_idle = conn->options.is_mostly_idle};
}

// OPENING

static int on_client_cert_requested(SSL *ssl, void *argument) {
    (void)ssl;
    struct tls_link *link = argument;
    link->cert_wanted = true;
    return 1;
}

static struct tls_link *link_new(struct rt_conn *conn) {
    struct tls_link *link = RT_NEW(struct tls_link);
    link->conn = conn;
    rt_task_init(&link->step, on_deferred_advance, "tls");
    return link;
}

// SNI does not allow IP addresses; an address is verified against the IP addresses in the
// certificate.
static void server_name_set(struct tls_link *link, const char *host) {
    const char *name =
        link->context->options.server_name ? link->context->options.server_name : host;
    if (!name || !name[0]) return;
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(name);
    bool set = true;
    if (!address) set = SSL_set_tlsext_host_name(link->ssl, name) == 1;
    if (link->context->verifies_name)
        set &= address ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(link->ssl), name) == 1
                       : SSL_set1_host(link->ssl, name) == 1;
    ASN1_OCTET_STRING_free(address);
    if (!set) link->failed = RT_ETLS;
}

// Takes over the reference to the context.
static void session_start(struct tls_link *link, struct rt_tls_context *context, const char *host) {
    link->context = context;
    link->ssl = rt_tls_session_new(context, rt_loop_now(link->conn->loop));
    BIO *bio = BIO_new(context->bio);
    if (!link->ssl || !bio) rt_panic("TLS: out of memory");
    BIO_set_data(bio, link);
    BIO_set_init(bio, 1);
    SSL_set_bio(link->ssl, bio, bio);
    if (context->server) {
        SSL_set_accept_state(link->ssl);
        return;
    }
    SSL_set_connect_state(link->ssl);
    SSL_set_cert_cb(link->ssl, on_client_cert_requested, link);
    server_name_set(link, host);
}

static rt_err dial_prepare(struct tls_link *link, const char *text) {
    static const struct rt_tls none;
    const struct rt_tls *options = link->conn->options.tls ? link->conn->options.tls : &none;
    struct rt_address address;
    struct rt_tls_context *context;
    struct rt_why why;
    rt_err err = rt_address_parse(text, &address, NULL);
    if (err) return err;
    err = rt_tls_context_open(options, false, &context, &why);
    if (err) {
        last_failure = (struct rt_tls_failure){.reason = "a certificate file cannot be read"};
        rt_log_warn("tls", "cannot dial address=%s reason=\"%s\"", text, why.text);
        return err;
    }
    session_start(link, context, address.host);
    return link->failed;
}

static void tls_dial(struct rt_conn *conn, const char *address) {
    struct tls_link *link = link_new(conn);
    conn->transport_state = link;
    link->failed = dial_prepare(link, address);
    if (link->failed) {
        link->under_closed = true;
        link_advance_later(link);
        return;
    }
    struct rt_stream_options options = underlying_conn_options(conn);
    rt_conn_dial(&link->under, conn->loop, address + strlen("tls+"), &under_events, &options);
}

static const struct rt_transport *tcp_transport_of(struct rt_loop *loop) {
    return rt_transport_of(rt_loop_machine(loop), RT_BYTES_LITERAL("tcp"));
}

static void tls_accept(struct rt_conn *conn, struct rt_incoming *incoming) {
    struct tls_link *link = link_new(conn);
    conn->transport_state = link;
    session_start(link, rt_tls_context_hold(incoming->listener->tls_context), NULL);
    link->connected = true;
    incoming->transport = tcp_transport_of(conn->loop);
    incoming->taken = false;  // set by `conn`, which passes it on
    struct rt_stream_options options = underlying_conn_options(conn);
    rt_conn_accept(&link->under, conn->loop, incoming, &under_events, &options);
}

static void tls_refuse(struct rt_incoming *incoming) {
    tcp_transport_of(incoming->loop)->refuse(incoming);
}

void rt_conn_start_tls(struct rt_conn *conn, struct rt_tls_context *context, const char *host) {
    assert(rt_loop_is_current(conn->loop) && context->server == !conn->dialed);
    if (!rt_conn_is_open(conn)) return;
    if (!conn->transport->move) {
        rt_conn_close(conn, RT_EUNSUPPORTED);
        return;
    }
    struct tls_link *link = link_new(conn);
    struct rt_stream_options options = underlying_conn_options(conn);
    rt_conn_slide_under(conn, &link->under, &under_events, &options);
    // Paused until on_deferred_advance has taken the bytes received after the last plain frame.
    rt_conn_pause(&link->under);
    conn->transport = &tls;
    conn->transport_state = link;
    link->connected = link->upgraded = true;
    session_start(link, rt_tls_context_hold(context), host);
    link_advance_later(link);
}

void rt_conn_continue_as_tls(struct rt_conn *conn, struct rt_tls_context *context) {
    rt_conn_start_tls(conn, context, NULL);
    if (conn->transport == &tls)
        ((struct tls_link *)conn->transport_state)->lacks_first_byte = true;
}

// BYTES

static void tls_receive(struct rt_conn *conn, uint8_t *memory, size_t capacity) {
    struct tls_link *link = conn->transport_state;
    link->memory = memory;
    link->memory_size = capacity;
    link->receiving = true;
    link_advance_later(link);
}

static void tls_unreceive(struct rt_conn *conn) {
    struct tls_link *link = conn->transport_state;
    link->unreceiving = true;
    link_advance_later(link);
}

static size_t send_size(const struct rt_conn *conn, const struct rt_slice *pieces, unsigned count) {
    size_t size = 0, max = rt_budget_is_scarce(conn->options.budget) ? OUT_BYTES_SCARCE : OUT_BYTES;
    for (unsigned i = 0; i < count; i++) size += pieces[i].size;
    return size < max ? size : max;
}

static void tls_send(struct rt_conn *conn, const struct rt_slice *pieces, unsigned count) {
    struct tls_link *link = conn->transport_state;
    size_t total = send_size(conn, pieces, count), records = count + total / RECORD_BYTES;
    link->sending = true;
    link->encrypted = 0;
    if (!link->under_closed) rt_output_make_room(&link->under, total + records * RECORD_OVERHEAD);
    for (unsigned i = 0; i < count && link->encrypted < total && !link->failed; i++) {
        size_t size = pieces[i].size, room = total - link->encrypted, written = 0;
        ERR_clear_error();
        if (SSL_write_ex(link->ssl, pieces[i].data, size < room ? size : room, &written) != 1)
            link_fail_with_tls_error(link);
        link->encrypted += written;
    }
    if (link->failed) link_advance_later(link);
}

static uint64_t tls_read_ns(struct rt_conn *conn) {
    struct tls_link *link = conn->transport_state;
    return link->under_closed ? 0 : rt_output_read_ns(&link->under);
}

static void tls_close(struct rt_conn *conn) {
    struct tls_link *link = conn->transport_state;
    link->closing = true;
    link_advance_later(link);
    if (link->under_closed) return;
    bool idle = link->shaken && !link->sending && !link->failed;
    // If queued output is dropped, no close_notify is sent: the peer must not take what it received
    // as complete.
    if (idle && rt_conn_queued_bytes(conn) == 0) {
        ERR_clear_error();
        SSL_shutdown(link->ssl);  // sends close_notify; the peer's reply is not needed
        ERR_clear_error();
    }
    if (idle || link->broken)
        underlying_conn_finish(link);
    else
        rt_conn_close(&link->under, RT_ECANCELED);
}

// LISTENING: the plain transport listens on behalf of this one.

static rt_err tls_listen(struct rt_listener *listener, const char *address, struct rt_why *why) {
    if (!listener->tls) return rt_why_set(why, RT_EINVAL, "no certificate is configured");
    rt_err err = rt_tls_context_open(listener->tls, true, &listener->tls_context, why);
    if (err) return err;
    err = tcp_transport_of(listener->loop)->listen(listener, address + strlen("tls+"), why);
    if (!err) return RT_OK;
    rt_tls_context_free(listener->tls_context);
    listener->tls_context = NULL;
    return err;
}

static void tls_unlisten(struct rt_listener *listener) {
    tcp_transport_of(listener->loop)->unlisten(listener);
}

static struct rt_conn *tls_underlying_conn(struct rt_conn *conn) {
    struct tls_link *link = conn->transport_state;
    return link && link->under.state && !link->under_closed ? &link->under : NULL;
}

static const struct rt_transport tls = {
    .scheme = "tls+tcp",
    .dial = tls_dial,
    .accept = tls_accept,
    .refuse = tls_refuse,
    .receive = tls_receive,
    .unreceive = tls_unreceive,
    .send = tls_send,
    .read_ns = tls_read_ns,
    .under = tls_underlying_conn,
    .close = tls_close,
    .listen = tls_listen,
    .unlisten = tls_unlisten,
    .send_pieces_max = RT_SEND_PIECES_MAX,
};

X509 *rt_tls_peer_certificate(const struct rt_conn *conn) {
    const struct tls_link *link = conn->transport == &tls ? conn->transport_state : NULL;
    if (!link || !link->shaken || SSL_get_verify_result(link->ssl) != X509_V_OK) return NULL;
    return SSL_get0_peer_certificate(link->ssl);
}

const struct rt_transport *rt_transport_tls(void) {
    return &tls;
}
