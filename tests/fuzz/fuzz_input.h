/* A cursor for consuming a fuzzer input as a script. */
#ifndef LQ_FUZZ_INPUT_H
#define LQ_FUZZ_INPUT_H

#include <stddef.h>
#include <stdint.h>

struct input {
    const uint8_t *at;
    size_t left;
};

/* Consumes and returns the next byte, or returns 0 at the end of the input. */
static inline uint8_t take(struct input *input)
{
    if (input->left == 0) {
        return 0;
    }
    input->left--;
    return *input->at++;
}

/* Consumes up to `n` bytes and stores the count in `ret_len`. Returns a pointer into the input. */
static inline const uint8_t *take_bytes(struct input *input, size_t n, size_t *ret_len)
{
    const uint8_t *bytes = input->at;
    *ret_len = n < input->left ? n : input->left;
    input->at += *ret_len;
    input->left -= *ret_len;
    return bytes;
}

#endif
