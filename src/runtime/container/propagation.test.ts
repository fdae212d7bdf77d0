import { expect, test } from "bun:test";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { MountPropagation } from "../../rpc/gen/cri/runtime_pb.ts";
import { checkPropagation } from "./propagation.ts";

const {
  PROPAGATION_BIDIRECTIONAL: both,
  PROPAGATION_HOST_TO_CONTAINER: down,
  PROPAGATION_PRIVATE: none,
} = MountPropagation;

test("mount propagation is rejected if the host mount is not shared", () => {
  const lines = [
    "1 0 8:1 / / rw - ext4 /dev/sda rw",
    "2 1 8:2 / /a rw shared:1 - ext4 d rw",
    "3 1 8:3 / /b rw master:1 - ext4 d rw",
  ];
  const ask = (hostPath: string, propagation: MountPropagation) => () =>
    checkPropagation([{ hostPath, propagation }], () => mountTable(lines.join("\n")));
  for (const [path, way] of [
    ["/a/x", both],
    ["/a", down],
    ["/b", down],
    ["/x", none],
  ] as const)
    expect(ask(path, way)).not.toThrow();
  expect(ask("/x", both)).toThrow('path "/x" is mounted on "/" but it is not a shared mount');
  expect(ask("/b/x", both)).toThrow('path "/b/x" is mounted on "/b" but it is not a shared mount');
  expect(ask("/x", down)).toThrow(
    'path "/x" is mounted on "/" but it is not a shared or slave mount',
  );
});
