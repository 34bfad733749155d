// `geminga users import`: its flags and kinds of sources, and the importer of htpasswd's files.
#include "cli/shared/pulsar_run.h"
#include "cli/shared/unknown_word.h"
#include "cli/users/import.h"
#include "cli/users/users.h"
#include "runtime/config/option_rows.h"

static const char command_name[] = "users import";

// A line is NAME:HASH, and for nginx also NAME:HASH:COMMENT.
static void htpasswd_line_import(struct users_import *import, const char *where, char *line,
                                 json_t *seen) {
    char *hash = strchr(line, ':');
    if (!hash || hash == line)
        return users_import_leave_out(import, where, "the line is not NAME:HASH");
    *hash++ = '\0';
    hash[strcspn(hash, strncmp(hash, "SCRAM-", 6) ? ": \t\r" : " \t\r")] = '\0';
    const char *what = rt_arena_print(&import->arena, "%s: user %s", where, line);
    if (json_object_get(seen, line))
        return users_import_leave_out(import, what, "an earlier line has this name");
    json_object_set_new_nocheck(seen, line, json_true());
    users_import_add_user(import, what, json_pack("{s:s,s:s}", "name", line, "hash", hash));
}

static bool htpasswd_import(struct users_import *import) {
    struct rt_bytes left;
    if (!users_import_read(import, import->source, &left)) return false;
    json_t *seen = json_object();
    for (size_t number = 1; left.size; number++) {
        const uint8_t *end = memchr(left.data, '\n', left.size);
        size_t size = end ? (size_t)(end - left.data) : left.size;
        char *line = rt_arena_text(&import->arena, RT_BYTES(left.data, size));
        const char *where = rt_arena_print(&import->arena, "%s:%zu", import->source, number);
        left = rt_bytes_skip(left, size + 1);
        line += strspn(line, " \t\r");
        if (line[0] && line[0] != '#') htpasswd_line_import(import, where, line, seen);
    }
    json_decref(seen);
    return true;
}

static const struct {
    const char *name;
    users_importer *importer;
} kinds[] = {
    {"htpasswd", htpasswd_import},
    {"rabbitmq", users_import_rabbitmq},
    {"mosquitto", users_import_mosquitto},
    {"kafka", users_import_kafka},
};
enum { KIND_COUNT = sizeof(kinds) / sizeof(kinds[0]) };

#define AT(member) offsetof(struct users_import_flags, member)
static const struct rt_option options[] = {
    TEXT_OPTION("namespace", AT(space), "public/default", "-n: namespace that gets the rules."),
    BOOL_OPTION("dryRun", AT(is_dry_run), "false", "Print the report, and change nothing."),
    BOOL_OPTION("skipInvalid", AT(skips_invalid), "false",
                "Import the rest if something has to be left out, even if that is a denial."),
    INT_OPTION(
        "listener", AT(listener), "0", 0, UINT16_MAX,
        "mosquitto: port of the listener whose files count, if listeners have different ones."),
    TEXT_OPTION(
        "commandConfig", AT(command_config), "",
        "Properties file of Kafka's tools, with the settings of TLS and SASL for the source."),
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("users", options);

static int source_import(const struct users_import_flags *flags, const char *const *words,
                         size_t count) {
    const char *names[KIND_COUNT];
    if (count != 2) {
        pulsar_complain(command_name, "expected KIND SOURCE; --help lists the kinds");
        return CLI_USAGE;
    }
    for (size_t i = 0; i < KIND_COUNT; i++) {
        names[i] = kinds[i].name;
        if (strcmp(names[i], words[0]) == 0)
            return users_import_run(flags, kinds[i].importer, words[1]);
    }
    return cli_refuse_word(command_name, "kind", words[0], names, KIND_COUNT);
}

static int run_import(const struct cli_call *call) {
    struct users_import_flags flags;
    const char **words = rt_alloc_zero((size_t)call->argc + 1, sizeof(*words));
    size_t count = 0;
    int status = pulsar_config_load(call, command_name, &flags, words, &count);
    if (!status) {
        status = source_import(&flags, words, count);
        rt_config_fini(&table, &flags);
    }
    rt_free(words);
    return status;
}

const struct cli_command users_command_import = {
    .name = "import",
    .summary = "Take over the users and rules of another server.",
    .usage = "KIND SOURCE [FLAGS]",
    .about =
        "  htpasswd FILE    users with their hashes, as in basicAuthConf\n"
        "  rabbitmq FILE    users and permissions of a definitions.json, each in its vhost\n"
        "  mosquitto FILE   the password file and ACL file that a mosquitto.conf names\n"
        "  kafka HOST:PORT  the ACLs of a running Kafka; see --command-config\n"
        "The report has a line for each item. If one has to be left out, nothing is changed "
        "without\n"
        "--skip-invalid. An import can be repeated.",
    .options = &table,
    .run = run_import,
};
