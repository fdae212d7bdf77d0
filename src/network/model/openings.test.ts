import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { FIREWALL_ANNOTATION, findFirewallDoubt } from "../../api/rules/node-firewall.ts";
import { nodeFirewallOf, openingsOf } from "./openings.ts";
import { modelOf } from "./testing.ts";

test("a firewall that cannot test the mark gets each source with its ports", () => {
  const allowedSources = ["192.0.2.2/32", "10.244.0.0/16"];
  const { openings, whereOwned = [] } = openingsOf([modelOf({ state: { allowedSources } })]);
  const mark = [0xa000_0050, 0xf000_0050] as const;
  expect(openings).toEqual([
    { hook: "input", mark, family: "IPv4" },
    { hook: "forward", mark, family: "IPv4" },
    { hook: "output", outLink: "kb-1" },
  ]);
  const { inputs = [], trusted } = Object.groupBy(whereOwned, ({ port }) =>
    port ? "inputs" : "trusted",
  );
  expect(trusted).toEqual([
    { hook: "input", link: "kb-1" },
    { hook: "forward", link: "kb-1" },
    { hook: "forward", outLink: "kb-1" },
    { hook: "output", outLink: "kb-1" },
    { hook: "forward", source: "10.244.0.0/16" },
    { hook: "forward", destination: "10.244.0.0/16" },
  ]);
  const bySource = Object.groupBy(inputs, ({ source }) => source!);
  const portsOf = (source: string): string =>
    bySource[source]!.map(({ destination = "", port }) => `${destination}:${port}`).join(" ");
  expect(Object.keys(bySource).map(portsOf)).toEqual([
    ":30443 192.0.2.1:8443",
    ":30443 :443 :9100 10.244.0.1:10249 10.244.0.1:5353 10.244.0.1:6443 192.0.2.1:10249 192.0.2.1:5432 192.0.2.1:6443 192.0.2.1:8443",
    "10.244.0.1:10249 10.244.0.1:5353 10.244.0.1:6443 192.0.2.1:10249",
  ]);
  expect(Object.keys(bySource)).toEqual(["0.0.0.0/0", "192.0.2.2/32", "203.0.113.0/24"]);
});

test.each([
  ["192.0.2.1", 6443, false],
  ["192.0.2.1", 5432, false],
  ["192.0.2.1", 22, true],
  ["10.244.0.1", 5432, true],
  ["198.51.100.1", 22, false],
])("reach doubts that a pod gets to %s port %d behind a firewall: %p", (ip, port, isDoubted) => {
  const report = JSON.stringify(nodeFirewallOf([modelOf()], "ip filter INPUT"));
  const nodes = ["", "{}", "null", report].map((text) => ({
    metadata: { name: "one", annotations: { [FIREWALL_ANNOTATION]: text } },
  }));
  const doubt = findFirewallDoubt(nodes as unknown as core.Node[], ip, "tcp", port);
  expect(doubt?.includes(`node one (ip filter INPUT) drops port ${port}/tcp`) ?? false).toBe(
    isDoubted,
  );
});
