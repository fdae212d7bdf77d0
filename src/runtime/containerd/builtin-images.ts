// Keeps the built-in images in a containerd, whether or not kubun started it.

import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { type Channel, connect, createClient } from "../../rpc/client.ts";
import { ImageService, RuntimeService } from "../../rpc/gen/cri/runtime_pb.ts";
import { BUN_REPOSITORY } from "../images/bun.ts";
import { SYSTEM_IMAGE } from "../sandbox/system-image.ts";
import { type ContainerdPaths, PAUSE_IMAGE } from "./config.ts";
import { isBunCurrent, putBun, putPause, putSystem, type StoredImage } from "./images.ts";

const BUN_IMAGE = `${BUN_REPOSITORY}:latest`;

export const builtinImages: readonly string[] = [PAUSE_IMAGE, BUN_IMAGE];

/** Stores one of `builtinImages`, unless it is there and current. Resolves when the CRI has it. */
export async function ensureBuiltinImage(
  paths: ContainerdPaths,
  channel: Channel,
  name: string,
): Promise<StoredImage> {
  const images = createClient(ImageService, channel);
  const currentId = async (): Promise<string | undefined> =>
    (await images.imageStatus({ image: { image: name } })).image?.id;
  const id = await currentId();
  if (id && (name !== BUN_IMAGE || isBunCurrent(paths)))
    return { name, id, durable: Promise.resolve() };
  const put = { [BUN_IMAGE]: putBun, [SYSTEM_IMAGE]: putSystem }[name] ?? putPause;
  const stored = await put(paths, channel);
  // The CRI plugin learns of new images asynchronously.
  await pollUntil(async () => (await currentId()) === stored.id, { interval: 2 });
  return stored;
}

const directories = struct("config.Config", { containerdRootDir: "string", stateDir: "string" });

async function pathsOf(socket: string, channel: Channel): Promise<ContainerdPaths> {
  const { info } = await createClient(RuntimeService, channel).status({ verbose: true });
  const { containerdRootDir: root, stateDir: state = "" } = decodeReply<
    Partial<Record<string, string>>
  >(info.config ?? "{}", directories);
  if (!root) throw new Error("kubun's built-in images need containerd or the embedded runtime");
  return { root, state, socket };
}

async function provide(socket: string, name: string): Promise<string> {
  const channel = connect({ unix: socket });
  try {
    const { id, durable } = await ensureBuiltinImage(await pathsOf(socket, channel), channel, name);
    await durable;
    return id;
  } finally {
    await channel.close();
  }
}

export async function isContainerd(socket: string): Promise<boolean> {
  const channel = connect({ unix: socket });
  try {
    return (await createClient(RuntimeService, channel).version({})).runtimeName === "containerd";
  } finally {
    await channel.close();
  }
}

/** Calls take turns, because two imports of one image would share their scratch directory. */
let lastCall: Promise<unknown> = Promise.resolve();

/** Takes the place of a pull from kubun.dev, which is no registry. Returns the image's ID. */
export async function provideBuiltinImage(socket: string, name: string): Promise<string> {
  // Only kind clusters and the gateway need the system image, so it is stored on request.
  if (!builtinImages.includes(name) && name !== SYSTEM_IMAGE)
    throw new Error(`${name} not found: the built-in images are ${builtinImages.join(" and ")}`);
  const call = lastCall.then(() => provide(socket, name));
  lastCall = Promise.allSettled([call]);
  return call;
}
