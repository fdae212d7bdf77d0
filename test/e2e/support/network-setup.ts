/** Shell commands that give a new network namespace its eth0 and default route. */
export const NETWORK_SETUP = `ip link set lo up
ip link add eth0 type veth peer name far0
ip addr add 198.51.100.2/24 dev eth0
ip link set far0 up
ip link set eth0 up
ip route add default via 198.51.100.1`;
