// POST /topics/...: publishes messages given as JSON, like Pulsar's TopicsBase.
//
// A message with a key goes to the partition that Java's client chooses by default. The others are
// distributed in turn over the partitions that this broker owns. The request finds the owners, then
// the schema, and then publishes to one partition after the other: with a direct writer of
// broker/service, or with a request to the partition's owner.
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/call/location.h"
#include "broker/http/topics/message_json.h"
#include "broker/http/topics/schema_json.h"
#include "broker/records/partitions.h"
#include "broker/service/attach/schemas.h"
#include "broker/service/attach/topic_load.h"
#include "broker/service/handles/writer.h"

enum {
    SEARCHES_MAX = 3,         // for partitions, if one of them is lost before the schema is stored
    FAILED = 2,               // errorCode of messages that were not published
    THROTTLE_MAX_MS = 20000,  // below the time-outs of HTTP clients, which would send again
    THROTTLE_STEP_MS = 100    // a broker that stops waits no longer for a pause
};

struct publishing {
    struct admin_call call;       // first: call.h
    struct broker_name name;      // in the path
    struct broker_schema schema;  // of the request, unless that names a version
    json_t *sent;                 // the body before its schemas were decoded in place
    struct admin_message_format format;
    struct publishing_message {
        struct broker_write write;
        struct publishing *own;
        const json_t *given;
        json_t *answer;
        struct publishing_message *next;  // for the same partition
    } * messages;
    size_t count, pending;

    struct broker_partitions_query partitions;
    struct broker_owner_query location;
    struct service_topic_load load;
    unsigned searches;
    struct publishing_target {
        struct broker_name name;
        struct broker_location location;
        bool is_loaded;                       // on this broker
        struct publishing_message *messages;  // in the order of the request
    } *targets;       // the partitions that the path stands for, or the topic itself
    uint32_t *owned;  // the indexes of the loaded targets
    uint32_t target_count, owned_count;
    uint32_t at;  // the index in `targets`

    struct broker_writer *writer;  // for `targets[at]`
    struct broker_writer_owner owner;
    struct rt_task writer_closed;
    uint64_t pause_ns;  // that rate limits still ask for
    struct rt_timer pause;
};

// ANSWERS

static void message_fail(struct publishing_message *message, const char *why) {
    field_int(message->answer, "errorCode", FAILED);
    field_text(message->answer, "errorMsg", rt_bytes_of(why));
}

static void target_fail(struct publishing *own, const char *why) {
    for (struct publishing_message *each = own->targets[own->at].messages; each; each = each->next)
        message_fail(each, why);
}

static void publish_results_reply(struct publishing *own) {
    json_t *results = json_array();
    for (size_t i = 0; i < own->count; i++) json_array_append(results, own->messages[i].answer);
    admin_reply_json(&own->call, json_pack("{s:o, s:I}", "messagePublishResults", results,
                                           "schemaVersion", (json_int_t)own->format.version));
}

// Delays the response, to slow down a client that is above a rate limit.
static void pause_fire(struct rt_timer *timer) {
    struct publishing *own = rt_container_of(timer, struct publishing, pause);
    uint64_t step_ns = THROTTLE_STEP_MS * RT_NS_PER_MS;
    if (!own->pause_ns || admin_is_closing(own->call.admin)) return publish_results_reply(own);
    if (step_ns > own->pause_ns) step_ns = own->pause_ns;
    own->pause_ns -= step_ns;
    rt_timer_after(timer, step_ns);
}

static void pause_begin(struct publishing *own) {
    struct rt_timer *pause = &own->pause;
    rt_timer_init(pause, rt_http_loop(own->call.http), pause_fire, "admin.publish_pause");
    pause_fire(pause);
}

// FORWARDING the messages for a partition of another broker

static void partition_begin(struct publishing *own);

static void on_forwarded(struct admin_call *call, const char *refusal, struct rt_bytes body) {
    struct publishing *own = rt_container_of(call, struct publishing, call);
    json_t *answer = NULL;
    size_t i = 0;
    if (!refusal) RT_IGNORE(rt_json_parse(body, &answer, NULL));  // then it has no results
    const json_t *results = json_object_get(answer, "messagePublishResults");
    for (struct publishing_message *each = own->targets[own->at].messages; each;
         each = each->next) {
        if (json_object_update(each->answer, json_array_get(results, i++)))
            message_fail(each,
                         refusal ? refusal : "The owner of the partition has given no result");
    }
    json_decref(answer);
    own->at++;
    partition_begin(own);
}

static void partition_forward(struct publishing *own) {
    static const char *const parts[] = {"domain", "tenant", "namespace", "topic"};
    const struct publishing_target *target = &own->targets[own->at];
    struct admin_call *call = &own->call;
    json_t *body = json_copy(own->sent), *messages = json_array();
    struct rt_buf text = {0};
    for (const struct publishing_message *each = target->messages; each; each = each->next)
        json_array_append(messages, (json_t *)each->given);
    json_object_set_new(body, "messages", messages);
    rt_json_print(body, &text);
    json_decref(body);
    const struct rt_bytes printed = rt_arena_copy(call->arena, rt_buf_bytes(&text));
    rt_buf_clear(&text);
    rt_buf_print(&text, "/topics");
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        rt_buf_print(&text, "/");
        rt_buf_append(&text, admin_raw_param(call, parts[i]));
    }
    rt_buf_print(&text, "/partitions/%d%c", target->name.partition, 0);
    admin_post_to(call, &target->location, (const char *)text.data, printed, on_forwarded);
    rt_buf_fini(&text);
}

// PUBLISHING the messages for a partition of this broker, with a writer of its own

static void on_writer_closed(struct rt_task *task) {
    struct publishing *own = rt_container_of(task, struct publishing, writer_closed);
    own->at++;
    partition_begin(own);
}

static void partition_end(struct publishing *own) {
    rt_task_init(&own->writer_closed, on_writer_closed, "admin.publish_next");
    broker_writer_close(own->writer, &own->writer_closed);
}

static void on_published(struct broker_write *write, const struct broker_write_result *result) {
    struct publishing_message *message = rt_container_of(write, struct publishing_message, write);
    struct publishing *own = message->own;
    if (result->result.status) {
        message_fail(message, result->result.why);
    } else {
        json_object_clear(message->answer);
        json_object_set_new(message->answer, "messageId",
                            json_sprintf("%" PRId64 ":%" PRId64 ":%d", result->id.ledger,
                                         result->id.entry, own->targets[own->at].name.partition));
        field_int(message->answer, "errorCode", 0);
        json_object_set_new(message->answer, "schemaVersion", json_integer(own->format.version));
    }
    if (!--own->pending) partition_end(own);
}

static void message_publish(struct publishing_message *message) {
    struct publishing *own = message->own;
    struct rt_slice entry = {0};
    struct rt_why why = {{0}};
    rt_err err = admin_message_encode(&own->format, message->given, own->call.site->service->loop,
                                      own->call.arena, &entry, &why);
    if (err) return message_fail(message, why.text[0] ? why.text : rt_err_text(err));
    enum broker_handle_status status =
        broker_writer_publish_entry(own->writer, entry, &message->write, on_published);
    if (status)
        message_fail(message, broker_handle_status_text(status));
    else
        own->pending++;
    rt_slice_drop(&entry);
}

static void on_writer_opened(struct broker_writer_owner *owner,
                             const struct broker_handle_result *result) {
    struct publishing *own = rt_container_of(owner, struct publishing, owner);
    if (result->status) target_fail(own, result->why);
    for (struct publishing_message *each = own->targets[own->at].messages; each && !result->status;
         each = each->next)
        message_publish(each);
    if (!own->pending) partition_end(own);
}

static void on_throttled(struct broker_writer_owner *owner, uint64_t wait_ns) {
    struct publishing *own = rt_container_of(owner, struct publishing, owner);
    uint64_t max_ns = THROTTLE_MAX_MS * RT_NS_PER_MS;
    if (wait_ns > own->pause_ns) own->pause_ns = wait_ns < max_ns ? wait_ns : max_ns;
}

// The writer needs no permission check, which the route has made, and no limit: the body's size
// bounds what is pending.
static void partition_begin(struct publishing *own) {
    struct admin_call *call = &own->call;
    struct broker_service *service = call->site->service;
    for (; own->at < own->target_count; own->at++) {
        const struct publishing_target *target = &own->targets[own->at];
        if (!target->messages) continue;
        if (target->is_loaded) break;
        if (target->location.kind != BROKER_LOCATION_HERE) return partition_forward(own);
        target_fail(own, "The partition of the key does not exist");
    }
    if (own->at == own->target_count) return pause_begin(own);
    const struct broker_handle_user user = {.role = call->role,
                                            .proxy = call->proxy,
                                            .lists = call->lists,
                                            .is_permitted = true,
                                            .client = "REST"};
    const struct broker_writer_options options = {
        .topic = rt_arena_text(call->arena, own->targets[own->at].name.full),
        .name = rt_arena_print(call->arena, "RestProducer-%016" PRIx64,
                               rt_random_u64(rt_loop_random(service->loop))),
        .pending_max = UINT32_MAX,
        .pending_bytes_max = SIZE_MAX,
        .timeout_ms = RT_NO_TIMEOUT,
        .is_direct = true};
    own->owner =
        (struct broker_writer_owner){.opened = on_writer_opened, .throttled = on_throttled};
    own->writer = broker_writer_open(service, &user, &options, &own->owner);
}

// Assigns the messages to partitions by their encoded key, so the schema has to be known.
static void messages_distribute(struct publishing *own) {
    for (size_t i = own->count; i--;) {
        struct publishing_message *message = &own->messages[i];
        uint32_t index = own->owned[i % own->owned_count];
        struct rt_bytes key;
        if (own->target_count > 1 &&
            admin_message_key(&own->format, message->given, own->call.arena, &key))
            index = broker_key_hash_java(key) % own->target_count;
        message->next = own->targets[index].messages;
        own->targets[index].messages = message;
    }
}

// THE SCHEMA

static void owner_search_begin(struct publishing *own);

// The service may release a request after the call has ended, so it is not in the call's arena.
struct schema_request {
    struct service_schema_request service;
    struct publishing *own;
};

static struct schema_request *schema_request_of(struct service_request *request) {
    return rt_container_of(request, struct schema_request, service.request);
}

static void on_schema_released(struct service_request *request) {
    rt_free(schema_request_of(request));
}

static struct service_schema_request *schema_request_new(
    struct publishing *own,
    void (*answered)(struct service_request *request, const struct broker_refusal *refusal)) {
    struct schema_request *self = RT_NEW(struct schema_request);
    self->service.request = (struct service_request){answered, on_schema_released};
    self->own = own;
    return &self->service;
}

static void load_refuse(struct publishing *own, rt_err err, const char *why) {
    admin_refuse(&own->call, broker_manage_status(broker_manage_error_of_load(err)),
                 "Failed to load the topic: %s", why);
}

static void schema_failure_handle(struct schema_request *self,
                                  const struct broker_refusal *refusal) {
    struct publishing *own = self->own;
    if (self->service.cause)
        return admin_schema_refuse(&own->call, self->service.cause, refusal->why);
    if (refusal->reason == BROKER_REASON_NO_METADATA)
        return admin_refuse_err(&own->call, RT_ETIMEDOUT, NULL);
    if (own->searches < SEARCHES_MAX) return owner_search_begin(own);
    load_refuse(own, RT_ELOCKED, refusal->why);
}

static void publishing_begin(struct publishing *own, const struct broker_schema *schema) {
    admin_message_format_set(&own->format, schema, own->call.arena);
    messages_distribute(own);
    own->at = 0;
    partition_begin(own);
}

static void on_schema_read(struct service_request *request, const struct broker_refusal *refusal) {
    struct schema_request *self = schema_request_of(request);
    if (refusal) return schema_failure_handle(self, refusal);
    publishing_begin(self->own, self->service.stored);
}

static void schema_read(struct publishing *own) {
    uint8_t version[BROKER_SCHEMA_VERSION_SIZE];
    broker_schema_version_write(own->format.version, version);
    const struct rt_bytes bytes = RT_BYTES(version, sizeof(version));
    service_schema_get(own->call.site->service, own->name.full, &bytes,
                       schema_request_new(own, on_schema_read));
}

static void on_schema_stored(struct service_request *request,
                             const struct broker_refusal *refusal) {
    struct schema_request *self = schema_request_of(request);
    struct publishing *own = self->own;
    if (refusal) return schema_failure_handle(self, refusal);
    broker_schema_version_read(self->service.version, &own->schema.version);
    if (own->schema.type != PROTO_PULSAR_SCHEMA_KEY_VALUE)
        return publishing_begin(own, &own->schema);
    // Reads the stored version of a key-value schema. The registry identifies it by its definitions
    // alone. Consumers decode with the types and layout in the stored properties, which may differ
    // from the request's.
    own->format.version = own->schema.version;
    schema_read(own);
}

static void schema_store(struct publishing *own) {
    service_schema_store(own->call.site->service, &own->targets[own->owned[0]].name, &own->schema,
                         schema_request_new(own, on_schema_stored));
}

// Plain bytes register no schema for a topic that has none. If it has one, its compatibility rule
// decides.
static void on_latest_read(struct service_request *request, const struct broker_refusal *refusal) {
    struct schema_request *self = schema_request_of(request);
    struct publishing *own = self->own;
    if (!refusal) return schema_store(own);
    if (self->service.cause != RT_ENOTFOUND) return schema_failure_handle(self, refusal);
    own->schema.version = -1;
    publishing_begin(own, &own->schema);
}

static void schema_find(struct publishing *own) {
    if (own->format.version >= 0) return schema_read(own);
    if (own->schema.type != PROTO_PULSAR_SCHEMA_NONE) return schema_store(own);
    service_schema_get(own->call.site->service, own->name.full, NULL,
                       schema_request_new(own, on_latest_read));
}

// FINDING THE OWNERS, one after the other. This broker takes unowned partitions.

static void owner_search_continue(struct publishing *own);

static void topic_missing_refuse(struct publishing *own) {
    admin_refuse(&own->call, 404, "Topic %.*s not found", (int)own->name.full.size,
                 (const char *)own->name.full.data);
}

// Redirects if this broker owns no partition. Every broker redirects to the owner of the first one,
// so that redirects cannot loop.
static void owner_search_end(struct publishing *own) {
    if (own->owned_count) return schema_find(own);
    if (own->targets[0].location.kind == BROKER_LOCATION_HERE) return topic_missing_refuse(own);
    admin_redirect_to(&own->call, &own->targets[0].location);
}

static void on_partition_loaded(struct service_topic_load *load, rt_err err) {
    struct publishing *own = rt_container_of(load, struct publishing, load);
    if (err == RT_EAGAIN) return owner_search_continue(own);
    if (err == RT_ECANCELED) return admin_refuse_err(&own->call, err, NULL);
    if (err && err != RT_ENOTFOUND) return load_refuse(own, err, load->why);
    if (!err) own->owned[own->owned_count++] = own->at;
    own->targets[own->at++].is_loaded = !err;
    owner_search_continue(own);
}

static void partition_load(struct publishing *own) {
    own->load.done = on_partition_loaded;
    service_topic_load(own->call.site->service, &own->targets[own->at].name, &own->load);
}

static void on_partition_owner_found(struct broker_owner_query *query, rt_err err) {
    struct publishing *own = rt_container_of(query, struct publishing, location);
    const struct broker_location *found = &query->location;
    struct rt_arena *arena = own->call.arena;
    if (err) return admin_refuse_err(&own->call, query->cause, NULL);
    if (found->kind == BROKER_LOCATION_HERE) return partition_load(own);
    own->targets[own->at++].location = (struct broker_location){
        .kind = found->kind,
        .web_url = rt_arena_text(arena, rt_bytes_of(found->web_url)),
        .web_url_tls = rt_arena_text(arena, rt_bytes_of(found->web_url_tls)),
        .is_authoritative = found->is_authoritative};
    owner_search_continue(own);
}

static void owner_search_continue(struct publishing *own) {
    struct broker_service *service = own->call.site->service;
    if (own->at == own->target_count) return owner_search_end(own);
    struct publishing_target *target = &own->targets[own->at];
    const struct broker_name *name = &target->name;
    target->location.kind = BROKER_LOCATION_HERE;
    target->is_loaded = false;
    if (broker_resolve_is_everywhere(name) || broker_resolve_is_here(service, name))
        return partition_load(own);
    own->location =
        (struct broker_owner_query){.is_authoritative = true, .done = on_partition_owner_found};
    broker_resolve_owner(service, name, &own->location);
}

static void owner_search_begin(struct publishing *own) {
    own->searches++;
    own->at = own->owned_count = 0;
    owner_search_continue(own);
}

// Builds the name of a partition, or of the topic itself if `partition` is -1. Returns false if the
// name is too long.
static bool partition_name_set(struct publishing *own, int64_t partition,
                               struct broker_name *name) {
    struct rt_buf full = {0};
    broker_partition_name(&own->name, partition, &full);
    rt_err err = broker_name_parse(rt_arena_copy(own->call.arena, rt_buf_bytes(&full)), name);
    rt_buf_fini(&full);
    return !err;
}

static bool partition_parse(const char *text, int64_t *partition) {
    *partition = strtoll(text, NULL, 10);
    return !text[strspn(text, "0123456789")] && *partition <= INT32_MAX;
}

// Goes on if the topic is not found: the partition in the path may exist, or another broker may
// have it as a non-persistent topic. Loading decides.
static void on_partition_count_read(struct broker_partitions_query *query, rt_err err) {
    struct publishing *own = rt_container_of(query, struct publishing, partitions);
    struct admin_call *call = &own->call;
    const char *one = rt_http_param(call->http, "partition");
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, query->cause, NULL);
    int64_t first = query->partitions ? 0 : -1;
    if (one && !partition_parse(one, &first)) return topic_missing_refuse(own);
    own->target_count = one || !query->partitions ? 1 : query->partitions;
    own->targets = rt_arena_zero(call->arena, own->target_count, sizeof(*own->targets));
    own->owned = rt_arena_zero(call->arena, own->target_count, sizeof(*own->owned));
    for (uint32_t i = 0; i < own->target_count; i++) {
        if (!partition_name_set(own, first + i, &own->targets[i].name))
            return admin_refuse(call, 412, "Topic name is not valid");
    }
    owner_search_begin(own);
}

// THE REQUEST

// Returns false after refusing the call.
static bool messages_parse(struct publishing *own) {
    struct admin_call *call = &own->call;
    const json_t *list = json_object_get(call->body, "messages"), *given;
    size_t i = 0;
    if (!json_is_object(call->body) || (list && !json_is_array(list))) {
        admin_refuse(call, 400, "The body is {\"messages\": [{\"payload\": ...}, ...]}");
        return false;
    }
    own->count = json_array_size(list);
    own->messages = rt_arena_zero(call->arena, own->count + 1, sizeof(*own->messages));
    json_array_foreach(list, i, given) {
        if (!json_is_object(given)) {
            admin_refuse(call, 400, "A message is {\"payload\": ...}");
            return false;
        }
    }
    return true;
}

static void answers_init(struct publishing *own) {
    struct admin_call *call = &own->call;
    json_t *answers = json_array();  // released with the body
    for (size_t i = 0; i < own->count; i++) {
        struct publishing_message *message = &own->messages[i];
        message->own = own;
        message->given = json_array_get(json_object_get(call->body, "messages"), i);
        message->answer = json_pack("{s:n}", "messageId");
        json_array_append_new(answers, message->answer);
    }
    json_object_set_new(call->body, "answers", answers);
}

// Refuses names such as "..", which no record can have.
static bool name_check(struct publishing *own) {
    struct rt_buf path = {0};
    broker_partitions_path(&own->name, &path);
    const char *text = rt_arena_text(own->call.arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    return admin_path_set(&own->call, "%s", text);
}

static void post_messages(struct admin_call *call) {
    struct publishing *own = rt_container_of(call, struct publishing, call);
    struct rt_why why = {{0}};
    if (rt_json_parse_content(rt_http_body(call->http), &call->body, &why))
        return admin_refuse(call, 400, "%s", why.text);
    if (!messages_parse(own) || !admin_topic_require(call, &own->name)) return;
    if (own->name.partition >= 0)
        return admin_refuse(call, 400, "Topic name can't contain '-partition-' suffix.");
    own->sent = json_copy(call->body);
    json_object_set_new(call->body, "sent", own->sent);  // released with the body
    const json_t *version = json_object_get(call->body, "schemaVersion");
    const char *producer = rt_json_text_of(call->body, "producerName");
    own->format.producer_name = *producer ? producer : "RestProducer";
    own->format.version = json_is_integer(version) ? json_integer_value(version) : -1;
    if (own->format.version < 0 && !admin_message_schema_parse(call, &own->schema)) return;
    if (!name_check(own)) return;
    answers_init(own);
    own->partitions.done = on_partition_count_read;
    broker_resolve_partitions(call->site->service, &own->name, &own->partitions);
}

#define P "/topics/:domain/:tenant/:namespace/:topic"
static const struct admin_route routes[] = {
    {"POST", P, ADMIN_PRODUCE, post_messages, sizeof(struct publishing),
     "Publish messages to a topic"},
    {"POST", P "/partitions/:partition", ADMIN_PRODUCE, post_messages, sizeof(struct publishing),
     "Publish messages to a partition of a topic"},
};
const struct admin_table admin_publishing = ADMIN_TABLE(routes);
