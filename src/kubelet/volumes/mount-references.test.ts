import { expect, test } from "bun:test";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { otherMountsOf } from "./mount-references.ts";

const STAGED = "/k/plugins/kubernetes.io/csi/d/1/globalmount";

test.each([
  ["a bind mount of it", "8:2 / /backup", ["/backup"]],
  ["another disk", "8:3 / /backup", []],
  ["a subdirectory", "8:2 /sub /backup", []],
  ["another node's staging directory", `8:2 / /node2${STAGED}`, []],
  ["another node's pod", "8:2 / /node2/pods/u/volumes/kubernetes.io~csi/pv/mount", []],
])("the references of a staged volume, with %s", (_, other, expected) => {
  const lines = ["8:1 / /", `8:2 / ${STAGED}`, other].map((l) => `2 1 ${l} rw - ext4 /dev/x rw`);
  expect(otherMountsOf(STAGED, mountTable(lines.join("\n")))).toEqual(expected);
});
