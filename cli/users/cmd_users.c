// `geminga users`, and its commands for the users themselves.
#include <stdio.h>

#include "cli/admin/admin_special.h"
#include "cli/shared/password.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"

// Takes ownership of `edit`. `done` is the word for the success.
static int user_edit(struct users_run *run, const char *method, json_t *edit, const char *done) {
    const char *path =
        rt_arena_print(&run->arena, "users/%s", users_encode(&run->arena, run->words[0]));
    json_t *answer = users_send(&run->session, method, path, edit);
    if (!answer) return CLI_FAILED;
    const char *warning = json_string_value(json_object_get(answer, "warning"));
    if (warning) pulsar_complain(run->session.command, "warning: %s", warning);
    printf("%s\n", done);
    json_decref(answer);
    return CLI_OK;
}

// Returns false after printing an error.
static bool password_add(struct users_run *run, json_t *edit) {
    struct rt_why why = {{0}};
    const char *password = NULL;
    const char *file = run->flags.new_password_file;
    if (strcmp(run->flags.access.password_file, "-") == 0 && (!file[0] || strcmp(file, "-") == 0))
        rt_why_write(&why, "standard input has your own password; give --new-password-file");
    else if (!cli_password_read_new(file, run->words[0], &run->arena, &password, &why))
        return json_object_set_new(edit, "password", json_string(password)) == 0;
    pulsar_complain(run->session.command, "%s", why.text);
    return false;
}

static int user_add(struct users_run *run) {
    if (run->flags.has_no_password && run->flags.new_password_file[0]) {
        pulsar_complain(run->session.command,
                        "give --no-password or --new-password-file, not both");
        return CLI_USAGE;
    }
    json_t *edit = json_pack("{s:s,s:b}", "action", "add", "superuser", run->flags.is_superuser);
    if (run->flags.has_no_password || password_add(run, edit))
        return user_edit(run, "PUT", edit, "The user was added.");
    json_decref(edit);
    return CLI_USAGE;
}

static int user_passwd(struct users_run *run) {
    json_t *edit = json_pack("{s:s}", "action", "change");
    if (password_add(run, edit)) return user_edit(run, "PUT", edit, "The password was changed.");
    json_decref(edit);
    return CLI_USAGE;
}

static int user_set(struct users_run *run) {
    json_t *edit =
        json_pack("{s:s,s:b}", "action", "change", "superuser", run->flags.superuser == 1);
    if (run->flags.superuser) return user_edit(run, "PUT", edit, "The user was changed.");
    json_decref(edit);
    pulsar_complain(run->session.command, "give --superuser true or --superuser false");
    return CLI_USAGE;
}

static int user_remove(struct users_run *run) {
    return user_edit(run, "DELETE", json_object(), "The user was removed.");
}

static int users_show(struct users_run *run) {
    static const char *const headings[] = {"NAME", "SUPERUSER", "PASSWORD", "TAGS", NULL};
    static const char *const keys[] = {"name", "superuser", "hasPassword", "tags", NULL};
    json_t *users = users_list(&run->session, &run->arena, "users?", "users", "name");
    if (!users) return CLI_FAILED;
    if (run->flags.is_json)
        admin_value_print(users);
    else
        admin_table_print(headings, keys, users);
    json_decref(users);
    return CLI_OK;
}

static int run_add(const struct cli_call *call) {
    return users_run(call, 1, 1, user_add);
}

static int run_passwd(const struct cli_call *call) {
    return users_run(call, 1, 1, user_passwd);
}

static int run_set(const struct cli_call *call) {
    return users_run(call, 1, 1, user_set);
}

static int run_remove(const struct cli_call *call) {
    return users_run(call, 1, 1, user_remove);
}

static int run_list(const struct cli_call *call) {
    return users_run(call, 0, 0, users_show);
}

#define NEW_PASSWORD_OPTION                                         \
    TEXT_OPTION("newPasswordFile", USERS_AT(new_password_file), "", \
                "File whose first line is the new password.")
#define NEW_PASSWORD_ABOUT                                                                  \
    "The terminal asks for the new password, unless it comes from standard input or from\n" \
    "--new-password-file. --user and --password-file are your own login."

static const char *const truths[] = {"unchanged", "true", "false", NULL};
static const struct rt_option add_options[] = {
    BOOL_OPTION("superuser", USERS_AT(is_superuser), "false", "The user may do everything."),
    BOOL_OPTION("noPassword", USERS_AT(has_no_password), "false",
                "The user logs in by a token or a certificate."),
    NEW_PASSWORD_OPTION, ADMIN_ACCESS_OPTIONS};
static const struct rt_option passwd_options[] = {NEW_PASSWORD_OPTION, ADMIN_ACCESS_OPTIONS};
static const struct rt_option set_options[] = {CHOICE_OPTION("superuser", USERS_AT(superuser),
                                                             "unchanged", truths,
                                                             "Whether the user may do everything."),
                                               ADMIN_ACCESS_OPTIONS};
static const struct rt_option remove_options[] = {ADMIN_ACCESS_OPTIONS};
static const struct rt_option list_options[] = {
    BOOL_OPTION("json", USERS_AT(is_json), "false", "Print JSON instead of a table."),
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table add_table = OPTION_TABLE("users", add_options),
                                    passwd_table = OPTION_TABLE("users", passwd_options),
                                    set_table = OPTION_TABLE("users", set_options),
                                    remove_table = OPTION_TABLE("users", remove_options),
                                    list_table = OPTION_TABLE("users", list_options);

static const struct cli_command own[] = {
    {"add", "Add a user, who can log in by every protocol.", "NAME [FLAGS]", NEW_PASSWORD_ABOUT,
     &add_table, .run = run_add},
    {"passwd", "Change the password of a user.", "NAME [FLAGS]", NEW_PASSWORD_ABOUT, &passwd_table,
     .run = run_passwd},
    {"set", "Make a user a superuser, or an ordinary one.", "NAME --superuser true|false [FLAGS]",
     "The change holds for open connections, too.", &set_table, .run = run_set},
    {"remove", "Remove a user.", "NAME [FLAGS]",
     "Connections with its password end. All rights of its name are removed; denials stay.",
     &remove_table, .run = run_remove},
    {"list", "List the users of the cluster.", "[FLAGS]",
     "Users of basicAuthConf are not among them.", &list_table, .run = run_list},
};
static const struct cli_command *const parts[] = {&own[0],
                                                  &own[1],
                                                  &own[2],
                                                  &own[3],
                                                  &own[4],
                                                  &users_command_can,
                                                  &users_command_rules,
                                                  &users_command_add_rule,
                                                  &users_command_remove_rule,
                                                  &users_command_import};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

static const struct cli_alias aliases[] = {{"-n", "--namespace"}, {0}};

const struct cli_command cli_command_users = {
    .name = "users",
    .summary = "Manage the users of a cluster, and the rules for what they may do.",
    .usage = "COMMAND [ARGUMENTS] [FLAGS]",
    .about =
        "Example:\n"
        "  geminga users add ann --user admin\n"
        "  geminga users add-rule ann kafka allow write topic:orders --user admin\n"
        "  geminga users can ann produce orders --user admin",
    .parts = parts,
    .part_count = &part_count,
    .aliases = aliases,
};
