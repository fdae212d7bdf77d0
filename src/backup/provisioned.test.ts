import { expect, test } from "bun:test";
import { provisionedDirectoryOf, withPathIn } from "./provisioned.ts";
import { localVolume } from "./testing.ts";

const ROOT = "/var/local-path-provisioner";
const kind = { isolateNodes: true };
const mounting = (nodePath: string) => ({
  ...kind,
  nodeMounts: ["/other", nodePath].map((each) => ({ hostPath: "/srv", nodePath: each })),
});

test.each<[string, string, object, boolean]>([
  ["of kind's provisioner", `${ROOT}/pvc-a_shop_data`, mounting("/mnt"), true],
  ["of a node that is not isolated", `${ROOT}/pvc-a_shop_data`, {}, false],
  ["in a mount of the machine", `${ROOT}/pvc-a_shop_data`, mounting("/var"), false],
  ["in another directory", "/data/pvc-a_shop_data", kind, false],
  ["of another volume", `${ROOT}/pvc-b_shop_data`, kind, false],
])("tells whether the data directory has a hostPath %s", (_, path, cluster, isInside) => {
  const volume = localVolume("pvc-a", "n", { local: undefined, hostPath: { path } });
  expect(provisionedDirectoryOf(volume, cluster)).toBe(isInside ? "pvc-a_shop_data" : undefined);
});

test("a moved volume keeps nothing of its former path", () => {
  const volume = localVolume("pvc-a", "n");
  const annotations = { ...volume.metadata.annotations, "kubun.dev/path": "/former" };
  const annotated = { ...volume, metadata: { ...volume.metadata, annotations } };
  expect(withPathIn(annotated, "/new/node2/volumes")).toEqual(
    localVolume("pvc-a", "n", { local: { path: "/new/node2/volumes/pvc-a" } }),
  );
});
