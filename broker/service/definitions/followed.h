// Follows one record of the metadata, or the list of its children. Private to this folder.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_DEFINITIONS_FOLLOWED_H
#define GEMINGA_BROKER_SERVICE_DEFINITIONS_FOLLOWED_H

#include "broker/service/service.h"
#include "meta/client/records.h"

struct followed;
// Called in a later turn, and after each change. `op` is NULL if the record does not exist. After
// an error the record is read again. The function may end `followed`.
typedef void followed_fn(void *owner, const struct meta_record_op *op);

struct followed *followed_start(struct broker_service *service, const char *path, bool lists,
                                followed_fn *changed, void *owner);
void followed_refresh(struct followed *self);  // reports the record again
void followed_end(struct followed *self);      // accepts NULL

#endif
