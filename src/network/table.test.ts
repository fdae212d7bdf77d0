// @integration
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { withoutDynamic } from "./nft.ts";
import { type NftBase, type NftFragment, NftTable } from "./table.ts";
import { FakeNft } from "./testing.ts";

const id = { family: "inet", name: "t" } as const;
const base: NftBase = {
  maps: { pods: "{ type ipv4_addr : verdict; }" },
  chains: [
    {
      name: "forward",
      hook: "filter hook forward priority filter",
      rules: ["ip daddr vmap @pods"],
    },
  ],
};

interface Policy {
  owner: string;
  gone: boolean;
  /** Policies with the same selector share a set, and those for the same pod share a chain. */
  selector: number;
  members: readonly number[];
  kind: string;
  pod: number;
}

const policy: fc.Arbitrary<Policy> = fc.record({
  owner: fc.constantFrom("a", "b", "c", "d"),
  gone: fc.integer({ min: 0, max: 4 }).map((n) => n === 0),
  selector: fc.integer({ min: 1, max: 3 }),
  members: fc.uniqueArray(fc.integer({ min: 1, max: 4 }), { maxLength: 4 }),
  kind: fc.constantFrom("{ type ipv4_addr; }", "{ type ipv4_addr; flags interval; }"),
  pod: fc.integer({ min: 1, max: 3 }),
});

const pieceOf = ({ gone, selector, members, kind, pod }: Policy): NftFragment | undefined =>
  gone
    ? undefined
    : {
        sets: new Map([[`from-${selector}`, kind]]),
        chains: new Map([
          [`pod-${pod}`, members.length > 0 ? [`ip saddr @from-${selector} accept`, "drop"] : []],
        ]),
        elements: new Map([
          ...members.map((m): [string, string] => [`from-${selector} 10.0.0.${m}`, ""]),
          [`pods 10.1.0.${pod}`, `goto pod-${pod}`],
        ]),
      };

test("after any changes, owners that share sets, chains and elements get the same table as a rebuild", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(policy, { maxLength: 3 }), { minLength: 1, maxLength: 8 }),
      (batches) => {
        const table = new NftTable(id, base);
        const kernel = new FakeNft();
        const last = new Map<string, Policy>();
        for (const batch of batches) {
          for (const p of batch) {
            table.set(p.owner, pieceOf(p));
            last.set(p.owner, p);
          }
          const script = table.script();
          if (!script) continue;
          kernel.apply(script.text);
          script.commit();
        }
        const fresh = new NftTable(id, base);
        const expected = new FakeNft();
        for (const [owner, p] of last) fresh.set(owner, pieceOf(p));
        expected.apply(fresh.script()!.text);
        expect(kernel.state).toEqual(expected.state);
      },
    ),
    { numRuns: 500 },
  );
});

test("a large table changes in stages, only one of which affects traffic, with the same result as one transaction", async () => {
  const large: NftFragment = {
    elements: new Map(
      Array.from({ length: 1000 }, (_, i) => [`pods 10.9.${i >> 8}.${i & 255}`, "drop"]),
    ),
  };
  let steps = 0;
  await fc.assert(
    fc.property(
      fc.array(fc.array(policy, { maxLength: 3 }), { minLength: 1, maxLength: 6 }),
      (batches) => {
        const table = new NftTable(id, base);
        const [inSteps, atOnce] = [new FakeNft(), new FakeNft()];
        table.set("large", large);
        for (const batch of [[], ...batches]) {
          for (const p of batch) table.set(p.owner, pieceOf(p));
          const script = table.script();
          if (!script) continue;
          atOnce.apply(script.text);
          if (script.stages) steps++;
          expect(inSteps.applyScript(script).length).toBeLessThanOrEqual(1);
          expect(inSteps.state).toEqual(atOnce.state);
          script.commit();
        }
      },
    ),
    { numRuns: 30, seed: Number(process.env.KUBUN_SEED ?? 1) },
  );
  expect(steps).toBeGreaterThan(0);
});

test("some elements of an owner change without the others", () => {
  const table = new NftTable(id, base);
  const kernel = new FakeNft();
  const next = (elements: [string, string | undefined][]) => {
    table.updateElements("a", new Map(elements));
    const script = table.script();
    if (script) kernel.apply(script.text);
    script?.commit();
    return script?.text;
  };
  next([
    ["pods 10.0.0.1", "drop"],
    ["pods 10.0.0.2", "drop"],
  ]);
  expect(next([["pods 10.0.0.3", "accept"]])).toBe(
    "add element inet t pods { 10.0.0.3 : accept }\n",
  );
  expect(next([["pods 10.0.0.1", undefined]])).toBe("delete element inet t pods { 10.0.0.1 }\n");
  expect(next([["pods 10.0.0.1", undefined]])).toBeUndefined();
  table.set("a", undefined);
  kernel.apply(table.script()!.text);
  expect(kernel.elements.size).toBe(0);
});

const START = "add table inet t\ndelete table inet t\nadd table inet t\n";
const piece: NftFragment = { chains: new Map([["pod-1", ["drop"]]]) };

test("the table is recreated after a script that was not committed", () => {
  const table = new NftTable(id, base);
  table.script()!.commit();
  table.set("a", piece);
  expect(table.script()!.text).toBe("add chain inet t pod-1\nadd rule inet t pod-1 drop\n");
  expect(table.script()!.text).toStartWith(START);
});

test("an invalidation while a script is in flight survives its commit", () => {
  const table = new NftTable(id, base);
  const script = table.script()!;
  table.invalidate();
  script.commit();
  expect(table.script()!.text).toStartWith(START);
});

test("a change while a script is in flight goes into the next script", () => {
  const table = new NftTable(id, base);
  const script = table.script()!;
  table.set("a", piece);
  script.commit();
  expect(table.script()!.text).toBe("add chain inet t pod-1\nadd rule inet t pod-1 drop\n");
});

test("a listing omits only the elements of dynamic sets", () => {
  const listing = (seen: string, members: string) => `table ip t {
\tset affinity-a {
\t\ttype ipv4_addr
\t\tsize 65535
\t\tflags dynamic,timeout
\t\ttimeout 10s
${seen}\t}

\tset members {
\t\ttype ipv4_addr
\t\telements = { ${members} }
\t}
}
`;
  const seen = "\t\telements = { 10.0.0.1 expires 5s,\n\t\t\t     10.0.0.2 expires 9s }\n";
  expect(withoutDynamic(listing(seen, "10.0.0.1"))).toBe(listing("", "10.0.0.1"));
});
