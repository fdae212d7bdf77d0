/**
 * Shell commands that give a new network namespace its eth0 and default route. With duplicate
 * address detection, the link-local addresses would appear a second or two into the test, and
 * Chromium aborts its requests at any new address.
 */
export const NETWORK_SETUP = `ip link set lo up
ip link add eth0 type veth peer name far0
if [ -d /proc/sys/net/ipv6 ]; then
  for link in all eth0 far0; do echo 0 >/proc/sys/net/ipv6/conf/$link/accept_dad; done
fi
ip addr add 198.51.100.2/24 dev eth0
ip link set far0 up
ip link set eth0 up
ip route add default via 198.51.100.1`;
