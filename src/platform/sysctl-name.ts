/**
 * Converts a name to dotted form. As in sysctl(8), the first separator decides which character
 * separates components: "net/ipv4/conf/eth0.1/rp_filter" is "net.ipv4.conf.eth0/1.rp_filter".
 */
export function dottedSysctl(name: string): string {
  if (/[./]/.exec(name)?.[0] !== "/") return name;
  return name.replace(/[./]/g, (c) => (c === "/" ? "." : "/"));
}
