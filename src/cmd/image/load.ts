// `kubun image load`
import { existsSync } from "node:fs";
import { join } from "node:path";
import { normalizeReference, withDefaultTag } from "../../api/rules/image-reference.ts";
import {
  type Engine,
  type EngineImage,
  enginePrograms,
  engines,
  inspectImage,
} from "../../cluster/images/builders/engines.ts";
import { digestHex } from "../../runtime/images/oci.ts";
import { choice, command, UsageError } from "../model/flags.ts";
import { finishImport, type ImportDestination, importInto, type Nodes } from "./deliver.ts";
import { checkedName } from "./names.ts";
import { spool } from "./progress.ts";
import { scratchDirectory } from "./scratch.ts";
import { nodeFlags, openAllNodes } from "./targets.ts";

const IMAGE_ID = /^(sha256:)?[0-9a-f]+$/;

/** The names that an image gets on the nodes. */
function namesFor(requestedName: string, { id, tags, program }: EngineImage): string[] {
  const isId =
    IMAGE_ID.test(requestedName) && digestHex(id).startsWith(requestedName.replace(/^sha256:/, ""));
  // Use the requested name: Podman stores app:1 as localhost/app:1, which pod specs would not
  // match.
  if (!isId || tags.includes(`${requestedName}:latest`)) return [withDefaultTag(requestedName)];
  if (tags.length > 0) return tags;
  throw new Error(
    `the image ${requestedName} has no name; give it one with '${program.name} tag ${requestedName} NAME'`,
  );
}

export async function loadImages<Target extends Nodes>(
  names: readonly string[],
  sourceEngines: readonly Engine[],
  { open, onImported }: ImportDestination<Target>,
): Promise<void> {
  if (names.length === 0) throw new UsageError("expected the names of the images to load");
  for (const name of names.filter((name) => !IMAGE_ID.test(name))) checkedName(name, "NAME");
  const programs = enginePrograms(sourceEngines);
  if (programs.length === 0)
    throw new UsageError(
      `${sourceEngines.join(" or ")} must be installed; to load an archive, use 'kubun image import'`,
    );
  await using target = await open();
  using scratch = await scratchDirectory();
  const archive = join(scratch.path, "image.tar");
  for (const name of names) {
    const image = await inspectImage(name, programs);
    if ("problems" in image) {
      const hint = existsSync(name)
        ? `\nTo import the file ${name}, use 'kubun image import'.`
        : "";
      throw new Error(`cannot load ${name}:\n  ${image.problems.join("\n  ")}${hint}`);
    }
    const tags = namesFor(name, image);
    if ((await Promise.all(tags.map((tag) => target.hasImage(tag, image.id)))).every(Boolean)) {
      await onImported(target, tags.map(normalizeReference));
      continue;
    }
    await spool(
      `reading from ${image.program.name}`,
      image.program.stream("save", tags[0]!),
      archive,
    );
    await onImported(target, await importInto(target, archive, tags));
  }
}

export default command({
  name: "image load",
  description:
    "An image that is named by its ID is loaded with all its tags.\nUnder sudo, it looks in the calling user's images first, and then in root's.",
  usage: "NAME...",
  examples: [
    [
      "kubun image load app:1",
      "Load the image that 'docker build -t app:1' or 'podman build -t app:1' built",
    ],
  ],
  maxArguments: Number.POSITIVE_INFINITY,
  flags: {
    ...nodeFlags,
    from: choice(
      ["auto", ...engines],
      "auto",
      "where to take the images from; auto is the first that has the image",
    ),
  },
  run: (values, names) =>
    loadImages(names, values.from === "auto" ? engines : [values.from], {
      open: () => openAllNodes(values),
      onImported: finishImport,
    }),
});
