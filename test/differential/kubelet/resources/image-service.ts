// A CRI image service that records pulls and removals, and fails them on request.
import * as pb from "../../../../src/rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../../../src/rpc/model/types.ts";
import { createRpcServer, service } from "../../../../src/rpc/server.ts";

/** The last element of an image's name, without its tag. */
const shortName = (reference: string): string =>
  /([^/:]+)(:\w+)?$/.exec(reference.replace(/^id:/, ""))![1]!;

export class ScriptedImages {
  /** By short name. */
  readonly present = new Set<string>();
  /** By short name: the images that cannot be removed. */
  readonly busy = new Set<string>();
  /** By short name: the error of every pull. */
  readonly faults = new Map<string, (user: string) => RpcError>();
  readonly pulls: pb.PullImageRequest[] = [];

  pullsOf(name: string): pb.PullImageRequest[] {
    return this.pulls.filter(({ image }) => shortName(image!.image) === name);
  }

  /** @param mountpoint stands for the file system of images */
  async listen(socket: string, mountpoint: string): Promise<AsyncDisposable> {
    const describe = (name: string) => ({
      id: `id:${name}`,
      repoTags: [`example.com/${name}:1`],
      size: 1n,
    });
    const images = service(pb.ImageService, {
      listImages: () => ({ images: Array.from(this.present, describe) }),
      imageStatus: ({ image }) => {
        const name = shortName(image!.image);
        return this.present.has(name) ? { image: describe(name) } : {};
      },
      pullImage: (request) => {
        const name = shortName(request.image!.image);
        this.pulls.push(request);
        const fault = this.faults.get(name);
        if (fault) throw fault(request.auth?.username ?? "");
        this.present.add(name);
        return { imageRef: `id:${name}` };
      },
      removeImage: ({ image }) => {
        const name = shortName(image!.image);
        if (this.busy.has(name)) throw new RpcError(Code.FailedPrecondition, "busy");
        this.present.delete(name);
        return {};
      },
      imageFsInfo() {
        const timestamp = BigInt(Date.now()) * 1_000_000n;
        const used = { usedBytes: { value: 1000n }, inodesUsed: { value: 10n } };
        const usage = { timestamp, fsId: { mountpoint }, ...used };
        return { imageFilesystems: [usage], containerFilesystems: [usage] };
      },
    });
    const listener = await createRpcServer({ services: [images] }).listen({ unix: socket });
    return { [Symbol.asyncDispose]: () => listener.close() };
  }
}
