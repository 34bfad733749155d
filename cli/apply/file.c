// Converts between a document and its items. In an item's map, some keys are its own members and
// others are sections of child items.
#include <string.h>

#include "cli/apply/apply.h"
#include "cli/shared/password.h"

// READING

static bool sections_read(struct apply *run, const struct apply_node *node,
                          const struct apply_item *parent);

static const struct apply_kind *section_find(const struct apply_kind *parent, const char *key) {
    for (const struct apply_kind *const *at = apply_kinds; *at; at++) {
        if ((*at)->parent == parent && strcmp((*at)->section, key) == 0) return *at;
    }
    return NULL;
}

static bool has_sections(const struct apply_kind *kind) {
    for (const struct apply_kind *const *at = apply_kinds; *at; at++) {
        if ((*at)->parent == kind) return true;
    }
    return false;
}

// Checks that the node has only known keys. `kind` is NULL for the top of the file.
static bool keys_check(struct apply *run, const struct apply_node *node,
                       const struct apply_kind *kind) {
    enum { KEYS_MAX = 24 };
    const struct broker_value_member *member = kind ? kind->shape->members : NULL;
    const char *known[KEYS_MAX];
    size_t count = 0;
    for (; member && member->name; member++) known[count++] = member->name;
    for (const struct apply_kind *const *at = apply_kinds; *at; at++) {
        if ((*at)->parent == kind) known[count++] = (*at)->section;
    }
    for (const struct apply_node *child = node->first; child; child = child->next) {
        size_t at = 0;
        while (at < count && strcmp(known[at], child->key) != 0) at++;
        if (at == count) return apply_key_refuse(child, known, count, &run->mistake);
    }
    return true;
}

// Returns the node without its sections of child items. `name:` alone is the same as `name: {}`.
static const struct apply_node *node_without_sections(struct apply *run,
                                                      const struct apply_node *node,
                                                      const struct apply_kind *kind) {
    struct apply_node *own = rt_arena_alloc(&run->arena, sizeof(*own)), **end = &own->first;
    *own = (struct apply_node){APPLY_MAP, node->line, .key = node->key};
    if (apply_node_is_null(node)) return own;
    if (node->type != APPLY_MAP || !has_sections(kind)) return node;
    if (!keys_check(run, node, kind)) return NULL;
    for (const struct apply_node *child = node->first; child; child = child->next) {
        if (section_find(kind, child->key)) continue;
        *end = rt_arena_alloc(&run->arena, sizeof(**end));
        **end = *child;
        end = &(*end)->next;
        *end = NULL;
    }
    return own;
}

// Reads a user's password from its file or variable. A relative path starts at the folder of the
// applied file. Errors name neither path nor variable, since a password may have been put there by
// mistake.
static bool password_load(struct apply *run, struct apply_item *user) {
    const char *file = json_string_value(json_object_get(user->value, "passwordFile"));
    const char *variable = json_string_value(json_object_get(user->value, "passwordEnv"));
    const char *slash = strrchr(run->path, '/'), *wrong = NULL;
    struct rt_why why = {{0}};
    if (file && variable) {
        wrong = "has both passwordFile and passwordEnv";
    } else if (variable) {
        user->password = cli_variable(run->environment, variable);
        if (!user->password[0] || !apply_json_keep(run, json_string(user->password)))
            wrong = "has a passwordEnv whose variable is not set, empty or not UTF-8";
    } else if (file) {
        if (file[0] != '/')
            file = rt_arena_print(&run->arena, "%.*s/%s", slash ? (int)(slash - run->path) : 1,
                                  slash ? run->path : ".", file);
        const rt_err err = cli_password_read(file, user->name, &run->arena, &user->password, &why);
        if (err)
            wrong = rt_arena_print(&run->arena, "has a passwordFile that cannot be used: %s",
                                   err == RT_EINVAL ? "its first line is empty or no text"
                                                    : rt_err_text(err));
    }
    json_object_del(user->value, "passwordFile");
    json_object_del(user->value, "passwordEnv");
    return !wrong ||
           apply_mistake_record(&run->mistake, user->line, "user %s %s", user->name, wrong);
}

// Reads one item. The value of a kind with `keeps_members` is completed later, when the cluster's
// values are known.
static bool item_read(struct apply *run, const struct apply_node *node,
                      const struct apply_kind *kind, const struct apply_item *parent) {
    const struct broker_value_shape *shape =
        kind->shape_of ? kind->shape_of(node, &run->mistake) : kind->shape;
    const struct apply_node *own =
        kind->keeps_members ? node_without_sections(run, node, kind) : node;
    json_t *value = shape && own ? apply_node_value(own, shape, &run->mistake) : NULL;
    struct apply_item read = {kind, parent, node->key, .value = apply_json_keep(run, value)};
    struct rt_why why = {{0}};
    if (!value) return false;
    if (!kind->keeps_members && apply_item_complete(run, &read, shape, &why))
        return apply_mistake_record(&run->mistake, node->line, "%s", why.text);
    if (!read.name[0])
        return apply_mistake_record(&run->mistake, node->line, "the name of a %s cannot be empty",
                                    kind->noun);
    struct apply_item *item =
        apply_item_add(run, &run->file, kind, parent, read.name, json_incref(read.value));
    if (item->line)
        return apply_mistake_record(&run->mistake, node->line, "this %s is already in line %zu",
                                    kind->noun, item->line);
    item->line = node->line;
    if ((kind == &apply_tenant || kind == &apply_space) && apply_path_name_check(run, item, &why))
        return apply_mistake_record(&run->mistake, node->line, "%s: %s",
                                    apply_item_title(run, item), why.text);
    if (kind == &apply_user) return password_load(run, item);
    return !has_sections(kind) || sections_read(run, node, item);
}

static bool sections_read(struct apply *run, const struct apply_node *node,
                          const struct apply_item *parent) {
    for (const struct apply_node *section = node->first; section; section = section->next) {
        const struct apply_kind *kind = section_find(parent ? parent->kind : NULL, section->key);
        if (!kind) continue;
        // Requires an explicit [] or {}, since an empty section prunes everything of its kind.
        if (section->type != (kind->is_list ? APPLY_LIST : APPLY_MAP))
            return apply_mistake_record(&run->mistake, section->line, "'%s' must be %s",
                                        section->key,
                                        kind->is_list ? "a list; [] is an empty one"
                                                      : "a map of names; {} is an empty one");
        apply_section_record(run, kind, parent);
        for (const struct apply_node *child = section->first; child; child = child->next) {
            if (!item_read(run, child, kind, parent)) return false;
        }
    }
    return true;
}

bool apply_file_read(struct apply *run, struct rt_bytes text) {
    const struct apply_node *root = apply_document_read(text, &run->arena, &run->mistake);
    if (root && root->type != APPLY_MAP)
        return apply_mistake_record(&run->mistake, root->line,
                                    "the file must be a map with users, tenants or namespaces");
    return root && keys_check(run, root, NULL) && sections_read(run, root, NULL);
}

// PRINTING

void apply_file_print(struct apply *run, struct rt_buf *out) {
    json_t *root = apply_json_keep(run, json_object()), *lists = apply_json_keep(run, json_array());
    for (size_t i = 0; i < run->cluster.count; i++) {
        struct apply_item *item = run->cluster.all[i];
        const struct apply_kind *kind = item->kind;
        json_t *owner = item->parent ? item->parent->exported : root;
        if (item->is_hidden || !owner) continue;
        json_t *section = json_object_get(owner, kind->section);
        if (!section) {
            section = kind->is_list ? json_array() : json_object();
            json_object_set_new(owner, kind->section, section);
            if (kind->is_list) json_array_append(lists, section);
        }
        item->exported = apply_item_without_defaults(run, item);
        if (kind->is_list)
            json_array_append_new(section, item->exported);
        else
            json_object_set_new(section, item->name, item->exported);
    }
    for (size_t i = 0; i < json_array_size(lists); i++)
        apply_list_sort(run, json_array_get(lists, i));
    apply_document_print(root, out);
}
