# shellcheck shell=bash
# Installs RocksDB and libclang from conda-forge into $prefix, and sets what a build needs. The scripts beside it read it with `source`.

# The version whose headers come with the bindings.
version=11.8.1
mkdir -p "${SIMURGH_ORACLES:-.oracles}"
root=$(cd "${SIMURGH_ORACLES:-.oracles}" && pwd)
prefix="$root/rocksdb-$version"

# With the lock and the kind of stamp that tests/oracles/install uses.
install_rocksdb() (
  stamp="$root/.rocksdb-$version.installed"
  [ ! -e "$stamp" ] || exit 0
  command -v micromamba >/dev/null || { echo "micromamba is needed (for RocksDB)" >&2; exit 1; }
  exec 9>"$root/.lock"
  flock 9
  [ ! -e "$stamp" ] || exit 0
  rm -rf "$prefix"
  micromamba create -q -y -r "$root/conda" -p "$prefix" --override-channels -c conda-forge \
    "rocksdb=$version" libclang=22 9>&- && touch "$stamp"
)

install_rocksdb || { echo "0 passed, 1 failed"; exit 1; }

export ROCKSDB_LIB_DIR="$prefix/lib" LIBCLANG_PATH="$prefix/lib"
# conda-forge's libclang comes without the compiler's own headers, such as stdbool.h.
BINDGEN_EXTRA_CLANG_ARGS="-I$(cc -print-file-name=include)"
export BINDGEN_EXTRA_CLANG_ARGS
