// `geminga apply`: its flags, and the order of its steps.
#include <stdio.h>

#include "cli/apply/apply.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/config/option_rows.h"
#include "runtime/mem.h"
#include "runtime/text_file.h"

static int refusal_print(const struct apply *run) {
    const struct apply_mistake *mistake = &run->mistake;
    if (mistake->text[0] && mistake->line)
        pulsar_complain("apply", "%s:%zu: %s", run->path, mistake->line, mistake->text);
    else if (mistake->text[0])
        pulsar_complain("apply", "%s: %s", run->path, mistake->text);
    pulsar_complain("apply", "nothing was changed");
    return CLI_USAGE;
}

static int cluster_export(struct apply *run) {
    struct rt_buf text = {0};
    if (!apply_cluster_read(run)) return CLI_USAGE;
    apply_file_print(run, &text);
    const bool is_written = fwrite(text.data, 1, text.size, stdout) == text.size && !fflush(stdout);
    rt_buf_fini(&text);
    if (!is_written) pulsar_complain("apply", "cannot write the export");
    return is_written ? CLI_OK : CLI_USAGE;
}

static bool stages_send(struct apply *run) {
    for (size_t i = 0; i < APPLY_STAGES; i++) {
        if (!apply_stage_send(run, &run->stages[i])) return false;
    }
    return true;
}

static int file_apply(struct apply *run) {
    struct rt_buf text = {0};
    struct rt_why why = {{0}};
    const rt_err err = rt_text_file_read(run->path, APPLY_FILE_BYTES_MAX, &text, &why);
    if (err) pulsar_complain("apply", "%s", why.text);
    const bool is_read = !err && apply_file_read(run, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    if (!is_read || !apply_cluster_read(run) || !apply_compare(run) || !apply_guards_pass(run))
        return refusal_print(run);
    const size_t count = apply_changes_print(run);
    const char *plural = count == 1 ? "" : "s";
    if (!count) {
        printf("No changes.\n");
        return CLI_OK;
    }
    if (run->flags.is_dry_run) {
        printf("%zu change%s to make.\n", count, plural);
        return CLI_FAILED;
    }
    fflush(stdout);
    if (!stages_send(run)) {
        pulsar_complain("apply", "not all changes were made; remove the cause, and apply again");
        return CLI_FAILED;
    }
    printf("%zu change%s made.\n", count, plural);
    return CLI_OK;
}

static const char *usage_error_text(const struct apply_flags *flags, size_t word_count) {
    if (flags->exports && (word_count || flags->prunes || flags->is_dry_run))
        return "--export prints to standard output, and takes no FILE, --prune or --dry-run";
    if (!flags->exports && word_count != 1) return "expected one FILE, or --export";
    return flags->deletes_messages && !flags->prunes ? "--delete-messages needs --prune" : NULL;
}

static void items_fini(struct apply_items *items) {
    rt_free((void *)items->all);
    json_decref(items->numbers);
}

static int session_run(struct apply *run) {
    run->kept = json_array();
    run->file.numbers = json_object();
    run->cluster.numbers = json_object();
    run->file.sections = apply_json_keep(run, json_object());
    run->tenants = apply_json_keep(run, json_object());
    run->records = apply_json_keep(run, json_object());
    run->staging_topics = apply_json_keep(run, json_object());
    const int status = run->flags.exports ? cluster_export(run) : file_apply(run);
    for (size_t i = 0; i < APPLY_STAGES; i++) apply_requests_fini(&run->stages[i]);
    items_fini(&run->file);
    items_fini(&run->cluster);
    json_decref(run->kept);
    admin_session_close(&run->session);
    return status;
}

static int run_apply(const struct cli_call *call) {
    struct apply run = {
        .environment = call->environment, .cluster_name = "", .superuser_roles = ""};
    const char **words =
        (const char **)rt_arena_zero(&run.arena, (size_t)call->argc + 1, sizeof(*words));
    size_t word_count = 0;
    int status = pulsar_config_load(call, "apply", &run.flags, words, &word_count);
    if (status == CLI_OK) {
        const char *fault = usage_error_text(&run.flags, word_count);
        run.path = words[0];
        if (fault) pulsar_complain("apply", "%s", fault);
        status = fault ? CLI_USAGE : admin_session_open(&run.session, "apply", &run.flags.access);
        if (status == CLI_OK) status = session_run(&run);
        rt_config_fini(call->command->options, &run.flags);
    }
    rt_arena_fini(&run.arena);
    return status;
}

#define AT(member) offsetof(struct apply_flags, member)

static const struct rt_option options[] = {
    BOOL_OPTION("dryRun", AT(is_dry_run), "false", "Print the differences, and change nothing."),
    BOOL_OPTION("export", AT(exports), "false",
                "Print what the cluster has, as a file for this command."),
    BOOL_OPTION("prune", AT(prunes), "false", "Also remove what the file's sections do not list."),
    BOOL_OPTION("deleteMessages", AT(deletes_messages), "false",
                "Let --prune delete topics and queues that have messages."),
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = OPTION_TABLE("apply", options);

const struct cli_command cli_command_apply = {
    .name = "apply",
    .summary = "Give the cluster the tenants, topics, users and rights of a file.",
    .usage = "FILE [FLAGS] | --export [FLAGS]",
    .about =
        "FILE is YAML or JSON; - is standard input. Example:\n"
        "  geminga apply --export > cluster.yaml\n"
        "  geminga apply cluster.yaml --dry-run\n"
        "The exit status is 0 if the cluster is as the file says; 1 if a dry run finds a\n"
        "difference, or a change fails; and 2 after an error before the first change.",
    .options = &table,
    .run = run_apply,
};
