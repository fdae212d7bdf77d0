// What a test needs from the machine.
//
//   describe.skipIf(lacks("root", "bird"))("BGP beside BIRD", () => { … });
//
// A test that needs root belongs in a file named *.system.test.ts. CI fails on a
// skipped test that is not listed in scripts/tests/allowed-skips.ts.
import { existsSync } from "node:fs";

/**
 * "root", the name of a program, an absolute path, or a custom requirement such as
 * `["IPv6", hasIPv6]`.
 */
export type Need = string | readonly [what: string, isMet: boolean];

/** What the embedded runtime needs to run a test's containers. */
export const containers: readonly Need[] = [
  "root",
  "runc",
  "conmon",
  "/usr/lib/cni/bridge",
  "busybox",
];

/** What containerd needs to run a test's containers. */
export const containerdContainers: readonly Need[] = [
  "root",
  "containerd",
  "runc",
  "/usr/lib/cni/bridge",
  "busybox",
];

/** What a test needs to simulate hosts with network namespaces. */
export const hosts: readonly Need[] = ["root", "ip", "bridge", "nsenter", "busybox"];

/** The line with which a test process reports why it skips tests. The runner collects these. */
export const SKIP_PREFIX = "skipped: ";

/** Debian installs daemons outside of an ordinary PATH. */
const DAEMON_PATH = "/usr/sbin:/sbin:/usr/lib/frr";

function isMet(need: Need): boolean {
  if (typeof need !== "string") return need[1];
  if (need === "root") return process.getuid?.() === 0;
  return need.startsWith("/")
    ? existsSync(need)
    : Bun.which(need, { PATH: `${process.env.PATH}:${DAEMON_PATH}` }) !== null;
}

/** A sentence such as "needs root, bird" that names the unmet needs; undefined if all are met. */
export function unmet(...needs: readonly Need[]): string | undefined {
  const names = needs
    .filter((need) => !isMet(need))
    .map((need) => (typeof need === "string" ? need : need[0]));
  return names.length > 0 ? `needs ${names.join(", ")}` : undefined;
}

const reported = new Set<string>();

/** Whether a test with these needs has to be skipped here. Prints the reason, once. */
export function lacks(...needs: readonly Need[]): boolean {
  const reason = unmet(...needs);
  if (reason === undefined) return false;
  if (!reported.has(reason)) console.log(`${SKIP_PREFIX}${reason}`);
  reported.add(reason);
  return true;
}

/** Whether this is `npm run test:all`, which runs more iterations and also runs the slow tests. */
export const isExhaustive = process.env.KUBUN_TEST_ALL === "1";

/** Pass this to `lacks` to run a slow test only in `npm run test:all`. */
export const exhaustive: Need = ["npm run test:all, or KUBUN_TEST_ALL=1", isExhaustive];
