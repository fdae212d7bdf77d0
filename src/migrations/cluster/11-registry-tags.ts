// An interrupted write of 0.2.0's registry could leave an empty file whose name is a valid tag.
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ClusterMigration } from "./step.ts";

export const registryTags: ClusterMigration = {
  format: 11,
  files(_, dir) {
    const root = join(dir.path, "registry/repositories");
    if (!existsSync(root)) return;
    for (const name of readdirSync(root, { recursive: true, encoding: "utf8" })) {
      // A registry that still runs has "~" in the names of its temporary files.
      if (!/\/_tags\/[^/~]+\.tmp$/.test(name)) continue;
      const file = join(root, name);
      if (statSync(file, { throwIfNoEntry: false })?.size === 0) rmSync(file);
    }
  },
};
