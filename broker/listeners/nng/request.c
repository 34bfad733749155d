#include "broker/listeners/nng/request.h"

#include <assert.h>

#include "broker/names/topic.h"
#include "runtime/config/config.h"
#include "runtime/text/base64.h"
#include "runtime/text/hex.h"
#include "runtime/utf8.h"

enum {
    WAIT_DEFAULT_MS = 5000,
    LEASE_DEFAULT_MS = 30000,
    LEASE_MIN_MS = 100,
    LEASE_MAX_MS = 3600 * 1000,
    QUOTED_NAME_MAX = 24
};
#define DELAY_MAX_MS (UINT64_C(3650) * 24 * 3600 * 1000)
#define ONLY(verb) (1U << BROKER_NNG_##verb)

static const struct verb {
    const char *name, *usage;
    unsigned operands;
} verbs[] = {[BROKER_NNG_PUBLISH] = {"publish", "TOPIC [OPTION=VALUE ...] -- PAYLOAD", 1},
             [BROKER_NNG_RECEIVE] = {"receive", "TOPIC SUBSCRIPTION [OPTION=VALUE ...]", 2},
             [BROKER_NNG_ACK] = {"ack", "TOPIC SUBSCRIPTION ID", 3},
             [BROKER_NNG_NACK] = {"nack", "TOPIC SUBSCRIPTION ID", 3},
             [BROKER_NNG_BROADCAST] = {"broadcast", "TOPIC", 1}};

// WORDS

static bool is_word(struct rt_bytes word, const char *text) {
    return rt_bytes_equal(word, rt_bytes_of(text));
}

static bool is_blank(uint8_t byte) {
    return byte == ' ' || byte == '\t' || byte == '\r';
}

// Removes the next word from `rest`. At the end of the first line it returns an empty word, and
// `rest` is the payload.
static struct rt_bytes word_next(struct rt_bytes *rest) {
    while (rest->size && is_blank(rest->data[0])) *rest = rt_bytes_skip(*rest, 1);
    struct rt_bytes word = RT_BYTES(rest->data, 0);
    while (word.size < rest->size && !is_blank(word.data[word.size]) &&
           word.data[word.size] != '\n')
        word.size++;
    bool is_end = !word.size || is_word(word, "--");
    *rest = rt_bytes_skip(*rest, word.size + is_end);
    return is_end ? RT_BYTES(NULL, 0) : word;
}

// Separates the first line from the payload, and looks no further than the longest line.
static bool line_split(struct rt_bytes bytes, struct rt_bytes *line, struct rt_bytes *payload) {
    size_t seen = bytes.size <= BROKER_NNG_LINE_MAX ? bytes.size : BROKER_NNG_LINE_MAX + 1;
    struct rt_bytes rest = RT_BYTES(bytes.data, seen);
    while (word_next(&rest).size) continue;
    *line = RT_BYTES(bytes.data, seen - rest.size);
    *payload = rt_bytes_skip(bytes, line->size);
    return line->size <= BROKER_NNG_LINE_MAX;
}

// Copies a word into `texts` with a NUL behind it. The buffer has room for the whole line, so
// earlier texts stay where they are.
static rt_err word_decode(struct rt_buf *texts, struct rt_bytes word, struct rt_bytes *text,
                          struct rt_why *why) {
    assert(texts->capacity - texts->size > word.size);
    uint8_t *first = texts->data + texts->size, *out = first;
    for (size_t i = 0; i < word.size; i++) {
        uint8_t byte = word.data[i];
        if (byte == '%') {
            int high = i + 2 < word.size ? rt_hex_digit(word.data[i + 1]) : -1;
            int low = high < 0 ? -1 : rt_hex_digit(word.data[i + 2]);
            if (low < 0)
                return rt_why_set(why, RT_EINVAL, "%% needs two hex digits; write %%25 for itself");
            byte = (uint8_t)(high * 16 + low);
            i += 2;
        }
        *out++ = byte;
    }
    *text = RT_BYTES(first, (size_t)(out - first));
    *out = '\0';
    texts->size += text->size + 1;
    return RT_OK;
}

// VALUES

static bool is_utf8(struct rt_bytes text) {
    return rt_utf8_valid_size(text) == text.size;
}

static bool number_read(struct rt_bytes text, uint64_t *number) {
    enum { DIGITS_MAX = 18 };  // below 2^63
    *number = 0;
    if (!text.size || text.size > DIGITS_MAX) return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
        *number = *number * 10 + (uint64_t)(text.data[i] - '0');
    }
    return true;
}

// A bare number is in seconds.
static bool duration_read(struct rt_bytes text, uint64_t min_ms, uint64_t max_ms, uint64_t *ms) {
    enum { NS_PER_MS = 1000000 };
    if (number_read(text, ms))
        *ms = *ms <= max_ms ? *ms * 1000 : UINT64_MAX;
    else if (rt_parse_duration(text, NS_PER_MS, ms))
        return false;
    return *ms >= min_ms && *ms <= max_ms;
}

static bool boolean_choice_read(struct rt_bytes text, const char *no, const char *yes,
                                bool *is_yes) {
    *is_yes = is_word(text, yes);
    return *is_yes || is_word(text, no);
}

// Pulsar's keys are UTF-8, or marked as Base64 of bytes.
static void key_set(struct broker_nng_request *request, struct rt_bytes key) {
    struct broker_message *message = &request->message;
    message->has_key = true;
    message->key_is_base64 = !is_utf8(key);
    if (message->key_is_base64) rt_base64_encode(key, false, &request->encoded_key);
    message->key = message->key_is_base64 ? rt_buf_bytes(&request->encoded_key) : key;
}

// OPTIONS

enum option {
    TOKEN,
    KEY,
    EVENT_TIME,
    DELAY,
    IS_NULL,
    PRODUCER,
    SEQUENCE,
    WAIT,
    LEASE,
    START,
    TYPE,
    ACK
};

static const struct {
    const char *name, *values;
    unsigned verbs;
} options[] = {[TOKEN] = {"token", "a token", ~0U},
               [KEY] = {"key", "any bytes", ONLY(PUBLISH)},
               [EVENT_TIME] = {"event-time", "milliseconds since 1970", ONLY(PUBLISH)},
               [DELAY] = {"delay", "a time such as 90s, up to 3650d", ONLY(PUBLISH)},
               [IS_NULL] = {"null", "true or false", ONLY(PUBLISH)},
               [PRODUCER] = {"producer", "a name in UTF-8", ONLY(PUBLISH)},
               [SEQUENCE] = {"sequence", "a number of up to 18 digits", ONLY(PUBLISH)},
               [WAIT] = {"wait", "a time from 0 to 30s", ONLY(RECEIVE)},
               [LEASE] = {"lease", "a time from 100ms to 1h", ONLY(RECEIVE)},
               [START] = {"start", "earliest or latest", ONLY(RECEIVE)},
               [TYPE] = {"type", "shared, failover or compacted", ONLY(RECEIVE)},
               [ACK] = {"ack", "manual or auto", ONLY(RECEIVE)}};
enum { OPTIONS = sizeof(options) / sizeof(options[0]) };

// Returns false if the value is invalid.
static bool option_set(struct broker_nng_request *request, enum option option,
                       struct rt_bytes value) {
    struct broker_message *message = &request->message;
    switch (option) {
    case TOKEN: request->token = value; return strlen((const char *)value.data) == value.size;
    case KEY: key_set(request, value); return true;
    case EVENT_TIME: return number_read(value, &message->event_time_ms);
    case DELAY: return duration_read(value, 0, DELAY_MAX_MS, &request->delay_ms);
    case IS_NULL: return boolean_choice_read(value, "false", "true", &message->is_null);
    case PRODUCER: request->producer = value; return value.size && broker_label_is_valid(value);
    case SEQUENCE:
        message->has_sequence_id = true;
        return number_read(value, &message->sequence_id);
    case WAIT: return duration_read(value, 0, BROKER_NNG_WAIT_MAX_MS, &request->wait_ms);
    case LEASE: return duration_read(value, LEASE_MIN_MS, LEASE_MAX_MS, &request->lease_ms);
    case START: return boolean_choice_read(value, "earliest", "latest", &request->starts_at_latest);
    case TYPE:
        request->reads_compacted = is_word(value, "compacted");
        request->is_failover = request->reads_compacted || is_word(value, "failover");
        return request->is_failover || is_word(value, "shared");
    case ACK: return boolean_choice_read(value, "manual", "auto", &request->acks_at_once);
    }
    return false;
}

static rt_err property_add(struct broker_nng_request *request, struct rt_bytes name,
                           struct rt_bytes value, struct rt_why *why) {
    size_t *count = &request->message.properties_count;
    if (*count == BROKER_NNG_PROPERTIES_MAX)
        return rt_why_set(why, RT_EINVAL, "more than %d properties", BROKER_NNG_PROPERTIES_MAX);
    if (!is_utf8(name) || !is_utf8(value))
        return rt_why_set(why, RT_EINVAL, "names and values of properties must be UTF-8");
    request->properties[(*count)++] = (struct proto_pulsar_property){name, value};
    return RT_OK;
}

static rt_err unknown_option_refuse(enum broker_nng_verb verb, struct rt_bytes name,
                                    struct rt_why *why) {
    struct rt_buf known = {0};
    bool is_quotable = name.size <= QUOTED_NAME_MAX;
    for (size_t i = 0; i < name.size; i++) is_quotable &= name.data[i] > ' ' && name.data[i] < 0x7f;
    for (unsigned i = 0; i < OPTIONS; i++) {
        if (options[i].verbs & 1U << verb) rt_buf_print(&known, " %s=", options[i].name);
    }
    if (!is_quotable) name = RT_BYTES_LITERAL("of that name");
    rt_why_write(why, "%s has no option %.*s; it has%.*s%s", verbs[verb].name, (int)name.size,
                 (const char *)name.data, (int)known.size, (const char *)known.data,
                 verb == BROKER_NNG_PUBLISH ? " p.NAME=" : "");
    rt_buf_fini(&known);
    return RT_EINVAL;
}

static rt_err usage_refuse(enum broker_nng_verb verb, struct rt_why *why) {
    return rt_why_set(why, RT_EINVAL, "write: %s %s", verbs[verb].name, verbs[verb].usage);
}

// `given` has a bit for each option that was read before.
static rt_err option_parse(struct broker_nng_request *request, struct rt_bytes word,
                           unsigned *given, struct rt_why *why) {
    const uint8_t *equals = memchr(word.data, '=', word.size);
    if (!equals) return usage_refuse(request->verb, why);
    size_t name_size = (size_t)(equals - word.data);
    struct rt_bytes name = RT_BYTES(NULL, 0), value = name;
    rt_err err = word_decode(&request->texts, RT_BYTES(word.data, name_size), &name, why);
    if (!err) err = word_decode(&request->texts, rt_bytes_skip(word, name_size + 1), &value, why);
    if (err) return err;
    if (request->verb == BROKER_NNG_PUBLISH && rt_bytes_starts_with(name, RT_BYTES_LITERAL("p.")))
        return property_add(request, rt_bytes_skip(name, 2), value, why);
    for (unsigned i = 0; i < OPTIONS; i++) {
        if (!is_word(name, options[i].name) || !(options[i].verbs & 1U << request->verb)) continue;
        if (*given & 1U << i) return rt_why_set(why, RT_EINVAL, "%s= comes twice", options[i].name);
        *given |= 1U << i;
        if (option_set(request, (enum option)i, value)) return RT_OK;
        return rt_why_set(why, RT_EINVAL, "%s= takes %s", options[i].name, options[i].values);
    }
    return unknown_option_refuse(request->verb, name, why);
}

// THE REQUEST

static rt_err topic_name_qualify(struct broker_nng_request *request, struct rt_why *why) {
    struct broker_name name;
    broker_name_complete(request->topic_as_given, &request->full_name);
    rt_buf_append(&request->full_name, RT_BYTES("", 1));
    request->topic = RT_BYTES(request->full_name.data, request->full_name.size - 1);
    if (broker_label_is_valid(request->topic) && broker_name_parse(request->topic, &name) == RT_OK)
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "the topic must be NAME or TENANT/NAMESPACE/NAME");
}

static rt_err operands_parse(struct broker_nng_request *request, struct rt_bytes *line,
                             struct rt_why *why) {
    struct rt_bytes *const operands[] = {&request->topic_as_given, &request->subscription,
                                         &request->id};
    for (unsigned i = 0; i < verbs[request->verb].operands && i < 3; i++) {
        struct rt_bytes word = word_next(line);
        // A topic that is really named token=... is written token%3D...
        if (!word.size || rt_bytes_starts_with(word, RT_BYTES_LITERAL("token=")))
            return usage_refuse(request->verb, why);
        rt_err err = word_decode(&request->texts, word, operands[i], why);
        if (err) return err;
    }
    if (request->subscription.size && !broker_subscription_is_valid(request->subscription))
        return rt_why_set(why, RT_EINVAL, "the name of the subscription is invalid");
    return topic_name_qualify(request, why);
}

static rt_err verb_parse(struct broker_nng_request *request, struct rt_bytes word,
                         struct rt_why *why) {
    for (unsigned i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
        request->verb = (enum broker_nng_verb)i;
        if (is_word(word, verbs[i].name)) return RT_OK;
    }
    return rt_why_set(why, RT_EINVAL,
                      "a request begins with publish, receive, ack, nack or broadcast, as in: "
                      "publish orders -- hello");
}

static rt_err payload_set(struct broker_nng_request *request, struct rt_bytes payload,
                          struct rt_why *why) {
    struct broker_message *message = &request->message;
    if (payload.size && request->verb != BROKER_NNG_PUBLISH)
        return rt_why_set(why, RT_EINVAL, "only publish has a payload");
    if (payload.size && message->is_null)
        return rt_why_set(why, RT_EINVAL, "a message with null=true has no payload");
    if (message->has_sequence_id != (request->producer.size > 0))
        return rt_why_set(why, RT_EINVAL, "producer= and sequence= go together");
    message->payload = rt_slice_static(payload);
    return RT_OK;
}

static void request_clear(struct broker_nng_request *request, size_t line_size) {
    memset(request, 0, offsetof(struct broker_nng_request, texts));
    request->message.properties = request->properties;
    request->wait_ms = WAIT_DEFAULT_MS;
    request->lease_ms = LEASE_DEFAULT_MS;
    rt_buf_clear(&request->texts);
    rt_buf_clear(&request->full_name);
    rt_buf_clear(&request->encoded_key);
    rt_buf_reserve(&request->texts, line_size + 1);
}

rt_err broker_nng_request_parse(struct broker_nng_request *request, struct rt_bytes bytes,
                                struct rt_why *why) {
    struct rt_bytes line, payload;
    bool fits = line_split(bytes, &line, &payload);
    request_clear(request, line.size);
    if (!fits)
        return rt_why_set(why, RT_EINVAL, "the first line is longer than %d bytes",
                          BROKER_NNG_LINE_MAX);
    unsigned given = 0;
    rt_err err = verb_parse(request, word_next(&line), why);
    if (!err) err = operands_parse(request, &line, why);
    for (struct rt_bytes word = {}; !err && (word = word_next(&line)).size;)
        err = option_parse(request, word, &given, why);
    return err ? err : payload_set(request, payload, why);
}

void broker_nng_request_fini(struct broker_nng_request *request) {
    rt_buf_fini(&request->texts);
    rt_buf_fini(&request->full_name);
    rt_buf_fini(&request->encoded_key);
}
