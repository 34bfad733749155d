// Many small records of a namespace, which a listener follows and changes. They are the children of
// BROKER_FOLDERS_PATH/TENANT/NAMESPACE. They belong to one cluster, and are deleted with their
// namespace. Nothing here checks a permission, or that the namespace exists.
//
// Loop: the service's. No callback runs within a function of this header.
#ifndef GEMINGA_BROKER_SERVICE_DOCUMENTS_FOLDER_H
#define GEMINGA_BROKER_SERVICE_DOCUMENTS_FOLDER_H

#include "broker/service/service.h"

#define BROKER_FOLDERS_PATH "/admin/listener-records"

struct broker_folder;

// FOLLOWING

struct broker_folder_record {
    struct rt_bytes key, data;
    int32_t version;
    bool exists;
    // The key's previous record was ephemeral, and belonged to an earlier metadata session of this
    // loop.
    bool was_lost;
};

struct broker_folder_events {
    // Called when a record is new, has changed or is gone. The states of one key come in their
    // order, but some may be skipped. Different keys come in any order.
    void (*changed)(void *context, const struct broker_folder_record *record);
    // Called when the syncs up to this ticket are complete.
    void (*synced)(void *context, uint64_t ticket);
};

// Follows the records whose keys begin with `prefix`. The prefix and the events are static.
struct broker_folder *broker_folder_open(struct broker_service *service, struct rt_bytes space,
                                         const char *prefix,
                                         const struct broker_folder_events *events, void *context);
// No callback runs afterwards, not even for a pending write. Must be called before the service
// closes.
void broker_folder_close(struct broker_folder *self);
// Asks for every change that was committed before this call, and returns a ticket above 0. The sync
// waits while the metadata service is unreachable.
uint64_t broker_folder_sync(struct broker_folder *self);
// Whether another broker, which could change the records, may be registered. First loop only.
bool broker_folder_is_shared(const struct broker_folder *self);

// CHANGING

enum broker_folder_verb {
    BROKER_FOLDER_CREATE,
    BROKER_FOLDER_CREATE_EPHEMERAL,
    BROKER_FOLDER_REPLACE,
    BROKER_FOLDER_DELETE,
    BROKER_FOLDER_CHECK  // The record has to exist.
};
enum { BROKER_FOLDER_ANY_VERSION = -1 };

struct broker_folder_edit {
    enum broker_folder_verb verb;
    struct rt_bytes key, data;
    int32_t version;
};

struct broker_folder_write {
    const struct broker_folder_edit *edits;  // borrowed until `done`, or until the folder is closed
    size_t count;
    // With RT_OK, `changed` has reported the edits. RT_EAGAIN means that a record was not as
    // expected, or the connection broke; a sync shows whether the edits were made. After other
    // errors they were not made.
    void (*done)(struct broker_folder_write *write, rt_err err);
};
// Makes all edits or none, with one round trip. Returns false and does nothing if the metadata
// service is unreachable, so that no edit is made long after its caller has given up.
bool broker_folder_write_start(struct broker_folder *self, struct broker_folder_write *write);

// THE NAMESPACES THAT HAVE A FOLDER

struct broker_folder_list {
    void (*found)(struct broker_folder_list *list, struct rt_bytes space);
    // After an error some namespaces may be missing.
    void (*done)(struct broker_folder_list *list, rt_err err);
    struct folder_search *search;  // private; NULL: the list is not under way
};
void broker_folder_list_start(struct broker_folder_list *list, struct broker_service *service);
void broker_folder_list_abandon(struct broker_folder_list *list);  // not from `found`

// DELETING A NAMESPACE'S RECORDS

struct broker_folder_erasing {
    char *const *paths;  // borrowed; they are deleted from the last to the first, many at a time
    size_t count;        // above 0
    // Fails with RT_ETIMEDOUT if the metadata service did not reply, and with RT_ECANCELED if the
    // broker is stopping.
    void (*done)(struct broker_folder_erasing *erasing, rt_err err);
};
void broker_folder_erase(struct broker_folder_erasing *erasing, struct broker_service *service);

#endif
