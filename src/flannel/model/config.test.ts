import { expect, test } from "bun:test";
import { formatAddress, formatNetwork } from "../../api/rules/ip.ts";
import { parseNetworkConfig, type SubnetSource } from "./config.ts";
import type { SubnetRange } from "./types.ts";

const range = ({ network, subnetLen, subnetMin, subnetMax }: SubnetRange) =>
  [
    formatNetwork(network),
    subnetLen,
    ...[subnetMin, subnetMax].map((value) => formatAddress({ family: network.family, value })),
  ].join(" ");

const ipv4 = (text: string, from: SubnetSource = "etcd") =>
  range(parseNetworkConfig(text, from).ipv4!);
const ipv6 = (fields: string) =>
  range(
    parseNetworkConfig(
      `{"EnableIPv4": false, "EnableIPv6": true, "Backend": {"Type": "vxlan"}, ${fields}}`,
      "etcd",
    ).ipv6!,
  );

const errorOf = (text: string, from: SubnetSource = "etcd"): string => {
  try {
    parseNetworkConfig(text, from);
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error(`it was accepted: ${text}`);
};

test("a network is cut into subnets as upstream does by default", () => {
  expect(ipv4('{"Network": "10.3.0.0/16"}')).toBe("10.3.0.0/16 24 10.3.1.0 10.3.255.0");
  expect(ipv4('{"Network": "10.3.0.0/22"}')).toBe("10.3.0.0/22 24 10.3.1.0 10.3.3.0");
  expect(ipv4('{"Network": "10.3.0.0/23"}')).toBe("10.3.0.0/23 25 10.3.0.128 10.3.1.128");
  expect(ipv4('{"Network": "10.3.0.0/28"}')).toBe("10.3.0.0/28 30 10.3.0.4 10.3.0.12");
  expect(ipv6('"IPv6Network": "fc00::/48"')).toBe("fc00::/48 64 fc00:0:0:1:: fc00:0:0:ffff::");
  expect(ipv6('"IPv6Network": "fc00::/124"')).toBe("fc00::/124 126 fc00::4 fc00::c");
});

test("the subnets that are handed out can be chosen", () => {
  const text =
    '{"Network": "10.3.0.0/16", "SubnetMin": "10.3.5.0", "SubnetMax": "10.3.8.0", "SubnetLen": 28}';
  expect(ipv4(text)).toBe("10.3.0.0/16 28 10.3.5.0 10.3.8.0");
  expect(
    ipv6(
      '"IPv6Network": "fc00::/48", "IPv6SubnetMin": "fc00:0:0:1::", "IPv6SubnetMax": "fc00:0:0:f::", "IPv6SubnetLen": 124',
    ),
  ).toBe("fc00::/48 124 fc00:0:0:1:: fc00:0:0:f::");
});

test("field names are case-insensitive, the last duplicate wins, and null means absent", () => {
  const text =
    '{"network": "10.9.0.0/16", "NETWORK": "10.3.0.0/16", "subnetlen": null, "backend": {"type": "VXLAN", "vni": 7, "directrouting": true}}';
  const config = parseNetworkConfig(text, "etcd");
  expect(range(config.ipv4!)).toBe("10.3.0.0/16 24 10.3.1.0 10.3.255.0");
  expect(config.backend).toEqual({
    type: "vxlan",
    vni: 7,
    port: 0,
    mtu: 0,
    gbp: false,
    learning: false,
    directRouting: true,
    macPrefix: "0E-2A",
  });
});

test("the default backend is udp, as upstream", () => {
  const config = parseNetworkConfig('{"Network": "10.3.0.0/16"}', "etcd");
  expect(config).toMatchObject({
    enableIPv4: true,
    enableIPv6: false,
    enableNFTables: false,
    backend: { type: "udp", port: 8285 },
  });
  expect(
    parseNetworkConfig('{"Network": "10.3.0.0/16", "Backend": {"Type": "host-gw"}}', "etcd")
      .backend,
  ).toEqual({ type: "host-gw" });
});

test("an invalid network is reported with upstream's message and the value", () => {
  const cases: [string, string][] = [
    ["{}", "please define a correct Network parameter in the flannel config"],
    ['{"Network": "0.0.0.0/0"}', "please define a correct Network parameter in the flannel config"],
    [
      '{"Network": "10.3.0.0/29"}',
      "network is too small. Minimum useful network prefix is /28: Network is 10.3.0.0/29",
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetLen": 31}',
      "SubnetLen must be less than /31: SubnetLen is 31",
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetLen": 17}',
      "network must be able to accommodate at least four subnets: 10.3.0.0/16 has too few of /17, so make SubnetLen 18 or more",
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetMin": "10.4.0.0"}',
      "SubnetMin is not in the range of the Network: 10.4.0.0 lies outside 10.3.0.0/16",
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetMax": "10.3.4.1"}',
      "SubnetMax is not on a SubnetLen boundary: 10.3.4.1 is within a /24, and not its first address",
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetMin": "10.3.9.0", "SubnetMax": "10.3.4.0"}',
      "no subnet is left: SubnetMin 10.3.9.0 comes after SubnetMax 10.3.4.0",
    ],
    ['{"EnableIPv4": false}', "none defined stack: set EnableIPv4 or EnableIPv6 to true"],
    [
      '{"Network": "10.3.0.0/16", "EnableIPv6": true, "Backend": {"Type": "vxlan"}}',
      "please define a correct IPv6Network parameter in the flannel config",
    ],
  ];
  for (const [text, message] of cases) expect(errorOf(text)).toBe(message);
});

test("a value of the wrong type is reported with the expected type", () => {
  const cases: [string, string][] = [
    [
      '{"Network": "10.3.0.0"}',
      'Network must be an IPv4 CIDR, such as "10.5.0.0/16", not "10.3.0.0"',
    ],
    [
      '{"Network": "fd00::/48"}',
      'Network must be an IPv4 CIDR, such as "10.5.0.0/16", not "fd00::/48"',
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetLen": "24"}',
      'SubnetLen must be a whole number from 0 to 32, without quotes, not "24"',
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetLen": -1}',
      "SubnetLen must be a whole number from 0 to 32, without quotes, not -1",
    ],
    [
      '{"Network": "10.3.0.0/16", "EnableIPv6": "yes"}',
      'EnableIPv6 must be true or false, without quotes, not "yes"',
    ],
    [
      '{"Network": "10.3.0.0/16", "SubnetMin": "10.3"}',
      'SubnetMin must be an IPv4 address, not "10.3"',
    ],
    ['{"Backend": "vxlan"}', 'Backend must be an object, such as {"Type": …}, not "vxlan"'],
    [
      '{"Backend": {"Type": "udp", "Port": 70000}}',
      "Backend.Port must be a whole number from 0 to 65535, without quotes, not 70000",
    ],
    [
      '{"Network": "10.3.0.0/16", "Backend": {"Type": "vxlan", "MacPrefix": "0F-2A"}}',
      'Backend.MacPrefix must be the first two bytes of a host\'s MAC address, such as "0E-2A", not "0F-2A"',
    ],
    ["[]", 'the configuration must be an object, such as {"Network": …}, not []'],
  ];
  for (const [text, message] of cases) expect(errorOf(text)).toBe(message);
});

test("the wireguard backend has flanneld's defaults, and an invalid PSK is not shown", () => {
  const text = (more: string) =>
    `{"Network": "10.3.0.0/16", "Backend": {"Type": "wireguard"${more}}}`;
  expect(parseNetworkConfig(text(""), "nodes").backend).toEqual({
    type: "wireguard",
    port: 51820,
    portV6: 51821,
    mtu: 0,
    psk: "",
    keepalive: 0,
    mode: "separate",
  });
  expect(errorOf(text(', "PSK": "secret"'))).toBe(
    "Backend.PSK must be 32 bytes in base64, as 'wg genpsk' prints them",
  );
  expect(errorOf(text(', "Mode": "both"'))).toStartWith('Backend.Mode must be "separate"');
});

test("an unknown backend is reported with the supported ones", () => {
  for (const type of ["ipip", "ipsec", "alloc", "extension", "tencent-vpc", "calico"])
    expect(errorOf(`{"Network": "10.3.0.0/16", "Backend": {"Type": "${type}"}}`)).toBe(
      `unknown backend type: ${type}: set Backend.Type to udp, vxlan, wireguard or host-gw, on all hosts`,
    );
  expect(errorOf('{"Network": "10.3.0.0/16", "Backend": {}}')).toBe(
    "Backend has no Type: set Backend.Type to udp, vxlan, wireguard or host-gw, on all hosts",
  );
});

test("invalid JSON is reported with line, column and a hint for common mistakes", () => {
  const cases: [string, string][] = [
    ["", "line 1, column 1: unexpected end of JSON input: it is empty"],
    [
      '\uFEFF{"Network": "10.3.0.0/16"}',
      "line 1: JSON does not allow a byte order mark: save the file as UTF-8 without one",
    ],
    [
      '{\n  // pods\n  "Network": "10.3.0.0/16"\n}',
      "line 2, column 3: invalid character '/' looking for beginning of object key string: JSON does not allow comments",
    ],
    [
      '{\n  "Network": "10.3.0.0/16",\n}',
      "line 3, column 1: invalid character '}' looking for beginning of object key string: remove the comma before it",
    ],
    [
      "{'Network': 1}",
      "line 1, column 2: invalid character '\\'' looking for beginning of object key string: JSON strings need double quotes",
    ],
    ['{"Network": "10.3.0.0/16"', "line 1, column 26: unexpected end of JSON input"],
  ];
  for (const [text, message] of cases) expect(errorOf(text)).toBe(message);
});

test("where nodes have their subnets from Kubernetes, only the network counts", () => {
  expect(
    ipv4('{"Network": "10.244.0.0/24", "SubnetLen": 31, "SubnetMin": "1.2.3.4"}', "nodes"),
  ).toStartWith("10.244.0.0/24 ");
  expect(errorOf("{}", "nodes")).toBe(
    "please define a correct Network parameter in the flannel config",
  );
});
