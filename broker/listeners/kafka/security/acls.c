#include "broker/listeners/kafka/security/acls.h"

#include <assert.h>

#include "broker/listeners/kafka/security/acl_rules.h"
#include "broker/listeners/kafka/security/managing.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/security.h"

// DescribeAcls and DeleteAcls have the same fields in different structs.
#define FILTER_OF(from)                                                \
    ((struct kafka_acl){.resource_type = (from)->resource_type_filter, \
                        .pattern_type = (from)->pattern_type_filter,   \
                        .operation = (from)->operation,                \
                        .permission_type = (from)->permission_type,    \
                        .name = (from)->resource_name_filter,          \
                        .principal = (from)->principal_filter,         \
                        .host = (from)->host_filter})

static void grants_manage(struct kafka_request *request, enum broker_manage_action action,
                          json_t *grants, kafka_security_done_fn *done) {
    const struct kafka_security_result disabled = {
        .error = PROTO_KAFKA_SECURITY_DISABLED,
        .message = RT_BYTES_LITERAL("The broker has authorizationEnabled=false")};
    if (broker_service_authorizes(request->server->service))
        return kafka_security_manage(request, action, NULL, grants, done);
    json_decref(grants);
    done(request, &disabled);
}

// DESCRIBING

// The ACLs of a resource follow each other, and so do their entries in `entry`.
static void acl_describe(struct proto_kafka_describe_acls_response *response,
                         const struct kafka_acl *acl,
                         struct proto_kafka_describe_acls_response_acl *entry) {
    struct proto_kafka_describe_acls_response_resource *last =
        response->resources_count ? &response->resources[response->resources_count - 1] : NULL;
    if (!last || last->resource_type != acl->resource_type ||
        !rt_bytes_equal(last->resource_name, acl->name)) {
        last = &response->resources[response->resources_count++];
        last->resource_type = acl->resource_type;
        last->resource_name = acl->name;
        last->pattern_type = acl->pattern_type;
        last->acls = entry;
    }
    last->acls_count++;
    entry->principal = acl->principal;
    entry->host = acl->host;
    entry->operation = acl->operation;
    entry->permission_type = acl->permission_type;
}

static void on_listed_for_description(struct kafka_request *request,
                                      const struct kafka_security_result *result) {
    const struct proto_kafka_describe_acls_request *body = request->body;
    struct proto_kafka_describe_acls_response *response = request->response;
    size_t count;
    const struct kafka_acl *acls = kafka_acls_of_grants(result->value, &request->arena, &count);
    struct proto_kafka_describe_acls_response_acl *entry =
        PROTO_KAFKA_NEW(&request->arena, describe_acls_response_acl, count);
    response->error_code = result->error;
    response->error_message = result->message;
    response->resources = PROTO_KAFKA_NEW(&request->arena, describe_acls_response_resource, count);
    for (size_t i = 0; i < count; i++) {
        if (kafka_acl_matches(&acls[i], &FILTER_OF(body)))
            acl_describe(response, &acls[i], entry++);
    }
    kafka_request_answer(request);
}

void kafka_describe_acls_handle(struct kafka_request *request) {
    grants_manage(request, BROKER_MANAGE_LIST_GRANTS, NULL, on_listed_for_description);
}

// CREATING. A request with an ACL that is refused grants nothing: its other ACLs may have been
// meant only together with that one, which may deny something.

static struct kafka_acl acl_to_create(const struct kafka_request *request, size_t at) {
    const struct proto_kafka_create_acls_request *body = request->body;
    const struct proto_kafka_create_acls_request_creation *from = &body->creations[at];
    return (struct kafka_acl){.resource_type = from->resource_type,
                              .pattern_type = from->resource_pattern_type,
                              .operation = from->operation,
                              .permission_type = from->permission_type,
                              .name = from->resource_name,
                              .principal = from->principal,
                              .host = from->host};
}

static void on_granted(struct kafka_request *request, const struct kafka_security_result *result) {
    const struct proto_kafka_create_acls_request *body = request->body;
    struct proto_kafka_create_acls_response *response = request->response;
    size_t count;
    const struct kafka_acl *existing = kafka_acls_of_grants(result->value, &request->arena, &count);
    response->results_count = body->creations_count;
    response->results =
        rt_arena_zero(&request->arena, body->creations_count + 1, sizeof(*response->results));
    for (size_t i = 0; i < body->creations_count; i++) {
        const struct kafka_acl acl = acl_to_create(request, i);
        response->results[i].error_code = result->error;
        response->results[i].error_message = result->message;
        if (result->error || kafka_acl_is_effective(&acl, existing, count)) continue;
        response->results[i].error_code = PROTO_KAFKA_INVALID_REQUEST;
        response->results[i].error_message =
            RT_BYTES_LITERAL("This right comes only with Read or Write on the topic");
    }
    kafka_request_answer(request);
}

void kafka_create_acls_handle(struct kafka_request *request) {
    const struct proto_kafka_create_acls_request *body = request->body;
    const char *fault =
        body->creations_count > KAFKA_SECURITY_ITEMS_MAX ? "The request has too many ACLs" : NULL;
    json_t *grants = json_array();
    for (size_t i = 0; !fault && i < body->creations_count; i++) {
        const struct kafka_acl acl = acl_to_create(request, i);
        fault = kafka_acl_to_grant(&acl, request->conn->space, &request->arena, grants);
        if (rt_bytes_equal(acl.principal, RT_BYTES_LITERAL("User:*")))
            fault = "An ACL must name one role";
    }
    if (!fault) return grants_manage(request, BROKER_MANAGE_GRANT, grants, on_granted);
    json_decref(grants);
    on_granted(request, &(struct kafka_security_result){.error = PROTO_KAFKA_INVALID_REQUEST,
                                                        .message = rt_bytes_of(fault)});
}

// DELETING

static void on_revoked(struct kafka_request *request, const struct kafka_security_result *result) {
    const struct proto_kafka_delete_acls_response *response = request->response;
    for (size_t i = 0; result->error && i < response->filter_results_count; i++) {
        response->filter_results[i].error_code = result->error;
        response->filter_results[i].error_message = result->message;
        response->filter_results[i].matching_acls_count = 0;
    }
    kafka_request_answer(request);
}

// An ACL is reported for the first filter that matches it.
static void on_listed_for_deletion(struct kafka_request *request,
                                   const struct kafka_security_result *result) {
    const struct proto_kafka_delete_acls_request *body = request->body;
    const struct proto_kafka_delete_acls_response *response = request->response;
    if (result->error) return on_revoked(request, result);
    size_t count;
    struct kafka_acl *acls = kafka_acls_of_grants(result->value, &request->arena, &count);
    struct proto_kafka_delete_acls_response_acl *entry =
        PROTO_KAFKA_NEW(&request->arena, delete_acls_response_acl, count);
    json_t *grants = json_array();
    for (size_t i = 0; i < body->filters_count; i++) {
        response->filter_results[i].matching_acls = entry;
        for (size_t at = count; at-- > 0;) {
            const struct kafka_acl acl = acls[at];
            if (!kafka_acl_matches(&acl, &FILTER_OF(&body->filters[i]))) continue;
            const char *fault =
                kafka_acl_to_grant(&acl, request->conn->space, &request->arena, grants);
            assert(!fault);
            acls[at] = acls[--count];
            response->filter_results[i].matching_acls_count++;
            *entry++ = (struct proto_kafka_delete_acls_response_acl){
                .resource_type = acl.resource_type,
                .resource_name = acl.name,
                .pattern_type = acl.pattern_type,
                .principal = acl.principal,
                .host = acl.host,
                .operation = acl.operation,
                .permission_type = acl.permission_type};
        }
    }
    grants_manage(request, BROKER_MANAGE_REVOKE, grants, on_revoked);
}

void kafka_delete_acls_handle(struct kafka_request *request) {
    const struct proto_kafka_delete_acls_request *body = request->body;
    struct proto_kafka_delete_acls_response *response = request->response;
    const struct kafka_security_result too_many = {
        .error = PROTO_KAFKA_INVALID_REQUEST,
        .message = RT_BYTES_LITERAL("The request has too many filters")};
    response->filter_results_count = body->filters_count;
    response->filter_results =
        rt_arena_zero(&request->arena, body->filters_count + 1, sizeof(*response->filter_results));
    if (body->filters_count > KAFKA_SECURITY_ITEMS_MAX) return on_revoked(request, &too_many);
    grants_manage(request, BROKER_MANAGE_LIST_GRANTS, NULL, on_listed_for_deletion);
}
