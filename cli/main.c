#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "cli/admin/admin_choice.h"
#include "cli/servers/serving.h"
#include "cli/shared/command.h"
#include "cli/shared/log_options.h"
#include "cli/shared/unknown_word.h"
#include "cli/topics/commands.h"
#include "runtime/config/suggest.h"
#include "runtime/mem.h"
#include "runtime/real/real.h"
#include "runtime/terminal.h"

static int run_help(const struct cli_call *call);

static const struct cli_command command_help = {
    .name = "help",
    .summary = "Show the help of a command.",
    .usage = "[COMMAND]",
    .about = "Without COMMAND, it lists all commands.",
    .run = run_help,
};

static const struct cli_command *const commands[] = {
    &cli_command_standalone,   &cli_command_meta,    &cli_command_bookie,
    &cli_command_broker,       &cli_command_proxy,   &cli_command_mqtt_front,
    &cli_command_autorecovery, &cli_command_keeper,  &cli_command_init,
    &cli_command_zk,           &cli_command_admin,   &cli_command_users,
    &cli_command_status,       &cli_command_region,  &cli_command_backup,
    &cli_command_restore,      &cli_command_tokens,  &cli_command_context,
    &cli_command_apply,        &cli_command_topics,  &cli_command_groups,
    &cli_command_produce,      &cli_command_consume, &cli_command_read,
    &cli_command_perf,         &cli_command_doctor,  &cli_command_migrate,
    &cli_command_config,       &cli_command_version, &command_help,
};
enum { COMMAND_COUNT = sizeof(commands) / sizeof(commands[0]), PARTS_MAX = 64 };

static const struct cli_command *command_find(const struct cli_command *const *from, size_t count,
                                              const char *name) {
    for (size_t i = 0; i < count; i++) {
        if (strcmp(from[i]->name, name) == 0) return from[i];
    }
    return NULL;
}

static void print_commands(FILE *out) {
    fprintf(out, "Geminga %s\n\nusage: geminga COMMAND [ARGUMENTS]\n\ncommands:\n", cli_version());
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        fprintf(out, "  %-12s  %s\n", commands[i]->name, commands[i]->summary);
    }
    fprintf(out, "\n'geminga COMMAND --help' shows a command's arguments.\n");
}

// `of` is the parent command, or NULL.
static void print_command_help(const struct cli_command *of, const struct cli_command *command) {
    printf("usage: geminga %s%s%s %s\n\n%s\n%s\n", of ? of->name : "", of ? " " : "", command->name,
           command->usage, command->summary, command->about);
    if (command->parts) printf("\ncommands, each with a --help of its own:\n");
    for (size_t i = 0; command->parts && i < *command->part_count; i++)
        printf("  %-14s  %s\n", command->parts[i]->name, command->parts[i]->summary);
    if (!command->options) return;
    struct rt_buf help = {0};
    struct rt_option_table keys = {0};
    rt_config_print_help(cli_keys_open(command->options, &keys), &help);
    cli_keys_close(&keys);
    if (command->has_log_flags) rt_config_print_help(&cli_log_options, &help);
    printf("\nflags, as --name VALUE or --name=VALUE (also as GEMINGA_NAME in the environment):\n");
    fwrite(help.data, 1, help.size, stdout);
    rt_buf_fini(&help);
}

static int unknown_command(const char *name) {
    const char *names[COMMAND_COUNT];
    for (size_t i = 0; i < COMMAND_COUNT; i++) names[i] = commands[i]->name;
    const char *nearest = rt_suggested_name(name + strspn(name, "-"), names, COMMAND_COUNT);
    if (admin_group_exists(name)) {
        fprintf(stderr, "geminga: there is no command '%s'; did you mean 'admin %s'?\n", name,
                name);
    } else if (nearest) {
        fprintf(stderr, "geminga: there is no command '%s'; did you mean '%s'?\n", name, nearest);
    } else {
        fprintf(stderr, "geminga: there is no command '%s'; 'geminga help' lists them\n", name);
    }
    return CLI_USAGE;
}

// Checks the first argument of a command with subcommands, which names none of them. Returns false
// after printing an error.
static bool may_run_without_part(const struct cli_command *command, const struct cli_call *call) {
    const char *names[PARTS_MAX], *word = call->argc ? call->argv[0] : "";
    size_t count = command->parts ? *command->part_count : 0;
    assert(count <= PARTS_MAX);
    for (size_t i = 0; i < count; i++) names[i] = command->parts[i]->name;
    if (command->run && !cli_is_mistyped_command(word, names, count)) return true;
    if (word[0] && word[0] != '-') {
        cli_refuse_word(command->name, "command", word, names, count);
        return false;
    }
    fprintf(stderr, "geminga %s: a command is missing: ", command->name);
    for (size_t i = 0; i < count; i++)
        fprintf(stderr, "%s%s", names[i], i + 1 == count ? "\n" : i + 2 == count ? " or " : ", ");
    return false;
}

// If the first argument names a subcommand, removes it from the call and returns the subcommand;
// else NULL.
static const struct cli_command *part_take(const struct cli_command *command,
                                           struct cli_call *call) {
    if (!command->parts || call->argc == 0) return NULL;
    const struct cli_command *part =
        command_find(command->parts, *command->part_count, call->argv[0]);
    if (!part) return NULL;
    call->argc--;
    call->argv++;
    return part;
}

// `call` has the arguments behind the name of the command.
static int help_show(const struct cli_command *command, struct cli_call call) {
    int status = CLI_OK;
    const struct cli_command *part = part_take(command, &call);
    if (command->explain && command->explain(&call, &status)) return status;
    bool has_word = !part && call.argc && call.argv[0][0] != '-';
    if (has_word && !may_run_without_part(command, &call)) return CLI_USAGE;
    print_command_help(part ? command : NULL, part ? part : command);
    return CLI_OK;
}

static int run_help(const struct cli_call *call) {
    if (call->argc == 0) {
        print_commands(stdout);
        return CLI_OK;
    }
    const struct cli_command *command = command_find(commands, COMMAND_COUNT, call->argv[0]);
    if (!command) return unknown_command(call->argv[0]);
    return help_show(command, (struct cli_call){.argc = call->argc - 1, .argv = call->argv + 1});
}

static bool asks_for_help(const struct cli_call *call) {
    for (int i = 0; i < call->argc && strcmp(call->argv[i], "--") != 0; i++) {
        if (strcmp(call->argv[i], "--help") == 0 || strcmp(call->argv[i], "-h") == 0) return true;
    }
    return false;
}

int main(int argc, char **argv, char **environment) {
    const char *name = argc > 1 ? argv[1] : "";
    rt_terminal_guard();
    rt_real_allocator_configure();
    if (argc < 2) {
        print_commands(stderr);
        return CLI_USAGE;
    }
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) name = "help";
    if (strcmp(name, "--version") == 0) name = "version";
    struct cli_call call = {.argc = argc - 2,
                            .argv = (const char *const *)argv + 2,
                            .environment = (const char *const *)environment};
    const struct cli_command *command = command_find(commands, COMMAND_COUNT, name);
    if (!command) return unknown_command(name);
    if (asks_for_help(&call)) return help_show(command, call);
    const struct cli_command *part = part_take(command, &call);
    if (!part && !may_run_without_part(command, &call)) return CLI_USAGE;
    call.command = part ? part : command;
    call.aliases = call.command->aliases ? call.command->aliases : command->aliases;
    return call.command->run(&call);
}
