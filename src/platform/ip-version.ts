// The `isIP` of node:net, for code that also runs on Web APIs alone.

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
const IPV6_CHARACTERS_AND_ZONE = /^([0-9a-f:.]+)(?:%[0-9a-z.:-]+)?$/i;

/** Returns the IP version of an address, or 0 if the text is not one. An IPv6 address may have a zone, as in "fe80::1%eth0". */
export function isIP(text: string): 0 | 4 | 6 {
  if (IPV4.test(text)) return 4;
  const address = IPV6_CHARACTERS_AND_ZONE.exec(text)?.[1];
  return address && URL.canParse(`http://[${address}]`) ? 6 : 0;
}
