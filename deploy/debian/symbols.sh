#!/bin/bash
# Prints deb-symbols(5) for the libraries as they are installed: a function of LOQUET_0.2 needs version 0.2 of the package.
set -euo pipefail

for library in debian/libloquet0/usr/lib/*/lib*.so.0; do
    echo "${library##*/} libloquet0 #MINVER#"
    echo '* Build-Depends-Package: libloquet-dev'
    nm --dynamic --defined-only "$library" | sed -n 's/.* A LOQUET_\([0-9.]*\).*/ (symver)LOQUET_\1 \1/p'
done
