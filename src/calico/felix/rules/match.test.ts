// Rules that the API accepts, and that nft would refuse if they were written out as given.
import { expect, test } from "bun:test";
import type { Rule } from "../model/types.ts";
import { matchLines } from "./match.ts";
import { portSet } from "./names.ts";

const ports = [{ first: 80, last: 80 }];
const WITH_PORTS = "meta l4proto { 6, 17, 132, 136 }";

test.each<[Partial<Rule>, string[]]>([
  [{}, ["meta l4proto != 1", "icmp type != 8"]],
  [{ protocol: 1 }, ["meta l4proto 1 icmp type != 8"]],
  [{ protocol: 1, notIcmp: {} }, ["meta l4proto 1"]],
  [{ protocol: 6 }, ["meta l4proto 6"]],
  [{ source: { ports } }, [`${WITH_PORTS} th sport 80`]],
  [{ destination: { ports } }, [`${WITH_PORTS} th dport 80`]],
])("notICMP is tested only if the packet can be ICMP: %j", (fields, lines) => {
  const rule: Rule = { action: "allow", path: "", notIcmp: { type: 8 }, ...fields };
  expect(matchLines(rule, "IPv4")).toEqual(lines);
});

test("any text for a Service gives a set of its own, with a name that nft accepts", () => {
  const sets = ["service/a/b c", "service/a/b;c", `service/a/${"b".repeat(300)}`].map(portSet);
  expect(new Set(sets).size).toBe(3);
  for (const name of sets) expect(name).toMatch(/^[\w-]{1,255}$/);
  expect(portSet("service/default/web")).toBe("p-service/default/web");
});
