import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspectArchive } from "../images/archive.ts";
import { ENTRYPOINT } from "../images/bun-entrypoint.ts";
import { buildImage } from "./build.ts";
import { whyNothingToRun } from "./nothing-to-run.ts";

const scratch = mkdtempSync(join(tmpdir(), "kubun-nothing-to-run-"));
afterAll(() => rmSync(scratch, { recursive: true }));

/** Builds a directory that has a few files. @param lines the Dockerfile after its COPY */
function reasonFor(lines: string | undefined, program = "server"): Promise<string | undefined> {
  const dir = mkdtempSync(join(scratch, "app-"));
  mkdirSync(join(dir, "usr/local/bin"), { recursive: true });
  symlinkSync("usr/local/bin", join(dir, "bin"));
  for (const path of [`bin/${program}`, ENTRYPOINT])
    writeFileSync(join(dir, path), "", { mode: 0o755 });
  writeFileSync(join(dir, "main.ts"), "");
  if (lines !== undefined)
    writeFileSync(join(dir, "Dockerfile"), `FROM scratch\nCOPY . /\n${lines}`);
  const base = () => Promise.reject(new Error("no base"));
  return buildImage({ dir, name: "a:1", base }, async ({ archive, files }) =>
    whyNothingToRun((await inspectArchive(archive, scratch)).config.config ?? {}, files),
  );
}

const BUN = `ENTRYPOINT ["${ENTRYPOINT}"]`;

test.each([
  [undefined, "no CMD or ENTRYPOINT"],
  ["", "no CMD or ENTRYPOINT"],
  ['CMD ["/server"]', "/server, which the image lacks"],
  ['CMD ["/usr"]', "/usr, which the image lacks"],
  ["CMD server", "/bin/sh, which the image lacks"],
  ['ENV PATH=/usr\nCMD ["server"]', "server, which is not in its PATH"],
  ['CMD ["./main.ts"]', "which is not executable"],
  [BUN, "its entrypoint gets no program"],
  [`${BUN}\nCMD ["index.ts"]`, "names index.ts"],
  [`${BUN}\nWORKDIR /app\nCMD ["bun", "run", "main.ts"]`, "names main.ts"],
])("the Dockerfile %j has nothing to run: %s", async (lines, reason) => {
  expect(await reasonFor(lines)).toContain(reason);
});

test.each([
  'CMD ["server", "absent.ts"]',
  'ENTRYPOINT ["/bin/server"]',
  'WORKDIR /bin\nCMD ["./server"]',
  `${BUN}\nCMD ["main.ts"]`,
  `${BUN}\nCMD ["bun", "run", "start"]`,
])("the Dockerfile %j has something to run", async (lines) => {
  expect(await reasonFor(lines)).toBeUndefined();
});

test("a root file system runs its shell", async () => {
  expect(await reasonFor(undefined, "sh")).toBeUndefined();
});
