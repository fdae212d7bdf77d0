import { expect, test } from "bun:test";
import type * as networking from "../../api/gen/networking/v1.ts";
import { DELETION_GRACE_PERIOD, FINALIZER, nextAction } from "./core.ts";

const now = Date.UTC(2026, 0, 1);
const cidr = (name: string, cidrs: string[], metadata: object = {}): networking.ServiceCIDR => ({
  metadata: { name, finalizers: [FINALIZER], ...metadata },
  spec: { cidrs },
});
const own = cidr("kubernetes", ["10.96.0.0/16"]);
const terminating = (milliseconds: number) =>
  cidr("more", ["10.200.0.0/24"], {
    deletionTimestamp: new Date(now - milliseconds).toISOString(),
  });

test("a ServiceCIDR first gets its finalizer, then its Ready condition", () => {
  const fresh = cidr("more", ["10.200.0.0/24"], { finalizers: [] });
  expect(nextAction(fresh, [own, fresh], [], now).do).toBe("protect");
  const reported = nextAction(own, [own], [], now);
  expect(reported).toMatchObject({ do: "report", condition: { type: "Ready", status: "True" } });
  if (reported.do !== "report") throw new Error("it was not reported");
  const conditions = [{ ...reported.condition, lastTransitionTime: "" }];
  expect(nextAction({ ...own, status: { conditions } }, [own], [], now).do).toBe("nothing");
});

test("the finalizer is removed once no address needs the ServiceCIDR and the grace period has passed", () => {
  const old = terminating(DELETION_GRACE_PERIOD);
  const rows: [
    title: string,
    range: networking.ServiceCIDR,
    others: networking.ServiceCIDR[],
    addresses: string[],
    expected: string,
  ][] = [
    ["only it contains an allocated address", old, [own], ["10.200.0.7"], "report"],
    [
      "another range has the address too",
      old,
      [own, cidr("wide", ["10.0.0.0/8"])],
      ["10.200.0.7"],
      "release",
    ],
    ["addresses are elsewhere", old, [own], ["10.96.0.1", "fd00::1"], "release"],
    ["it was deleted a moment ago", terminating(0), [own], [], "wait"],
  ];
  for (const [title, range, others, addresses, expected] of rows)
    expect([title, nextAction(range, [range, ...others], addresses, now).do]).toEqual([
      title,
      expected,
    ]);
});
