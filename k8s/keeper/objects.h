// Reads what Kubernetes says about a tier: its StatefulSet, pods and claims, as JSON.
//
// The state of a change is in annotations of the StatefulSet:
//   geminga.io/replicas    the wanted number of servers, written by the chart
//   geminga.io/revision    the revision of Helm's release that has written it
//   geminga.io/wanted      NUMBER@REVISION: the desired value of the newest revision that the
//   keeper has seen.
//                          It outlasts `helm rollback`, which restores the two above
//   geminga.io/leaving     the bookie that the keeper drains
//   geminga.io/drained-to  NUMBER@GENERATION: the admission policy allows this number of pods, as
//                          long as the StatefulSet has this generation
//   geminga.io/by-disk     the number of bookies that the use of their disks asks for
//   geminga.io/keeper      what the keeper does now, for people
#ifndef GEMINGA_K8S_KEEPER_OBJECTS_H
#define GEMINGA_K8S_KEEPER_OBJECTS_H

#include <jansson.h>
#include <stdint.h>

#include "k8s/keeper/plan.h"

#define KEEPER_MANAGER "geminga-keeper"  // in managedFields
#define KEEPER_WANTED "geminga.io/wanted"
#define KEEPER_LEAVING "geminga.io/leaving"
#define KEEPER_ALLOWED "geminga.io/drained-to"
#define KEEPER_BY_DISK "geminga.io/by-disk"
#define KEEPER_STATUS "geminga.io/keeper"

enum { KEEPER_NAME_SIZE = 256, KEEPER_SELECTOR_SIZE = 1024, KEEPER_STATUS_SIZE = 512 };

struct keeper_set {
    char name[KEEPER_NAME_SIZE];
    char version[32];  // resourceVersion: a patch with it fails if the object has changed
    int64_t generation;
    char selector[KEEPER_SELECTOR_SIZE];  // "app=pulsar,component=bookie"
    char status[KEEPER_STATUS_SIZE];
    int by_disk;  // KEEPER_NONE
    // The value that KEEPER_WANTED has to have ("": absent), and whether it has another one now.
    char desired[32];
    bool is_desired_value_new;
    // Set if the keeper is not an owner of spec.replicas in Kubernetes' tracking of field owners.
    bool lacks_ownership;
};

// Fills the set, and the numbers of the tier. Returns false if the object is not complete.
bool keeper_set_read(const json_t *object, struct keeper_set *set, struct keeper_tier *tier);
// Mark the servers that have a pod or a claim in the list. Return false if it is not a list.
bool keeper_pods_read(const json_t *list, const struct keeper_set *set, struct keeper_tier *tier);
bool keeper_claims_read(const json_t *list, const struct keeper_set *set, struct keeper_tier *tier);

// The number at the end of "SET-3" or "CLAIM-SET-3"; KEEPER_NONE: it belongs to another set.
int keeper_number_of(const struct keeper_set *set, const char *name);
// The number of a bookie by its id, "POD.SERVICE.NAMESPACE.svc.DOMAIN:PORT" or another name that
// begins with that of its pod. KEEPER_NONE: it belongs to another set or namespace.
int keeper_bookie_number(const struct keeper_set *set, const char *space, const char *id);
// Whether the server line of a metadata server begins with the name of this pod.
bool keeper_has_address(const struct keeper_set *set, int number, const char *line);
// Returns the string at a path of members, as in keeper_text(object, "metadata", "name", NULL); ""
// if there is none.
const char *keeper_text(const json_t *object, ...) __attribute__((sentinel));

#endif
