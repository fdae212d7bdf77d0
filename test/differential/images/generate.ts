// Generates builds: a context with an ignore file, a Dockerfile and its arguments. Most are valid.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: it is the syntax of Dockerfiles
import { chmodSync, lchownSync, linkSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { IgnoreMatcher } from "../../../src/runtime/build/patterns.ts";
import { type RandomEntry, rawTar } from "../../../src/runtime/testing/random-layers.ts";
import { seeded } from "../../../src/testing/seed.ts";

export interface BuildCase {
  dockerfile: string;
  /** The name and the lines of an ignore file. */
  ignore: [name: string, lines: string[]];
  buildArgs: string[];
}

const files = [
  ...[
    "app.js",
    "a b.txt",
    "notes.md",
    ".env",
    "café.txt",
    "x[1].txt",
    "bin/tool",
    "tmp/cache/x",
    "etc/motd",
    "home/app/.profile",
  ],
  ...[
    "src/main.go",
    "src/notes.md",
    "src/util/a.go",
    "src/util/a_test.go",
    "src/util/cache/b.log",
    "src/.env",
    join("docs/a/b", "c.md"),
  ],
];
const links = {
  link: "app.js",
  "src/up": "../docs",
  "src/absolute": "/notes.md",
  "docs/dangling": "nowhere",
  linked: "src/util",
};

/**
 * After such a rule, Docker copies the files of an earlier exception without their content. kubun
 * leaves them out.
 */
function excludesDirectoryAgain(earlier: readonly string[], rule: string): boolean {
  const directories = files.flatMap((file) =>
    file.split("/").map((_, depth, names) => names.slice(0, depth)),
  );
  const ignores = (rules: readonly string[], names: readonly string[]): boolean =>
    names.reduce((at, name) => at.child(name), IgnoreMatcher.of(rules)).isIgnored;
  return (
    earlier.some((one) => one.startsWith("!")) &&
    directories.some((names) => ignores(earlier, names) && ignores([rule], names))
  );
}

const entry = (name: string, more: Partial<RandomEntry> = {}): RandomEntry => ({
  name,
  type: "file",
  content: Buffer.from(name),
  ...more,
});
const directory = (name: string, mode: number, uid = 0): RandomEntry => ({
  name,
  type: "directory",
  mode,
  uid,
});
const archived = rawTar([
  directory("./", 0o700),
  directory("pack/", 0o750, 7),
  entry("pack/it", { uid: 5, gid: 6, mode: 0o4750 }),
  { name: "pack/again", type: "link", linkname: "pack/it", uid: 5, gid: 6, mode: 0o4750 },
  { name: "pack/link", type: "symlink", linkname: "it" },
  entry("implied/parent/file"),
  directory("tmp/", 0o755),
]);
// None has zstd compression: Docker 26 sometimes extracts nothing from such an archive, or crashes.
const archives = {
  "pack.tar": archived,
  "pack.tgz": gzipSync(archived),
  packed: gzipSync(archived),
  "text.gz": gzipSync("text"),
};

const sources = [
  ...[
    ".",
    "./",
    "app.js",
    "/app.js",
    "notes.md",
    "src",
    "src/",
    "src/.",
    "src/util",
    "./src/util/../main.go",
    "docs",
    "bin",
    "tmp",
    "home",
  ],
  ...[
    "*",
    "*.md",
    "*.txt",
    "src/*",
    "src/*/*.go",
    "s?c",
    "[a-c]*",
    "[^a-r]*.js",
    "**/*.go",
    ".[e]nv",
    "none*",
    "x[[]1].txt",
    "café.txt",
  ],
  ...[
    "link",
    "linked",
    "linked/a.go",
    "linked/*.go",
    "src/up",
    "src/absolute",
    "empty",
    "'app.js'",
    "${FILE:-app.js}",
    "../app.js",
  ],
];
const destinations = [
  ...[
    "/",
    ".",
    "./",
    "/app",
    "/app/",
    "/app/.",
    "app/sub/",
    "/new/deep/name",
    "/tmp",
    "/tmp/",
    "/bin",
    "/bin/",
    "/usr/bin/new/",
    "../up/",
  ],
  ...[
    "/home/app",
    "/home/app/data/",
    "/etc/motd",
    "/etc/link",
    "/dangling",
    "/a/../b/",
    "$DIR/",
    "/opt/${A}/",
    '"/quoted/"',
  ],
];
const patterns = [
  ...[
    "*.md",
    "**/*.md",
    "**.go",
    "*",
    "**",
    "src",
    "src/",
    "/src/util",
    "src/*",
    "src/**",
    "*/*",
    "**/cache",
    "**/.env",
    ".*",
    "docs/**/c.md",
  ],
  ...[
    "?pp.js",
    "[a-c]*",
    "src/**_test.go",
    "./docs/a",
    "a b.txt",
    "x\\[1\\].txt",
    "caf?.txt",
    "../src",
    "link*",
    "Dockerfile",
    " tmp ",
    ".",
  ],
];
const exceptions = [
  "src",
  "src/main.go",
  "src/**/*.go",
  "**/*.md",
  "docs/a/b",
  "src/util/cache",
  "app.js",
  "*.js",
  "**/b.log",
  " /bin",
];
const values = [
  ...[
    "plain",
    '"two words"',
    "'$A'",
    '"$A"',
    "$A",
    "${A}x",
    "$A$B",
    "a\\ b",
    "\\$A",
    '"a\\"b"',
    '"a\\nb"',
    '""',
    "é",
    "a=b",
    "#x",
    "$",
    "$$",
  ],
  ...[
    "${A:-d}",
    "${A-d}",
    "${B:+set}",
    "${B+set}",
    '"${U:-a b}"',
    "${U:-${A}}",
    "$1x",
    "$@",
    "/app/bin:$PATH",
    "$GLOBAL",
    "$TARGETARCH",
  ],
];
const rareValues = ["${A#p}", "${A/l/L}", "${U:?missing}", "${U:-a b}", "'open", "${", "${A:x}"];
const names = ["A", "B", "DIR", "FILE", "GLOBAL", "TARGETARCH"];
const commands = [
  '["a", "b c"]',
  "a  b $A",
  "[]",
  '["$A"]',
  "['a']",
  '["a",]',
  'sh -c "x # y"',
  '["é\\u00e9"]',
];
const owners = ["7", "7:8", "app", "app:staff", "app:9", "root", "1000:app", "$OWNER", "nobody"];

class Generator {
  readonly #random: () => number;

  constructor(seed: number) {
    this.#random = seeded(seed * 7919);
  }

  chance = (share: number): boolean => this.#random() < share;
  pick = <T>(list: readonly T[]): T => list[Math.floor(this.#random() * list.length)]!;
  some = <T>(most: number, make: () => T): T[] =>
    Array.from({ length: 1 + Math.floor(this.#random() * this.#random() * most) }, make);
  #value = (): string => this.pick(this.chance(0.02) ? rareValues : values);
  #pairs = (keys: readonly string[]): string =>
    this.some(4, () => `${this.pick(keys)}=${this.#value()}`).join(this.pick([" ", " \\\n  "]));

  #copy(name: string): string {
    const flags = [
      this.chance(0.3) && `--chown=${this.pick(owners)}`,
      this.chance(0.25) && `--chmod=${this.pick(["755", "0600", "444", "4755", "2750"])}`,
      this.chance(0.1) && "--link",
    ];
    const from = this.some(3, () =>
      this.pick(name === "ADD" && this.chance(0.7) ? Object.keys(archives) : sources),
    );
    const words = [...from, this.pick(destinations)];
    const list = this.chance(0.15)
      ? JSON.stringify([...(this.chance(0.3) ? ["a b.txt"] : []), ...words])
      : words.join(" ");
    return [name, ...flags.filter(Boolean), list].join(" ");
  }

  instruction(): string {
    const copy = () => this.#copy("COPY");
    const rare = [
      "HEALTHCHECK CMD true",
      "COPY <<END /made\n$A text\nEND",
      "EXPOSE 80:81",
      "CMD [1]",
      'COPY "a b.txt" /',
      "VOLUME []",
    ];
    return this.pick([
      ...[copy, copy, copy, copy, copy, () => this.#copy("ADD")],
      () => `ENV ${this.#pairs(["A", "B", "PATH", "C"])}`,
      () => `env ${this.pick(["A", "C"])} ${this.#value()}  ${this.#value()}`,
      () =>
        `ARG ${this.chance(0.5) ? this.pick(names) : this.#pairs(["A", "B"])}\nLABEL seen="$A $B $GLOBAL $TARGETARCH"`,
      () => `LABEL ${this.#pairs(["a", '"b c"', "org.example.$A"])}`,
      () =>
        `WORKDIR ${this.pick(["/app", "/app/", "sub", "../x", "/tmp", "/bin/x", "/a//b/../c", "/w $A", '"/q"', "$DIR", "/", "."])}`,
      () => `USER ${this.pick(["app", "7", "7:8", "app:staff", "root", "ghost", "$OWNER"])}`,
      () => `${this.pick(["CMD", "ENTRYPOINT"])} ${this.pick(commands)}`,
      () =>
        this.pick([
          `EXPOSE ${this.pick(["80", "53/UDP 80-82", "$PORTS", '"81"', "080/tcp"])}`,
          `VOLUME ${this.pick(["/data", '["/a b", "/c"]', "/d /e/", "$DIR/v", "relative"])}`,
          `STOPSIGNAL ${this.pick(["SIGQUIT", "9", "term"])}`,
          'MAINTAINER "A $B" <a@example.com>',
          'SHELL ["/bin/sh", "-ec"]\nCMD a b',
          "# a comment \\",
          "ENV D=a\\\n  # why\n\n  E=b\\\nc",
          this.pick(rare),
        ]),
    ])();
  }
}

function writeContext(g: Generator, dir: string): void {
  mkdirSync(join(dir, "empty"), { recursive: true });
  for (const [name, content] of [
    ...files.map((name) => [name, name] as const),
    ...Object.entries(archives),
  ]) {
    const path = join(dir, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    lchownSync(path, g.pick([0, 1234]), g.pick([0, 55]));
    chmodSync(path, g.pick([0o644, 0o644, 0o755, 0o600, 0o664, 0o4755]));
    if (name.includes("/")) chmodSync(dirname(path), g.pick([0o755, 0o755, 0o700, 0o2775]));
  }
  for (const [name, target] of Object.entries(links))
    if (g.chance(target === "nowhere" ? 0.1 : 0.95)) symlinkSync(target, join(dir, name));
  linkSync(join(dir, "src/main.go"), join(dir, "src/same.go"));
}

/** Writes the context of a case to a new directory. */
export function generate(seed: number, dir: string): BuildCase {
  const g = new Generator(seed);
  writeContext(g, dir);
  const lines = [
    ...(g.chance(0.5) ? [`ARG GLOBAL=${g.pick(["g", '"g h"', "$TARGETOS"])}`] : []),
    ...g.pick([
      ["FROM base:1"],
      ["FROM base:1"],
      ["ARG TAG=1", "from base:$TAG AS app"],
      ["FROM scratch", "WORKDIR /first", "WORKDIR /"],
    ]),
    'ARG DIR=/srv OWNER=7:8 PORTS="81 82"',
    ...g.some(6, () => g.instruction()),
    g.pick(["COPY . /context", g.instruction()]),
  ];
  const drawn = g.chance(0.3)
    ? []
    : g.some(7, () => (g.chance(0.35) ? `!${g.pick(exceptions)}` : g.pick(patterns)));
  const rules: string[] = [];
  for (const rule of drawn) if (!excludesDirectoryAgain(rules, rule)) rules.push(rule);
  const made: BuildCase = {
    dockerfile: lines.join("\n"),
    ignore: [g.chance(0.15) ? "Dockerfile.dockerignore" : ".dockerignore", rules],
    buildArgs: ["A=given", "B=", "GLOBAL=$x y", "FILE=notes.md"].filter(() => g.chance(0.2)),
  };
  // Docker keeps the carriage returns in a here-document.
  const ending = g.chance(0.1) && !made.dockerfile.includes("<<") ? "\r\n" : "\n";
  writeFileSync(join(dir, "Dockerfile"), `${made.dockerfile}\n`.replaceAll("\n", ending));
  writeFileSync(join(dir, made.ignore[0]), rules.join(ending));
  return made;
}

/**
 * Writes the context of base:1, which has users, links to directories and directories with unusual
 * modes.
 */
export function writeBase(dir: string): void {
  mkdirSync(dir);
  const text = (name: string, content: string) => entry(name, { content: Buffer.from(content) });
  const root = [
    ...[
      directory("usr/", 0o755),
      directory("usr/bin/", 0o711),
      directory("tmp/", 0o1777),
      directory("etc/", 0o755),
    ],
    ...[directory("home/", 0o755), directory("home/app/", 0o700, 1000), entry("etc/motd")],
    text("etc/passwd", "root:x:0:0::/:\napp:x:1000:1001::/:\n"),
    text("etc/group", "root:x:0:\napp:x:1001:\nstaff:x:50:\n"),
    ...Object.entries({ bin: "usr/bin", "etc/link": "/etc/motd", dangling: "/var/new" }).map(
      ([name, linkname]): RandomEntry => ({ name, type: "symlink", linkname }),
    ),
  ];
  writeFileSync(join(dir, "root.tar"), rawTar(root));
  writeFileSync(
    join(dir, "Dockerfile"),
    'FROM scratch\nADD root.tar /\nENV B=base\nLABEL from=base\nEXPOSE 1\nWORKDIR /home\nCMD ["base"]',
  );
}
