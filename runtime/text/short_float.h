// Floats for people: 0.1f is printed as 0.1 after widening, and not as 0.100000001490116. Pure.
#ifndef GEMINGA_RUNTIME_TEXT_SHORT_FLOAT_H
#define GEMINGA_RUNTIME_TEXT_SHORT_FLOAT_H

#include <float.h>
#include <stdio.h>
#include <stdlib.h>

// Returns the double with the fewest decimal digits that stands for the same float.
static inline double rt_short_float(float value) {
    char text[32];
    for (int digits = FLT_DIG; digits <= FLT_DECIMAL_DIG; digits++) {
        (void)snprintf(text, sizeof(text), "%.*g", digits, (double)value);
        if (strtof(text, NULL) == value) return strtod(text, NULL);
    }
    return (double)value;
}

#endif
