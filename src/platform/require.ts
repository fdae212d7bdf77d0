// For modules that load another one lazily and synchronously: `lacksRequire ?
// createRequire(url)(path) : require(path)`.
export { createRequire } from "node:module";
export { lacksRequire } from "./program.ts";
