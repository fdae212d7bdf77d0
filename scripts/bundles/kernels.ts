// Compiles the WebAssembly kernels: wasm/<name>/index.ts each.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import asc from "assemblyscript/asc";
import binaryen from "assemblyscript/binaryen";
import { PAGES } from "../../wasm/overlay/layout.ts";

const root = join(import.meta.dirname, "../..");

/** The maximum pages of each kernel whose memory is shared between workers. */
const sharedPages: Readonly<Record<string, number>> = { overlay: PAGES };

const homes: Readonly<Record<string, string>> = { overlay: "flannel/udp", proxy: "network/maglev" };

/** The directory below src/ for a kernel's generated code. */
export const kernelHome = (name: string): string => `${homes[name] ?? name}/gen`;

/** The names of the kernels. */
export const kernels = readdirSync(join(root, "wasm"))
  .filter((name) => existsSync(join(root, "wasm", name, "index.ts")))
  .sort();

/** Kernels that call many small functions for each item. */
const inlinedKernels: readonly string[] = ["overlay"];
/** In expressions. asc's own limit is fixed, and far lower. */
const MAX_INLINED_SIZE = 1000;

/** The native build's compiler for WebAssembly inlines nothing, and its calls are costly. */
function inlineCalls(code: Uint8Array, simd: boolean): Uint8Array {
  const { Features } = binaryen;
  const scalar = Features.Atomics | Features.BulkMemory | Features.BulkMemoryOpt | Features.SignExt;
  const module = binaryen.readBinary(code);
  module.setFeatures(simd ? scalar | Features.SIMD128 : scalar);
  binaryen.setOptimizeLevel(3);
  binaryen.setShrinkLevel(0);
  binaryen.setFlexibleInlineMaxSize(MAX_INLINED_SIZE);
  binaryen.setAllowInliningFunctionsWithLoops(true);
  module.optimize();
  const inlined = module.emitBinary();
  module.dispose();
  return inlined;
}

/**
 * Throws if compilation fails, or if the kernel imports anything but memory.
 * @param simd the value of ASC_FEATURE_SIMD in the source
 */
async function compileKernel(name: string, simd: boolean): Promise<Uint8Array> {
  let errors = "";
  const built: { wasm?: Uint8Array } = {};
  const flags = [
    "-O3",
    "--noAssert",
    "--runtime",
    "stub",
    "--importMemory",
    "--initialMemory",
    "1",
    "--noColors",
  ];
  if (simd) flags.push("--enable", "simd");
  const pages = sharedPages[name];
  if (pages !== undefined)
    flags.push("--enable", "threads", "--sharedMemory", "--maximumMemory", String(pages));
  const { error } = await asc.main(
    [`wasm/${name}/index.ts`, "--baseDir", root, "--outFile", "kernel.wasm", ...flags],
    {
      stdout: { write: () => true },
      stderr: {
        write: (text: string | Uint8Array) => {
          errors += typeof text === "string" ? text : new TextDecoder().decode(text);
          return true;
        },
      },
      writeFile: (file, contents) => {
        if (file.endsWith(".wasm") && typeof contents !== "string") built.wasm = contents;
      },
    },
  );
  if (error || !built.wasm)
    throw new Error(`wasm/${name} does not compile:\n${errors || error?.message}`);
  const imports = WebAssembly.Module.imports(new WebAssembly.Module(new Uint8Array(built.wasm)));
  const stray = imports.filter((i) => i.kind !== "memory").map((i) => `${i.module}.${i.name}`);
  if (stray.length > 0)
    throw new Error(
      `wasm/${name} imports ${stray.join(", ")}; a kernel may import nothing but memory`,
    );
  return inlinedKernels.includes(name) ? inlineCalls(built.wasm, simd) : built.wasm;
}

/** A kernel's builds in base64: with SIMD, then without it if that differs. */
export async function buildsOf(name: string): Promise<string[]> {
  const builds = [await compileKernel(name, true), await compileKernel(name, false)];
  return [...new Set(builds.map((code) => Buffer.from(code).toString("base64")))];
}
