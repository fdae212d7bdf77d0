// @integration
import { afterAll, expect, test } from "bun:test";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeYaml } from "../../api/codec/yaml.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { chooseDistributionsBy } from "../../cluster/model/distribution.ts";
import { resolveSpec } from "../../cluster/spec/resolve.ts";
import { kubeletConfiguration } from "../kubeadm/documents.ts";
import { type NodeFile, writeGeneratedFiles } from "../kubeadm/generated-files.ts";
import { kindDistribution } from "../mod.ts";
import { kubeletFileProblems } from "./check-kubelet-files.ts";

chooseDistributionsBy(async (spec) => kindDistribution(spec));

const root = mkdtempSync(join(tmpdir(), "kubun-kubelet-files-"));
afterAll(() => rmSync(root, { recursive: true }));

const dir = new DataDir(root);
const spec = resolveSpec(undefined, {}, { path: root, state: "stopped", nodeName: "n1" });
const cluster = { ...spec, id: "test", runDir: root, isolateNodes: true } as ClusterFile;
const files = {
  config: dir.file("node/kubelet/config.yaml"),
  flags: dir.file("node/kubelet/kubeadm-flags.env"),
  extra: dir.file("node/root/etc/default/kubelet"),
};

function generate(flags = "--hostname-override=n1 --node-ip=172.31.0.2"): void {
  rmSync(dir.file("node"), { recursive: true, force: true });
  mkdirSync(dir.file("node/kubelet"), { recursive: true });
  mkdirSync(dir.file("node/root/etc/default"), { recursive: true });
  const file = (path: string, text: string): NodeFile => ({
    path,
    text,
    mode: 0o644,
    kind: "setting",
  });
  writeGeneratedFiles("", dir.file("node/kubelet"), [
    file(files.config, encodeYaml(kubeletConfiguration(cluster))),
    file(files.flags, `KUBELET_KUBEADM_ARGS="${flags}"\n`),
  ]);
}

function problemsWith(file: keyof typeof files, line: string): Promise<string[]> {
  generate();
  appendFileSync(files[file], `${line}\n`);
  return kubeletFileProblems(dir, cluster);
}

test.each([
  ["config", "maxPods: 50"],
  ["flags", "KUBELET_KUBEADM_ARGS=--v=4 --read-only-port=10255"],
  ["extra", "KUBELET_EXTRA_ARGS=--client-ca-file=/only/in/the/node"],
  ["extra", "KUBELET_EXTRA_ARGS=--config-dir=/only/in/the/node"],
] as const)("the kubelet's %s may have %s", async (file, line) => {
  expect(await problemsWith(file, line)).toEqual([]);
});

test.each([
  ["config", "maxPods: many", "maxPods"],
  ["config", "a: [", "config.yaml"],
  ["config", "imageGCLowThresholdPercent: 101", "image-gc-low-threshold"],
  ["flags", "KUBELET_KUBEADM_ARGS=--no-such-flag", "no-such-flag"],
  ["extra", "KUBELET_EXTRA_ARGS=--max-podz=5", "max-podz"],
  ["extra", "KUBELET_EXTRA_ARGS=--healthz-port=x", "healthz-port"],
] as const)("the kubelet's %s is refused with %s", async (file, line, named) => {
  const [problem] = await problemsWith(file, line);
  expect(problem).toMatch(/ in \/var\/lib\/kubelet\/config\.yaml, .* or \/etc\/default\/kubelet /);
  // kubeadm's own flags are not to blame.
  expect(problem).not.toContain("not supported");
  expect(problem).toContain(named);
  expect(problem).toMatch(/correct it in '.*hosts exec .*n1 -- sh'$/);
});

test("files that the start generates again are not judged", async () => {
  generate("--no-such-flag");
  expect(await kubeletFileProblems(dir, cluster)).toEqual([]);
  generate();
  writeFileSync(files.config, "");
  writeFileSync(files.extra, "KUBELET_EXTRA_ARGS=--v=2\n");
  expect(await kubeletFileProblems(dir, cluster)).toEqual([]);
});
