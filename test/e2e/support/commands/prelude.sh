#!/bin/bash
# A sequence of commands that failed in test/e2e/lifecycle/commands.test.ts. Run it as root. Its machines are namespaces, which end with it.
[ $$ = 1 ] || exec unshare --mount --net --pid --fork --mount-proc --kill-child bash "$0"
export SHARED=$(mktemp -d /tmp/kubun-sequence-XXXXXX)
trap 'rm -rf "$SHARED"' EXIT
unset KUBECONFIG KUBUN_HOME
ip link add switch up type bridge
ip addr add 198.19.0.1/24 dev switch
declare -A init

# on MACHINE DIRECTORY COMMAND
on() {
  echo "$1:$2# $3"
  HOME=$SHARED/$1 PATH=$SHARED:$PATH nsenter --target="${init[$1]}" --mount --net --pid --uts --wdns="$2" sh -c "$3"
}

# boot MACHINE ADDRESS PROGRAM
boot() {
  mkdir "$SHARED/$1"
  ln -sf "$3" "$SHARED/kubun"
  unshare --mount --net --pid --uts --fork --mount-proc sh -c 'sleep infinity; exit' &
  until [ -n "${init[$1]}" ]; do sleep 0.2; read -r "init[$1]" <"/proc/$!/task/$!/children"; done
  ip link add name "$1" up master switch type veth peer name eth0 netns "${init[$1]}"
  on "$1" / "hostname $1; mount -t tmpfs tmpfs /run; ip link set lo up; ip link set eth0 up
    ip addr add $2/24 dev eth0; ip route add default via 198.19.0.1" >/dev/null
}

