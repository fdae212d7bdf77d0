// What Bun has built in, from Node.js modules and npm packages.
import type { Libraries } from "../../model/runtime.ts";
import { zlib } from "./modules.ts";
import { openS3 } from "./s3.ts";

/** A bundle has resolved `require` already. Deno has none when it runs the sources. */
const toml = () =>
  (typeof require === "function"
    ? require("smol-toml")
    : process.getBuiltinModule("node:module").createRequire(import.meta.url)(
        "smol-toml",
      )) as typeof import("smol-toml");

export const denoLibraries: Libraries = {
  bcryptHash: async (password, cost) =>
    (await import("bcryptjs")).hash(Buffer.from(password).toString(), cost),
  bcryptVerify: async (password, hash) =>
    (await import("bcryptjs")).compare(Buffer.from(password).toString(), hash),
  zstdCompress: (bytes, level) =>
    zlib().zstdCompressSync(bytes, {
      params: { [zlib().constants.ZSTD_c_compressionLevel]: level },
    }),
  zstdDecompress: (bytes) => zlib().zstdDecompressSync(bytes),
  parseToml(text) {
    try {
      return toml().parse(text);
    } catch (cause) {
      // The other lines quote the document.
      const [reason = ""] = (cause as Error).message.split("\n");
      throw new Error(reason, { cause });
    }
  },
  openS3,
};
