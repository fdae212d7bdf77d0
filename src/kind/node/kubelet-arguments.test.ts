import { expect, test } from "bun:test";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Arguments } from "../kubeadm/command-line.ts";
import { describeFileError, flagsInFiles, takeNodeFlags } from "./kubelet-arguments.ts";

test("the kubelet's flags are kubeadm's and then the user's, from each variable's last line", () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-kubelet-arguments-"));
  expect(flagsInFiles(dir.path)).toEqual([]);
  writeFileSync(
    join(dir.path, "kubeadm-flags.env"),
    'KUBELET_KUBEADM_ARGS="--v=1  --max-pods 5 "\n',
  );
  const extra =
    "KUBELET_EXTRA_ARGS=--v=2\n  KUBELET_EXTRA_ARGS='--v=3'\n#KUBELET_EXTRA_ARGS=--v=4\n";
  expect(flagsInFiles(dir.path, extra)).toEqual(["v=1", "max-pods=5", "v=3"]);
});

test("the node takes its own flags, with upstream's defaults, and leaves the others", () => {
  expect(takeNodeFlags(new Arguments([]))).toMatchObject({
    address: "0.0.0.0",
    healthAddress: { host: "127.0.0.1", port: 10248 },
    readOnlyPort: undefined,
  });
  const args = new Arguments([
    "address=::1",
    "healthz-bind-address=::",
    "healthz-port=0",
    "node-ip=192.0.2.1",
    "max-pods=5",
  ]);
  const taken = takeNodeFlags(args);
  expect(taken).toMatchObject({ address: "::1", healthAddress: { host: "::", port: 0 } });
  expect([taken.fixed.get("node-ip"), args.rest]).toEqual(["192.0.2.1", ["max-pods=5"]]);
});

test.each([
  ["max-pods", "--max-pods (maxPods)"],
  ["pods-per-core", "--pods-per-core"],
])("an error about --%s names the user's file, and the field if it is there", (flag, named) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-kubelet-arguments-"));
  writeFileSync(join(dir.path, "config.yaml"), "kind: KubeletConfiguration\nmaxPods: many\n");
  expect(describeFileError(new Error(`invalid flag --${flag}`), dir.path, "/shown")).toBe(
    `the kubelet's settings in /shown/config.yaml, kubeadm-flags.env beside it or /etc/default/kubelet are invalid: invalid flag ${named}`,
  );
});
