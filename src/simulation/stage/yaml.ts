import { createRequire } from "node:module";
import { lacksRequire } from "../../platform/program.ts";

/** The parser, loaded by the first stage that needs it: most clusters of tests have none. */
export const yaml = () =>
  (lacksRequire
    ? createRequire(import.meta.url)("../../api/codec/yaml.ts")
    : require("../../api/codec/yaml.ts")) as typeof import("../../api/codec/yaml.ts");
