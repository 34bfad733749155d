#include "cli/admin/admin_words.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/topic.h"
#include "runtime/config/config.h"
#include "runtime/json/json.h"
#include "runtime/loop.h"
#include "runtime/text/time_text.h"

// PARSING `takes`

bool admin_parameter_next(const char **takes, struct admin_parameter *parameter) {
    const char *at = *takes + strspn(*takes, " ");
    size_t size = strcspn(at, " ");
    if (!size) return false;
    *takes = at + size;
    *parameter = (struct admin_parameter){.is_needed = at[0] != '-'};
    size_t names = size;
    const char *equals = memchr(at, '=', size);
    if (equals) {
        names = (size_t)(equals - at);
        parameter->is_needed = false;
        parameter->has_preset = true;
        parameter->preset = RT_BYTES(equals + 1, size - names - 1);
    } else {
        parameter->is_bare = at[names - 1] == '?';
        names -= parameter->is_bare;
        parameter->is_repeated = at[names - 1] == '*';
        names -= parameter->is_repeated;
        bool is_marked = at[names - 1] == '!';
        parameter->is_needed |= is_marked;
        names -= is_marked;
    }
    size_t dashes = strspn(at, "-");
    if (dashes) parameter->names = RT_BYTES(at, names);
    const char *end = memchr(at + dashes, '/', names - dashes);
    parameter->name = RT_BYTES(at + dashes, end ? (size_t)(end - at) - dashes : names - dashes);
    return true;
}

bool admin_parameter_is_named(const struct admin_parameter *parameter, struct rt_bytes flag) {
    struct rt_bytes left = parameter->names;
    while (left.size) {
        const uint8_t *slash = memchr(left.data, '/', left.size);
        size_t size = slash ? (size_t)(slash - left.data) : left.size;
        if (rt_bytes_equal(RT_BYTES(left.data, size), flag)) return true;
        if (!slash) break;
        left = RT_BYTES(slash + 1, left.size - size - 1);
    }
    return false;
}

// PARSING THE ARGUMENTS

struct taking {
    const char *const *arguments;
    int count;
    bool used[ADMIN_ARGUMENTS_MAX];
    struct rt_buf *joined;
};

// Finds a flag and its value, and marks both arguments as used. If the flag is repeated, the last
// value counts. A flag with `is_repeated` (at most one per command) joins its values instead.
static rt_err flag_parse(struct taking *taking, const struct admin_parameter *parameter,
                         struct admin_word *word, struct rt_why *why) {
    struct rt_buf *joined = parameter->is_repeated ? taking->joined : NULL;
    for (int i = 0; i < taking->count; i++) {
        const char *argument = taking->arguments[i], *equals = strchr(argument, '=');
        size_t size = equals ? (size_t)(equals - argument) : strlen(argument);
        if (taking->used[i] || !admin_parameter_is_named(parameter, RT_BYTES(argument, size)))
            continue;
        taking->used[i] = word->is_given = true;
        word->value = rt_bytes_of(equals ? equals + 1 : "true");
        if (parameter->is_bare && parameter->is_needed && equals && strcmp(equals, "=true") != 0)
            return rt_why_set(why, RT_EINVAL, "%.*s takes no value", (int)size, argument);
        if (!equals && !parameter->is_bare) {
            if (i + 1 == taking->count || taking->used[i + 1])
                return rt_why_set(why, RT_EINVAL, "%s needs a value", argument);
            taking->used[++i] = true;
            word->value = rt_bytes_of(taking->arguments[i]);
        }
        if (!joined) continue;
        if (joined->size) rt_buf_print(joined, ",");
        rt_buf_append(joined, word->value);
    }
    if (joined && word->is_given) word->value = rt_buf_bytes(joined);
    return RT_OK;
}

static void positional_parse(struct taking *taking, struct admin_word *word) {
    for (int i = 0; i < taking->count && !word->is_given; i++) {
        if (taking->used[i] || taking->arguments[i][0] == '-') continue;
        taking->used[i] = word->is_given = true;
        word->value = rt_bytes_of(taking->arguments[i]);
    }
}

static rt_err parameter_parse(struct taking *taking, const struct admin_parameter *parameter,
                              struct admin_word *word, struct rt_why *why) {
    bool is_flag = parameter->names.size > 0;
    rt_err err = RT_OK;
    *word = (struct admin_word){.name = parameter->name};
    if (is_flag)
        err = flag_parse(taking, parameter, word, why);
    else
        positional_parse(taking, word);
    if (err || word->is_given) return err;
    if (parameter->is_needed)
        return rt_why_set(why, RT_EINVAL, "%s%.*s is missing", is_flag ? "--" : "",
                          (int)parameter->name.size, (const char *)parameter->name.data);
    word->is_given = parameter->has_preset || parameter->is_bare;
    word->value = parameter->is_bare ? RT_BYTES_LITERAL("false") : parameter->preset;
    return RT_OK;
}

rt_err admin_words_take(const struct admin_verb *verb, const char *const *arguments, int count,
                        struct admin_words *words, struct rt_why *why) {
    struct taking taking = {.arguments = arguments, .count = count, .joined = &words->joined};
    *words = (struct admin_words){.verb = verb};
    if (count > ADMIN_ARGUMENTS_MAX) return rt_why_set(why, RT_EINVAL, "too many arguments");
    // Flags are parsed first; the remaining arguments are positional.
    for (int flags = 1; flags >= 0; flags--) {
        const char *takes = verb->takes;
        struct admin_parameter parameter;
        while (admin_parameter_next(&takes, &parameter)) {
            if ((parameter.names.size > 0) != flags) continue;
            assert(words->count < ADMIN_WORDS_MAX);
            rt_err err = parameter_parse(&taking, &parameter, &words->items[words->count++], why);
            if (err) return err;
        }
    }
    for (int i = 0; i < count; i++) {
        if (!taking.used[i])
            return rt_why_set(why, RT_EINVAL, "'%s' is not expected", arguments[i]);
    }
    return RT_OK;
}

void admin_words_fini(struct admin_words *words) {
    rt_buf_fini(&words->joined);
}

static struct admin_word *word_find(struct admin_words *words, struct rt_bytes name) {
    for (size_t i = 0; i < words->count; i++) {
        if (rt_bytes_equal(words->items[i].name, name)) return &words->items[i];
    }
    return NULL;
}

struct admin_word *admin_words_find(struct admin_words *words, const char *name) {
    return word_find(words, rt_bytes_of(name));
}

bool admin_words_has(struct admin_words *words, const char *name) {
    const struct admin_word *word = admin_words_find(words, name);
    return word && rt_bytes_equal(word->value, RT_BYTES_LITERAL("true"));
}

// FORMS OF VALUES

struct value {
    struct rt_bytes name, text;
    uint64_t now_ms;
    struct rt_why *why;
    bool *has_cluster;
};

static rt_err invalid_value_error(const struct value *value, const char *what) {
    return rt_why_set(value->why, RT_EINVAL, "%.*s '%.*s' is not %s", (int)value->name.size,
                      (const char *)value->name.data, (int)value->text.size,
                      (const char *)value->text.data, what);
}

static void json_string_append(struct rt_bytes text, struct rt_buf *out) {
    json_t *value = json_stringn((const char *)text.data, text.size);
    rt_json_print(value, out);  // prints null if the text is not UTF-8
    json_decref(value);
}

static rt_err fill_text(const struct value *value, struct rt_buf *out) {
    json_string_append(value->text, out);
    return RT_OK;
}

static rt_err fill_list(const struct value *value, struct rt_buf *out) {
    struct rt_bytes left = value->text;
    rt_buf_print(out, "[");
    while (left.size) {
        const uint8_t *comma = memchr(left.data, ',', left.size);
        size_t size = comma ? (size_t)(comma - left.data) : left.size;
        json_string_append(RT_BYTES(left.data, size), out);
        if (!comma) break;
        rt_buf_print(out, ",");
        left = RT_BYTES(comma + 1, left.size - size - 1);
    }
    rt_buf_print(out, "]");
    return RT_OK;
}

static rt_err fill_map(const struct value *value, struct rt_buf *out) {
    struct rt_bytes left = value->text;
    rt_buf_print(out, "{");
    while (left.size) {
        const uint8_t *comma = memchr(left.data, ',', left.size);
        size_t size = comma ? (size_t)(comma - left.data) : left.size;
        const uint8_t *equals = memchr(left.data, '=', size);
        if (!equals) return invalid_value_error(value, "a list of NAME=VALUE with commas");
        size_t name_size = (size_t)(equals - left.data);
        json_string_append(RT_BYTES(left.data, name_size), out);
        rt_buf_print(out, ":");
        json_string_append(RT_BYTES(equals + 1, size - name_size - 1), out);
        if (comma) rt_buf_print(out, ",");
        left = rt_bytes_skip(left, size + (comma != NULL));
    }
    rt_buf_print(out, "}");
    return RT_OK;
}

static bool is_number(struct rt_bytes text) {
    bool is_negative = text.size && text.data[0] == '-';
    for (size_t i = is_negative; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
    }
    return text.size > is_negative && text.size < 20;
}

static rt_err fill_number(const struct value *value, struct rt_buf *out) {
    if (!is_number(value->text)) return invalid_value_error(value, "a whole number");
    rt_buf_append(out, value->text);
    return RT_OK;
}

static rt_err fill_numbers(const struct value *value, struct rt_buf *out) {
    struct rt_bytes left = value->text;
    rt_buf_print(out, "[");
    while (left.size) {
        char text[32], *end;
        const uint8_t *comma = memchr(left.data, ',', left.size);
        size_t size = comma ? (size_t)(comma - left.data) : left.size;
        snprintf(text, sizeof(text), "%.*s", (int)size, (const char *)left.data);
        unsigned long long number = strtoull(text, &end, 0);
        if (!size || *end || size >= sizeof(text))
            return invalid_value_error(value, "a list of numbers");
        rt_buf_print(out, "%s%llu", left.data == value->text.data ? "" : ",", number);
        left = rt_bytes_skip(left, size + (comma != NULL));
    }
    rt_buf_print(out, "]");
    return RT_OK;
}

static rt_err fill_decimal(const struct value *value, struct rt_buf *out) {
    const uint8_t *point = memchr(value->text.data, '.', value->text.size);
    size_t size = point ? (size_t)(point - value->text.data) : value->text.size;
    struct rt_bytes fraction = point ? rt_bytes_skip(value->text, size + 1) : RT_BYTES("0", 1);
    if (!is_number(RT_BYTES(value->text.data, size)) || !is_number(fraction) ||
        fraction.data[0] == '-')
        return invalid_value_error(value, "a number");
    rt_buf_append(out, value->text);
    return RT_OK;
}

static rt_err fill_number_or_null(const struct value *value, struct rt_buf *out) {
    if (value->text.size) return fill_number(value, out);
    rt_buf_print(out, "null");
    return RT_OK;
}

static rt_err fill_flag(const struct value *value, struct rt_buf *out) {
    if (!rt_bytes_equal(value->text, RT_BYTES_LITERAL("true")) &&
        !rt_bytes_equal(value->text, RT_BYTES_LITERAL("false")))
        return invalid_value_error(value, "true or false");
    rt_buf_append(out, value->text);
    return RT_OK;
}

// pulsar-admin has other names for these strategies than the REST API.
static rt_err fill_auto_update(const struct value *value, struct rt_buf *out) {
    static const char *const names[][2] = {{"FULL", "Full"},
                                           {"BACKWARD", "Backward"},
                                           {"FORWARD", "Forward"},
                                           {"NONE", "AlwaysCompatible"}};
    struct rt_bytes text = value->text;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (text.size == strlen(names[i][0]) &&
            strncasecmp((const char *)text.data, names[i][0], text.size) == 0)
            text = rt_bytes_of(names[i][1]);
    }
    json_string_append(text, out);
    return RT_OK;
}

static rt_err fill_raw(const struct value *value, struct rt_buf *out) {
    rt_buf_append(out, value->text);
    return RT_OK;
}

static rt_err fill_message_id_fields(const struct value *value, struct rt_buf *out) {
    static const char form[] = "\"ledgerId\":%.*s,\"entryId\":%.*s,\"partitionIndex\":-1";
    struct rt_bytes ledger = value->text, entry = {0};
    const uint8_t *colon = memchr(ledger.data, ':', ledger.size);
    if (colon) {
        entry = RT_BYTES(colon + 1, ledger.size - (size_t)(colon - ledger.data) - 1);
        ledger.size = (size_t)(colon - ledger.data);
    } else if (rt_bytes_equal(ledger, RT_BYTES_LITERAL("earliest"))) {
        ledger = entry = RT_BYTES_LITERAL("-1");
    } else if (rt_bytes_equal(ledger, RT_BYTES_LITERAL("latest"))) {
        ledger = entry = RT_BYTES_LITERAL("9223372036854775807");
    }
    if (!is_number(ledger) || !is_number(entry))
        return invalid_value_error(value, "LEDGER:ENTRY, earliest or latest");
    rt_buf_print(out, form, (int)ledger.size, (const char *)ledger.data, (int)entry.size,
                 (const char *)entry.data);
    return RT_OK;
}

static rt_err fill_message_id(const struct value *value, struct rt_buf *out) {
    rt_buf_print(out, "{");
    rt_err err = fill_message_id_fields(value, out);
    rt_buf_print(out, "}");
    return err;
}

static bool is_unlimited(const struct value *value, struct rt_buf *out) {
    if (!rt_bytes_equal(value->text, RT_BYTES_LITERAL("-1"))) return false;
    rt_buf_append(out, value->text);
    return true;
}

static rt_err seconds_of(const struct value *value, uint64_t *seconds) {
    if (!rt_parse_duration(value->text, RT_NS_PER_S, seconds)) return RT_OK;
    return invalid_value_error(value, "a time such as 90, 30m, 2h or 7d");
}

static rt_err fill_seconds(const struct value *value, struct rt_buf *out) {
    uint64_t seconds = 0;
    if (is_unlimited(value, out)) return RT_OK;
    rt_err err = seconds_of(value, &seconds);
    if (!err) rt_buf_print(out, "%" PRIu64, seconds);
    return err;
}

static rt_err fill_milliseconds(const struct value *value, struct rt_buf *out) {
    uint64_t milliseconds = 0;
    if (is_unlimited(value, out)) return RT_OK;
    if (rt_parse_duration(value->text, RT_NS_PER_MS, &milliseconds))
        return invalid_value_error(value, "a time such as 500 (milliseconds), 30s or 2h");
    rt_buf_print(out, "%" PRIu64, milliseconds);
    return RT_OK;
}

static rt_err fill_minutes(const struct value *value, struct rt_buf *out) {
    uint64_t seconds = 0;
    if (is_unlimited(value, out)) return RT_OK;
    rt_err err = seconds_of(value, &seconds);
    if (!err) rt_buf_print(out, "%" PRIu64, (seconds + 59) / 60);
    return err;
}

static rt_err fill_timestamp_ago(const struct value *value, struct rt_buf *out) {
    uint64_t seconds = 0;
    rt_err err = seconds_of(value, &seconds);
    if (!err && seconds > value->now_ms / 1000) seconds = value->now_ms / 1000;
    if (!err) rt_buf_print(out, "%" PRIu64, value->now_ms - seconds * 1000);
    return err;
}

static rt_err fill_time(const struct value *value, struct rt_buf *out) {
    uint64_t ms = 0;
    if (is_number(value->text)) return fill_number(value, out);
    if (rt_time_parse(value->text, &ms))
        return invalid_value_error(value, "a time as 2026-12-24T11:00:00Z");
    rt_buf_print(out, "%" PRIu64, ms);
    return RT_OK;
}

static rt_err size_append_in_units(const struct value *value, uint64_t unit, struct rt_buf *out) {
    uint64_t bytes = 0;
    if (is_unlimited(value, out)) return RT_OK;
    if (rt_parse_size(value->text, &bytes) || bytes > INT64_MAX)
        return invalid_value_error(value, "a size such as 4096, 10M or 16G");
    rt_buf_print(out, "%" PRIu64, bytes / unit + (bytes % unit > 0));
    return RT_OK;
}

static rt_err fill_bytes(const struct value *value, struct rt_buf *out) {
    return size_append_in_units(value, 1, out);
}

static rt_err fill_mib(const struct value *value, struct rt_buf *out) {
    return size_append_in_units(value, 1 << 20, out);
}

// Prints tenant/namespace/local, optionally after the domain. Short topic names are completed
// first.
static rt_err topic_path_append(const struct value *value, bool has_domain, struct rt_buf *out) {
    struct rt_buf full = {0};
    struct broker_name name;
    broker_name_complete(value->text, &full);
    rt_err err = broker_name_parse(rt_buf_bytes(&full), &name);
    if (!err) {
        *value->has_cluster |= broker_namespace_cluster(name.space).size > 0;
        if (has_domain) rt_buf_print(out, name.is_persistent ? "persistent/" : "non-persistent/");
        rt_buf_print(out, "%.*s/%.*s/", (int)name.tenant.size, (const char *)name.tenant.data,
                     (int)name.space.size, (const char *)name.space.data);
        broker_name_encode(name.local, out);
    }
    rt_buf_fini(&full);
    return err ? invalid_value_error(value, "the name of a topic") : RT_OK;
}

static rt_err fill_topic(const struct value *value, struct rt_buf *out) {
    return topic_path_append(value, true, out);
}

static rt_err fill_schema(const struct value *value, struct rt_buf *out) {
    return topic_path_append(value, false, out);
}

static rt_err fill_namespace(const struct value *value, struct rt_buf *out) {
    struct rt_bytes rest = value->text;
    unsigned parts = 0;
    bool is_last = false, is_wrong = false;
    while (!is_last) {
        const uint8_t *slash = rest.size ? memchr(rest.data, '/', rest.size) : NULL;
        size_t size = slash ? (size_t)(slash - rest.data) : rest.size;
        if (parts++) rt_buf_print(out, "/");
        broker_name_encode(RT_BYTES(rest.data, size), out);
        is_wrong |= !size;
        is_last = !slash;
        rest = rt_bytes_skip(rest, size + !is_last);
    }
    if (is_wrong || parts < 2 || parts > 3) return invalid_value_error(value, "TENANT/NAMESPACE");
    *value->has_cluster |= parts == 3;
    return RT_OK;
}

static rt_err fill_path(const struct value *value, struct rt_buf *out) {
    struct rt_buf encoded = {0};
    if (!value->text.size) return invalid_value_error(value, "a name");
    broker_name_encode(value->text, &encoded);
    // Replaces '+' by %20: in a path, '+' means a space only in topic and subscription names.
    for (size_t i = 0; i < encoded.size; i++)
        rt_buf_append(out, encoded.data[i] == '+' ? RT_BYTES_LITERAL("%20")
                                                  : RT_BYTES(encoded.data + i, 1));
    rt_buf_fini(&encoded);
    return RT_OK;
}

static rt_err fill_query(const struct value *value, struct rt_buf *out) {
    return value->text.size ? fill_path(value, out) : RT_OK;
}

// Subscription names in topic paths are encoded twice, as pulsar-admin does; brokers decode them
// twice.
static rt_err fill_subscription(const struct value *value, struct rt_buf *out) {
    struct rt_buf once = {0};
    if (!value->text.size) return invalid_value_error(value, "a name");
    broker_name_encode(value->text, &once);
    broker_name_encode(rt_buf_bytes(&once), out);
    rt_buf_fini(&once);
    return RT_OK;
}

// The formats of template values. A plain {name} is looked up here by its name, so "topic" can have
// its own rule.
static const struct form {
    const char *name;
    rt_err (*fill)(const struct value *value, struct rt_buf *out);
} forms[] = {
    {"text", fill_text},
    {"list", fill_list},
    {"map", fill_map},
    {"number", fill_number},
    {"numbers", fill_numbers},
    {"decimal", fill_decimal},
    {"optional", fill_number_or_null},
    {"flag", fill_flag},
    {"auto-update", fill_auto_update},
    {"raw", fill_raw},
    {"path", fill_path},
    {"query", fill_query},
    {"milliseconds", fill_milliseconds},
    {"id", fill_message_id},
    {"id-members", fill_message_id_fields},
    {"seconds", fill_seconds},
    {"minutes", fill_minutes},
    {"bytes", fill_bytes},
    {"mib", fill_mib},
    {"ago", fill_timestamp_ago},
    {"time", fill_time},
    {"topic", fill_topic},
    {"namespace", fill_namespace},
    {"schema", fill_schema},
    {"subscription", fill_subscription},
};

static const struct form *value_format_find(struct rt_bytes name) {
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        if (rt_bytes_equal(rt_bytes_of(forms[i].name), name)) return &forms[i];
    }
    return NULL;
}

// FILLING TEMPLATES

static rt_err placeholder_fill(struct rt_bytes part, struct admin_words *words, struct value *value,
                               struct rt_buf *out) {
    const uint8_t *bar = memchr(part.data, '|', part.size);
    value->name = part;
    if (bar) value->name.size = (size_t)(bar - part.data);
    struct rt_bytes form_name =
        bar ? RT_BYTES(bar + 1, part.size - value->name.size - 1) : value->name;
    bool may_miss = form_name.size && form_name.data[form_name.size - 1] == '?';
    form_name.size -= may_miss;
    const struct form *form = value_format_find(form_name);
    const struct admin_word *word = word_find(words, value->name);
    assert(word && (form || !bar));  // the templates are our own, so an unknown name is a bug
    value->text = word->value;
    if (may_miss && !word->value.size) {
        rt_buf_print(out, "null");
        return RT_OK;
    }
    return form ? form->fill(value, out) : fill_path(value, out);
}

rt_err admin_words_fill(const char *form, struct admin_words *words, uint64_t now_ms,
                        struct rt_buf *out, struct rt_why *why) {
    struct value value = {.now_ms = now_ms, .why = why, .has_cluster = &words->has_cluster};
    rt_err err = RT_OK;
    while (!err && *form) {
        size_t plain = strcspn(form, "{");
        // A brace that belongs to JSON is followed by a quotation mark or the closing brace.
        if (form[plain] == '{' && strchr("\"}", form[plain + 1])) plain++;
        rt_buf_append(out, RT_BYTES(form, plain));
        form += plain;
        if (*form != '{') continue;
        size_t size = strcspn(form, "}");
        err = placeholder_fill(RT_BYTES(form + 1, size - 1), words, &value, out);
        form += size + 1;
    }
    return err;
}
