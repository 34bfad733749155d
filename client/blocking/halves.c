// Half messages are ordinary messages of a staging topic, so these calls need no loop of their
// own.
#include <stdio.h>
#include <string.h>

#include "client/blocking/blocking.h"

enum { ID_MAX = 1024 };

struct geminga_halves {
    geminga_client *client;
    struct rt_buf staging;  // ends with a 0
    // Two producers, so that a verdict (commit or rollback) never queues behind half messages,
    // which wait when too many are open. Also, only an unbatched verdict learns whether an opposite
    // one came first.
    geminga_producer *messages, *verdicts;
};

static int invalid_argument_error(const char *text, geminga_error *error) {
    struct blocking_call call = {.result = CLIENT_INVALID};
    snprintf(call.text, sizeof(call.text), "%s", text);
    return blocking_answer(&call, error);
}

static int id_check(const char *id, geminga_error *error) {
    if (id && *id && strlen(id) <= ID_MAX) return GEMINGA_OK;
    return invalid_argument_error("the id of a half message has 1 to 1024 bytes", error);
}

static void halves_free(geminga_halves *halves) {
    if (halves->messages) (void)geminga_producer_close(halves->messages, NULL);
    if (halves->verdicts) (void)geminga_producer_close(halves->verdicts, NULL);
    rt_buf_fini(&halves->staging);
    rt_free(halves);
}

geminga_halves *geminga_halves_open(geminga_client *client, const char *topic, const char *group,
                                    const geminga_producer_options *options, geminga_error *error) {
    if (!*group || strpbrk(group, "./") || (options && options->chunking)) {
        (void)invalid_argument_error(
            "a group is a name without dots and slashes, and half messages have no chunks", error);
        return NULL;
    }
    const geminga_producer_options of_verdicts = {
        .no_batching = true, .send_timeout_ms = options ? options->send_timeout_ms : 0};
    const char *slash = strrchr(topic, '/'), *local = slash ? slash + 1 : topic;
    geminga_halves *halves = RT_NEW(geminga_halves);
    halves->client = client;
    rt_buf_print(&halves->staging, "%.*s__half.%s.%s%c", (int)(local - topic), topic, group, local,
                 0);
    const char *staging = (const char *)halves->staging.data;
    halves->messages = geminga_producer_open(client, staging, options, error);
    if (halves->messages)
        halves->verdicts = geminga_producer_open(client, staging, &of_verdicts, error);
    if (halves->verdicts) return halves;
    halves_free(halves);
    return NULL;
}

void geminga_halves_close(geminga_halves *halves) {
    halves_free(halves);
}

int geminga_half_prepare(geminga_halves *halves, const char *id, const geminga_payload *payload,
                         geminga_error *error) {
    int code = id_check(id, error);
    if (code) return code;
    geminga_property *properties = rt_alloc_zero(payload->property_count + 1, sizeof(*properties));
    geminga_payload half = *payload;
    half.properties = properties;
    half.property_count = 0;
    // Drops `half.id` and `half.end`, since the properties may be those of a received message,
    // which has its own id.
    for (size_t i = 0; i < payload->property_count; i++) {
        const char *name = payload->properties[i].name;
        if (strcmp(name, "half.id") != 0 && strcmp(name, "half.end") != 0)
            properties[half.property_count++] = payload->properties[i];
    }
    properties[half.property_count++] = (geminga_property){"half.id", id};
    code = geminga_send(halves->messages, &half, NULL, error);
    rt_free(properties);
    return code;
}

static int commit_or_rollback_send(geminga_halves *halves, const char *id, bool commits,
                                   geminga_error *error) {
    const geminga_property properties[] = {{"half.id", id},
                                           {"half.end", commits ? "commit" : "rollback"}};
    const geminga_payload verdict = {.data = "", .properties = properties, .property_count = 2};
    geminga_id stored = {.ledger = 0};
    int code = id_check(id, error);
    if (!code) code = geminga_send(halves->verdicts, &verdict, &stored, error);
    if (code || stored.ledger >= 0) return code;
    if (error) {
        *error = (geminga_error){.code = GEMINGA_CONFLICT, .name = "Conflict"};
        snprintf(error->text, sizeof(error->text), "the first verdict counts: the message is %s",
                 commits ? "rolled back" : "committed");
    }
    return GEMINGA_CONFLICT;
}

int geminga_half_commit(geminga_halves *halves, const char *id, geminga_error *error) {
    return commit_or_rollback_send(halves, id, true, error);
}

int geminga_half_rollback(geminga_halves *halves, const char *id, geminga_error *error) {
    return commit_or_rollback_send(halves, id, false, error);
}

geminga_consumer *geminga_checker_open(geminga_halves *halves, geminga_error *error) {
    const geminga_consumer_options options = {.type = GEMINGA_SHARED, .from_earliest = true};
    return geminga_consumer_open(halves->client, (const char *)halves->staging.data, "check",
                                 &options, error);
}

const char *geminga_half_id(const geminga_message *message) {
    for (size_t i = 0; i < message->property_count; i++) {
        if (strcmp(message->properties[i].name, "half.id") == 0)
            return message->properties[i].value;
    }
    return NULL;
}
