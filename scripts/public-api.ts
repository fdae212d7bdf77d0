// Lists the names that other programs can import from kubun. Run it before a release, to add the
// new ones to public-api.txt, and new table columns to public-columns.txt.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  API,
  type Checker,
  SymbolFlags,
  type Symbol as TsSymbol,
  type Type,
} from "typescript/unstable/async";
import manifest from "../package.json";
import { tableColumns } from "../src/cmd/model/table-columns.ts";

const root = join(import.meta.dirname, "..");
const recordFile = join(import.meta.dirname, "public-api.txt");
const columnsFile = join(import.meta.dirname, "public-columns.txt");

/** The examples of a release import these by their paths. */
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
async function propertyNames(checker: Checker, type: Type | undefined): Promise<string[]> {
  if (!type) return [];
  if (type.isUnionType())
    return (
      await Promise.all((await type.getTypes()).map((part) => propertyNames(checker, part)))
    ).flat();
  const names: string[] = [];
  for (const property of await checker.getPropertiesOfType(type)) {
    if (
      property.name.includes("#") ||
      property.declarations.every(({ path }) => path.includes("/node_modules/"))
    )
      continue;
    if ((await property.getJsDocTags(checker)).some((tag) => tag.name === "internal")) continue;
    names.push(property.name.replace(/^.*@(\w+)@\d+$/, "[Symbol.$1]"));
  }
  return names;
}

async function memberNames(checker: Checker, exported: TsSymbol): Promise<string[]> {
  const symbol =
    exported.flags & SymbolFlags.Alias ? await checker.getAliasedSymbol(exported) : exported;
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

/** Asks the TypeScript compiler, because types do not exist at run time. */
export async function currentApi(): Promise<PublicApi> {
  await using cleanup = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), "kubun-public-api-"));
  cleanup.defer(() => rmSync(directory, { recursive: true }));
  const [config, program] = [join(directory, "tsconfig.json"), join(directory, "program.ts")];
  const paths = publicModules.map((module) => JSON.stringify(Bun.resolveSync(module, root)));
  const source = paths.map((path) => `import {} from ${path};\n`).join("");
  writeFileSync(program, source);
  writeFileSync(
    config,
    JSON.stringify({ extends: join(root, "tsconfig.json"), include: [program] }),
  );
  const compiler = new API({ cwd: root });
  cleanup.defer(() => compiler.close());
  const { checker } = (await compiler.updateSnapshot({ openProjects: [config] })).getProjects()[0]!;

  const api: PublicApi = new Map();
  for (const [index, module] of publicModules.entries()) {
    const symbol = await checker.getSymbolAtPosition(program, source.indexOf(paths[index]!));
    for (const exported of await checker.getExportsOfModule(symbol!)) {
      api.set(`${module} ${exported.name}`, await memberNames(checker, exported));
    }
  }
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
  const api = recordedApi();
  for (const [name, members] of await currentApi())
    api.set(name, [...new Set([...(api.get(name) ?? []), ...members])].sort());
  const lines = [...api].map(([name, members]) => `${[name, ...members].join(" ")}\n`);
  writeFileSync(recordFile, lines.sort().join(""));
}
