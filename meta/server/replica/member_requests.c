// Requests of operators to change the members: the leader takes the next step (member_step.h).
// Another member forwards the request and waits for the answer. A lost answer does no harm, as the
// operator's program repeats its request.
#include <stdio.h>

#include "meta/server/replica/replica_internal.h"

enum { ANSWER_MS = 2000 };

// ON THE LEADER

static void membership_view_fill(const struct meta_replica *replica,
                                 struct meta_member_view *view) {
    *view = (struct meta_member_view){.config = raft_config(replica->raft),
                                      .status = &replica->status,
                                      .is_alone = replica->is_alone};
    for (unsigned i = 0; i < view->config->count; i++) {
        uint64_t id = view->config->members[i].id;
        struct meta_peer_facts facts;
        (void)raft_peer_status(replica->raft, id, &view->peers[i]);
        // A member whose connection has closed may be dead, however recent its last answer is.
        if (!meta_replica_peer_facts(replica, id, &facts)) view->peers[i].acked_round = 0;
    }
}

static void log_step(const struct meta_member_step *step, rt_err err) {
    if (err)
        rt_log_warn("meta", "a step of a change of the members failed step=\"%s\" error=\"%s\"",
                    step->text, rt_err_text(err));
    else
        rt_log_info("meta", "changing the members step=\"%s\"", step->text);
}

static void next_step_execute(struct meta_replica *replica, const struct meta_member_change *goal,
                              struct meta_member_answer *answer) {
    struct meta_member_view view;
    struct meta_member_step step;
    struct rt_why why = {{0}};
    rt_err err = RT_OK;
    raft_status(replica->raft, &replica->status);
    membership_view_fill(replica, &view);
    meta_member_step(goal, &view, &step);
    if (step.changes) err = meta_replica_change_members(replica, &step.to, &why);
    if (step.transfers) err = meta_replica_transfer(replica, 0);
    if (step.changes || step.transfers) log_step(&step, err);
    *answer = (struct meta_member_answer){.state = step.state, .leader = replica->options.node_id};
    snprintf(answer->text, sizeof(answer->text), "%s", step.text);
    if (!err || err == RT_EBUSY || err == RT_EAGAIN) return;
    answer->state = META_MEMBER_REFUSED;
    snprintf(answer->text, sizeof(answer->text), "%.150s",
             why.text[0] ? why.text : rt_err_text(err));
}

static bool is_leading(const struct meta_replica *replica) {
    return replica->raft && replica->status.role == RAFT_LEADER && !replica->closing &&
           !replica->failing;
}

rt_err replica_receive_member_request(struct meta_replica *replica, uint64_t from,
                                      struct rt_bytes frame) {
    struct meta_member_change goal;
    struct meta_member_answer answer = {.state = META_MEMBER_WORKING,
                                        .text = "the leader has changed"};
    uint64_t ticket;
    if (meta_peer_member_request_decode(frame, &ticket, &goal)) return RT_EPROTO;
    if (is_leading(replica)) next_step_execute(replica, &goal, &answer);
    rt_buf_clear(&replica->frame);
    struct rt_writer w = rt_writer_into(&replica->frame);
    meta_peer_step_encode(ticket, &answer, &w);
    meta_peers_send(replica->peers, from, rt_buf_bytes(&replica->frame));
    return RT_OK;
}

// ON THE SERVER THAT WAS ASKED

static void request_end(struct rt_task *task) {
    struct meta_member_request *request = rt_container_of(task, struct meta_member_request, task);
    request->done(request);
}

static void request_end_later(struct meta_replica *replica, struct meta_member_request *request) {
    rt_task_init(&request->task, request_end, "meta.member_request");
    rt_defer(replica->loop, &request->task);
}

static bool request_forward(struct meta_replica *replica, struct meta_member_request *request) {
    uint64_t leader = replica->raft ? replica->status.leader : 0;
    if (!leader || replica->closing || replica->failing) return false;
    request->answer.leader = leader;
    if (!meta_peers_is_connected(replica->peers, leader)) return false;
    request->ticket = meta_replica_next_ticket(replica);
    request->due_ns = rt_loop_now(replica->loop) + ANSWER_MS * RT_NS_PER_MS;
    rt_buf_clear(&replica->frame);
    struct rt_writer w = rt_writer_into(&replica->frame);
    meta_peer_member_request_encode(request->ticket, &request->goal, &w);
    return meta_peers_send(replica->peers, leader, rt_buf_bytes(&replica->frame));
}

void meta_replica_member_request(struct meta_replica *replica,
                                 struct meta_member_request *request) {
    request->answer =
        (struct meta_member_answer){.state = META_MEMBER_WORKING, .text = "there is no leader now"};
    rt_list_init(&request->link);
    if (is_leading(replica)) {
        next_step_execute(replica, &request->goal, &request->answer);
    } else if (request_forward(replica, request)) {
        rt_list_push_back(&replica->member_requests, &request->link);
        return;
    }
    request_end_later(replica, request);
}

static void request_abandon(struct meta_replica *replica, struct meta_member_request *request) {
    snprintf(request->answer.text, sizeof(request->answer.text), "the leader did not answer");
    rt_list_remove(&request->link);
    request_end_later(replica, request);
}

void replica_member_requests_tick(struct meta_replica *replica) {
    uint64_t now = rt_loop_now(replica->loop);
    rt_list_each_safe (node, &replica->member_requests) {
        struct meta_member_request *request =
            rt_container_of(node, struct meta_member_request, link);
        if (request->due_ns <= now) request_abandon(replica, request);
    }
}

void replica_member_requests_end(struct meta_replica *replica) {
    rt_list_each_safe (node, &replica->member_requests)
        request_abandon(replica, rt_container_of(node, struct meta_member_request, link));
}

rt_err replica_receive_step(struct meta_replica *replica, struct rt_bytes frame) {
    struct meta_member_answer answer;
    uint64_t ticket;
    if (meta_peer_step_decode(frame, &ticket, &answer)) return RT_EPROTO;
    rt_list_each_safe (node, &replica->member_requests) {
        struct meta_member_request *request =
            rt_container_of(node, struct meta_member_request, link);
        if (request->ticket != ticket) continue;
        request->answer = answer;
        rt_list_remove(&request->link);
        request_end_later(replica, request);
        break;
    }
    return RT_OK;
}
