// Queries and their answers for a Corefile, without sockets.
import { expect, test } from "bun:test";
import * as packet from "dns-packet";
import { readCorefile } from "./corefile/corefile.ts";
import { Handler } from "./handler.ts";
import { Metrics } from "./metrics.ts";
import { newServerBlock } from "./server-block.ts";
import { answerData, type DecodedResponse, service, slice } from "./testing.ts";
import { Zone } from "./zone.ts";

const domain = "cluster.local";
const SVC = `default.svc.${domain}`;

/** @param directives separated by semicolons */
function serve(
  directives = "kubernetes",
  zones = ".",
  hostsFile = () => "192.0.2.1 host.test\nfd02::1 host.test",
) {
  const logged: unknown[] = [];
  const log = {
    info: (_: string, fields?: Record<string, unknown>) => void logged.push(fields?.rcode),
    warn() {},
    error() {},
  };
  const { servers } = readCorefile(`${zones} {\n${directives.replaceAll(";", "\n")}\n}`, {
    domain,
    env: {},
    readGlob: () => new Map(),
    readFile: () => "",
    validatePath() {},
  });
  const zone = new Zone({ domain, ttl: 5, pods: servers[0]!.kubernetes?.pods ?? "disabled" });
  const ports = [{ name: "http", port: 80 }];
  zone.setNamespace("default", true);
  for (const [name, externalName] of Object.entries({
    bad: "x".repeat(64),
    loop: `loop.${SVC}`,
    alias: `web.${SVC}`,
    dangling: `none.${SVC}`,
    far: "far.test",
  }))
    zone.setService(`default/${name}`, service(name, { type: "ExternalName", externalName }), []);
  zone.setService(
    "default/web",
    service("web", { clusterIP: "10.96.0.1", clusterIPs: ["10.96.0.1", "fd00::1"], ports }),
    [],
  );
  const backends = [
    { ip: "invalid" },
    { ip: "fd01::1", hostname: "a" },
    { ip: "fd01::2", hostname: "b" },
  ];
  zone.setService("default/db", service("db", { clusterIP: "None" }), [
    slice("db", backends, ports),
  ]);
  const context = {
    text: hostsFile,
    servers: () => [],
    metrics: new Metrics(),
    log,
  };
  const handler = new Handler(
    zone,
    servers.map((server) => newServerBlock(server, context)),
    log,
  );
  async function respond(question: string): Promise<DecodedResponse> {
    const { bytes } = (await handler.serveDns(queryOf(question), false))!;
    return packet.decode(Buffer.from(bytes)) as unknown as DecodedResponse;
  }
  /** Returns the response code, or the records' data if there is no error. */
  async function ask(question: string): Promise<string> {
    const response = await respond(question);
    return response.rcode === "NOERROR" ? answerData(response).join() : response.rcode;
  }
  return { ask, respond, handler, zone, logged };
}

function queryOf(question: string, more: packet.Packet = {}): Buffer {
  const [name, type = "A"] = question.split(" ") as [string, packet.RecordType?];
  return packet.encode({ questions: [{ name, type }], ...more });
}

const reverseV6 = `1.${"0.".repeat(29)}d.f.ip6.arpa`;

test.each([
  [`bad.${SVC}`, "SERVFAIL"],
  [`loop.${SVC}`, "SERVFAIL"],
  [`far.${SVC}`, "SERVFAIL"],
  [`far.${SVC} TXT`, "far.test"],
  [`x.far.${SVC}`, "NXDOMAIN"],
  [`alias.${SVC} AAAA`, `web.${SVC},fd00::1`],
  [`dangling.${SVC}`, `none.${SVC}`],
  [`web.${SVC} ANY`, "10.96.0.1,fd00::1"],
  [`a.db.${SVC} SRV`, `0 100 80 a.db.${SVC}`],
  [`c.db.${SVC}`, "NXDOMAIN"],
  [`_tcp.db.${SVC}`, ""],
  ...["_udp", "_http._udp", "_other._tcp", "xhttp._tcp", "_http.xtcp", "_http._tcp.x"].map(
    (prefix) => [`${prefix}.web.${SVC} SRV`, "NXDOMAIN"],
  ),
  ...["svc", "pod", "dns", "default.pod", "ns.dns"].map((name) => [`${name}.${domain}`, ""]),
  ...["x", "x.dns", "default.x", "web.default.x", "far.default.x", "10-0-0-1.default.pod"].map(
    (name) => [`${name}.${domain}`, "NXDOMAIN"],
  ),
  [`${reverseV6} PTR`, `web.${SVC}`],
  [`${reverseV6} ANY`, `web.${SVC}`],
  [`${reverseV6} A`, ""],
  ...[`0.${reverseV6}`, reverseV6.replace("1", "1x"), "x.in-addr.arpa"].map((name) => [
    `${name} PTR`,
    "NXDOMAIN",
  ]),
])("%s is answered with %p", async (question, answer) => {
  expect(await serve().ask(question)).toBe(answer);
});

const template = (type: string, record: string) =>
  `template ANY ${type} test {; answer "{{ .Name }} ${record}"; }; kubernetes`;

test.each([
  ["hosts", "host.test AAAA", "fd02::1"],
  ["hosts", "host.test A", "192.0.2.1"],
  ["hosts", "host.test TXT", ""],
  ["hosts /etc/hosts other", "host.test", "SERVFAIL"],
  ["hosts; kubernetes", "1.0.96.10.in-addr.arpa PTR", `web.${SVC}`],
  ["kubernetes {; fallthrough; }", `none.${SVC}`, "SERVFAIL"],
  ["kubernetes {; fallthrough; }", `web.${SVC}`, "10.96.0.1"],
  ["kubernetes cluster.local", `${reverseV6} PTR`, "SERVFAIL"],
  ["rewrite type TXT A; hosts", "host.test TXT", "192.0.2.1"],
  ["rewrite type TXT A; hosts", "host.test AAAA", "fd02::1"],
  ...[
    ["x".repeat(63), "NXDOMAIN"],
    ["x".repeat(64), "SERVFAIL"],
    ["x.", "SERVFAIL"],
    [`${"x.".repeat(119)}x`, "NXDOMAIN"],
    [`${"x.".repeat(119)}xx`, "SERVFAIL"],
  ].map(([name, answer]) => [`rewrite name a ${name}.${domain}; kubernetes`, "a", answer!]),
  [template("A", "A 192.0.2.9"), "a.test", "192.0.2.9"],
  [template("A", "{{ .Type }} 192.0.2.9"), "a.test ANY", "192.0.2.9"],
  [template("ANY", "{{ .Type }} 192.0.2.9"), "a.test", "192.0.2.9"],
  [template("A", "A 192.0.2.9"), `web.${SVC}`, "10.96.0.1"],
  [template("ANY", `CNAME web.${SVC}`), "a.test", `web.${SVC},10.96.0.1`],
  [template("ANY", `CNAME web.${SVC}`), "a.test AAAA", `web.${SVC},fd00::1`],
  [template("ANY", `CNAME web.${SVC}`), "a.test SRV", `web.${SVC}`],
  [template("ANY", "CNAME far.example"), "a.test", "far.example"],
  [template("SRV", "SRV 0 1 65535 b"), "a.test SRV", "0 1 65535 b"],
  ...["SRV 0 1 65536 b", "SRV 0 -1 1 b", "SRV 0 1 1 a..b", "1x SRV 0 1 1 b", "LOC 1"].map(
    (record) => [template("SRV", record), "a.test SRV", "SERVFAIL"],
  ),
  ["template IN A {; rcode NOERROR; }", "a", ""],
  ["template IN A {; rcode REFUSED; }", "a", "REFUSED"],
  ...[
    ["0x10", "0", "10.0.0.16"],
    ["10", "8", "10.0.0.8"],
    ["18", "8", "SERVFAIL"],
    ["32", "10", "SERVFAIL"],
  ].map(([text, base, answer]) => [
    `template IN A {; match ^([^.]+); answer "a A 10.0.0.{{ parseInt (index .Match 1) ${base} 5 }}"; }`,
    text!,
    answer!,
  ]),
])("with %s, %s is answered with %p", async (directives, question, answer) => {
  expect(await serve(directives).ask(question)).toBe(answer);
});

test("a rewritten suffix is restored in the names within MX and SOA records", async () => {
  const rule = "rewrite name suffix .old .test answer auto";
  for (const [record, data] of [
    ["MX 1 mail.test", { exchange: "mail.old" }],
    ["SOA ns.test r 1 1 1 1 1", { mname: "ns.old" }],
  ] as const)
    expect(
      (await serve(`${rule}; ${template("ANY", record)}`).respond("a.old ANY")).answers,
    ).toMatchObject([{ name: "a.old", data }]);
});

test("a name outside every server block is refused, and cannot be an alias's target", async () => {
  const { ask } = serve("kubernetes", domain);
  expect([await ask("a.test"), await ask(`far.${SVC}`)]).toEqual(["REFUSED", "SERVFAIL"]);
});

test.each([
  ["log", ["NOERROR", "NXDOMAIN", "SERVFAIL"]],
  ["log test", ["SERVFAIL"]],
  ["log {; class success; }", ["NOERROR"]],
  ["log {; class denial; }", ["NXDOMAIN"]],
  ["log {; class error; }", ["SERVFAIL"]],
])("%s logs %j", async (directive, expected) => {
  const { ask, logged } = serve(`kubernetes; ${directive}`);
  for (const name of [`web.${SVC}`, `none.${SVC}`, "a.test"]) await ask(name);
  expect(logged).toEqual(expected);
});

test("fragments and responses get no answer, and a later EDNS version gets BADVERS", async () => {
  const { handler } = serve();
  const rcodeOf = async (message: Uint8Array) => (await handler.serveDns(message, false))?.rcode;
  expect(await rcodeOf(new Uint8Array(11))).toBeUndefined();
  expect(await rcodeOf(new Uint8Array(12))).toBe(1);
  expect(await rcodeOf(queryOf("a", { type: "response" }))).toBeUndefined();
  expect(
    await rcodeOf(
      queryOf("a", { additionals: [{ type: "OPT", name: ".", ednsVersion: 1 } as packet.Answer] }),
    ),
  ).toBe(16);
});

test.each([
  ["db", "AAAA", 2],
  ["db", "SRV", undefined],
  ["web", "A", undefined],
])("the answer for %s %s has %p rotations", async (name, type, count) => {
  expect(
    (await serve().handler.serveDns(queryOf(`${name}.${SVC} ${type}`), false))!.rotations?.length,
  ).toBe(count);
});

test("a verified pod name lasts while a pod has its IP, and a namespace's until it is deleted", async () => {
  const { ask, zone } = serve("kubernetes {; pods verified; }");
  for (const [change, answer] of [
    [1, "10.0.0.1"],
    [1, "10.0.0.1"],
    [-1, "10.0.0.1"],
    [-1, "NXDOMAIN"],
  ] as const) {
    for (const ip of ["invalid", "10.0.0.1"]) zone.adjustPodIpCount("default", ip, change);
    expect(await ask(`10-0-0-1.default.pod.${domain}`)).toBe(answer);
    expect(await ask(`10-0-0-1.default.x.pod.${domain}`)).toBe("NXDOMAIN");
  }
  zone.setNamespace("default", false);
  expect(await ask(SVC)).toBe("NXDOMAIN");
});

test("an address keeps its PTR record when another Service with it is deleted", async () => {
  const { ask, respond, zone } = serve();
  zone.setService("default/twin", service("twin", { clusterIP: "fd00::1" }), []);
  zone.setService("default/twin", undefined, []);
  expect(await ask(`${reverseV6} PTR`)).toBe(`web.${SVC}`);
  expect((await respond(`${reverseV6} PTR`)).authorities).toEqual([]);
  expect((await respond(reverseV6)).authorities).toMatchObject([{ type: "SOA" }]);
});

test("the first log directive with the name's zone decides, and an empty answer is a denial", async () => {
  const { ask, logged } = serve("kubernetes;log cluster.local {;class denial;};log other.test");
  for (const question of [`web.${SVC} A`, `web.${SVC} TXT`, "a.other.test A"]) await ask(question);
  expect(logged).toEqual(["NOERROR", "SERVFAIL"]);
});

test("dns-version has the TTL of the specification", () => {
  const zone = new Zone({ domain, ttl: 5, pods: "disabled" });
  expect(zone.lookup(`dns-version.${domain}`, 16).answers[0]!.ttl).toBe(28_800);
});

test("a wildcard in a hosts file stands for one label", async () => {
  const { ask } = serve("hosts", ".", () => "192.0.2.4 *.wild.test\n192.0.2.5 own.wild.test");
  const names = ["a.wild.test", "own.wild.test", "a.b.wild.test", "wild.test"];
  expect(await Promise.all(names.map(ask))).toEqual([
    "192.0.2.4",
    "192.0.2.5",
    "SERVFAIL",
    "SERVFAIL",
  ]);
});

test.each([
  ["0", "192.0.2.1"],
  ["5s", "192.0.2.2"],
])("with reload %s, a changed hosts file gives %s", async (interval, address) => {
  let text = "192.0.2.1 host.test";
  const { ask } = serve(`hosts {; reload ${interval}; }`, ".", () => text);
  text = "192.0.2.2 host.test";
  expect(await ask("host.test")).toBe(address);
});

test("a headless Service with a slice of FQDNs is a CNAME", async () => {
  const { ask, zone } = serve();
  zone.setService("default/named", service("named", { clusterIP: "None" }), [
    { ...slice("named", [{ ip: `web.${SVC}` }], []), addressType: "FQDN" },
  ]);
  expect(await ask(`named.${SVC}`)).toBe(`web.${SVC},10.96.0.1`);
});

const cacheWith = (...options: string[]): string => `cache {;${options.join(";")};}`;

test.each<[cache: string, answer: number, denial: number]>([
  ["", 5, 5],
  ["cache", 5, 5],
  [cacheWith("success 1024 3 0"), 3, 5],
  [cacheWith("denial 1024 2 0"), 5, 2],
  [cacheWith("success 1024 60 20"), 20, 5],
  [cacheWith("denial 1024 60 30"), 5, 30],
  ["cache other.test {;success 1024 60 20;}", 5, 5],
])(
  "with %j, the cluster's answers have a TTL of %d, and its denials of %d",
  async (cache, ...ttls) => {
    const { respond } = serve(`kubernetes;${cache}`);
    expect((await respond(`web.${SVC}`)).answers).toMatchObject([{ ttl: ttls[0] }]);
    for (const question of [`none.${SVC}`, `web.${SVC} MX`])
      expect((await respond(question)).authorities).toMatchObject([{ ttl: ttls[1] }]);
  },
);

test("the cache's limits hold in every order of an answer's records, and leave EDNS alone", async () => {
  const { handler } = serve(`kubernetes;${cacheWith("success 1024 60 20")}`);
  const opt = { type: "OPT", name: ".", udpPayloadSize: 1232 } as packet.Answer;
  const query = queryOf(`db.${SVC} AAAA`, { additionals: [opt] });
  const { bytes, rotations = [] } = (await handler.serveDns(query, false))!;
  expect(rotations.length).toBeGreaterThan(0);
  for (const each of [bytes, ...rotations])
    expect(packet.decode(Buffer.from(each))).toMatchObject({
      answers: [{ ttl: 20 }, { ttl: 20 }],
      additionals: [{ type: "OPT", flags: 0 }],
    });
});

test("without a cache, a hosts file keeps its TTL", async () => {
  expect((await serve("hosts").respond("host.test")).answers).toMatchObject([{ ttl: 3600 }]);
});

test("a hosts file has all addresses of a name, and a reverse name for all but a wildcard", async () => {
  const lines = ["nonsense a.test", "192.0.2.1 *.test a.test b.test", "::ffff:192.0.2.2 a.test"];
  const { ask } = serve("hosts", ".", () => lines.join("\n"));
  const sorted = async (question: string) => (await ask(question)).split(",").sort();
  expect(await sorted("a.test")).toEqual(["192.0.2.1", "192.0.2.2"]);
  expect(await sorted("1.2.0.192.in-addr.arpa PTR")).toEqual(["a.test", "b.test"]);
});
