// @reads src/cmd/ src/cluster/ src/backup/ src/components/ src/kind/
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const src = join(import.meta.dir, "../..");

/** A command that depends on its cluster, unless it is for another machine. */
const FIXED_COMMAND =
  /'kubun (down|leave|logs|status|console|hosts|fault (list|remove))[^']*'(?! there| on )/;
/** Text that describes a command, and does not tell the user to run it. */
const DESCRIPTION = /^\s*(\/\/|\/?\*|summary:|examples:|\[")|clusterManagedFlag\(|until 'kubun/;

/** Joins each list or call of strings into one line, however the formatter broke it. */
const joinStrings = (source: string): string => source.replaceAll(/([[(:]|",)\n\s*(?=")/g, "$1");

test("no message spells out a command that has to name its cluster: remedy() builds those", () => {
  const files = [...new Bun.Glob("{cmd,cluster}/**/*.ts").scanSync(src)].filter(
    (file) => !file.endsWith(".test.ts"),
  );
  const found = files.flatMap((file) =>
    joinStrings(readFileSync(join(src, file), "utf8"))
      .split("\n")
      .filter((line) => FIXED_COMMAND.test(line) && !DESCRIPTION.test(line))
      .map((line) => `${file}: ${line.trim()}`),
  );
  expect(found).toEqual([]);
});
