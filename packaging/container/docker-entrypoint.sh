#!/bin/sh
# The entry point of the drop-in image. Options or a configuration file start the server. Any other command runs as it is.
set -euf

case ${1:--} in
  -* | *.conf) set -- redis-server "$@" ;;
esac
case ${1##*/} in
  redis-server | valkey-server) ;;
  *) exec "$@" ;;
esac

# Redis Stack's image reads this file unasked, and it may have the password.
if [ $# = 1 ] && [ -f /redis-stack.conf ]; then
  set -- "$1" /redis-stack.conf
fi

# The images of Redis Stack and Valkey take further options from these variables.
# shellcheck disable=SC2086
set -- "$@" ${REDIS_ARGS:-} ${VALKEY_EXTRA_FLAGS:-}

# Bitnami's image is set up by variables. Unless the command leads to its mounts, the server would miss their data or password.
for folder in /bitnami /opt/bitnami/redis/mounted-etc /opt/bitnami/valkey/mounted-etc; do
  case "$* ${SIMURGH_DIR:-}" in
    *"$folder"* | *.conf*) continue ;;
  esac
  if [ -d "$folder" ]; then
    echo "Something is mounted at $folder, but this image does not read Bitnami's folders and variables." \
      "Mount the data at /data, and write the settings as options, such as --requirepass." >&2
    exit 1
  fi
done

# Docker's default would let every user of the host read the data.
[ "$(umask)" != 0022 ] || umask 077
[ "$(id -u)" = 0 ] || exec "$@"

as_redis="setpriv --reuid=redis --regid=redis --clear-groups"
if ! $as_redis true 2>/dev/null; then
  echo "The server runs as root, because this container may not change its user. Set the user 999." >&2
  exec "$@"
fi
# A read-only mount cannot change its owner. The server says so if it must write there.
chown -R -h -f redis /data || true
exec $as_redis "$@"
