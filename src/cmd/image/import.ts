// `kubun image import`
import { createReadStream, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { isatty } from "node:tty";
import { standardInput } from "../../platform/runtime/stdin.ts";
import { command, text, UsageError } from "../model/flags.ts";
import { finishImport, type ImportDestination, importInto, type Nodes } from "./deliver.ts";
import { spool } from "./progress.ts";
import { scratchDirectory } from "./scratch.ts";
import { nodeFlags, openAllNodes } from "./targets.ts";

const stdinNames = ["-", "/dev/stdin"];

/** @param names if not empty, these replace the image names in the archive */
export async function importArchive<Target extends Nodes>(
  archive: string,
  names: readonly string[],
  { open, onImported }: ImportDestination<Target>,
): Promise<void> {
  const isStdin = stdinNames.includes(archive);
  if (isStdin && isatty(0))
    throw new UsageError("standard input is a terminal: pipe an archive into it, or name a file");
  const file = resolve(archive);
  const found = isStdin ? undefined : statSync(file, { throwIfNoEntry: false });
  if (!isStdin && !found) throw new UsageError(`${file}: no such file`);
  await using target = await open();
  if (found?.isFile() || found?.isDirectory())
    return await onImported(target, await importInto(target, file, names));
  using scratch = await scratchDirectory();
  const [copy, source] = [join(scratch.path, "archive"), isStdin ? "standard input" : file];
  if ((await spool("reading", isStdin ? standardInput() : createReadStream(file), copy)) === 0)
    throw new Error(`${source} is empty`);
  const imported = await importInto(target, copy, names).catch((error: Error) => {
    throw new Error(error.message.replace(copy, source), { cause: error });
  });
  await onImported(target, imported);
}

export default command({
  name: "image import",
  description: `FILE is an OCI layout (a tar file or a directory) or the output of 'docker save'; - is standard input.
It may be compressed with gzip or zstd.`,
  usage: "FILE",
  examples: [
    ["kubun image import app.tar", "Import the file that 'docker save app:1 -o app.tar' wrote"],
    ["kubun image import - -t app:2", "Import from a pipe, under another name"],
  ],
  maxArguments: 1,
  flags: {
    ...nodeFlags,
    tag: {
      ...text("NAME", "", "name and tag of the image (default: those in the archive)"),
      short: "t",
    },
  },
  async run(values, [archive]) {
    if (archive === undefined)
      throw new UsageError("expected the archive to import, or - for standard input");
    await importArchive(archive, values.tag === "" ? [] : [values.tag], {
      open: () => openAllNodes(values),
      onImported: finishImport,
    });
  },
});
