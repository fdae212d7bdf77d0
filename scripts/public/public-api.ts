// Lists the names that other programs can import from kubun. Run it before a release, to add the
// new ones to public-api.txt, and new table columns and metrics to their records.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  API,
  type Checker,
  type Project,
  SymbolFlags,
  type Symbol as TsSymbol,
  type Type,
} from "typescript/async";
import manifest from "../../package.json";
import { tableColumns } from "../../src/cmd/model/table-columns.ts";
import { currentMetrics, metricsFile, recordedMetrics } from "./public-metrics.ts";

const root = join(import.meta.dirname, "../..");
const recordFile = join(import.meta.dirname, "public-api.txt");
const columnsFile = join(import.meta.dirname, "public-columns.txt");

/** Drivers that were written before `kubun/devices` import these by their paths. */
const publicSources = [
  "src/rpc/gen/kubelet/dra_pb.ts",
  "src/rpc/gen/kubelet/registration_pb.ts",
  "src/rpc/server.ts",
];

export const publicModules: readonly string[] = [...Object.keys(manifest.exports), ...publicSources]
  .filter((path) => !path.includes("*"))
  .map((path) => join("kubun", path));

/** The members of each export, by "MODULE EXPORT". */
export type PublicApi = Map<string, string[]>;

/**
 * Leaves out private and `@internal` members, and those inherited from a dependency or from
 * JavaScript.
 */
export async function publicProperties(
  checker: Checker,
  type: Type,
): Promise<Map<string, TsSymbol>> {
  const properties = new Map<string, TsSymbol>();
  for (const property of await checker.getPropertiesOfType(type)) {
    if (
      property.name.includes("#") ||
      property.declarations.every(({ path }) => path.includes("/node_modules/"))
    )
      continue;
    if ((await property.getJsDocTags(checker)).some((tag) => tag.name === "internal")) continue;
    properties.set(property.name.replace(/^.*@(\w+)@\d+$/, "[Symbol.$1]"), property);
  }
  return properties;
}

async function propertyNames(checker: Checker, type: Type | undefined): Promise<string[]> {
  if (!type) return [];
  if (type.isUnionType())
    return (
      await Promise.all((await type.getTypes()).map((part) => propertyNames(checker, part)))
    ).flat();
  return [...(await publicProperties(checker, type)).keys()];
}

async function memberNames(checker: Checker, symbol: TsSymbol): Promise<string[]> {
  const ofType =
    symbol.flags & SymbolFlags.Type
      ? await propertyNames(checker, await checker.getDeclaredTypeOfSymbol(symbol))
      : [];
  const ofValue =
    symbol.flags & SymbolFlags.Value
      ? await propertyNames(checker, await checker.getTypeOfSymbol(symbol))
      : [];
  return [
    ...ofType,
    ...ofValue.map((name) => (symbol.flags & SymbolFlags.Class ? `static:${name}` : name)),
  ];
}

export interface OpenProgram extends AsyncDisposable {
  project: Project;
  exportsOf(file: string): Promise<Map<string, TsSymbol>>;
}

/** Loads files, given by their absolute paths, into the TypeScript compiler. */
export async function openProgram(files: readonly string[]): Promise<OpenProgram> {
  await using cleanup = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), "kubun-public-api-"));
  cleanup.defer(() => rmSync(directory, { recursive: true }));
  const [config, program] = [join(directory, "tsconfig.json"), join(directory, "program.ts")];
  const source = files.map((file) => `import {} from ${JSON.stringify(file)};\n`).join("");
  const compilerOptions = { typeRoots: [join(root, "node_modules")] };
  writeFileSync(program, source);
  writeFileSync(
    config,
    JSON.stringify({ extends: join(root, "tsconfig.json"), compilerOptions, include: [program] }),
  );
  const compiler = new API({ cwd: root });
  cleanup.defer(() => compiler.close());
  const project = (await compiler.createSnapshot({ openProjects: [config] })).getProjects()[0]!;
  const { checker } = project;

  async function exportsOf(file: string): Promise<Map<string, TsSymbol>> {
    const module = await checker.getSymbolAtPosition(program, source.indexOf(JSON.stringify(file)));
    const symbols = new Map<string, TsSymbol>();
    for (const exported of await checker.getExportsOfModule(module!)) {
      const isAlias = exported.flags & SymbolFlags.Alias;
      symbols.set(exported.name, isAlias ? await checker.getAliasedSymbol(exported) : exported);
    }
    return symbols;
  }

  const resources = cleanup.move();
  return { project, exportsOf, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

/** Asks the TypeScript compiler, because types do not exist at run time. */
export async function currentApi(): Promise<PublicApi> {
  const fileOf = (module: string): string => Bun.resolveSync(module, root);
  await using program = await openProgram(publicModules.map(fileOf));
  const api: PublicApi = new Map();
  for (const module of publicModules)
    for (const [name, symbol] of await program.exportsOf(fileOf(module)))
      api.set(`${module} ${name}`, await memberNames(program.project.checker, symbol));
  return api;
}

/** Each line of the record is "MODULE EXPORT MEMBER...". */
export function recordedApi(): PublicApi {
  const lines = readFileSync(recordFile, "utf8").split("\n").filter(Boolean);
  return new Map(
    lines
      .map((line) => line.split(" "))
      .map(([module, name, ...members]) => [`${module} ${name}`, members]),
  );
}

/** A line "TABLE POSITION HEADING" for each column of the commands' tables. */
export const currentColumns = (): string[] =>
  Object.entries(tableColumns).flatMap(([table, headings]) =>
    headings.map((heading, index) => `${table} ${index + 1} ${heading}`),
  );

export const recordedColumns = (): string[] =>
  readFileSync(columnsFile, "utf8").split("\n").filter(Boolean);

if (import.meta.main) {
  const columns = new Set([...recordedColumns(), ...currentColumns()]);
  writeFileSync(columnsFile, `${[...columns].sort().join("\n")}\n`);
  const metrics = new Set([...recordedMetrics(), ...currentMetrics()]);
  writeFileSync(metricsFile, `${[...metrics].sort().join("\n")}\n`);
  const api = recordedApi();
  for (const [name, members] of await currentApi())
    api.set(name, [...new Set([...(api.get(name) ?? []), ...members])].sort());
  const lines = [...api].map(([name, members]) => `${[name, ...members].join(" ")}\n`);
  writeFileSync(recordFile, lines.sort().join(""));
}
