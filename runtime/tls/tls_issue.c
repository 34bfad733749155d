#include "runtime/tls/tls_issue.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "runtime/text/comma_list.h"

enum { SERIAL_BITS = 127, NAME_SIZE = 256, CLOCK_SKEW_S = 24 * 3600 };

// PEM

static void bio_contents_append(BIO *pem, struct rt_buf *out) {
    char *data = NULL;
    long size = BIO_get_mem_data(pem, &data);
    rt_buf_append(out, RT_BYTES(data, (size_t)size));
}

// The empty password keeps OpenSSL from asking at the terminal.
static EVP_PKEY *key_read(struct rt_bytes text) {
    char password[] = "";
    BIO *pem = text.size ? BIO_new_mem_buf(text.data, (int)text.size) : NULL;
    EVP_PKEY *key = pem ? PEM_read_bio_PrivateKey(pem, NULL, NULL, password) : NULL;
    BIO_free(pem);
    return key;
}

static X509 *certificate_read(struct rt_bytes text) {
    BIO *pem = text.size ? BIO_new_mem_buf(text.data, (int)text.size) : NULL;
    X509 *certificate = pem ? PEM_read_bio_X509(pem, NULL, NULL, NULL) : NULL;
    BIO_free(pem);
    return certificate;
}

rt_err rt_certificate_key_generate(struct rt_buf *key, struct rt_why *why) {
    EVP_PKEY *made = EVP_EC_gen("P-256");
    BIO *pem = BIO_new(BIO_s_mem());
    bool is_made = made && pem && PEM_write_bio_PrivateKey(pem, made, NULL, NULL, 0, NULL, NULL);
    if (is_made) bio_contents_append(pem, key);
    BIO_free(pem);
    EVP_PKEY_free(made);
    return is_made ? RT_OK : rt_why_set(why, RT_EIO, "OpenSSL cannot make a key");
}

// FIELDS

static bool subject_set(X509 *made, const struct rt_certificate_order *order, EVP_PKEY *key) {
    BIGNUM *serial = BN_new();
    bool is_set = serial && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                  BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(made)) &&
                  X509_set_version(made, X509_VERSION_3) && X509_set_pubkey(made, key) &&
                  X509_gmtime_adj(X509_getm_notBefore(made), -CLOCK_SKEW_S) &&
                  X509_time_adj_ex(X509_getm_notAfter(made), (int)order->days, 0, NULL) &&
                  X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_UTF8,
                                             (const unsigned char *)order->subject, -1, -1, 0);
    BN_free(serial);
    return is_set;
}

static bool extension_add(X509 *made, X509 *issuer, int nid, const char *value) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, made, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool is_added = extension && X509_add_ext(made, extension, -1);
    X509_EXTENSION_free(extension);
    return is_added;
}

static bool name_add(GENERAL_NAMES *names, struct rt_bytes given) {
    char text[NAME_SIZE];
    snprintf(text, sizeof(text), "%.*s", (int)given.size, (const char *)given.data);
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_IPADD, text, 0);
    if (!name) name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_DNS, text, 0);
    bool is_known = false;
    for (int i = 0; name && i < sk_GENERAL_NAME_num(names); i++)
        is_known |= GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0;
    if (name && !is_known && sk_GENERAL_NAME_push(names, name) > 0) return true;
    GENERAL_NAME_free(name);
    return is_known;
}

static bool names_add(X509 *made, const X509 *former, const char *list) {
    GENERAL_NAMES *names =
        former ? X509_get_ext_d2i(former, NID_subject_alt_name, NULL, NULL) : NULL;
    if (!names) names = GENERAL_NAMES_new();
    bool is_added = names != NULL;
    for (struct rt_bytes name = {}; is_added && (name = rt_comma_list_next(&list)).size;)
        is_added = name_add(names, name);
    is_added = is_added && X509_add1_ext_i2d(made, NID_subject_alt_name, names, 0, 0) == 1;
    GENERAL_NAMES_free(names);
    return is_added;
}

// ISSUING

struct parts {
    X509 *made, *issuer, *former;
    EVP_PKEY *key, *issuer_key;
};

static bool ca_certificate_sign(const struct parts *parts) {
    X509 *made = parts->made;
    return X509_set_issuer_name(made, X509_get_subject_name(made)) &&
           extension_add(made, made, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           extension_add(made, made, NID_key_usage, "critical,keyCertSign,cRLSign") &&
           extension_add(made, made, NID_subject_key_identifier, "hash") &&
           X509_sign(made, parts->key, EVP_sha256());
}

static bool leaf_certificate_sign(const struct parts *parts,
                                  const struct rt_certificate_order *order) {
    X509 *made = parts->made, *issuer = parts->issuer;
    return X509_set_issuer_name(made, X509_get_subject_name(issuer)) &&
           extension_add(made, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           extension_add(made, issuer, NID_key_usage, "critical,digitalSignature") &&
           extension_add(made, issuer, NID_ext_key_usage,
                         order->is_client_too ? "serverAuth,clientAuth" : "serverAuth") &&
           extension_add(made, issuer, NID_subject_key_identifier, "hash") &&
           extension_add(made, issuer, NID_authority_key_identifier, "keyid") &&
           names_add(made, parts->former, order->names) &&
           X509_sign(made, parts->issuer_key, EVP_sha256());
}

// Returns why the certificate cannot be made, or NULL if it can.
static const char *issue_refusal_reason(const struct parts *parts,
                                        const struct rt_certificate_order *order) {
    if (!parts->key) return "its key is not PEM without a password";
    if (!order->issuer.size) return NULL;
    if (!parts->issuer || !parts->issuer_key ||
        !X509_check_private_key(parts->issuer, parts->issuer_key))
        return "certificate and key of the authority are not PEM, or do not belong together";
    if (X509_cmp_current_time(X509_get0_notAfter(parts->issuer)) <= 0)
        return "the authority has expired";
    if (order->former.size &&
        (!parts->former || X509_verify(parts->former, X509_get0_pubkey(parts->issuer)) != 1))
        return "the present certificate is not one of this authority";
    return NULL;
}

rt_err rt_certificate_issue(const struct rt_certificate_order *order, struct rt_buf *certificate,
                            struct rt_why *why) {
    const struct parts parts = {X509_new(), certificate_read(order->issuer),
                                certificate_read(order->former), key_read(order->key),
                                key_read(order->issuer_key)};
    BIO *pem = BIO_new(BIO_s_mem());
    const char *fault = issue_refusal_reason(&parts, order);
    bool is_made =
        !fault && parts.made && pem && subject_set(parts.made, order, parts.key) &&
        (parts.issuer ? leaf_certificate_sign(&parts, order) : ca_certificate_sign(&parts)) &&
        PEM_write_bio_X509(pem, parts.made);
    if (is_made) bio_contents_append(pem, certificate);
    BIO_free(pem);
    X509_free(parts.made);
    X509_free(parts.issuer);
    X509_free(parts.former);
    EVP_PKEY_free(parts.key);
    EVP_PKEY_free(parts.issuer_key);
    ERR_clear_error();
    return is_made ? RT_OK
                   : rt_why_set(why, RT_EINVAL, "%s", fault ? fault : "OpenSSL cannot make it");
}
