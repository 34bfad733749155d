// Reads what is left of a damaged log. Each batch can be verified by itself, so the entries after a
// hole can be read, too.
#include "meta/server/log/log_internal.h"
#include "meta/server/log/manifest.h"

static rt_err segment_rescue(struct meta_segment_reader *reader, struct meta_log_replay *replay,
                             struct rt_why *why) {
    struct meta_batch_header batch;
    rt_err err;
    while ((err = meta_segment_reader_scan(reader, &batch)) == RT_OK) {
        struct raft_entry entry;
        reader->at -= META_BATCH_HEADER_SIZE;
        reader->batch_end = 0;
        reader->follows = false;
        while (!err && (err = meta_segment_reader_next(reader, &entry)) == RT_OK)
            err = replay->each(replay, &entry, 1, why);
        if (err != RT_ENOTFOUND) return err;
    }
    return err == RT_ENOTFOUND ? RT_OK : err;
}

rt_err meta_log_rescue_now(struct rt_machine *machine, const struct meta_log_options *options,
                           struct meta_log_replay *replay, struct rt_why *why) {
    struct rt_dir_listing listing;
    rt_err err = rt_dir_list_now(machine, options->directory, &listing, why);
    if (err) return err;
    for (size_t i = 0; !err && i < listing.count; i++) {
        struct meta_segment_id id = {.cluster = options->cluster, .node = options->node};
        struct meta_segment_reader reader;
        struct rt_file *file;
        if (!meta_segment_name_parse(listing.entries[i].name, &id.number, &id.salt)) continue;
        char *path = meta_path(options->directory, listing.entries[i].name);
        err = rt_file_open_now(machine, path, RT_FILE_READ, &file, why);
        if (!err) {
            meta_segment_reader_init(&reader, file, meta_segment_seed(&id), 0);
            err = segment_rescue(&reader, replay, why);
            if (err) rt_why_write(why, "cannot replay %s: %s", path, rt_err_text(err));
            meta_segment_reader_fini(&reader);
            rt_file_close_now(file);
        }
        rt_free(path);
    }
    rt_dir_listing_fini(&listing);
    return err;
}
