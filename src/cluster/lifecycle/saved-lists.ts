import { resolve } from "node:path";
import { isRemoval, itemName } from "../../api/options/list-edit.ts";
import { pickValues } from "../facts/change-commands.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { ClusterSpec, SpecValues } from "../model/spec.ts";
import { specToValues } from "../model/spec-values.ts";
import { nameOfSetting } from "../spec/changes.ts";
import { mapSpecPaths } from "../spec/files.ts";
import { editEntries, editedLists, itemsNamed, itemsOf, type ListEdits } from "../spec/lists.ts";

/** A cluster's lists as the edits leave them, with absolute paths. */
export async function editSavedLists(
  dir: DataDir,
  stored: ClusterSpec | undefined,
  edits: ListEdits = {},
  say = (line: string): void => void process.stdout.write(`${line}\n`),
): Promise<SpecValues> {
  const entries = editEntries(edits);
  const keys = entries.map(([key]) => key);
  const saved = await mapSpecPaths(pickValues(stored ? specToValues(stored) : {}, keys), (path) =>
    resolve(dir.path, path),
  );
  // It is no error, so that a script can run again.
  for (const [key, edit] of entries)
    for (const name of edit.filter(isRemoval).map(itemName))
      if (!edit.includes("") && itemsNamed(itemsOf(saved[key]), name).length === 0)
        say(`${nameOfSetting(key)} has no ${name} to remove`);
  return editedLists(saved, edits);
}
