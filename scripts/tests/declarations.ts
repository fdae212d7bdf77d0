// What a test file declares to the runner, in comment lines such as `// @peers helm deno`.
// docs/internals/testing.md describes them.

import { isPeer, type Peer } from "./peers.ts";
import { costTags, headerOf } from "./tiers.ts";

/** Other conditions under which a file can run, and the variables that select them. */
export const variants = {
  containerd: { KUBUN_E2E_RUNTIME: "containerd" },
  "store-cluster": { KUBUN_E2E_STORE: "cluster" },
  "store-etcd": { KUBUN_E2E_STORE: "etcd" },
  deno: { KUBUN_E2E_DENO: "1" },
  web: { KUBUN_WEB: "1" },
} as const;

export type Variant = keyof typeof variants;

const needs = [
  /** For a unit file: /proc, or a call that macOS lacks. The other tiers always need Linux. */
  "linux",
  /** The machine's network, to download packages. */
  "network",
  /** The CPUs before other jobs, for elections and health checks that time out after a second. */
  "cpu",
  /** No other job beside it. */
  "all-cpus",
  /** Hours, because it takes as long as its number of generated cases asks for. */
  "time",
] as const;

export type Need = (typeof needs)[number];

export interface Declarations {
  needs: Need[];
  peers: Peer[];
  /** Peers that only the slow tests use. */
  "slow-peers": Peer[];
  variants: Variant[];
  /** Variants that only `test:all` runs. */
  "slow-variants": Variant[];
  /** Seeds with which the file once failed. `test:all` runs it with each of them. */
  seeds: string[];
  /** Prefixes of the paths that it reads without importing them. */
  reads: string[];
  /** The words of the name of a test that also runs with the program on Deno. */
  "on-deno": string[];
  /** The words of the reason why the file cannot run with the program on Deno. */
  "not-on-deno": string[];
}

const isVariant = (value: string): boolean => Object.hasOwn(variants, value);

const validators: Readonly<Record<keyof Declarations, (value: string) => boolean>> = {
  needs: (value) => needs.includes(value as Need),
  peers: isPeer,
  "slow-peers": isPeer,
  variants: isVariant,
  "slow-variants": isVariant,
  seeds: (value) => /^\d+$/.test(value),
  reads: () => true,
  "on-deno": () => true,
  "not-on-deno": () => true,
};

/** Throws for an unknown tag or value, because a misspelled one would silently run fewer tests. */
export function parseDeclarations(file: string, source: string): Declarations {
  const found: Declarations = {
    needs: [],
    peers: [],
    "slow-peers": [],
    variants: [],
    "slow-variants": [],
    seeds: [],
    reads: [],
    "on-deno": [],
    "not-on-deno": [],
  };
  for (const [, name, text] of headerOf(source).matchAll(/^\/\/ @(\S+)(.*)$/gm)) {
    if (Object.hasOwn(costTags, name!)) continue;
    if (!Object.hasOwn(validators, name!)) throw new Error(`${file}: unknown tag @${name}`);
    const tag = name as keyof Declarations;
    for (const value of text!.match(/\S+/g) ?? []) {
      if (!validators[tag](value)) throw new Error(`${file}: @${tag} does not take "${value}"`);
      (found[tag] as string[]).push(value);
    }
  }
  return found;
}
