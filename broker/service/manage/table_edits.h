// How listeners read and edit the users, rules and quotas (broker/auth/tables/tables.h).
//
// An edit is a request of manage.h. Its `value` is an array of up to BROKER_EDITS_MAX objects:
//
//   BROKER_MANAGE_EDIT_USERS; needs a superuser, except for a user's own "password"
//     {"name": "ann", "action": "put", "password": "…", "tags": ["monitoring"], "superuser": true}
//     "action"    "add" refuses a user that exists, "change" one that does not, "put" (the
//                 default) takes both. "remove" also removes all rights of the name, and
//                 keeps what denies. So does the deletion of the last verifier by "scram".
//     "ms"        only with `is_global`, in a removal that another cluster has made at this time:
//                 the rights that other clusters have given since then stay.
//     "password"  in clear; null removes it. Or "hash", in a form of hashes.h. Or "scram", which
//                 maps mechanisms to such hashes or to null, as Kafka changes them.
//     What an edit does not name stays as it is. The last superuser cannot lose its rights.
//   BROKER_MANAGE_EDIT_RULES; needs an administrator of the tenant
//     {"principal": "User:ann", "clear": ["mosquitto"], "remove": RULES, "add": RULES}
//     RULES has the JSON form of rules.h. The three members are optional, and act in this order.
//     A rule that broker/auth/admission.h refuses makes its edit "invalid".
//   BROKER_MANAGE_EDIT_QUOTAS; needs the same
//     {"key": "…", "set": {"producer_byte_rate": 1024, "request_percentage": null}}
//     null removes a member, and a value without members is removed.
//
// With `is_permitted` the caller has checked the right. A request for users needs no namespace.
//
// The result has an object for each edit, in their order: {"result": WORD, "reason": TEXT}. The
// words are "created", "changed", "unchanged" and "removed", and with a reason "exists",
// "missing", "invalid" and "full". Edits of one key act in their order. A request is not atomic:
// after an error some edits may have been made, and it can be repeated. When it ends without an
// error, all loops of this broker see the changes.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_TABLE_EDITS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_TABLE_EDITS_H

#include "broker/auth/admission.h"
#include "broker/auth/removals.h"
#include "broker/auth/user.h"
#include "broker/service/manage/manage.h"

enum { BROKER_EDITS_MAX = 10000 };

// While a user is being removed, its entry has only this member and its generation
// (broker/auth/removals.h). The name cannot be reused until the removal ends.
#define BROKER_REMOVAL_MARK "removing"

// For reading and watching, on the service's loop. Nothing there checks a permission.
struct broker_tables *broker_service_tables(const struct broker_service *service);

// Returns BROKER_MANAGE_OK, _EXISTS, _NOT_FOUND, _INVALID or _LIMIT for one object of a result.
// `reason` borrows from it, and is NULL without an error.
enum broker_manage_error broker_edit_error(const json_t *result, const char **reason);

#endif
