// The place that an offloaded ledger's record names, and the routes (ways of access) to its
// objects.
//
// Settings change while ledgers stay. The objects may have moved along with the endpoint or folder,
// as Pulsar assumes, or still be where they were written. So there are several routes. Only a route
// to the recorded place can prove that an object does not exist.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_ROUTES_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_ROUTES_H

#include "broker/storage/offload/storage.h"

enum { OFFLOAD_ROUTES_MAX = 4 };

struct offload_route {
    struct object_store *store;  // NULL: it cannot be opened
    rt_err err;                  // why not
    struct rt_why why;
    bool is_recorded;    // leads to the place in the record
    bool has_folder_id;  // so Pulsar has not written the ledger
    bool is_restricted;  // lacks credentials, because the operator has not listed something
};

struct offload_routes {
    struct offload_route items[OFFLOAD_ROUTES_MAX];
    unsigned count;  // at least 1; the first one leads to the recorded place
};

// `settings` are those of the topic; NULL: broker.conf.
void offload_routes_find(struct offload_storage *storage, const struct offload_settings *settings,
                         const struct proto_ml_offload_driver *place,
                         struct offload_routes *routes);

// Returns the place for the record of a new attempt. `folder_id`: see identities.h.
struct proto_ml_offload_driver offload_place_build(const struct offload_storage *storage,
                                                   const struct offload_settings *settings,
                                                   const char *folder_id, struct rt_arena *arena);
// Whether the place is a folder, which needs no credentials, or a store of the brokers' settings.
bool offload_place_is_brokers(const struct offload_storage *storage,
                              const struct proto_ml_offload_driver *place);
// A BORROWED ledger was restored from the objects of another installation. It has a new id, so its
// place records the old id, which the object keys have. Its objects are deleted only after an
// adoption (custody.h).
void offload_place_borrow(struct proto_ml_offload_driver *place, const char *instance,
                          int64_t ledger, struct rt_arena *arena);
struct rt_bytes offload_place_lender(const struct proto_ml_offload_driver *place);  // or empty
// Returns the id that the keys of the ledger's objects have.
int64_t offload_ledger_id(const struct proto_ml_ledger *ledger);
// Returns the ledger whose objects have this uid, whatever its id; NULL: none.
const struct proto_ml_ledger *offload_attempt_find(const struct proto_ml_info *info,
                                                   int64_t uid_msb, int64_t uid_lsb);
// Whether a page may have borrowed ledgers, whose objects have other ids than the rows.
struct broker_page;
bool offload_page_borrows(const struct broker_page *page);

// Whether the record has a ledger that was written to the settings' folder before that folder had
// an id.
bool offload_folder_is_inherited(const struct offload_settings *settings,
                                 const struct proto_ml_info *info);

#endif
