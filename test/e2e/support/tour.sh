# shellcheck shell=bash
# What a reader of docs/components.md has: Bun in the home directory, no Node.js, and terminals.

mkdir -p ~/.bun/bin ~/system ~/terminals
ln -s "$(bin/bun -p process.execPath)" ~/.bun/bin/bun
for directory in ${PATH//:/ }; do cp -sn "$directory"/* ~/system 2>/dev/null || true; done
rm -f ~/system/{node,nodejs,npm,npx,bun}
echo "Defaults secure_path=$HOME/system" | sudo tee /etc/sudoers.d/zz-path >/dev/null
PATH=~/.bun/bin:~/system
trap '[ $? = 0 ] || sudo kubun down --data-dir .kubun-local --purge' EXIT

# `says NAME PATTERN` waits for a line in the terminal of the command whose last word is NAME.
says() {
  for _ in $(seq 1200); do
    grep -qE -- "$2" ~/terminals/"$1" && return
    # An error, unlike a line of progress, does not end with a period.
    grep -q '^kubun: .*[^.]$' ~/terminals/"$1" && break
    sleep 0.1
  done
  echo "$1 never said: $2"
  tail -n 20 ~/terminals/"$1"
  return 1
}

started() {
  says "$1" 'Ready to serve|listens on|follows https|connects the pods|Starting to serve'
}

terminal() {
  : >~/terminals/"${*: -1}"
  env -u KUBECONFIG "$@" >>~/terminals/"${*: -1}" 2>&1 </dev/null &
}

retry() {
  for _ in $(seq 240); do
    "$@" && return
    sleep 0.25
  done
  return 1
}

# `prints PATTERN COMMAND…` expects a line, whatever the exit code.
prints() {
  local output
  output=$("${@:2}" 2>&1) || true
  grep -E -- "$1" <<<"$output" || { echo "no '$1' in: $output" && false; }
}

# `refused PATTERN COMMAND…` expects a usage error.
refused() {
  local output code=0
  output=$("${@:2}" 2>&1) || code=$?
  echo "$output"
  [ $code = 2 ] && grep -qE -- "$1" <<<"$output"
}

machine_state() {
  ip -brief address
  ip -4 route show table all
  ip rule
  sudo nft list ruleset
  sysctl net.ipv4.ip_forward net.ipv4.conf.all.route_localnet
  # iproute2 keeps its directory of namespaces.
  findmnt -rno TARGET | grep -vx /run/netns
  ls -A -I netns . /run /var/lib/kubun
  find /tmp -maxdepth 1 -name 'kubun-local-*'
  pgrep -l 'kubun|conmon|deno|^bun' || true
}

# A neighbor that routes everything through this machine.
add_neighbor() {
  sudo sh -ec 'unshare --net sleep 1d & echo $! >/tmp/neighbor
    until [ "$(readlink /proc/$!/ns/net)" != "$(readlink /proc/$$/ns/net)" ]; do sleep 0.1; done
    ip link set far0 netns $!
    nsenter -t $! -n sh -ec "ip link set far0 up; ip addr add 198.51.100.1/24 dev far0
      ip route add default via 198.51.100.2"'
  # The kernel reports a link's carrier up to a second late.
  retry sh -c 'ip -brief address show eth0 | grep -qw UP'
}

neighbor_connects() {
  sudo nsenter -t "$(cat /tmp/neighbor)" -n timeout 1 bash -c "exec 3<>/dev/tcp/${1/://}" 2>/dev/null
}
