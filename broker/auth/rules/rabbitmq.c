#include "broker/auth/rules/rabbitmq.h"

#include <string.h>

#include "runtime/mem.h"
#include "runtime/text/pattern.h"

#define USER_VARIABLE "{username}"
#define VHOST_VARIABLE "{vhost}"

// Limits a compiled pattern's size. Matching time grows with it: at most a few milliseconds per
// name.
enum { SEARCH_BYTES_MAX = 64 << 10 };
// An expression that is compiled for each routing key has to compile quickly.
enum { REPEATED_BYTES_MAX = 2000 };
// AMQP's limit of names and keys. Longer ones come from arguments, headers and URLs.
enum { NAME_SIZE_MAX = 255 };
enum { CONFIGURE, WRITE, READ, RIGHTS };

struct broker_rabbitmq_expressions {
    // NULL if the expression is ".*", or contains {vhost} and so is compiled for each request.
    // Adjacent rights with the same expression share one pattern.
    struct rt_pattern *searches[RIGHTS];
};

static struct rt_bytes expression_of(const struct broker_rabbitmq_permission *permission,
                                     size_t right) {
    const struct rt_bytes all[] = {permission->configure, permission->write, permission->read};
    return all[right].size ? all[right] : RT_BYTES_LITERAL("^$");
}

static bool is_everything(struct rt_bytes expression) {
    return rt_bytes_equal(expression, RT_BYTES_LITERAL(".*"));
}

static bool depends_on_vhost(const struct broker_rabbitmq_permission *permission, size_t right) {
    const struct rt_bytes expression = expression_of(permission, right);
    return permission->is_of_topics &&
           memmem(expression.data, expression.size, VHOST_VARIABLE, strlen(VHOST_VARIABLE));
}

// COMPILING

// If `*rest` begins with the variable, consumes it and appends `value`, escaped to match literally.
static bool variable_expand(struct rt_bytes *rest, const char *variable, struct rt_bytes value,
                            struct rt_buf *out) {
    if (!rt_bytes_starts_with(*rest, rt_bytes_of(variable))) return false;
    *rest = rt_bytes_skip(*rest, strlen(variable));
    for (size_t i = 0; i < value.size; i++) {
        if (strchr("\\^$.|?*+()[]{}-", value.data[i])) rt_buf_print(out, "\\");
        rt_buf_append(out, RT_BYTES(value.data + i, 1));
    }
    return true;
}

// Only topic permissions have variables. {client_id} has a value only in RabbitMQ's MQTT, and
// otherwise stands for itself.
static struct rt_pattern *permission_regex_compile(
    const struct broker_rabbitmq_permission *permission, size_t right, struct rt_bytes principal,
    struct rt_bytes vhost, struct rt_why *why) {
    const size_t prefix = strlen(BROKER_PRINCIPAL_PREFIX);
    const struct rt_bytes user = rt_bytes_skip(principal, principal.size < prefix ? 0 : prefix);
    struct rt_buf text = {0};
    for (struct rt_bytes rest = expression_of(permission, right); rest.size;) {
        if (permission->is_of_topics &&
            (variable_expand(&rest, USER_VARIABLE, user, &text) ||
             variable_expand(&rest, VHOST_VARIABLE, vhost, &text) ||
             variable_expand(&rest, "{client_id}", RT_BYTES_LITERAL("{client_id}"), &text)))
            continue;
        rt_buf_append(&text, RT_BYTES(rest.data, 1));
        rest = rt_bytes_skip(rest, 1);
    }
    struct rt_pattern *search = rt_search_new_pcre(rt_buf_bytes(&text), why);
    rt_buf_fini(&text);
    if (!search) return NULL;
    const bool is_slow = depends_on_vhost(permission, right) &&
                         rt_pattern_repeated_bytes(search) > REPEATED_BYTES_MAX;
    if (!is_slow && rt_pattern_size(search) <= SEARCH_BYTES_MAX) return search;
    rt_pattern_free(search);
    rt_why_write(why, "it has too many repetitions");
    return NULL;
}

rt_err broker_rabbitmq_compile(struct rt_bytes principal,
                               struct broker_rabbitmq_permission *permission, struct rt_why *why) {
    static const char *const names[] = {"configure", "write", "read"};
    permission->compiled = RT_NEW(struct broker_rabbitmq_expressions);
    struct rt_pattern **searches = permission->compiled->searches;
    for (size_t right = permission->is_of_topics ? WRITE : CONFIGURE; right < RIGHTS; right++) {
        const struct rt_bytes expression = expression_of(permission, right);
        if (right && rt_bytes_equal(expression, expression_of(permission, right - 1)))
            searches[right] = searches[right - 1];
        if (searches[right] || is_everything(expression)) continue;
        struct rt_pattern *search =
            permission_regex_compile(permission, right, principal, RT_BYTES_LITERAL("v"), why);
        if (!search) {
            broker_rabbitmq_free(permission);
            return rt_why_prefix(why, RT_EINVAL, "the pattern '%s'", names[right]);
        }
        permission->compiled_bytes += rt_pattern_size(search);
        if (depends_on_vhost(permission, right))
            rt_pattern_free(search);
        else
            searches[right] = search;
    }
    return RT_OK;
}

void broker_rabbitmq_free(struct broker_rabbitmq_permission *permission) {
    for (size_t right = 0; permission->compiled && right < RIGHTS; right++) {
        struct rt_pattern *const *search = &permission->compiled->searches[right];
        if (right + 1 == RIGHTS || search[0] != search[1]) rt_pattern_free(*search);
    }
    rt_free(permission->compiled);
    permission->compiled = NULL;
}

// ASKING

// Finds the topic permission for `exchange` or, if that is NULL, the vhost's permission.
static struct broker_ruling permission_find(const struct broker_subject *subject,
                                            const struct rt_bytes *exchange) {
    const struct broker_rules *const all[] = {subject->own, subject->anonymous};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        for (size_t k = 0; all[i] && k < all[i]->of[BROKER_RULE_RABBITMQ].count; k++) {
            const struct broker_rule *rule = &all[i]->of[BROKER_RULE_RABBITMQ].items[k];
            if (rule->permission.is_of_topics == (exchange != NULL) &&
                (!exchange || rt_bytes_equal(*exchange, rule->permission.exchange)))
                return (struct broker_ruling){BROKER_RULES_ALLOW, all[i], rule};
        }
    }
    return (struct broker_ruling){.verdict = BROKER_RULES_SILENT};
}

static bool permission_allows(const struct broker_ruling *found, const struct broker_request *query,
                              struct rt_bytes name) {
    const struct broker_rabbitmq_permission *permission = &found->rule->permission;
    size_t right = query->operation == BROKER_OP_WRITE ? WRITE : READ;
    if (query->operation == BROKER_OP_CONFIGURE && !permission->is_of_topics)
        right = CONFIGURE;
    else if (query->operation != BROKER_OP_WRITE && query->operation != BROKER_OP_READ)
        return false;
    if (is_everything(expression_of(permission, right))) return true;
    if (name.size > NAME_SIZE_MAX) return false;
    if (permission->compiled->searches[right])
        return rt_pattern_matches(permission->compiled->searches[right], name);
    struct rt_pattern *search = permission_regex_compile(
        permission, right, rt_bytes_of(found->of->principal), query->client, NULL);
    bool matches = search && rt_pattern_matches(search, name);
    rt_pattern_free(search);
    return matches;
}

struct broker_ruling broker_rabbitmq_ask(const struct broker_subject *subject,
                                         const struct broker_request *query) {
    const bool is_of_key = query->resource == BROKER_ON_ROUTING_KEY;
    struct broker_ruling ruling = permission_find(subject, is_of_key ? &query->name : NULL);
    struct rt_bytes name = is_of_key ? query->key : query->name;
    // An exchange without a topic permission has no limit on its keys.
    if (!ruling.rule) return is_of_key ? permission_find(subject, NULL) : ruling;
    if (query->resource == BROKER_ON_EXCHANGE && !name.size) name = RT_BYTES_LITERAL("amq.default");
    if (query->resource != BROKER_ON_VHOST && !permission_allows(&ruling, query, name))
        ruling.verdict = BROKER_RULES_OMIT;
    return ruling;
}
