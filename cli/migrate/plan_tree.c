#include "cli/migrate/plan_tree.h"

#include <stdlib.h>

#include "meta/client/security.h"

enum { TIMEOUT_MS = 30000 };

bool plan_tree_open(struct plan_tree *tree, struct plan *plan, const struct broker_config *config,
                    enum broker_store store, const char *servers) {
    struct rt_why why = {{0}};
    *tree = (struct plan_tree){
        .plan = plan, .options = {.servers = servers, .timeout_ms = TIMEOUT_MS, .auth = ""}};
    rt_err err = broker_config_metadata_security_now(config, store, &tree->security, &why);
    tree->options.security = tree->security;
    if (!err) err = zk_session_open(&tree->session, &tree->options, &why);
    if (!err) return true;
    meta_security_free(tree->security);
    plan_add_finding(plan, PLAN_UNCHECKED, "metadata",
                     "Run the command where a broker runs, with its broker.conf and variables, or "
                     "add --metadata-store-url.",
                     "%s", why.text);
    return false;
}

void plan_tree_close(struct plan_tree *tree) {
    zk_session_close(&tree->session);
    zk_answer_fini(&tree->answer);
    meta_security_free(tree->security);
}

static bool request_send(struct plan_tree *tree, int32_t opcode, const char *path) {
    const struct proto_zk_request request = {.op = {.opcode = opcode, .path = rt_bytes_of(path)}};
    if (tree->has_failed) return false;
    zk_session_call(&tree->session, &request, NULL, &tree->answer);
    if (!tree->answer.err) return true;
    if (tree->answer.zk_err == PROTO_ZK_ERR_NONODE) return false;
    tree->has_failed = true;
    plan_add_finding(tree->plan, PLAN_UNCHECKED, "metadata", NULL, "%s and all that follows: %s",
                     path, zk_session_error(&tree->session, &tree->answer));
    return false;
}

bool plan_tree_read(struct plan_tree *tree, const char *path) {
    return request_send(tree, PROTO_ZK_OP_GET_DATA, path);
}

json_t *plan_tree_json(struct plan_tree *tree, const char *path) {
    json_t *record = NULL;
    if (!plan_tree_read(tree, path) || rt_json_parse(tree->answer.body.data, &record, NULL))
        return NULL;
    return record;
}

static int name_compare(const void *a, const void *b) {
    return rt_bytes_compare(*(const struct rt_bytes *)a, *(const struct rt_bytes *)b);
}

json_t *plan_tree_list(struct plan_tree *tree, const char *path) {
    json_t *list = json_array();
    if (!request_send(tree, PROTO_ZK_OP_GET_CHILDREN2, path)) return list;
    const struct proto_zk_strings *found = &tree->answer.body.names;
    struct rt_bytes *names = rt_arena_zero(&tree->answer.arena, found->count + 1, sizeof(*names));
    for (size_t i = 0; i < found->count; i++) names[i] = found->items[i];
    qsort(names, found->count, sizeof(*names), name_compare);
    for (size_t i = 0; i < found->count; i++) json_array_append_new(list, rt_json_text(names[i]));
    return list;
}

// The stack holds pairs of a path and its depth.
void plan_tree_walk(struct plan_tree *tree, const char *root, plan_visit_fn *visit, void *context) {
    json_t *stack = json_pack("[[s, i]]", root, 0);
    while (json_array_size(stack) > 0 && !tree->has_failed) {
        size_t last = json_array_size(stack) - 1;
        json_t *top = json_incref(json_array_get(stack, last));
        const char *path = json_string_value(json_array_get(top, 0));
        json_int_t depth = json_integer_value(json_array_get(top, 1));
        json_array_remove(stack, last);
        bool has_children = plan_tree_read(tree, path) && tree->answer.body.stat.children > 0;
        bool descends =
            !tree->answer.err && visit(tree, path, (unsigned)depth, context) && has_children;
        json_t *names = descends ? plan_tree_list(tree, path) : NULL;
        for (size_t i = json_array_size(names); i-- > 0;) {
            json_t *child =
                json_sprintf("%s/%s", path, json_string_value(json_array_get(names, i)));
            json_array_append_new(stack, json_pack("[o, I]", child, depth + 1));
        }
        json_decref(names);
        json_decref(top);
    }
    json_decref(stack);
}
