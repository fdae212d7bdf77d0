// The commands of crictl that the node image has, with the original's output.
import { toJson } from "@bufbuild/protobuf";
import type { Cri } from "../../kubelet/cri/client.ts";
import { formatColumns } from "../../platform/text-table.ts";
import {
  ContainerState,
  type Image,
  ImageSchema,
  PodSandboxState,
} from "../../rpc/gen/cri/runtime_pb.ts";

export const options = {
  all: { type: "boolean", short: "a" },
  name: { type: "string" },
  output: { type: "string", short: "o" },
  quiet: { type: "boolean", short: "q" },
} as const;

export interface Invocation {
  images: readonly string[];
  all?: boolean;
  /** A regular expression. */
  name?: string;
  output?: "json";
  quiet?: boolean;
}

interface Subcommand {
  names: readonly string[];
  usage: string;
  flags: readonly string[];
  /** Yields what to print. */
  run(cri: Cri, invocation: Invocation): AsyncIterable<string>;
}

const shortId = (id: string): string => id.replace("sha256:", "").slice(0, 13);
const imageJson = (image: Image): unknown =>
  toJson(ImageSchema, image, { alwaysEmitImplicit: true });
const formatJson = (value: object): string => JSON.stringify(value, null, 2);

async function findImage(cri: Cri, name: string): Promise<Image> {
  const { image } = await cri.image.imageStatus({ image: { image: name } });
  if (!image) throw new Error(`no such image "${name}" present`);
  return image;
}

function imageRows({ id, repoTags, repoDigests, size }: Image): string[][] {
  const names =
    repoTags.length > 0 ? repoTags : [`${repoDigests[0]?.split("@")[0] ?? "<none>"}:<none>`];
  const megabytes = Number((Number(size) / 1e6).toPrecision(3));
  return names.map((name) => [...name.split(/:(?=[^:]*$)/), shortId(id), `${megabytes}MB`]);
}

export const subcommands: readonly Subcommand[] = [
  {
    names: ["images", "image", "img"],
    usage: "[-q] [-o json]",
    flags: ["quiet", "output"],
    async *run(cri, { quiet, output }) {
      const { images } = await cri.image.listImages({});
      if (output) yield formatJson({ images: images.map(imageJson) });
      else if (quiet) yield* images.map(({ id }) => id);
      else
        yield formatColumns([
          ["IMAGE", "TAG", "IMAGE ID", "SIZE"],
          ...images.flatMap(imageRows).sort(),
        ]);
    },
  },
  {
    names: ["inspecti"],
    usage: "IMAGE",
    flags: ["output"],
    async *run(cri, { images }) {
      for (const name of images)
        yield formatJson({ status: imageJson(await findImage(cri, name)) });
    },
  },
  {
    names: ["pull"],
    usage: "IMAGE",
    flags: [],
    async *run(cri, { images }) {
      for (const image of images)
        yield `Image is up to date for ${(await cri.image.pullImage({ image: { image } })).imageRef}`;
    },
  },
  {
    names: ["rmi"],
    usage: "IMAGE",
    flags: [],
    async *run(cri, { images }) {
      for (const image of images) {
        const { repoTags } = await findImage(cri, image);
        await cri.image.removeImage({ image: { image } });
        yield* repoTags.map((tag) => `Deleted: ${tag}`);
      }
    },
  },
  {
    names: ["ps"],
    usage: "[-a] [-q] [--name REGEXP]",
    flags: ["all", "quiet", "name"],
    async *run(cri, { all, quiet, name = "" }) {
      const { containers } = await cri.runtime.listContainers(
        all ? {} : { filter: { state: { state: ContainerState.CONTAINER_RUNNING } } },
      );
      const matching = containers.filter(({ metadata }) => new RegExp(name).test(metadata!.name));
      if (quiet) return yield* matching.map(({ id }) => id);
      const rows = matching.map(
        ({ id, imageRef, createdAt, state, metadata, podSandboxId, labels }) => [
          shortId(id),
          shortId(imageRef),
          age(createdAt),
          ["Created", "Running", "Exited"][state] ?? "Unknown",
          metadata!.name,
          String(metadata!.attempt),
          shortId(podSandboxId),
          labels["io.kubernetes.pod.name"] ?? "unknown",
          labels["io.kubernetes.pod.namespace"] ?? "unknown",
        ],
      );
      yield formatColumns([
        ["CONTAINER", "IMAGE", "CREATED", "STATE", "NAME", "ATTEMPT", "POD ID", "POD", "NAMESPACE"],
        ...rows,
      ]);
    },
  },
  {
    names: ["pods"],
    usage: "[-q] [--name REGEXP]",
    flags: ["quiet", "name"],
    async *run(cri, { quiet, name = "" }) {
      const { items } = await cri.runtime.listPodSandbox({});
      const matching = items.filter(({ metadata }) => new RegExp(name).test(metadata!.name));
      if (quiet) return yield* matching.map(({ id }) => id);
      const rows = matching.map(({ id, createdAt, state, metadata, runtimeHandler }) => [
        shortId(id),
        age(createdAt),
        state === PodSandboxState.SANDBOX_READY ? "Ready" : "NotReady",
        metadata!.name,
        metadata!.namespace,
        String(metadata!.attempt),
        runtimeHandler || "(default)",
      ]);
      yield formatColumns([
        ["POD ID", "CREATED", "STATE", "NAME", "NAMESPACE", "ATTEMPT", "RUNTIME"],
        ...rows,
      ]);
    },
  },
];

/** @param createdAt nanoseconds since the epoch */
function age(createdAt: bigint): string {
  const seconds = Math.round((Date.now() - Number(createdAt / 1_000_000n)) / 1000);
  if (seconds < 120) return `${seconds} seconds ago`;
  return seconds < 7200
    ? `${Math.floor(seconds / 60)} minutes ago`
    : `${Math.floor(seconds / 3600)} hours ago`;
}
