// Holds which way dependencies point:
//   cmd → cluster → each system → network, client, rpc → api → platform
// A system never imports another one; it reaches it through client/ or a stub
// generated from proto/. Only cluster/, cmd/, library/ and testing/ see several systems.
//
// Within a room neither folders nor files import each other in a circle, types
// included: what several of them need lies below them, as a rule in model/.
//
// Only platform/ uses what Bun alone has, so that another JavaScript runtime needs
// no more than that. Tests may, for they run on Bun.
import { dirname, join, relative, resolve } from "node:path";
import manifest from "../package.json" with { type: "json" };
import { bunApi } from "./bun-api.ts";
import { type Edges, shortestCircles } from "./circles.ts";

const root = resolve(import.meta.dirname, "..");

/** What each room may import besides itself. Rooms not named are systems. */
const layers: Record<string, readonly string[]> = {
  platform: [],
  api: ["platform"],
  rpc: ["api", "platform"],
  client: ["rpc", "api", "platform"],
  network: ["client", "rpc", "api", "platform"],
};
const system: readonly string[] = ["network", "client", "rpc", "api", "platform"];
/** Rooms that see every system. */
const above: readonly string[] = ["cmd", "library", "testing", "main.ts"];

/** Tests may use what tests of several rooms share, and other systems as peers. */
const isTest = (file: string): boolean => file.endsWith(".test.ts") || file.endsWith("/testing.ts") || file.includes("/testing/");

const roomOf = (file: string): string => file.split("/")[1]!;

/** Whether files of the room may import another room. */
const mayImport = (room: string, other: string): boolean =>
  other === room || (room === "cluster" ? !above.includes(other) : (layers[room] ?? system).includes(other));

/** The text of each file below src/, by its path from the root. */
async function read(): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for await (const file of new Bun.Glob("src/**/*.{ts,tsx}").scan(root)) found.set(file, await Bun.file(join(root, file)).text());
  return found;
}

/** What each file imports, by paths from the root. */
function imports(sources: ReadonlyMap<string, string>): Edges {
  const found = new Map<string, Set<string>>();
  for (const [file, source] of sources) {
    // Type-only imports count too, so the text is scanned instead of what is left after compiling.
    const paths = source.matchAll(/(?:from|import)\s*\(?\s*"(\.[^"]+)"/g);
    found.set(file, new Set(Array.from(paths, ([, path]) => relative(root, resolve(root, dirname(file), path!)))));
  }
  return found;
}

/** Imports of rooms that a file's own may not know. */
function wrongWay(edges: Edges): string[] {
  return [...edges].flatMap(([file, targets]) => {
    const room = roomOf(file);
    if (above.includes(room) || isTest(file)) return [];
    const isFine = (target: string) => {
      const [top, other] = target.split("/") as [string, string];
      return top === "wasm" || top === "proto" || (top === "src" && mayImport(room, other));
    };
    return [...targets]
      .filter((target) => !isFine(target))
      .map((target) => {
        const isAbove = ["cluster", ...above].includes(roomOf(target));
        return `${file} imports ${target}: ${isAbove ? "that room puts this one to use, and not the other way round" : "a system reaches another one through client/ or a stub from proto/"}`;
      });
  });
}

/** Circles of files and of folders, within rooms. */
function circles(edges: Edges): string[] {
  const files = new Map<string, Set<string>>();
  const folders = new Map<string, Set<string>>();
  for (const [file, targets] of edges) {
    if (isTest(file)) continue;
    const near = [...targets].filter((target) => edges.has(target) && roomOf(target) === roomOf(file));
    files.set(file, new Set(near));
    const folder = dirname(file);
    const others = near.map((target) => dirname(target)).filter((other) => other !== folder);
    folders.set(folder, new Set([...(folders.get(folder) ?? []), ...others]));
  }
  const say = (what: string, remedy: string) => (circle: readonly string[]) =>
    `${what} import each other: ${[...circle, circle[0]].join(" → ")}; ${remedy}`;
  return [
    ...shortestCircles(files).map(say("files", "move what both need, often a type, to a file of its own")),
    ...shortestCircles(folders).map(say("folders", "move what both need below them, such as to the room's model/")),
  ];
}

/** Uses of Bun's own APIs outside of platform/. */
function runtimeApis(sources: ReadonlyMap<string, string>): string[] {
  return [...sources].flatMap(([file, source]) => {
    if (roomOf(file) === "platform" || isTest(file)) return [];
    const used = bunApi(source);
    return used === undefined ? [] : [`${file} uses ${used}, which only Bun has: take Node's modules, or a function of src/platform`];
  });
}

/** Where the control plane starts. It also runs on systems other than Linux. */
const portable: readonly string[] = ["store", "apiserver", "controllers", "scheduler", "simulation", "client", "library"];

/** Chains of imports from the control plane to platform/linux/. */
function linuxInControlPlane(edges: Edges): string[] {
  const chains = new Map([...edges.keys()].filter((file) => portable.includes(roomOf(file)) && !isTest(file)).map((file) => [file, file]));
  const found: string[] = [];
  for (const [file, chain] of chains) {
    if (file.startsWith("src/platform/linux/")) found.push(`${chain}: the control plane must not depend on Linux`);
    else for (const target of edges.get(file) ?? []) if (!chains.has(target)) chains.set(target, `${chain} → ${target}`);
  }
  return found;
}

/** Packages that an installed kubun would not have: those that only developers get. */
function developersPackages(sources: ReadonlyMap<string, string>): string[] {
  const names = Object.keys(manifest.devDependencies);
  return [...sources].flatMap(([file, source]) => {
    if (isTest(file)) return [];
    const code = source.replace(/^\s*(?:\/\/|\/?\*|import type ).*$/gm, "");
    const used = names.filter((name) => new RegExp(`(?:\\bfrom|\\bimport|\\brequire)\\s*\\(?\\s*"${name}["/]`).test(code));
    return used.map((name) => `${file} uses ${name}, which package.json has among devDependencies`);
  });
}

const sources = await read();
const edges = imports(sources);
const found = [
  ...wrongWay(edges),
  ...circles(edges),
  ...runtimeApis(sources),
  ...linuxInControlPlane(edges),
  ...developersPackages(sources),
];
for (const problem of found) console.error(problem);
if (found.length > 0) process.exit(1);
console.log("dependencies point the right way");
