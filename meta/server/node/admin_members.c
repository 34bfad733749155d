// Changes of the members, for operators and their programs. A request names the end, is sent to any
// member, and is repeated until the reply says that it is done (replica/member_step.h).
//
//   PUT    /meta/members/ID?address=host:peerPort:electionPort[:role][;clientPort]
//   DELETE /meta/members/ID
//
// Replies: 200 done, 202 working: repeat the request, 409 refused. The body has `done`, `state`,
// `step` (a sentence) and `leader`.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/server/node/admin.h"
#include "meta/server/node/admin_json.h"
#include "meta/server/node/admin_rights.h"

struct asked {
    struct meta_member_request request;
    struct rt_http_request *http;
};

static void on_member_reply(struct meta_member_request *request) {
    static const int statuses[] = {
        [META_MEMBER_DONE] = 200, [META_MEMBER_WORKING] = 202, [META_MEMBER_REFUSED] = 409};
    static const char *const names[] = {[META_MEMBER_DONE] = "done",
                                        [META_MEMBER_WORKING] = "working",
                                        [META_MEMBER_REFUSED] = "refused"};
    struct asked *asked = rt_container_of(request, struct asked, request);
    const struct meta_member_answer *answer = &request->answer;
    struct rt_buf out = {0};
    rt_buf_print(&out, "{\"ok\" : %s, \"state\" : \"%s\", \"step\" : ",
                 answer->state == META_MEMBER_DONE ? "true" : "false", names[answer->state]);
    rt_json_print_string(rt_bytes_of(answer->text), &out);
    rt_buf_print(&out, ", \"leader\" : %" PRIu64 "}\n", answer->leader);
    rt_http_reply(asked->http, statuses[answer->state], "application/json", rt_buf_bytes(&out));
    rt_buf_fini(&out);
    rt_free(asked);
}

static void change_submit(struct rt_http_request *http, const struct meta_member_change *goal) {
    struct meta_node *node = rt_container_of(rt_http_owner(http), struct meta_node, admin_owner);
    struct asked *asked = RT_NEW(struct asked);
    asked->http = http;
    asked->request.goal = *goal;
    asked->request.done = on_member_reply;
    meta_replica_member_request(node->replica, &asked->request);
}

static bool may_change_members(struct rt_http_request *http) {
    struct meta_node *node = rt_container_of(rt_http_owner(http), struct meta_node, admin_owner);
    return meta_admin_allows(node, http, META_ADMIN_MEMBERS);
}

static bool id_parse(struct rt_http_request *http, uint64_t *id) {
    const char *text = rt_http_param(http, "id");
    char *end;
    *id = strtoull(text, &end, 10);
    if (*text >= '0' && *text <= '9' && !*end && *id) return true;
    rt_http_reply_reason(http, 400, "the id of a member is a positive number");
    return false;
}

void meta_admin_member_put(struct rt_http_request *http) {
    struct meta_member_change goal = {.kind = META_MEMBER_ADD};
    const char *address = rt_http_query(http, "address");
    struct rt_why why = {{0}};
    if (!may_change_members(http) || !id_parse(http, &goal.id)) return;
    if (meta_server_address(address ? address : "", goal.address, &why))
        rt_http_reply_reason(http, 400, why.text);
    else
        change_submit(http, &goal);
}

void meta_admin_member_delete(struct rt_http_request *http) {
    struct meta_member_change goal = {.kind = META_MEMBER_REMOVE};
    if (may_change_members(http) && id_parse(http, &goal.id)) change_submit(http, &goal);
}
