// The same Corefile and queries for CoreDNS and for kubun's DNS server, each on a loopback port.
// KUBUN_PROGRAM tests another executable.
//
// @peers coredns
// @reads src/dns/
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import * as packet from "dns-packet";
import {
  answerData,
  type DecodedResponse,
  FakeUpstream,
  sendQuery,
  service,
  slice,
} from "../../../src/dns/testing.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { DEADLINE, eventually } from "../../../src/testing/until.ts";
import { condaDirectory } from "../../e2e/support/conda-forge.ts";
import { commandOf, type Side, sides, Workspace } from "../flags/programs.ts";

setDefaultTimeout(2 * DEADLINE);

const coredns = join(condaDirectory("coredns"), "bin/coredns");
const { KUBUN_PROGRAM } = process.env;
const SVC = "default.svc.cluster.local";
const many = Array.from({ length: 60 }, (_, i) => `10.1.0.${i + 1}`);
const a = (name: string, data: string, ttl = 3600) => ({ type: "A" as const, name, ttl, data });

const stack = new AsyncDisposableStack();
let api: TestApiServer;
let resolver: FakeUpstream;

beforeAll(async () => {
  resolver = stack.adopt(await FakeUpstream.start(), (it) => it.stop());
  for (const [name, answers] of Object.entries({
    "long.test": [a("long.test", "192.0.2.1")],
    "short.test": [a("short.test", "192.0.2.1", 1)],
    "nas.home.arpa": [a("nas.home.arpa", "192.0.2.2")],
    "large.test": many.map((ip) => a("large.test", ip)),
    "pair.test": [a("pair.test", "192.0.2.1"), a("pair.test", "192.0.2.2")],

    "victim.dots.test": [a("victim.dots.test", "192.0.2.4")],
  }))
    resolver.answers.set(`${name} A`, { answers });
  resolver.answers.set("refused.test A", { rcode: "REFUSED" });
  resolver.answers.set("signed.test A", {
    answers: [a("signed.test", "192.0.2.5")],
    isAuthentic: true,
  });

  api = stack.use(await startApiServer({ kubernetesVersion: "1.34" }));
  const ports = [
    { name: "tcp", port: 53, protocol: "TCP" as const },
    { name: "udp", port: 53, protocol: "UDP" as const },
  ];
  for (const each of [
    service("web", { clusterIP: "10.96.0.7", ports }),
    service("many", { clusterIP: "None" }),
    service("alias", { type: "ExternalName", externalName: "pair.test" }),
    service("numeric", { type: "ExternalName", externalName: "192.0.2.9" }),
  ])
    await api.call("POST", "/api/v1/namespaces/default/services", each);
  await api.call(
    "POST",
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
    slice(
      "many",
      many.map((ip) => ({ ip })),
      [],
    ),
  );
});
afterAll(() => stack.disposeAsync());

const corefileOf = (side: Side): string => {
  const bind = side === "upstream" ? "bind 127.0.0.1" : "";
  return `. {
    ${bind}
    cache 30
    loadbalance
    rewrite NAME regex ^(?P<host>[[:alpha:]]+)(-x)?\\.go\\.test\\.$ {1}{2}.test
    hosts /etc/hosts static.test {
      192.0.2.10 a.static.test outside.test
      fallthrough
    }
    kubernetes cluster.local 10.96.0.0/12 {
      ${side === "upstream" ? `kubeconfig ${api.kubeconfig}` : ""}
    }
    forward . 127.0.0.1:${resolver.port}
  }\n`;
};

for (const side of sides)
  describe.skipIf(side === "upstream" && lacks(["CoreDNS", existsSync(coredns)]))(side, () => {
    let space: Workspace;
    const port = freePort();
    const ask = (name: string, type: packet.RecordType = "A", edns?: number) =>
      sendQuery(port, name, type, edns ? { edns } : {});
    const ttlOf = ({ answers }: DecodedResponse): unknown => (answers![0] as { ttl: number }).ttl;
    const encode = (name: string, flags = 0): Buffer =>
      packet.encode({
        type: "query",
        id: 1,
        flags: packet.RECURSION_DESIRED | flags,
        questions: [{ name, type: "A" }],
      });
    /** The addresses that come first in many responses. */
    async function firstAddresses(name: string): Promise<Set<unknown>> {
      const found = new Set();
      for (let i = 0; i < 200; i++)
        found.add(answerData(await ask(name, "A", 4096)).find((data) => /^\d/.test(data)));
      return found;
    }

    beforeAll(async () => {
      space = new Workspace();
      const conf = `--conf=${space.file("Corefile", corefileOf(side))}`;
      const ours = KUBUN_PROGRAM ? [KUBUN_PROGRAM, "kube-dns"] : commandOf("kubun", "kube-dns");
      const command =
        side === "upstream"
          ? [coredns, `-dns.port=${port}`]
          : [
              ...ours,
              `--listen=127.0.0.1:${port}`,
              "--metrics-port=0",
              `--kubeconfig=${api.kubeconfig}`,
            ];
      await space.start(
        [...command, conf],
        async () => answerData(await ask(`many.${SVC}`)).length > 0,
      );
      await eventually(async () =>
        expect(answerData(await ask(`web.${SVC}`))).toEqual(["10.96.0.7"]),
      );
    });
    afterAll(() => space[Symbol.asyncDispose]());

    test.each<[string, packet.RecordType, string, string[]]>([
      ["nas.home.arpa", "A", "NOERROR", ["192.0.2.2"]],
      ["7.0.96.10.in-addr.arpa", "PTR", "NOERROR", [`web.${SVC}`]],
      ["10.2.0.192.in-addr.arpa", "PTR", "NOERROR", ["a.static.test"]],
      ["long.go.test", "A", "NOERROR", ["192.0.2.1"]],
      [`web.${SVC}`, "SRV", "NOERROR", [`0 50 53 web.${SVC}`]],
      [`udp.udp.web.${SVC}`, "SRV", "NOERROR", [`0 100 53 web.${SVC}`]],
      [`_udp._udp.web.${SVC}`, "A", "NOERROR", ["10.96.0.7"]],
      [`numeric.${SVC}`, "A", "NXDOMAIN", []],
    ])("%s %s is answered with %s %p", async (name, type, rcode, data) => {
      const response = await ask(name, type);
      expect([response.rcode, answerData(response)]).toEqual([rcode, data]);
    });

    test("an unknown address of a reverse zone has that zone's SOA", async () => {
      expect(await ask("9.0.111.10.in-addr.arpa", "PTR")).toMatchObject({
        rcode: "NXDOMAIN",
        authorities: [{ type: "SOA", name: "111.10.in-addr.arpa" }],
      });
    });

    test("the cache's limits apply to the TTLs that clients get", async () => {
      for (const name of ["long.test", "a.static.test"])
        expect(ttlOf(await ask(name)), name).toBeLessThanOrEqual(30);
      expect(ttlOf(await ask("short.test"))).toBeGreaterThan(1);
    });

    test("a response from the cache is authoritative", async () => {
      await ask("long.test");
      await eventually(async () => expect((await ask("long.test")).flag_aa).toBe(true));
    });

    test("REFUSED is not cached", async () => {
      const count = (): number => resolver.queries.filter((q) => q.includes("refused.test")).length;
      await ask("refused.test");
      const before = count();
      await ask("refused.test");
      expect(count()).toBeGreaterThan(before);
    });

    test("a truncated response has the addresses that fit", async () => {
      await ask("large.test", "A", 4096);
      const response = await ask("large.test");
      expect(response.flag_tc).toBe(true);
      expect(response.answers!.length).toBeGreaterThan(10);
    });

    test("any address can come first, but after the CNAME", async () => {
      expect((await firstAddresses("pair.test")).size).toBe(2);
      expect((await firstAddresses(`alias.${SVC}`)).size).toBe(2);
      expect((await firstAddresses(`many.${SVC}`)).size).toBeGreaterThan(30);
      expect(await ask(`alias.${SVC}`)).toMatchObject({
        flag_aa: true,
        answers: [{ type: "CNAME" }, {}, {}],
      });
    });

    test("a client that asks for the AD bit gets it", async () => {
      const response = await sendQuery(port, "", "A", {
        raw: encode("signed.test", packet.AUTHENTIC_DATA),
      });
      expect(response.flags! & packet.AUTHENTIC_DATA).not.toBe(0);
    });

    test("a name with a dot in a label does not share the cache entry of the name that it resembles", async () => {
      const raw = encode("victimXdots.test");
      raw[raw.indexOf("X")] = ".".charCodeAt(0);
      await sendQuery(port, "", "A", { raw });
      const count = (): number => resolver.queries.filter((q) => q.includes("victim.dots")).length;
      const before = count();
      expect(answerData(await ask("victim.dots.test"))).toEqual(["192.0.2.4"]);
      expect(count()).toBe(before + 1);
    });
  });
