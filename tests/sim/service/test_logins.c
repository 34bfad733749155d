// Logins of the cluster's users: changes, outages, guesses and crowds.
#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/service/identity.h"
#include "broker/service/manage/table_edits.h"
#include "runtime/json/json.h"
#include "tests/sim/service/stage.h"

#define HASH "\"hash\":\"kI3GCu/VYOznowmDRklsJZ7pGSzsEKWuMfQbCOxl0lLGiehy\""  // of "123456"

enum { CROWD = 3000 };

static struct client {
    struct broker_principal principal;
    const char *user, *peer;
    char password[16];
    rt_err err;
    uint64_t began_ns, took_ms;
    unsigned place;     // how many logins had ended before it
    const char *scram;  // the mechanism, by which it has proved `proven_id`
    uint64_t proven_id;
    bool is_answered, is_lost;
} clients[CROWD];

static struct {
    struct client *first;
    size_t count, started;
    unsigned answers;
    struct broker_manage_request edit;
    const char *edits;
    bool is_edited;
    uint64_t password_id;
} test;

static struct broker_service *service(void) {
    return stage_service(1, 1);
}

// EDITS, through the other broker

static void on_edited(struct broker_manage_request *edit) {
    const char *reason = NULL;
    cr_assert_eq(edit->result.error, BROKER_MANAGE_OK, "%s", edit->result.why);
    cr_assert(!broker_edit_error(json_array_get(edit->result.value, 0), &reason), "%s", reason);
    broker_manage_fini(edit);
    test.is_edited = true;
}

static void edit_start(struct broker_service *own) {
    struct broker_principal broker;
    test.edit =
        (struct broker_manage_request){.action = BROKER_MANAGE_EDIT_USERS, .done = on_edited};
    cr_assert(!rt_json_parse(rt_bytes_of(test.edits), &test.edit.value, NULL));
    broker_principal_init(&broker, own, NULL);
    broker_principal_assume_broker(&broker);
    broker_manage_start(&test.edit, &broker);
    broker_principal_fini(&broker);
}

// Returns when the time in which a change has to hold is over.
static void edit(const char *edits) {
    test.edits = edits;
    test.is_edited = false;
    stage_call(stage_service(0, 0), edit_start);
    stage_wait(&test.is_edited);
    stage_pass_ms(2000);
}

// CLIENTS

static void on_lost(struct broker_principal *principal, enum broker_access_loss loss,
                    struct broker_grant *grant) {
    cr_assert(loss == BROKER_ACCESS_EXPIRED && !grant);
    rt_container_of(principal, struct client, principal)->is_lost = true;
}

static void on_login(struct broker_principal *principal, rt_err err, const char *why) {
    struct client *client = rt_container_of(principal, struct client, principal);
    if (err == RT_EACCESS && !client->scram)
        cr_expect_str_eq(why, "unknown user or invalid password");
    client->err = err;
    client->took_ms = (rt_loop_now(principal->service->loop) - client->began_ns) / RT_NS_PER_MS;
    client->place = test.answers++;
    client->is_answered = true;
}

static void logins_begin(struct broker_service *own) {
    for (struct client *client = test.first; client < test.first + test.count; client++) {
        const struct broker_login given = {.user = rt_bytes_of(client->user),
                                           .password = rt_bytes_of(client->password),
                                           .peer = client->peer,
                                           .scram = client->scram,
                                           .proven_password_id = client->proven_id,
                                           .can_renew = true,
                                           .done = on_login};
        struct rt_why why = {{0}};
        client->began_ns = rt_loop_now(own->loop);
        broker_principal_init(&client->principal, own, on_lost);
        rt_err err = broker_principal_login(&client->principal, &given, &why);
        if (err != RT_EAGAIN) on_login(&client->principal, err, why.text);
    }
}

static struct client *client_add(const char *user, const char *password, const char *peer) {
    struct client *client = &clients[test.started + test.count++];
    *client = (struct client){.user = user, .peer = peer};
    snprintf(client->password, sizeof(client->password), "%s", password);
    return client;
}

// Logs in all clients that were added, at once.
static void logins_run(void) {
    test.first = &clients[test.started];
    stage_call(service(), logins_begin);
    for (size_t i = 0; i < test.count; i++) stage_wait(&test.first[i].is_answered);
    test.started += test.count;
    test.count = 0;
}

static struct client *log_in(const char *user, const char *password) {
    struct client *client = client_add(user, password, "host:1");
    logins_run();
    return client;
}

static void begin(void) {
    stage_open(&(struct stage_options){.seed = 1});
    edit("[{\"name\":\"ann\",\"superuser\":true," HASH "},{\"name\":\"bob\"," HASH "}]");
}

static void clients_end(struct broker_service *own) {
    (void)own;
    for (size_t i = 0; i < test.started; i++) broker_principal_fini(&clients[i].principal);
}

static void finish(void) {
    stage_call(service(), clients_end);
    stage_close();
}

// CHANGES

Test(service_logins, a_change_of_a_user_ends_its_connections_and_its_remembered_password) {
    begin();
    const struct client *ann = log_in("ann", "123456"), *bob = log_in("bob", "123456");
    cr_assert(!ann->err && !bob->err);
    edit("[{\"name\":\"ann\",\"tags\":[\"a\"]," HASH
         "},{\"name\":\"bob\",\"password\":\"123456\"}]");
    cr_expect(!ann->is_lost && !bob->is_lost, "the passwords are the same");
    cr_expect_eq(log_in("bob", "123456")->err, RT_OK);
    edit("[{\"name\":\"bob\",\"password\":\"new\"}]");
    cr_expect(!ann->is_lost && bob->is_lost);
    cr_expect_eq(log_in("bob", "123456")->err, RT_EACCESS);
    cr_assert_eq((bob = log_in("bob", "new"))->err, RT_OK);
    edit("[{\"name\":\"ann\",\"superuser\":false},{\"name\":\"bob\",\"superuser\":true}]");
    cr_expect(ann->is_lost && !bob->is_lost);
    cr_assert_eq((ann = log_in("ann", "123456"))->err, RT_OK);
    edit("[{\"name\":\"ann\",\"action\":\"remove\"},{\"name\":\"bob\",\"superuser\":false}]");
    cr_expect(ann->is_lost && bob->is_lost);
    cr_expect_eq(log_in("ann", "123456")->err, RT_EACCESS);
    edit("[{\"name\":\"ann\"," HASH "}]");
    cr_expect_eq(log_in("ann", "123456")->err, RT_OK, "the refusal is not remembered either");
    finish();
}

Test(service_logins, a_name_of_the_file_is_checked_against_the_file_alone) {
    begin();
    edit("[{\"name\":\"admin\",\"password\":\"stored\"}]");
    cr_expect_eq(log_in("admin", "stored")->err, RT_EACCESS);
    cr_expect_eq(log_in("admin", "123456")->err, RT_OK);
    finish();
}

Test(service_logins, logins_go_on_while_the_metadata_is_away) {
    begin();
    const struct client *ann = log_in("ann", "123456");
    stage_metadata_cut();
    stage_pass_ms(45000);
    cr_expect(!ann->is_lost);
    cr_expect_eq(log_in("bob", "123456")->err, RT_OK);
    rt_sim_heal_all(stage.world.sim);
    stage_pass_ms(10000);
    cr_expect(!ann->is_lost);
    finish();
}

// GUESSES

Test(service_logins, a_refusal_takes_as_long_for_any_name) {
    begin();
    const struct client *known = log_in("ann", "wrong"), *unknown = log_in("cid", "123456"),
                        *again = log_in("ann", "wrong");
    cr_expect(known->err == RT_EACCESS && unknown->err == RT_EACCESS && again->err == RT_EACCESS);
    cr_expect(known->took_ms >= 300 && known->took_ms == unknown->took_ms &&
              known->took_ms == again->took_ms);
    finish();
}

Test(service_logins, a_host_that_guesses_waits_even_for_a_remembered_password) {
    char guess[8];
    begin();
    cr_assert(!log_in("ann", "123456")->err && !log_in("bob", "123456")->err);
    for (unsigned i = 0; i < 30; i++) (void)log_in("ann", "stale");
    cr_expect_eq(log_in("ann", "123456")->took_ms, 0, "one stale password is no guessing");
    for (unsigned i = 0; i < 500; i++) {
        snprintf(guess, sizeof(guess), "%u", i);
        (void)client_add("ann", guess, "host:2");
    }
    const struct client *right = client_add("ann", "123456", "host:3"),
                        *neighbor = client_add("bob", "123456", "host:4"),
                        *remote = client_add("ann", "123456", "other:1");
    logins_run();
    cr_expect(right->err == RT_EBUSY && right->took_ms >= 5000, "it is guess 501");
    cr_expect(!neighbor->err && neighbor->took_ms == 0);
    cr_expect(!remote->err && remote->took_ms < 300);
    stage_pass_ms(20000);
    cr_expect_eq(log_in("ann", "123456")->took_ms, 0);
    finish();
}

static void guesses_add(unsigned count, const char *scram) {
    char guess[8];
    for (unsigned i = 0; i < count; i++) {
        snprintf(guess, sizeof(guess), "%u", i);
        client_add("ann", guess, "host:2")->scram = scram;
    }
}

Test(service_logins, a_fleet_with_the_right_password_overtakes_the_guesses_of_its_host) {
    enum { FLEET = 1000 };
    begin();
    cr_assert(!log_in("ann", "123456")->err);
    guesses_add(500, NULL);
    const struct client *fleet = &clients[test.started + test.count];
    for (unsigned i = 0; i < FLEET; i++) (void)client_add("ann", "123456", "host:3");
    logins_run();
    for (unsigned i = 0; i < FLEET; i++) cr_assert(!fleet[i].err && fleet[i].took_ms < 500);
    finish();
}

static void ann_find(struct broker_service *own) {
    const struct broker_user *user;
    cr_assert(!broker_user_find(broker_service_tables(own), rt_bytes_of("ann"), &user, NULL));
    test.password_id = user->password_id;
}

static struct client *scram_add(void) {
    struct client *client = client_add("ann", "", "host:3");
    client->scram = "SCRAM-SHA-256";
    client->proven_id = test.password_id;
    return client;
}

Test(service_logins, right_proofs_of_scram_wait_behind_guesses_but_not_for_each_other) {
    enum { FLEET = 1000 };
    begin();
    stage_call(service(), ann_find);
    const struct client *first = scram_add();
    logins_run();
    cr_assert(!first->err);
    guesses_add(300, "SCRAM-SHA-256");
    const struct client *last = scram_add(), *again = scram_add();
    logins_run();
    cr_expect(last->err == RT_EBUSY && again->err == RT_EBUSY);
    guesses_add(3, "SCRAM-SHA-256");
    const struct client *fleet = &clients[test.started + test.count];
    for (unsigned i = 0; i < FLEET; i++) (void)scram_add();
    logins_run();
    for (unsigned i = 0; i < FLEET; i++) cr_assert(!fleet[i].err && fleet[i].took_ms < 1000);
    finish();
}

Test(service_logins, a_new_fleet_with_scram_gets_in_after_the_pause_of_its_host) {
    enum { FLEET = 1000 };
    begin();
    stage_call(service(), ann_find);
    guesses_add(11, "SCRAM-SHA-256");
    const struct client *fleet = &clients[test.started + test.count];
    for (unsigned i = 0; i < FLEET; i++) (void)scram_add();
    logins_run();
    for (unsigned i = 0; i < FLEET; i++) cr_assert_eq(fleet[i].err, RT_OK, "client %u", i);
    finish();
}

// Returns how many of 120 simultaneous guesses of one host, each for another name, get a verdict.
static unsigned guesses_judged(const char *scram) {
    enum { GUESSES = 120 };
    static char names[GUESSES][8];
    unsigned judged = 0;
    begin();
    cr_assert(!log_in("bob", "123456")->err);
    const struct client *first = &clients[test.started];
    for (unsigned i = 0; i < GUESSES; i++) {
        snprintf(names[i], sizeof(names[i]), "u%u", i);
        client_add(names[i], "wrong", "host:2")->scram = scram;
    }
    const struct client *neighbor = client_add("bob", "123456", "host:3"),
                        *remote = client_add("ann", "123456", "other:1");
    logins_run();
    cr_expect(!neighbor->err && neighbor->took_ms == 0);
    cr_expect(!remote->err && remote->took_ms < 300);
    for (unsigned i = 0; i < GUESSES; i++) {
        cr_assert(first[i].err == RT_EACCESS || first[i].err == RT_EBUSY);
        judged += first[i].err == RT_EACCESS;
    }
    cr_expect_eq(log_in("ann", "123456")->err, RT_OK, "the host is not locked out");
    finish();
    return judged;
}

Test(service_logins, more_connections_give_a_host_no_more_guesses) {
    const unsigned judged = guesses_judged(NULL);
    cr_expect(judged > 10 && judged < 20, "%u", judged);
}

Test(service_logins, more_connections_give_a_host_no_more_guesses_by_scram) {
    const unsigned judged = guesses_judged("SCRAM-SHA-256");
    cr_expect(judged > 10 && judged < 20, "%u", judged);
}

Test(service_logins, a_crowd_gets_in_and_its_last_client_does_not_wait_for_all) {
    static char peers[CROWD][16];
    begin();
    for (unsigned i = 0; i < CROWD; i++) {
        snprintf(peers[i], sizeof(peers[i]), "device%u:1", i);
        (void)client_add("bob", "123456", peers[i]);
    }
    logins_run();
    for (unsigned i = 0; i < CROWD; i++) cr_assert_eq(clients[i].err, RT_OK);
    cr_expect_lt(clients[CROWD - 1].place, CROWD / 2);
    edit("[{\"name\":\"bob\",\"action\":\"remove\"}]");
    for (unsigned i = 0; i < CROWD; i++) cr_assert(clients[i].is_lost);
    finish();
}
