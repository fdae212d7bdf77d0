// `kubun image import`
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { command, text, UsageError } from "../model/flags.ts";
import { openTarget } from "./targets.ts";

export default command({
  name: "image import",
  working: "importing the images",
  summary: "Imports the images of an archive into every node",
  description: `FILE is an OCI layout (a tar file or a directory) or the output of 'docker save'.
It may be compressed with gzip or zstd.`,
  usage: "FILE",
  examples: [
    ["kubun image import app.tar", "Import the file that 'docker save app:1 -o app.tar' wrote"],
    ["kubun image import app.tar -t app:2", "Import it under another name"],
  ],
  maxArguments: 1,
  flags: {
    ...clusterFlags,
    tag: { ...text("NAME", "", "name and tag of the image (default: those in the archive)"), short: "t" },
  },
  async run(values, [archive]) {
    if (archive === undefined) throw new UsageError("expected the archive to import");
    const file = resolve(archive);
    if (!existsSync(file)) throw new UsageError(`${file}: no such file`);
    await using target = await openTarget((await findCluster(values)).dir.path);
    const names = await target.import(file, values.tag === "" ? [] : [values.tag]);
    for (const name of names) process.stdout.write(`${name}\n`);
  },
});
