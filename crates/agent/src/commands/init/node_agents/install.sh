#!/bin/sh
# Installs the node agent in this directory as the tidegate service. If a check fails, it changes nothing.
# Usage: sudo sh install.sh [LOG_DIRECTORY]
set -eu
umask 027
PATH=$PATH:/usr/sbin:/sbin
here=$(realpath -- "$(dirname -- "$0")")
etc=/etc/tidegate
installed=$etc/tidegate.toml
mount_point=/mnt/kurrentdb-logs
files="node-token node-agents.crt tidegate.toml"
first_line=$(head -n 1 "$here/tidegate.toml")

fail() {
  printf '%s\n' "$@" "Nothing was changed." >&2
  exit 1
}

is_own() {
  [ -f "$installed" ] && [ "$(head -n 1 "$installed")" = "$first_line" ]
}

# Prints the log directory of the installed node agent.
installed_logs() {
  ! is_own || sed -n '/^path = /{s/^path = "\([^"]*\)".*/\1/p;q;}' "$installed"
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
    logs=$(installed_logs)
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

# Sets $groups to those of the service, without $old_groups. Up to version 0.1.7, this script joined the system group of
# the log directory, which can often read the database too. The logs may have moved or changed their group since then.
choose_groups() {
  owners=$(for directory in "$logs" "$(installed_logs)" /var/log/kurrentdb /var/log/eventstore; do
    [ ! -d "$directory" ] || { stat -L -c %g "$directory" && id -g "$(stat -L -c %u "$directory")"; } 2>/dev/null || true
  done)
  groups=$(id -g tidegate)
  old_groups=""
  for group in $(id -G tidegate); do
    [ "$group" != "$(id -g tidegate)" ] || continue
    name=$(awk -F : -v id="$group" '$3 == id && id > 0 && id < 1000 && $4 ~ /(^|,)tidegate(,|$)/ { print $1 }' /etc/group)
    if [ -n "$name" ] && printf '%s\n' "$owners" | grep -qx "$group"; then
      old_groups="${old_groups:+$old_groups }$name"
    else
      groups=$groups,$group
    fi
  done
}

# Prints the first log file or log directory that the service cannot read.
unreadable_log() {
  # shellcheck disable=SC2016 # the inner shell expands it
  find -H "$logs" -xtype f -name 'log*.json' -printf '%h\0%p\0' |
    as_service xargs -0 sh -c 'for path; do [ -r "$path" ] || printf "%s\n" "$path"; done' sh "$logs" | sed -n 1p
}

# quote TEXT: prints it as one shell word.
quote() {
  printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"
}

# rerun [LOG_DIRECTORY]: prints the command that runs this script again.
rerun() {
  printf '  sudo sh %s %s\n' "$(quote "$here/install.sh")" "$(quote "${1:-$logs}")"
}

# refuse LINE...: fails because the logs cannot be granted.
refuse() {
  [ -z "$old_groups" ] ||
    set -- "$@" "Until then, the user tidegate stays in the group $old_groups, which may be able to read the database."
  fail "The user tidegate needs access to the logs in $logs." "$@"
}

# other_file DIRECTORY: prints the first file below it that is not a log. A link gives no access, so it does not count.
other_file() {
  find "$1" -name lost+found -prune -o \( -name '*[[:cntrl:]]*' -o ! -type d ! -type l \
    ! -name 'log*.json' ! -name 'log*.json.*' ! -name '*.log' ! -name '*.log.*' \) -print -quit
}

# New files inherit the ACL regardless of their names, so the directory must hold only logs.
check_contents() {
  other=$(other_file "$real")
  [ -n "$other" ] || return 0
  problem="That directory also holds $other, so an ACL would expose more than the logs."
  if [ -z "$(other_file "${latest%/*}")" ]; then
    refuse "$problem" "Name the subdirectory with the logs:" "$(rerun "${latest%/*}")"
  fi
  refuse "$problem" "Move the other files away, and run this script again. If they belong to the database, move the logs instead:" \
    "  sudo install -d -m 750 $(stat -c '-o %u -g %g' "$latest") $(quote "$spare")" \
    "Set \`Log: $spare\` in the server's configuration, restart the server, and run:" "$(rerun "$spare")"
}

# ancestors PATH: prints the directories above it, except the root.
ancestors() {
  above=$1
  while above=${above%/*} && [ -n "$above" ]; do
    printf '%s\n' "$above"
  done
}

# Prints the real directories on the way to the logs, including those that hold a link. A parent precedes its children.
parents() {
  { printf '%s\n' "$logs" && ancestors "$logs"; } | while IFS= read -r step; do
    step=$(realpath -- "$step")
    printf '%s\n' "$step"
    ancestors "$step"
  done | LC_ALL=C sort -u | grep -vxF -e "$real" -e /
}

# The right to search a parent also opens each file in it that has permissions for other users.
check_parents() {
  while IFS= read -r parent; do
    if [ -z "$parent" ] || as_service test -x "$parent"; then
      continue
    fi
    other=$(find "$parent" -mindepth 1 -maxdepth 1 ! -type l -perm /o=rwx | grep -vxF -e "$real" -e "${way:-$real}" | sed -n 1p)
    [ -n "$other" ] || continue
    entry="$(printf %s "$real" | sed 's/\\/\\134/g; s/ /\\040/g') $mount_point none bind,nofail 0 0"
    refuse "The right to enter $parent would also expose $other." "Mount the logs at another path:" \
      "  sudo mkdir -p -m 755 $mount_point" "  printf '%s\\n' $(quote "$entry") | sudo tee -a /etc/fstab" \
      "  sudo mount $mount_point" "$(rerun $mount_point)"
  done <<END
$way
END
}

# The mode of a new file limits the ACL that it inherits. A umask does not.
check_mode() {
  if getfacl -cpe "${latest%/*}" 2>/dev/null | grep -q '^default:user:tidegate:r' &&
    getfacl -cpe "$latest" 2>/dev/null | grep -q '^user:tidegate:r.*#effective:-'; then
    refuse "The mode $(stat -c %a "$latest") of $latest disables its ACL, and would do so for each new file." \
      "Configure the program that creates or rotates the logs to use mode 640. Then run:" \
      "  sudo chmod g+r $(quote "$latest")" "$(rerun)"
  fi
}

# Prints the entries for the group and for other users that new files inherit. They replace the server's umask, so they
# follow the newest log file.
inherited_entries() {
  getfacl -cpe "$latest" | sed -nE 's/^(group|other)::(.*#effective:)?(..).$/d:\1::\3/p' | sed 's/::r.$/&x/' | paste -s -d ,
}

# allow PATH ENTRIES: adds ACL entries, and saves the former ACL in $saved.
allow() {
  if acl=$(getfacl -cpn "$1" 2>&1); then
    saved="$(printf '%s\n' "$acl" | sed 's/[[:space:]]*#.*//' | paste -s -d ,) $1
$saved"
    # setfacl widens the mask. Other entries must not gain the rights that it has hidden so far.
    entries=$(printf '%s\n' "$acl" | sed -n 's/...[[:space:]]*#effective://p' | tr '\n' ,)$2
    case $2 in *,d:*) case $acl in *default:*) ;; *) entries=$entries,$inherited ;; esac ;; esac
    acl=$(setfacl -P -m "$entries" "$1" 2>&1) && return
  fi
  # The server may have deleted an old log file.
  [ -e "$1" ] || return 0
  if [ "${2##*:}" = x ]; then
    refuse "$acl" "Allow all users to enter that directory:" "  sudo chmod o+x $(quote "$1")" "$(rerun)"
  fi
  refuse "$acl" "If the filesystem has no ACLs, give the logs to the group tidegate. The server's umask must allow the group to read:" \
    "  sudo chgrp -hR tidegate $(quote "$real")" "  sudo chmod -R g=rX $(quote "$real")" \
    "  sudo find $(quote "$real") -type d -exec chmod g+s {} +" "$(rerun)"
}

# allow_each ENTRIES PATHS: the paths are on separate lines.
allow_each() {
  while IFS= read -r path; do
    [ -z "$path" ] || allow "$path" "$1"
  done <<END
$2
END
}

restore_acls() {
  printf %s "$saved" | while IFS= read -r line; do
    setfacl -P -k --set "${line%% *}" "${line#* }" 2>/dev/null || true
  done
}

# Gives the service access to the logs, and to nothing else.
grant_logs() {
  [ -n "$(unreadable_log)" ] || return 0
  { command -v setfacl && command -v getfacl; } >/dev/null ||
    refuse "The command setfacl is missing. Install the package acl:" "  sudo apt install acl" "$(rerun)"
  real=$(realpath -- "$logs")
  latest=$(find "$real" -type f -name 'log*.json' -printf '%T@ %p\n' | sort -n | tail -n 1 | cut -d ' ' -f 2-)
  way=$(parents) || true
  spare=/var/log/kurrentdb
  [ ! -e $spare ] || spare=/var/log/kurrentdb-server
  check_contents
  check_parents
  check_mode
  inherited=$(inherited_entries)
  # Only a later file shows whether the cause is a umask or a mode.
  [ -n "$(find "$latest" -perm -g=r)" ] ||
    echo "Warning: $latest is private. The ACL overrides a umask, but not an explicit mode." \
      "If the server or a rotation job sets mode 600, change that to 640, or the agent cannot read new log files."
  while IFS= read -r parent; do
    [ -z "$parent" ] || as_service test -x "$parent" || allow "$parent" u:tidegate:x
  done <<END
$way
END
  # Directories come first, so that a file that is created meanwhile inherits the ACL.
  allow_each u:tidegate:rx,d:u:tidegate:rx "$(find "$real" -name lost+found -prune -o -type d -print)"
  allow_each u:tidegate:r "$(find "$real" -type f -name 'log*.json')"
  other=$(unreadable_log)
  [ -n "$other" ] || return 0
  target=$(realpath -- "$other")
  [ -d "$target" ] || target=${target%/*}
  refuse "An ACL does not make $other readable. If a link leads to it, name the real directory:" "$(rerun "$target")" \
    "Otherwise, check the permissions on its path:" "  sudo namei -l $(quote "$other")"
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

run_check() {
  use_service_network && as_service tidegate check --probe --config "$work/tidegate.toml" 2>&1
}

# Stops if another file or a volume needs $old_groups. The check only warns of a volume that it cannot measure.
check_old_groups() {
  denied=$(printf '%s\n' "$report" | grep -i 'permission denied') || return 0
  before=$(groups=$(id -G tidegate | tr ' ' ,) && run_check) || true
  denied=$(printf '%s\n' "$denied" | grep -vxF -e "${before:-none}") || return 0
  fail "The user tidegate must leave the group $old_groups, which may be able to read the database. It would lose access:" \
    "$denied" "Allow it to read each of these files, and to enter each closed directory above a file or volume:" \
    "  sudo setfacl -m u:tidegate:r FILE" "  sudo setfacl -m u:tidegate:x DIRECTORY" \
    "The second command also exposes the files in that directory that have permissions for other users. Then run:" "$(rerun)"
}

probe() {
  report=$(run_check) && status=0 || status=$?
  # The summary before this line is about the temporary copy.
  report=${report#*Use --verbose*.?}
  [ -z "$old_groups" ] || check_old_groups
  [ "$status" = 0 ] || fail "$report" "Fix the failure above, and run this script again."
  printf '%s\n' "$report"
}

apply() {
  { [ -d $etc ] || install -d -m 0750 -g tidegate $etc; } || return
  for file in $files; do
    install -m 0640 -o root -g tidegate "$work/$file" "$etc/$file" || return
  done
  for group in $old_groups; do
    gpasswd -d tidegate "$group" >/dev/null || return
  done
  systemctl restart tidegate && systemctl --quiet enable tidegate
}

# Restores as much as it can.
undo() {
  set +e
  for file in $files; do
    rm -f "$etc/$file"
    [ ! -e "$work/$file.old" ] || cp -p "$work/$file.old" "$etc/$file"
  done
  for group in $old_groups; do
    gpasswd -a tidegate "$group" >/dev/null || saved=""
  done
  [ ! -e "$installed" ] || systemctl restart tidegate
}

check_machine "$@"
find_logs "$@"
# The service may be unable to enter the caller's directory, or that in TMPDIR.
cd /
work=$(mktemp -d -p /tmp)
saved=""
trap 'restore_acls; rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
choose_groups
grant_logs
prepare
probe
for file in $files; do
  [ ! -e "$etc/$file" ] || cp -p "$etc/$file" "$work/$file.old"
done
# From here on, the service may depend on the ACLs, so an interruption keeps them.
granted=$saved
saved=""
if ! apply; then
  saved=$granted
  undo
  fail "The node agent could not be installed or started. For the service's log, run: sudo journalctl -u tidegate"
fi
rm -f "$here/node-token"
[ -z "$granted" ] || echo "Added an ACL that lets the user tidegate read the logs in $logs, including new ones."
[ -z "$old_groups" ] || echo "Removed the user tidegate from the group $old_groups, because it reads the logs without it."
echo "The node agent is running. It forwards new lines in $logs, and the load, memory and disks of this machine."
