import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { controlPlaneGatesOption } from "../../api/features/option.ts";
import kubelet from "../components/kubelet.ts";
import { mergeConfigFile, withConfigFlag } from "./flag-file.ts";
import { type AnyCommand, bool, command, integer, list, parseFlags, text } from "./flags.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-flags-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const file = join(dir, "flags.yaml");

const up = withConfigFlag(
  command({
    name: "up",
    summary: "",
    flags: {
      nodes: integer("N", 1, "", [1, 100]),
      "data-dir": text("DIR", ".kubun", ""),
      detach: bool(false, ""),
      names: list("NAME", [], ""),
      "feature-gates": controlPlaneGatesOption,
    },
    async run() {},
  }),
);

const read = (content: string, argv: string[] = [], of: AnyCommand = up) => {
  writeFileSync(file, content);
  return mergeConfigFile(of, parseFlags(of, ["--config", file, ...argv]));
};

test("a flag file is equivalent to flags, with YAML lists and maps", async () => {
  const { values, given } = await read(`# my cluster
nodes: 3
data_dir: /srv/cluster
--detach: true
names: [a, b]
feature-gates: { ImageVolume: false, HostnameOverride: true }
`);
  expect(values).toMatchObject({
    nodes: 3,
    "data-dir": "/srv/cluster",
    detach: true,
    names: ["a", "b"],
    config: undefined,
  });
  expect(values["feature-gates"]).toEqual({ ImageVolume: false, HostnameOverride: true });
  expect([...given].sort()).toEqual(["data-dir", "detach", "feature-gates", "names", "nodes"]);
});

test("command-line flags take precedence, and feature gates are merged", async () => {
  const { values } = await read("nodes: 3\nnames: a\nfeature-gates: { ImageVolume: false }", [
    "--nodes=2",
    "--names=c",
    "--feature-gates=HostnameOverride=true",
  ]);
  expect(values).toMatchObject({
    nodes: 2,
    names: ["c"],
    "feature-gates": { ImageVolume: false, HostnameOverride: true },
  });
});

test("an empty file sets nothing", async () => {
  expect((await read("# nodes: 3\n")).given.size).toBe(0);
});

const wrong: [content: string, message: string][] = [
  ["v: 2", `flags.yaml:1: unknown flag "v"; 'kubun up --help' lists them`],
  ["nodes: 3\nnods: 3", 'flags.yaml:2: unknown flag "nods"; did you mean "nodes"?'],
  ["dataDir: x", 'flags.yaml:1: unknown flag "dataDir"; did you mean "data-dir"?'],
  ["config: other.yaml", 'flags.yaml:1: unknown flag "config"'],
  [
    "\nnodes: many",
    'flags.yaml:2: invalid value "many" for nodes: must be a whole number from 1 to 100',
  ],
  ["nodes: [1, 2]", 'flags.yaml:1: invalid value "1,2" for nodes'],
  ["nodes: 1\nnodes: 2", "flags.yaml:2: Map keys must be unique"],
  ["--nodes 3", 'flags.yaml:1: each line must be a flag and its value, such as "v: 2"'],
  ["nodes: [", "flags.yaml:1: "],
];
for (const [content, message] of wrong)
  test(`${JSON.stringify(content)} is rejected with its line and the valid values`, async () => {
    await expect(read(content)).rejects.toThrow(message);
  });

test("a missing file is named in the error", async () => {
  await expect(mergeConfigFile(up, parseFlags(up, ["--config=/nowhere.yaml"]))).rejects.toThrow(
    "/nowhere.yaml",
  );
});

test("a component reads its own kind of configuration file, which a flag file may name", async () => {
  const of = withConfigFlag(kubelet);
  const own = "kind: KubeletConfiguration\napiVersion: kubelet.config.k8s.io/v1beta1\nmaxPods: 20";
  expect((await read(own, [], of)).values.config).toBe(file);
  expect(
    (
      await read(
        '{"kind":"KubeletConfiguration","apiVersion":"kubelet.config.k8s.io/v1beta1"}',
        [],
        of,
      )
    ).values.config,
  ).toBe(file);
  const { values } = await read("config: /var/lib/kubelet/config.yaml\nmax-pods: 30", [], of);
  expect(values).toMatchObject({ config: "/var/lib/kubelet/config.yaml", "max-pods": 30 });
});
