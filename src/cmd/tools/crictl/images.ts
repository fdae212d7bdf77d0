// crictl's commands for images.
import type { Cri } from "../../../kubelet/cri/client.ts";
import {
  type Image,
  ImageFsInfoResponseSchema,
  ImageSchema,
} from "../../../rpc/gen/cri/runtime_pb.ts";
import { bool, text, UsageError } from "../../model/flags.ts";
import { printLine, withShort } from "../../model/stand-in.ts";
import {
  formatId,
  formatSize,
  jsonOf,
  listFlags,
  printListing,
  printStatuses,
  statusFlags,
  withInfo,
} from "./output.ts";
import { subcommand } from "./subcommand.ts";

export const findImage = async (cri: Cri, name: string): Promise<Image | undefined> =>
  (await cri.image.imageStatus({ image: { image: name } })).image;

const sortKey = ({ repoTags, repoDigests, id }: Image): string =>
  repoTags[0] ?? repoDigests[0] ?? id;

/** The repository and the tag of each of an image's names. */
function namesOf({ repoTags, repoDigests }: Image): string[][] {
  if (repoTags.length > 0) return repoTags.map((name) => name.split(/:(?=[^:]*$)/));
  return [[repoDigests[0]?.split("@")[0] ?? "<none>", "<none>"]];
}

const images = subcommand({
  names: ["images", "image", "img"],
  usage: "[REPOSITORY[:TAG]]",
  flags: { ...listFlags, digests: bool(false, "show digests") },
  async run(flags, [name], connect) {
    const cri = await connect();
    const listed = await cri.image.listImages({});
    const isWanted = (image: Image): boolean =>
      name === undefined ||
      namesOf(image).some(([repository, tag]) =>
        [repository, `${repository}:${tag}`].some((own) => `/${own}`.endsWith(`/${name}`)),
      );
    const found = listed.images.filter(isWanted).sort((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1));
    const rows = found.flatMap((image) => {
      const digest = formatId(image.repoDigests[0]?.split("@")[1] ?? "<none>", flags);
      const details = [formatId(image.id, flags), formatSize(image.size, 3)];
      return namesOf(image).map((names) => [
        ...names,
        ...(flags.digests ? [digest] : []),
        ...details,
      ]);
    });
    const header = ["IMAGE", "TAG", ...(flags.digests ? ["DIGEST"] : []), "IMAGE ID", "SIZE"];
    const json = { images: found.map((image) => jsonOf(ImageSchema, image)) };
    printListing({ json, ids: found.map(({ id }) => id), table: [header, ...rows] }, flags);
  },
});

const inspecti = subcommand({
  names: ["inspecti"],
  usage: "IMAGE...",
  flags: statusFlags,
  async run(flags, names, connect) {
    const cri = await connect();
    const statuses = names.map(async (name) => {
      const request = { image: { image: name }, verbose: !flags.quiet };
      const { image, info } = await cri.image.imageStatus(request);
      if (!image) throw new Error(`no such image "${name}" present`);
      return withInfo(jsonOf(ImageSchema, image), info);
    });
    printStatuses(await Promise.all(statuses), flags);
  },
});

const pull = subcommand({
  names: ["pull"],
  usage: "IMAGE...",
  flags: {
    creds: text("USERNAME:PASSWORD", "", "the registry's login"),
    auth: text("BASE64", "", "the same, in base64"),
  },
  async run({ creds, auth }, names, connect) {
    const cri = await connect();
    const [username = "", ...password] = creds.split(":");
    const login = creds || auth ? { username, password: password.join(":"), auth } : undefined;
    for (const image of names) {
      const { imageRef } = await cri.image.pullImage({ image: { image }, auth: login });
      printLine(`Image is up to date for ${imageRef}`);
    }
  },
});

/** The IDs of the images that no container has, and that the runtime has not pinned. */
async function unusedImages(cri: Cri): Promise<string[]> {
  const { images } = await cri.image.listImages({});
  const { containers } = await cri.runtime.listContainers({});
  const used = await Promise.all(containers.map(({ imageRef }) => findImage(cri, imageRef)));
  const usedIds = new Set(used.map((image) => image?.id));
  return images.filter(({ id, pinned }) => !pinned && !usedIds.has(id)).map(({ id }) => id);
}

const rmi = subcommand({
  names: ["rmi"],
  usage: "[IMAGE]...",
  flags: {
    all: withShort("a", bool(false, "remove all images")),
    prune: withShort("q", bool(false, "remove the unused images")),
  },
  async run({ all, prune }, given, connect) {
    if (!all && !prune && given.length === 0)
      throw new UsageError("crictl rmi needs IMAGE, --all or --prune");
    const cri = await connect();
    let names = given;
    if (prune) names = await unusedImages(cri);
    else if (all) names = (await cri.image.listImages({})).images.map(({ id }) => id);
    for (const name of names) {
      const image = await findImage(cri, name);
      if (!image) throw new Error(`no such image ${name}`);
      await cri.image.removeImage({ image: { image: name } });
      const deleted = image.repoTags.length > 0 ? image.repoTags : image.repoDigests;
      for (const reference of deleted) printLine(`Deleted: ${reference}`);
    }
  },
});

const imagefsinfo = subcommand({
  names: ["imagefsinfo"],
  flags: { output: statusFlags.output, template: statusFlags.template },
  async run(flags, _, connect) {
    const cri = await connect();
    const status = jsonOf(ImageFsInfoResponseSchema, await cri.image.imageFsInfo({}));
    printStatuses([{ status }], flags);
  },
});

export const imageCommands = [images, inspecti, pull, rmi, imagefsinfo];
