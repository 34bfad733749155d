// Single messages as they are stored, and message ids: docs/protocols/pulsar-admin.md, 7.3. The
// body of the answer is the uncompressed payload without metadata; the metadata are in headers.
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/topics/topic_call.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/queues/split/piece_search.h"
#include "broker/features/transactions/shadow_outcomes.h"
#include "broker/features/transactions/stats.h"
#include "broker/features/transactions/transactions.h"
#include "broker/service/identity/role_account.h"
#include "broker/service/offsets/copy_wait.h"
#include "broker/storage/log/absence.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/readers/backward_read.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/pulsar_form.h"
#include "broker/topic/search.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/codec.h"
#include "runtime/text/base64.h"

// Clients refuse long headers, Python's those over 64 KiB.
enum { PROPERTIES_SIZE_MAX = 32 << 10, VALUE_SIZE_MAX = 16 << 10, PROPERTIES_TRIED_MAX = 10000 };

struct message_call {
    struct topic_call topic;
    struct managed_lookup lookup;
    struct managed_backward_read backward;
    struct broker_search search;
    struct broker_piece_search piece;
    struct broker_offset_query log_start;
    int64_t numbers[2];
    bool is_peek;  // The subscription may still keep records that DeleteRecords has hidden.
};

static struct message_call *message_call_of(struct topic_call *self) {
    return rt_container_of(self, struct message_call, topic);
}

// HEADERS

struct headers {
    struct rt_http_request *request;
    struct rt_arena *arena;
};

static bool is_printable(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ' || text.data[i] > '~') return false;
    }
    return true;
}

static void header_add(struct headers *to, const char *name, struct rt_bytes value) {
    if (value.size <= VALUE_SIZE_MAX && is_printable(value))
        rt_http_reply_header(to->request, name, rt_arena_text(to->arena, value));
    else
        rt_http_reply_header(to->request, "X-Pulsar-OMITTED", name);
}

static void integer_header_add(struct headers *to, const char *name, uint64_t value) {
    rt_http_reply_header(to->request, name, rt_arena_print(to->arena, "%" PRIu64, value));
}

static void time_header_add(struct headers *to, const char *name, uint64_t ms) {
    rt_http_reply_header(to->request, name, field_time(to->arena, ms));
}

static void base64_header_add(struct headers *to, const char *name, struct rt_bytes value) {
    struct rt_buf text = {0};
    rt_base64_encode(value, false, &text);
    header_add(to, name, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

// Sets the key's header. A header holds only printable ASCII and loses spaces at its ends, so other
// keys are sent in Base64.
static void key_header_add(struct headers *to, const struct proto_pulsar_metadata *metadata) {
    const struct rt_bytes key = metadata->partition_key;
    bool is_padded = key.size && (key.data[0] == ' ' || key.data[key.size - 1] == ' ');
    bool is_base64 = metadata->partition_key_b64_encoded;
    if (!is_base64 && (is_padded || !is_printable(key))) {
        base64_header_add(to, "X-Pulsar-partition-key", key);
        is_base64 = true;
    } else {
        header_add(to, "X-Pulsar-partition-key", key);
    }
    if (is_base64 || metadata->has_partition_key_b64_encoded)
        rt_http_reply_header(to->request, "X-Pulsar-partition-key-b64-encoded",
                             is_base64 ? "true" : "false");
}

// Appends JSON with the character DEL escaped, because JSON permits it and a header does not.
static int escaped_append(const char *text, size_t size, void *out) {
    for (size_t i = 0; i < size; i++)
        rt_buf_append(out, text[i] == '\x7f' ? RT_BYTES_LITERAL("\\u007F") : RT_BYTES(text + i, 1));
    return 0;
}

static void text_append(struct rt_buf *out, struct rt_bytes text) {
    json_t *string = rt_json_text(text);  // replaces invalid UTF-8
    RT_IGNORE(
        json_dump_callback(string, escaped_append, out, JSON_ENSURE_ASCII | JSON_ENCODE_ANY) != 0);
    json_decref(string);
}

// Puts as many properties into one header as fit. Another header has the number of omitted ones.
static void properties_add(struct headers *to, const struct proto_pulsar_metadata *metadata) {
    struct rt_buf all = {0}, pair = {0};
    uint64_t omitted = 0;
    size_t tried_bytes = 0;
    for (size_t i = 0; i < metadata->properties_count; i++) {
        size_t size = metadata->properties[i].key.size + metadata->properties[i].value.size;
        if (all.size + size >= PROPERTIES_SIZE_MAX || i >= PROPERTIES_TRIED_MAX ||
            tried_bytes > 2 * PROPERTIES_SIZE_MAX) {
            omitted++;
            continue;
        }
        tried_bytes += size;
        rt_buf_clear(&pair);
        rt_buf_print(&pair, all.size ? "," : "{");
        text_append(&pair, metadata->properties[i].key);
        rt_buf_print(&pair, ":");
        text_append(&pair, metadata->properties[i].value);
        if (all.size + pair.size < PROPERTIES_SIZE_MAX)
            rt_buf_append(&all, rt_buf_bytes(&pair));
        else
            omitted++;
    }
    if (all.size) {
        rt_buf_print(&all, "}");
        rt_http_reply_header(to->request, "X-Pulsar-PROPERTY",
                             rt_arena_text(to->arena, rt_buf_bytes(&all)));
    }
    if (omitted) integer_header_add(to, "X-Pulsar-PROPERTIES-OMITTED", omitted);
    rt_buf_fini(&all);
    rt_buf_fini(&pair);
}

static void texts_add(struct headers *to, const struct proto_pulsar_metadata *metadata) {
    header_add(to, "X-Pulsar-producer-name", metadata->producer_name);
    if (metadata->has_replicated_from)
        header_add(to, "X-Pulsar-replicated-from", metadata->replicated_from);
    if (metadata->has_partition_key) key_header_add(to, metadata);
    if (metadata->has_uuid) header_add(to, "X-Pulsar-uuid", metadata->uuid);
    if (metadata->has_encryption_algo)
        header_add(to, "X-Pulsar-encryption-algo", metadata->encryption_algo);
    if (metadata->has_schema_version)
        base64_header_add(to, "X-Pulsar-Base64-schema-version", metadata->schema_version);
    if (metadata->has_ordering_key)
        base64_header_add(to, "X-Pulsar-Base64-ordering-key", metadata->ordering_key);
    if (metadata->has_encryption_param)
        base64_header_add(to, "X-Pulsar-Base64-encryption-param", metadata->encryption_param);
    if (metadata->has_compression)
        rt_http_reply_header(to->request, "X-Pulsar-compression",
                             proto_pulsar_compression_names[metadata->compression].name);
}

static void numbers_add(struct headers *to, const struct proto_pulsar_metadata *metadata) {
    integer_header_add(to, "X-Pulsar-sequence-id", metadata->sequence_id);
    if (metadata->has_highest_sequence_id &&
        metadata->highest_sequence_id != PROTO_METADATA_UNNUMBERED)
        integer_header_add(to, "X-Pulsar-highest-sequence-id", metadata->highest_sequence_id);
    if (metadata->has_uncompressed_size)
        integer_header_add(to, "X-Pulsar-uncompressed-size", metadata->uncompressed_size);
    if (metadata->has_marker_type)
        integer_header_add(to, "X-Pulsar-marker-type", (uint64_t)metadata->marker_type);
    if (metadata->has_num_chunks_from_msg) {
        integer_header_add(to, "X-Pulsar-num-chunks-from-msg",
                           (uint64_t)metadata->num_chunks_from_msg);
        integer_header_add(to, "X-Pulsar-PROPERTY-TOTAL-CHUNKS",
                           (uint64_t)metadata->num_chunks_from_msg);
        integer_header_add(to, "X-Pulsar-PROPERTY-CHUNK-ID", (uint64_t)metadata->chunk_id);
        integer_header_add(to, "X-Pulsar-chunk-id", (uint64_t)metadata->chunk_id);
    }
    if (metadata->has_null_value)
        rt_http_reply_header(to->request, "X-Pulsar-null-value",
                             metadata->null_value ? "true" : "false");
    rt_http_reply_header(to->request, "X-Pulsar-Is-Encrypted",
                         metadata->encryption_keys_count ? "true" : "false");
}

static void times_add(struct headers *to, const struct proto_pulsar_metadata *metadata) {
    time_header_add(to, "X-Pulsar-publish-time", metadata->publish_time);
    if (metadata->has_event_time) time_header_add(to, "X-Pulsar-event-time", metadata->event_time);
    if (metadata->has_deliver_at_time)
        time_header_add(to, "X-Pulsar-deliver-at-time", (uint64_t)metadata->deliver_at_time);
}

// Sets the headers about transactions, by which clients hide messages of open and aborted ones.
static void txn_headers_add(struct headers *to, struct broker_topic *topic,
                            const struct managed_entry *entry,
                            const struct proto_pulsar_metadata *metadata) {
    const struct broker_txn_id id = {metadata->txnid_most_bits, metadata->txnid_least_bits};
    struct proto_ml_position first;
    bool is_aborted = false;
    bool is_open = entry->ordinal > broker_topic_last_readable(topic);
    if (metadata->has_txnid_least_bits && metadata->has_txnid_most_bits) {
        integer_header_add(to, "X-Pulsar-txnid-least-bits", id.least);
        integer_header_add(to, "X-Pulsar-txnid-most-bits", id.most);
        (void)broker_txn_is_on_topic(topic, &id, &first, &is_aborted);
        if (managed_ledger_is_shadow(topic->log) && !metadata->has_marker_type) {
            const enum broker_dispatch_decision decision =
                broker_txn_shadow_decision(topic, entry->ordinal);
            is_aborted = decision == BROKER_DISPATCH_SKIP;
            is_open = decision == BROKER_DISPATCH_WAIT;
        }
        rt_http_reply_header(to->request, "X-Pulsar-txn-aborted", is_aborted ? "true" : "false");
    }
    rt_http_reply_header(to->request, "X-Pulsar-txn-uncommitted", is_open ? "true" : "false");
}

// THE BODY

// Uncompresses a payload. `plain` owns the memory if it was compressed.
static rt_err uncompress(const struct proto_pulsar_metadata *metadata, struct rt_bytes payload,
                         int64_t size_max, struct rt_buf *plain, struct rt_bytes *body) {
    *body = payload;
    if (metadata->compression == PROTO_PULSAR_COMPRESSION_NONE || metadata->encryption_keys_count)
        return RT_OK;
    if (metadata->uncompressed_size > size_max) return RT_ETOOBIG;
    rt_buf_reserve(plain, metadata->uncompressed_size + 1);
    rt_err err = rt_codec_expand((enum rt_codec)metadata->compression, payload, plain->data,
                                 metadata->uncompressed_size);
    *body = RT_BYTES(plain->data, metadata->uncompressed_size);
    return err;
}

static bool has_memory(const struct topic_call *self, size_t size) {
    struct rt_account *account = broker_role_account_get(self->topic->loop, self->call.role);
    const bool fits = broker_copy_has_memory(rt_flight_budget(self->topic->loop, account), size);
    rt_account_drop(account);
    return fits;
}

static void entry_reply(struct topic_call *self, const struct managed_entry *entry) {
    struct proto_pulsar_entry parts;
    struct proto_pulsar_metadata metadata;
    struct rt_buf plain = {0};
    struct rt_bytes body = {0};
    struct rt_arena *arena = self->call.arena;
    rt_err err = proto_pulsar_entry_decode(rt_slice_bytes(entry->payload), &parts);
    if (!err)
        err = proto_pb_decode(&proto_pulsar_metadata_message, parts.metadata, arena, &metadata);
    if (!err)
        err = uncompress(&metadata, parts.payload, self->call.site->config->expanded_max, &plain,
                         &body);
    if (err) {
        topic_refuse(self, 500, "Failed to decode the message: %s", rt_err_text(err));
    } else if (!has_memory(self, body.size)) {
        topic_refuse(self, 503, "The broker has no memory for answers now; retry later");
    } else {
        struct headers to = {self->call.http, arena};
        const char *id = rt_arena_print(arena, "%" PRId64 ":%" PRId64, entry->position.ledger,
                                        entry->position.entry);
        rt_http_reply_header(to.request, "X-Pulsar-Message-ID", id);
        if (metadata.has_num_messages_in_batch) {
            integer_header_add(&to, "X-Pulsar-num-batch-message",
                               (uint64_t)metadata.num_messages_in_batch);
            integer_header_add(&to, "X-Pulsar-batch-size", parts.payload.size);
        }
        properties_add(&to, &metadata);
        times_add(&to, &metadata);
        texts_add(&to, &metadata);
        numbers_add(&to, &metadata);
        txn_headers_add(&to, self->topic, entry, &metadata);
        topic_reply(self, 200, "application/octet-stream", body);
    }
    rt_buf_fini(&plain);
}

// Returns whether all records of the entry are deleted. A chunk is judged by its own offset,
// because the rest of its message may never come.
static bool is_deleted(struct topic_call *self, const struct managed_entry *entry,
                       struct broker_entry_facts facts) {
    const struct broker_subscription *subscription =
        message_call_of(self)->is_peek
            ? broker_topic_subscription(self->topic, admin_subscription(&self->call))
            : NULL;
    facts.is_chunk = false;
    return facts.messages &&
           broker_offsets_count_deleted(self->topic, subscription, entry, &facts) == facts.messages;
}

static void stored_entry_reply(struct topic_call *self, const struct managed_entry *stored) {
    struct managed_entry entry = *stored;
    struct broker_entry_facts facts;
    if (broker_entry_facts(rt_slice_bytes(stored->payload), &facts))
        return entry_reply(self, stored);
    if (is_deleted(self, stored, facts)) return topic_refuse(self, 404, "The message was deleted");
    entry.payload = broker_pulsar_form_hold(self->topic, stored, BROKER_FOR_CONSUMER, &facts);
    entry_reply(self, &entry);
    rt_slice_drop(&entry.payload);
}

static void on_entry_read(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct topic_call *self = &rt_container_of(lookup, struct message_call, lookup)->topic;
    if (answer->entry) return stored_entry_reply(self, answer->entry);
    if (answer->err == RT_ENOTFOUND) return topic_refuse(self, 404, "Message not found");
    topic_refuse(self, 500, "Failed to read the message: %s",
                 answer->withheld ? managed_absence_text(answer->withheld)
                                  : rt_err_text(answer->err));
}

static void entry_read(struct topic_call *self, uint64_t ordinal) {
    managed_lookup_start(&message_call_of(self)->lookup, self->topic->log, ordinal, on_entry_read);
}

// CHOOSING THE MESSAGE

static bool number_read(struct admin_call *call, const char *name, unsigned index) {
    const char *text = admin_param(call, name);
    char *end;
    message_call_of(topic_call_of(call))->numbers[index] = strtoll(text, &end, 10);
    if (*text && !*end) return true;
    admin_refuse(call, 400, "%s is not a number", text);
    return false;
}

static void message_peek(struct topic_call *self, const struct broker_subscription *subscription) {
    int64_t n = message_call_of(self)->numbers[0];
    message_call_of(self)->is_peek = true;
    if (n < 1 || (uint64_t)n > broker_subscription_backlog(subscription))
        return topic_refuse(self, 404, "Message not found");
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(self->topic->log));
    entry_read(self, broker_search_open(broker_subscription_acks(subscription), last, (uint64_t)n));
}

static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct topic_call *self = rt_container_of(wait, struct topic_call, wait);
    if (err) return topic_refuse(self, 500, "Failed to create the subscription: %s", wait->why);
    message_peek(self, wait->subscription);
}

// Creates the subscription at the first message if it does not exist, as Pulsar does.
static void each_topic_peek(struct topic_call *self) {
    static const struct proto_ml_position earliest = {-1, -1};
    struct rt_bytes name = admin_subscription(&self->call);
    const struct broker_subscription *subscription = broker_topic_subscription(self->topic, name);
    if (subscription) return message_peek(self, subscription);
    uint64_t done = broker_ordinal_upto(managed_ledger_spans(self->topic->log), earliest);
    self->wait = (struct broker_wait){.done = on_subscription_created};
    broker_topic_subscribe(self->topic, name, done, &self->wait);
}

static void get_peek(struct admin_call *call) {
    if (number_read(call, "count", 0))
        topic_run(call, TOPIC_ONE | TOPIC_CURRENT, each_topic_peek, NULL);
}

static void on_batch_piece_found(struct broker_piece_search *search, rt_err err) {
    struct topic_call *self = &rt_container_of(search, struct message_call, piece)->topic;
    if (err == RT_ENOTFOUND || search->result == BROKER_PIECE_ABSENT)
        return topic_refuse(self, 404, "Message id not found");
    if (err) return topic_refuse(self, 500, "Failed to read the message: %s", rt_err_text(err));
    entry_read(self, search->ordinal);
}

// If the producer's batch was split when stored, the query's batchIndex selects the piece.
static void each_topic_get_message_by_id(struct topic_call *self) {
    const int64_t *numbers = message_call_of(self)->numbers;
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(self->topic->log),
                                         (struct proto_ml_position){numbers[0], numbers[1]});
    const char *text = admin_query(&self->call, "batchIndex");
    char *end = NULL;
    long long index = text ? strtoll(text, &end, 10) : -1;
    if (text && (!*text || *end || index > INT32_MAX))
        return topic_refuse(self, 400, "batchIndex is not the index of a message");
    if (!ordinal) return topic_refuse(self, 404, "Message id not found");
    if (index <= 0) return entry_read(self, ordinal);
    broker_piece_search(self->topic, &message_call_of(self)->piece, ordinal, (uint32_t)index,
                        on_batch_piece_found);
}

static void get_entry(struct admin_call *call) {
    if (number_read(call, "ledger", 0) && number_read(call, "entry", 1))
        topic_run(call, TOPIC_ONE | TOPIC_CURRENT, each_topic_get_message_by_id, NULL);
}

// Leaves out the entries up to the ordinal `deleted`.
static void message_examine(struct topic_call *self, uint64_t deleted) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    uint64_t first = broker_ledger_list_first(spans) + 1, last = broker_ledger_list_last(spans);
    const char *from = admin_query(&self->call, "initialPosition");
    const char *text = admin_query(&self->call, "messagePosition");
    const long long wanted = text ? strtoll(text, NULL, 10) : 1;
    uint64_t n = wanted < 1 ? 1 : (uint64_t)wanted;
    if (first <= deleted) first = deleted + 1;
    if (first > last)
        return topic_refuse(self, 412,
                            "Could not examine messages due to the total message is zero");
    if (n > last - first + 1) n = last - first + 1;
    entry_read(self, from && strcmp(from, "earliest") == 0 ? first + n - 1 : last - n + 1);
}

static void on_log_start_found(struct broker_offset_query *query, rt_err err) {
    struct topic_call *self = &rt_container_of(query, struct message_call, log_start)->topic;
    if (err) return topic_refuse(self, 500, "Failed to read the messages: %s", rt_err_text(err));
    message_examine(self, query->answer.ordinal);
}

static void each_topic_examine_message(struct topic_call *self) {
    struct broker_offset_query *query = &message_call_of(self)->log_start;
    if (!broker_offsets_last_deleted(self->topic)) return message_examine(self, 0);
    *query = (struct broker_offset_query){
        .query = {.subject = BROKER_OFFSET_TO_POSITION, .reads_uncommitted = true},
        .done = on_log_start_found};
    broker_offsets_query(self->topic, query);
}

static void get_examine(struct admin_call *call) {
    if (admin_is_number(call, "messagePosition"))
        topic_run(call, TOPIC_ONE | TOPIC_CURRENT, each_topic_examine_message, NULL);
}

// MESSAGE IDS

static void on_time_search_done(struct broker_search *search) {
    struct topic_call *self = &rt_container_of(search, struct message_call, search)->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    if (search->err)
        return topic_refuse(self, 500, "Failed to read the messages: %s", rt_err_text(search->err));
    struct proto_ml_position position = broker_position_of(spans, search->ordinal);
    // Past the last entry, uses the next message's future position.
    if (search->ordinal > broker_ledger_list_last(spans)) position.entry++;
    self->call.result = topic_id_json(self, position);
    topic_next(self);
}

static void each_topic_find_id_by_time(struct topic_call *self) {
    struct message_call *own = message_call_of(self);
    uint64_t time_ms = own->numbers[0] > 0 ? (uint64_t)own->numbers[0] : 0;
    broker_search_time(self->topic, &own->search, time_ms, on_time_search_done);
}

static void get_id_of_time(struct admin_call *call) {
    if (number_read(call, "timestamp", 0))
        topic_run(call, TOPIC_ONE | TOPIC_CURRENT, each_topic_find_id_by_time, topic_reply_result);
}

static void last_entry_read(struct topic_call *self, uint64_t last);

// Readers get no markers, and no messages of aborted transactions.
static bool is_hidden_from_readers(const struct broker_topic *topic,
                                   const struct broker_entry_facts *facts) {
    struct proto_ml_position first;
    bool is_aborted = false;
    if (facts->has_txn) (void)broker_txn_is_on_topic(topic, &facts->txn, &first, &is_aborted);
    return facts->is_marker || is_aborted;
}

static void on_last_entry_read(struct managed_backward_read *read,
                               const struct managed_entry *entry, rt_err err) {
    struct topic_call *self = &rt_container_of(read, struct message_call, backward)->topic;
    struct broker_entry_facts facts;
    if (err) return topic_refuse(self, 500, "Failed to read the last message");
    err = broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    const enum broker_dispatch_decision decision =
        !err && managed_ledger_is_shadow(self->topic->log)
            ? broker_txn_decision(self->topic, entry, &facts)
            : BROKER_DISPATCH_SEND;
    if (decision == BROKER_DISPATCH_WAIT) {
        managed_backward_read_fini(read);
        return topic_refuse(self, 503,
                            "The outcome of a transaction is not known yet; repeat the request");
    }
    if (decision == BROKER_DISPATCH_SKIP || (!err && is_hidden_from_readers(self->topic, &facts)))
        return last_entry_read(self, read->ordinal - 1);
    // If this entry is deleted, all earlier records are too.
    if (!err && is_deleted(self, entry, facts)) return last_entry_read(self, 0);
    self->call.result = topic_id_json(self, entry->position);
    if (!err && facts.is_batch) field_int(self->call.result, "batchIndex", facts.messages - 1);
    managed_backward_read_fini(read);
    topic_next(self);
}

static void last_entry_read(struct topic_call *self, uint64_t last) {
    struct managed_backward_read *read = &message_call_of(self)->backward;
    if (last > broker_ledger_list_first(managed_ledger_spans(self->topic->log)))
        return managed_backward_read(self->topic->log, read, last, on_last_entry_read);
    managed_backward_read_fini(read);
    self->call.result = topic_id_json(self, (struct proto_ml_position){-1, -1});
    topic_next(self);
}

static void each_topic_get_last_id(struct topic_call *self) {
    last_entry_read(self, broker_topic_last_readable(self->topic));
}

static void get_last_message_id(struct admin_call *call) {
    topic_run(call, TOPIC_ONE | TOPIC_CURRENT, each_topic_get_last_id, topic_reply_result);
}

static void each_topic_get_backlog_size(struct topic_call *self) {
    struct managed_ledger *log = self->topic->log;
    struct proto_ml_position position;
    if (!topic_id_read(self->call.body, &position))
        return topic_refuse(self, 400,
                            "The body must be a message id: {\"ledgerId\": 1, \"entryId\": 2}");
    uint64_t ordinal = broker_ordinal_upto(managed_ledger_spans(log), position);
    uint64_t bytes = managed_ledger_bytes_behind(log, ordinal);
    self->call.result = json_integer((json_int_t)bytes);
    topic_next(self);
}

static void put_backlog_size(struct admin_call *call) {
    if (admin_body_parse(call))
        topic_run(call, TOPIC_ONE, each_topic_get_backlog_size, topic_reply_result);
}

#define MESSAGE_CALL sizeof(struct message_call)
static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/subscription/:subscription/position/:count", ADMIN_PEEK_MESSAGES, get_peek,
     MESSAGE_CALL, "Get the nth unacknowledged message of a subscription"},
    {"GET", TOPIC_PATH "/ledger/:ledger/entry/:entry", ADMIN_PEEK_MESSAGES, get_entry, MESSAGE_CALL,
     "Get the message with an id"},
    {"GET", TOPIC_PATH "/examinemessage", ADMIN_PEEK_MESSAGES, get_examine, MESSAGE_CALL,
     "Get the nth message from the earliest or latest one"},
    {"GET", TOPIC_PATH "/messageid/:timestamp", ADMIN_PEEK_MESSAGES, get_id_of_time, MESSAGE_CALL,
     "Get the id of the first message at or after a time"},
    {"GET", TOPIC_PATH "/lastMessageId", ADMIN_PEEK_MESSAGES, get_last_message_id, MESSAGE_CALL,
     "Get the id of the last message"},
    {"PUT", TOPIC_PATH "/backlogSize", ADMIN_GET_BACKLOG_SIZE, put_backlog_size, MESSAGE_CALL,
     "Get the size in bytes of all messages after a message id"},
};
const struct admin_table admin_messages = ADMIN_TABLE(routes);
