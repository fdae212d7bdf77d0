import { Buffer } from "./buffer.ts";

/**
 * Compiles the first build of a kernel that this CPU can run. Bun rejects SIMD
 * instructions on x86-64 CPUs without AVX, so such kernels also have a scalar build.
 *
 * @param builds WebAssembly modules in base64, the fastest first
 */
export function compileFirstSupported(builds: readonly string[]): WebAssembly.Module {
  const modules = builds.map((build) => Buffer.from(build, "base64"));
  // If none is valid, compiling the last one throws the engine's reason.
  return new WebAssembly.Module(
    modules.slice(0, -1).find((bytes) => WebAssembly.validate(bytes)) ?? modules.at(-1)!,
  );
}
