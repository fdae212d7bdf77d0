// The shell commands and objects that make a generated machine real.
import type { Machine, Side } from "./generate.ts";

export const ports = {
  web: 80,
  hostPort: 8081,
  nodePort: 30080,
  database: 5432,
  databaseNodePort: 30432,
  lanNodePort: 30700,
  exporter: 9100,
  other: 7000,
  loopback: 7001,
  docker: 7002,
  toOtherPort: 7003,
  toOtherNetwork: 7004,
} as const;

/** The ports that a firewall with a list of allowed hosts names. */
export const LISTED_PORTS: readonly number[] = [80, 443, 6443, 10249, ports.other];

/** The ports of components on which other programs listen from the start. */
export function serverPorts(machine: Machine): number[] {
  const { servers, publishesMetrics, ingress } = machine;
  if (servers === "none") return [];
  return [
    ...[2379, 9153, 10250, 10259],
    ...(publishesMetrics ? [] : [10249]),
    ...(ingress === "none" ? [10290] : []),
  ];
}

/** IPv4 first. */
export const addresses = {
  gateway: ["198.19.0.1", "2001:db8:1::1"],
  allowed: ["198.19.0.2", "2001:db8:1::2"],
  node: ["10.244.0.1", "fd00:10:244::1"],
  clusterIp: ["10.96.0.80", "fd00:10:96::80"],
  database: ["10.96.0.54"],
  loadBalancer: ["10.96.200.1"],
  container: ["172.17.0.2"],
  guest: ["10.244.9.2", "fd00:10:244:9::2"],
  guestService: ["10.96.0.1"],
  side: (index: number) => [`192.168.${index + 1}.2`, `fd77:${index + 1}::2`],
} as const;

const sysctl = (value: number, ...keys: string[]): string =>
  `for key in ${keys.map((key) => `/proc/sys/net/${key}`).join(" ")}; do echo ${value} >$key; done`;

const batch = (flags: string, commands: readonly string[]): string =>
  `ip ${flags} -batch - <<EOF\n${commands.join("\n")}\nEOF`;

/** Without a loopback address of its own, it can send to the machine's. */
const addNamespace = (name: string): string =>
  `ip netns add ${name}
nsenter --net=/run/netns/${name} sh -ec '${sysctl(1, "ipv4/conf/all/route_localnet")}; ${sysctl(0, "ipv6/conf/*/accept_dad")}'`;

const configure = (name: string, own: readonly string[], gateways: readonly string[]): string =>
  batch(`-n ${name}`, [
    "link set eth0 up",
    ...own.map((ip) => `address add ${ip}/${ip.includes(":") ? 64 : 24} dev eth0`),
    ...gateways.map((ip) => `route add ${ip.includes(":") ? "::/0" : "default"} via ${ip}`),
  ]);

function addSide({ name, kind, isPointToPoint }: Side, index: number): string {
  const netns = `side${index}`;
  const far = addresses.side(index);
  const [v4, v6] = far.map((ip) => ip.replace(/2$/, "1")) as [string, string];
  const isBridge = kind.endsWith("bridge");
  const port = isBridge ? `port${index}` : name;
  return [
    addNamespace(netns),
    kind.startsWith("veth")
      ? `ip link add ${port} type veth peer name eth0 netns ${netns}`
      : batch(`-n ${netns}`, [
          "link add wire type veth peer name eth0",
          "link set wire up",
          `link add link wire name ${port} netns $$ type macvlan mode passthru`,
        ]),
    batch("", [
      ...(isBridge ? [`link add ${name} type bridge`, `link set ${port} master ${name} up`] : []),
      `link set ${name} up`,
      `address add ${v4}/${isPointToPoint ? 32 : 24} dev ${name}`,
      `address add ${v6}/64 dev ${name}`,
      ...(isPointToPoint ? [`route add ${v4.replace(/1$/, "0/24")} dev ${name}`] : []),
    ]),
    configure(netns, far, [v4, v6]),
  ].join("\n");
}

const ADD_DOCKER = [
  addNamespace("container"),
  batch("", [
    "link add docker0 up type bridge",
    "address add 172.17.0.1/24 dev docker0",
    "link add veth0 up master docker0 type veth peer name eth0 netns container",
  ]),
  configure("container", addresses.container, ["172.17.0.1"]),
  sysctl(1, "ipv4/ip_forward"),
].join("\n");

const ADD_GUESTS = [
  addNamespace("guest0"),
  addNamespace("guest1"),
  batch("", [
    "link add virbr1 up type bridge",
    "tuntap add vnet9 mode tap",
    "link set vnet9 master virbr1 up",
    "link add vnet0 up master virbr1 type veth peer name eth0 netns guest0",
    "link add vnet1 up master virbr1 type veth peer name eth0 netns guest1",
  ]),
  configure("guest0", ["10.244.9.1", "fd00:10:244:9::1"], []),
  configure("guest1", [...addresses.guest, ...addresses.guestService], []),
  "ip -n guest0 route add 10.96.0.0/12 via 10.244.9.2",
].join("\n");

const dockerRules = (hasFirewall: boolean, chain: (rule: string) => string): string =>
  `nft 'table ip docker {
  chain out { type nat hook postrouting priority srcnat; ip saddr 172.17.0.0/24 oifname != docker0 masquerade; }
  chain in { type nat hook prerouting priority dstnat; fib daddr type local tcp dport ${ports.docker} dnat to ${addresses.container[0]}:${ports.other}; }
}'${hasFirewall ? `\n${chain("i")}\n${chain("o")}` : ""}`;

/** The rules of Docker, which also opens the firewall for its bridge. */
export const loadDockerRules = ({ firewall }: Machine): string =>
  dockerRules(firewall !== "none", (direction) =>
    firewall === "iptables"
      ? `iptables -I FORWARD -${direction} docker0 -j ACCEPT`
      : `nft insert rule inet filter forward ${direction}ifname docker0 accept`,
  );

const iptablesRules = (program: string, ...rules: string[]): string => `${program}-restore <<EOF
*filter
:INPUT DROP
:FORWARD DROP
-A INPUT -i lo -j ACCEPT
-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
${rules.map((rule) => `-A INPUT ${rule} -j ACCEPT\n`).join("")}COMMIT
EOF`;

/** The ways in which distributions and their guides end an input chain. */
const CLOSING_RULES = [
  "reject",
  "pkttype host limit rate 1000/second burst 1000 packets reject; counter drop",
  "meta l4proto udp reject; meta l4proto tcp reject with tcp reset; reject",
];

/** A mark in the firewall's own chain would replace kubun's, so there it is only for outsiders. */
function markRules({ marks, firewall }: Machine): string[] {
  if (!marks) return [];
  const { value, place } = marks;
  // kube-proxy has set its masquerade bit by then.
  const kept = place === "mangle" ? "meta mark | " : "";
  const chain = (hook: string, priority: number, match = "iifname != lo"): string =>
    `chain ${hook} { type filter hook ${hook} priority ${priority}; ${match} meta mark set ${kept}${value}; }`;
  const outsiders = `ip saddr { ${addresses.gateway[0]}, 192.168.0.0/16 } tcp dport { ${LISTED_PORTS} }`;
  const chains = {
    raw: [chain("prerouting", -300)],
    prerouting: [chain("prerouting", -150)],
    mangle: [chain("input", -150), chain("forward", -150)],
    filter: [chain("input", -1, outsiders)],
  };
  const inFirewall = {
    none: ":",
    iptables: `iptables -I INPUT -s ${addresses.gateway[0]} -p tcp -m multiport --dports ${LISTED_PORTS} -j MARK --set-mark ${value}`,
    nftables: `nft insert rule inet filter input '${outsiders}' meta mark set ${value}`,
  };
  return [
    `nft 'table inet marks {\n${chains[place].join("\n")}\n}'`,
    place === "filter" ? inFirewall[firewall] : ":",
    `nft 'table ip redirects { chain in { type nat hook prerouting priority dstnat
  tcp dport ${ports.toOtherPort} dnat to 198.19.0.11:${ports.other}
  tcp dport ${ports.toOtherNetwork} dnat to ${addresses.side(0)[0]}:${ports.other}; }; }'`,
  ];
}

/** The manual says to open the API server's port for machines that join. */
export function loadFirewall(machine: Machine): string {
  const { seed, firewall, hasIdleNat, hasWorker, admits } = machine;
  const [office, officeV6] = addresses.allowed;
  const listed = (rule: string): string[] => (admits === "office" ? [rule] : []);
  const multiport = `-p tcp -m multiport --dports ${LISTED_PORTS}`;
  const nftRules = [
    ...(hasWorker ? ["ip saddr 198.19.0.12 tcp dport 6443 accept"] : []),
    ...listed(`ip saddr ${office} tcp dport { ${LISTED_PORTS} } accept`),
    ...listed(`ip6 saddr ${officeV6} tcp dport { ${LISTED_PORTS} } accept`),
  ];
  const closing = CLOSING_RULES[seed % CLOSING_RULES.length];
  const scripts = {
    none: ":",
    iptables: [
      iptablesRules(
        "iptables",
        ...(hasWorker ? ["-s 198.19.0.12 -p tcp --dport 6443"] : []),
        ...listed(`-s ${office} ${multiport}`),
      ),
      iptablesRules("ip6tables", "-p ipv6-icmp", ...listed(`-s ${officeV6} ${multiport}`)),
    ].join("\n"),
    nftables: `nft 'table inet filter {
  chain input { type filter hook input priority filter; iif lo accept; ct state established,related accept
    meta l4proto ipv6-icmp accept; ${[...nftRules, closing].join("; ")}; }
  chain forward { type filter hook forward priority filter; policy drop; ct state established,related accept; }
}'`,
  };
  const nat = `nft 'table ip idle { chain out { type nat hook postrouting priority 120; ip saddr 198.19.0.0/24 ip daddr 192.168.0.0/16 masquerade; }; }'`;
  return [scripts[firewall], ...(hasIdleNat ? [nat] : []), ...markRules(machine)].join("\n");
}

/** Adds the links that exist from the start, or those that appear later. */
export function addLinks(machine: Machine, when: "early" | "late"): string {
  return [
    ...machine.sides.flatMap((side, i) =>
      side.isLate === (when === "late") ? addSide(side, i) : [],
    ),
    ...(machine.docker === when ? [ADD_DOCKER, loadDockerRules(machine)] : []),
    ...(machine.guests === when ? [ADD_GUESTS] : []),
  ].join("\n");
}

/** Sets up a host of a TestNetwork, which has these addresses on eth0. */
export function boot(machine: Machine, [v4, v6]: readonly string[]): string {
  const moveUplink = {
    bridge: ["link add uplink type bridge", "link set eth0 master uplink"],
    macvlan: ["link add link eth0 name uplink type macvlan"],
  };
  return [
    sysctl(0, "ipv4/conf/*/route_localnet", "ipv4/conf/*/rp_filter", "ipv6/conf/*/accept_dad"),
    sysctl(machine.rpFilter, "ipv4/conf/all/rp_filter"),
    sysctl(Number(machine.wasForwarding), "ipv4/ip_forward", "ipv6/conf/all/forwarding"),
    sysctl(Number(machine.wasFilteringBridges), "bridge/bridge-nf-call-ip*tables"),
    machine.uplink === "eth0"
      ? ":"
      : batch("", [
          `address del ${v4}/24 dev eth0`,
          `address del ${v6}/64 dev eth0`,
          "route del ::/0",
          ...moveUplink[machine.uplink],
          "link set uplink up",
          `address add ${v4}/24 dev uplink`,
          `address add ${v6}/64 dev uplink`,
          `route add default via ${addresses.gateway[0]}`,
          `route add ::/0 via ${addresses.gateway[1]}`,
        ]),
    loadFirewall(machine),
  ].join("\n");
}

/** Makes the network's router a neighbor that sends everything through the machine. */
export const routeThrough = ([v4, v6]: readonly string[]): string =>
  [
    sysctl(1, "ipv4/conf/all/route_localnet"),
    sysctl(0, "ipv4/conf/*/rp_filter", "ipv4/conf/*/send_redirects", "bridge/bridge-nf-call-ip*"),
    batch("", [
      `address add ${addresses.allowed[0]}/24 dev subnet0`,
      `address add ${addresses.allowed[1]}/64 dev subnet0 nodad preferred_lft 0`,
      ...["10.0.0.0/8", "192.168.0.0/16", "127.0.0.1"].map((to) => `route add ${to} via ${v4}`),
      `route add fd00::/8 via ${v6}`,
    ]),
  ].join("\n");

/** A pod of the user's own plugin, whose gateway is on a link that is no bridge. */
export const ADD_PLUGIN_POD = [
  addNamespace("plugin"),
  batch("", [
    "link add gw0 up type veth peer name eth0 netns plugin",
    "address add 10.244.5.1/24 dev gw0",
  ]),
  configure("plugin", ["10.244.5.2"], ["10.244.5.1"]),
].join("\n");

export function upCommand(machine: Machine, allowsSource: boolean): string {
  const networks = {
    bridge: "",
    "host-gw": "--network flannel --flannel-backend host-gw",
    calico: "--network calico",
    plugin: "--network none",
    isolated: "--isolate-nodes",
  };
  const allowed = addresses.allowed.slice(0, machine.isDualStack ? 2 : 1).join();
  return [
    `kubun up --name dev --detach --port 6443 --nodes ${machine.nodes}`,
    `--pod-cidr 10.244.0.0/16${machine.isDualStack ? ",fd00:10:244::/56" : ""}`,
    `--service-cidr 10.96.0.0/16${machine.isDualStack ? ",fd00:10:96::/112" : ""}`,
    networks[machine.network],
    machine.isUserspace && "--proxy-arg proxy-mode=userspace",
    machine.allowsSource && `--allow-from '${allowsSource ? allowed : ""}'`,
    machine.ingress === "published" && "--ingress-address 0.0.0.0",
    machine.publishesApi && "--bind-address 0.0.0.0",
    machine.publishesMetrics && "--proxy-arg metrics-bind-address=0.0.0.0:10249",
    machine.hasRegistry && "--registry",
  ]
    .filter(Boolean)
    .join(" ");
}

/** The test listens in the pod's network namespace, which it finds by the last argument. */
const pod = (name: string, nodeName: string, podPorts: object[], hostNetwork = false): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { name } },
  spec: {
    nodeName,
    hostNetwork,
    automountServiceAccountToken: false,
    containers: [
      {
        name,
        image: "box:1",
        imagePullPolicy: "Never",
        command: ["/busybox", "sh", "-c", "/busybox sleep 9999; :", `pod-${name}`],
        ports: podPorts,
      },
    ],
  },
});

const service = (name: string, spec: object): object => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name },
  spec,
});

const slice = (name: string, address: string, port: number): object => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata: { name, labels: { "kubernetes.io/service-name": name } },
  addressType: "IPv4",
  endpoints: [{ addresses: [address] }],
  ports: [{ name: "", port }],
});

export const INGRESS_THIEF = pod("ingress-thief", "one", [{ containerPort: 81, hostPort: 80 }]);

/** @param address the machine's */
export function objectsOf(machine: Machine, address: string): object[] {
  const { isDualStack, nodes, hasWorker, network } = machine;
  const webPorts = [{ containerPort: ports.web, ...(nodes === 1 && { hostPort: ports.hostPort }) }];
  const backend = { service: { name: "web", port: { number: ports.web } } };
  return [
    network !== "plugin" && pod("web", nodes === 1 ? "one" : "one-2", webPorts),
    service("web", {
      type: "LoadBalancer",
      selector: { name: "web" },
      ipFamilyPolicy: "PreferDualStack",
      clusterIP: addresses.clusterIp[0],
      clusterIPs: addresses.clusterIp.slice(0, isDualStack ? 2 : 1),
      ...(network !== "isolated" && { loadBalancerIP: addresses.loadBalancer[0] }),
      ports: [{ port: ports.web, nodePort: ports.nodePort }],
    }),
    service("database", {
      type: "NodePort",
      ipFamilyPolicy: "SingleStack",
      clusterIP: addresses.database[0],
      ports: [{ port: ports.database, nodePort: ports.databaseNodePort }],
    }),
    slice("database", address, ports.database),
    service("lan", {
      type: "NodePort",
      ipFamilyPolicy: "SingleStack",
      ports: [{ port: ports.other, nodePort: ports.lanNodePort }],
    }),
    slice("lan", addresses.gateway[0], ports.other),
    hasWorker && pod("far", "two", []),
    hasWorker && pod("exporter", "two", [{ containerPort: ports.exporter }], true),
    machine.ingress !== "none" && {
      apiVersion: "networking.k8s.io/v1",
      kind: "Ingress",
      metadata: { name: "web" },
      spec: { defaultBackend: backend },
    },
    machine.hasPortThieves && pod("thief", "one", [{ containerPort: 81, hostPort: 6443 }]),
    machine.hasPortThieves &&
      service("thief", { externalIPs: [addresses.node[0]], ports: [{ port: 10250 }] }),
    machine.hasPortThieves &&
      hasWorker &&
      service("far-thief", { externalIPs: ["198.19.0.12"], ports: [{ port: 10249 }] }),
  ].filter((object) => typeof object === "object");
}
