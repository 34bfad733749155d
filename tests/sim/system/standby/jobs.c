#include "tests/sim/system/standby/jobs.h"

#include <stdlib.h>

#include "tests/sim/system/clients.h"

enum { ACK_TRAVEL_MS = 50, SILENCE_S = 7 };

static struct job jobs[JOBS_MAX];
static unsigned job_count;
static bool may_lack_definitions[2];
static struct origin declaration;  // of the queue; without `confirmed_ns` while it is under way
static bool is_all_finished;       // and the standby has had the time to hear of it

static struct process {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct rt_task wake;
    unsigned region;
    unsigned credit;  // jobs that it will send or take
    bool is_open, is_waking, has_ended;
} processes[JOB_CLIENTS];

// NULL: the run has no jobs.
static const struct job_protocol *protocol(void) {
    static const struct job_protocol *const rows[] = {&jobs_by_amqp, &jobs_by_pulsar, NULL};
    return has_trait(STANDBY) ? rows[run.plan->seed / 3 % COUNT_OF(rows)] : NULL;
}

bool standby_has_jobs(void) {
    return protocol() != NULL;
}

bool standby_has_amqp(void) {
    return protocol() == &jobs_by_amqp;
}

bool job_may_lack_definitions(unsigned region) {
    return may_lack_definitions[region];
}

// PUBLISHING

static bool was_calm(unsigned region, uint64_t since_ns) {
    return region_was_calm(region, since_ns, now_ns()) &&
           !region_moved_bundle(region, since_ns, now_ns());
}

struct job *job_send_next(void) {
    static const unsigned failures[] = {0, 0, 0, 1, RETRIES_MAX, FAILS_ALWAYS};
    struct process *publisher = &processes[JOB_PUBLISHER];
    struct rt_random random;
    if (!publisher->credit || job_count == JOBS_MAX) return NULL;
    publisher->credit--;
    rt_random_split(&random, run.plan->seed * JOBS_MAX + job_count, "jobs");
    struct job *job = &jobs[job_count];
    *job = (struct job){.number = job_count++, .region = publisher->region, .sent_ns = now_ns()};
    job->failures = failures[rt_random_below(&random, COUNT_OF(failures))];
    job->may_be_in_batch =
        protocol() == &jobs_by_pulsar && uses(BATCHES) && may_lack_definitions[job->region];
    job->expires = rt_random_below(&random, 5) == 0;
    snprintf(job->text, sizeof(job->text), "%u", job->number);
    return job;
}

void job_answered(struct job *job, const char *refusal) {
    trace("receipt of job %u: %s", job->number, refusal ? refusal : "ok");
    job->is_confirmed = !refusal;
    if (!refusal) job->confirmed_ns = now_ns();
    if (!refusal && standby_is_passive_since(job->region, job->sent_ns))
        rule_broken("a standby takes no message", "job %u is confirmed", job->number);
    if (refusal && was_calm(job->region, job->sent_ns) &&
        !standby_may_refuse(job->region, job->sent_ns))
        rule_broken("nothing is refused without a reason", "job %u: %s", job->number, refusal);
}

void job_client_miss_queue(enum job_client client, const char *why) {
    if (!may_lack_definitions[processes[client].region])
        rule_broken("a stored queue is never missing", "%s", why);
    trace("%s misses the queue: %s", rt_sim_node_name(processes[client].node), why);
    processes[client].has_ended = true;
}

// A client needs some seconds to notice a silent broker.
void job_client_ended(enum job_client client, const char *why) {
    struct process *self = &processes[client];
    const uint64_t since_ns = now_ns() > SECONDS(SILENCE_S) ? now_ns() - SECONDS(SILENCE_S) : 0;
    trace("%s ends: %s", rt_sim_node_name(self->node), why);
    self->has_ended = true;
    if (client == JOB_PUBLISHER && standby_may_refuse(self->region, now_ns())) return;
    if (region_was_faultless(self->region, since_ns, now_ns()) && store_has_worked_since(since_ns))
        rule_broken("nothing is refused without a reason", "%s in %s: %s",
                    rt_sim_node_name(self->node), region_names[self->region], why);
}

// WORKING

bool job_worker_declares(void) {
    return !declaration.confirmed_ns;
}

bool job_may_take(void) {
    return processes[JOB_WORKER].credit && !processes[JOB_WORKER].has_ended;
}

struct job *job_identify(struct rt_bytes data) {
    for (struct job *job = jobs; job < jobs + job_count; job++) {
        if (rt_bytes_equal(data, rt_bytes_of(job->text))) return job;
    }
    rule_broken("only what was sent arrives", "a job has %zu other bytes", data.size);
}

bool job_has_seen_promotion(const struct job *job) {
    return standby_was_deposed_since(EAST, job->sent_ns) ||
           standby_was_deposed_since(WEST, job->sent_ns);
}

bool job_is_undisturbed(const struct job *job) {
    return was_calm(EAST, job->sent_ns) && was_calm(WEST, job->sent_ns) &&
           !job_has_seen_promotion(job) && !job->is_in_doubt;
}

bool job_take(struct job *job, enum job_stage stage) {
    struct process *worker = &processes[JOB_WORKER];
    trace("the worker in %s gets %s %u", region_names[worker->region],
          stage == JOB_WAITS ? "job" : "the dead letter of job", job->number);
    worker->credit--;
    if (is_all_finished)
        rule_overdue("acknowledgements travel", "the standby still has job %u", job->number);
    job->is_in_doubt |= standby_may_refuse(worker->region, now_ns());
    if (job->is_finished && job_is_undisturbed(job))
        rule_broken("a switch repeats nothing", "job %u comes again", job->number);
    if (stage == JOB_IS_LETTER && !job->expires && !job->may_be_in_batch &&
        (job->failures != FAILS_ALWAYS || !job->rejections))
        rule_broken("dead letters have a reason", "job %u was rejected %u times", job->number,
                    job->rejections);
    if (stage == JOB_WAITS && job->rejections < job->failures) {
        job->rejections++;
        job->rejected_ns = now_ns();
        return false;
    }
    run.verdict->standby_reached[STANDBY_JOB] += job->region != worker->region;
    run.verdict->standby_reached[STANDBY_JOB_LETTER] += stage == JOB_IS_LETTER;
    job->is_finished = true;
    return true;
}

// PROCESSES

static void wake_run(struct rt_task *task) {
    struct process *self = rt_container_of(task, struct process, wake);
    const enum job_client client = (enum job_client)(self - processes);
    self->is_waking = false;
    if (!self->is_open) protocol()->open(client, self->region);
    self->is_open = true;
    if (!self->has_ended) protocol()->advance(client);
}

static void process_wake(struct process *self) {
    if (!self->loop || self->is_waking) return;
    self->is_waking = true;
    rt_task_init(&self->wake, wake_run, "test.jobs");
    rt_post(self->loop, &self->wake);
}

static void process_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct process *self = rt_container_of(program, struct process, program);
    self->loop = rt_machine_loop(machine, 0);
    process_wake(self);
}

// The worker's last acknowledgements have the time to arrive.
static void process_stop(struct process *self) {
    if (!self->node || !rt_sim_is_running(self->node)) return;
    self->credit = 0;
    if (self == &processes[JOB_WORKER]) time_pass(MILLISECONDS(ACK_TRAVEL_MS));
    rt_sim_crash(self->node, RT_SIM_KILL);
    *self = (struct process){.program = self->program, .node = self->node};
}

static void process_grant(enum job_client client, unsigned region, unsigned count) {
    static const char *const names[JOB_CLIENTS] = {"job publisher", "job worker"};
    struct process *self = &processes[client];
    if (self->has_ended || self->region != region) process_stop(self);
    self->region = region;
    if (self->credit < count) self->credit = count;
    self->program.boot = process_boot;
    if (!self->node) self->node = rt_sim_node_add(run.sim, names[client], 1, &self->program);
    rt_sim_start(self->node);
    process_wake(self);
}

// STEPS

void jobs_connect_publisher(unsigned region) {
    process_grant(JOB_PUBLISHER, region, 0);
}

void jobs_publish(const struct step *step) {
    if (protocol()) process_grant(JOB_PUBLISHER, step->region, 1 + step->number % 12);
}

void jobs_work(const struct step *step) {
    if (protocol()) process_grant(JOB_WORKER, standby_active(), 1 + step->number / 12 % 16);
}

void jobs_stop_worker(void) {
    process_stop(&processes[JOB_WORKER]);
}

void jobs_stop_in(unsigned region) {
    for (unsigned i = 0; i < JOB_CLIENTS; i++) {
        if (processes[i].region == region) process_stop(&processes[i]);
    }
}

void jobs_note_promotion(unsigned to) {
    may_lack_definitions[to] |= copies_may_all_lack(to);
}

// A subscription without its settings drops expired jobs.
void jobs_note_switch(void) {
    const bool may_lack_settings =
        protocol() == &jobs_by_pulsar && (may_lack_definitions[EAST] || may_lack_definitions[WEST]);
    for (struct job *job = jobs; job < jobs + job_count; job++)
        job->may_be_lost |= job->expires && may_lack_settings;
    may_lack_definitions[EAST] = may_lack_definitions[WEST] = false;
}

void jobs_note_loss(void) {
    for (struct job *job = jobs; job < jobs + job_count; job++)
        job->may_be_lost |=
            !copies_exist((struct origin){job->region, job->sent_ns, job->confirmed_ns, NULL});
}

bool jobs_may_be_trimmed_by_deposed(unsigned region) {
    return job_count && standby_was_deposed_since(region, jobs[0].sent_ns);
}

void jobs_prepare_anew(unsigned region) {
    if (protocol() && protocol()->prepare_anew) protocol()->prepare_anew(region);
}

// THE BEGINNING AND THE END

// Returns -1 if the region lacks the subscription.
static json_int_t backlog_of(unsigned region, enum job_stage stage) {
    rest(region, "GET", NULL, TOPIC_PATH "/stats?getPreciseBacklog=true",
         protocol()->topics[stage]);
    const json_t *backlog =
        rest_json("subscriptions", protocol()->subscriptions[stage], "msgBacklog", NULL);
    return backlog ? json_integer_value(backlog) : -1;
}

static void copies_find(struct lack *lack) {
    for (enum job_stage stage = JOB_WAITS; stage < JOB_STAGES; stage++) {
        if (backlog_of(WEST, stage) < 0)
            lack_note(lack, "a queue travels", "west lacks %s", protocol()->topics[stage]);
    }
}

// In the worker's region, since only a consumer removes markers from a backlog.
static void backlogs_find(struct lack *lack) {
    const unsigned region = processes[JOB_WORKER].region;
    process_grant(JOB_WORKER, region, ALL_MESSAGES);
    for (enum job_stage stage = JOB_WAITS; stage < JOB_STAGES && !lack->rule; stage++) {
        const json_int_t backlog = backlog_of(region, stage);
        if (backlog)
            lack_note(lack, "backlogs end", "%s keeps %lld entries in %s",
                      protocol()->topics[stage], (long long)backlog, region_names[region]);
    }
}

static void declaration_note(unsigned region) {
    declaration = (struct origin){region, now_ns() - 1, now_ns() - 1, NULL};
}

void jobs_prepare(void) {
    if (!protocol()) return;
    if (protocol()->prepare) protocol()->prepare();
    process_grant(JOB_WORKER, EAST, 0);
    lack_await(copies_find);
    declaration_note(EAST);
}

static void queue_lack_find(struct lack *lack) {
    process_grant(JOB_WORKER, standby_active(), 0);
    for (enum job_stage stage = JOB_WAITS; stage < JOB_STAGES; stage++) {
        if (backlog_of(standby_active(), stage) < 0)
            lack_note(lack, "a queue can be declared again", "%s is missing",
                      protocol()->topics[stage]);
    }
}

// Definitions are lost with the disks, like messages. West has had them since jobs_prepare.
void jobs_declare_if_lost(void) {
    if (!protocol() || !copies_were_lost_since(WEST, 0) || copies_exist(declaration)) return;
    const unsigned region = standby_active();
    trace("the queue of the jobs is declared again in %s", region_names[region]);
    faults_await_repair(region);
    jobs_stop_worker();
    declaration.confirmed_ns = 0;
    if (protocol()->declare_again) protocol()->declare_again(region);
    lack_await(queue_lack_find);
    declaration_note(region);
}

static void unsent_take(struct audience_place place, struct rt_bytes data) {
    struct job *job = job_identify(data);
    (void)place;
    job->is_unsent = true;
    if (!job_has_seen_promotion(job))
        rule_broken("only a promotion sets messages aside", "job %u is unsent", job->number);
}

static void jobs_lack_find(struct lack *lack) {
    process_grant(JOB_WORKER, standby_active(), ALL_MESSAGES);
    for (const struct job *job = jobs; job < jobs + job_count; job++) {
        if (job->is_confirmed && !job->is_finished && !job->is_unsent && !job->may_be_lost)
            lack_note(lack, "no job is lost", "job %u of %s was rejected %u times, and is missing",
                      job->number, region_names[job->region], job->rejections);
    }
    backlogs_find(lack);
}

static void receipt_lack_find(struct lack *lack) {
    const struct job *last = job_count ? &jobs[job_count - 1] : NULL;
    if (job_count == JOBS_MAX || (last && last->is_confirmed && last->region == standby_active()))
        return;
    process_grant(JOB_PUBLISHER, standby_active(), 1);
    lack_note(lack, "the active region takes messages", "no job gets a receipt");
}

void jobs_settle(void) {
    if (!protocol()) return;
    for (unsigned i = 0; i < JOB_STAGES && standby_had_promotion(); i++)
        unsent_reader_start((struct audience_place){.region = standby_active()},
                            protocol()->topics[i], unsent_take);
    lack_await(receipt_lack_find);
    lack_await(jobs_lack_find);
    for (unsigned i = 0; i < JOB_CLIENTS; i++) process_stop(&processes[i]);
}

void jobs_check_standby(void) {
    if (!protocol()) return;
    process_grant(JOB_WORKER, !standby_active(), ALL_MESSAGES);
    is_all_finished = true;
    lack_await(backlogs_find);
    process_stop(&processes[JOB_WORKER]);
    is_all_finished = false;
}
