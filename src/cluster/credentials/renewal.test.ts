import { afterEach, beforeEach, expect, setSystemTime, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type KeyPair, Pki } from "./pki.ts";
import { Renewal } from "./renewal.ts";

const DAY = 86_400_000;
const start = Date.now();
const spec = { name: "admin", commonName: "admin" };
let dir: string;
let pki: Pki;
let renewal: Renewal;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-renewal-"));
  pki = Pki.open(dir);
  renewal = new Renewal();
});
afterEach(async () => {
  setSystemTime();
  await renewal.stop();
  rmSync(dir, { recursive: true, force: true });
});

function checkOn(day: number): Promise<void> {
  setSystemTime(start + day * DAY);
  return renewal.check();
}

test("a certificate is renewed 30 days before it expires, or long after, and stays valid if the clock goes back", async () => {
  const used: KeyPair[] = [];
  renewal.issue(pki, spec).onRenewed((pair) => used.push(pair));
  const counts: number[] = [];
  for (const day of [334, 336, 337, 2000]) {
    await checkOn(day);
    counts.push(used.length);
  }
  expect(counts).toEqual([0, 1, 1, 2]);
  expect(pki.readLeaf("admin")).toEqual(used[1]!);
  expect(Date.parse(new X509Certificate(used[1]!.cert).validFrom)).toBeLessThan(start);
});

test("a consumer that fails is called again, and does not hold up others", async () => {
  const certificate = renewal.issue(pki, spec);
  const calls = { failing: 0, other: 0 };
  certificate.onRenewed(() => {
    if (++calls.failing === 1) throw new Error("the disk is full");
  });
  certificate.onRenewed(() => calls.other++);
  for (const day of [400, 401, 402]) await checkOn(day);
  expect(calls).toEqual({ failing: 2, other: 1 });
});

test("a follower waits for the process that issues the certificate", async () => {
  const first = pki.leaf(spec);
  const follower = renewal.watch(pki, "admin");
  await checkOn(400);
  expect(follower.current).toEqual(first);
  const second = pki.leaf(spec);
  await checkOn(400);
  expect(follower.current).toEqual(second);
});
