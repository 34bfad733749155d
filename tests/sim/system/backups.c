// Backups of a running region in a bucket, and `geminga restore`. The bucket is slow, so that later
// steps meet ledgers that are only there.
#include <string.h>

#include "cli/backup/restore_dir.h"
#include "meta/server/node/zoo_config.h"
#include "tests/sim/system/system.h"

#define LONG_IDS_AGE_MS (200 * 86400000ULL)  // a backup this old gets ledger ids of 63 bits
enum { POLL_MS = 100, BACKUP_S = 120, FAILING_CALLS = 60 };

static struct {
    struct backup_restore restore;
    struct rt_machine *machine;
    unsigned region, failing_call;
    bool is_over;
    char instances[REGIONS][80];  // of the last backups
} self;

static const char *url_of(unsigned region) {
    static char urls[REGIONS][96];
    snprintf(urls[region], sizeof(urls[region]), "s3://" BACKUP_BUCKET "/%s?endpoint=%s",
             region_names[region], BACKUP_STORE);
    return urls[region];
}

int backup_flags_add(unsigned region, struct rt_machine *machine, const char **flags) {
    static char url[128];
    struct rt_file *file = NULL;
    if (uses(OTHER_STORES)) return 0;
    if (rt_file_open_now(machine, KEY_FILE, RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING,
                         &file, NULL) ||
        rt_file_write_now(file, 0, RT_BYTES_LITERAL(KEY_TEXT)))
        rule_broken("servers start", "the key of backups cannot be written");
    rt_file_close_now(file);
    snprintf(url, sizeof(url), "--geminga.backupUrl=%s", url_of(region));
    flags[0] = url;
    flags[1] = "--geminga.backupKeyFile=" KEY_FILE;
    flags[2] = "--geminga.backupCredentialId=id";
    flags[3] = "--geminga.backupCredentialSecret=secret";
    flags[4] = "--geminga.backupIntervalSeconds=0";
    return 5;
}

// THE BACKUP

static const json_t *run_find(json_int_t number) {
    const json_t *runs = rest_json("runs", NULL);
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *item = json_array_get(runs, i);
        if (json_integer_value(json_object_get(item, "run")) == number) return item;
    }
    return NULL;
}

static const char *backup_try(unsigned region, uint64_t began_ns) {
    if (rest(region, "POST", "{}", "/admin/v2/backups") != 200) return rest_text();
    json_int_t number = json_integer_value(rest_json("run", NULL));
    while (now_ns() - began_ns < SECONDS(BACKUP_S)) {
        time_pass(MILLISECONDS(POLL_MS));
        if (rest(region, "GET", NULL, "/admin/v2/backups") != 200) continue;
        const json_t *result = run_find(number);
        if (result) return json_string_value(json_object_get(result, "error"));
        if (!rest_json("running", NULL)) return "the backup has vanished";
    }
    return "the backup does not end";
}

bool backup_take(unsigned region) {
    uint64_t began_ns = now_ns();
    const char *error = backup_try(region, began_ns);
    uint64_t before_ns = began_ns > SECONDS(BACKUP_S) ? began_ns - SECONDS(BACKUP_S) : 0;
    trace("the backup of %s ends: %s", region_names[region], error ? error : "stored");
    if (error && region_was_faultless(region, before_ns, now_ns()) &&
        store_has_worked_since(began_ns))
        rule_broken("backups succeed", "in %s: %s", region_names[region], error);
    if (error) return false;
    run.verdict->backups++;
    const char *instance = store_last_below(region_names[region], "manifests");
    snprintf(self.instances[region], sizeof(self.instances[0]), "%.*s", (int)strcspn(instance, "/"),
             instance);
    return true;
}

// THE RESTORE

static void on_fetched(struct backup_restore *restore, rt_err err) {
    struct rt_sim_node *node = region_member(self.region, 0);
    const struct meta_zoo_config *config = region_member_config(self.region, 0);
    const struct meta_import_options target = {.data_dir = config->values.data_dir,
                                               .node_id = config->node_id,
                                               .members = config->members,
                                               .member_count = config->member_count};
    if (err) rule_broken("backups can be restored", "%s", restore->why.text);
    if (run.plan->seed % 4 == 0) restore->restored.restored_ms += LONG_IDS_AGE_MS;
    if (self.failing_call)
        rt_sim_disk_fail_call(node, rt_sim_disk_calls(node, RT_EIO) + self.failing_call, RT_EIO);
    err = restore_dir_write_now(self.machine, restore, target, &restore->why);
    rt_sim_disk_fail_call(node, 0, RT_EIO);
    if (err && !self.failing_call) rule_broken("backups can be restored", "%s", restore->why.text);
    self.is_over = true;
}

static void restore_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    self.machine = machine;
    self.restore = (struct backup_restore){.from = url_of(self.region),
                                           .instance = self.instances[self.region],
                                           .login = {url_of(self.region), "id", "secret", NULL},
                                           .done = on_fetched};
    RT_IGNORE(backup_key_parse(RT_BYTES_LITERAL(KEY_TEXT), &self.restore.key, NULL));
    backup_restore_fetch(&self.restore, rt_machine_loop(machine, 0));
}

// The machine loses power afterwards.
static void restore_run(unsigned region, unsigned failing_call) {
    struct rt_sim_program *program = region_member_program(region, 0);
    const struct rt_sim_program own = *program;
    *program = (struct rt_sim_program){.boot = restore_boot};
    self.region = region;
    self.failing_call = failing_call;
    self.is_over = false;
    rt_sim_start(region_member(region, 0));
    if (!flag_await(&self.is_over, SECONDS(BACKUP_S)))
        rule_broken("backups can be restored", "the restore does not end");
    rt_sim_crash(region_member(region, 0), RT_SIM_POWER_LOSS);
    *program = own;
}

void backup_restore(unsigned region, unsigned number) {
    if (number % 3 == 0) restore_run(region, 1 + number % FAILING_CALLS);
    restore_run(region, 0);
    region_members_join_first(region);
    run.verdict->restores++;
}

void backup_await_copies(void) {
    uint64_t began_ns = now_ns();
    for (unsigned r = 0; r < run.regions && run.verdict->restores; r++) {
        for (int status; (status = rest(r, "GET", NULL, "/admin/v2/restore/progress")) != 404;) {
            if (status == 200 && !json_integer_value(rest_json("ledgersLeft", NULL))) break;
            if (now_ns() - began_ns > SECONDS(BACKUP_S))
                rule_broken("restored ledgers are copied", "%s: %s", region_names[r], rest_text());
            time_pass(SECONDS(1));
        }
    }
    store_erase_backups();
}
