// Compiles the scheduler's kernel on first use. The build for workerd replaces this file
// (scripts/bundles/web-build.ts).
import { compileFirstSupported } from "../platform/wasm-kernel.ts";
import builds from "./gen/kernel.ts";

let compiled: WebAssembly.Module | undefined;

export const kernelModule = (): WebAssembly.Module => (compiled ??= compileFirstSupported(builds));
