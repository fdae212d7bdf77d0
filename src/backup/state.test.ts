import { expect, test } from "bun:test";
import {
  type BackupPart,
  isFilePart,
  isIncludedInBackup,
  isIndexPart,
  volumeDirectoryAt,
} from "./state.ts";

test("a part belongs to the files or to the index, except the header and the objects", () => {
  const files = ["entry", "precopy", "data", "discard"];
  const index = ["volume", "missing", "images", "missing images"];
  const parts = ["header", "objects", ...files, ...index].map((type) => ({ type }) as BackupPart);
  const typesOf = (is: (part: BackupPart) => boolean): string[] =>
    parts.filter(is).map(({ type }) => type);
  expect([typesOf(isFilePart), typesOf(isIndexPart)]).toEqual([files, index]);
});

test.each<[string, boolean, string | undefined]>([
  ["node2/volumes/pvc-a", true, "pvc-a"],
  ["restored-volumes/pvc-a/log/x.tmp", true, "pvc-a"],
  ["node/root/data/table", true, undefined],
  ["pki/ca.key", true, undefined],
  ["node/kubelet/state", false, undefined],
])("%s is in a backup: %p, and in the volume %p", (path, isIncluded, volume) =>
  expect([isIncludedInBackup(path), volumeDirectoryAt(path)]).toEqual([isIncluded, volume]),
);
