import { describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { type Hash, Maglev } from "../network/maglev/maglev.ts";
import { annotationError } from "./load-balancing.ts";
import { serviceFragment } from "./rules.ts";
import { servicePorts } from "./service-ports.ts";
import { LOAD_BALANCING_ANNOTATION, type LoadBalancing } from "./settings.ts";
import { service, slice } from "./testing.ts";

const context = { family: "IPv4" as const, hasPodCidrs: true, maglev: new Maglev() };
const addresses = (count: number) =>
  Array.from({ length: count }, (_, i) => `10.244.${i % 10}.${2 + Math.floor(i / 10)}`);

function web(annotation?: string, spec: Partial<coreV1.ServiceSpec> = {}): coreV1.Service {
  const base = service("web", {
    clusterIP: "10.96.0.1",
    ports: [{ port: 80, nodePort: 30080 }],
    externalIPs: ["192.0.2.1"],
    ...spec,
  });
  if (annotation !== undefined)
    base.metadata.annotations = { [LOAD_BALANCING_ANNOTATION]: annotation };
  return base;
}

function pieceOf(of: coreV1.Service, ips: readonly string[], fallback?: LoadBalancing) {
  const backends = ips.map((ip) => ({ ip }));
  return serviceFragment(
    servicePorts(of, [slice("web", backends, [{ port: 8080 }])], { node: "n1" }, "IPv4", fallback),
    context,
  );
}

describe("load balancing", () => {
  test.each<[string | undefined, LoadBalancing, string, string]>([
    [undefined, "auto", "to-one-of-3", "nodeport-flow-hash-61"],
    ["flow-hash", "auto", "cluster-ip-flow-hash-61", "nodeport-flow-hash-61"],
    ["client-hash", "random", "cluster-ip-client-hash-251", "nodeport-client-hash-251"],
    [undefined, "client-hash", "cluster-ip-client-hash-251", "nodeport-client-hash-251"],
    ["maglev", "flow-hash", "cluster-ip-flow-hash-61", "nodeport-flow-hash-61"],
    ["random", "flow-hash", "to-one-of-3", "external-"],
  ])(
    "annotation %p with default %p uses %s for the cluster IP and %s for the node port",
    (annotation, fallback, inside, outside) => {
      const { elements } = pieceOf(web(annotation), addresses(3), fallback);
      expect(elements!.get("service-ips 10.96.0.1 . tcp . 80")).toBe(`goto ${inside}`);
      expect(elements!.get("service-nodeports tcp . 30080")).toStartWith(`goto ${outside}`);
    },
  );

  test("hashes in the Service's own chains where it needs them", () => {
    const sticky = { sessionAffinity: "ClientIP" } as const;
    for (const spec of [sticky, { externalTrafficPolicy: "Local" } as const]) {
      const rules = [...pieceOf(web("client-hash", spec), addresses(3)).chains!.values()]
        .flat()
        .join("\n");
      expect(rules).toContain("jhash ip saddr mod 251 seed");
      expect(rules).not.toContain("numgen");
    }
  });

  // The kernel's cost for a chain or an anonymous map grows with the number of the others; an
  // element's does not.
  test.each([1, 3, 100])("a hashed Service with %i endpoints adds only map elements", (count) => {
    const { chains, sets } = pieceOf(web("flow-hash"), addresses(count));
    expect([chains!.size, sets!.size]).toEqual([0, 0]);
  });

  test("an invalid annotation is reported with the valid values", () => {
    expect(annotationError(web("maglev"), "auto")).toBe(
      'Annotation kubun.dev/load-balancing is "maglev", but must be one of auto, random, flow-hash, client-hash; using auto',
    );
    expect([undefined, "random"].map((value) => annotationError(web(value), "auto"))).toEqual([
      undefined,
      undefined,
    ]);
  });
});

describe("the flows that move", () => {
  const tableOf = (hash: Hash, ips: readonly string[]): string[] =>
    [...pieceOf(web(hash, { externalIPs: [] }), ips).elements!]
      .filter(([key]) => key.startsWith("nodeport-endpoints "))
      .map(([, endpoint]) => endpoint);

  /**
   * The kernel scales a hash to the table's size, so tables of two sizes compare at the same
   * fraction of their lengths.
   */
  function movedShare(before: readonly string[], after: readonly string[]): number {
    const points = before.length === after.length ? before.length : before.length * after.length;
    const at = (table: readonly string[], point: number) =>
      table[Math.floor((point * table.length) / points)];
    let moved = 0;
    for (let point = 0; point < points; point++)
      if (at(before, point) !== at(after, point)) moved++;
    return moved / points;
  }

  /**
   * Formats a row of the table in the docs: the flows that move, averaged over each group of `gone`
   * removed endpoints.
   */
  function row(count: number, gone: number): string {
    const all = addresses(count);
    const groups = Array.from({ length: Math.min(10, count / gone) }, (_, group) =>
      all.toSpliced(group * gone, gone),
    );
    const mean = (hash: Hash) => {
      const before = tableOf(hash, all);
      return (
        groups.reduce((sum, left) => sum + movedShare(before, tableOf(hash, left)), 0) /
        groups.length
      );
    };
    const percent = (share: number) => `${(share * 100).toFixed(1)}%`;
    return `| ${count} | ${gone} | ${percent(gone / count)} | ${percent(mean("flow-hash"))} | ${percent(mean("client-hash"))} |`;
  }

  test("are those that docs/reference/networking.md lists", async () => {
    const rows = [
      row(3, 1),
      row(6, 1),
      row(10, 1),
      row(20, 1),
      row(100, 1),
      row(12, 4),
      row(100, 10),
      row(7, 1),
    ];
    expect(
      await Bun.file(new URL("../../docs/reference/networking.md", import.meta.url)).text(),
    ).toContain(rows.join("\n"));
  });
});
