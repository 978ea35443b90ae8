# Writes the file INPUT to the C file OUTPUT as the NUL-terminated constant lq_openapi.
file(READ ${INPUT} hex HEX)
string(REGEX REPLACE "(..)" "0x\\1," bytes "${hex}")
file(WRITE ${OUTPUT} "extern const char lq_openapi[];\nconst char lq_openapi[] = {${bytes}0};\n")
