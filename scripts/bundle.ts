// Compiles the sources ahead into `dist/bundle`, from which clusters start
// sooner, as long as no source is newer. npm runs this when it installs the
// packages of a checkout, and before it packs one.
//
// A process keeps the text and the bytecode of each file that it has loaded, in
// memory that it shares with no other. So what the same kinds of processes always
// run is one file, and each part that is loaded on demand is a file of its own.
// Bun writes bytecode for CommonJS alone, which it doesn't split: it first splits
// the sources as modules, and then compiles the pieces.
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { keepParts } from "./earlier-parts.ts";
import { withoutPages } from "./without-pages.ts";

const front = ["cmd/{main,up,doctor/preflight}.ts", "cluster/settle.ts"];
const rpc = ["rpc/{client,server}.ts", "rpc/model/protobuf-wire.ts"];

/** What each kind of process always imports dynamically, below src/. If a module is missing here, a start only opens more files. */
const always: Readonly<Record<string, readonly string[]>> = {
  // The `up --detach` that waits for the cluster.
  front,
  plane: [
    ...front,
    "cluster/{start,steps/control-plane}.ts",
    "cluster/{addons/usual-objects,control-plane/metrics-port}.ts",
    "{apiserver,controllers,scheduler,store}/mod.ts",
    "apiserver/sockets.ts",
    "controllers/*/{controller,approver,cleaner,signer}.ts",
    "cluster/addons/{classes,dns,gateway,images}.ts",
    "network/{bridge,firewall/keeper}.ts",
    ...rpc,
  ],
  node: [
    "cmd/{main,node}.ts",
    "{kubelet,provisioner,proxy,runtime}/mod.ts",
    "calico/felix/mod.ts",
    "kubelet/{configuration,server/server}.ts",
    "network/bridge.ts",
    ...rpc,
  ],
  dns: ["cmd/{main,addon}.ts", "cluster/dns/program.ts"],
};

/** The files that only preloaded processes run. Those have the time to parse them, and bytecode is three times the text's size. */
const PRELOADED = /^((plane|node|dns)_)+[a-z0-9]+\.js$/;

const root = join(import.meta.dirname, "..");
const src = join(root, "src");
const dist = join(root, "dist");
const common = { target: "bun", minify: { syntax: true, whitespace: true } } as const;

interface Piece {
  readonly imports: readonly { path: string; kind: string }[];
  readonly entryPoint?: string;
}

/** Splits the sources into modules below a folder. */
async function split(folder: string): Promise<ReadonlyMap<string, Piece>> {
  const { metafile } = await Bun.build({
    ...common,
    entrypoints: [join(src, "cmd/main.ts")],
    root: src,
    format: "esm",
    splitting: true,
    outdir: folder,
    naming: { entry: "start.js", chunk: "[hash].js" },
    metafile: true,
    plugins: [withoutPages],
  });
  return new Map(Object.entries(metafile!.outputs).map(([path, piece]) => [basename(path), piece as Piece]));
}

/** The pieces of these modules, and those that they import statically. */
function piecesOf(pieces: ReadonlyMap<string, Piece>, modules: readonly string[]): ReadonlySet<string> {
  const found = new Set<string>();
  const add = (name: string) => {
    const piece = pieces.get(name);
    if (!piece || found.has(name)) return;
    found.add(name);
    for (const { path, kind } of piece.imports) if (kind === "import-statement") add(basename(path));
  };
  const patterns = modules.map((pattern) => new Bun.Glob(pattern));
  for (const [name, { entryPoint = "" }] of pieces) {
    const source = relative(src, resolve(entryPoint));
    if (patterns.some((pattern) => pattern.match(source))) add(name);
  }
  return found;
}

/** The file that each piece goes into. Only main.js has the same name in every build, so a running process never loads a file of a later one. */
function filesOf(pieces: ReadonlyMap<string, Piece>): ReadonlyMap<string, string> {
  const kinds = Object.entries(always).map(([kind, modules]) => ({ kind, loads: piecesOf(pieces, modules) }));
  const build = Bun.hash.crc32([...pieces.keys()].sort().join()).toString(36);
  const fileOf = (name: string) => {
    const users = kinds.filter(({ loads }) => loads.has(name)).map(({ kind }) => kind);
    return users.length === kinds.length ? "main.js" : `${users.join("_") || basename(name, ".js")}_${build}.js`;
  };
  return new Map([...pieces.keys()].map((name) => [name, fileOf(name)]));
}

/** Compiles the pieces into files. A file exports a getter for each of its pieces that another file uses. */
async function compile(folder: string, pieces: ReadonlyMap<string, Piece>, outdir: string): Promise<void> {
  const files = filesOf(pieces);
  const fileOf = (path: string) => files.get(basename(path)) ?? basename(path);
  const shared = new Set(
    [...pieces].flatMap(([name, { imports }]) => imports.map(({ path }) => basename(path)).filter((to) => fileOf(to) !== fileOf(name))),
  );
  const entries = Map.groupBy(pieces.keys(), fileOf);
  for (const [file, names] of entries) {
    const getters = names.filter((name) => shared.has(name)).map((name) => `"${name}": () => require("./${name}")`);
    const main = file === "main.js" ? 'export { main } from "./start.js";\n' : "";
    writeFileSync(join(folder, file), `${main}export const shared = { ${getters.join(", ")} };\n`);
  }

  /** Pieces import each other by `import()`, for which CommonJS has `require`. */
  const required = (path: string) =>
    readFileSync(path, "utf8")
      .replaceAll("import.meta.require", "require")
      .replace(/\bimport\("\.\/(\w+\.js)"\)/g, (all, name) =>
        !pieces.has(name) || fileOf(name) === fileOf(path) ? all : `Promise.resolve().then(()=>require("./${name}"))`,
      );
  const linked: Bun.BunPlugin = {
    name: "linked",
    setup(build) {
      build.onResolve({ filter: /^\.\/\w+\.js$/ }, ({ path, importer }) => {
        if (importer && entries.has(basename(path))) return { path, external: true };
        return !importer || fileOf(importer) === fileOf(path) ? undefined : { path: basename(path), namespace: "shared" };
      });
      build.onLoad({ filter: /./, namespace: "shared" }, ({ path }) => ({
        loader: "js",
        contents: `module.exports = require("./${fileOf(path)}").shared["${path}"]()`,
      }));
      build.onLoad({ filter: /\.js$/ }, ({ path }) => ({ loader: "js", contents: required(path) }));
    },
  };
  const build = (files: readonly string[], options: { bytecodeDepth?: number } = {}) =>
    Bun.build({
      ...common,
      ...options,
      entrypoints: files.map((file) => join(folder, file)),
      root: folder,
      format: "cjs",
      bytecode: true,
      outdir,
      plugins: [linked],
    });
  const all = [...entries.keys()];
  await build(all.filter((file) => !PRELOADED.test(file)));
  await build(
    all.filter((file) => PRELOADED.test(file)),
    { bytecodeDepth: 0 },
  );
}

const started = new Date();
const made: string[] = [];
const folder = (name: string) => {
  made.push(mkdtempSync(join(dist, name)));
  return made.at(-1)!;
};

try {
  mkdirSync(dist, { recursive: true });
  const [modules, making] = [folder("modules-"), folder("making-")];
  chmodSync(making, 0o755);
  await compile(modules, await split(modules), making);
  // What is edited while this runs is newer.
  utimesSync(join(making, "main.js"), started, started);
  keepParts(join(dist, "bundle"), making);
  rmSync(join(dist, "bundle"), { recursive: true, force: true });
  renameSync(making, join(dist, "bundle"));
} catch (e) {
  console.error(`kubun: its sources could not be compiled ahead, so that it starts slower: ${e instanceof Error ? e.message : e}`);
} finally {
  for (const path of made) rmSync(path, { recursive: true, force: true });
}
