// The keys, certificates and first user of `geminga init --secure`.
//
// The folder of the authority is made once and carried to each machine. No server reads it. It has
// two authorities, so that a certificate for a client opens no inner port:
//
//   ca.key, ca.pem               signs server.pem, which clients see, and Prometheus' metrics.pem
//   inner-ca.key, inner-ca.pem   signs inner.pem, which the tiers show to each other
//   broker.secret, first-users.json
#include <stdio.h>
#include <string.h>

#include "broker/auth/hashes.h"
#include "cli/init_plan.h"
#include "cli/servers/broker_login.h"
#include "cli/shared/password.h"
#include "runtime/file.h"
#include "runtime/host.h"
#include "runtime/json/json.h"
#include "runtime/tls/tls_issue.h"
#include "runtime/tls/tls_keys.h"

// Apple's systems refuse a server's certificate that is valid for more than 825 days.
enum { AUTHORITY_DAYS = 3650, SERVER_DAYS = 820, PASSWORD_DIGITS = 32 };

static const struct pair {
    const char *key, *certificate, *issuer_key, *issuer, *subject;
    bool is_for_cluster;  // A standalone lacks it. Clients may show it, too.
    const char *name;     // instead of the names of the machine
} pairs[] = {
    {"server.key", "server.pem", "ca.key", "ca.pem", "Geminga server", false, NULL},
    {"inner.key", "inner.pem", "inner-ca.key", "inner-ca.pem", "Geminga tier", true, NULL},
    {"metrics.key", "metrics.pem", "ca.key", "ca.pem", "geminga-metrics", true, "metrics.invalid"},
};
// The first ISSUER_COUNT pairs name the distinct certificate authorities.
enum { PAIR_COUNT = sizeof(pairs) / sizeof(pairs[0]), ISSUER_COUNT = 2 };

struct secrets {
    struct init_plan *plan;
    const char *authority;  // its folder
    bool is_new;            // this run has made it
    struct rt_buf text;     // of the file that is made next
};

static rt_err file_read(struct secrets *self, const char *folder, const char *name,
                        struct rt_bytes *text) {
    return init_file_read(self->plan, init_path(self->plan, folder, name), text);
}

// Writes self->text to a file and clears it. `kept` gets a copy, unless it is NULL.
static rt_err buffered_text_write(struct secrets *self, const char *folder, const char *name,
                                  enum init_access access, struct rt_bytes *kept) {
    struct init_plan *plan = self->plan;
    const char *path = init_path(plan, folder, name);
    rt_err err = init_file_write(plan, path, access, rt_buf_bytes(&self->text));
    if (kept) *kept = rt_arena_copy(&plan->arena, rt_buf_bytes(&self->text));
    if (!err && folder == plan->folder) printf("wrote %s\n", path);
    rt_buf_clear(&self->text);
    return err;
}

// A NEW AUTHORITY

// A generated password is stored before its hash, so that it cannot be lost.
static rt_err password_get(struct secrets *self, const char **password) {
    struct init_plan *plan = self->plan;
    const char *file = plan->config->password_file;
    struct rt_bytes stored;
    rt_err err = file_read(self, plan->folder, "admin.password", &stored);
    if (!err && !file[0] && !stored.data && !rt_host_input_is_terminal()) {
        err = cli_broker_secret_generate(&self->text, &plan->why);
        if (err) return err;
        self->text.size = PASSWORD_DIGITS;
        rt_buf_print(&self->text, "\n");
        err = buffered_text_write(self, plan->folder, "admin.password", INIT_PRIVATE, &stored);
    }
    if (!file[0] && stored.data) file = init_path(plan, plan->folder, "admin.password");
    return err ? err
               : cli_password_read_new(file, plan->config->user, &plan->arena, password,
                                       &plan->why);
}

static rt_err first_users_print(struct secrets *self) {
    struct init_plan *plan = self->plan;
    struct rt_buf entropy = {0};
    const char *clear = NULL;
    json_t *password = NULL;
    rt_err err = password_get(self, &clear);
    if (!err && rt_key_random(BROKER_PASSWORD_ENTROPY_BYTES, &entropy))
        err = rt_why_set(&plan->why, RT_EIO, "the system gives no random numbers");
    if (!err)
        err =
            broker_password_make_now(NULL, rt_bytes_of(clear), entropy.data, &password, &plan->why);
    rt_buf_fini(&entropy);
    if (err) return err;
    json_t *users =
        json_pack("{s:{s:b, s:o}}", plan->config->user, "superuser", true, "password", password);
    rt_json_print(users, &self->text);
    rt_buf_print(&self->text, "\n");
    json_decref(users);
    return RT_OK;
}

// Makes a certificate authority. Its subject has random digits, so that one trust store can hold
// the authorities of two clusters.
static rt_err issuer_create(struct secrets *self, const char *folder, const struct pair *pair) {
    struct init_plan *plan = self->plan;
    struct rt_certificate_order order = {.days = AUTHORITY_DAYS};
    rt_err err = cli_broker_secret_generate(&self->text, &plan->why);
    if (err) return err;
    order.subject =
        rt_arena_print(&plan->arena, "%s CA %.8s", pair->subject, (const char *)self->text.data);
    rt_buf_clear(&self->text);
    err = rt_certificate_key_generate(&self->text, &plan->why);
    if (!err) err = buffered_text_write(self, folder, pair->issuer_key, INIT_PRIVATE, &order.key);
    if (!err) err = rt_certificate_issue(&order, &self->text, &plan->why);
    return err ? err : buffered_text_write(self, folder, pair->issuer, INIT_PUBLIC, NULL);
}

// Builds the authority's folder under a temporary name, and renames it when it is complete.
static rt_err authority_create(struct secrets *self) {
    struct init_plan *plan = self->plan;
    const char *draft = rt_arena_print(&plan->arena, "%s.new", self->authority);
    rt_err err = first_users_print(self);
    if (!err) err = init_folder_ensure(plan, draft, INIT_PRIVATE);
    if (!err) err = buffered_text_write(self, draft, "first-users.json", INIT_PRIVATE, NULL);
    if (!err) err = cli_broker_secret_generate(&self->text, &plan->why);
    rt_buf_print(&self->text, "\n");
    if (!err) err = buffered_text_write(self, draft, "broker.secret", INIT_PRIVATE, NULL);
    for (size_t i = 0; !err && i < ISSUER_COUNT; i++) err = issuer_create(self, draft, &pairs[i]);
    if (err) return err;
    err = rt_path_rename_now(plan->machine, draft, self->authority);
    if (err) return rt_why_set(&plan->why, err, "%s: %s", self->authority, rt_err_text(err));
    printf("wrote %s/\n", self->authority);
    self->is_new = true;
    return RT_OK;
}

// Creates the certificate authority if it is missing. Only the first machine may, and only if it
// does not trust another authority yet.
static rt_err authority_ensure(struct secrets *self) {
    struct init_plan *plan = self->plan;
    struct rt_bytes issuer, trusted;
    rt_err err = file_read(self, self->authority, "ca.pem", &issuer);
    if (!err) err = file_read(self, plan->folder, "ca.pem", &trusted);
    if (err || issuer.data) return err;
    if (trusted.data || plan->config->renews)
        return rt_why_set(&plan->why, RT_ENOTFOUND,
                          "%s is missing; copy it back, or name its place with --authority",
                          self->authority);
    if (plan->own)
        return rt_why_set(&plan->why, RT_ENOTFOUND,
                          "%s is missing. All machines need the same one: run this command on %s "
                          "first, and copy the folder from there",
                          self->authority, plan->hosts[0].name);
    return authority_create(self);
}

// THE FILES OF THIS MACHINE

static rt_err authority_file_read(struct secrets *self, const char *name, struct rt_bytes *text) {
    rt_err err = authority_ensure(self);
    if (!err) err = file_read(self, self->authority, name, text);
    if (err || text->size) return err;
    return rt_why_set(&self->plan->why, RT_ENOTFOUND, "%s has no %s; copy the whole folder",
                      self->authority, name);
}

// A trust store may have further certificates beside that of the authority.
static rt_err trust_store_check(struct secrets *self, const char *name, struct rt_bytes trusted) {
    struct rt_bytes issuer;
    rt_err err = file_read(self, self->authority, name, &issuer);
    if (err || !issuer.size || memmem(trusted.data, trusted.size, issuer.data, issuer.size))
        return err;
    return rt_why_set(&self->plan->why, RT_EEXIST,
                      "%s/%s is of another authority than %s; move the former files away",
                      self->plan->folder, name, self->authority);
}

static rt_err authority_file_copy_ensure(struct secrets *self, const char *name,
                                         enum init_access access) {
    struct rt_bytes text;
    rt_err err = file_read(self, self->plan->folder, name, &text);
    if (!err && text.data && access == INIT_PUBLIC) err = trust_store_check(self, name, text);
    if (err || text.data) return err;
    err = authority_file_read(self, name, &text);
    if (err) return err;
    rt_buf_append(&self->text, text);
    return buffered_text_write(self, self->plan->folder, name, access, NULL);
}

static const char *certificate_names_of(struct init_plan *plan, const struct pair *pair) {
    const char *host = plan->config->renews ? "" : plan->hosts[plan->own].name;
    if (pair->name) return pair->name;
    if (pair->is_for_cluster) return host;
    return rt_arena_print(&plan->arena, "%s,%s,localhost,127.0.0.1,::1", host, plan->names);
}

static rt_err certificate_and_key_ensure(struct secrets *self, const struct pair *pair) {
    struct init_plan *plan = self->plan;
    const bool renews = plan->config->renews;
    struct rt_certificate_order order = {.subject = pair->subject,
                                         .days = SERVER_DAYS,
                                         .names = certificate_names_of(plan, pair),
                                         .is_client_too = pair->is_for_cluster};
    rt_err err = file_read(self, plan->folder, pair->certificate, &order.former);
    if (!err) err = file_read(self, plan->folder, pair->key, &order.key);
    if (err || (renews && pair->is_for_cluster && !order.former.data)) return err;
    if (!order.key.data && (renews || order.former.data))
        return rt_why_set(&plan->why, RT_ENOTFOUND, "%s has no %s; check --config-dir",
                          plan->folder, pair->key);
    if (order.former.data && !renews && !pair->is_for_cluster && plan->config->names[0])
        printf("%s is kept; --renew adds --names to it.\n", pair->certificate);
    if (order.former.data && !renews) return RT_OK;
    err = authority_file_read(self, pair->issuer, &order.issuer);
    if (!err) err = authority_file_read(self, pair->issuer_key, &order.issuer_key);
    if (!err && !order.key.data) {
        err = rt_certificate_key_generate(&self->text, &plan->why);
        if (!err)
            err = buffered_text_write(self, plan->folder, pair->key, INIT_FOR_SERVERS, &order.key);
    }
    if (err) return err;
    err = rt_certificate_issue(&order, &self->text, &plan->why);
    if (err) return rt_why_prefix(&plan->why, err, "%s", pair->certificate);
    return buffered_text_write(self, plan->folder, pair->certificate, INIT_PUBLIC, NULL);
}

// Writes client.conf if it is missing. The user name comes from the authority, which another
// machine may have made with another --user.
static rt_err client_conf_ensure(struct secrets *self) {
    struct init_plan *plan = self->plan;
    struct rt_bytes present, users = {0}, password = {0};
    json_t *parsed = NULL;
    rt_err err = file_read(self, plan->folder, "client.conf", &present);
    if (!err) err = file_read(self, plan->folder, "first-users.json", &users);
    if (!err) err = file_read(self, plan->folder, "admin.password", &password);
    if (!err) err = rt_json_parse(users, &parsed, &plan->why);
    if (err) return rt_why_prefix(&plan->why, err, "client.conf");
    const char *user = json_object_iter_key(json_object_iter(parsed));
    const char *file = plan->config->password_file;
    plan->user = rt_arena_optional_text(&plan->arena, user ? user : plan->config->user);
    json_decref(parsed);
    if (!self->is_new && (file[0] || strcmp(plan->user, plan->config->user) != 0))
        printf("The administrator stays %s, with the password of the first run.\n", plan->user);
    // Standard input and a pipe of the shell cannot be read again.
    if (file[0] && strcmp(file, "-") != 0 && strncmp(file, "/dev/", 5) != 0)
        plan->password_file = init_path_absolute(plan, file);
    else if (password.data && !file[0])
        plan->password_file = init_path(plan, plan->folder, "admin.password");
    if (present.data) return RT_OK;
    init_client_conf_print(plan, &self->text);
    return buffered_text_write(self, plan->folder, "client.conf", INIT_PUBLIC, NULL);
}

static rt_err all_secrets_ensure(struct secrets *self) {
    const struct init_plan *plan = self->plan;
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < (plan->is_standalone && !plan->config->renews ? 1 : PAIR_COUNT);
         i++) {
        if (!plan->config->renews)
            err = authority_file_copy_ensure(self, pairs[i].issuer, INIT_PUBLIC);
        if (!err) err = certificate_and_key_ensure(self, &pairs[i]);
    }
    if (err || plan->config->renews) return err;
    err = authority_file_copy_ensure(self, "broker.secret", INIT_FOR_SERVERS);
    if (!err) err = authority_file_copy_ensure(self, "first-users.json", INIT_FOR_SERVERS);
    return err ? err : client_conf_ensure(self);
}

rt_err init_secrets_write(struct init_plan *plan) {
    struct secrets self = {.plan = plan, .authority = plan->authority};
    rt_err err = all_secrets_ensure(&self);
    rt_buf_fini(&self.text);
    return err;
}
