// The `isIP` of node:net, for code that also runs on Web APIs alone.

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
const ZONE = /%[0-9a-z.:-]+$/i;
const IPV6_GROUP = /^[0-9a-f]{1,4}$/i;

function isIPv6(address: string): boolean {
  const lastPartStart = address.lastIndexOf(":") + 1;
  // An IPv4 address at the end stands for two groups.
  const hexadecimal = IPV4.test(address.slice(lastPartStart))
    ? `${address.slice(0, lastPartStart)}0:0`
    : address;
  const halves = hexadecimal.split("::");
  const groups = halves.flatMap((half) => (half === "" ? [] : half.split(":")));
  const hasRightLength =
    halves.length === 1 ? groups.length === 8 : halves.length === 2 && groups.length < 8;
  return hasRightLength && groups.every((group) => IPV6_GROUP.test(group));
}

/**
 * Returns the IP version of an address, or 0 if the text is not one. An IPv6 address may have a
 * zone, as in "fe80::1%eth0".
 */
export function isIP(text: string): 0 | 4 | 6 {
  if (IPV4.test(text)) return 4;
  return isIPv6(text.replace(ZONE, "")) ? 6 : 0;
}
