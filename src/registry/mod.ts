export type { ImageSource, SourceImage } from "./image-source.ts";
export { isRepository } from "./names.ts";
export { Registry, type RegistryOptions } from "./registry.ts";
