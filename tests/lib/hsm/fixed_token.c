/* SPDX-License-Identifier: GPL-3.0-or-later
 * The PKCS#11 library REAL without C_CopyObject and C_SetAttributeValue. With DEFAULTS_ONLY, it also refuses to
 * generate a key with CKA_MODIFIABLE false. */
#include <dlfcn.h>

typedef unsigned long ulong;
struct attribute { ulong type; char *value; ulong size; };
struct list { unsigned char version[2]; void *functions[68]; };
enum { COPY = 21, SET = 25, GENERATE_PAIR = 59, MODIFIABLE = 0x170, VALUE_INVALID = 0x13, NOT_SUPPORTED = 0x54 };
static struct list own, *real;

static ulong unsupported(void) { return NOT_SUPPORTED; }

static ulong generate(ulong session, void *mechanism, void *public, ulong public_count, struct attribute *private,
                      ulong count, ulong *public_key, ulong *private_key) {
    __typeof__(generate) *next = real->functions[GENERATE_PAIR];
    for (ulong i = 0; i < count; i++)
        if (DEFAULTS_ONLY && private[i].type == MODIFIABLE && !*private[i].value) return VALUE_INVALID;
    return next(session, mechanism, public, public_count, private, count, public_key, private_key);
}

ulong C_GetFunctionList(struct list **result) {
    ulong (*get)(struct list **) = dlsym(dlopen(REAL, RTLD_NOW), "C_GetFunctionList");
    ulong status = get(&real);
    own = *real;
    own.functions[COPY] = own.functions[SET] = unsupported;
    own.functions[GENERATE_PAIR] = generate;
    *result = &own;
    return status;
}
