// `geminga tokens`: keys and tokens for authentication, as `pulsar tokens` makes them.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/auth/tokens.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/shared/unknown_word.h"
#include "runtime/config/option_rows.h"
#include "runtime/file.h"
#include "runtime/json/json.h"
#include "runtime/text/base64.h"
#include "runtime/tls/tls_keys.h"

struct tokens_config {
    char *algorithm, *output, *private_output, *public_output;
    char *subject, *expiry, *secret, *private_key, *public_key, *token_file;
    bool base64;
};

#define AT(member) offsetof(struct tokens_config, member)
#define KEY_FORM " A file, or data:;base64,KEY."

#define ALGORITHM                                        \
    TEXT_OPTION("signatureAlgorithm", AT(algorithm), "", \
                "HS256, HS384 or HS512 for secret keys, RS256, RS384 or RS512 for key pairs.")
#define SECRET TEXT_OPTION("secretKey", AT(secret), "", "Secret key." KEY_FORM)
#define TOKEN_FILE TEXT_OPTION("tokenFile", AT(token_file), "", "File with the token. - is stdin.")

static const struct rt_option secret_options[] = {
    ALGORITHM,
    TEXT_OPTION("output", AT(output), "",
                "File for the new secret key. Without it the key goes to stdout."),
    BOOL_OPTION("base64", AT(base64), "false", "Write the key as text, in Base64.")};
static const struct rt_option pair_options[] = {
    TEXT_OPTION("outputPrivateKey", AT(private_output), "", "File for the new private key."),
    TEXT_OPTION("outputPublicKey", AT(public_output), "", "File for the new public key.")};
static const struct rt_option create_options[] = {
    ALGORITHM, SECRET, TEXT_OPTION("privateKey", AT(private_key), "", "Private key." KEY_FORM),
    TEXT_OPTION("subject", AT(subject), "", "Role of the client that will have the token."),
    TEXT_OPTION("expiryTime", AT(expiry), "",
                "Time for which the token is valid, such as 12h, 30d or 1y. Without it the token "
                "does not expire.")};
static const struct rt_option show_options[] = {TOKEN_FILE};
static const struct rt_option validate_options[] = {
    SECRET, TEXT_OPTION("publicKey", AT(public_key), "", "Public key." KEY_FORM), TOKEN_FILE};
static const struct rt_option_table secret_table = OPTION_TABLE("tokens", secret_options),
                                    pair_table = OPTION_TABLE("tokens", pair_options),
                                    create_table = OPTION_TABLE("tokens", create_options),
                                    show_table = OPTION_TABLE("tokens", show_options),
                                    validate_table = OPTION_TABLE("tokens", validate_options);

static const struct cli_alias aliases[] = {{"-a", "--signature-algorithm"},
                                           {"-o", "--output"},
                                           {"-b", "--base64"},
                                           {"-s", "--subject"},
                                           {"-e", "--expiry-time"},
                                           {"-sk", "--secret-key"},
                                           {"-pk", "--private-key"},
                                           {"-f", "--token-file"},
                                           {0}};
static const struct cli_alias validate_aliases[] = {
    {"-sk", "--secret-key"}, {"-pk", "--public-key"}, {"-f", "--token-file"}, {0}};

static const char command_name[] = "tokens";

struct tool {
    struct tokens_config config;
    struct rt_machine *machine;
    const char **rest;
    size_t rest_count;
    struct rt_why why;
};

// KEYS

// Writes only a new file, so that no key is overwritten by accident. `flags`: RT_FILE_SECRET or 0.
static rt_err file_write(struct tool *tool, const char *path, unsigned flags,
                         struct rt_bytes content) {
    struct rt_file *file;
    rt_err err = rt_file_open_now(tool->machine, path, RT_FILE_WRITE | RT_FILE_CREATE | flags,
                                  &file, &tool->why);
    if (err) return err;
    err = rt_file_write_now(file, 0, content);
    if (!err) err = rt_file_sync_now(file);
    rt_file_close_now(file);
    return err ? rt_why_set(&tool->why, err, "%s: %s", path, rt_err_text(err)) : RT_OK;
}

static rt_err secret_key_create(struct tool *tool) {
    const char *algorithm = tool->config.algorithm;
    size_t size = strcmp(algorithm, "HS512") == 0 ? 64 : strcmp(algorithm, "HS384") == 0 ? 48 : 32;
    struct rt_buf key = {0}, text = {0};
    rt_err err = rt_key_random(size, &key);
    if (tool->config.base64) rt_base64_encode(rt_buf_bytes(&key), false, &text);
    struct rt_bytes content = tool->config.base64 ? rt_buf_bytes(&text) : rt_buf_bytes(&key);
    if (!err && tool->config.output[0])
        err = file_write(tool, tool->config.output, RT_FILE_SECRET, content);
    if (!err && !tool->config.output[0]) fwrite(content.data, 1, content.size, stdout);
    rt_buf_fini(&key);
    rt_buf_fini(&text);
    return err;
}

static rt_err key_pair_create(struct tool *tool) {
    struct rt_buf private_key = {0}, public_key = {0};
    const char *private_path = tool->config.private_output,
               *public_path = tool->config.public_output;
    if (!private_path[0] || !public_path[0])
        return rt_why_set(&tool->why, RT_EINVAL,
                          "--output-private-key and --output-public-key are needed");
    rt_err err = rt_key_pair_generate(&private_key, &public_key);
    if (!err) err = file_write(tool, private_path, RT_FILE_SECRET, rt_buf_bytes(&private_key));
    if (!err) err = file_write(tool, public_path, 0, rt_buf_bytes(&public_key));
    rt_buf_fini(&private_key);
    rt_buf_fini(&public_key);
    return err;
}

// TOKENS: HEADER.CLAIMS.SIGNATURE, each in Base64 for URLs without padding

// Returns false if it is not a number with a unit: s, m, h, d, w or y.
static bool expiry_parse(const char *text, uint64_t *seconds) {
    static const struct {
        char name;
        uint64_t seconds;
    } units[] = {{'s', 1}, {'m', 60}, {'h', 3600}, {'d', 86400}, {'w', 604800}, {'y', 31536000}};
    char *end;
    unsigned long long number = strtoull(text, &end, 10);
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (text[0] < '0' || text[0] > '9' || number > 1000000 || end[0] != units[i].name || end[1])
            continue;
        *seconds = number * units[i].seconds;
        return true;
    }
    return false;
}

static rt_err claims_print(struct tool *tool, struct rt_buf *out) {
    const char *expiry = tool->config.expiry;
    uint64_t seconds = 0;
    if (!tool->config.subject[0]) return rt_why_set(&tool->why, RT_EINVAL, "--subject is missing");
    if (expiry[0] && !expiry_parse(expiry, &seconds))
        return rt_why_set(&tool->why, RT_EINVAL,
                          "--expiry-time is a time such as 12h, 30d or 1y, not '%s'", expiry);
    json_t *claims = json_pack("{s:s}", "sub", tool->config.subject);
    uint64_t ends_s = rt_machine_wall_ns(tool->machine) / RT_NS_PER_S + seconds;
    if (expiry[0]) json_object_set_new(claims, "exp", json_integer((json_int_t)ends_s));
    rt_json_print(claims, out);
    json_decref(claims);
    return RT_OK;
}

// Returns 256, 384 or 512, or 0 if the algorithm does not fit the key.
static unsigned algorithm_hash_bits(const char *algorithm, bool is_secret) {
    const char *kind = is_secret ? "HS" : "RS";
    if (!algorithm[0]) return 256;
    if (strncmp(algorithm, kind, 2) != 0) return 0;
    unsigned bits = (unsigned)strtoul(algorithm + 2, NULL, 10);
    return bits == 256 || bits == 384 || bits == 512 ? bits : 0;
}

static rt_err token_create(struct tool *tool) {
    struct rt_buf key = {0}, claims = {0}, head = {0}, token = {0}, signature = {0};
    bool is_secret = tool->config.secret[0] != '\0';
    const char *given = is_secret ? tool->config.secret : tool->config.private_key;
    unsigned bits = algorithm_hash_bits(tool->config.algorithm, is_secret);
    if (!given[0])
        return rt_why_set(&tool->why, RT_EINVAL, "--secret-key or --private-key is missing");
    if (!bits)
        return rt_why_set(&tool->why, RT_EINVAL, "--signature-algorithm does not fit the key");
    rt_err err = claims_print(tool, &claims);
    if (!err) err = broker_key_read(tool->machine, given, &key, &tool->why);
    if (!err && !key.size) err = rt_why_set(&tool->why, RT_EINVAL, "the key is empty");
    rt_buf_print(&head, "{\"alg\":\"%s%u\"}", is_secret ? "HS" : "RS", bits);
    rt_base64_encode_url(rt_buf_bytes(&head), &token);
    rt_buf_print(&token, ".");
    rt_base64_encode_url(rt_buf_bytes(&claims), &token);
    if (!err && rt_key_sign(rt_buf_bytes(&key), is_secret, bits, rt_buf_bytes(&token), &signature))
        err = rt_why_set(&tool->why, RT_EINVAL, "%s is not a private key", given);
    rt_buf_print(&token, ".");
    rt_base64_encode_url(rt_buf_bytes(&signature), &token);
    if (!err) printf("%.*s\n", (int)token.size, (const char *)token.data);
    rt_buf_fini(&key);
    rt_buf_fini(&claims);
    rt_buf_fini(&head);
    rt_buf_fini(&token);
    rt_buf_fini(&signature);
    return err;
}

// Whether the text has three parts, of which the first two are JSON objects in Base64.
static bool has_form_of_token(const char *text) {
    bool is_token = true;
    for (int i = 0; i < 2 && is_token; i++) {
        struct rt_buf part = {0};
        json_t *value = NULL;
        size_t size = strcspn(text, ".");
        is_token = text[size] == '.' && !rt_base64_decode(RT_BYTES(text, size), &part) &&
                   !rt_json_parse(rt_buf_bytes(&part), &value, NULL) && json_is_object(value);
        json_decref(value);
        rt_buf_fini(&part);
        text += size + (text[size] == '.');
    }
    return is_token;
}

// Takes the token from the arguments, a file or stdin, without white space around it.
static rt_err token_read(struct tool *tool, struct rt_buf *token) {
    const char *path = tool->config.token_file;
    if (path[0] && !pulsar_text_read(command_name, path, token)) return RT_EINVAL;
    if (!path[0] && tool->rest_count == 1) rt_buf_append(token, rt_bytes_of(tool->rest[0]));
    while (token->size && token->data[token->size - 1] <= ' ') token->size--;
    if (!token->size) return rt_why_set(&tool->why, RT_EINVAL, "give one token, or --token-file");
    rt_buf_append(token, RT_BYTES("", 1));
    const char *text = (const char *)token->data;
    if (has_form_of_token(text)) return RT_OK;
    if (!path[0] && cli_names_a_file(text))
        return rt_why_set(&tool->why, RT_EINVAL, "%s is a file, not a token: write --token-file %s",
                          text, text);
    return rt_why_set(&tool->why, RT_EINVAL,
                      "this is not a token, which is HEADER.CLAIMS.SIGNATURE in Base64");
}

// Prints the part of the token that begins at `at`, and returns the beginning of the next one.
static const char *token_part_show(const char *at) {
    struct rt_buf text = {0};
    size_t size = strcspn(at, ".");
    RT_IGNORE(rt_base64_decode(RT_BYTES(at, size), &text));  // token_read has checked it
    printf("%.*s\n", (int)text.size, (const char *)text.data);
    rt_buf_fini(&text);
    return at + size + (at[size] == '.');
}

static rt_err token_show(struct tool *tool) {
    struct rt_buf token = {0};
    rt_err err = token_read(tool, &token);
    if (!err) {
        const char *claims = token_part_show((const char *)token.data);
        puts("---");
        token_part_show(claims);
    }
    rt_buf_fini(&token);
    return err;
}

static rt_err token_validate(struct tool *tool) {
    struct rt_buf token = {0};
    struct rt_arena arena = {0};
    struct broker_identity identity;
    struct broker_tokens tokens = {.role_claim = "sub", .audience_claim = "", .audience = ""};
    rt_err err = token_read(tool, &token);
    if (!err && !tool->config.secret[0] && !tool->config.public_key[0])
        err = rt_why_set(&tool->why, RT_EINVAL, "--secret-key or --public-key is missing");
    if (!err)
        err = broker_tokens_open(&tokens, tool->machine, tool->config.secret,
                                 tool->config.public_key, &tool->why);
    if (!err)
        err = broker_token_check(&tokens, RT_BYTES(token.data, token.size - 1),
                                 rt_machine_wall_ns(tool->machine) / RT_NS_PER_S, &arena, &identity,
                                 &tool->why);
    if (!err) {
        const char *claims = strchr((const char *)token.data, '.');
        token_part_show(claims + 1);
    }
    broker_tokens_close(&tokens);
    rt_arena_fini(&arena);
    rt_buf_fini(&token);
    return err;
}

// COMMANDS

static int tool_run(const struct cli_call *call, rt_err (*run)(struct tool *tool)) {
    char none[] = "";  // of options that the command does not have
    struct tool tool = {
        .config = {none, none, none, none, none, none, none, none, none, none, false},
        .rest = rt_alloc_zero((size_t)call->argc + 1, sizeof(char *))};
    int status = pulsar_config_load(call, command_name, &tool.config, tool.rest, &tool.rest_count);
    if (!status) {
        rt_err err = cli_machine_open(&tool.machine, &tool.why);
        if (!err) {
            err = run(&tool);
            rt_real_close(tool.machine);
        }
        if (err)
            pulsar_complain(command_name, "%s",
                            tool.why.text[0] ? tool.why.text : rt_err_text(err));
        status = err ? CLI_FAILED : CLI_OK;
        rt_config_fini(call->command->options, &tool.config);
    }
    rt_free(tool.rest);
    return status;
}

static int run_create_secret_key(const struct cli_call *call) {
    return tool_run(call, secret_key_create);
}
static int run_create_key_pair(const struct cli_call *call) {
    return tool_run(call, key_pair_create);
}
static int run_create_token(const struct cli_call *call) {
    return tool_run(call, token_create);
}
static int run_show_token(const struct cli_call *call) {
    return tool_run(call, token_show);
}
static int run_validate_token(const struct cli_call *call) {
    return tool_run(call, token_validate);
}

static const struct cli_command secret_command = {
    .name = "create-secret-key",
    .summary = "Make a secret key that signs and checks tokens.",
    .usage = "[--output FILE]",
    .about = "Give the file to brokers as tokenSecretKey=file:///PATH.",
    .options = &secret_table,
    .run = run_create_secret_key};
static const struct cli_command pair_command = {
    .name = "create-key-pair",
    .summary = "Make a private key that signs tokens and a public key that checks them.",
    .usage = "--output-private-key FILE --output-public-key FILE",
    .about = "Give the public key to brokers as tokenPublicKey=file:///PATH.",
    .options = &pair_table,
    .run = run_create_key_pair};
static const struct cli_command create_command = {
    .name = "create",
    .summary = "Make a token for a role.",
    .usage = "--subject ROLE --secret-key FILE|--private-key FILE [--expiry-time TIME]",
    .about = "Prints the token.",
    .options = &create_table,
    .run = run_create_token};
static const struct cli_command show_command = {.name = "show",
                                                .summary =
                                                    "Show the header and the claims of a token.",
                                                .usage = "TOKEN|--token-file FILE",
                                                .about = "Does not check the signature.",
                                                .options = &show_table,
                                                .run = run_show_token};
static const struct cli_command validate_command = {
    .name = "validate",
    .summary = "Check the signature and the time of a token.",
    .usage = "TOKEN|--token-file FILE --secret-key FILE|--public-key FILE",
    .about = "Prints the claims if the token is valid.",
    .options = &validate_table,
    .aliases = validate_aliases,
    .run = run_validate_token};

static const struct cli_command *const parts[] = {&secret_command, &pair_command, &create_command,
                                                  &show_command, &validate_command};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_tokens = {
    .name = command_name,
    .summary = "Make and check keys and tokens for authentication.",
    .usage = "COMMAND [FLAGS]",
    .about = "Takes the commands and flags of 'pulsar tokens'.",
    .parts = parts,
    .part_count = &part_count,
    .aliases = aliases,
};
