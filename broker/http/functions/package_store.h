// The folder of packages, in the layout of Pulsar's FileSystemPackagesStorage:
//
//     STORAGE_PATH/function/tenant/namespace/name/version/data    the archive
//     STORAGE_PATH/function/tenant/namespace/name/version/meta    package_metadata.h
//     STORAGE_PATH/.scratch/SECONDS-RANDOM-BROKER                 an upload or deletion under way
//     STORAGE_PATH/function/tenant/namespace/name/@RANDOM         an upload's anchor; empty
//
// A version exists if it has `meta`. Apache's brokers leave empty folders behind, which count as
// missing. All functions that end in _now block, and run on any thread.
#ifndef GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_STORE_H
#define GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_STORE_H

#include "runtime/arena.h"
#include "runtime/file.h"

enum { PACKAGE_TYPES = 3 };
extern const char *const package_types[PACKAGE_TYPES];

// The state of one operation. It begins zeroed except for the first four fields.
struct package_access {
    struct rt_machine *machine;
    const char *root;
    const char *broker;  // the broker's id
    const char *path;    // of a version, a package or a namespace, below the root; checked names
    struct rt_buf data;  // the next bytes of the archive, or listed names with a NUL after each
    struct rt_buf metadata;  // in the stored form
    uint64_t offset, size;   // in the archive
    struct rt_why why;       // may be empty after an error
    // Private
    struct rt_file *file;
    const char *scratch;  // NULL: the operation has nothing in .scratch
    const char *anchor;   // NULL: it has none
    struct rt_arena arena;
};

typedef rt_err package_job(struct package_access *access);

// Creates the root. Removes what this broker has left in .scratch, and what is older than a day.
rt_err package_store_open_now(struct package_access *access);
// Runs one of the jobs below. RT_ENOTFOUND means that the version is missing while the root exists.
rt_err package_job_run_now(struct package_access *access, package_job *job);
// Closes the archive and removes an unfinished upload. Every transfer ends with this job.
rt_err package_release_now(struct package_access *access);
void package_access_fini(struct package_access *access);

rt_err package_metadata_read_now(struct package_access *access);
rt_err package_metadata_replace_now(struct package_access *access);
rt_err package_delete_now(struct package_access *access);
// Deletes all packages of a namespace. For this job `path` is TENANT/NAMESPACE, without a type.
rt_err package_owner_delete_now(struct package_access *access);
rt_err package_versions_list_now(struct package_access *access);
rt_err package_names_list_now(struct package_access *access);

// The jobs of an upload. Begin and commit return RT_EEXIST if the version exists. Write empties
// `data`. Prepare writes the rest and `metadata`, and creates the anchor. The version is durable
// when commit returns. Commit fails with RT_ENOTFOUND if the anchor was deleted with the
// namespace's packages.
rt_err package_upload_begin_now(struct package_access *access);
rt_err package_upload_write_now(struct package_access *access);
rt_err package_upload_prepare_now(struct package_access *access);
rt_err package_upload_commit_now(struct package_access *access);
// The first job of a download sets `size`. Reading replaces `data` and advances `offset`.
rt_err package_download_begin_now(struct package_access *access);
rt_err package_download_read_now(struct package_access *access);

#endif
