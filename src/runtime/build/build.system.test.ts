import { afterAll, expect, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getXattr, mknod, setXattr } from "../../platform/ffi.ts";
import { lacks } from "../../testing/needs.ts";
import { importArchive } from "../images/archive.ts";
import { architecture, type ProcessDefaults } from "../images/oci.ts";
import { ImageStore } from "../images/store.ts";
import { type BaseImage, buildImage, isUnsupported, saveArchive } from "./build.ts";
import { parseDockerfile } from "./dockerfile.ts";
import { IgnoreMatcher } from "./patterns.ts";
import { expand, quotedWords } from "./words.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-build-test-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
let n = 0;
const PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

function directory(files: Record<string, string>): string {
  const at = join(dir, `ctx-${n++}`);
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(join(at, name, ".."), { recursive: true });
    writeFileSync(join(at, name), content);
  }
  return at;
}

const nothing = async (name: string): Promise<BaseImage> => {
  throw new Error(`no ${name}`);
};

async function built(files: Record<string, string>, base = nothing, buildArgs = {}) {
  const store = new ImageStore(join(dir, `store-${n++}`));
  const [image] = await buildImage(
    {
      dir: directory(files),
      name: "t:1",
      base,
      buildArgs: new Map<string, string>(Object.entries(buildArgs)),
    },
    ({ archive }) => importArchive(store, archive),
  );
  const config = store.config(image!);
  const tree = (layer: string) => (readdirSync(layer, { recursive: true }) as string[]).sort();
  return {
    store,
    image: image!,
    config: config.config!,
    layers: store.lowerDirs(image!).reverse(),
    tree,
  };
}

test.skipIf(lacks("root"))(
  "COPY writes here-documents, and expands variables unless the delimiter is quoted",
  async () => {
    const lines = [
      "FROM scratch",
      "ARG A=1",
      "COPY --chmod=755 <<EOF /bin/run",
      `"$A" '$A' \\$A`,
      "EOF",
    ];
    const more = ["COPY <<-'one' plain <<two /etc/", "\t$A \\n", "\tone", "\t$A", "two"];
    const { layers } = await built({ Dockerfile: [...lines, ...more].join("\n"), plain: "p" });
    const files = [
      join(layers[0]!, "bin/run"),
      ...["one", "two", "plain"].map((name) => join(layers[1]!, "etc", name)),
    ];
    expect(files.map((file) => readFileSync(file, "utf8"))).toEqual([
      `"1" '1' $A\n`,
      "$A \\n\n",
      "\t1\n",
      "p",
    ]);
    expect(files.slice(0, 2).map((file) => lstatSync(file).mode & 0o777)).toEqual([0o755, 0o644]);
    await expect(built({ Dockerfile: lines.join("\r\n") })).rejects.toThrow("CRLF line endings");
  },
);

test.skipIf(lacks("root"))(
  "a cluster's data directory is left out of COPY, whatever its name",
  async () => {
    const cluster = JSON.stringify({ format: 1, id: "0123abcd", runDir: "/run/kubun/0123abcd" });
    const files = {
      ".kubun/cluster.json": cluster,
      ".kubun/pki/ca.key": "key",
      "test/data/cluster.json": cluster,
      "test/data/pki/ca.key": "key",
      "other/cluster.json": "{}",
      "other/pki/ca.crt": "certificate",
    };
    const kept = ["other", "other/cluster.json", "other/pki", "other/pki/ca.crt", "test"];
    const copied = await built({ ...files, Dockerfile: "FROM scratch\nCOPY . /\n" });
    expect(copied.layers.map(copied.tree)).toEqual([["Dockerfile", ...kept]]);
    const plain = await built(files);
    expect(plain.layers.map(plain.tree)).toEqual([kept]);
    const matched = await built({
      ...files,
      Dockerfile: "FROM scratch\nCOPY .k* test/* other/pki /\n",
    });
    expect(matched.layers.map(matched.tree)).toEqual([["ca.crt"]]);
    await expect(
      built({ ...files, Dockerfile: "FROM scratch\nCOPY test/data/pki /\n" }),
    ).rejects.toThrow("not found");
    await expect(built({ "cluster.json": cluster })).rejects.toThrow(
      "is a cluster's data directory",
    );
  },
);

test.skipIf(lacks("root"))(
  "only an exception that names one file lets in a backup or part of a data directory",
  async () => {
    const { layers, tree } = await built({
      ".dockerignore": ".dockerignore\n!.kubun\n!**/*.key\n!.kubun/pki/ca.crt\n!seed\n",
      ".kubun/pki/ca.crt": "certificate",
      ".kubun/pki/ca.key": "key",
      "!odd [name]\n ": "kubunbak",
      seed: "kubunbak",
    });
    expect(layers.map(tree)).toEqual([[".kubun", ".kubun/pki", ".kubun/pki/ca.crt", "seed"]]);
  },
);

test.skipIf(lacks("root"))(
  "a source tree does not become the image by mistake, and ignore files apply without a Dockerfile",
  async () => {
    const text = "FROM scratch\nCOPY app /\n";
    const lower = await built({ dockerfile: text, app: "", ".env": "" });
    expect(lower.layers.map(lower.tree)).toEqual([["app"]]);
    for (const name of ["Dockerfile.dev", "web.Dockerfile"])
      await expect(built({ [name]: text })).rejects.toThrow(/select one with -f/);
    for (const name of [".dockerignore", ".containerignore"]) {
      const plain = await built({ [name]: ".*", app: "", ".env": "" });
      expect(plain.layers.map(plain.tree)).toEqual([["app"]]);
    }
  },
);

test.skipIf(lacks("root"))("a Dockerfile gives layers and a configuration", async () => {
  const { image, config, layers, tree } = await built(
    {
      Dockerfile: `# an app
FROM scratch
ARG PLACE=srv
ENV A=1
# Values are those from before the instruction.
ENV B="two words" A=2 \\
    C=$A-\${PLACE}
WORKDIR /\${PLACE}
COPY app.ts lib ./
COPY --chown=7:8 --chmod=600 secret /etc/deep/secret
EXPOSE 80 53/udp
LABEL org.test="x y"
USER 7:8
ENTRYPOINT ["bun"]
CMD ["app.ts", "$A"]
`,
      "app.ts": "app",
      "lib/one.ts": "1",
      "lib/sub/two.ts": "2",
      "lib/skipped.log": "no",
      secret: "s",
      ".dockerignore": "**/*.log\n",
    },
    nothing,
    { PLACE: "opt" },
  );
  expect(image.tags).toEqual(["docker.io/library/t:1"]);
  expect(config).toMatchObject({
    Env: [PATH, "A=2", "B=two words", "C=1-opt"],
    WorkingDir: "/opt",
    ExposedPorts: { "80/tcp": {}, "53/udp": {} },
    Labels: { "org.test": "x y" },
    User: "7:8",
    Entrypoint: ["bun"],
    Cmd: ["app.ts", "$A"],
  });
  expect(layers.map(tree)).toEqual([
    ["opt"],
    ["opt", "opt/app.ts", "opt/one.ts", "opt/sub", "opt/sub/two.ts"],
    ["etc", "etc/deep", "etc/deep/secret"],
  ]);
});

test.skipIf(lacks("root"))("FROM takes over the base's configuration and layers", async () => {
  const store = new ImageStore(join(dir, `store-${n++}`));
  const below = directory({
    Dockerfile: 'FROM scratch\nENV X=1\nCOPY f /f\nENTRYPOINT ["a"]\nCMD ["b"]\n',
    f: "f",
  });
  await buildImage({ dir: below, name: "base:1", base: nothing }, ({ archive }) =>
    importArchive(store, archive),
  );
  const above = directory({
    Dockerfile: 'FROM base:1\nENV Y=$X\nCOPY g /g\nENTRYPOINT ["c"]\n',
    g: "g",
  });
  const base = async (name: string): Promise<BaseImage> => ({
    config: store.config(store.find(name)!),
  });
  const [image] = await buildImage({ dir: above, name: "above:1", base }, ({ archive }) =>
    importArchive(store, archive),
  );
  const { config } = store.config(image!);
  expect([config?.Env, config?.Entrypoint, config?.Cmd]).toEqual([
    [PATH, "X=1", "Y=1"],
    ["c"],
    undefined,
  ]);
  expect(store.lowerDirs(image!).map((l) => readdirSync(l))).toEqual([["g"], ["f"]]);
});

test.skipIf(lacks("root")).each<[string, ProcessDefaults]>([
  ['CMD ["a"]\nENTRYPOINT b $X', { Entrypoint: ["/bin/sh", "-c", "b $X"], Cmd: ["a"] }],
  ['SHELL ["/bin/bash", "-c"]\nCMD a "b"', { Cmd: ["/bin/bash", "-c", 'a "b"'] }],
  ['ENTRYPOINT []\nCMD [ "a", "b c" ]', { Entrypoint: [], Cmd: ["a", "b c"] }],
  [
    'ENV A="x y"\nENV B=$A C=\'$A\' D="$A\\"" E=a\\ b',
    { Env: [PATH, "A=x y", "B=x y", "C=$A", 'D=x y"', "E=a b"] },
  ],
  ["ENV A some  words B=1", { Env: [PATH, "A=some  words B=1"] }],
  ["ENV A=ab\\\ncd \\  \n  # why\n\n    B=\\\\", { Env: [PATH, "A=abcd", "B=\\"] }],
  [
    // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the syntax under test
    "ENV A=${GLOBAL:-none}\nARG GLOBAL\nENV B=${GLOBAL}\nARG OWN=3\nENV C=$OWN",
    { Env: [PATH, "A=none", "B=1", "C=3"] },
  ],
  ["ENV PATH=/app:$PATH", { Env: [PATH.replace("=", "=/app:")], WorkingDir: "/" }],
  ["ENV A=env\nARG A=arg\nENV B=$A C=$1x$@$$", { Env: [PATH, "A=env", "B=arg", "C=x"] }],
  [
    'ARG PORTS="1 2"\nEXPOSE $PORTS\nWORKDIR /a/',
    { ExposedPorts: { "1/tcp": {}, "2/tcp": {} }, WorkingDir: "/a/" },
  ],
  ["ARG TARGETARCH\nLABEL a=$TARGETARCH 'b c'=\"d\"", { Labels: { a: architecture, "b c": "d" } }],
  [
    "EXPOSE 80-82 53/UDP",
    { ExposedPorts: { "80/tcp": {}, "81/tcp": {}, "82/tcp": {}, "53/udp": {} } },
  ],
  [
    'VOLUME ["/a b", "/c"]\nVOLUME /d /e',
    { Volumes: { "/a b": {}, "/c": {}, "/d": {}, "/e": {} } },
  ],
  [
    "WORKDIR /a\nWORKDIR b/../c\nUSER 1:2\nSTOPSIGNAL SIGQUIT",
    { WorkingDir: "/a/c", User: "1:2", StopSignal: "SIGQUIT" },
  ],
])("%j means what it does for Docker", async (lines, expected) => {
  const { config } = await built({ Dockerfile: `ARG GLOBAL=1\nFROM scratch AS app\n${lines}\n` });
  expect(
    Object.fromEntries(
      Object.keys(expected).map((key) => [key, config[key as keyof ProcessDefaults]]),
    ),
  ).toEqual({ ...expected });
});

test.skipIf(lacks("root"))("a directory without a Dockerfile is the root file system", async () => {
  const { config, layers, tree } = await built({ "bin/sh": "#!", "etc/x": "x" });
  expect(layers.map(tree)).toEqual([["bin", "bin/sh", "etc", "etc/x"]]);
  expect(config.Cmd).toEqual(["/bin/sh"]);
});

test.skipIf(lacks("root"))(
  "a root file system keeps owners, modes, capabilities, devices and files with two names",
  async () => {
    const capability = Buffer.from("0100000280040000000000000000000000000000", "hex");
    const from = directory({ "bin/prog": "p", "home/f": "f" });
    chownSync(join(from, "bin/prog"), 1000, 1001);
    chmodSync(join(from, "bin/prog"), 0o4711);
    setXattr(join(from, "bin/prog"), "security.capability", capability);
    linkSync(join(from, "bin/prog"), join(from, "home/again"));
    mknod(join(from, "home/null"), "char", 0o666, 1, 300);
    const store = new ImageStore(join(dir, `store-${n++}`));
    const [image] = await buildImage({ dir: from, name: "root:1", base: nothing }, ({ archive }) =>
      importArchive(store, archive),
    );
    const at = (name: string) => join(store.lowerDirs(image!)[0]!, name);
    const { mode, uid, gid, ino } = lstatSync(at("bin/prog"));
    expect([mode & 0o7777, uid, gid, ino]).toEqual([
      0o4711,
      1000,
      1001,
      lstatSync(at("home/again")).ino,
    ]);
    expect(getXattr(at("bin/prog"), "security.capability")).toEqual(capability);
    expect(lstatSync(at("home/null")).rdev).toBe(lstatSync(join(from, "home/null")).rdev);
  },
);

test.skipIf(lacks("root"))("an archive that was saved, gzipped, can be imported", async () => {
  const file = join(dir, "out.tar.gz");
  await buildImage(
    { dir: directory({ "a/b": "c" }), name: "x.test/saved:2", base: nothing },
    ({ archive }) => saveArchive(archive, file),
  );
  expect(readFileSync(file).subarray(0, 2)).toEqual(Buffer.from([0x1f, 0x8b]));
  const [image] = await importArchive(new ImageStore(join(dir, `store-${n++}`)), file);
  expect(image?.tags).toEqual(["x.test/saved:2"]);
});

test.each([
  ["RUN ls", "line 2: RUN is not supported"],
  ["COPY absent /", 'line 2: COPY failed: "absent": not found'],
  ["COPY ../x /", "outside the build context"],
  ["COPY one", "line 2: COPY requires at least two arguments"],
  ["COPY --from=b a b", "only one stage"],
  ["FLY away", "line 2: unknown instruction: FLY"],
  ["EXPOSE eighty", "invalid containerPort: eighty"],
  ["ENV =1", "line 2"],
  ["FROM other", "more than one FROM"],
  ["HEALTHCHECK CMD x", "line 2: HEALTHCHECK is not supported"],
  ["COPY <<EOF /x", "line 2: here-documents are not supported"],
  ["ENV A='x", "line 2: unexpected end of statement while looking for matching single-quote"],
  ['COPY "a b" /', "line 2: unexpected end of statement while looking for matching double-quote"],
  ["CMD [1]", "line 2: a JSON list must contain only strings"],
  ["ARG A=1 B=$A", "line 2: this ARG is not supported"],
  ["ENV A=1 B", 'line 2: can\'t find = in "B"'],
  ["CMD", "line 2: CMD requires at least one argument"],
  ["CMD --x=1 a", "line 2: CMD --x is not supported"],
  ["STOPSIGNAL SIGNONE", "line 2: invalid signal: SIGNONE"],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the syntax under test
  ['ENV A="${B?no B}"', "line 2: B: no B"],
  ["SHELL bash", "line 2: SHELL requires the arguments to be in JSON form"],
])("%s is refused with its line", async (line, message) => {
  const dir = directory({ Dockerfile: `FROM scratch\n${line}\n` });
  await expect(buildImage({ dir, name: "x", base: nothing }, async () => {})).rejects.toThrow(
    message,
  );
});

test("a Dockerfile in another language is left to Docker", async () => {
  const dir = directory({ Dockerfile: "# syntax=example.com/frontend\nFROM scratch\n" });
  expect(
    await buildImage({ dir, name: "x", base: nothing }, async () => {}).catch(isUnsupported),
  ).toBe(true);
});

test.skipIf(lacks("root"))(
  "the history has an entry for each layer, and MAINTAINER is the author",
  async () => {
    const { store, image } = await built({
      Dockerfile: "FROM scratch\nMAINTAINER me\nCOPY . /a\nWORKDIR /a\nWORKDIR /b",
    });
    const { history, author } = store.config(image);
    expect([author, history?.flatMap((step) => (step.empty_layer ? [] : step.created_by))]).toEqual(
      ["me", ["COPY . /a", "WORKDIR /b"]],
    );
  },
);

test.each<[string[], string, boolean]>([
  [["**.go"], "a/b.go", true],
  [["a/**_test.go"], "a/b_test.go", false],
  [["../a"], "a", false],
  [["**/*.md", "!src"], "src/a.md", true],
  [["*", "!src/**/*.go"], "src/a/b.go", false],
  [["*", "!**/*.json", "secrets"], "secrets/a/key.json", true],
  [["*", "!**/*.json", "secrets", "!secrets/a"], "secrets/a/key.json", false],
])("with the rules %j, Docker ignores %s: %p", (lines, path, isIgnored) => {
  expect(
    path.split("/").reduce((at, name) => at.child(name), IgnoreMatcher.of(lines)).isIgnored,
  ).toBe(isIgnored);
});

test("instructions go over several lines, with comments between", () => {
  const [first, second] = parseDockerfile("FROM a\nENV A=1 \\\n  # why\n\n  B=2\n").instructions;
  expect([first?.name, second?.rawArgs.replace(/\s+/g, " "), second?.line]).toEqual([
    "FROM",
    "A=1 B=2",
    2,
  ]);
});

test("variables and words follow the language", () => {
  const variables = new Map([
    ["A", "1"],
    ["E", ""],
  ]);
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the syntax under test
  expect(expand("$A ${A} ${B:-x} ${E:-y} ${A:+z} ${B:+z} \\$A", variables)).toBe("1 1 x y z  $A");
  expect(quotedWords('a \'b c\' "d \\"e" f\\ g').map((word) => expand(word, variables))).toEqual([
    "a",
    "b c",
    'd "e',
    "f g",
  ]);
});

test("patterns leave files out as Docker's do, and the last one that fits decides", () => {
  const rules = IgnoreMatcher.of([
    "# comment",
    " /a/ ",
    "*.md",
    "!README.md",
    "**/cache",
    "dir/*",
    "!dir/kept",
    "x[0-9]?",
    "lit\\*",
    "deep/**/end",
  ]);
  const out = [
    "a",
    "a/b",
    "x.md",
    "cache",
    "q/cache/f",
    "dir/f",
    "x1y",
    "lit*",
    "deep/end",
    "deep/1/2/end",
  ];
  const kept = [
    "b/a",
    "README.md",
    "q/x.md",
    "dir",
    "dir/kept",
    "dir/kept/f",
    "xay",
    "lit",
    "deep",
    "c",
  ];
  expect(
    [...out, ...kept].filter(
      (path) => path.split("/").reduce((at, name) => at.child(name), rules).isIgnored,
    ),
  ).toEqual(out);
  expect(() => IgnoreMatcher.of(["["])).toThrow("syntax error in pattern");
});
