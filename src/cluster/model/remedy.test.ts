import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const src = join(import.meta.dir, "../..");

/** A command that depends on its cluster, unless it is for another machine. */
const FIXED_COMMAND =
  /'kubun (down|leave|logs|status|console|hosts|fault (list|remove))[^']*'(?! there| on )/;
/** Messages that describe a command, and do not tell the user to run it. */
const DESCRIPTION = /^\s*(\/\/|\/?\*|summary:|examples:|\[")|clusterManagedFlag\(|until 'kubun/;

test("no message spells out a command that has to name its cluster: remedy() builds those", () => {
  const files = [...new Bun.Glob("{cmd,cluster}/**/*.ts").scanSync(src)].filter(
    (file) => !file.endsWith(".test.ts"),
  );
  const found = files.flatMap((file) =>
    readFileSync(join(src, file), "utf8")
      .split("\n")
      .flatMap((line, i) =>
        FIXED_COMMAND.test(line) && !DESCRIPTION.test(line) ? `${file}:${i + 1}` : [],
      ),
  );
  expect(found).toEqual([]);
});
