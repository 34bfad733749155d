#include "bookie/server/journal/view.h"

#include "bookie/server/journal/recover.h"

struct found {
    struct journal_segment *segment;
    bool is_valid;
};

struct view_state {
    struct bookie_journal journal;  // only the members that the reader needs
    struct found *items;            // ascending by number
    size_t count;
    bool salvages;
};

// SEGMENTS

static rt_err header_read_now(const struct view_state *view_state, struct found *item,
                              struct rt_why *why) {
    struct journal_segment *segment = item->segment;
    struct journal_header header = {0};
    struct rt_file *file;
    uint8_t bytes[JOURNAL_BATCH_HEADER_SIZE];
    size_t size = 0;
    rt_err err =
        rt_file_open_now(view_state->journal.machine, segment->path, RT_FILE_READ, &file, why);
    if (err) return err;
    err = rt_file_read_now(file, 0, bytes, sizeof(bytes), &size);
    item->is_valid = !err && !bookie_journal_header_decode(RT_BYTES(bytes, size), &header) &&
                     header.number == segment->header.number;
    if (item->is_valid) {
        segment->header = header;
        segment->seed = bookie_journal_seed(&header);
    } else if (view_state->salvages) {
        err = rt_file_read_now(file, JOURNAL_PAGE, bytes, sizeof(bytes), &size);
        if (!err && size == sizeof(bytes)) segment->seed = bookie_journal_seed_of_batch(bytes);
        err = RT_OK;
    }
    rt_file_close_now(file);
    if (err) return rt_why_set(why, err, "cannot read %s: %s", segment->path, rt_err_text(err));
    return RT_OK;
}

static void view_state_fini(struct view_state *view_state) {
    for (size_t i = 0; i < view_state->count; i++)
        bookie_journal_segment_free(view_state->items[i].segment);
    rt_free(view_state->items);
    rt_free(view_state->journal.directory);
}

// The listing is sorted by name, which is also the order of the numbers.
static rt_err view_state_init_now(struct view_state *view_state, struct rt_machine *machine,
                                  const char *directory, bool salvages, struct rt_why *why) {
    struct rt_dir_listing listing;
    *view_state = (struct view_state){
        .journal = {.machine = machine, .directory = rt_strdup(directory)}, .salvages = salvages};
    rt_err err = rt_dir_list_now(machine, directory, &listing, why);
    if (err) return err == RT_ENOTFOUND && salvages ? RT_OK : err;
    view_state->items = rt_alloc_zero(listing.count + 1, sizeof(*view_state->items));
    for (size_t i = 0; i < listing.count && !err; i++) {
        struct journal_header header = {0};
        if (bookie_journal_name_parse(listing.entries[i].name, &header.number) !=
            JOURNAL_NAME_SEGMENT)
            continue;
        struct found *item = &view_state->items[view_state->count++];
        item->segment = bookie_journal_segment_new(&view_state->journal, &header);
        item->segment->size = listing.entries[i].size;
        err = header_read_now(view_state, item, why);
    }
    rt_dir_listing_fini(&listing);
    return err;
}

// Returns the end of the segment that the next one names, else the file size.
static uint64_t end_of(const struct view_state *view_state, const struct found *item) {
    uint64_t number = item->segment->header.number, end = item->segment->size;
    for (size_t i = 0; i < view_state->count; i++) {
        const struct bookie_mark *follows = &view_state->items[i].segment->header.follows;
        if (view_state->items[i].is_valid && follows->segment == number && follows->offset)
            end = follows->offset;
    }
    return end;
}

// RECORDS

static rt_err batch_show(struct bookie_journal_view *view, const struct journal_reader *reader,
                         uint64_t offset, struct rt_why *why) {
    const struct journal_batch_header *batch = &reader->batch;
    struct rt_reader r = rt_reader_over(RT_BYTES(reader->bytes, batch->size));
    rt_read_bytes(&r, JOURNAL_BATCH_HEADER_SIZE);
    while (!rt_reader_done(&r)) {
        struct bookie_mark at = {batch->at.segment, offset + batch->size - rt_reader_left(&r)};
        struct rt_bytes record = rt_read_bytes(&r, rt_read_be32(&r));
        assert(!rt_reader_failed(&r));
        rt_err err = view->record(view, record, at, why);
        if (err) return err;
    }
    return RT_OK;
}

static rt_err records_show(const struct view_state *view_state, const struct found *item,
                           uint64_t from, struct bookie_journal_view *view, struct rt_why *why) {
    struct journal_reader reader;
    uint64_t end = end_of(view_state, item);
    rt_err err = bookie_journal_reader_open_now(&reader, &view_state->journal, item->segment, why);
    if (err) return err;
    reader.skips_unreadable = view_state->salvages;
    for (uint64_t offset = JOURNAL_PAGE; offset < end && !err;) {
        err = bookie_journal_reader_batch_now(&reader, offset);
        if (err == RT_ENOTFOUND) {
            err = RT_OK;
            if (!view_state->salvages) break;
            offset += JOURNAL_PAGE;
            continue;
        }
        if (err)
            err = rt_why_set(why, err, "cannot read %s: %s", item->segment->path, rt_err_text(err));
        else if (offset + reader.batch.size > from)
            err = batch_show(view, &reader, offset, why);
        offset += bookie_journal_page_up(reader.batch.size);
    }
    bookie_journal_reader_close_now(&reader);
    return err;
}

static rt_err item_show(const struct view_state *view_state, const struct found *item,
                        struct bookie_mark from, struct bookie_journal_view *view,
                        struct rt_why *why) {
    const struct journal_segment *segment = item->segment;
    const struct bookie_journal_segment_facts facts = {.path = segment->path,
                                                       .is_valid = item->is_valid,
                                                       .number = segment->header.number,
                                                       .owner = segment->header.owner,
                                                       .size = segment->size,
                                                       .follows = segment->header.follows};
    rt_err err = view->segment ? view->segment(view, &facts, why) : RT_OK;
    if (err || !view->record || facts.number < from.segment) return err;
    if (!item->is_valid && !view_state->salvages) return RT_OK;
    return records_show(view_state, item, facts.number == from.segment ? from.offset : 0, view,
                        why);
}

static rt_err items_show(struct rt_machine *machine, const char *directory,
                         const struct bookie_mark *salvaged_from, struct bookie_journal_view *view,
                         struct rt_why *why) {
    struct view_state view_state;
    const struct bookie_mark from = salvaged_from ? *salvaged_from : (struct bookie_mark){0};
    rt_err err = view_state_init_now(&view_state, machine, directory, salvaged_from != NULL, why);
    for (size_t i = 0; i < view_state.count && !err; i++)
        err = item_show(&view_state, &view_state.items[i], from, view, why);
    view_state_fini(&view_state);
    return err;
}

rt_err bookie_journal_view_now(struct rt_machine *machine, const char *directory,
                               struct bookie_journal_view *view, struct rt_why *why) {
    return items_show(machine, directory, NULL, view, why);
}

rt_err bookie_journal_salvage_now(struct rt_machine *machine, const char *directory,
                                  struct bookie_mark from, struct bookie_journal_view *view,
                                  struct rt_why *why) {
    return items_show(machine, directory, &from, view, why);
}

// CHECKING

rt_err bookie_journal_check_now(struct rt_machine *machine, const char *directory,
                                struct bookie_mark from, struct bookie_mark watermark,
                                struct rt_why *why) {
    struct view_state view_state;
    struct bookie_journal journal = {.machine = machine, .from = from, .watermark = watermark};
    rt_err err = view_state_init_now(&view_state, machine, directory, false, why);
    for (size_t i = 0; i < view_state.count; i++) {
        if (view_state.items[i].is_valid) journal.owner = view_state.items[i].segment->header.owner;
    }
    journal.directory = view_state.journal.directory;
    struct journal_recovery recovery = {.journal = &journal};
    if (!err) err = bookie_journal_scan_now(&recovery, why);
    if (!err) err = bookie_journal_judge_now(&recovery, why);
    bookie_journal_recovery_fini(&recovery);
    view_state_fini(&view_state);
    return err;
}

// Follows the segments from the newest one back, until the previous one is missing. A segment
// with a damaged header is taken to follow the next older one.
rt_err bookie_journal_begin_now(struct rt_machine *machine, const char *directory,
                                struct bookie_mark *begin, struct rt_why *why) {
    struct view_state view_state;
    *begin = (struct bookie_mark){0};
    rt_err err = view_state_init_now(&view_state, machine, directory, true, why);
    uint64_t wanted = 0;
    for (size_t i = view_state.count; i > 0 && !err; i--) {
        const struct found *item = &view_state.items[i - 1];
        if (wanted && item->segment->header.number != wanted) continue;
        *begin = (struct bookie_mark){item->segment->header.number, JOURNAL_PAGE};
        wanted = item->segment->header.follows.segment;
        if (!wanted && item->is_valid) break;
    }
    view_state_fini(&view_state);
    return err;
}
