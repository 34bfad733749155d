// Selects the stored versions to compare a given schema with, and compares them. First looks for a
// version with the same hash. If there is none, reads the latest version. Reads all versions
// instead if the strategy covers them all, or if the definition may be a differently written form
// of a stored Avro schema.
#include "broker/catalog/schemas/compatibility.h"
#include "broker/catalog/schemas/schemas_internal.h"

// Returns whether a consumer's schema is checked only against the latest version, as with BACKWARD,
// since a consumer has to read existing messages. With all other strategies, every version is
// checked by the strategy's own rule. Pulsar does the same.
static bool strategy_checks_only_latest(enum broker_schema_strategy strategy) {
    return strategy == BROKER_SCHEMA_BACKWARD || strategy == BROKER_SCHEMA_FORWARD ||
           strategy == BROKER_SCHEMA_FORWARD_ALL || strategy == BROKER_SCHEMA_FULL;
}

static bool compares_with_all_versions(const struct broker_schema_op *op) {
    enum broker_schema_strategy strategy = op->rule.strategy;
    return op->kind == SCHEMA_CHECK ? !strategy_checks_only_latest(strategy)
                                    : broker_schema_is_transitive(strategy);
}

bool schema_is_compared(const struct broker_schema_op *op, size_t at) {
    bool is_latest = at + 1 == op->locator.version_count;
    if (!op->compares)
        return rt_bytes_equal(op->locator.versions[at].hash, RT_BYTES(op->hash, sizeof(op->hash)));
    if (op->kind == SCHEMA_PUT && broker_schema_is_avro(op->wanted.type)) return true;
    if (op->rule.strategy == BROKER_SCHEMA_ALWAYS) return false;
    return is_latest || compares_with_all_versions(op);
}

static bool version_matches_given_schema(const struct broker_schema_op *op,
                                         const struct broker_schema *version) {
    if (op->kind == SCHEMA_PUT) return broker_schema_same(version, &op->wanted);
    return op->kind == SCHEMA_FIND && version->type == op->wanted.type &&
           rt_bytes_equal(version->definition, op->wanted.definition);
}

bool schema_compare(struct broker_schema_op *op, const struct broker_schema *version) {
    bool is_latest = op->at + 1 == op->locator.version_count, all = compares_with_all_versions(op);
    if (version_matches_given_schema(op, version)) {
        schema_end_with_version(op, version->version);
        return true;
    }
    if (!op->compares || op->refusal || !(is_latest || all)) return false;
    enum broker_schema_strategy strategy = op->rule.strategy;
    if (op->kind == SCHEMA_CHECK && !all) strategy = BROKER_SCHEMA_BACKWARD;
    op->refusal = broker_schema_check_compatibility(version, &op->wanted, strategy, !all, &op->why);
    return false;
}

void schema_comparison_finish(struct broker_schema_op *op) {
    bool has_some = op->alive < op->locator.version_count;
    if (op->kind == SCHEMA_FIND || (op->kind == SCHEMA_CHECK && !has_some))
        return schema_end(op, RT_ENOTFOUND);
    if (op->kind == SCHEMA_PUT && !op->rule.updates) {
        op->refusal = rt_why_set(&op->why, RT_EUNSUPPORTED,
                                 "Schema not found and schema auto updating is disabled.");
    }
    if (op->refusal) return schema_end(op, op->refusal);
    if (op->kind == SCHEMA_PUT) return schema_store(op);
    schema_end_with_version(op, has_some
                                    ? op->locator.versions[op->locator.version_count - 1].version
                                    : op->locator.latest.version);
}
