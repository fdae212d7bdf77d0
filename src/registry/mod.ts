// The OCI registry of `kubun up --registry`. Start at registry.ts; api.ts has the routes and
// storage.ts the file layout.
export type { ImageSource, SourceImage } from "./image-source.ts";
export { isRepository } from "./names.ts";
export { Receiver } from "./receiver.ts";
export { Registry, type RegistryOptions } from "./registry.ts";
