// Checks the import rules of ARCHITECTURE.md. Dependencies point one way:
//   cmd → kind, backup → cluster → components → systems → network, client, rpc, pod → api → platform
// A system reaches another only through client/ or a generated stub.
//
// There are no cycles between files or directories, even for types, except those that
// imports.ts names. Shared code usually goes in the package's model/.
//
// Only a runtime's adapter and tests use that runtime's own APIs, and what the web build imports
// uses Web APIs alone.

import { join, resolve } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { bunApi, denoApi } from "./bun-api.ts";
import type { Edges } from "./cycles.ts";
import { importCycles, imports } from "./imports.ts";
import { isTest, layerViolations, misplacedCode, packageOf } from "./layers.ts";
import { nonWebApis } from "./web-imports.ts";

const root = resolve(import.meta.dirname, "../..");

/** The text of each file below src/, by its path from the root. */
async function read(): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for await (const file of new Bun.Glob("src/**/*.{ts,tsx}").scan(root))
    found.set(file, await Bun.file(join(root, file)).text());
  return found;
}

const ownApis = { bun: bunApi, deno: denoApi };

/** Uses of a runtime's own APIs outside of its adapter. */
function runtimeApis(sources: ReadonlyMap<string, string>): string[] {
  return [...sources].flatMap(([file, source]) =>
    Object.entries(ownApis).flatMap(([runtime, firstUse]) => {
      const adapter = `src/platform/runtime/adapter/${runtime}/`;
      const used = file.startsWith(adapter) || isTest(file) ? undefined : firstUse(source);
      return used === undefined
        ? []
        : `${file} uses ${used}, which only ${adapter} may: take Node's modules, or src/platform/runtime`;
    }),
  );
}

/** The control plane's packages, which must also run on macOS. */
const portable: readonly string[] = [
  "store",
  "apiserver",
  "controllers",
  "scheduler",
  "simulation",
  "client",
  "library",
];

/** Chains of imports from the control plane to platform/linux/. */
function linuxInControlPlane(edges: Edges): string[] {
  const chains = new Map(
    [...edges.keys()]
      .filter((file) => portable.includes(packageOf(file)) && !isTest(file))
      .map((file) => [file, file]),
  );
  const found: string[] = [];
  for (const [file, chain] of chains) {
    if (file.startsWith("src/platform/linux/"))
      found.push(`${chain}: the control plane must not depend on Linux`);
    else
      for (const target of edges.get(file) ?? [])
        if (!chains.has(target)) chains.set(target, `${chain} → ${target}`);
  }
  return found;
}

/** Uses of devDependencies, which an installed kubun lacks. */
function devDependencyUses(sources: ReadonlyMap<string, string>): string[] {
  const names = Object.keys(manifest.devDependencies);
  return [...sources].flatMap(([file, source]) => {
    if (isTest(file)) return [];
    const code = source.replace(/^\s*(?:\/\/|\/?\*|import type ).*$/gm, "");
    const used = names.filter((name) =>
      new RegExp(`(?:\\bfrom|\\bimport|\\brequire)\\s*\\(?\\s*"${name}["/]`).test(code),
    );
    return used.map((name) => `${file} uses ${name}, which package.json has among devDependencies`);
  });
}

const webEntryPoints: readonly string[] = ["src/library/web.ts", "src/library/view.ts"];

const sources = await read();
const edges = imports(sources);
const found = [
  ...layerViolations(imports(sources)),
  ...misplacedCode(sources),
  ...importCycles(edges),
  ...runtimeApis(sources),
  ...linuxInControlPlane(edges),
  ...devDependencyUses(sources),
  ...nonWebApis(sources, webEntryPoints),
];
for (const problem of found) console.error(problem);
if (found.length > 0) process.exit(1);
console.log("dependencies point the right way");
