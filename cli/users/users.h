// What the commands of `geminga users` share. All calls block.
#ifndef GEMINGA_CLI_USERS_USERS_H
#define GEMINGA_CLI_USERS_USERS_H

#include "cli/admin/admin_session.h"
#include "runtime/config/option_rows.h"

// A command has only the flags of its option table.
struct users_flags {
    struct admin_access access;
    char *space, *new_password_file, *host, *client_id, *routing_key, *subscription;
    int superuser;  // index into "unchanged", "true", "false"
    bool is_superuser, has_no_password, is_json, is_prefix;
};

#define USERS_AT(member) offsetof(struct users_flags, member)

struct users_run {
    struct admin_session session;
    struct users_flags flags;
    const char **words;  // the arguments that are not flags; NULL follows
    size_t word_count;
    struct rt_arena arena;
};

// Loads the flags, checks the number of words, opens the session, and returns the exit status of
// `action`.
int users_run(const struct cli_call *call, size_t words_min, size_t words_max,
              int (*action)(struct users_run *run));

// Returns the text, encoded for a path or a query.
const char *users_encode(struct rt_arena *arena, const char *text);
// Returns "namespaces/TENANT/NAMESPACE/last", or NULL after printing an error.
const char *users_space_path(struct admin_session *session, struct rt_arena *arena,
                             const char *space, const char *last);
// Takes ownership of `body`; NULL means that an argument was not UTF-8. Returns the answer, or NULL
// after printing an error.
json_t *users_send(struct admin_session *session, const char *method, const char *path,
                   json_t *body);
// Returns the array `member` of all pages, sorted by the text `key`; or NULL after printing an
// error. `path` ends with ? or &.
json_t *users_list(struct admin_session *session, struct rt_arena *arena, const char *path,
                   const char *member, const char *key);

extern const struct cli_command users_command_rules, users_command_add_rule,
    users_command_remove_rule, users_command_can, users_command_import;

#endif
