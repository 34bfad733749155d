// Opens and closes a pair, and runs the worker that the role calls for.
#include <string.h>

#include "broker/backup/service.h"
#include "broker/standby/drill.h"
#include "broker/standby/pair_internal.h"
#include "broker/storage/backup/key.h"
#include "meta/client/security.h"
#include "runtime/log.h"

enum { TICK_MS = 250, GREETING_MS = 1000, SILENCE_MS = 2000 };

// THE WORKER

// A primary takes cuts only while this broker serves, or during a switch, when no broker does.
static bool wants_worker(const struct standby_pair *pair) {
    if (!pair->leads || pair->role.state != pair->stored.state) return false;
    switch (pair->role.state) {
    case STANDBY_PRIMARY: return pair->activity == STANDBY_SERVING;
    case STANDBY_STOPPING: return true;
    case STANDBY_FOLLOWING: return pair->stored.partner_url[0] && pair->activity == STANDBY_IDLE;
    case STANDBY_PROMOTING: return true;
    default: return false;
    }
}

// Also suspends the store of ledger metadata. It would otherwise resend a request of the worker in
// the next session, when another broker may lead.
static void worker_cancel(struct standby_pair *pair) {
    if (!pair->worker || pair->is_worker_ending) return;
    pair->is_worker_ending = true;
    ledger_store_suspend(pair->access.store, true);
    pair->worker->cancel(pair->worker);
}

static void worker_match_to_role(struct standby_pair *pair) {
    const bool is_same = pair->worker_state == pair->role.state;
    if (!wants_worker(pair) || !is_same) worker_cancel(pair);
    if (pair->worker || !wants_worker(pair)) return;
    if (is_same && rt_loop_now(pair->loop) < pair->next_worker_ns) return;
    if (!is_same) standby_problem_set(pair, "");
    pair->worker_state = pair->role.state;
    pair->holds++;
    const bool ships = pair->role.state == STANDBY_PRIMARY || pair->role.state == STANDBY_STOPPING;
    pair->worker = ships ? standby_source_open(pair) : standby_follower_open(pair);
}

// GREETING the partner after a new epoch, and while it is silent. So a former primary hears of a
// promotion as soon as it can be reached.

static void on_greeting_reply(struct standby_call *call, rt_err err) {
    struct standby_pair *pair = rt_container_of(call, struct standby_pair, hello);
    pair->is_greeting = false;
    if (!err && !standby_is_partner(pair, &call->greeting.role))
        err = rt_why_set(&call->why, RT_EREFUSED,
                         "the cluster at %s is not the partner of this one: it is this one, or "
                         "was emptied, restored, or has ended the pairing",
                         call->url);
    if (err && !pair->link_problem.text[0])
        rt_log_warn("standby", "the partner cannot be reached: %s", call->why.text);
    rt_why_write(&pair->link_problem, "%s", err ? call->why.text : "");
    if (err && pair->stored.is_partner_away) pair->is_cleared = true;
}

static void greeting_send_if_due(struct standby_pair *pair) {
    const uint64_t now_ns = rt_loop_now(pair->loop);
    const bool is_silent = now_ns - pair->heard_ns >= SILENCE_MS * RT_NS_PER_MS;
    const bool is_early =
        pair->greeted_ns && now_ns - pair->greeted_ns < GREETING_MS * RT_NS_PER_MS;
    const bool is_due = !pair->is_cleared || (pair->leads && (is_silent || !pair->has_partner));
    const bool has_news = pair->leads && pair->stored.epoch > pair->greeted_epoch;
    if (pair->is_greeting || !pair->stored.partner_url[0]) return;
    if (!has_news && (is_early || !is_due)) return;
    pair->greeted_epoch = pair->stored.epoch;
    pair->is_greeting = true;
    pair->greeted_ns = now_ns;
    pair->hello.done = on_greeting_reply;
    standby_call_start(pair, &pair->hello, NULL, "hello", (struct rt_bytes){0});
}

// THE REVIEW

static void on_access_closed(struct rt_task *task) {
    struct standby_pair *pair = rt_container_of(task, struct standby_pair, access_closed);
    rt_defer(pair->loop, pair->closed);
    standby_membership_fini(pair);
    json_decref(pair->drills);
    rt_buf_fini(&pair->probe.topic);
    rt_arena_fini(&pair->bookies.arena);
    meta_security_free(pair->security);
    rt_free(pair);
}

static void pair_advance(struct rt_task *task) {
    struct standby_pair *pair = rt_container_of(task, struct standby_pair, review);
    pair->is_review_due = false;
    if (pair->leads) standby_silence_check(pair);
    standby_role_flush(pair);
    worker_match_to_role(pair);
    standby_drill_cancel_if_not_allowed(pair);
    standby_probe_review(pair);
    standby_bookies_review(pair);
    if (!pair->closed) {
        standby_membership_advance(pair);
        greeting_send_if_due(pair);
        return pair->options.owner->changed(pair->options.owner);
    }
    if (pair->holds || pair->is_review_due) return;
    pair->is_review_due = true;  // for ever
    rt_task_init(&pair->access_closed, on_access_closed, "standby.access_closed");
    ledger_access_close(&pair->access, &pair->access_closed);
}

static void tick_fire(struct rt_timer *timer) {
    rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    standby_review_soon(rt_container_of(timer, struct standby_pair, tick));
}

// OPENING AND CLOSING

static void on_metadata_session_changed(struct ledger_access *access) {
    struct standby_pair *pair = rt_container_of(access, struct standby_pair, access);
    standby_resign(pair);
    worker_cancel(pair);
    standby_membership_reset(pair);
}

static rt_err key_read_now(struct rt_machine *machine, const struct broker_config *config,
                           struct backup_key *key, struct rt_why *why) {
    rt_err err = backup_key_read_now(machine, config->standby.key_file, key, why);
    if (!err && config->locations.ledger_servers)
        err = rt_why_set(why, RT_EUNSUPPORTED,
                         "a standby needs the metadata of ledgers in the store of the topics, and "
                         "bookkeeperMetadataServiceUri names another one");
    if (!err && config->authenticates && config->web_port_tls < 0)
        err = rt_why_set(why, RT_EINVAL,
                         "the link to a standby carries all data and secrets, so with "
                         "authenticationEnabled it needs webServicePortTls");
    return err ? rt_why_prefix(why, err, "geminga.standbyKeyFile") : RT_OK;
}

rt_err standby_config_check_now(struct rt_machine *machine, const struct broker_config *config,
                                struct rt_why *why) {
    struct backup_key key;
    if (strlen(config->standby.region) >= STANDBY_NAME_SIZE)
        return rt_why_set(why, RT_EINVAL, "geminga.regionName is longer than %d bytes",
                          STANDBY_NAME_SIZE - 1);
    if (config->standby.key_file[0]) return key_read_now(machine, config, &key, why);
    if (!config->standby.starts_as_standby) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "geminga.startAsStandby needs geminga.standbyKeyFile");
}

static rt_err access_open_now(struct standby_pair *pair, struct rt_why *why) {
    const struct broker_config *config = pair->options.config;
    struct rt_tls tls;
    rt_err err =
        broker_config_metadata_security_now(config, BROKER_STORE_LOCAL, &pair->security, why);
    const struct ledger_access_options options = standby_access_options(pair, &tls);
    pair->access.session = on_metadata_session_changed;
    if (!err) err = ledger_access_open(&pair->access, pair->loop, &options, why);
    if (err) meta_security_free(pair->security);
    return err;
}

rt_err standby_pair_open_now(struct rt_loop *loop, const struct standby_pair_options *options,
                             struct standby_pair **opened, struct rt_why *why) {
    const struct broker_config *config = options->config;
    struct standby_pair *pair = RT_NEW(struct standby_pair);
    struct backup_key key;
    pair->loop = loop;
    pair->options = *options;
    rt_err err = key_read_now(rt_loop_machine(loop), config, &key, why);
    if (!err) err = backup_config_read_now(rt_loop_machine(loop), config, &pair->backup_key, why);
    if (!err) err = access_open_now(pair, why);
    if (err) {
        rt_free(pair);
        return err;
    }
    pair->tokens = standby_tokens_of(&key);
    pair->tls = broker_config_client_tls(config, false);
    pair->alone_since_ms = options->is_alone ? standby_wall_ms(pair) : 0;
    pair->home = config->process.home ? config->process.home : config->metadata;
    rt_list_init(&pair->unstored);
    rt_list_init(&pair->being_stored);
    rt_list_init(&pair->calls);
    rt_list_init(&pair->relays);
    rt_task_init(&pair->review, pair_advance, "standby.review");
    standby_membership_open(pair);
    rt_timer_init(&pair->tick, loop, tick_fire, "standby.tick");
    tick_fire(&pair->tick);
    *opened = pair;
    return RT_OK;
}

// Ending the session ends its requests, even while the metadata service is unreachable. Operations
// of meta/client/records.h outlast it, so their owners must cancel them.
void standby_pair_close(struct standby_pair *pair, struct rt_task *closed) {
    pair->closed = closed;
    rt_timer_cancel(&pair->tick);
    on_metadata_session_changed(&pair->access);
    ledger_store_suspend(pair->access.store, true);
    standby_link_cancel(pair);
    ledger_access_replace_session(&pair->access);
}
