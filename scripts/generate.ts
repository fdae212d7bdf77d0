// Turns proto/ into what the program runs on: gRPC message types (by
// protoc-gen-es), TypeScript types of the Kubernetes API, the schema table that
// every codec, patch, validation and OpenAPI document is driven by, and the
// table of served kinds; and wasm/ into the kernels. All of it is committed, so
// that an installed package needs no compiler. `--check` compares instead of
// writing.
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import {
  createFileRegistry,
  type DescField,
  type DescFile,
  type DescMessage,
  fromBinary,
  getOption,
  hasOption,
  ScalarType,
} from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import type { KindInfo } from "../src/api/kinds/model/kind.ts";
import { buildsOf, kernelHome, kernels } from "./bundles/kernels.ts";

const root = join(import.meta.dirname, "..");
const check = process.argv.includes("--check");
const out = check ? mkdtempSync(join(tmpdir(), "kubun-generate-")) : root;
const bin = (name: string) => join(root, "node_modules/.bin", name);

function run(...cmd: string[]): void {
  const p = Bun.spawnSync(cmd, { cwd: root, stderr: "inherit", stdout: "inherit" });
  if (p.exitCode !== 0) {
    console.error(`generate: ${cmd.join(" ")} ended with exit code ${p.exitCode}`);
    process.exit(1);
  }
}

run(bin("buf"), "generate", "-o", out);
const scratch = mkdtempSync(join(tmpdir(), "kubun-descriptors-"));
run(bin("buf"), "build", "-o", join(scratch, "fds.binpb"));
const set = fromBinary(FileDescriptorSetSchema, readFileSync(join(scratch, "fds.binpb")));
rmSync(scratch, { recursive: true });
const registry = createFileRegistry(set);

const opts = await import("../src/rpc/gen/kubun/api/options_pb.ts");
const files = [...registry.files]
  .filter((f) => f.name.startsWith("k8s/"))
  .sort((a, b) => (a.name < b.name ? -1 : 1));

function write(path: string, text: string): void {
  const file = join(out, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

const BANNER = "// Generated from proto/ by scripts/generate.ts. Do not edit.\n";
const jsonKinds = Object.fromEntries(
  Object.entries(opts.Json)
    .filter(([, v]) => typeof v === "number")
    .map(([k, v]) => [v as number, k]),
) as Record<number, string>;
const fieldOptions = (f: DescField) => getOption(f, opts.field);
const jsonKind = (m: DescMessage) => jsonKinds[getOption(m, opts.json)] ?? "OBJECT";
const jsonName = (f: DescField) => fieldOptions(f).json || f.name;

// TypeScript types

/** proto file -> module path below src/api/gen, without an extension. */
const moduleOf = (f: DescFile) => f.name.replace(/^k8s\//, "");
const aliasOf = (f: DescFile) => moduleOf(f).replace(/\W(\w)/g, (_, c: string) => c.toUpperCase());

function scalarType(s: ScalarType): string {
  if (s === ScalarType.STRING || s === ScalarType.BYTES) return "string";
  return s === ScalarType.BOOL ? "boolean" : "number";
}

const special: Record<string, string> = {
  TIME: "string",
  MICRO_TIME: "string",
  DURATION: "string",
  QUANTITY: "string",
  INT_OR_STRING: "number | string",
  RAW_JSON: "unknown",
  RAW_OBJECT: "unknown",
  STRING_LIST: "string[]",
};

/** A description as a doc comment. A star before a slash would end the comment. */
const docComment = (text: string | undefined, indent: string): string =>
  text ? `${indent}/** ${text.replaceAll("*/", "*\\/")} */\n` : "";

function typesFile(file: DescFile, docs: Readonly<Record<string, string>>): string {
  const imports = new Map<string, string>();
  const ref = (m: DescMessage): string => {
    const s = special[jsonKind(m)];
    if (s) return s.includes("|") ? `(${s})` : s;
    if (m.file === file) return m.name;
    imports.set(aliasOf(m.file), moduleOf(m.file));
    return `${aliasOf(m.file)}.${m.name}`;
  };
  const fieldType = (f: DescField): string => {
    const o = fieldOptions(f);
    if (o.any) return "unknown[]";
    if (f.fieldKind === "map") {
      const v = f.mapKind === "message" ? ref(f.message) : scalarType(f.scalar as ScalarType);
      return `Record<string, ${v}>`;
    }
    const named = o.values ? stringTypeRef(o.values) : undefined;
    if (f.fieldKind === "list") {
      const v =
        named ?? (f.listKind === "message" ? ref(f.message) : scalarType(f.scalar as ScalarType));
      return v.includes("|") && !v.startsWith("(") ? `(${v})[]` : `${v}[]`;
    }
    return (
      named ?? (f.fieldKind === "message" ? ref(f.message) : scalarType(f.scalar as ScalarType))
    );
  };
  const stringTypeRef = (full: string): string => {
    const pkg = full.slice(0, full.lastIndexOf("."));
    const name = full.slice(full.lastIndexOf(".") + 1);
    const home = files.find((f) => f.proto.package === pkg);
    if (!home) throw new Error(`${file.name}: no file holds the string type ${full}`);
    if (home === file) return name;
    imports.set(aliasOf(home), moduleOf(home));
    return `${aliasOf(home)}.${name}`;
  };

  let body = "";
  for (const t of getOption(file, opts.string_types)) {
    const union = t.values.map((v) => JSON.stringify(v)).join(" | ");
    body += `export type ${t.name} = ${union}${t.closed ? "" : " | (string & {})"};\n\n`;
  }
  for (const m of file.messages) {
    const kind = jsonKind(m);
    const s = special[kind];
    body += docComment(docs[m.typeName], "");
    if (s) {
      body += `export type ${m.name} = ${s};\n\n`;
      continue;
    }
    if (kind.startsWith("SCHEMA_OR_")) {
      const other = {
        SCHEMA_OR_ARRAY: "JSONSchemaProps[]",
        SCHEMA_OR_BOOL: "boolean",
        SCHEMA_OR_STRING_ARRAY: "string[]",
      }[kind];
      body += `export type ${m.name} = JSONSchemaProps | ${other};\n\n`;
      continue;
    }
    const isKind = hasOption(m, opts.kind);
    const inline = m.fields.filter((f) => fieldOptions(f).inline);
    const bases = inline.map((f) => ref(f.message as DescMessage));
    body += `export interface ${m.name}${bases.length ? ` extends ${bases.join(", ")}` : ""} {\n`;
    if (isKind) body += "  apiVersion?: string;\n  kind?: string;\n";
    for (const f of m.fields) {
      if (fieldOptions(f).inline) continue;
      const name = jsonName(f);
      body += docComment(docs[`${m.typeName}.${name}`], "  ");
      const must = fieldOptions(f).required || (isKind && (name === "metadata" || name === "spec"));
      body += `  ${/^[A-Za-z_$]\w*$/.test(name) ? name : JSON.stringify(name)}${must ? "" : "?"}: ${fieldType(f)}${fieldOptions(f).nullable ? " | null" : ""};\n`;
    }
    body += "}\n\n";
  }
  const depth = "../".repeat(moduleOf(file).split("/").length - 1) || "./";
  const head = [...imports]
    .sort()
    .map(([alias, path]) => `import type * as ${alias} from "${depth}${path}.ts";\n`)
    .join("");
  return `${BANNER}${head ? `${head}\n` : "\n"}${body.trimEnd()}\n`;
}

// The schema table

/** Leaves out what is false, empty or undefined, so that the table stays small. */
const compact = <T extends object>(o: T): Partial<T> =>
  Object.fromEntries(
    Object.entries(o).filter(
      ([, v]) =>
        v !== undefined && v !== false && v !== "" && !(Array.isArray(v) && v.length === 0),
    ),
  ) as Partial<T>;

function scalarName(s: ScalarType): string {
  return ScalarType[s].toLowerCase();
}

function fieldRow(f: DescField) {
  const o = fieldOptions(f);
  const message = f.message?.typeName;
  const row = compact({
    json: jsonName(f),
    number: f.number,
    type:
      f.fieldKind === "enum"
        ? "int32"
        : message
          ? undefined
          : scalarName((f as { scalar: ScalarType }).scalar),
    message,
    list: f.fieldKind === "list",
    map: f.fieldKind === "map",
    pointer: f.proto.proto3Optional,
    inline: o.inline,
    required: o.required,
    omitEmpty: o.omitEmpty,
    omitZero: o.omitZero,
    nullable: o.nullable,
    default: o.default ? JSON.parse(o.default) : undefined,
    values: o.values,
    patchStrategy: o.patchStrategy ? o.patchStrategy.split(",") : undefined,
    patchMergeKey: o.patchMergeKey,
    listType: o.listType,
    listMapKeys: o.listMapKeys,
    mapType: o.mapType,
    structType: o.structType,
    featureGate: o.featureGate,
    any: o.any,
    since: o.since,
    until: o.until,
  });
  // An empty default counts: it is the key of a list element that omits the field.
  return o.default === '""' ? { ...row, default: "" } : row;
}

const messages: Record<string, unknown> = {};
const stringTypes: Record<string, unknown> = {};
/** A row of the kinds table, which refers to its message by name. */
type KindRow = Omit<KindInfo, "schema" | "listSchema"> & { message: string };
const kinds: Omit<KindRow, "listKind" | "singular">[] = [];
for (const file of files) {
  for (const t of getOption(file, opts.string_types)) {
    stringTypes[`${file.proto.package}.${t.name}`] = compact({
      values: t.values,
      closed: t.closed,
      since: Object.keys(t.since).length ? t.since : undefined,
    });
  }
  for (const m of file.messages) {
    messages[m.typeName] = compact({
      json: jsonKind(m) === "OBJECT" ? undefined : jsonKind(m),
      structType: getOption(m, opts.struct_type),
      kind: hasOption(m, opts.kind),
      fields: m.fields.map(fieldRow),
    });
    if (!hasOption(m, opts.kind)) continue;
    const k = getOption(m, opts.kind);
    kinds.push({
      group: getOption(file, opts.group),
      version: getOption(file, opts.version),
      kind: m.name,
      message: m.typeName,
      plural: k.plural,
      namespaced: k.scope !== opts.Scope.CLUSTER,
      shortNames: k.shortNames,
      categories: k.categories,
      subresources: k.subresources,
      ...compact({ since: k.since, until: k.until }),
    });
  }
}
/** The comments of proto/, by message or message and field. */
const written: Record<string, string> = {};
for (const file of files) {
  const comments = new Map(
    file.proto.sourceCodeInfo?.location.map((l) => [l.path.join("."), l.leadingComments]),
  );
  file.proto.messageType.forEach((proto, i) => {
    const m = file.messages.find((x) => x.name === proto.name)!;
    const note = (key: string, path: string) => {
      const text = comments.get(path)?.replace(/\s+/g, " ").trim();
      if (text) written[key] = text;
    };
    // In a descriptor, 4 is a file's messages and 2 a message's fields.
    note(m.typeName, `4.${i}`);
    for (const [j, f] of m.fields.entries()) note(`${m.typeName}.${jsonName(f)}`, `4.${i}.2.${j}`);
  });
}

const names = new Set(kinds.map((k) => `${k.group}/${k.version}/${k.kind}`));
const kindRows: KindRow[] = kinds.map((k) => ({
  ...k,
  listKind: names.has(`${k.group}/${k.version}/${k.kind}List`) ? `${k.kind}List` : "",
  singular: k.plural === "" ? "" : k.kind.toLowerCase(),
}));
const lines = (value: unknown) =>
  `${JSON.stringify(value).replaceAll('},"', '},\n"').replaceAll("},{", "},\n{")}\n`;
write("src/api/gen/schema.json", lines({ messages, stringTypes }));
write("src/api/gen/kinds.json", lines(kindRows));
const hasRules = writeRules();

// Descriptions, for OpenAPI and the TypeScript types

// A new kind needs its types before it has rules.
let docs = written;
if (hasRules) {
  // Imported late, because the rules load the tables that were just written.
  const { describe } = await import("./descriptions/describe.ts");
  docs = describe(written);
}
for (const f of files) write(`src/api/gen/${moduleOf(f)}.ts`, typesFile(f, docs));
if (!hasRules) process.exit(1);
write("src/api/gen/docs.json", `${JSON.stringify(docs, null, 1)}\n`);

// Tables of the hand-written rules for each kind

/** Converts "CSIDriver" to "csi-driver". */
function fileName(kind: string): string {
  return kind
    .replace(/([a-z0-9])([A-Z])/g, "$1-$2")
    .replace(/([A-Z]+)([A-Z][a-z])/g, "$1-$2")
    .toLowerCase();
}

/**
 * Writes the type of all served kinds, and the table of their rules from src/api/kinds. The file of
 * an older version has the version as a suffix. Returns false if a kind's file is missing.
 */
function writeRules(): boolean {
  const served = kindRows.filter((k) => k.plural !== "");
  const stableLast = served.toSorted(
    (a, b) => Number(/^v\d+$/.test(a.version)) - Number(/^v\d+$/.test(b.version)),
  );
  const newest = new Map(stableLast.map((k) => [`${k.group}/${k.kind}`, k.version]));
  const rows = served.map((k) => {
    const file = files.find((f) => k.message.startsWith(`${f.proto.package}.`))!;
    const own = newest.get(`${k.group}/${k.kind}`) === k.version ? "" : `-${k.version}`;
    const path = `${moduleOf(file).split("/")[0]}/${fileName(k.kind)}${own}`;
    const name = `${k.group === "" ? "" : `${k.group}/`}${k.version}/${k.kind}`;
    const constant = path
      .slice(path.indexOf("/") + 1)
      .replace(/-(.)/g, (_, c: string) => c.toUpperCase());
    return { name, path, constant, alias: aliasOf(file), module: moduleOf(file), type: k.kind };
  });
  const missing = rows.filter((r) => !existsSync(join(root, `src/api/kinds/${r.path}.ts`)));
  for (const r of missing)
    console.error(
      `generate: src/api/kinds/${r.path}.ts is missing: it exports ${r.constant}: Rules<${r.alias}.${r.type}>, what is special about ${r.name}`,
    );
  if (missing.length) return false;
  const modules = new Map(rows.map((r) => [r.alias, r.module]));
  const types = [...modules]
    .sort()
    .map(([alias, path]) => `import type * as ${alias} from "./${path}.ts";\n`);
  const members = rows.map((r) => `  ${JSON.stringify(r.name)}: ${r.alias}.${r.type};\n`);
  write(
    "src/api/gen/kinds.ts",
    `${BANNER}${types.join("")}\n/** The kinds that are served, by apiVersion and kind. */\nexport interface Kinds {\n${members.join("")}}\n`,
  );
  /** Writes a module that imports one file per kind from a directory. */
  const table = (to: string, from: string, some: typeof rows, head: string, type: string) => {
    const constant = (r: (typeof rows)[number]) =>
      r.path.replace(/\W(.)/g, (_, c: string) => c.toUpperCase());
    const imports = some.map(
      (r) => `import { ${r.constant} as ${constant(r)} } from "${from}/${r.path}.ts";\n`,
    );
    const entries = some.map((r) => `  ${JSON.stringify(r.name)}: ${constant(r)},\n`);
    write(
      to,
      `${BANNER}${head}${imports.join("")}\nexport const ${type} = {\n${entries.join("")}};\n`,
    );
  };
  table(
    "src/api/kinds/gen/rules.ts",
    "..",
    rows,
    'import type { Kinds } from "../../gen/kinds.ts";\nimport type { Rules } from "../model/kind.ts";\n',
    "rules: { readonly [K in keyof Kinds]: Rules<Kinds[K]> }",
  );
  table(
    "src/apiserver/gen/strategies.ts",
    "../kinds",
    rows.filter((r) => existsSync(join(root, `src/apiserver/kinds/${r.path}.ts`))),
    'import type { Kinds } from "../../api/gen/kinds.ts";\nimport type { Strategy } from "../registry/registry.ts";\n',
    "strategies: { readonly [K in keyof Kinds]?: Strategy<Kinds[K]> }",
  );
  return true;
}

// WebAssembly kernels

for (const name of kernels) {
  write(
    `src/${kernelHome(name)}/kernel.ts`,
    `// Generated from wasm/${name} by scripts/generate.ts. Do not edit.\nexport default ${JSON.stringify(await buildsOf(name), null, 2)};\n`,
  );
}

// Comparison for --check

if (check) {
  const stale: string[] = [];
  for (const dir of [
    "src/api/gen",
    "src/api/kinds/gen",
    "src/apiserver/gen",
    "src/rpc/gen",
    ...kernels.map((name) => `src/${kernelHome(name)}`),
  ]) {
    const list = (base: string) => {
      try {
        return (
          readdirSync(join(base, dir), {
            recursive: true,
            withFileTypes: true,
          }) as import("node:fs").Dirent[]
        )
          .filter((e) => e.isFile())
          .map((e) => join(e.parentPath, e.name).slice(base.length + 1));
      } catch {
        return [];
      }
    };
    for (const f of new Set([...list(root), ...list(out)])) {
      const read = (base: string) => {
        try {
          return readFileSync(join(base, f), "utf8");
        } catch {
          return undefined;
        }
      };
      if (read(root) !== read(out)) stale.push(f);
    }
  }
  rmSync(out, { recursive: true });
  if (stale.length) {
    console.error(
      `generated code is not up to date; run 'bun scripts/generate.ts':\n  ${stale.join("\n  ")}`,
    );
    process.exit(1);
  }
  console.log("generated code is up to date");
}
