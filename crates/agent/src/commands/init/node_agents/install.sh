#!/bin/sh
# Installs the node agent in this directory as the tidegate service. If a check fails, it changes nothing.
# Usage: sudo sh install.sh [LOG_DIRECTORY]
set -eu
umask 027
PATH=$PATH:/usr/sbin:/sbin
here=$(realpath -- "$(dirname -- "$0")")
etc=/etc/tidegate
installed=$etc/tidegate.toml
files="node-token node-agents.crt tidegate.toml"
first_line=$(head -n 1 "$here/tidegate.toml")

fail() {
  printf '%s\n' "$@" "Nothing was changed." >&2
  exit 1
}

is_own() {
  [ -f "$installed" ] && [ "$(head -n 1 "$installed")" = "$first_line" ]
}

# Prints the installed configuration without comments and spaces.
installed_settings() {
  sed 's/#.*//' "$installed" | tr -d '[:space:]'
}

# with_logs FILE: prints a configuration, with $logs as its first path.
with_logs() {
  LOGS=$logs awk '/^path = / && !paths++ { $0 = "path = \"" ENVIRON["LOGS"] "\"" } { print }' "$1"
}

# check_machine [LOG_DIRECTORY]
check_machine() {
  [ "$(id -u)" = 0 ] || fail "Run this script with sudo."
  { command -v tidegate && id tidegate && systemctl cat tidegate; } >/dev/null 2>&1 ||
    fail "The tidegate service is not installed. Follow Install in the manual: docs/install.md in the repository."
  if [ ! -e "$installed" ] || is_own; then
    return
  fi
  case $(installed_settings) in
  'state_dir="/var/lib/tidegate"[[source]]type="host"[[integration]]name="console"sink="console"') ;;
  *type=?agents*)
    logs=LOG_DIRECTORY
    # A path that the caller has named must be right.
    if [ $# -gt 0 ] || [ -n "$(newest /var/log/kurrentdb /var/log/eventstore)" ]; then
      find_logs "$@"
    fi
    fail "This machine runs the central agent, so it needs no node agent. Add these sources to $installed," \
      "in place of any other host source, and allow the user tidegate to read the logs:" "" \
      "$(with_logs "$here/tidegate.toml" | sed -n '/^\[\[integration/q; /^\[\[source/,$p')" "" \
      "Then delete ${first_line#*agent of } from \`nodes\` of the source \`agents\`, and run: sudo systemctl reload tidegate"
    ;;
  *)
    fail "$installed is neither the package's default nor that of this node. Check that this is the right machine." \
      "If you no longer need the monitoring in that file, move it away and run this script again."
    ;;
  esac
}

# newest DIRECTORY...: prints the one with the newest log file.
newest() {
  find -H "$@" -type f -name 'log*.json' -printf '%T@ %H\n' 2>/dev/null | sort -n | tail -n 1 | cut -d ' ' -f 2-
}

# last_change DIRECTORY: prints the time of its newest log file, or 0.
last_change() {
  { echo 0 && find -H "$1" -type f -name 'log*.json' -printf '%Ts\n' 2>/dev/null; } | sort -n | tail -n 1
}

# has_moved DIRECTORY: checks whether the server has left this default directory for the other, as it can in an upgrade.
has_moved() {
  case $1 in /var/log/kurrentdb | /var/log/eventstore) ;; *) return 1 ;; esac
  [ "$(newest /var/log/kurrentdb /var/log/eventstore)" != "$1" ] || return 1
  # The other directory may belong to a second server. A running one logs its statistics every 30 s.
  changed=$(last_change "$1")
  wait=$((changed + 40 - $(date +%s)))
  if [ "$wait" -gt 0 ] && [ "$wait" -le 40 ]; then
    echo "Waiting $wait s to see whether the server still logs to $1."
    sleep "$wait"
  fi
  [ "$(last_change "$1")" = "$changed" ]
}

# find_logs [LOG_DIRECTORY]: sets $logs.
find_logs() {
  logs=${1:-}
  if [ -z "$logs" ] && is_own; then
    logs=$(sed -n '/^path = /{s/^path = "\([^"]*\)".*/\1/p;q;}' "$installed")
    if has_moved "${logs%/}"; then
      logs=""
    fi
  fi
  logs=${logs:-$(newest /var/log/kurrentdb /var/log/eventstore)}
  [ -n "$(newest "$logs")" ] ||
    fail "Found no log file in ${logs:-/var/log/kurrentdb or /var/log/eventstore}." \
      "Name the server's log directory: sudo sh $0 LOG_DIRECTORY"
  logs=$(realpath --no-symlinks -- "$logs")
  case $logs in
  *[\"\'\\*?[:cntrl:][]*) fail "The path $logs has a quote, a backslash or a wildcard. Name a link to it instead." ;;
  esac
}

# Runs a command as the service would, with $groups.
as_service() {
  setpriv --reuid "$(id -u tidegate)" --regid "$(id -g tidegate)" --groups "$groups" "$@"
}

can_read_logs() {
  # shellcheck disable=SC2016 # the inner shell expands it
  find -H "$logs" -type f -name 'log*.json' -printf '%h\0%p\0' |
    as_service xargs -0 sh -c 'for path; do [ -r "$path" ] || exit 1; done' sh "$logs"
}

# Prints the commands that give the service access to the logs.
access_commands() {
  echo "  sudo setfacl -R -m u:tidegate:rX,d:u:tidegate:rX '$logs'"
  parent=$logs
  while parent=${parent%/*} && [ -n "$parent" ]; do
    [ -n "$(find -H "$parent" -maxdepth 0 -perm -o=x)" ] || echo "  sudo setfacl -m u:tidegate:x '$parent'"
  done
}

# Sets $groups, and $new_group if the service needs another one. That is never root, or the group of a person.
choose_groups() {
  groups=$(id -G tidegate | tr ' ' ,)
  new_group=""
  if can_read_logs; then
    return
  fi
  owner=$(stat -L -c %g "$logs")
  groups=$groups,$owner
  new_group=$(getent group "$owner" | cut -d : -f 1)
  if [ "$owner" = 0 ] || [ "$owner" -ge 1000 ] || [ -z "$new_group" ] || ! can_read_logs; then
    fail "The user tidegate cannot read the logs. Allow that, and run this script again:" "$(access_commands)"
  fi
}

# Writes the new files to $work. The node's own configuration keeps its edits, and the other files that it names.
prepare() {
  if is_own; then
    find "$etc/" -mindepth 1 -maxdepth 1 -exec cp -RLp -t "$work" {} +
  else
    install -m 0640 "$here/tidegate.toml" "$work"
  fi
  [ ! -f "$here/node-token" ] || install -m 0640 -g tidegate "$here/node-token" "$work"
  [ -f "$work/node-token" ] || fail "$here/node-token is missing. Copy this directory from the central machine again."
  install -m 0640 -g tidegate "$here/node-agents.crt" "$work"
  with_logs "$work/tidegate.toml" | URLS=$(grep '^urls = ' "$here/tidegate.toml") awk '
    /^urls = / && !urls++ { $0 = ENVIRON["URLS"] }
    { print }' >"$work/new.toml"
  install -m 0640 -g tidegate "$work/new.toml" "$work/tidegate.toml"
  chgrp tidegate "$work"
  chmod 0750 "$work"
}

# Prints the variables of the service, one in each line. A later one replaces an earlier one.
service_variables() {
  systemctl show-environment | sed "s/=\$'\(.*\)'\$/=\1/"
  systemctl show tidegate --property Environment | sed 's/^Environment=//' | xargs -r printf '%s\n'
  systemctl show tidegate --property EnvironmentFiles | sed 's/^EnvironmentFiles=//; s/ (ignore_errors=.*//' |
    while IFS= read -r file; do
      # A file can lack its last line break.
      [ ! -f "$file" ] || { tr -d '\r' <"$file" && echo; } | sed -E "s/^[[:space:]]+//; s/[[:space:]]+\$//; s/=[\"'](.*)[\"']\$/=\\1/"
    done
}

# Replaces the proxy and CA settings of the caller's shell by those of the service.
use_service_network() {
  names="https_proxy http_proxy all_proxy no_proxy HTTPS_PROXY HTTP_PROXY ALL_PROXY NO_PROXY SSL_CERT_FILE SSL_CERT_DIR"
  variables=$(service_variables 2>/dev/null)
  for name in $names; do
    unset "$name"
    value=$(printf '%s\n' "$variables" | sed -n "s/^$name=//p" | tail -n 1)
    [ -z "$value" ] || export "$name=$value"
  done
}

probe() {
  if report=$(use_service_network && as_service tidegate check --probe --config "$work/tidegate.toml" 2>&1); then
    # The summary before this line is about the temporary copy.
    printf '%s\n' "${report#*Use --verbose*.?}"
  else
    fail "${report#*Use --verbose*.?}" "Fix the failure above, and run this script again."
  fi
}

apply() {
  { [ -d $etc ] || install -d -m 0750 -g tidegate $etc; } || return
  for file in $files; do
    install -m 0640 -o root -g tidegate "$work/$file" "$etc/$file" || return
  done
  { [ -z "$new_group" ] || usermod -a -G "$new_group" tidegate; } && systemctl restart tidegate && systemctl --quiet enable tidegate
}

# Restores as much as it can.
undo() {
  set +e
  for file in $files; do
    rm -f "$etc/$file"
    [ ! -e "$work/$file.old" ] || cp -p "$work/$file.old" "$etc/$file"
  done
  [ -z "$new_group" ] || gpasswd -d tidegate "$new_group" >/dev/null
  [ ! -e "$installed" ] || systemctl restart tidegate
}

check_machine "$@"
find_logs "$@"
# The service may be unable to enter the caller's directory, or that in TMPDIR.
cd /
work=$(mktemp -d -p /tmp)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
choose_groups
prepare
probe
for file in $files; do
  [ ! -e "$etc/$file" ] || cp -p "$etc/$file" "$work/$file.old"
done
if ! apply; then
  undo
  fail "The node agent could not be installed or started. For the service's log, run: sudo journalctl -u tidegate"
fi
rm -f "$here/node-token"
[ -z "$new_group" ] || echo "Added the user tidegate to the group $new_group, so that it can read the logs."
echo "The node agent is running. It forwards new lines in $logs, and the load, memory and disks of this machine."
