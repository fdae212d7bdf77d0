// A start is refused only by a check of decision.ts, so that `doctor` and the dry runs know of it.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { CheckName } from "./decision.ts";

/** The code that carries a start out, below src/. */
const STARTING = [
  "cluster/{start,cluster}.ts",
  "cluster/{steps,node,addons,machine,providers,control-plane}/**/*.ts",
  "cluster/join/worker.ts",
  "kind/{node,control-plane,contents,built-in}/*.ts",
];

const REFUSAL = /new (UsageError|SpecError)\(|needsRoot\(/g;

/** The check that runs the same code or looks ahead for it, or why none can. */
type Cover = CheckName | `no start: ${string}` | `cannot be foreseen: ${string}`;

/** Each file's number of refusals at most. */
const known: Readonly<Record<string, [count: number, cover: Cover]>> = {
  "cluster/start.ts": [1, "directories"],
  "cluster/steps/host-ports.ts": [2, "ports"],
  "cluster/steps/nodes.ts": [2, "other machines"],
  "cluster/node/isolated-hosts.ts": [1, "no start: hosts start"],
  "cluster/node/node-root.ts": [1, "cannot be foreseen: the kernel refuses a mount"],
  "cluster/addons/images.ts": [3, "ports"],
  "cluster/machine/choose-networks.ts": [4, "networks"],
  "cluster/machine/choose-port.ts": [1, "networks"],
  "cluster/machine/guard.ts": [2, "firewall"],
  "cluster/machine/hosts/hosts.ts": [2, "no start: the commands of hosts"],
  "cluster/machine/mtu.ts": [1, "settings"],
  "cluster/machine/runtime-fs.ts": [1, "node"],
  "cluster/providers/access.ts": [4, "format"],
  "cluster/control-plane/external-etcd.ts": [1, "data"],
  "cluster/control-plane/single.ts": [1, "networks"],
  "cluster/control-plane/machines/bundle.ts": [2, "cannot be foreseen: a token is used up"],
  "cluster/control-plane/machines/fence.ts": [1, "version"],
  "cluster/control-plane/machines/learner.ts": [3, "cannot be foreseen: etcd refuses a member"],
  "cluster/control-plane/machines/recover.ts": [4, "no start: machines recover"],
  "cluster/control-plane/machines/removal.ts": [2, "no start: machines remove"],
  "cluster/control-plane/machines/shared-settings.ts": [4, "settings"],
  "cluster/control-plane/machines/store-member.ts": [4, "cannot be foreseen: etcd's peers answer"],
  "kind/built-in/coredns.ts": [1, "no start: a pod fails"],
  "kind/node/kubelet-files.ts": [1, "node files"],
  "kind/control-plane/etcd-data.ts": [4, "cannot be foreseen: etcd reads its node's files"],
  "kind/control-plane/from-manifests.ts": [
    1,
    "cannot be foreseen: a manifest is added in the node",
  ],
  "kind/control-plane/manifest-etcd.ts": [6, "node files"],
  "kind/control-plane/manifest-flags.ts": [2, "node files"],
};

test("a new refusal of a start is a check of decision.ts", () => {
  const src = join(import.meta.dirname, "../..");
  const files = STARTING.flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(src)]);
  expect(files).toContain("cluster/steps/nodes.ts");
  const withMore = files.filter((file) => {
    const refusals = readFileSync(join(src, file), "utf8").match(REFUSAL) ?? [];
    return !file.endsWith(".test.ts") && refusals.length > (known[file]?.[0] ?? 0);
  });
  expect(withMore).toEqual([]);
});
