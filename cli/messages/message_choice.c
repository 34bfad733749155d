#include "cli/messages/message_choice.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "broker/forms/offset_stamp.h"
#include "runtime/config/config.h"
#include "runtime/text/base64.h"
#include "runtime/text/time_text.h"

enum { OFFSET_DIGITS_MAX = 18 };

bool message_time_parse(const char *text, uint64_t now_ms, uint64_t *ms) {
    const struct rt_bytes given = rt_bytes_of(text);
    uint64_t ago_ms = 0;
    if (!rt_time_parse(given, ms)) return true;
    if (!given.size || !isalpha(given.data[given.size - 1]) ||
        rt_parse_duration(given, RT_NS_PER_MS, &ago_ms))
        return false;
    *ms = ago_ms < now_ms ? now_ms - ago_ms : 0;
    return true;
}

static rt_err time_read(const char *flag, const char *text, uint64_t now_ms, uint64_t *ms,
                        struct rt_why *why) {
    if (!text[0] || message_time_parse(text, now_ms, ms)) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "%s '%s' is neither a time as 2026-12-24T11:00:00Z nor an age as 30m or 2d",
                      flag, text);
}

rt_err message_choice_read(const struct message_conditions *conditions, uint64_t now_ms,
                           struct message_choice *choice, struct rt_why *why) {
    const char *offset = conditions->offset;
    *choice = (struct message_choice){
        .has_conditions = conditions->since[0] || conditions->until[0] || conditions->key[0] ||
                          conditions->contains[0] || offset[0],
        .until_ms = UINT64_MAX,
        .key = rt_bytes_of(conditions->key),
        .text = rt_bytes_of(conditions->contains),
        .offset = offset[0] ? strtoll(offset, NULL, 10) : -1};
    if (offset[strspn(offset, "0123456789")] || strlen(offset) > OFFSET_DIGITS_MAX)
        return rt_why_set(why, RT_EINVAL, "--offset '%s' is not a number from 0 on", offset);
    rt_err err = time_read("--since", conditions->since, now_ms, &choice->since_ms, why);
    if (!err) err = time_read("--until", conditions->until, now_ms, &choice->until_ms, why);
    if (!err && conditions->since[0] && choice->since_ms >= choice->until_ms)
        return rt_why_set(why, RT_EINVAL, "--since must be earlier than --until");
    return err;
}

void message_choice_fini(struct message_choice *choice) {
    json_decref(choice->unjudged_by_topic);
}

int64_t message_offset(const struct client_message *message) {
    struct proto_pulsar_entry entry;
    struct broker_offset_stamp stamp;
    if (proto_pulsar_entry_decode(message->entry, &entry) ||
        !broker_offset_stamp_read(&entry, &stamp))
        return -1;
    return stamp.offset + (message->id.batch_index > 0 ? message->id.batch_index : 0);
}

static bool has_key(const struct client_message *message, struct rt_bytes key) {
    struct rt_buf decoded = {0};
    if (!message->has_key) return false;
    bool is_equal = rt_bytes_equal(message->key, key) ||
                    (message->key_is_base64 && !rt_base64_decode(message->key, &decoded) &&
                     rt_bytes_equal(rt_buf_bytes(&decoded), key));
    rt_buf_fini(&decoded);
    return is_equal;
}

static bool has_content_and_time(const struct message_choice *choice,
                                 const struct client_message *message) {
    const struct rt_bytes data = message->data, text = choice->text;
    return message->publish_time_ms >= choice->since_ms &&
           message->publish_time_ms < choice->until_ms &&
           (!choice->key.size || has_key(message, choice->key)) &&
           (!text.size || (data.size && memmem(data.data, data.size, text.data, text.size)));
}

static void unknown_offset_count_update(struct message_choice *choice, const char *topic,
                                        bool is_one_more) {
    if (!choice->unjudged_by_topic) choice->unjudged_by_topic = json_object();
    json_int_t before = json_integer_value(json_object_get(choice->unjudged_by_topic, topic));
    json_int_t count = is_one_more ? before + 1 : 0;
    choice->unjudged += (uint64_t)(count - before);
    json_object_set_new_nocheck(choice->unjudged_by_topic, topic, json_integer(count));
}

bool message_is_chosen(struct message_choice *choice, const struct client_message *message) {
    if (!choice->has_conditions) return true;
    const bool meets_others = has_content_and_time(choice, message);
    if (choice->offset <= 0) return meets_others;
    const int64_t offset = message_offset(message);
    // Counts matches without an offset as unjudged. Offsets ascend, so a later message at or below
    // the wanted offset rules them out.
    if (offset < 0 ? meets_others : choice->unjudged && offset <= choice->offset)
        unknown_offset_count_update(choice, message->topic, offset < 0);
    return meets_others && offset >= choice->offset;
}
