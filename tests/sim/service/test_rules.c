// How rules combine with grants and superusers, and what a change of them does to running clients.
#include "broker/auth/origin_notes.h"
#include "broker/auth/origins_wait.h"
#include "broker/auth/tables/tables_private.h"
#include "broker/service/identity.h"
#include "broker/service/manage/table_edits.h"
#include "tests/sim/service/cluster.h"
#include "tests/sim/service/tokens.h"

#define SPACE "/admin/v2/namespaces/public/default"
#define TOPICS "/admin/v2/persistent/public/default"

enum { CLIENTS = 4, TEXT_SIZE = 400 };

static struct client {
    const char *role, *proxy, *list;
    struct broker_principal principal;
    struct broker_access access;
    struct broker_name topic;
    struct broker_permission permission;
    struct broker_grant grant;
    uint64_t password_id;  // not 0: the client has logged in by a password
    bool is_answered, is_revoked;
    rt_err err;
} clients[CLIENTS];

static void admin(const char *method, const char *path, const char *body) {
    cr_assert_lt(cluster_admin(0, method, path, body), 300, "%s %s", method, path);
}

// `verb` is "add" or "remove"; `acl` has four words: "Deny Read Topic orders".
static void acl_change(const char *verb, const char *role, const char *acl) {
    char words[4][40], body[TEXT_SIZE];
    sscanf(acl, "%39s %39s %39s %39s", words[0], words[1], words[2], words[3]);
    snprintf(body, sizeof(body),
             "[{\"principal\":\"User:%s\",\"%s\":{\"kafka\":[{\"permission\":\"%s\","
             "\"operation\":\"%s\",\"resourceType\":\"%s\",\"name\":\"%s\"}]}}]",
             role, verb, words[0], words[1], words[2], words[3]);
    admin("POST", SPACE "/rules", body);
    cluster_pass_ms(1000);
}

static void acl_add(const char *role, const char *acl) {
    acl_change("add", role, acl);
}

// The role "old" has grants.
static void begin(void) {
    static const char *const flags[] = {TOKEN_FLAGS, NULL};
    cluster_open(1, flags);
    cluster.token = ADMIN_TOKEN;
    admin("POST", SPACE "/permissions/old", "[\"produce\",\"consume\"]");
}

// CLIENTS, on the second loop of the broker that does not get the changes

static void on_revoked(struct broker_grant *grant) {
    rt_container_of(grant, struct client, grant)->is_revoked = true;
}

static void on_lost(struct broker_principal *principal, enum broker_access_loss loss,
                    struct broker_grant *grant) {
    (void)principal, (void)loss, (void)grant;
}

static void on_permission(struct broker_permission *permission, rt_err err) {
    struct client *self = rt_container_of(permission, struct client, permission);
    self->is_answered = true;
    self->err = err;
    cr_expect_eq(broker_permission_also_allows(permission, &self->principal, &self->access), !err);
    if (!err) broker_grant_watch(&self->grant, &self->principal, &self->access);
}

static void client_end(void *argument) {
    struct client *self = argument;
    broker_grant_end(&self->grant);
    if (self->principal.service) broker_principal_fini(&self->principal);
}

static void client_start(void *argument) {
    struct client *self = argument;
    client_end(self);
    self->is_answered = self->is_revoked = false;
    self->grant.revoked = on_revoked;
    broker_principal_init(&self->principal, cluster_service(1, 1), on_lost);
    broker_principal_assume(&self->principal, self->role, self->proxy);
    broker_principal_set_role_lists(&self->principal,
                                    (struct broker_role_lists){.client = self->list});
    if (self->password_id)
        broker_expiry_watch(&self->principal.expiry, BROKER_EXPIRY_CLIENT, self->role,
                            self->password_id);
    broker_permission_check(&self->permission, &self->principal, &self->access, on_permission);
}

// Returns whether the client is permitted; then it holds a grant.
static bool holds(struct client *self, const char *role, struct broker_access access) {
    self->role = role;
    self->access = access;
    cluster_run(cluster_service(1, 1)->loop, client_start, self);
    cluster_await(&self->is_answered);
    cr_assert(!self->err || self->err == RT_EACCESS, "%s", rt_err_name(self->err));
    return !self->err;
}

#define FULL(local) "persistent://public/default/" local
static bool reads(struct client *self, const char *role, const char *full,
                  const char *subscription) {
    cr_assert(!broker_name_parse(rt_bytes_of(full), &self->topic));
    return holds(self, role,
                 (struct broker_access){.action = BROKER_CONSUME,
                                        .topic = &self->topic,
                                        .subscription = rt_bytes_of(subscription)});
}

static bool joins(struct client *self, const char *role, const char *group) {
    return holds(self, role,
                 (struct broker_access){.action = BROKER_CONSUME,
                                        .space = RT_BYTES_LITERAL("public/default"),
                                        .accepts_any_topic = true,
                                        .query = {.resource = BROKER_ON_GROUP,
                                                  .operation = BROKER_OP_READ,
                                                  .name = rt_bytes_of(group)}});
}

// `expected` has an x for each client whose grant was revoked.
static void expect_revoked(const char *expected) {
    char got[CLIENTS + 1] = "";
    for (size_t i = 0; i < CLIENTS; i++) got[i] = clients[i].is_revoked ? 'x' : '.';
    cr_expect_str_eq(got, expected);
}

static void end(void) {
    for (size_t i = 0; i < CLIENTS; i++)
        cluster_run(cluster_service(1, 1)->loop, client_end, &clients[i]);
    cluster_close();
}

// TESTS

Test(rules, a_change_revokes_the_grants_that_it_concerns) {
    begin();
    admin("PUT", "/admin/v2/users/boss", "{\"superuser\":true}");
    acl_add("new", "Allow Read Topic a");
    cr_assert(reads(&clients[0], "new", FULL("a"), "s") &&
              reads(&clients[1], "old", FULL("a"), "s"));
    cr_assert(reads(&clients[2], "old", FULL("b"), "s") &&
              reads(&clients[3], "boss", FULL("b"), "s"));
    acl_change("remove", "new", "Allow Read Topic a");
    expect_revoked("x...");
    acl_add("old", "Deny Read Topic a");
    expect_revoked("xx..");
    acl_add("*", "Deny All Topic *");
    expect_revoked("xxx.");
    admin("PUT", "/admin/v2/users/boss", "{\"superuser\":false}");
    cluster_pass_ms(1000);
    expect_revoked("xxxx");
    end();
}

Test(rules, a_removed_user_is_refused_before_its_connection_closes) {
    begin();
    cr_assert(reads(&clients[0], "old", FULL("a"), "s"));
    clients[1].password_id = 1;
    cr_assert_not(reads(&clients[1], "old", FULL("a"), "s"));
    end();
}

Test(rules, a_grant_gives_each_group_that_no_acl_gives_away) {
    begin();
    acl_add("monitor", "Allow All Group *");
    acl_add("new", "Allow Read Topic a");
    cr_assert(joins(&clients[0], "old", "g") && joins(&clients[1], "old", "h"));
    cr_assert(reads(&clients[2], "old", FULL("a"), "kafka-share.g"));
    cr_expect(!joins(&clients[3], "new", "g"));
    cr_expect(!reads(&clients[3], "new", FULL("a"), "kafka-share.g"));
    acl_add("new", "Allow Read Group g");
    expect_revoked("x.x.");
    cr_expect(reads(&clients[3], "new", FULL("a"), "kafka-share.g"));
    acl_change("remove", "new", "Allow Read Group g");
    expect_revoked("x.xx");
    cr_expect(joins(&clients[0], "old", "g"));
    end();
}

Test(rules, a_denial_of_one_role_holds_for_a_token_and_for_a_proxy) {
    begin();
    acl_add("new", "Allow Read Topic a");
    clients[0].list = "other\nnew\n";
    clients[1].proxy = "old";
    clients[2].proxy = "other";
    cr_assert(reads(&clients[0], "name", FULL("a"), "s") &&
              reads(&clients[1], "new", FULL("a"), "s"));
    cr_expect(!reads(&clients[2], "new", FULL("a"), "s"));
    acl_add("other", "Deny Read Topic a");
    expect_revoked("x...");
    acl_add("old", "Deny Read Topic a");
    expect_revoked("xx..");
    end();
}

Test(rules, a_denial_holds_for_shadows_also_in_other_namespaces) {
    static const char far[] = "persistent://public/far/s", part[] = FULL("sp-partition-1");
    begin();
    admin("PUT", "/admin/v2/namespaces/public/far", NULL);
    admin("POST", "/admin/v2/namespaces/public/far/permissions/old", "[\"consume\"]");
    admin("PUT", TOPICS "/a", NULL);
    admin("PUT", TOPICS "/p/partitions", "2");
    admin("PUT", "/admin/v2/persistent/public/far/s", "{\"PULSAR.SHADOW_SOURCE\":\"a\"}");
    admin("PUT", TOPICS "/sp/partitions",
          "{\"partitions\":2,\"properties\":{\"PULSAR.SHADOW_SOURCE\":\"" FULL("p") "\"}}");
    cr_assert(reads(&clients[0], "old", far, "s") && reads(&clients[1], "old", part, "s"));
    cr_assert(reads(&clients[2], "old", FULL("b"), "s"));
    acl_add("old", "Deny Read Topic a");
    expect_revoked("x...");
    acl_add("*", "Deny Read Topic p");
    expect_revoked("xx..");
    cr_expect(!reads(&clients[0], "old", far, "s") && !reads(&clients[1], "old", part, "s"));
    admin("POST", SPACE "/permissions/other", "[\"consume\"]");
    cr_expect(reads(&clients[0], "other", FULL("a"), "s") &&
              !reads(&clients[1], "other", part, "s"));
    end();
}

Test(rules, a_denial_holds_for_unsent_messages_and_for_the_copies_of_sessions) {
    static const char *const copies[] = {FULL("a-unsent"), FULL("a-s-DLQ-unsent"),
                                         FULL("__mqtt_standby")};
    begin();
    admin("POST", TOPICS "/__mqtt_standby/permissions/old", "[\"consume\"]");
    for (size_t i = 0; i < 3; i++) cr_assert(reads(&clients[i], "old", copies[i], "s"));
    cr_assert(reads(&clients[3], "old", FULL("a-b-unsent"), "s"));
    acl_add("old", "Deny Read Topic a");
    expect_revoked("xxx.");
    end();
}

static void route_load(const char *source, const char *target) {
    char path[TEXT_SIZE], body[TEXT_SIZE];
    snprintf(path, sizeof(path), TOPICS "/%s", source);
    snprintf(body, sizeof(body), "{\"queue.deadLetterTopic\":\"%s\"}", target);
    admin("PUT", path, body);
    snprintf(path, sizeof(path), TOPICS "/%s/stats?authoritative=true", source);
    int status = cluster_admin(0, "GET", path, NULL);
    cr_assert_eq(status == 307 ? cluster_admin(1, "GET", path, NULL) : status, 200, "%d", status);
}

static void letters_route(const char *source, const char *target) {
    route_load(source, target);
    cluster_pass_ms(1000);
}

Test(rules, a_denial_holds_for_a_dead_letter_topic_until_that_is_deleted) {
    static const char far[] = "persistent://public/far/graves-partition-1";
    begin();
    admin("PUT", "/admin/v2/namespaces/public/far", NULL);
    admin("POST", "/admin/v2/namespaces/public/far/permissions/old", "[\"consume\"]");
    letters_route("a", "between");
    letters_route("between", "public/far/graves");
    cr_assert(reads(&clients[0], "old", FULL("between"), "s") &&
              reads(&clients[1], "old", far, "s") && reads(&clients[2], "old", FULL("b"), "s"));
    acl_add("other", "Deny Read Topic a");
    acl_add("old", "Deny Write Topic a");
    expect_revoked("....");
    acl_add("old", "Deny Read Topic a");
    expect_revoked("xx..");
    letters_route("a-s-DLQ", "b");
    expect_revoked("xxx.");
    cr_assert_eq(cluster_admin(cluster_owner(FULL("a")), "DELETE", TOPICS "/a", NULL), 204);
    cluster_pass_ms(1000);
    cr_expect(!reads(&clients[0], "old", FULL("between"), "s"));
    cr_assert_eq(cluster_admin(cluster_owner(FULL("between")), "DELETE", TOPICS "/between", NULL),
                 204);
    cluster_pass_ms(1000);
    cr_expect(reads(&clients[0], "old", FULL("between"), "s"));
    cr_expect(!reads(&clients[1], "old", far, "s"));
    end();
}

static struct {
    struct broker_origins_wait wait;
    unsigned requests;
    bool is_stored;
} origin;

static void origin_ask(struct broker_origins_wait *wait) {
    const struct broker_auth *auth = cluster_service(1, 1)->auth;
    origin.requests++;
    origin.is_stored = broker_origin_record(auth, RT_BYTES_LITERAL(FULL("a")),
                                            RT_BYTES_LITERAL(FULL("graves")), false);
    if (!origin.is_stored) broker_origins_await(auth, wait, origin_ask);
}

static void origin_start(void *argument) {
    origin_ask(argument);
}

// Half a second of simulated time is too short for the timer that follows a failed edit.
Test(rules, the_wait_for_an_origin_ends_when_it_is_stored) {
    begin();
    cluster_run(cluster_service(1, 1)->loop, origin_start, &origin.wait);
    cluster_pass_ms(500);
    cr_assert(origin.is_stored);
    cr_assert_eq(origin.requests, 2);
    end();
}

Test(rules, a_broker_stops_while_it_stores_an_origin) {
    begin();
    route_load("a", "graves");
    const unsigned owner = cluster_owner(FULL("a"));
    cr_assert(!rt_list_is_empty(&broker_service_tables(cluster_service(owner, 0))->editors));
    cluster_stop(owner);
    cluster_start(owner);
    end();
}

static int status_of(const char *role, const char *method, const char *path, const char *body) {
    char token[TOKEN_SIZE];
    int status = 307;
    cluster.token = token_make(token, role, 0);
    for (unsigned broker = 0; status == 307 && broker < CLUSTER_BROKERS; broker++)
        status = cluster_admin(broker, method, path, body);
    cluster.token = ADMIN_TOKEN;
    return status;
}

Test(rules, the_admin_api_permits_only_the_operations_of_an_acl) {
    begin();
    acl_add("new", "Allow Create Topic p");
    cr_expect_eq(status_of("new", "PUT", TOPICS "/other/partitions", "8"), 403);
    cr_expect_eq(status_of("new", "PUT", TOPICS "/p/partitions", "8"), 204);
    cr_expect_eq(status_of("new", "POST", TOPICS "/p/partitions", "9"), 403);
    cr_expect_eq(status_of("new", "DELETE", TOPICS "/p/partitions", NULL), 403);
    acl_add("new", "Allow All Topic p");
    cr_expect_eq(status_of("new", "POST", TOPICS "/p/partitions", "9"), 204);
    cr_expect_eq(status_of("new", "POST", TOPICS "/p/permissions/new", "[\"consume\"]") / 100, 4);
    cr_expect_eq(status_of("new", "DELETE", TOPICS "/p/partitions", NULL), 204);
    cr_expect_eq(status_of("old", "POST", SPACE "/clearBacklog", NULL), 204);
    acl_add("old", "Deny Read Topic p");
    cr_expect_eq(status_of("old", "POST", SPACE "/clearBacklog", NULL), 403);
    end();
}
