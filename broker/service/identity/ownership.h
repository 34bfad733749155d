// Stores and removes the owners of groups and transactional ids (broker/auth/owners.h).
//
// At each use of such a name, a listener asks whether the name lacks an owner. If so, the listener
// checks the permission again, and claims the name before it continues. The module that keeps a
// name's state releases the name when the state is gone.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_OWNERSHIP_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_OWNERSHIP_H

#include "broker/auth/owners.h"
#include "broker/service/identity.h"

// The text for refused clients. It does not tell whether the name has an owner.
#define BROKER_OWNERSHIP_RULE                                                                   \
    "The role lacks a grant, or another role has used the group or transactional id first. To " \
    "share one, give each role an ACL for it"

// CLAIMING

// Whether the access uses a name that has no owner and is not given to a principal by an ACL. False
// while the metadata service is unreachable, so that clients are not blocked.
bool broker_access_lacks_owner(const struct broker_principal *principal,
                               const struct broker_access *access);

// Gets RT_EAGAIN if another role was faster, and RT_ETOOBIG if the role owns too many names. After
// an error the client may try again.
typedef void broker_claim_fn(void *context, rt_err err);
// Claims a name that has no owner. Called within the `done` of a check that permitted the access. A
// client that `joins`, as a member or producer does, becomes the owner. Any other does so only if
// it holds a grant, since an operator may set a group's offsets before its application starts.
// Returns false if there is nothing to store. Otherwise `done` is called once, in a later turn.
bool broker_owner_claim(const struct broker_permission *permission,
                        const struct broker_principal *principal,
                        const struct broker_access *access, bool joins, broker_claim_fn *done,
                        void *context);

// RELEASING. A name loses its owner when no cluster has state for it. A sweep repeats failed
// releases.

void broker_owner_release(struct broker_service *service, enum broker_owned_kind kind,
                          struct rt_bytes space, struct rt_bytes name);

// The state of a name is created within this time after its claim.
enum { BROKER_OWNER_GRACE_MS = 10 * 60 * 1000 };

enum broker_name_state {
    BROKER_NAME_ELSEWHERE,  // its state would not be with the caller
    BROKER_NAME_LIVES,
    BROKER_NAME_HAS_ENDED
};

struct broker_owner_sweep {
    enum broker_owned_kind kind;
    uint64_t grace_ms;  // younger claims stay
    // For a name that lives without data, such as an id between transactions, sets `idle_since_ms`.
    enum broker_name_state (*state_of)(void *context, const char *space, struct rt_bytes name,
                                       uint64_t *idle_since_ms);
    void *context;
    size_t space_number, key_size;  // private from here; zeroed at first
    uint8_t key[BROKER_OWNED_KEY_MAX];
};
// Examines the next few owners, from where the last step stopped. Releases names whose state is
// gone. If a name has state in this cluster but only other clusters have claimed it, claims it for
// its owner. A role that has used half of its capacity also loses older names that have been idle
// for longer than they were in use.
void broker_owner_sweep_continue(struct broker_owner_sweep *sweep, struct broker_service *service);

#endif
