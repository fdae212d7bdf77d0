// The files that a guide tells its reader to save.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The operator guide of an earlier release, with YAML and one version. */
export const EARLIER_GUIDE = "src/library/testdata/earlier-operator-guide.txt";

/** Saves each block whose first line is a comment with a file name, and returns the names. */
export function saveGuideFiles(page: string, directory: string): string[] {
  const text = readFileSync(join(import.meta.dirname, "../..", page), "utf8");
  return Array.from(
    text.matchAll(/^```\w+\n(?:#|\/\/) ([\w.]+)\n(.*?)^```/gms),
    ([, name, content]) => {
      writeFileSync(join(directory, name!), content!);
      return name!;
    },
  );
}
