# shellcheck shell=bash
# A copy of this machine that systemd has started. `sudo` runs commands in it, and what they write ends with it.
mount -t tmpfs tmpfs /run
mkdir /mnt/machine /mnt/changes /mnt/work
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/changes,workdir=/mnt/work /mnt/machine
# A service sees no home directories, where the clone and Node may be, and has a /tmp of its own.
printf '#!/bin/sh\nexec /opt/node /opt/engram/apps/server/bin/engram.js "$@"\n' >/mnt/machine/usr/local/bin/engram
chmod 755 /mnt/machine/usr/local/bin/engram
SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=$(mountpoint -q /sys/fs/cgroup/unified && echo 0 || echo 1) \
  systemd-nspawn --directory /mnt/machine --boot --register=no --keep-unit --link-journal=no --resolv-conf=off --console=passive \
  --bind-ro "$(dirname "$(realpath package.json)"):/opt/engram" --bind-ro "$(node -p process.execPath):/opt/node" \
  -- --unit=basic.target >"$WORLD/systemd.log" 2>&1 &
machine=$!
disown

sudo() {
  local user=root
  [ "$1" != -u ] || { user=$2 && shift 2; }
  nsenter --target "$(pgrep -P "$machine" -x systemd)" --all --root --wdns=/opt/engram \
    env PATH=/usr/local/bin:/usr/sbin:/usr/bin setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
}
sudoedit() { sudo touch "$@"; }
until sudo systemctl is-active basic.target >/dev/null 2>&1; do sleep 0.5; done
