// kubun.dev is no registry, and only the embedded runtime knows that.
import type { KubeletOptions } from "../../kubelet/mod.ts";

/** For a kubelet that is no part of `up`: stores kubun.dev/bun in containerd in place of a pull. */
export const builtinPulls =
  (endpoint: string): NonNullable<KubeletOptions["aroundPull"]> =>
  async (image, pull) => {
    if (image !== "kubun.dev/bun:latest") return await pull();
    const { isContainerd, provideBuiltinImage } = await import(
      "../../runtime/containerd/builtin-images.ts"
    );
    const socket = endpoint.replace(/^unix:\/\//, "");
    if (!(await isContainerd(socket))) return await pull();
    return { ref: await provideBuiltinImage(socket, image) };
  };
