#include "broker/listeners/mqtt/link/rules_source.h"

#include "broker/config/config.h"
#include "broker/listeners/mqtt/link/wire.h"
#include "broker/listeners/mqtt/rules/watch.h"
#include "broker/service/rpc/stream.h"
#include "runtime/digest/sha256.h"
#include "runtime/hash.h"

enum { UNUSED_MS = 30000, SPACES_MAX = 4096 };

// The rules of a namespace that some gateway has lately asked for.
struct mqtt_offered_rules {
    UT_hash_handle hh;
    struct mqtt_server *server;
    struct mqtt_rules_watch watch;
    struct rt_timer unused;
    struct rt_buf space, encoded;
    uint8_t digest[RT_SHA256_SIZE];
};

static void offered_rules_free(struct mqtt_server *server, struct mqtt_offered_rules *offer) {
    HASH_DEL(server->offered_rules, offer);
    mqtt_rules_watch_end(&offer->watch);
    rt_timer_cancel(&offer->unused);
    rt_buf_fini(&offer->space);
    rt_buf_fini(&offer->encoded);
    rt_free(offer);
}

static void on_offered_rules_unused(struct rt_timer *timer) {
    struct mqtt_offered_rules *offer = rt_container_of(timer, struct mqtt_offered_rules, unused);
    offered_rules_free(offer->server, offer);
}

static void on_rules_changed(struct mqtt_rules_watch *watch) {
    struct mqtt_offered_rules *offer = rt_container_of(watch, struct mqtt_offered_rules, watch);
    rt_buf_clear(&offer->encoded);
    mqtt_rules_encode(watch->rules, &offer->encoded);
    rt_sha256_of(rt_buf_bytes(&offer->encoded), offer->digest);
}

// Returns NULL if there are too many.
static struct mqtt_offered_rules *offered_rules_ensure(struct mqtt_server *server,
                                                       struct rt_bytes space) {
    struct mqtt_offered_rules *offer = NULL;
    HASH_FIND(hh, server->offered_rules, space.data, space.size, offer);
    if (offer || HASH_COUNT(server->offered_rules) >= SPACES_MAX) return offer;
    offer = RT_NEW(struct mqtt_offered_rules);
    offer->server = server;
    rt_buf_append(&offer->space, space);
    rt_timer_init(&offer->unused, server->loop, on_offered_rules_unused, "mqtt.offered_rules");
    HASH_ADD_KEYPTR(hh, server->offered_rules, offer->space.data, offer->space.size, offer);
    mqtt_rules_watch_start(&offer->watch, server->service, space, on_rules_changed);
    return offer;
}

static void rules_fragment_answer(struct broker_remote_request *request,
                                  const struct mqtt_offered_rules *offer, size_t offset) {
    struct rt_bytes piece = rt_bytes_skip(rt_buf_bytes(&offer->encoded), offset);
    size_t size_max = broker_stream_fragment_max(request->service);
    if (piece.size > size_max) piece.size = size_max;
    struct rt_buf answer = {0};
    struct rt_writer w = rt_writer_into(&answer);
    rt_write_bytes(&w, RT_BYTES(offer->digest, sizeof(offer->digest)));
    rt_write_varint(&w, offer->encoded.size);
    rt_write_bytes(&w, piece);
    broker_remote_answer(request, NULL, rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
}

// Answers the call and returns NULL, or returns why it cannot.
static const char *call_answer(struct mqtt_server *server, struct broker_remote_request *request) {
    struct rt_reader r = rt_reader_over(request->bytes);
    uint8_t version = rt_read_u8(&r);
    bool authenticates = rt_read_u8(&r);
    struct rt_bytes digest = rt_read_bytes(&r, RT_SHA256_SIZE);
    uint64_t offset = rt_read_varint(&r);
    struct rt_bytes space = rt_read_rest(&r);
    if (version != MQTT_LINK_VERSION || !mqtt_link_space_is_valid(space))
        return "The broker does not understand the call, or the namespace is invalid";
    if (server->config->authenticates && !authenticates)
        return "The brokers have authenticationEnabled, so the front needs it too";
    struct mqtt_offered_rules *offer = offered_rules_ensure(server, space);
    if (!offer) return "Fronts ask for too many namespaces";
    rt_timer_after(&offer->unused, UNUSED_MS * RT_NS_PER_MS);
    if (!offer->watch.rules) return "The broker has not read the rules yet";
    bool is_same = rt_bytes_equal(digest, RT_BYTES(offer->digest, sizeof(offer->digest)));
    rules_fragment_answer(request, offer, is_same ? offset : 0);
    return NULL;
}

static void call_serve(struct broker_remote_request *request) {
    const struct broker_refusal refusal = {BROKER_REASON_OTHER,
                                           call_answer(request->context, request)};
    if (refusal.why) broker_remote_answer(request, &refusal, RT_BYTES(NULL, 0));
}

void mqtt_rules_source_open(struct mqtt_server *server) {
    const struct broker_remote_handler handler = {
        .name = MQTT_RULES_HANDLER, .run = call_serve, .context = server};
    broker_remote_handler_add(server->service, &handler);
}

void mqtt_rules_source_close(struct mqtt_server *server) {
    struct mqtt_offered_rules *offer, *next;
    HASH_ITER (hh, server->offered_rules, offer, next) offered_rules_free(server, offer);
}
